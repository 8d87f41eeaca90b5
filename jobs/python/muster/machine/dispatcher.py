"""The one process that a run has on a plain machine beside its job.

It waits for resources, starts the job or the runners of a sweep, enforces their limits, and ends with them. All their
processes stay its descendants, so it can kill them without trusting a recorded process ID.
"""

import os
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from typing import Dict, List, NamedTuple

from muster.batch.plain import LOST, Progress, read_request
from muster.files import write_json
from muster.machine.processes import find_process, identify
from muster.machine.reservations import Line, Reservation, Unavailable, release
from muster.programs import Variables
from muster.run import Run
from muster.worker import kernel
from muster.worker.supervise import KILLED_CODES, kill
from muster.worker.task_supervisor import KILL_WAIT_SECONDS, LINGER_SECONDS
from muster.worker.usage import anonymous_kib, process_tree

TICK_SECONDS = 0.2
POLL_SECONDS = 0.05
SIGNALS = [signal.SIGCHLD, signal.SIGTERM, signal.SIGHUP]


class Job(NamedTuple):
    """The single job, or one runner."""

    process: "subprocess.Popen[bytes]"
    reservation: Reservation
    started_at: float


def dispatch(run: Run) -> int:
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    kernel.adopt_orphans()
    outcome = Dispatcher(run).run_to_end()
    with suppress(OSError):
        run.write("outcome", outcome)
    return 0


class Dispatcher:
    def __init__(self, run: Run) -> None:
        self._run = run
        self._id, self._resources = read_request(run)
        self._line = Line(self._resources)
        self._count = run.settings.task_count or 1
        self._jobs: Dict[int, Job] = {}
        self._progress = Progress()
        self._measure_at = 0.0
        self._was_killed = False

    def run_to_end(self) -> str:
        """Returns the state in which the run has ended. For COMPLETED, only the recorded exit codes count."""
        while True:
            self._reap()
            self._start_jobs()
            if not self._jobs and self._progress.started == self._count:
                return LOST.state if self._was_killed else "COMPLETED"
            outcome = self._find_exceeded_limit()
            received = signal.sigtimedwait(SIGNALS, TICK_SECONDS)
            # After a suspension, the result is arbitrary.
            if received is not None and received.si_signo in (signal.SIGTERM, signal.SIGHUP):
                outcome = "CANCELLED" if self._run.has("canceled") else LOST.state
            if outcome:
                self._line.leave()
                self._terminate(0 if outcome == "OUT_OF_MEMORY" else KILL_WAIT_SECONDS)
                return outcome

    def _start_jobs(self) -> None:
        run = self._run
        while self._progress.started < self._count and len(self._jobs) < (run.settings.task_limit or self._count):
            if run.has("all-claimed") or run.has("setup-failed") or not run.has("settings.json"):
                self._start_no_more()
                return
            try:
                reservation = self._line.reserve()
            except Unavailable as unavailable:
                self._report(reason=unavailable.reason)
                return
            self._start(self._progress.started, reservation)

    def _start_no_more(self) -> None:
        self._line.leave()
        self._report(started=self._count, reason="")

    def _start(self, number: int, reservation: Reservation) -> None:
        run, variables = self._run, self._describe(number, reservation)
        logs = [f"runners/{number}"] * 2 if run.is_sweep else ["stdout", "stderr"]
        # A runner is listed before it can claim a task, which would otherwise count as failed.
        self._report(started=number + 1, running=[*self._jobs, number], reason="", variables=variables)
        with (run.folder / logs[0]).open("ab") as output, (run.folder / logs[1]).open("ab") as errors:
            process = subprocess.Popen(
                run.command_for("runner" if run.is_sweep else "job", with_profile=True),
                env={**os.environ, **variables},
                stdout=output,
                stderr=errors,
                preexec_fn=_prepare_job,
            )
        self._jobs[number] = Job(process, reservation, time.monotonic())
        self._report(first_process=identify(process.pid))

    def _describe(self, number: int, reservation: Reservation) -> Variables:
        """`Plain.allocation` reads these variables."""
        variables = {
            "MUSTER_JOB": self._id,
            "MUSTER_RUNNER": str(number),
            "MUSTER_CPUS": str(self._resources.cpus),
            "MUSTER_MEMORY_MIB": str(self._resources.memory_mib),
        }
        # An empty list would also hide the GPUs of other makers, which no job can request.
        if shutil.which("nvidia-smi"):
            variables["MUSTER_GPUS"] = ",".join(gpu.number for gpu in reservation.gpus)
        return variables

    def _report(self, **changes: object) -> None:
        progress = self._progress._replace(**changes)  # type: ignore[arg-type]
        if progress != self._progress:
            self._progress = progress
            # The limits must be enforced even if the disk is full.
            with suppress(OSError):
                write_json(self._run.folder / "progress.json", progress._asdict())

    def _reap(self) -> None:
        run = self._run
        ended = {number: job for number, job in self._jobs.items() if job.process.poll() is not None}
        for number in ended:
            del self._jobs[number]
        self._reap_orphans()
        if not ended:
            return
        # They would use the next job's CPUs and GPUs.
        self._kill_strays(LINGER_SECONDS)
        for number, job in ended.items():
            release(job.reservation.locks)
            # At a shutdown, the job may get its signal before this process does.
            self._was_killed = not run.is_sweep and (
                job.process.returncode < 0 or job.process.returncode in KILLED_CODES
            )
            # The next runner would fail in the same way.
            if job.process.returncode != 0 and not run.has(f"attempts/{number}"):
                self._start_no_more()
        if run.is_sweep:
            self._report(running=list(self._jobs))

    def _reap_orphans(self) -> None:
        own = {job.process.pid for job in self._jobs.values()}
        with suppress(ChildProcessError):
            while True:
                child = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
                if child is None or child.si_pid in own:
                    return
                os.waitpid(child.si_pid, 0)

    def _find_exceeded_limit(self) -> str:
        """A sweep's runners enforce the limits of each task themselves."""
        resources, now = self._resources, time.monotonic()
        if self._run.is_sweep or not self._jobs:
            return ""
        if 0 < resources.seconds <= now - self._jobs[0].started_at:
            return "TIMEOUT"
        if not resources.memory_mib or now < self._measure_at:
            return ""
        used_kib = anonymous_kib(self._list_strays() + process_tree(self._jobs[0].process.pid))
        self._measure_at = now + max(1, 100 * (time.monotonic() - now))
        return "OUT_OF_MEMORY" if used_kib > 1024 * resources.memory_mib else ""

    def _terminate(self, grace_seconds: float) -> None:
        """Parents get the signal first, so that the job knows why its command has exited."""
        self._jobs.clear()
        for pid in self._list_strays():
            kill(pid, signal.SIGTERM)
        self._kill_strays(grace_seconds)

    def _kill_strays(self, grace_seconds: float) -> None:
        """It gives up on a process that cannot die, as one that waits for a file server, or that sudo has started."""
        kill_at = time.monotonic() + grace_seconds
        while time.monotonic() < kill_at + KILL_WAIT_SECONDS:
            self._reap_orphans()
            strays = self._list_strays()
            if not strays:
                return
            for pid in strays if time.monotonic() >= kill_at else []:
                kill(pid, signal.SIGKILL)
            time.sleep(POLL_SECONDS)

    def _list_strays(self) -> List[int]:
        """Lists the run's processes that belong to no running job. An interactive session is a child of sshd."""
        pids = process_tree(os.getpid(), excluded=[job.process.pid for job in self._jobs.values()])[1:]
        session = find_process(self._run.read("session-process"))
        return [pid for pid in pids + (process_tree(session) if session else []) if identify(pid)]


def _prepare_job() -> None:
    # Scripts end their background processes with `kill 0`.
    os.setsid()
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    # Its reservation ends with the dispatcher.
    kernel.die_with_parent(signal.SIGTERM)
