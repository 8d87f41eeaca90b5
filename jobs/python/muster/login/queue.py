"""Lists of runs and jobs."""

from collections import Counter
from typing import Dict, List, Tuple

from muster.encoding import Json
from muster.errors import UnreadableData
from muster.files import damaged, read_json
from muster.login.site import Request
from muster.login.status import read_status
from muster.run import Run

MAX_LISTED_RUNS = 500


def list_runs(request: Request, job: str = "") -> List[Json]:
    """Lists the user's runs, or those with one job ID, newest first."""
    site = request.site
    all_runs = site.runs()
    runs = [run for run in all_runs if run.job and job in ("", run.job) and site.is_ours(run)]
    runs.sort(key=lambda run: (run.folder / "job").stat().st_mtime_ns, reverse=True)
    # Any of these may be the job that is meant.
    nameless = [run for run in all_runs if not run.job and (run.has("job") or run.has("end"))]
    return [
        *(_describe_run(run) for run in runs[:MAX_LISTED_RUNS]),
        *({"problem": str(damaged(run.folder / "job"))} for run in nameless),
    ]


def _describe_run(run: Run) -> Json:
    try:
        return {
            **read_json(run.folder / "info", {}),
            "name": run.name,
            "job": run.job,
            "status": read_status(run),
            "hasFiles": run.has("files"),
        }
    except UnreadableData as error:
        return {"problem": str(error)}


def list_queue(request: Request, limit: int) -> Json:
    """Lists each user's first jobs in each state, and counts the jobs of each user."""
    batch = request.site.detected_batch
    jobs = [job for job in batch.list_queue() if len(job) > 2] if batch else []
    seen: Dict[Tuple[str, str], int] = Counter()
    listed = []
    for job in jobs:
        _, user, state, *_ = job
        seen[user, state] += 1
        if seen[user, state] <= limit:
            listed.append(job)
    return {"jobs": listed, "counts": Counter(job[1] for job in jobs)}
