"""Adds the R packages that the CLI has sent, and names those that conda lacks. See `PinnedRPackage` in recipe.ts."""

import shlex
from pathlib import Path
from typing import List

from muster.errors import ProgramFailure
from muster.files import copy_tree, list_folder, real_path, remove, set_tree_writable
from muster.programs import capture
from muster.run import Run
from muster.software.explain import abridge, raise_if_fatal
from muster.software.prefix import activate_prefix
from muster.software.tools import Tools

LIBRARY = "lib/R/library"
BUILD_HINT = "put its source into the project, and run this in the job first: R CMD INSTALL FOLDER"


def list_sent_libraries(run: Run) -> List[Path]:
    return sorted(run.software.glob(".r-library-*"))


def add_sent_packages(run: Run, prefix: Path) -> List[str]:
    """Her copy replaces a package of the same name that conda has added as a dependency. Returns their names."""
    packages = [package for library in list_sent_libraries(run) for package in list_folder(real_path(library))]
    for package in packages:
        target = prefix / LIBRARY / package.name
        remove(target)
        copy_tree(package, target)
        set_tree_writable(target, True)
    return [package.name for package in packages]


def complete_library(tools: Tools, prefix: Path) -> List[str]:
    """Adds the sent packages, and returns warnings. Raises if the command needs one that she has yet to send."""
    sent = add_sent_packages(tools.run, prefix)
    missing = [one for one in tools.plan.r_packages if not (prefix / LIBRARY / one["title"]).exists()]
    sendable = [one for one in missing if one["location"]]
    options = " ".join(f"--allow {shlex.quote(one['location'])}" for one in sendable)
    problem = "Conda does not have these R packages for the worker: " + ", ".join(one["title"] for one in sendable)
    if any(one["isRequired"] for one in sendable):
        raise ProgramFailure(problem, hint=f"To send your own copy, add: {options}")
    warnings = [f"warning: {problem}. To send your own copy, add: {options}"] if sendable else []
    warnings += [
        f"warning: Conda lacks {one['title']}, and yours is not compiled for Linux. To use it, {BUILD_HINT}"
        for one in missing
        if not one["location"]
    ]
    return warnings + _check_loading(tools, prefix, sent)


def _check_loading(tools: Tools, prefix: Path, names: List[str]) -> List[str]:
    """Compiled code may need another processor, or a library that only her computer has."""
    compiled = [name for name in names if (prefix / LIBRARY / name / "libs").exists()]
    env = {name: value for name, value in tools.env.items() if not name.startswith("R_")}
    if compiled:
        activate_prefix(prefix, env)
    warnings = []
    for name in compiled:
        try:
            capture([prefix / "bin/Rscript", "--vanilla", "-e", "loadNamespace(commandArgs(TRUE))", name], env)
        except ProgramFailure as failure:
            raise_if_fatal(failure)
            reason = abridge(failure.output)
            warnings.append(f"warning: your copy of {name} does not load here:\n{reason}\nTo use it, {BUILD_HINT}")
    return warnings
