"""A job's input as it was before the command started, with which an interrupted job starts afresh.

Nothing changes a file of the upload or of a kept folder in place, so a hard link preserves it without any space.
"""

import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import Iterable, List

from muster.files import copy_entry, is_below, read_json, write_json
from muster.run import Run


def needs_originals(run: Run) -> bool:
    """A plain machine and a session never start a command twice, and a sweep's tasks have their own views."""
    settings = run.settings
    may_restart = settings.batch != "plain" and settings.input != "session" and not run.is_sweep
    return may_restart and bool(settings.project_path) and not settings.resumes


def save_originals(run: Run, paths: Iterable[str]) -> None:
    """Preserves these paths of the run's tree. Their modes and times are recorded, because a link shares those."""
    if not needs_originals(run):
        return
    tree, saved = run.tree, run.folder / "originals"
    attributes = read_json(saved / "attributes", {})
    for path in paths:
        stats = os.lstat(tree / path)
        attributes[path] = [stat.S_IMODE(stats.st_mode), stats.st_mtime_ns]
        if not _link_twin(_list_twins(run, path, stats), saved / "tree" / path, stats):
            copy_entry(tree / path, saved / "tree" / path)
    write_json(saved / "attributes", attributes)


def restore_originals(run: Run, paths: Iterable[str]) -> None:
    """Puts these paths back into the run's tree. A folder must precede what is in it."""
    tree, saved = run.tree, run.folder / "originals"
    attributes = read_json(saved / "attributes", {})
    for path in paths:
        copy_entry(saved / "tree" / path, tree / path)
        mode, time = attributes[path]
        if not (tree / path).is_symlink():
            (tree / path).chmod(mode)
        os.utime(tree / path, ns=(time, time), follow_symlinks=False)


def _list_twins(run: Run, path: str, stats: os.stat_result) -> List[Path]:
    """Lists the files that this one may be a copy of, and that no job can write to."""
    if not stat.S_ISREG(stats.st_mode):
        return []
    if stats.st_nlink > 1 and not stats.st_mode & stat.S_IWUSR:
        return [run.tree / path]
    project = run.settings.project_path
    name = path[len(project) + 1 :]
    folder = run.store / run.settings.project
    return [folder / "upload" / name, folder / "kept" / name] if is_below(path, project) else []


def _link_twin(twins: List[Path], target: Path, stats: os.stat_result) -> bool:
    for twin in twins:
        with suppress(OSError):
            found = twin.lstat()
            # rsync may have kept only the seconds.
            if (found.st_size, int(found.st_mtime)) == (stats.st_size, int(stats.st_mtime)):
                os.link(twin, target)
                return True
    return False
