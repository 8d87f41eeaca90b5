"""PyTorch for a GPU that its default build does not support. With that build, many programs would train on the CPU."""

import re
from typing import List, Optional

from muster.errors import ProgramFailure
from muster.software.cpu_builds import TORCH_PACKAGES, find_torch_versions, install_from_torch_index, is_cuda_library
from muster.software.explain import is_unreachable, raise_if_fatal
from muster.software.gpu import Gpu, Version, parse_version
from muster.software.pip import Pip, package_name
from muster.software.resolution import Resolution

# The versions of CUDA for which PyTorch has an index, newest first. Each has only some releases.
INDEXES = [(13, 0), (12, 9), (12, 8), (12, 6), (12, 4), (12, 1), (11, 8)]


def find_cuda_of(pins: List[str]) -> Optional[Version]:
    """Returns the CUDA that the PyTorch among these pins was built for. None for a build without CUDA."""
    text = "\n".join(pins)
    local = re.search(r"(?m)^torch==\S+\+cu(\d+)(\d)\b", text)
    if local:
        return int(local[1]), int(local[2])
    runtime = re.search(r"(?m)^nvidia-cuda-runtime(?:-cu\d+)?==(\S+)", text)
    return parse_version(runtime[1]) if runtime else None


def install_cuda_torch(pip: Pip, resolution: Resolution, planned: List[str], may_be_older: bool = False) -> bool:
    """Installs another build of the planned PyTorch if the GPU needs one. Returns whether it has."""
    gpu, versions = pip.tools.gpu, find_torch_versions(planned)
    if gpu is None or "torch" not in versions or not pip.has_uv:
        return False
    wanted = [f"{name}=={version}" for name, version in versions.items()]
    # A Mac's or a CPU's build is replaced by the default one of that version.
    cuda = find_cuda_of(planned) or find_cuda_of(_resolve(pip, wanted))
    if cuda is None or gpu.runs_torch_for(cuda):
        return False
    older = [[requirement.replace("==", "<=") for requirement in wanted]] if may_be_older else []
    problem = f"torch {versions['torch']} for CUDA {cuda[0]}.{cuda[1]} does not support {_describe(gpu)}"
    if not any(_install(pip, resolution, gpu, requirements) for requirements in [wanted, *older]):
        resolution.notes.append(
            f"warning: {problem}, and no other build is available here, so PyTorch may not find the GPU.\n"
            "  next: Use an older torch or another GPU, or let the worker reach download.pytorch.org."
        )
        return False
    actual = next(pin for pin in resolution.cuda_builds if package_name(pin) == "torch")
    resolution.changes.append(f"{actual.replace('==', ' ')}, because {problem}")
    return True


def _install(pip: Pip, resolution: Resolution, gpu: Gpu, requirements: List[str]) -> bool:
    for backend in (f"cu{major}{minor}" for major, minor in INDEXES if gpu.runs_torch_for((major, minor))):
        try:
            pins = _dry_run(pip, [*requirements, "--torch-backend", backend])
        except ProgramFailure as failure:
            raise_if_fatal(failure)
            if is_unreachable(failure):
                return False
            continue
        resolution.cuda_builds = [pin for pin in pins if package_name(pin) in TORCH_PACKAGES or is_cuda_library(pin)]
        resolution.torch_backend = backend
        install_from_torch_index(pip, resolution.cuda_builds, backend)
        return True
    return False


def _resolve(pip: Pip, requirements: List[str]) -> List[str]:
    try:
        return _dry_run(pip, requirements)
    except ProgramFailure as failure:
        # The installation reports the problem.
        raise_if_fatal(failure)
        return []


def _dry_run(pip: Pip, arguments: List[str]) -> List[str]:
    output = pip.run("install", "--dry-run", "--only-binary", ":all:", *arguments, variables={"UV_HTTP_RETRIES": "1"})
    return re.findall(r"(?m)^ \+ (\S+==\S+)", output)


def _describe(gpu: Gpu) -> str:
    card = f"compute capability {gpu.capability}, " if gpu.capability else ""
    return f"this GPU ({card}a driver for CUDA {gpu.cuda})"
