"""PyTorch for jobs without a GPU. Its default build for Linux needs about 4 GB of CUDA libraries."""

import re
from typing import Dict, List

from muster.errors import ProgramFailure
from muster.programs import say
from muster.software.explain import raise_if_fatal
from muster.software.pip import Pip, package_name

# The packages that must come from the same build, and their names on conda-forge.
TORCH_PACKAGES = {"torch": "pytorch", "torchvision": "torchvision", "torchaudio": "torchaudio"}
CUDA_LIBRARIES = (
    r"nvidia-(cublas|cuda-.*|cudnn|cufft|cufile|curand|cusolver|cusparse|cusparselt|nccl|nvjitlink|nvshmem|nvtx)"
    r"(-cu\d+)?|cuda-(bindings|pathfinder|toolkit)|triton|jax-cuda\d+-.*"
)


def is_cuda_library(requirement: str) -> bool:
    return re.fullmatch(CUDA_LIBRARIES, package_name(requirement)) is not None


def find_torch_versions(requirements: List[str]) -> Dict[str, str]:
    pins = (re.match(r"([\w-]+)==([\w.]+)", requirement) for requirement in requirements)
    return {pin[1]: pin[2] for pin in pins if pin and pin[1] in TORCH_PACKAGES}


def install_from_torch_index(pip: Pip, pins: List[str], backend: str = "cpu") -> None:
    if pins:
        pip.run("install", "--no-deps", "--torch-backend", backend, *pins, variables={"UV_HTTP_RETRIES": "1"})


def install_cpu_torch(pip: Pip, versions: Dict[str, str], may_be_older: bool = False) -> str:
    """Installs the CPU build of these versions. Returns `index` or `conda`, or the empty string if there is none."""
    tools = pip.tools
    if tools.plan.has_gpus or "torch" not in versions or not pip.has_uv:
        return ""
    try:
        install_from_torch_index(pip, [f"{name}=={version}" for name, version in versions.items()])
        return "index"
    except ProgramFailure as failure:
        raise_if_fatal(failure)
    operator = "<=" if may_be_older else "=="
    specs = [f"{TORCH_PACKAGES[name]} {operator}{version} cpu*" for name, version in versions.items()]
    try:
        tools.micromamba("install", pip.prefix, "--channel", "conda-forge", "--freeze-installed", *specs)
        return "conda"
    except ProgramFailure as failure:
        raise_if_fatal(failure)
    say(f"No CPU build of torch {versions['torch']} is available here, so the much larger default build is used.")
    return ""
