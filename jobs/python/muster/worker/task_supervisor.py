"""Runs the commands of a runner's tasks, one at a time.

Unlike the supervisor of a single job, it forks again and again, so it has no threads. Its signals stay blocked, and it
takes them when it waits.
"""

import os
import signal
import time
from contextlib import suppress
from typing import Callable, Iterable, NamedTuple

from muster.errors import SETUP_FAILED
from muster.programs import exit_code_of, say
from muster.worker import kernel
from muster.worker.supervise import (
    FORWARDED,
    FROM_KEYBOARD,
    KILLED_CODES,
    OWN_SIGTERM_SECONDS,
    PARENT_TERMINATED,
    SIGTERM_DELAY_SECONDS,
    Command,
    execute,
    fork,
    kill,
)
from muster.worker.usage import UsageMeter, count_oom_kills, find_oom_counter, process_tree

TERMINATING = (signal.SIGTERM, PARENT_TERMINATED)
TICK_SECONDS = 0.5
# A longer tick means that the job was suspended, which does not count against its time.
MAX_TICK_SECONDS = 5
# Time between SIGTERM and SIGKILL at a time limit, as by default in Slurm.
KILL_WAIT_SECONDS = 30
# Time that a task's background processes get after its end, as for a `tee` to write its last lines.
LINGER_SECONDS = 0.3
# The exit code and message of a task that has exceeded a limit.
LIMITS = {"TIMEOUT": (124, "reached its time limit"), "OUT_OF_MEMORY": (137, "ran out of memory")}


class TaskEnd(NamedTuple):
    code: int
    # A key of LIMITS, or empty.
    limit: str = ""


class TaskSupervisor:
    """`memory_mib` is 0 for no limit. `is_overdue` gets the seconds for which the current task has run."""

    def __init__(self, memory_mib: int, is_overdue: Callable[[float], bool]) -> None:
        self._memory_kib = 1024 * memory_mib
        self._is_overdue = is_overdue
        self._oom_counter = find_oom_counter()
        self._was_terminated = False
        self._sigterm_expected_until = 0.0
        signal.pthread_sigmask(signal.SIG_BLOCK, [*FORWARDED, signal.SIGCHLD, signal.SIGCONT])
        kernel.adopt_orphans()

    def was_terminated(self) -> bool:
        """Whether the batch system is ending this job. The task may get the signal first, and even exit with 0."""
        if _take_signal([signal.SIGCONT]):
            self._expect_sigterm()
        if not self._was_terminated:
            self._was_terminated = bool(_take_signal(TERMINATING, self._sigterm_expected_until - time.monotonic()))
        return self._was_terminated

    def _expect_sigterm(self) -> None:
        self._sigterm_expected_until = time.monotonic() + SIGTERM_DELAY_SECONDS

    def run(self, command: Command, enter: Callable[[], None], log: int, meter: UsageMeter) -> TaskEnd:
        """`enter` runs in the new process, before the command."""
        oom_kills = count_oom_kills(self._oom_counter)
        end = self._await_end(fork(lambda: _start(command, enter, log)), log, meter)
        _kill_leftovers()
        if end.code and count_oom_kills(self._oom_counter) > oom_kills:
            end = end._replace(limit=end.limit or "OUT_OF_MEMORY")
        if end.limit:
            code, message = LIMITS[end.limit]
            with suppress(OSError):
                os.write(log, f"muster: this task {message}.\n".encode())
            return TaskEnd(code, end.limit)
        if end.code in KILLED_CODES:
            self._expect_sigterm()
        return end

    def _await_end(self, child: int, log: int, meter: UsageMeter) -> TaskEnd:
        limit, seconds, kill_after = "", 0.0, float("inf")
        ticked_at = time.monotonic()
        while True:
            pid, status, usage = os.wait4(-1, os.WNOHANG)
            if pid == child:
                meter.finish(usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
                return TaskEnd(exit_code_of(status), limit)
            if pid == 0:
                signal.sigtimedwait([signal.SIGCHLD], TICK_SECONDS)
                self._handle_signal(child)
            now = time.monotonic()
            if now < ticked_at + TICK_SECONDS:
                continue
            seconds, ticked_at = seconds + min(now - ticked_at, MAX_TICK_SECONDS), now
            with suppress(OSError):
                meter.sample_if_due()
                # NFS would keep the output on this worker for up to 30 seconds.
                if os.fstat(log).st_size > 0:
                    os.fsync(log)
            if not limit and 0 < self._memory_kib < meter.anonymous_kib:
                limit, kill_after = "OUT_OF_MEMORY", seconds
            elif not limit and not self._was_terminated and self._is_overdue(seconds):
                limit, kill_after = "TIMEOUT", seconds + KILL_WAIT_SECONDS
                _signal_descendants(signal.SIGTERM)
            if seconds >= kill_after:
                _signal_descendants(signal.SIGKILL)

    def _handle_signal(self, child: int) -> None:
        number = _take_signal([*FORWARDED, signal.SIGCONT])
        if number == signal.SIGCONT:
            self._expect_sigterm()
        elif number in TERMINATING:
            # If SIGTERM reaches this process, it reaches the command too.
            is_only_parent = number == PARENT_TERMINATED and not self._was_terminated
            if is_only_parent and not _take_signal([signal.SIGTERM], OWN_SIGTERM_SECONDS):
                kill(child, signal.SIGTERM)
            self._was_terminated = True
        elif number:
            for pid in process_tree(child) if number in FROM_KEYBOARD else [child]:
                kill(pid, number)


def _take_signal(numbers: Iterable[int], seconds: float = 0) -> int:
    """Returns 0 if none of them arrives in time. The result of `sigtimedwait` is arbitrary after a suspension."""
    deadline = time.monotonic() + seconds
    while not signal.sigpending().intersection(numbers):
        if time.monotonic() >= deadline:
            return 0
        time.sleep(0.05)
    return signal.sigwait(numbers)


def _start(command: Command, enter: Callable[[], None], log: int) -> int:
    os.dup2(log, 1)
    os.dup2(log, 2)
    # Scripts end their background processes with `kill 0`.
    os.setpgid(0, 0)
    try:
        enter()
    except OSError as error:
        say(f"muster: cannot set up this task's folder: {error.strerror}")
        return SETUP_FAILED
    kernel.die_with_parent()
    return execute(command, {})


def _signal_descendants(number: int) -> None:
    for pid in process_tree(os.getpid())[1:]:
        kill(pid, number)


def _kill_leftovers() -> None:
    """They would use the next task's CPUs, memory and GPUs."""
    started_at = time.monotonic()
    with suppress(ChildProcessError):
        while time.monotonic() < started_at + KILL_WAIT_SECONDS:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                if time.monotonic() > started_at + LINGER_SECONDS:
                    _signal_descendants(signal.SIGKILL)
                signal.sigtimedwait([signal.SIGCHLD], 0.1)
