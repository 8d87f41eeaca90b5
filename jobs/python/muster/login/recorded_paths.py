"""Finds a result that has the job's own path in it, which means nothing on the laptop."""

import os
import stat
from contextlib import suppress
from itertools import islice
from typing import Optional

from muster.encoding import escape_path
from muster.files import read_json, walk
from muster.run import Run

# The search only leads to a hint, so it must not delay the results.
MAX_ENTRIES, MAX_FILES, MAX_BYTES = 5000, 200, 16384
# Nothing reads a path back from a log.
LOGS = (".log", ".out", ".err")


def find_recorded_path(run: Run) -> Optional[str]:
    """Returns the name of such a text file. Returns None too if --same-path is in use, or could not be."""
    settings = run.settings
    if settings.laptop_path or run.has("children") or run.has("has-steps"):
        return None
    if not run.has("files") or not run.has("started"):
        return None
    started_at, path = (run.folder / "started").stat().st_mtime, os.fsencode(run.files)
    folder = run.folder / "tasks" if run.is_sweep else run.files
    # The job's environment stands at the paths of hers, and is no result.
    aliases = read_json(run.software / "plan.json", {}).get("aliases", [])

    def is_skipped(name: str) -> bool:
        # Workflow tools keep their state in hidden folders, and cope with the path that all jobs of a project share.
        base = os.path.basename(name)
        is_no_result = name in aliases or base in (*settings.cache_names, *settings.withheld_names)
        return base.startswith(".") or base.endswith(LOGS) or is_no_result

    entries = islice(walk(folder, is_skipped), MAX_ENTRIES)
    written = (name for name, stats in entries if stat.S_ISREG(stats.st_mode) and stats.st_mtime >= started_at)
    for name in islice(written, MAX_FILES):
        with suppress(OSError), (folder / name).open("rb") as file:
            start = file.read(MAX_BYTES)
            if path in start and b"\0" not in start:
                return escape_path(name.partition("/")[2] if run.is_sweep else name)
    return None
