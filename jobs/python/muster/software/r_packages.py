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
LOAD_HINT = (
    "List the packages in an environment.yml, without versions, and add --software environment.yml. "
    "Or use an image that has them, such as --container docker://rocker/tidyverse"
)
LOAD = "for (name in commandArgs(TRUE)) loadNamespace(name)"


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
    """Adds the sent packages, and returns warnings. Raises if one that the command loads is missing or broken."""
    sent = add_sent_packages(tools.run, prefix)
    failure = find_load_failure(tools, prefix)
    # Conda's own set may not need all that her versions depend on.
    relevant = [one for one in tools.plan.r_packages if sent or failure or one["name"] in tools.plan.versions]
    missing = [one for one in relevant if not (prefix / LIBRARY / one["title"]).exists()]
    sendable = [one for one in missing if one["location"]]
    options = " ".join(f"--allow {shlex.quote(one['location'])}" for one in sendable)
    problem = "Conda does not have these R packages for the worker: " + ", ".join(one["title"] for one in sendable)
    if any(one["isRequired"] for one in sendable):
        raise ProgramFailure(problem, hint=f"To send your own copy, add: {options}")
    if failure:
        raise ProgramFailure(f"The R packages from conda-forge do not load:\n{failure}", hint=LOAD_HINT)
    warnings = [f"warning: {problem}. To send your own copy, add: {options}"] if sendable else []
    warnings += [
        f"warning: Conda lacks {one['title']}, and yours is not compiled for Linux. To use it, {BUILD_HINT}"
        for one in missing
        if not one["location"]
    ]
    return warnings + _check_loading(tools, prefix, sent)


def find_load_failure(tools: Tools, prefix: Path) -> str:
    """Loads those of conda's packages that the command's scripts load. Returns R's error, or the empty string."""
    titles = [one["title"] for one in tools.plan.r_packages if one["isLoaded"]]
    if titles:
        add_sent_packages(tools.run, prefix)
    return _load(tools, prefix, [title for title in titles if (prefix / LIBRARY / title).exists()])


def _check_loading(tools: Tools, prefix: Path, names: List[str]) -> List[str]:
    """Compiled code may need another processor, or a library that only her computer has."""
    failures = {name: _load(tools, prefix, [name]) for name in names if (prefix / LIBRARY / name / "libs").exists()}
    return [
        f"warning: your copy of {name} does not load here:\n{reason}\nTo use it, {BUILD_HINT}"
        for name, reason in failures.items()
        if reason
    ]


def _load(tools: Tools, prefix: Path, titles: List[str]) -> str:
    if not titles:
        return ""
    env = {name: value for name, value in tools.env.items() if not name.startswith("R_")}
    # The cluster's home may have other versions.
    env["R_LIBS_USER"] = str(prefix / LIBRARY)
    activate_prefix(prefix, env)
    try:
        capture([prefix / "bin/Rscript", "--vanilla", "-e", LOAD, *titles], env)
    except ProgramFailure as failure:
        raise_if_fatal(failure)
        return abridge(failure.output)
    return ""
