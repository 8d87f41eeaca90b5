"""The worker's GPU, and the versions of CUDA whose builds run on it."""

import os
import re
from contextlib import suppress
from typing import NamedTuple, Optional, Tuple

from muster.programs import Variables, query
from muster.run import Run

# For a login node, which has no driver. Builds for 12.x run on every driver since 12.0.
DEFAULT_CUDA = "12.9"
# The compute capability of Turing. CUDA 13 supports no older card, and PyTorch does so only up to CUDA 12.6.
TURING = (7, 5)
# The first CUDA for the cards from each compute capability on: Blackwell, Hopper and Ampere.
FIRST_CUDA = [((10, 0), (12, 8)), ((9, 0), (11, 8)), ((8, 0), (11, 0))]

Version = Tuple[int, ...]


def parse_version(text: str) -> Version:
    return tuple(int(part) for part in re.findall(r"\d+", text)[:2])


class Gpu(NamedTuple):
    # The newest CUDA that its driver supports.
    cuda: str
    # Empty if it is unknown.
    capability: str

    @property
    def is_before_turing(self) -> bool:
        return bool(self.capability) and parse_version(self.capability) < TURING

    @property
    def suffix(self) -> str:
        """Distinguishes the environments for different GPUs."""
        return f"-cuda{self.cuda}" + (f"-sm{self.capability}" if self.capability else "")

    @property
    def conda_cuda(self) -> str:
        """Conda chooses builds by the driver alone."""
        return DEFAULT_CUDA if self.is_before_turing and parse_version(self.cuda) >= (13,) else self.cuda

    def runs_torch_for(self, cuda: Version) -> bool:
        """A driver runs the builds for every minor version of its own major one."""
        first = next((first for cards, first in FIRST_CUDA if parse_version(self.capability) >= cards), (0,))
        is_dropped = self.is_before_turing and cuda > (12, 6)
        return cuda[:1] <= parse_version(self.cuda)[:1] and cuda >= first and not is_dropped


def find_gpu(run: Run, env: Variables) -> Gpu:
    """The first worker's GPU counts for the run, so that all tasks get the same builds."""
    link = run.software / "cuda"
    if not link.is_symlink():
        match = re.search(r"CUDA[A-Z ]*Version: ([\d.]+)", query(["nvidia-smi"], timeout=120))
        cuda = env.get("CONDA_OVERRIDE_CUDA") or (match[1] if match else DEFAULT_CUDA)
        with suppress(FileExistsError):
            link.symlink_to(f"{cuda},{(match and _find_capability()) or ''}")
    cuda, _, capability = os.readlink(link).partition(",")
    return Gpu(cuda, capability)


def _find_capability() -> Optional[str]:
    """Returns that of the oldest card. Drivers before 510 do not report it."""
    output = query(["nvidia-smi", "--query-gpu=compute_cap", "--format=csv,noheader"], timeout=120)
    return min(re.findall(r"(?m)^\d+\.\d+$", output), key=parse_version, default=None)
