"""Streams a run's status and output."""

import os
import time
from base64 import b64encode
from contextlib import suppress
from pathlib import Path
from typing import Dict, List

from muster.attempts import output_offsets
from muster.batch.plain import Plain
from muster.errors import Failure
from muster.login.notices import read_cluster_notices
from muster.login.site import Request
from muster.login.status import is_final, read_status
from muster.run import Run

CHUNK_BYTES = 196608
# When one of these appears, the status has probably changed.
MILESTONES = {
    "started",
    "exit",
    "end",
    "setup-failed",
    "canceled",
    "session-ready",
    "notebook",
    "children",
    "all-claimed",
    "progress.json",
    "outcome",
}


class QuerySchedule:
    """Sites forbid frequent queries, so the intervals grow until the run's files show a change."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._longest = 2 if run.settings.is_managed or run.settings.batch == Plain.name else 60
        self._milestones: List[str] = []
        self._interval = 1.0
        self._due_at = 0.0
        self._count_at = 0.0
        self._have_tasks_ended = False

    def is_due(self) -> bool:
        run, now = self._run, time.monotonic()
        if "all-claimed" in self._milestones and now >= self._count_at:
            self._have_tasks_ended = len(run.task_codes()) >= run.settings.task_count
            self._count_at = now + min(3, 0.2 + 50 * (time.monotonic() - now))
        try:
            milestones = sorted(MILESTONES.intersection(os.listdir(run.folder))) + ["tasks"] * self._have_tasks_ended
        except FileNotFoundError:
            raise Failure("The run's folder was deleted.") from None
        if milestones != self._milestones:
            self._milestones, self._interval = milestones, 1
        elif now < self._due_at:
            return False
        self._due_at = now + self._interval
        self._interval = min(3 * self._interval, self._longest)
        return True


def follow(request: Request, name: str, until: str, task: str, has_input: bool, offsets: Dict[str, int]) -> None:
    """Emits events until the `end`, until a `session` is ready, or `once`. It emits none for an unknown task."""
    run = request.site.run(name)
    files = {stream: run.folder / stream for stream in ("setup", "stdout", "stderr")}
    number = None
    if task:
        tasks = run.tasks()
        number = {**{str(one.number): one.number for one in tasks}, **{one.name: one.number for one in tasks}}.get(task)
        if number is None:
            return
        files = {"stdout": run.folder / f"logs/{number}"}
    schedule, is_plain = QuerySchedule(run), run.settings.batch == Plain.name
    active_at = time.monotonic()
    while True:
        is_done = False
        if schedule.is_due():
            is_ready = until == "session" and run.has("session-ready")
            status = read_status(run)
            fresh = output_offsets(run).get("stdout", 0)
            if fresh:
                # What an interrupted attempt has printed is no part of the output.
                offsets["stdout"] = max(offsets["stdout"], fresh)
                status = {**status, "freshOffset": fresh}
            notebook, notices = run.read("notebook"), read_cluster_notices()
            request.emit({"status": status, "notebook": notebook, "isPlain": is_plain, "notices": notices})
            is_done = is_final(status) or is_ready or until == "once" or (bool(task) and number in run.task_codes())
            if has_input:
                with suppress(OSError):
                    (run.folder / "attached").touch()
        if _send_output(request, files, offsets):
            active_at = time.monotonic()
        # The pause is a small share of the time that the user has already waited.
        if is_done or request.canceled.wait(min(0.5, 0.02 + (time.monotonic() - active_at) / 50)):
            return


def _send_output(request: Request, files: Dict[str, Path], offsets: Dict[str, int]) -> bool:
    """Sends what the files have gained beyond `offsets`, and advances those. Returns whether there was anything."""
    before = dict(offsets)
    for stream, path in files.items():
        # It is opened anew each time, so that NFS shows what was added.
        with suppress(FileNotFoundError), path.open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            # A task's log starts again with each attempt.
            file.seek(offsets[stream] if size >= offsets[stream] else 0)
            while file.tell() < size and not request.canceled.is_set():
                data = file.read(CHUNK_BYTES)
                if not data:
                    break
                request.emit({"stream": stream, "data": b64encode(data).decode(), "offset": file.tell()})
            offsets[stream] = file.tell()
    return offsets != before
