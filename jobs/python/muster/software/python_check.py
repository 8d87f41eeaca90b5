"""Makes every Python of a job run other_python.py at its start, and fails the job if that has refused a script."""

import os
from pathlib import Path
from typing import Callable

from muster.errors import SETUP_FAILED
from muster.files import read_text, remove, write_file, write_link
from muster.run import Run
from muster.software.prefix import python_version

VERSIONS = ["2.7", *(f"3.{minor}" for minor in range(6, 18))]


def install_python_check(run: Run, prefix: Path) -> None:
    """Each Python reads the .pth files of its version in PYTHONUSERBASE, whatever a script does to PYTHONPATH."""
    own = python_version(prefix)
    if own is None:
        return
    library, check = run.software / "python/lib", run.folder / "program/other_python.py"
    is_own = f"os.path.realpath(sys.prefix) == os.path.realpath({ascii(str(prefix))})"
    start = f"eval(compile(open({ascii(str(check))}).read(), 'muster', 'exec'), {{'__name__': '__main__'}})"
    for folder in (f"python{own}", "other"):
        write_file(library / folder / "site-packages/muster-check.pth", f"import os, sys; {is_own} or {start}\n")
    for version in VERSIONS:
        if version != own:
            write_link(library / f"python{version}", "other")


def apply_refusal(run: Run, code: int, report: Callable[[str], object], task: str = "") -> int:
    """Returns a command's exit code. Without `set -e`, a shell script would succeed although its Python was refused."""
    record = run.folder / f"refused-python-{task}"
    if not os.path.exists(record):
        return code
    message = read_text(record).rstrip()
    remove(record)
    if code != 0:
        return code
    report(f"muster: the command exited with 0, but has failed. {message}")
    return SETUP_FAILED
