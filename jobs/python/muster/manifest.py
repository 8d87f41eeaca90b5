"""The record of a run's input, by which its results are recognized."""

import os
import stat
from contextlib import contextmanager
from typing import Dict, Iterator

from muster.files import read_json, walk, write_json
from muster.run import Run

FOLDER = "folder"

# For each path in the run's tree, a text that changes whenever its content may have.
Stamps = Dict[str, str]


def scan(run: Run) -> Stamps:
    """Each new hard link changes a ctime. A sweep's input consists of hard links, so its stamps never have one."""
    caches = set(run.settings.cache_names)
    with_ctime = not run.is_sweep
    stamps = {}
    for path, stats in walk(run.tree, lambda path: os.path.basename(path) in caches):
        if stat.S_ISDIR(stats.st_mode):
            stamps[path] = FOLDER
        elif stat.S_ISREG(stats.st_mode) or stat.S_ISLNK(stats.st_mode):
            stamps[path] = f"{stats.st_size},{stats.st_mtime_ns},{stats.st_ctime_ns if with_ctime else ''}"
    return stamps


def without_ctime(stamps: Stamps) -> Stamps:
    return {path: stamp.rstrip("0123456789") for path, stamp in stamps.items()}


def read_manifest(run: Run) -> Stamps:
    return dict(read_json(run.folder / "manifest", {}))


def write_manifest(run: Run, stamps: Stamps) -> None:
    write_json(run.folder / "manifest", stamps)


@contextmanager
def generating_input(run: Run) -> Iterator[None]:
    """Counts what the block writes into the run's tree as input, and not as a result."""
    before = scan(run)
    try:
        yield
    finally:
        generated = {path: stamp for path, stamp in scan(run).items() if before.get(path) != stamp}
        if generated:
            write_manifest(run, {**read_manifest(run), **generated})
