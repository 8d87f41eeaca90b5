"""What a batch system provides. States have Slurm's names. Methods raise ProgramFailure if it does not respond."""

from abc import ABC, abstractmethod
from pathlib import Path
from typing import Callable, Dict, List, NamedTuple, Optional, Set, Tuple

from muster.encoding import Json
from muster.programs import Variables
from muster.run import Run

# Has the name of a cluster of Muster's.
CLUSTER_FILE = Path("/etc/muster-cluster")

# The final states in squeue(1), "Job state codes".
FINAL_STATES = {
    "BOOT_FAIL",
    "CANCELLED",
    "COMPLETED",
    "DEADLINE",
    "FAILED",
    "NODE_FAIL",
    "OUT_OF_MEMORY",
    "PREEMPTED",
    "TIMEOUT",
}


class JobState(NamedTuple):
    state: str
    node: str = ""
    reason: str = ""


class Runners(NamedTuple):
    """The runners of a sweep that have not left the queue, by number."""

    pending: Set[int]
    running: Set[int]
    reason: str


class OwnJob(NamedTuple):
    """A job of the user's that has not ended. The tasks of an array have the same ID."""

    id: str
    state: str
    reason: str
    folder: str


class Allocation(NamedTuple):
    """The job that this process belongs to. On a login node, `job` is empty."""

    job: str
    runner: int
    node: str
    node_count: int
    cpus: int
    memory_mib: int


class BatchSystem(ABC):
    name: str
    has_queue_on_workers: bool

    # The cluster

    @abstractmethod
    def is_managed(self) -> bool:
        """Whether this is a cluster of Muster's, which launches workers and tolerates frequent queries."""

    @abstractmethod
    def cluster_name(self) -> str:
        """Distinguishes this cluster's runs from those of another one with the same home."""

    @abstractmethod
    def worker_sizes(self) -> List[List[str]]:
        """Lists CPUs, MiB and generic resources. Empty if the batch system itself rejects a job that is too large."""

    def shares_home(self) -> bool:
        return True

    def warnings(self) -> List[str]:
        """Lists what the user must know before she submits a job."""
        return []

    def choices(self) -> Dict[str, str]:
        """Describes what a rejected job could have requested."""
        return {}

    @abstractmethod
    def list_queue(self) -> List[List[str]]:
        """Lists the ID, user, state, times of submission and start, workers, reason and name of everybody's jobs."""

    @abstractmethod
    def warm_up(self, name: str, options: List[str]) -> None:
        """Submits an empty job, for which the cluster launches a worker."""

    @abstractmethod
    def end_warm_up(self, name: str) -> None:
        """Cancels the job of `warm_up`."""

    # One run, from the login node

    @abstractmethod
    def submit(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        """Returns the job's ID. For a sweep, it first saves a RunnerPlan."""

    @abstractmethod
    def job_state(self, run: Run) -> JobState:
        """The state is UNKNOWN if there is no record of the job."""

    @abstractmethod
    def list_runners(self, run: Run) -> Runners:
        """Lists those of a sweep."""

    @abstractmethod
    def cancel_runners(self, run: Run, runners: Set[int], has_ended: bool = False) -> None:
        """Cancels runners that have no task, and will get none. It never fails, because they would exit anyway.

        `has_ended` says that the sweep's other runners have no task left either.
        """

    @abstractmethod
    def set_demand(self, run: Run, runner_count: int) -> None:
        """Sets the number of a sweep's runners for which the autoscaler launches workers."""

    @abstractmethod
    def logged_state(self, run: Run, runner: Optional[int] = None) -> str:
        """Returns why the batch system ended a job or a runner, if a log says so."""

    def step_usage(self, run: Run) -> Optional[Tuple[float, float]]:
        """Returns the CPU seconds and peak KiB of what a job started through the batch system, if that was recorded."""
        return None

    @abstractmethod
    def own_jobs(self, run: Run) -> List[OwnJob]:
        """Lists the user's jobs on a run's cluster."""

    def find_failed(self, run: Run, jobs: List[str]) -> List[Json]:
        """Returns the `job` and `state` of those that are known to have failed."""
        return []

    @abstractmethod
    def cancel(self, run: Run, jobs: List[str]) -> None:
        """Cancels jobs on a run's cluster."""

    @abstractmethod
    def send_signal(self, run: Run, name: str) -> None:
        """`name` has no SIG prefix."""

    @abstractmethod
    def attach_command(self, run: Run) -> List[str]:
        """Returns the command that starts a run's session inside its job, on this terminal."""

    # Inside a job

    @abstractmethod
    def allocation(self) -> Allocation:
        """Describes the current job."""

    @abstractmethod
    def cancel_pending_runners(self) -> None:
        """Keeps the current sweep's other runners from starting."""

    def requeue_runner(self) -> bool:
        """Returns the current runner to the queue, which terminates it. Returns whether that was possible."""
        return False

    def seconds_left(self) -> float:
        """Returns the time until the current runner's limit, which is infinite if it is unknown."""
        return float("inf")

    @abstractmethod
    def private_folders(self) -> List[Path]:
        """Lists the temporary folders that are known to be this job's alone."""

    def is_temporary(self, folder: Path) -> bool:
        """Whether a folder is known to be deleted with this job."""
        return False

    def on_each_node(self, command: List[str]) -> List[str]:
        return command

    def job_variables(self, folder: Path) -> Variables:
        """Returns the variables for a command that starts in a folder."""
        return {}

    def sweep_variables(self, numbers: List[int]) -> Variables:
        """Returns the variables that describe a job array with these tasks."""
        return {}

    def task_variables(self, number: int) -> Variables:
        return {}

    def expand_log_name(self, pattern: str, task: int) -> str:
        return pattern
