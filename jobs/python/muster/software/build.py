"""Builds an environment: conda packages first, and then those of a Python index."""

import os
import re
import time
from pathlib import Path
from typing import Optional

from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import read_json, read_text, remove, write_file, write_json
from muster.locks import locked
from muster.manifest import generating_input
from muster.programs import HOST, say
from muster.software import conda, declared, installed, r_packages
from muster.software.cpu_builds import install_from_torch_index
from muster.software.explain import is_unreachable, raise_if_fatal
from muster.software.pip import Pip
from muster.software.prefix import protect
from muster.software.resolution import Resolution
from muster.software.tools import Tools


def build_environment(tools: Tools, prefix: Path, root: Path) -> None:
    say(f"Installing the software of {tools.plan.source} on {HOST}.")
    if tools.plan.details:
        say(" ".join(tools.plan.details))
    started_at = time.monotonic()
    pip = Pip(tools, prefix, root)
    record = tools.run.store / ".resolved" / prefix.name
    record.parent.mkdir(exist_ok=True)
    # Resolving installs the packages too. So workers do it side by side, and the first result counts for all.
    own = None
    if not _may_write_to_project(pip) and _read_record(record) is None:
        own = _resolve_as_of_commit(pip)
    with locked(Path(f"{record}.lock")):
        recorded = _read_record(record)
        if recorded is None:
            if own is None:
                tools.cache.check_other_tasks()
                with generating_input(tools.run):
                    own = _resolve_as_of_commit(pip)
            recorded = vars(own)
            write_json(record, recorded)
    resolution = Resolution(recorded)
    # The folder's own packages were installed only to find their dependencies. Another run must not import them.
    if own is None or vars(own) != recorded or (resolution.projects and not tools.plan.export):
        _replay(pip, resolution)

    versions = {package["name"]: package["version"] for package in tools.plan.packages}
    packages = [
        *(line.partition("#")[0] for line in resolution.conda),
        *(f"{name}=={versions[name]}" for name in resolution.reproduced),
        *(line.partition(" --hash")[0] for line in resolution.cpu_builds + resolution.pip + resolution.projects),
        *resolution.cuda_builds,
    ]
    write_json(prefix / ".resolution", vars(resolution))
    write_file(prefix / ".packages", "".join(line + "\n" for line in packages))
    protect(prefix)
    say(f"Installed {len(packages)} packages, including system libraries, in {time.monotonic() - started_at:.0f} s.")


def _read_record(record: Path) -> Optional[Json]:
    # Changing the folder makes NFS forget that the record was missing.
    os.utime(record.parent)
    recorded: Optional[Json] = read_json(record)
    return recorded


def _may_write_to_project(pip: Pip) -> bool:
    """Finding the dependencies of a local package builds it in the run's folder, which all workers share."""
    tools = pip.tools
    manifest = read_text(pip.folder / "pyproject.toml") if "pyproject.toml" in tools.plan.arguments else ""
    is_static = "[project]" in manifest and not re.search(r"\b(dynamic|sources|workspace)\b|file:|root:uri", manifest)
    if tools.plan.arguments and not is_static:
        return True
    lines = read_text(tools.run.software / "requirements.txt").splitlines()
    return any(re.search(r"^(-e|--editable|\.)|file:|/|@ *\.", re.sub(r"\S*https?://\S+", "", line)) for line in lines)


def _resolve_as_of_commit(pip: Pip) -> Resolution:
    date = pip.tools.plan.date
    if not date:
        return _resolve(pip)
    try:
        pip.variables = {"UV_EXCLUDE_NEWER": date}
        resolution = _resolve(pip)
        if pip.has_uv:
            resolution.notes.append(f"Python packages are as of {date}, the date of the last commit.")
        return resolution
    except ProgramFailure as failure:
        raise_if_fatal(failure)
        if is_unreachable(failure):
            raise
    finally:
        pip.variables = {}
    remove(pip.prefix)
    resolution = _resolve(pip)
    resolution.notes.append(f"Python packages as of {date}, the last commit, could not be installed. These are newer.")
    return resolution


def _resolve(pip: Pip) -> Resolution:
    tools, plan = pip.tools, pip.tools.plan
    resolution = Resolution()
    if plan.export:
        resolution.pip, resolution.projects = declared.export_lock(pip)
    if (tools.run.software / "pixi.toml").exists():
        conda.install_pixi_packages(tools, pip.prefix)
    else:
        resolution.changes = conda.install_conda_packages(
            tools, pip.prefix, declared.choose_python(pip, resolution.pip)
        )
    if plan.platform:
        installed.resolve_installed(pip, resolution)
    elif plan.export:
        declared.install_lock(pip, resolution)
    else:
        declared.resolve_requirements(pip, resolution)
    if plan.packages and not plan.platform:
        installed.add_missing(pip, resolution)
    resolution.notes += r_packages.complete_library(tools, pip.prefix)
    records = conda.read_conda_records(pip.prefix)
    resolution.conda = conda.list_builds(tools, records)
    resolution.changes += conda.compare_versions(plan.versions, records)
    return resolution


def _replay(pip: Pip, resolution: Resolution) -> None:
    remove(pip.prefix)
    pip.tools.create_explicit(pip.prefix, resolution.conda)
    install_from_torch_index(pip, resolution.cpu_builds)
    install_from_torch_index(pip, resolution.cuda_builds, resolution.torch_backend)
    installed.reproduce(pip, resolution.reproduced)
    declared.install_pins(pip, resolution.pip)
    r_packages.add_sent_packages(pip.tools.run, pip.prefix)
