"""A plain machine, which has no batch system. Each run gets a detached dispatcher: see `muster/machine/`."""

import os
import signal
import subprocess
from pathlib import Path
from typing import Callable, Dict, List, NamedTuple, Optional, Set, Tuple

from muster.batch.system import Allocation, BatchSystem, JobState, OwnJob, Runners
from muster.errors import ProgramFailure
from muster.files import list_folder, read_cached_json, read_json, read_text, write_file, write_json
from muster.locks import locked
from muster.machine.hardware import list_cpus, list_gpus, query_gpus, total_memory_mib
from muster.machine.logout import LOGOUT_WARNING, find_launcher
from muster.machine.processes import find_process, identify, signal_process
from muster.machine.reservations import Resources
from muster.programs import HOST, Variables
from muster.run import Run
from muster.sweep import TURN_SECONDS, RunnerPlan

# The state of a run whose dispatcher was killed, as by a reboot.
LOST = JobState("NODE_FAIL", HOST, "ProcessesLost")
# Marks a reason that completes "The job is waiting for".
WAITING = "Waiting: "


class Progress(NamedTuple):
    """What a dispatcher reports. A single job counts as runner 0."""

    # The runners from this number on are pending.
    started: int = 0
    running: List[int] = []
    # What the next one is waiting for.
    reason: str = ""
    # The identity and the allocation of the last one that was started.
    first_process: str = ""
    variables: Dict[str, str] = {}


class Plain(BatchSystem):
    name = "plain"
    has_queue_on_workers = False

    def is_managed(self) -> bool:
        return False

    def cluster_name(self) -> str:
        # A lab's computers may share their homes.
        return "plain:" + HOST

    def worker_sizes(self) -> List[List[str]]:
        return [[str(len(list_cpus())), str(total_memory_mib()), f"gpu:{len(list_gpus())}"]]

    def warnings(self) -> List[str]:
        return [LOGOUT_WARNING] if find_launcher() is None else []

    def list_queue(self) -> List[List[str]]:
        return []

    def warm_up(self, name: str, options: List[str]) -> None:
        """There is no worker to launch."""

    def end_warm_up(self, name: str) -> None:
        """There is no worker to launch."""

    def submit(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        resources = _parse_options(options)
        _require_fit(resources)
        if run.is_sweep:
            plan = RunnerPlan(run.settings.task_count, TURN_SECONDS, resources.seconds)
            plan._replace(limits_memory=resources.memory_mib > 0).with_extra_time().save(run)
        job = _next_job_id(run)
        write_json(run.folder / "request.json", {"job": job, "resources": resources._asdict()})
        command, null = [*(find_launcher() or []), *run.command_for("dispatch")], subprocess.DEVNULL
        with (run.folder / "stderr").open("ab") as errors:
            dispatcher = subprocess.Popen(
                command, cwd=run.folder, stdin=null, stdout=null, stderr=errors, start_new_session=True
            )
        try:
            run.write("dispatcher", identify(dispatcher.pid))
        except OSError:
            dispatcher.terminate()
            raise
        return job

    def job_state(self, run: Run) -> JobState:
        outcome = _read_outcome(run)
        if outcome is None:
            progress = _read_progress(run)
            return JobState("RUNNING", HOST) if progress.started else JobState("PENDING", reason=_reason_of(progress))
        # The command had ended by itself before the machine went down.
        if outcome.state in ("COMPLETED", LOST.state) and run.read("exit").isdigit():
            return JobState("COMPLETED" if run.read("exit") == "0" else "FAILED", HOST)
        return outcome

    def list_runners(self, run: Run) -> Runners:
        outcome = _read_outcome(run)
        if outcome is not None:
            return Runners(set(), set(), outcome.reason)
        progress = _read_progress(run)
        pending = set(range(progress.started, run.settings.task_count))
        return Runners(pending, set(progress.running), "" if progress.running else _reason_of(progress))

    def cancel_runners(self, run: Run, runners: Set[int], has_ended: bool = False) -> None:
        """The dispatcher starts none once all tasks are claimed, and those that it has started exit by themselves."""

    def set_demand(self, run: Run, runner_count: int) -> None:
        """There is no autoscaler."""

    def logged_state(self, run: Run, runner: Optional[int] = None) -> str:
        outcome = None if runner is None else _read_outcome(run)
        return "" if outcome is None or outcome.state == "COMPLETED" else outcome.state

    def own_jobs(self, run: Run) -> List[OwnJob]:
        """A job cannot submit others here."""
        return []

    def cancel(self, run: Run, jobs: List[str]) -> None:
        signal_process(run.read("dispatcher"), signal.SIGTERM)

    def send_signal(self, run: Run, name: str) -> None:
        signal_process(_read_progress(run).first_process, signal.Signals["SIG" + name])

    def attach_command(self, run: Run) -> List[str]:
        # This process becomes the session, which the dispatcher must end with the job.
        run.write("session-process", identify(os.getpid()))
        variables = [f"{name}={value}" for name, value in _read_progress(run).variables.items()]
        return ["env", *variables, *run.command_for("session", with_profile=True)]

    def allocation(self) -> Allocation:
        runner, cpus, memory_mib = (
            int(os.environ.get("MUSTER_" + name, 0)) for name in ("RUNNER", "CPUS", "MEMORY_MIB")
        )
        return Allocation(os.environ.get("MUSTER_JOB", ""), runner, HOST, 1, cpus, memory_mib)

    def cancel_pending_runners(self) -> None:
        """The dispatcher starts none after a failed setup."""

    def private_folders(self) -> List[Path]:
        return []

    def job_variables(self, folder: Path) -> Variables:
        # Numerical libraries would start a thread for each of the machine's CPUs.
        variables = {"OMP_NUM_THREADS": str(self.allocation().cpus)}
        if "MUSTER_GPUS" in os.environ:
            # By default, CUDA numbers the fastest GPU first, unlike nvidia-smi.
            variables.update(CUDA_VISIBLE_DEVICES=os.environ["MUSTER_GPUS"], CUDA_DEVICE_ORDER="PCI_BUS_ID")
        return variables


def read_request(run: Run) -> Tuple[str, Resources]:
    """Returns a run's job ID, and what it has requested."""
    request = read_json(run.folder / "request.json")
    return request["job"], Resources(**request["resources"])


def _parse_options(options: List[str]) -> Resources:
    """See `submitOptions` in plain.ts."""
    given = {name: value for name, _, value in (option.partition("=") for option in options)}
    model, _, count = given.get("gpus", "0").rpartition(":")
    cpus, memory_mib, minutes = (int(given.get(name, 0)) for name in ("cpus", "memory", "time"))
    return Resources(cpus or 1, memory_mib, float(count), model, 60 * minutes)


def _require_fit(resources: Resources) -> None:
    """A job that can never start would hold up all later ones."""
    if resources.cpus > len(list_cpus()) or resources.memory_mib > total_memory_mib():
        raise ProgramFailure("it has too few CPUs or too little memory")
    if not resources.gpus:
        return
    try:
        suitable = query_gpus(resources.gpu_model)
    except ProgramFailure as failure:
        raise ProgramFailure("its GPU driver does not work: " + str(failure).strip().partition("\n")[0]) from None
    if resources.gpus > len(suitable):
        names = ", ".join(gpu.name for gpu in list_gpus())
        raise ProgramFailure(f"its GPUs are: {names}" if names else "it has no GPU that nvidia-smi lists")


def _next_job_id(run: Run) -> str:
    """The counter outlasts the runs that expire. The default store also links to the runs in other stores."""
    counter = run.store / ".last-job"
    with locked(run.store / ".last-job.lock"):
        known = [counter, *(folder / "job" for folder in list_folder(Path.home() / "muster-runs"))]
        texts = (read_text(path).strip() for path in known if os.access(path, os.R_OK))
        job = str(1 + max((int(text) for text in texts if text.isdigit()), default=0))
        write_file(counter, job)
    return job


def _read_progress(run: Run) -> Progress:
    return Progress(**read_cached_json(run.folder / "progress.json", {}))


def _reason_of(progress: Progress) -> str:
    return progress.reason and WAITING + progress.reason


def _read_outcome(run: Run) -> Optional[JobState]:
    """Returns None while the dispatcher is at work. It is looked up first, because it writes the outcome last."""
    is_running = find_process(run.read("dispatcher")) is not None
    outcome = run.read("outcome")
    if is_running and not outcome:
        return None
    if outcome and outcome != LOST.state:
        return JobState(outcome, HOST)
    return JobState("CANCELLED", HOST) if run.has("canceled") else LOST
