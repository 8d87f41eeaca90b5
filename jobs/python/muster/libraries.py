"""The laptop's shared libraries, for the programs that were built there."""

import os
import re
import shutil
from typing import List, Sequence

from muster.files import list_folder
from muster.programs import Variables, query
from muster.run import Run


def find_missing_libraries(names: Sequence[str]) -> List[str]:
    """Returns those that this machine's system lacks. Empty if it has no cache that would show that."""
    if not names:
        return []
    listing = query([shutil.which("ldconfig") or "/sbin/ldconfig", "-p"])
    installed = set(re.findall(r"(?m)^\s+(\S+) \([^)]*64", listing))
    return [name for name in names if installed and name not in installed]


def add_libraries(run: Run, env: Variables) -> None:
    """Each library has its own folder, so that it never hides one that this worker has, such as a driver's."""
    folder = run.folder / "libraries"
    missing = find_missing_libraries(sorted(entry.name for entry in list_folder(folder)))
    if missing:
        paths = [env.get("LD_LIBRARY_PATH", ""), *(str(folder / name) for name in missing)]
        env["LD_LIBRARY_PATH"] = os.pathsep.join(filter(None, paths))
