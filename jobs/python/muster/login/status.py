"""A run's status, in the shape of `JobStatus` in job-status.ts."""

from contextlib import suppress
from typing import List

from muster.batch.detect import batch_of
from muster.batch.plain import LOST
from muster.batch.system import FINAL_STATES, OwnJob
from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import is_below, list_folder, read_cached_json, remove, revalidate, write_json
from muster.run import Run
from muster.sweep import claimed_tasks, find_owners, started_runners


def is_final(status: Json) -> bool:
    return status["state"] in FINAL_STATES or status["state"] in ("UNKNOWN", "SETUP_FAILED")


def has_ended(run: Run) -> bool:
    """If so, its ID may be another job's by now."""
    return is_final(read_status(run))


def read_status(run: Run) -> Json:
    """A run ends when its own job and all that it has submitted have. Only then is its status final."""
    # Both records only spare a query: the status follows from the exit code and the batch system.
    status: Json = read_cached_json(run.folder / "end")
    if status:
        return status
    try:
        status = read_cached_json(run.folder / "own-end") or (_sweep_status(run) if run.is_sweep else _job_status(run))
        children = find_children(run) if is_final(status) or run.has("children") else []
    except ProgramFailure:
        return {"state": "UNAVAILABLE", "node": "", "reason": ""}
    if is_final(status):
        if run.has("setup-failed") and status["state"] != "OUT_OF_MEMORY":
            status["state"] = "SETUP_FAILED"
        if run.has("own-end") and run.has("canceled") and status["state"] == "COMPLETED":
            status["state"] = "CANCELLED"
        # The disk may be full.
        with suppress(OSError):
            remove(run.secrets)
            if status["state"] != "UNKNOWN" or "code" in status:
                write_json(run.folder / ("own-end" if children else "end"), status)
    if not children:
        return status
    return {
        **status,
        "state": "AWAITING_CHILDREN" if is_final(status) else status["state"],
        "children": [{"job": child.id, "state": child.state, "reason": child.reason} for child in children[:1000]],
    }


def recorded_children(run: Run) -> List[str]:
    return [path.name for path in list_folder(run.folder / "children") if path.name.isdigit()]


def find_children(run: Run) -> List[OwnJob]:
    """Lists the unfinished jobs that were submitted through the run's sbatch, or that work in its folders."""
    recorded = set(recorded_children(run))
    folders = (run.tree, run.folder)
    return [
        job
        for job in batch_of(run).own_jobs(run)
        if job.id != run.job and (job.id in recorded or any(is_below(job.folder, folder) for folder in folders))
    ]


def _job_status(run: Run) -> Json:
    # Only a command that ended by itself leaves an exit code, so success needs no query.
    if run.read("exit") == "0":
        return {"state": "COMPLETED", "code": 0, "node": run.read("started"), "reason": ""}
    batch = batch_of(run)
    state, node, reason = batch.job_state(run)
    revalidate(run.folder)
    code = run.read("exit")
    # The batch system knows only how the script ended, and not whether the command ran.
    if state == "COMPLETED" and code != "0":
        state, reason = "FAILED", "NoExitCode"
    if state in ("FAILED", "CANCELLED", "UNKNOWN"):
        logged = batch.logged_state(run)
        if logged and (logged, state) != ("CANCELLED", "FAILED"):
            state = logged
    status: Json = {"state": state, "node": node, "reason": reason}
    return {**status, "code": int(code)} if code and is_final(status) else status


def _sweep_status(run: Run) -> Json:
    batch, total = batch_of(run), run.settings.task_count
    # The queue is read before the files, so that a runner that has left it has written all of them.
    pending, running, reason = batch.list_runners(run)
    claimed = claimed_tasks(run)
    codes = run.task_codes()
    claimed.update(codes)
    queued, working = pending | running, running & started_runners(run)
    # A task whose runner was killed has no exit code.
    owners = queued.intersection(find_owners(run, claimed.difference(codes)).values())
    unfinished = len(owners) + (total - len(claimed) if queued else 0)
    surplus = queued - owners - working if len(claimed) == total else set()
    if surplus:
        batch.cancel_runners(run, surplus, has_ended=not unfinished)
    done = list(codes.values()).count(0)
    failed = total - done - unfinished
    tasks = {"done": done, "failed": failed, "running": min(len(working), unfinished), "total": total}
    status = {"node": "", "reason": reason, "tasks": tasks}
    if unfinished:
        return {**status, "state": "RUNNING" if running else "PENDING"}
    if not failed:
        return {**status, "state": "COMPLETED", "code": 0}
    if reason == LOST.reason:
        return {**status, "state": LOST.state, "node": LOST.node}
    return {**status, "state": "CANCELLED"} if run.has("canceled") else {**status, "state": "FAILED", "code": 1}
