"""A runner: one job of a sweep, which sets up once and then takes task after task."""

import os
import signal
import time
from contextlib import suppress
from typing import Optional

from muster.batch.detect import batch_of
from muster.errors import SETUP_FAILED
from muster.files import revalidate
from muster.programs import say
from muster.run import Run, Task
from muster.sweep import TaskQueue, claimed_tasks, find_owners, is_fully_claimed, read_runner_plan, started_runners
from muster.worker.setup import Prepared, set_up_job
from muster.worker.supervise import run_in_supervisor
from muster.worker.task import TaskExecutor
from muster.worker.task_supervisor import TaskSupervisor

# Age before which a runner does not look up its time limit. No limit is below a minute.
FIRST_QUERY_SECONDS = 20
# How long before its own time limit a runner acts.
LAST_SECONDS = 5


def run_runner(run: Run) -> int:
    if run.has("setup-failed"):
        return SETUP_FAILED
    return Runner(run).start()


class Runner:
    def __init__(self, run: Run) -> None:
        self._started_at = time.monotonic()
        self._run = run
        self._batch = batch_of(run)
        self._allocation = self._batch.allocation()
        self._number = self._allocation.runner
        self._plan = read_runner_plan(run)
        self._queue = TaskQueue(run, self._number, self._plan.is_pinned)
        self._attempt = os.urandom(4).hex()
        self._is_first_task = True
        self._may_requeue = True
        self._ends_at: Optional[float] = None
        self._queried_at = 0.0

    def start(self) -> int:
        run = self._run
        interrupted = None
        # A listing would cost the file server one entry for each earlier runner.
        revalidate(run.folder / "attempts")
        if run.has(f"attempts/{self._number}"):
            self._register()
            interrupted = self._queue.find_interrupted()
        if interrupted is None and not self._queue.count_unclaimed():
            return 0
        if not run.has("started"):
            run.write("started")
        prepared = set_up_job(run)

        def supervise() -> int:
            try:
                return self._take_turn(prepared, interrupted)
            except OSError as error:
                say(f"muster: {error}")
                return os.EX_IOERR

        return run_in_supervisor(supervise).code

    def _register(self) -> None:
        """Only the last attempt counts, even if an earlier one is still running on a worker that was given up."""
        self._run.write(f"attempts/{self._number}", self._attempt)

    def _is_last_attempt(self) -> bool:
        return self._run.read(f"attempts/{self._number}") == self._attempt

    def _take_turn(self, prepared: Prepared, task: Optional[Task]) -> int:
        """Returns the exit code of the last task that has failed."""
        executor = TaskExecutor(self._run, prepared, self._attempt, self._queue.numbers())
        supervisor = TaskSupervisor(self._allocation.memory_mib if self._plan.limits_memory else 0, self._is_overdue)
        if task is None:
            self._register()
        elif self._is_last_attempt():
            executor.discard_results(task)
        code = 0
        while not supervisor.was_terminated() and self._is_last_attempt():
            task = task or self._claim()
            if task is None:
                return code
            result = executor.execute(task, supervisor)
            if self._is_last_attempt():
                executor.publish(task, result.end, has_ended=not supervisor.was_terminated())
            code, task, self._is_first_task = result.end.code or code, None, False
            # The batch system may notice an excess only later, and would then kill an innocent task.
            has_exceeded = result.end.limit or 0 < 1024 * self._allocation.memory_mib < result.peak_kib
            should_leave = has_exceeded or executor.has_leftovers() or self._is_turn_over()
            if should_leave and not supervisor.was_terminated() and self._leave():
                return code
        return 128 + signal.SIGTERM

    def _claim(self) -> Optional[Task]:
        run = self._run
        task = None if run.has("setup-failed") else self._queue.claim()
        if self._queue.is_exhausted and not is_fully_claimed(run):
            with suppress(OSError):
                run.write("all-claimed")
            claimed = claimed_tasks(run)
            if self._batch.has_queue_on_workers and len(claimed) == run.settings.task_count:
                needed = started_runners(run).union(find_owners(run, claimed.difference(run.task_codes())).values())
                self._batch.cancel_runners(run, set(range(self._plan.runner_count)) - needed)
        return task

    def _is_turn_over(self) -> bool:
        return self._age() >= self._plan.turn_seconds or self._seconds_left() < self._age()

    def _leave(self) -> bool:
        """Returns false if this runner must go on, because tasks could otherwise be left without one."""
        return not self._is_needed_again() or self._requeue()

    def _is_needed_again(self) -> bool:
        """Each runner that has not started yet will take at least one task."""
        count = self._plan.runner_count
        if count == self._run.settings.task_count:
            return False
        return self._queue.count_unclaimed() > count - len(started_runners(self._run))

    def _requeue(self) -> bool:
        """It is tried once, because a site or the user may forbid it."""
        may_requeue, self._may_requeue = self._may_requeue, False
        return may_requeue and self._batch.requeue_runner()

    def _is_overdue(self, seconds: float) -> bool:
        """Whether the current task has had its time. If the runner's ends first, the task starts again later."""
        plan = self._plan
        if plan.extra_seconds and seconds >= plan.task_seconds:
            # An administrator may have extended the job.
            left = self._query_seconds_left(plan.extra_seconds)
            return left <= plan.extra_seconds or left == float("inf")
        # Nobody counts on the last percent of a default limit, and a task that hangs would use it all again.
        has_full_time = self._is_first_task or (not plan.task_seconds and seconds > 0.99 * self._age())
        if has_full_time and plan.runner_count == self._run.settings.task_count:
            return False
        if self._seconds_left() > LAST_SECONDS:
            return False
        if has_full_time:
            return self._is_needed_again()
        self._requeue()
        return False

    def _age(self) -> float:
        return time.monotonic() - self._started_at

    def _seconds_left(self) -> float:
        """Infinite while the runner's own time limit is unknown, or of no concern."""
        if self._plan.extra_seconds or self._age() < FIRST_QUERY_SECONDS:
            return float("inf")
        return self._query_seconds_left(LAST_SECONDS)

    def _query_seconds_left(self, threshold: int) -> float:
        """Sites forbid frequent queries. So there is one at first, and one to confirm that the threshold is reached."""
        now = time.monotonic()
        if self._ends_at is None or self._queried_at < self._ends_at - threshold <= now:
            self._queried_at, self._ends_at = now, now + self._batch.seconds_left()
        return self._ends_at - now
