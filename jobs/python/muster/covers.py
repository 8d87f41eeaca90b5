"""Adds mount points to a folder of the site's without changing it: in the job's namespace, a cover takes its place.

The cover shows the folder's own entries. Where the user may add others, as in her home, the job's are collected in the
run's folder, and are moved to the real one when it has ended.
"""

import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Dict, List

from muster.encoding import digest
from muster.errors import Failure
from muster.files import is_folder, list_folder, read_text, write_link
from muster.locks import locked
from muster.run import Run
from muster.worker import kernel

# Each entry costs a mount, so a job that can do without her path covers no larger folder.
MAX_OPTIONAL_ENTRIES = 1000


def cover(run: Run, folder: Path, points: Dict[Path, Path], needed: List[Path]) -> None:
    """Covers a folder, and creates the mount `points`, each for its source. Raises Failure."""
    is_automounted = f" {folder} autofs " in read_text(Path("/proc/self/mounts"))
    # The folder may be unreadable, or list only what is mounted now.
    names = {path.relative_to(folder).parts[0] for path in needed if folder in path.parents}
    with suppress(PermissionError):
        names.update(os.listdir(folder))
    if run.settings.is_path_optional and (is_automounted or len(names) > MAX_OPTIONAL_ENTRIES):
        raise Failure(f"{folder} has too many entries")
    is_writable = os.access(folder, os.W_OK)
    # A cluster's jobs meet in their home, and would not see each other's new entries.
    if run.settings.is_path_optional and is_writable and run.settings.batch != "plain":
        raise Failure(f"{folder} is in use")
    record = run.folder / "covers" / digest(str(folder))
    draft = record / "entries"
    draft.mkdir(parents=True, exist_ok=True)
    if is_writable:
        write_link(record / "folder", folder)
        added = names.union(point.relative_to(folder).parts[0] for point in points).difference(os.listdir(draft))
        with (record / "mount-points").open("ab") as file:
            file.write(os.fsencode("".join(f"{name}\0" for name in added)))
        kernel.bind(draft, draft)
    else:
        kernel.mount("tmpfs", draft, 0, "tmpfs", b"mode=755")
    # One of the entries may contain the draft itself.
    kernel.mount("", draft, kernel.MS_UNBINDABLE)
    for name in names:
        # An entry may be closed to the user, or vanish meanwhile. Another task may have created the link.
        with suppress(FileNotFoundError, PermissionError, FileExistsError):
            if (folder / name).is_symlink():
                (draft / name).symlink_to(os.readlink(folder / name))
            else:
                kernel.bind(folder / name, draft / name)
    for point, source in points.items():
        # A dangling link would lead the mount point into one of the site's own folders.
        inner = point.relative_to(folder)
        if inner.parts[0] in names and os.path.lexists(folder / inner.parts[0]):
            raise Failure(f"{folder / inner.parts[0]} is in the way")
        kernel.create_mount_point(source, draft / inner)
    kernel.mount("", draft, kernel.MS_PRIVATE)
    if not is_writable:
        # What a job wrote here would be lost without an error.
        kernel.mount("", draft, kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_RDONLY)
    if folder == Path("/"):
        kernel.replace_root(draft)
    else:
        kernel.mount(draft, folder, kernel.MS_MOVE)


def move_new_entries(run: Run) -> None:
    """Moves what an ended job has added to its covers into the real folders. It can be repeated after a crash."""
    for record in list_folder(run.folder / "covers"):
        with locked(record / "lock"):
            points = read_text(record / "mount-points").split("\0")
            for entry in list_folder(record / "entries") if (record / "folder").is_symlink() else []:
                _move(entry, Path(os.readlink(record / "folder"), entry.name), entry.name in points, run.job)


def _move(source: Path, target: Path, is_mount_point: bool, job: str) -> None:
    """Nothing is replaced: if the name has been taken meanwhile, the job's gets a suffix."""
    if is_folder(source) and (is_mount_point or os.path.isdir(target)):
        for entry in list_folder(source):
            _move(entry, target / entry.name, is_mount_point, job)
    elif not is_mount_point or _has_content(source, target):
        while os.path.lexists(target):
            target = Path(f"{target}.job-{job}")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(str(source), str(target))


def _has_content(source: Path, target: Path) -> bool:
    if source.is_symlink():
        return target.is_symlink() and os.readlink(source) != os.readlink(target)
    return source.stat().st_size > 0
