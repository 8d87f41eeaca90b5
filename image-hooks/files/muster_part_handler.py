"""Passes the contexts in this machine's user-data to muster-agent.

cloud-init loads this file from /var/lib/cloud/handlers. Each part of one of the types below becomes a file part-001,
part-002, ... in /run/muster/user-data, containing the decoded bytes. An empty file "complete" is written last; without
it, the agent ignores the parts. Requires cloud-init 0.7 or later (part handler version 2) and Python 3.6.
"""

import os
import shutil

handler_version = 2
# Run on every boot, since /run starts out empty. The agent tracks what it has already applied.
frequency = "always"

DIRECTORY = "/run/muster/user-data"
# Matches the agent's own limit for a context.
MAX_PARTS = 64
MAX_BYTES = 1024 * 1024

_parts = []
# cloud-init processes the user-data and then the vendor data twice, all in one process. The first match wins, so
# user-data takes precedence.
_is_written = False
_is_begun = False


def list_types():
    return ["text/amiconfig", "text/x-amiconfig", "text/amiconfig-user-data", "text/x-amiconfig-user-data"]


def handle_part(data, ctype, filename, payload, frequency):
    global _is_begun
    if ctype == "__begin__":
        _parts.clear()
        if not _is_begun:
            # Remove parts left by an earlier run during this boot, which may have had different user-data.
            shutil.rmtree(DIRECTORY, ignore_errors=True)
        _is_begun = True
    elif ctype == "__end__":
        _write()
    else:
        _parts.append(_bytes_of(payload))


def _bytes_of(payload):
    # cloud-init decodes parts as UTF-8 and keeps invalid bytes as surrogates.
    if isinstance(payload, str):
        return payload.encode("utf-8", "surrogateescape")
    return bytes(payload)


def _write():
    global _is_written
    if _is_written or not _parts:
        return
    if len(_parts) > MAX_PARTS or sum(len(part) for part in _parts) > MAX_BYTES:
        raise ValueError("the contexts in the user-data are larger than %d bytes" % MAX_BYTES)
    os.makedirs(os.path.dirname(DIRECTORY), mode=0o755, exist_ok=True)
    os.makedirs(DIRECTORY, mode=0o700, exist_ok=True)
    os.chmod(DIRECTORY, 0o700)
    for number, part in enumerate(_parts, start=1):
        _replace("part-%03d" % number, part)
    _replace("complete", b"")
    _is_written = True


def _replace(name, content):
    temporary = os.path.join(DIRECTORY, ".%s.new" % name)
    # Contexts contain passwords, so create the file with mode 0600 from the start.
    handle = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(handle, "wb") as file:
        file.write(content)
    os.rename(temporary, os.path.join(DIRECTORY, name))
