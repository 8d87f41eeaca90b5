"""What is known about a run that has ended."""

from contextlib import suppress
from typing import List, Optional

from muster.batch.detect import batch_of
from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import list_folder, read_cached_json, read_tail, read_text
from muster.login.site import Request
from muster.login.status import recorded_children
from muster.run import Run
from muster.sweep import claimed_tasks, find_owners
from muster.worker.gpu_use import has_unused_gpu

LOG_BYTES = 2000
# Only this many failed tasks are shown with their reason.
MAX_EXPLAINED_TASKS = 20


def summarize(request: Request, name: str) -> Json:
    run = request.site.run(name)
    batch = batch_of(run)
    has_failed = read_cached_json(run.folder / "end", {}).get("state") != "COMPLETED"
    failed_tasks = _list_failed_tasks(run) if has_failed and run.is_sweep else []
    failed_children = []
    if run.has("children"):
        with suppress(ProgramFailure):
            failed_children = batch.find_failed(run, recorded_children(run))
    first = next((task for task in failed_tasks if task["state"] != "NOT_STARTED"), None)
    logs = ["stdout", "stderr"] if has_failed else []
    if first:
        # If its runner has died, only that one's log has the reason.
        runners = find_owners(run, [first["index"]] if first["code"] is None else []).values()
        logs = [f"logs/{first['index']}", *(f"runners/{runner}" for runner in runners)]
    elif failed_tasks:
        logs = [f"runners/{log.name}" for log in list_folder(run.folder / "runners") if log.stat().st_size][:1]
    return {
        "usage": _read_usage(run),
        "hasUnusedGpu": has_unused_gpu(run),
        "failed": failed_tasks,
        "failedChildren": failed_children,
        "log": {
            "text": "".join(read_tail(run.folder / log, LOG_BYTES) for log in logs),
            "task": first["name"] if first else "",
        },
        "isManaged": run.settings.is_managed,
        "workers": batch.worker_sizes() if has_failed and run.settings.is_managed else [],
    }


def _read_usage(run: Run) -> Optional[Json]:
    files = [run.folder / "usage", *list_folder(run.folder / "ended"), *run.folder.glob("staging/*.usage")]
    rows = [[float(field) for field in row] for row in (read_text(file).split() for file in files) if len(row) == 5]
    if not rows:
        return None
    seconds, cpu_seconds, peak_kib, cpus, memory_mib = zip(*rows)
    usage = {"seconds": max(seconds), "requested": {"cpus": cpus[-1], "memoryMiB": memory_mib[-1]}}
    steps = batch_of(run).step_usage(run) if run.has("has-steps") else (0, 0)
    if steps is None:
        return usage
    busy = (sum(cpu_seconds) + steps[0]) / max(sum(seconds), 0.001)
    return {**usage, "used": {"cpus": busy, "peakMiB": (max(*peak_kib, steps[1]) + 1023) // 1024}}


def _list_failed_tasks(run: Run) -> List[Json]:
    codes = run.task_codes()
    failed = [task for task in run.tasks() if codes.get(task.number) != 0]
    claimed = claimed_tasks(run)
    states = {task.number: "FAILED" for task in failed if task.number in claimed}
    killed = [number for number in states if number not in codes][:MAX_EXPLAINED_TASKS]
    for number, runner in find_owners(run, killed).items():
        states[number] = batch_of(run).logged_state(run, runner) or "FAILED"
    for path in list_folder(run.folder / "limits"):
        if path.name.isdigit():
            states[int(path.name)] = read_text(path).strip()
    return [
        {"index": number, "name": name, "state": states.get(number, "NOT_STARTED"), "code": codes.get(number)}
        for number, name, _ in failed
    ]
