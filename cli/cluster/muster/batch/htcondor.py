"""HTCondor. A job's ID is its ClusterId.

Other users can read a job's attributes, and a submit file expands $(...). So it has no command, value or variable of
the user's. The job reads those from the run's folder.
"""

import os
import re
import shlex
import time
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, List, Optional

from muster.batch.system import CLUSTER_FILE, Allocation, BatchSystem, JobState, OwnJob, QueueCounts
from muster.errors import Failure, ProgramFailure
from muster.files import read_text, write_file
from muster.private_folder import user_name
from muster.programs import capture, query
from muster.run import Run

MANAGED_CONFIG = Path("/etc/condor/config.d/50-muster")
# The VM agent lists the workers that can be launched here.
WORKER_SIZES = Path("/run/muster-worker-sizes")
# A larger sweep enters the queue gradually, because a schedd limits the jobs of one submission.
MAX_IDLE_TASKS = 1000
ATTACH_TIMEOUT_SECONDS = 30

# A hold that HTCondor has imposed, as at a limit. Nobody would release such a job, so it counts as failed.
PERMANENT_HOLD = "JobStatus == 5 && !member(HoldReasonCode ?: 1, {1, 15, 16})"
# By JobStatus, from "Job ClassAd Attributes" in the manual. 6 is the transfer of output.
STATES = {"1": "PENDING", "2": "RUNNING", "3": "COMPLETING", "4": "COMPLETING", "5": "PENDING", "7": "SUSPENDED"}
# From "Job Event Log Codes".
TERMINATED, ABORTED, HELD, RELEASED = "005", "009", "012", "013"


class HTCondor(BatchSystem):
    name = "htcondor"

    def is_managed(self) -> bool:
        return MANAGED_CONFIG.exists()

    def cluster_name(self) -> str:
        # Each schedd numbers its own jobs, and the login nodes of a pool may have one each.
        return read_text(CLUSTER_FILE).strip() or _setting("SCHEDD_HOST") or _setting("FULL_HOSTNAME")

    def worker_sizes(self) -> List[List[str]]:
        if self.is_managed() and not WORKER_SIZES.exists():
            return []
        launchable = read_text(WORKER_SIZES).splitlines() if self.is_managed() else []
        running = _list_slots("int(TotalSlotCpus)", "TotalSlotMemory", 'strcat("gpu:", TotalSlotGPUs ?: 0)')
        return [line.split("\t") for line in sorted({*launchable, *running}) if line]

    def shares_home(self) -> bool:
        if self.is_managed():
            return "\nFILESYSTEM_DOMAIN" in "\n" + read_text(MANAGED_CONFIG)
        domains = [domain.lower() for domain in _list_slots("FileSystemDomain")]
        return not domains or _setting("FILESYSTEM_DOMAIN").lower() in domains

    def list_queue(self) -> List[List[str]]:
        def as_text(attribute: str) -> str:
            # A user can set all but a job's ID and owner to any value, including text with line breaks.
            return f'replaceall("[[:cntrl:]]", substr(string({attribute} ?: "-"), 0, 80), "?")'

        return _list_jobs(
            ["-allusers"],
            'strcat(ClusterId, ".", ProcId)',
            "Owner",
            '{"", "PENDING", "RUNNING", "REMOVED", "COMPLETED", "PENDING", "TRANSFERRING", "SUSPENDED"}[JobStatus]',
            "ceiling(QDate)",
            "ceiling(EnteredCurrentStatus)",
            as_text("RemoteHost"),
            'JobStatus == 5 ? "JobHeld" : "Resources"',
            as_text("(JobBatchName ?: Cmd)"),
        )

    def warm_up(self, name: str, options: List[str]) -> None:
        lines = self._describe(name, options) + [
            "batch_name = " + name,
            "arguments = -c true",
            "initialdir = /",
            "periodic_remove = time() > QDate + 3600",
            "queue\n",
        ]
        capture(["condor_submit"], stdin="\n".join(lines))

    def end_warm_up(self, name: str) -> None:
        query(["condor_rm", "-constraint", f'MusterRun =?= "{name}"'])

    def _describe(self, name: str, options: List[str]) -> List[str]:
        """Returns the lines that all submit files have."""
        lines = ["job_max_vacate_time = 30"]
        # HTCondor's own default cannot even install an environment. Workers round up to multiples of 128 MiB.
        if not re.fullmatch(r"\d{4,}", _setting("JOB_DEFAULT_REQUESTMEMORY")):
            lines.append(
                "request_memory = 128 * int(RequestCpus * TARGET.TotalSlotMemory / TARGET.TotalSlotCpus / 128)"
            )
        # Some pools enforce the default for the disk too, which is the size of the executable.
        if not self.is_managed() and "DiskUsage" in _setting("JOB_DEFAULT_REQUESTDISK"):
            lines.append("request_disk = 1G")
        return lines + [
            read_text(Path.home() / ".config/muster/htcondor.sub"),
            *options,
            "executable = /bin/bash",
            "transfer_executable = false",
            "should_transfer_files = no",
            f'+MusterRun = "{name}"',
        ]

    def submit(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        # As with sbatch, the job gets the variables of this login.
        names = [name for name in os.environ if name.isidentifier() and name not in ("PWD", "OLDPWD")]
        write_file(run.secrets / "login", "".join(f"export {name}={shlex.quote(os.environ[name])}\n" for name in names))
        lines = self._describe(run.name, options) + [
            "arguments = program/shell/start.sh " + ("task $(task)" if run.is_sweep else "job"),
            "log = events",
            "initialdir = " + str(run.folder).replace("$", "$(DOLLAR)"),
            f"periodic_remove = ({PERMANENT_HOLD}) || ($(run_once:false) && JobStatus == 1 && NumJobStarts > 0)",
        ]
        if run.settings.task_count > MAX_IDLE_TASKS:
            lines.append(f"max_idle = {MAX_IDLE_TASKS}")
        if run.is_sweep:
            run.write("indexes", "\n".join(str(task.number) for task in run.tasks()))
        run.write("job.sub", "\n".join([*lines, "queue task from indexes" if run.is_sweep else "queue"]))
        output = capture(["condor_submit", "-terse", "job.sub"], cwd=run.folder, on_errors=on_warning)
        match = re.search(r"(?m)^(\d+)\.\d+ - ", output)
        if match is None:
            raise ProgramFailure(output or "condor_submit printed no job ID")
        return match[1]

    def _list_tasks(self, run: Run) -> List[JobState]:
        node = 'splitSlotName(RemoteHost ?: "-")[1]'
        rows = _list_jobs(["-constraint", _owned_by(run)], "JobStatus", PERMANENT_HOLD, node, "LastRejMatchReason")
        if any(row[1] == "true" for row in rows):
            # periodic_remove takes up to a minute.
            query(["condor_rm", "-constraint", f"{_owned_by(run)} && {PERMANENT_HOLD}"])
        return [self._state_of(*row) for row in rows]

    def _state_of(self, status: str, is_failed: str, node: str, rejection: str) -> JobState:
        state = "COMPLETING" if is_failed == "true" else STATES.get(status, "RUNNING")
        if state != "PENDING":
            return JobState(state, node)
        if status == "5":
            return JobState(state, reason="JobHeld")
        if "no match" in rejection and not self.is_managed():
            return JobState(state, reason="NoMatch")
        return JobState(state, reason=rejection if re.search("concurrency|quota", rejection) else "Resources")

    def job_state(self, run: Run) -> JobState:
        for task in self._list_tasks(run):
            return task
        return _read_ends(run).get(0, JobState("UNKNOWN"))._replace(node=run.read("started"))

    def count_tasks(self, run: Run) -> QueueCounts:
        # The tasks that are not in the queue yet are counted first, so that none is missed when it enters.
        unqueued = 0
        if re.search("(?m)^max_(idle|materialize)", run.read("job.sub")):
            count = f"JobMaterializePaused =?= 3 ? 0 : {run.settings.task_count} - (JobMaterializeNextProcId ?: 0)"
            unqueued = sum(int(row[0]) for row in _list_jobs(["-factory", "-constraint", _owned_by(run)], count))
        if run.has("setup-failed"):
            query(["condor_rm", *([run.job] if unqueued else ["-constraint", _owned_by(run) + " && JobStatus == 1"])])
        tasks = self._list_tasks(run)
        if not tasks and not unqueued:
            reasons = (end.reason for end in _read_ends(run).values() if end.reason.startswith("HTCondor: "))
            return QueueCounts(0, 0, next(reasons, ""))
        pending = [task for task in tasks if task.state == "PENDING"]
        leaving = sum(task.state == "COMPLETING" for task in tasks)
        # Tasks that are leaving the queue keep the sweep from ending, but most of them may never have run.
        running = len(tasks) - len(pending) - leaving or min(leaving, 1)
        return QueueCounts(unqueued + len(pending), running, pending[0].reason if pending else "")

    def logged_state(self, run: Run, task: Optional[int] = None) -> str:
        end = None if task is None else _read_ends(run).get(run.read("indexes").split().index(str(task)))
        return "" if end is None or end.state == "COMPLETED" else end.state

    def own_jobs(self, run: Run) -> List[OwnJob]:
        rows = _list_jobs([user_name()], "ClusterId", "JobStatus", "Iwd")
        return [
            OwnJob(job, STATES.get(status, "RUNNING"), "JobHeld" if status == "5" else "Resources", folder)
            for job, status, folder in rows
            if status != "4"
        ]

    def cancel(self, run: Run, jobs: List[str]) -> None:
        capture(["condor_rm", *jobs])

    def send_signal(self, run: Run, name: str) -> None:
        # HTCondor cannot signal a job, so the job polls this file.
        with (run.folder / "signals").open("a") as file:
            file.write(name + "\n")

    def attach_command(self, run: Run) -> List[str]:
        # A job can be reached only some seconds after its start. -auto-retry would pause for 30, and never give up.
        deadline = time.monotonic() + ATTACH_TIMEOUT_SECONDS
        while True:
            try:
                capture(["condor_ssh_to_job", "-ssh", "ssh -tt", run.job, "true"])
                return ["condor_ssh_to_job", "-ssh", "ssh -qt", run.job, "bash program/shell/start.sh session"]
            except ProgramFailure as failure:
                if time.monotonic() > deadline:
                    self.cancel(run, [run.job])
                    raise Failure(f"muster: a shell needs condor_ssh_to_job, which failed: {failure}") from None
                time.sleep(2)

    def allocation(self) -> Allocation:
        paths = [os.environ.get(name, os.devnull) for name in ("_CONDOR_JOB_AD", "_CONDOR_MACHINE_AD")]
        numbers = dict(re.findall(r"(?m)^(\w+) = (\d+)$", "\n".join(read_text(Path(path)) for path in paths)))
        task = os.environ.get("MUSTER_INDEX")
        return Allocation(
            job=numbers.get("ClusterId", ""),
            task=int(task) if task else None,
            attempt=int(numbers.get("NumShadowStarts", 1)) - 1,
            node=os.uname().nodename,
            node_count=1,
            cpus=int(numbers.get("Cpus", 0)),
            memory_mib=int(numbers.get("Memory", 0)),
        )

    def cancel_pending_tasks(self) -> None:
        """A worker has no access to the queue, so `count_tasks` does this."""

    def is_temporary(self, folder: Path) -> bool:
        with suppress(KeyError, OSError):
            return folder.samefile(os.environ["_CONDOR_SCRATCH_DIR"] + str(folder))
        return False


def _setting(name: str) -> str:
    return query(["condor_config_val", name]).strip()


def _list_slots(*columns: str) -> List[str]:
    return query(["condor_status", "-constraint", "DynamicSlot isnt true", "-autoformat:t", *columns]).splitlines()


def _list_jobs(selection: List[str], *columns: str) -> List[List[str]]:
    lines = capture(["condor_q", *selection, "-autoformat:t", *columns]).split("\n")
    rows = (line.split("\t", len(columns) - 1) for line in lines if line)
    return [row for row in rows if len(row) == len(columns)]


def _owned_by(run: Run) -> str:
    return f'ClusterId == {run.job} && MusterRun =?= "{run.name}"'


def _read_ends(run: Run) -> Dict[int, JobState]:
    """Returns how each process has left the queue. Unlike the pool's history, a job's event log never expires."""
    ends: Dict[int, JobState] = {}
    holds: Dict[str, Optional[JobState]] = {}
    for event, process, body in re.findall(r"(?m)^(\d+) \(\d+\.(\d+)\..*\n((?:[ \t].*\n)*)", run.read("events")):
        message = body.partition("\n")[0].strip()
        if event == HELD:
            holds[process] = _explain_hold(message, body)
        elif event == RELEASED:
            holds[process] = None
        elif event == TERMINATED:
            ends[int(process)] = JobState("COMPLETED") if "value 0)" in message else JobState("FAILED", reason=message)
        elif event == ABORTED:
            ends[int(process)] = holds.get(process) or _explain_removal(message)
    return ends


def _explain_hold(message: str, body: str) -> Optional[JobState]:
    """The numbers are from "Hold Reason Codes" in the manual. A hold by the user is no failure."""
    match = re.search(r"Code (\d+) Subcode (-?\d+)", body)
    if match is None or match[1] in ("1", "15"):
        return None
    if match[1] in ("46", "47"):
        return JobState("TIMEOUT")
    if match[1] == "34" or match[2] == "102":
        return JobState("OUT_OF_MEMORY")
    return JobState("FAILED", reason="HTCondor: " + message)


def _explain_removal(message: str) -> JobState:
    if "PeriodicRemove" in message:
        return JobState("PREEMPTED")
    if not message or "condor_rm" in message:
        return JobState("CANCELLED")
    return JobState("FAILED", reason="HTCondor: " + message)
