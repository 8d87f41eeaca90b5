"""The record of a run's input, by which its results are recognized."""

import os
import stat
from contextlib import contextmanager, suppress
from typing import Dict, Iterator, List

from muster.files import read_json, walk, write_json
from muster.originals import save_originals
from muster.run import Run

FOLDER = "folder"

# For each path in the run's tree, a text that changes whenever its content may have.
Stamps = Dict[str, str]


def scan(run: Run) -> Stamps:
    """Each new hard link changes a ctime. So shared files, which are a sweep's or read-only, are stamped without it."""
    caches = set(run.settings.cache_names)
    has_task_folders = run.has_task_folders
    stamps = {}
    for path, stats in walk(run.tree, lambda path: os.path.basename(path) in caches):
        if stat.S_ISDIR(stats.st_mode):
            stamps[path] = FOLDER
        elif stat.S_ISREG(stats.st_mode) or stat.S_ISLNK(stats.st_mode):
            is_shared = has_task_folders or not stats.st_mode & stat.S_IWUSR
            stamps[path] = f"{stats.st_size},{stats.st_mtime_ns},{'' if is_shared else stats.st_ctime_ns}"
    return stamps


def without_ctime(stamps: Stamps) -> Stamps:
    return {path: stamp.rstrip("0123456789") for path, stamp in stamps.items()}


def read_manifest(run: Run) -> Stamps:
    return dict(read_json(run.folder / "manifest", {}))


def write_manifest(run: Run, stamps: Stamps) -> None:
    write_json(run.folder / "manifest", stamps)


def list_gone(before: Stamps, after: Stamps) -> List[str]:
    """Lists the paths that have been deleted, or have turned from a file into a folder or back."""
    return [path for path, stamp in before.items() if path not in after or (stamp == FOLDER) != (after[path] == FOLDER)]


def record_start(run: Run) -> None:
    """Notes the input that a site has purged while the job was waiting, which must not count as deleted by the job."""
    if run.settings.project_path and not run.has("at-start"):
        # Without this record, the job deletes nothing.
        with suppress(OSError):
            write_json(run.folder / "at-start", list_gone(read_manifest(run), scan(run)))


def record_exit(run: Run) -> None:
    """Notes what the job itself has done. Whatever disappears later is the work of something else, such as a purge."""
    with suppress(OSError):
        purged = read_json(run.folder / "at-start")
        if purged is not None:
            manifest, current = read_manifest(run), scan(run)
            record = {
                "gone": list_gone(manifest, current),
                "purged": purged,
                "written": [path for path, stamp in current.items() if stamp not in (FOLDER, manifest.get(path))],
            }
            write_json(run.folder / "at-exit", record)


@contextmanager
def generating_input(run: Run) -> Iterator[None]:
    """Counts what the block writes into the run's tree as input, and not as a result."""
    before = scan(run)
    try:
        yield
    finally:
        generated = {path: stamp for path, stamp in scan(run).items() if before.get(path) != stamp}
        if generated:
            save_originals(run, generated)
            write_manifest(run, {**read_manifest(run), **generated})
