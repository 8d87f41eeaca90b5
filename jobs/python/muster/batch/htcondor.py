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
from typing import Callable, Dict, List, Optional, Set

from muster.batch.system import CLUSTER_FILE, Allocation, BatchSystem, JobState, OwnJob, Runners
from muster.errors import Failure, ProgramFailure
from muster.files import is_below, read_text, real_path, write_file
from muster.private_folder import user_name
from muster.programs import capture, query
from muster.run import Run
from muster.sweep import TURN_SECONDS, RunnerPlan, to_ranges

MANAGED_CONFIG = Path("/etc/condor/config.d/50-muster")
# The VM agent lists the workers that can be launched here.
WORKER_SIZES = Path("/run/muster-worker-sizes")
# A larger sweep enters the queue gradually, because a schedd limits the jobs of one submission.
MAX_IDLE_RUNNERS = 1000
ATTACH_TIMEOUT_SECONDS = 30

# A hold that HTCondor has imposed, as at a limit. Nobody would release such a job, so it counts as failed.
PERMANENT_HOLD = "JobStatus == 5 && !member(HoldReasonCode ?: 1, {1, 15, 16})"
# By JobStatus, from "Job ClassAd Attributes" in the manual. 6 is the transfer of output.
STATES = {"1": "PENDING", "2": "RUNNING", "3": "COMPLETING", "4": "COMPLETING", "5": "PENDING", "7": "SUSPENDED"}
# From "Job Event Log Codes".
TERMINATED, ABORTED, HELD, RELEASED = "005", "009", "012", "013"


class HTCondor(BatchSystem):
    name = "htcondor"
    has_queue_on_workers = False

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
        arguments = "program/shell/start.sh " + ("runner $(ProcId)" if run.is_sweep else "job")
        # As in job.sh. But HTCondor keeps no copy of a script, so the check cannot be in the run's folder.
        if not is_below(run.folder, real_path(Path.home())):
            arguments = f"\"-c 'test -O . || exit 125; exec /bin/bash {arguments}'\""
        lines = self._describe(run.name, options) + [
            "arguments = " + arguments,
            "log = events",
            "initialdir = " + str(run.folder).replace("$", "$(DOLLAR)"),
            f"periodic_remove = ({PERMANENT_HOLD}) || ($(run_once:false) && JobStatus == 1 && NumJobStarts > 0)",
        ]
        if not run.is_sweep:
            return self._condor_submit(run, [*lines, "queue"], on_warning)
        lines += self._plan_runners(run, options)
        queue = f"queue {run.settings.task_count}"
        if run.settings.task_count <= MAX_IDLE_RUNNERS:
            try:
                return self._condor_submit(run, [*lines, queue], on_warning)
            except ProgramFailure as failure:
                if "MAX_JOBS_" not in failure.output:
                    raise
        return self._condor_submit(run, [*lines, f"max_idle = {MAX_IDLE_RUNNERS}", queue], on_warning)

    def _plan_runners(self, run: Run, options: List[str]) -> List[str]:
        """Saves the plan, and returns its lines of the submit file."""
        given = {name: value for name, _, value in (option.partition(" = ") for option in options)}
        plan = RunnerPlan(
            runner_count=run.settings.task_count,
            turn_seconds=TURN_SECONDS,
            task_seconds=int(given.get("allowed_job_duration", 0)),
            limits_memory="request_memory" in given,
            has_demand=self.is_managed(),
        ).with_extra_time()
        plan.save(run)
        commands = {
            "allowed_job_duration": plan.task_seconds + plan.extra_seconds,
            "max_materialize": run.settings.task_limit,
            "+MusterDemand": int(plan.has_demand),
        }
        return [f"{name} = {value}" for name, value in commands.items() if value]

    def _condor_submit(self, run: Run, lines: List[str], on_warning: Callable[[str], None]) -> str:
        run.write("job.sub", "\n".join(lines))
        output = capture(["condor_submit", "-terse", "job.sub"], cwd=run.folder, on_errors=on_warning)
        match = re.search(r"(?m)^(\d+)\.\d+ - ", output)
        if match is None:
            raise ProgramFailure(output or "condor_submit printed no job ID")
        return match[1]

    def _list_processes(self, run: Run) -> Dict[int, JobState]:
        node = 'splitSlotName(RemoteHost ?: "-")[1]'
        columns = ["ProcId", "JobStatus", PERMANENT_HOLD, node, "LastRejMatchReason"]
        rows = _list_jobs(["-constraint", _owned_by(run)], *columns)
        if any(row[2] == "true" for row in rows):
            # periodic_remove takes up to a minute.
            query(["condor_rm", "-constraint", f"{_owned_by(run)} && {PERMANENT_HOLD}"])
        return {int(row[0]): self._state_of(*row[1:]) for row in rows}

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
        for state in self._list_processes(run).values():
            return state
        return _read_ends(run).get(0, JobState("UNKNOWN"))._replace(node=run.read("started"))

    def list_runners(self, run: Run) -> Runners:
        # Those that are not in the queue yet are listed first, so that none is missed when it enters.
        unqueued: Set[int] = set()
        if _has_factory(run):
            count = run.settings.task_count
            first = f"JobMaterializePaused =?= 3 ? {count} : (JobMaterializeNextProcId ?: 0)"
            for row in _list_jobs(["-factory", "-constraint", _owned_by(run)], first):
                unqueued.update(range(int(row[0]), count))
        if run.has("setup-failed"):
            query(["condor_rm", *([run.job] if unqueued else ["-constraint", _owned_by(run) + " && JobStatus == 1"])])
        states = self._list_processes(run)
        if not states and not unqueued:
            reasons = (end.reason for end in _read_ends(run).values() if end.reason.startswith("HTCondor: "))
            return Runners(set(), set(), next(reasons, ""))
        pending = {number: state.reason for number, state in states.items() if state.state == "PENDING"}
        running = set(states).difference(pending)
        return Runners(unqueued.union(pending) - running, running, next(iter(pending.values()), ""))

    def cancel_runners(self, run: Run, runners: Set[int], has_ended: bool = False) -> None:
        if has_ended:
            query(["condor_rm", run.job])
            return
        if _has_factory(run):
            # It would replace each runner that is removed.
            query(["condor_qedit", run.job, "JobMaterializeLimit", "0"])
        ranges = " || ".join(f"(ProcId >= {first} && ProcId <= {last})" for first, last in to_ranges(runners))
        query(["condor_rm", "-constraint", f"{_owned_by(run)} && ({ranges})"])

    def set_demand(self, run: Run, runner_count: int) -> None:
        capture(["condor_qedit", run.job, "MusterDemand", str(runner_count)])

    def logged_state(self, run: Run, runner: Optional[int] = None) -> str:
        end = None if runner is None else _read_ends(run).get(runner)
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
        return Allocation(
            job=numbers.get("ClusterId", ""),
            runner=int(os.environ.get("MUSTER_RUNNER") or 0),
            node=os.uname().nodename,
            node_count=1,
            cpus=int(numbers.get("Cpus", 0)),
            memory_mib=int(numbers.get("Memory", 0)),
        )

    def cancel_pending_runners(self) -> None:
        """A worker has no access to the queue, so `list_runners` does this."""

    def private_folders(self) -> List[Path]:
        scratch = os.environ.get("_CONDOR_SCRATCH_DIR")
        mounted = [folder for folder in (Path("/tmp"), Path("/var/tmp")) if self.is_temporary(folder)]
        return [Path(scratch), *mounted] if scratch else []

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


def _has_factory(run: Run) -> bool:
    return re.search("(?m)^max_(idle|materialize)", run.read("job.sub")) is not None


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
