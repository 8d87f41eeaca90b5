"""Notices a GPU that a job has requested and does not use, as when a library falls back to the CPU."""

import os
import re
import time
from contextlib import suppress
from typing import List

from muster.errors import ProgramFailure
from muster.programs import capture
from muster.run import Run

MAX_INTERVAL_SECONDS = 15
TIMEOUT_SECONDS = 10
# The samples can miss a short use, and a shorter run wastes little.
UNUSED_AFTER_SECONDS = 60


class GpuWatch:
    """Polls until a process of the run has a CUDA context. It keeps that until it exits, so few samples are needed."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._started_at = time.monotonic()
        # A command needs a moment to start, and a sweep's shortest tasks should not wait for nvidia-smi.
        self._due_at = self._started_at + 0.4

    def sample_if_due(self, processes: List[int]) -> None:
        now = time.monotonic()
        if now < self._due_at:
            return
        self._due_at = float("inf")
        if self._run.has("gpu-used"):
            return
        # Without nvidia-smi, nothing is known.
        with suppress(ProgramFailure, OSError):
            output = capture(
                ["nvidia-smi", "--query-compute-apps=pid", "--format=csv,noheader"], timeout=TIMEOUT_SECONDS
            )
            users = [int(pid) for pid in re.findall(r"(?m)^\d+", output)]
            # In a container, the driver reports the host's process IDs, which may be this job's.
            is_used = any(pid in processes or not os.path.exists(f"/proc/{pid}") for pid in users)
            if is_used or now - self._started_at >= UNUSED_AFTER_SECONDS:
                (self._run.folder / ("gpu-used" if is_used else "gpu-watched")).touch()
            self._due_at = now + min(MAX_INTERVAL_SECONDS, (now - self._started_at) / 20)


def has_unused_gpu(run: Run) -> bool:
    """The processes that srun starts are not watched."""
    return run.has("gpu-watched") and not run.has("gpu-used") and not run.has("has-steps")
