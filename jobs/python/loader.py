"""Starts the program on a login node, after requesting it from the CLI if this version is not there yet.

The CLI sends this file at the start of every session, so it is kept short.
"""

import json
import os
import sys
from contextlib import suppress
from typing import Dict, List, Optional


def is_private(folder: str) -> bool:
    """Whether nobody else can replace a real path. The home is as trustworthy as the shell that has started this."""
    if folder in ("/", os.path.realpath(os.path.expanduser("~"))):
        return True
    stats = os.lstat(folder)
    is_open = stats.st_mode & 0o022 and not stats.st_mode & 0o1000
    return stats.st_uid in (0, os.getuid()) and not is_open and is_private(os.path.dirname(folder))


def claim_folder(digest: str) -> Optional[str]:
    """Returns the program's folder in the home. That of --runs-folder is never used: a site may purge it."""
    folder = os.path.realpath(os.path.expanduser("~/muster-runs"))
    try:
        for name in ("", ".program", digest):
            folder = os.path.normpath(os.path.join(folder, name))
            os.makedirs(folder, 0o700, exist_ok=True)
            if not is_private(folder):
                return None
    except OSError:
        return None
    return folder


def install(files: Dict[str, str], folder: Optional[str]) -> str:
    import atexit
    import shutil
    import tempfile

    def unpack(parent: str) -> str:
        draft = tempfile.mkdtemp(dir=parent)
        atexit.register(shutil.rmtree, draft, True)
        for name, text in files.items():
            os.makedirs(os.path.dirname(os.path.join(draft, name)), exist_ok=True)
            with open(os.path.join(draft, name), "wb") as file:
                file.write(os.fsencode(text))
        return draft

    if folder is not None:
        with suppress(OSError):
            draft = unpack(os.path.dirname(folder))
            for name in files:
                os.renames(os.path.join(draft, name), os.path.join(folder, name))
            return folder
    # Jobs can be listed and canceled even if the home is full.
    temporary = os.path.realpath(tempfile.gettempdir())
    return unpack(temporary if is_private(temporary) else "/tmp")


def is_complete(folder: str, names: List[str]) -> bool:
    """Sites purge old files one by one, and a power failure leaves empty ones."""
    try:
        found = [os.stat(os.path.join(folder, name)) for name in names]
    except OSError:
        return False
    return all(stats.st_uid == os.getuid() and stats.st_size > 0 for stats in found)


def load() -> None:
    import itertools

    messages = (json.loads(os.fsdecode(line)) for line in sys.stdin.buffer if line.endswith(b"\n"))
    hello = next(messages)
    own = claim_folder(hello["digest"])
    folder = own if own is not None and is_complete(own, hello["names"]) else None
    print("muster:" + json.dumps({"hasProgram": folder is not None}), flush=True)
    early = []
    while folder is None:
        message = next(messages)
        if "program" in message:
            folder = install(message["program"], own)
        else:
            early.append(message)
    sys.path.insert(0, folder)

    from muster.login.server import serve

    serve(hello, itertools.chain(early, messages))


load()
