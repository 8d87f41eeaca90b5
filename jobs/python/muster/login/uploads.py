"""The cluster's copies of the laptop's folders.

A project is synced into .projects/ID/upload. Data is synced into .data/ID/upload, and each state of it is then frozen
as .data/ID/VERSION, so that no run sees it change. .data/ID/frozen/VERSION records what that had.
"""

import os
import stat
import time
from base64 import b64decode
from pathlib import Path
from typing import Dict, List

from muster.files import (
    copy_tree,
    is_folder,
    list_folder,
    read_cached_json,
    remove,
    set_tree_writable,
    walk,
    write_file,
    write_json,
)
from muster.login.site import Request

NANOSECONDS = 10**9


def mark_used(folder: Path) -> None:
    """Postpones the expiry of a project or a dataset. Its own files have the laptop's times."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "used").touch()


def read_listing(folder: Path) -> Dict[str, List[int]]:
    """Returns the size, mode, and time in seconds and nanoseconds of each uploaded file, as it is on the laptop."""
    return dict(read_cached_json(folder / "listing", {}))


def apply_listing(path: Path, entry: List[int]) -> None:
    _, mode, seconds, nanoseconds = entry
    path.chmod(mode | stat.S_IRUSR)
    os.utime(path, ns=(int(time.time()) * NANOSECONDS, seconds * NANOSECONDS + nanoseconds))


def compare_upload(
    request: Request, target: str, folders: List[str], links: Dict[str, str], files: Dict[str, List[int]]
) -> List[str]:
    """Makes an upload's folders and links match the laptop's. Returns the files whose size or time differs."""
    parent = request.site.store / target
    upload = parent / "upload"
    mark_used(parent)
    write_json(parent / "listing", files)
    kept_folders = set(folders)
    current = set()
    for name, stats in walk(upload):
        if stat.S_ISREG(stats.st_mode) and name in files:
            size, _, seconds, _ = files[name]
            if (stats.st_size, stats.st_mtime_ns // NANOSECONDS) == (size, seconds):
                current.add(name)
        elif stat.S_ISDIR(stats.st_mode) and name in kept_folders:
            (upload / name).chmod(0o755)
        else:
            remove(upload / name)
    for name in ["", *folders]:
        (upload / name).mkdir(parents=True, exist_ok=True)
    for name, link_target in links.items():
        (upload / name).symlink_to(link_target)
    return [name for name in files if name not in current]


def write_upload(request: Request, target: str, contents: Dict[str, str]) -> None:
    """Receives changes that are too small to be worth starting rsync."""
    parent = request.site.store / target
    listing = read_listing(parent)
    for name, content in contents.items():
        write_file(parent / "upload" / name, b64decode(content))
        apply_listing(parent / "upload" / name, listing[name])


def _describe(version: Path) -> Dict[str, List[int]]:
    """Returns the mode of each entry, and the size and time of all but folders. A ctime changes with each hard link."""
    return {
        name: [stats.st_mode] if stat.S_ISDIR(stats.st_mode) else [stats.st_mode, stats.st_size, stats.st_mtime_ns]
        for name, stats in walk(version)
    }


def find_data(request: Request, target: str, version: str, formerly: str = "") -> bool:
    """Returns whether a version of a dataset is as it was frozen. Sites purge old files, and a job can undo a chmod."""
    store = request.site.store
    folder = store / target
    mark_used(folder)
    frozen = read_cached_json(folder / "frozen" / version)
    if frozen is not None and is_folder(folder / version):
        current = _describe(folder / version)
        if current == frozen:
            os.utime(folder / version)
            return True
        # The upload has hard links to the same files, and `compare_upload` looks only at whole seconds.
        for name, stats in walk(folder / "upload"):
            if stat.S_ISREG(stats.st_mode) and name in current and current[name][1:] != frozen.get(name, [])[1:]:
                remove(folder / "upload" / name)
    # It may have been uploaded as a part of the project before.
    if formerly and is_folder(store / formerly) and not (folder / "upload").exists():
        (store / formerly).rename(folder / "upload")
    return False


def freeze_data(request: Request, target: str, version: str) -> None:
    folder = request.site.store / target
    draft = folder / "draft"
    remove(draft, folder / version)
    copy_tree(folder / "upload", draft, is_shared=True)
    os.utime(draft)
    set_tree_writable(draft, False)
    remove(*(record for record in list_folder(folder / "frozen") if not is_folder(folder / record.name)))
    write_json(folder / "frozen" / version, _describe(draft))
    draft.rename(folder / version)
