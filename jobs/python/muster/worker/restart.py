"""Prepares a job whose command was interrupted."""

import time
from contextlib import suppress

from muster.attempts import count_attempts, set_attempt_aside, skip_earlier_output
from muster.batch.detect import batch_of
from muster.errors import ProgramFailure
from muster.login.status import find_children
from muster.originals import needs_originals
from muster.programs import say
from muster.run import Run

# Slurm gives a canceled job 30 seconds to exit.
CANCEL_SECONDS = 60


def prepare_restart(run: Run) -> None:
    """Does nothing before the first attempt. Raises OSError if the input cannot be restored."""
    if count_attempts(run) == 0:
        return
    interrupted = f"Job {run.job} was interrupted"
    if not needs_originals(run):
        say(f"{interrupted}. Its command starts again, with the files as it left them.")
        return
    _cancel_children(run)
    aside = set_attempt_aside(run)
    skip_earlier_output(run)
    say(f"{interrupted}, and starts afresh. What it had written is on the cluster, in {aside}")
    say(f"To continue from that instead, cancel the job, and run: muster run --retry {run.job} --resume")


def _cancel_children(run: Run) -> None:
    """The jobs that the earlier attempt submitted would go on writing into the tree."""
    batch = batch_of(run)
    if not run.has("children") or not batch.has_queue_on_workers:
        return
    deadline = time.monotonic() + CANCEL_SECONDS
    with suppress(ProgramFailure):
        children = find_children(run)
        if children:
            batch.cancel(run, [child.id for child in children])
        while find_children(run) and time.monotonic() < deadline:
            time.sleep(2)
