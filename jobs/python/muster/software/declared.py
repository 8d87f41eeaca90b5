"""Resolves the Python packages that a project's files declare."""

import os
import re
from typing import List, Tuple
from urllib.parse import unquote_to_bytes

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.programs import Argument, say
from muster.software.cpu_builds import find_torch_versions, install_cpu_torch, is_cuda_library
from muster.software.cuda_builds import install_cuda_torch
from muster.software.explain import is_unreachable
from muster.software.pip import Pip, package_name
from muster.software.resolution import Resolution

# Packages that rarely build from source on a Python that is newer than they are.
COMPILED = (
    "numpy,scipy,pandas,matplotlib,scikit-learn,scikit-image,pillow,h5py,numba,llvmlite,pyarrow,lxml,grpcio,"
    "opencv-python,statsmodels,tokenizers,spacy,astropy"
)
CPU_NOTE = "PyTorch is the CPU build, because this job has no --gpus."


def export_lock(pip: Pip) -> Tuple[List[str], List[str]]:
    """Returns the pins and the local projects of uv.lock. The pins have no addresses, so the mirror covers them."""
    file = pip.tools.cache.temporary / "export.txt"
    pip.uv("export", "--quiet", "--no-header", "--no-annotate", *pip.tools.plan.export, "--output-file", file)
    lines = [" ".join(line.split()) for line in read_text(file).replace("\\\n", "").splitlines()]
    local = [line for line in lines if line.startswith(("-e ", ".", "/"))]
    return [line for line in lines if line not in local], [line.partition(" --hash")[0] for line in local]


def choose_python(pip: Pip, pins: List[str]) -> str:
    """Returns the first candidate for which the requirements have wheels. Old pins have none for a new Python."""
    software, candidates = pip.tools.run.software, pip.tools.plan.pythons
    if len(candidates) < 2:
        return "".join(candidates)
    # Only what comes from an index is considered, so nothing of the folder is built.
    lines = [line for line in read_text(software / "probe.txt").splitlines() + pins if not re.match("[^-].*://", line)]
    inputs: List[Argument] = ["-c", software / "constraints.txt", pip.tools.write_list("probe.txt", lines)]
    for wheels in (":all:", COMPILED):
        for version in candidates:
            try:
                pip.uv("pip", "compile", "--no-deps", "--python-version", version, "--only-binary", wheels, *inputs)
            except ProgramFailure as failure:
                if is_unreachable(failure):
                    raise
                if "No solution" in failure.output and "was not found" not in failure.output:
                    continue
                # The installation reports any other problem.
                return candidates[0]
            if version != candidates[0]:
                say(f"Using Python {version}, because some requirements have no wheels for {candidates[0]}.")
            return version
    return candidates[0]


def install_lock(pip: Pip, resolution: Resolution) -> None:
    """Installs `resolution.pip`."""
    versions = find_torch_versions(resolution.pip)
    # A lock may have other versions for other platforms, and only uv evaluates those conditions.
    if versions:
        pins = pip.tools.write_list("lock.txt", resolution.pip)
        planned = _dry_run(pip, ["--no-deps", "-r", pip.tools.run.software / "replay.txt", "-r", pins])
        if _use_other_torch(pip, resolution, planned, may_be_older=False):
            resolution.pip = [
                pin for pin in resolution.pip if package_name(pin) not in versions and not is_cuda_library(pin)
            ]
    install_pins(pip, resolution.pip)


def install_pins(pip: Pip, pins: List[str]) -> None:
    # A recorded address has lost its password, so the requirement in replay.txt takes its place.
    private = read_text(pip.tools.run.software / "private-urls.txt").split()
    pip.install_exactly(["" if any(url in pin for url in private) else pin for pin in pins])


def resolve_requirements(pip: Pip, resolution: Resolution) -> None:
    """Installs the plan's requirements, and records what that has added."""
    software, plan = pip.tools.run.software, pip.tools.plan
    requirements = read_text(software / "requirements.txt")
    if not requirements and not plan.arguments:
        return
    inputs: List[Argument] = ["-r", software / "requirements.txt", "-c", software / "constraints.txt", *plan.arguments]
    if "UV_EXCLUDE_NEWER" in pip.variables and "--hash" not in requirements:
        # Every environment used to have pkg_resources, which old packages import without declaring it.
        inputs += ["setuptools<81"]
    declared = read_text(software / "probe.txt") + read_text(software / "constraints.txt")
    is_pinned = re.search(r"(?m)^torch\w* *[=>~]", declared) is not None
    _use_other_torch(pip, resolution, _dry_run(pip, inputs), may_be_older=not is_pinned)
    before = set(pip.freeze())
    pip.run("install", *inputs)
    for line in pip.freeze():
        local = re.fullmatch(r"(?:(-e )|\S+ @ )(?:file://)?(/.*)", line)
        if line in before:
            continue
        if local:
            path = os.path.relpath(os.fsdecode(unquote_to_bytes(os.fsencode(local[2]))), pip.folder)
            resolution.projects.append(f"{local[1] or ''}./{path}")
        else:
            resolution.pip.append(line)
    # Another requirement has ruled out the CPU build.
    if "torch" in find_torch_versions(resolution.pip) and CPU_NOTE in resolution.notes:
        resolution.notes.remove(CPU_NOTE)


def _dry_run(pip: Pip, inputs: List[Argument]) -> List[str]:
    return re.findall(r"(?m)^ \+ (.*)", pip.run("install", "--dry-run", *inputs)) if pip.has_uv else []


def _use_other_torch(pip: Pip, resolution: Resolution, planned: List[str], may_be_older: bool) -> bool:
    """Installs the build of PyTorch that suits the job, unless that is the planned one. Returns whether it has."""
    if pip.tools.plan.has_gpus:
        return install_cuda_torch(pip, resolution, planned, may_be_older)
    versions = find_torch_versions(planned)
    origin = install_cpu_torch(pip, versions, may_be_older) if any(map(is_cuda_library, planned)) else ""
    if origin == "index":
        resolution.cpu_builds = [f"{name}=={version}" for name, version in versions.items()]
    if origin == "conda":
        actual = find_torch_versions(pip.run("list", "--format=freeze").split()).get("torch", "")
        if not actual.startswith(versions["torch"]):
            resolution.changes.append(f"torch {actual} instead of {versions['torch']}, which has no CPU build here")
    if origin:
        resolution.notes.append(CPU_NOTE)
    return bool(origin)
