"""Input, signals and cancellation for a run that has been submitted."""

import os
import time
from base64 import b64decode
from contextlib import suppress
from typing import List

from muster.batch.detect import batch_of, detect_batch
from muster.errors import Failure, ProgramFailure
from muster.files import read_text
from muster.login.demand import Sample, estimate_runners
from muster.login.follow import QuerySchedule
from muster.login.site import Request
from muster.login.status import find_children, is_final, read_status
from muster.programs import replace_process
from muster.run import Run
from muster.sweep import read_runner_plan

# How far input may be ahead of the job that reads it.
INPUT_BUFFER_BYTES = 2**24
# More than enough for the window of `estimate_runners`.
MAX_SAMPLES = 100


def append_input(request: Request, name: str, offset: int, data: str) -> bool:
    """Returns false once the job has ended."""
    secrets = request.site.run(name).secrets
    while secrets.exists() and offset - int(read_text(secrets / "read") or 0) > INPUT_BUFFER_BYTES:
        if request.canceled.wait(0.5):
            raise Failure("canceled")
    try:
        with (secrets / "input").open("r+b") as file:
            file.seek(offset)
            file.write(b64decode(data))
    except FileNotFoundError:
        return False
    return True


def close_input(request: Request, name: str) -> None:
    request.site.run(name).write("input-closed")


def signal_run(request: Request, name: str, signal: str) -> None:
    run = request.site.run(name)
    if _is_own_job_active(run):
        batch_of(run).send_signal(run, signal)


def cancel_run(request: Request, name: str, grace_seconds: int = 0) -> int:
    """Cancels a run, and returns how many of its children that has canceled.

    With `grace_seconds`, the command first gets SIGINT and that long to exit.
    """
    run = request.site.run(name)
    batch = batch_of(run)
    status = read_status(run)
    if is_final(status):
        return 0
    # The job must be canceled even if the disk is full.
    with suppress(OSError):
        run.write("canceled")
    if status["state"] != "AWAITING_CHILDREN" and not _interrupt(run, grace_seconds):
        batch.cancel(run, [run.job])
    children = sorted({child.id for child in find_children(run)})
    if children:
        batch.cancel(run, children)
    read_status(run)
    return len(children)


def _is_own_job_active(run: Run) -> bool:
    status = read_status(run)
    return not is_final(status) and status["state"] != "AWAITING_CHILDREN"


def _interrupt(run: Run, seconds: int) -> bool:
    """Returns whether the command has exited in time."""
    if not seconds or run.is_sweep or not run.has("started"):
        return False
    deadline = time.monotonic() + seconds
    with suppress(ProgramFailure):
        batch_of(run).send_signal(run, "INT")
        while "exit" not in os.listdir(run.folder) and time.monotonic() < deadline:
            time.sleep(0.2)
    return run.has("exit")


def attach(run: Run) -> int:
    """Connects this terminal to a run's session."""
    detect_batch([])
    os.chdir(run.folder)
    return replace_process(batch_of(run).attach_command(run), os.environ)


def watch(run: Run) -> int:
    """Polls a run's status until its job has ended, which deletes its secrets, and cancels runners that are left over.

    It also raises a sweep's demand. No task depends on this process: the autoscaler ignores the demand of an old job.
    """
    schedule = QuerySchedule(run)
    has_demand = run.is_sweep and read_runner_plan(run).has_demand
    samples: List[Sample] = []
    demand = 1
    while run.secrets.exists():
        time.sleep(3 if run.settings.is_managed else 10)
        tasks = read_status(run).get("tasks") if schedule.is_due() else None
        if tasks and has_demand:
            sample = Sample(time.monotonic(), tasks["done"] + tasks["failed"], tasks["running"])
            samples = [*samples[-MAX_SAMPLES:], sample]
            estimate = estimate_runners(samples, tasks["total"])
            if estimate > demand:
                with suppress(ProgramFailure):
                    batch_of(run).set_demand(run, estimate)
                    demand = estimate
    return 0
