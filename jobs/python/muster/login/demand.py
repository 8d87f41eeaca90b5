"""Estimates how many runners a sweep has work for. The autoscaler launches workers only for those."""

import math
from typing import List, NamedTuple

# Work that justifies one more job slot: about the time that a new worker takes to start.
SLOT_SECONDS = 60
# The estimate uses only this much of the past, because the first tasks may be shorter than the rest.
WINDOW_SECONDS = 30


class Sample(NamedTuple):
    seconds: float
    ended: int
    running: int


def estimate_runners(samples: List[Sample], task_count: int) -> int:
    """`samples` has the sweep's progress so far, oldest first."""
    last = samples[-1]
    pairs = [pair for pair in zip(samples, samples[1:]) if pair[1].seconds > last.seconds - WINDOW_SECONDS]
    busy = [(after.seconds - before.seconds, before.running) for before, after in pairs if before.running]
    if not busy:
        return 1
    work = sum(seconds * running for seconds, running in busy)
    # A task that is still running counts as half done.
    progress = last.ended - pairs[0][0].ended + work / sum(seconds for seconds, _ in busy) / 2
    task_seconds = work / max(progress, 0.5)
    return max(1, math.ceil((task_count - last.ended) * min(1, task_seconds / SLOT_SECONDS)))
