"""Finds the files that a job has left on the site outside its project, by their times."""

import heapq
import os
import stat
import time
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Iterator, List, Set

from muster.covers import move_new_entries
from muster.encoding import escape_path
from muster.files import is_below, read_cached_json, real_path, write_json
from muster.run import Run

MAX_NAMED = 100
# The search takes a twentieth of the job's time, within these limits. It always covers a small home.
MIN_SECONDS, MAX_SECONDS, MIN_ENTRIES = 0.1, 10, 2000
# How many entries are examined in a folder that has no new ones. Data sets would use up the whole time.
MAX_UNCHANGED_ENTRIES = 200
# The entries by which an installation of Python or conda is recognized.
ENVIRONMENT_FILES = ("pyvenv.cfg", "conda-meta")


def list_stray_files(run: Run) -> List[str]:
    """For a run that has ended. It searches once, because the files stay there and may change."""
    move_new_entries(run)
    found: List[str] = read_cached_json(run.folder / "stray-files")
    if found is None:
        found = _search(run) if run.settings.names_stray_files and run.has("started") else []
        with suppress(OSError):
            write_json(run.folder / "stray-files", found)
    return found


def _search(run: Run) -> List[str]:
    home = real_path(Path.home())
    folders = [str(home)]
    above = real_path(Path(run.settings.laptop_path).parent)
    with suppress(OSError):
        # The job's `..` may be another folder of the site's. One like /tmp is everybody's.
        if run.is_at_laptop_path and not is_below(above, home) and not above.stat().st_mode & stat.S_ISVTX:
            folders += [str(above)] if os.access(above, os.W_OK) else []
    start = (run.folder / "started").stat().st_mtime
    ends = [(run.folder / name).stat().st_mtime for name in ("exit", "ended", "end") if run.has(name)]
    end = ends[0] if ends and not run.has("children") else float("inf")
    seconds = min(max((min(end, time.time()) - start) / 20, MIN_SECONDS), MAX_SECONDS)
    paths = set(islice(_find_changed(run, folders, start, end, time.monotonic() + seconds), MAX_NAMED))
    paths -= _list_open_for_writing(paths)
    return sorted(escape_path("~" + path[len(str(home)) :] if is_below(path, home) else path) for path in paths)


def _find_changed(run: Run, folders: List[str], start: float, end: float, deadline: float) -> Iterator[str]:
    """Searches the folders with new entries first, and then the others from the top."""
    queue = [(False, 0, folder) for folder in folders]
    skipped = {*run.settings.cache_names, *run.settings.withheld_names, run.store.name, "muster-runs"}
    count = 0
    while queue:
        is_unchanged, depth, folder = heapq.heappop(queue)
        if depth > 0 and any(os.path.lexists(f"{folder}/{name}") for name in ENVIRONMENT_FILES):
            continue
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in islice(entries, MAX_UNCHANGED_ENTRIES if is_unchanged else None):
                count += 1
                if count > MIN_ENTRIES and time.monotonic() > deadline:
                    return
                if entry.name.startswith(".") or entry.name in skipped:
                    continue
                with suppress(OSError):
                    stats = entry.stat(follow_symlinks=False)
                    is_changed = start <= stats.st_mtime <= end or start <= stats.st_ctime <= end
                    if stat.S_ISDIR(stats.st_mode):
                        heapq.heappush(queue, (not is_changed, depth + 1, entry.path))
                    elif is_changed and stats.st_uid == os.getuid():
                        yield entry.path


def _list_open_for_writing(paths: Set[str]) -> Set[str]:
    """The job has ended, so a file that is still being written is another program's."""
    found = set()
    for process in filter(str.isdigit, os.listdir("/proc") if paths else []):
        with suppress(OSError):
            for link in Path("/proc", process, "fd").iterdir():
                if os.readlink(link) in paths and link.lstat().st_mode & stat.S_IWUSR:
                    found.add(os.readlink(link))
    return found
