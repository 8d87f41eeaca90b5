"""Slurm."""

import os
import re
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, List, Optional, Set, Tuple

from muster.batch.system import CLUSTER_FILE, FINAL_STATES, Allocation, BatchSystem, JobState, OwnJob, Runners
from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import read_tail, read_text
from muster.private_folder import user_name
from muster.programs import HOST, Variables, capture, query, to_argv
from muster.run import Run
from muster.sweep import TURN_SECONDS, RunnerPlan, to_ranges

# The autoscaler keeps a worker longer after a job with this comment. A sweep adds a colon and its demand.
COMMENT = "muster-run"
# The turn of a runner that may have to requeue itself, after which Slurm lets it wait for two minutes.
LONG_TURN_SECONDS = 300
# With these options, a task depends on when its job ends, so it gets a job of its own.
TIMING_OPTIONS = ("--signal=", "--time-min=", "--deadline=")
# Size from which a sweep is noticeably slower with one job for each task.
MANY_TASKS = 100
# The longest value of --array that Slurm accepts.
MAX_ARRAY_LENGTH = 4096
UNPINNED_WARNING = (
    "Slurm does not accept an array with one job for each of these task numbers. "
    "So tasks may share a SLURM_JOB_ID, and SLURM_ARRAY_TASK_ID does not identify a task's job."
)
# What sbatch prints when the queue is full. It then tries again for two minutes, without another message.
QUEUE_IS_FULL = "sleeping and retrying"
SETUP_STEP = "muster-setup"
# A job's name may have line breaks. It is cut to this length, which is too short to pass for another job.
NAME_WIDTH = 24

LOGGED_STATES = [
    ("xceeded (job )?memory limit|oom[-_]kill", "OUT_OF_MEMORY"),
    ("DUE TO TIME LIMIT", "TIMEOUT"),
    ("CANCELLED AT", "CANCELLED"),
]


class Slurm(BatchSystem):
    name = "slurm"
    has_queue_on_workers = True

    def is_managed(self) -> bool:
        return "ClusterName=muster" in _read_config().splitlines()

    def cluster_name(self) -> str:
        name = read_text(CLUSTER_FILE).strip() or _find_setting("ClusterName", _read_config())
        return name or _find_setting("ClusterName", query(["scontrol", "show", "config"]))

    def worker_sizes(self) -> List[List[str]]:
        if not self.is_managed():
            return []
        lines = query(["scontrol", "--future", "--oneliner", "show", "nodes"]).splitlines()
        nodes = (dict(re.findall(r"(\w+)=(\S*)", line)) for line in lines if line.startswith("NodeName="))
        sizes = {(node["CPUTot"], node["RealMemory"], node.get("Gres", "")) for node in nodes}
        return [list(size) for size in sorted(sizes)]

    def choices(self) -> Dict[str, str]:
        def distinct(*command: str) -> str:
            return " ".join(sorted(set(query(command).replace(",", " ").split())))

        associations = ["sacctmgr", "--noheader", "--parsable2", "show", "associations", "user=" + user_name()]
        return {
            "partitions": distinct("sinfo", "--noheader", "--format=%R"),
            "accounts": distinct(*associations, "format=account"),
            "qos": distinct(*associations, "format=qos"),
        }

    def list_queue(self) -> List[List[str]]:
        columns = f"--format=%i\t%u\t%T\t%V\t%S\t%N\t%r\t%{NAME_WIDTH}j"
        text = capture(["squeue", "--noheader", "--sort=-p,i", columns], {**os.environ, "SLURM_TIME_FORMAT": "%s"})
        return [line.split("\t", 7) for line in text.split("\n") if len(line) > NAME_WIDTH]

    def warm_up(self, name: str, options: List[str]) -> None:
        empty_job = ["--time=1", "--deadline=now+1hour", "--chdir=/", "--output=/dev/null", "--wrap=true"]
        _run_sbatch([*options, "--job-name=" + name, "--comment=" + COMMENT, *empty_job], Path("/"), lambda _: None)

    def end_warm_up(self, name: str) -> None:
        capture(["scancel", "--user=" + user_name(), "--name=" + name])

    def submit(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        if run.is_sweep:
            return self._submit_runners(run, options, on_warning)
        comment = ["--comment=" + COMMENT] if self.is_managed() else []
        logs = ["--output=stdout", "--error=stderr", "--open-mode=append"]
        return self._sbatch(run, "job", [*comment, *options, *logs], on_warning)

    def _submit_runners(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        """Submits one runner for each task, or as many as the site accepts."""
        settings = run.settings
        given = {name: value for name, _, value in (option.partition("=") for option in options)}
        # With this dependency, each job waits for the one with the same number in another array.
        is_paired = any(re.match("--dep.*aftercorr:", option) for option in options)
        obstacle = "aftercorr" if is_paired else _find_packing_obstacle(run, options)
        is_packed = not obstacle
        if obstacle and settings.task_count >= MANY_TASKS:
            on_warning(f"Each task gets its own job, because the sweep uses {obstacle}. That slows short tasks down.")
        plain = RunnerPlan(
            runner_count=settings.task_count,
            turn_seconds=TURN_SECONDS if is_packed else 0,
            task_seconds=_parse_time_limit(given.get("--time", "")),
            limits_memory="--mem" in given or "--mem-per-cpu" in given,
            has_demand=self.is_managed() and "--comment" not in given,
            is_pinned=not is_packed,
        )
        time_limits = _list_time_limits() if plain.task_seconds else []
        while True:
            plan = plain.with_extra_time()
            # Slurm would accept a job that is too long, and never start it.
            if any(0 <= limit - plan.task_seconds < plan.extra_seconds for limit in time_limits):
                plan = plain
            plan.save(run)
            array = _format_array(run, plan)
            try:
                if len(array) > MAX_ARRAY_LENGTH:
                    raise ProgramFailure("Invalid job array specification: the list of task numbers is too long")
                return self._sbatch(run, "runner", _runner_options(plan, options, array), on_warning)
            except ProgramFailure as failure:
                fewer = _count_after_rejection(plan.runner_count, failure.output)
                if plan.is_pinned and (fewer or "Invalid job array" in failure.output):
                    if is_paired:
                        raise
                    on_warning(UNPINNED_WARNING)
                    plain = plain._replace(is_pinned=False)
                elif fewer:
                    plain = plain._replace(runner_count=fewer, turn_seconds=LONG_TURN_SECONDS if is_packed else 0)
                # A site's own filter may limit the time. But after a timeout, the job may have been accepted.
                elif plan.extra_seconds and "timed out" not in failure.output:
                    time_limits = [plan.task_seconds]
                else:
                    raise

    def _sbatch(self, run: Run, mode: str, options: List[str], on_warning: Callable[[str], None]) -> str:
        script = run.command_for(mode, with_profile=True)[1:]
        warnings: List[str] = []
        output = _run_sbatch(["--parsable", *options, f"--chdir={run.folder}", *script], run.folder, warnings.append)
        on_warning("".join(warnings))
        job, cluster = parse_submission(output)
        if not job:
            raise ProgramFailure(output or "sbatch printed no job ID")
        if cluster:
            run.write("slurm-cluster", cluster)
        # Muster's own clusters name a partition's default, but not that of a QOS or an account.
        if not any(re.match("--time(=|$)|-t", option) for option in options) and "time limit" not in "".join(warnings):
            on_warning(_format_default_limit(job, cluster))
        return job

    def job_state(self, run: Run) -> JobState:
        # IDs can repeat, so the job's folder must match too.
        for state, node, reason, folder in _list_job(run, "%T|%N|%r|%Z", "--states=all"):
            if os.path.basename(folder) == run.name:
                return JobState(state, node, self._final_reason(reason))
        for state, node, folder in reversed(_accounting(run, [run.job], "State,NodeList,WorkDir", "--allocations")):
            if os.path.basename(folder) == run.name and state not in ("RUNNING", "PENDING"):
                return JobState(state.split()[0], node)
        return JobState("UNKNOWN")

    def list_runners(self, run: Run) -> Runners:
        runners = Runners(set(), set(), "")
        for state, indexes, reason, folder in _list_job(run, "%T|%K|%r|%Z"):
            if os.path.basename(folder) != run.name or state in FINAL_STATES:
                continue
            if state == "PENDING":
                runners.pending.update(_parse_indexes(indexes))
                runners = runners._replace(reason=self._final_reason(reason))
            else:
                runners.running.update(_parse_indexes(indexes))
        return runners

    def cancel_runners(self, run: Run, runners: Set[int], has_ended: bool = False) -> None:
        # The first runner may start before the login node has recorded the ID.
        if not runners or not run.job:
            return
        with suppress(ProgramFailure):
            pending, running, _ = self.list_runners(run)
            # One without a log is being launched, and Slurm drains a worker on which a launch fails.
            launched = {number for number in running & runners if run.has(f"runners/{number}")}
            ranges = ",".join(f"{first}-{last}" for first, last in to_ranges(runners & pending | launched))
            if ranges:
                capture(["scancel", f"{run.job}_[{ranges}]"], _variables_for(run), timeout=20)

    def set_demand(self, run: Run, runner_count: int) -> None:
        try:
            capture(["scontrol", "update", "JobId=" + run.job, f"Comment={COMMENT}:{runner_count}"])
        except ProgramFailure as failure:
            # Slurm updates the other runners all the same.
            if "already finished" not in failure.output:
                raise

    def _final_reason(self, reason: str) -> str:
        """A cluster of Muster's gives these reasons until it has launched the workers. Elsewhere, they are final."""
        is_final = reason in ("PartitionConfig", "PartitionNodeLimit") and not self.is_managed()
        return "BadConstraints" if is_final else reason

    def logged_state(self, run: Run, runner: Optional[int] = None) -> str:
        log = read_tail(run.folder / ("stderr" if runner is None else f"runners/{runner}"), 4000)
        errors = "\n".join(line for line in log.splitlines() if "slurmstepd" in line or "error:" in line)
        return next((state for pattern, state in LOGGED_STATES if re.search(pattern, errors)), "")

    def step_usage(self, run: Run) -> Optional[Tuple[float, float]]:
        steps = [
            (_parse_duration(cpu), float(peak.rstrip("K") or 0))
            for step, cpu, peak, name in _accounting(run, [run.job], "JobID,TotalCPU,MaxRSS,JobName", "--units=K")
            # A step that ends before Slurm's first sample has no peak.
            if re.search(r"\.\d+$", step) and name != SETUP_STEP and (peak or _parse_duration(cpu))
        ]
        return (sum(cpu for cpu, _ in steps), max(peak for _, peak in steps)) if steps else None

    def own_jobs(self, run: Run) -> List[OwnJob]:
        rows = _list_jobs(run, "%F|%T|%r|%Z", "--all", "--user=" + user_name())
        return [OwnJob(*row) for row in rows if row[1] not in FINAL_STATES]

    def find_failed(self, run: Run, jobs: List[str]) -> List[Json]:
        recent = _list_jobs(run, "%i|%T", "--states=all", "--user=" + user_name())
        states = {row[0]: row[1] for row in _accounting(run, jobs[-1000:], "JobID,State", "--allocations") + recent}
        # Workflow tools cancel the workers that they no longer need.
        failures = FINAL_STATES - {"COMPLETED", "CANCELLED"}
        failed = [(job, state) for job, state in states.items() if state in failures]
        return [{"job": job, "state": state} for job, state in failed if job.split("_")[0] in jobs]

    def cancel(self, run: Run, jobs: List[str]) -> None:
        capture(["scancel", *jobs], _variables_for(run))

    def send_signal(self, run: Run, name: str) -> None:
        # scancel would keep retrying for a job that has not started.
        capture(["scancel", "--state=RUNNING", "--batch", "--signal=" + name, run.job], _variables_for(run), timeout=10)

    def attach_command(self, run: Run) -> List[str]:
        cluster = ["--clusters=" + run.read("slurm-cluster")] if run.has("slurm-cluster") else []
        step = ["--jobid=" + run.job, "--nodelist=" + run.read("started"), "--nodes=1", "--ntasks=1", "--mpi=none"]
        session = run.command_for("session", with_profile=True)
        return ["env", "SLURM_OVERLAP=1", "srun", "--quiet", *cluster, *step, "--pty", *session]

    def allocation(self) -> Allocation:
        node_count, cpus = _number("JOB_NUM_NODES") or 1, _number("CPUS_ON_NODE")
        return Allocation(
            job=os.environ.get("SLURM_ARRAY_JOB_ID") or os.environ.get("SLURM_JOB_ID", ""),
            runner=_number("ARRAY_TASK_ID"),
            node=os.environ.get("SLURMD_NODENAME", HOST),
            node_count=node_count,
            cpus=cpus * node_count,
            memory_mib=_number("MEM_PER_NODE") or _number("MEM_PER_CPU") * cpus,
        )

    def cancel_pending_runners(self) -> None:
        query(["scancel", "--state=PENDING", self.allocation().job])

    def _runner_id(self) -> str:
        """The SLURM_JOB_ID of the last runner would stand for the whole array."""
        allocation = self.allocation()
        return f"{allocation.job}_{allocation.runner}"

    def requeue_runner(self) -> bool:
        try:
            capture(["scontrol", "requeue", self._runner_id()])
            return True
        except ProgramFailure:
            return False

    def seconds_left(self) -> float:
        env = {name: value for name, value in os.environ.items() if not name.startswith("SQUEUE_")}
        left = query(["squeue", "--noheader", "--format=%L", "--jobs=" + self._runner_id()], env).strip()
        # INVALID means that the limit has passed.
        return _parse_duration(left) if re.fullmatch(r"[\d:-]+|INVALID", left) else float("inf")

    def private_folders(self) -> List[Path]:
        """The plugin for a private /tmp mounts folders from BASE/JOB/.JOB."""
        mounts = (line.split(" ") for line in read_text(Path("/proc/self/mountinfo")).splitlines())
        sources = {fields[4]: fields[3] + "/" for fields in mounts}
        own = "/{0}/.{0}/".format(_number("JOB_ID"))
        return [Path(point) for point in ("/tmp", "/var/tmp") if own in sources.get(point, "")]

    def on_each_node(self, command: List[str]) -> List[str]:
        count = self.allocation().node_count
        shape = [f"--nodes={count}", f"--ntasks={count}", "--ntasks-per-node=1"]
        return ["srun", "--quiet", "--job-name=" + SETUP_STEP, "--mpi=none", "--export=ALL", *shape, *command]

    def job_variables(self, folder: Path) -> Variables:
        # Many batch scripts change to the folder that they were submitted from.
        return {"SLURM_SUBMIT_DIR": str(folder), "SLURM_EXPORT_ENV": "ALL", **limit_threads()}

    def sweep_variables(self, numbers: List[int]) -> Variables:
        values = {"COUNT": len(numbers), "MIN": min(numbers), "MAX": max(numbers), "STEP": _find_step(numbers)}
        return {"SLURM_ARRAY_TASK_" + name: str(value) for name, value in values.items()}

    def task_variables(self, number: int) -> Variables:
        return {"SLURM_ARRAY_TASK_ID": str(number)}

    def expand_log_name(self, pattern: str, task: int) -> str:
        """See "Filename pattern" in sbatch(1)."""
        allocation = self.allocation()
        fields = {
            "%": "%",
            "A": allocation.job,
            "a": task,
            "b": task % 10,
            "J": _number("JOB_ID"),
            "j": _number("JOB_ID"),
            "N": allocation.node,
            "s": "batch",
            "u": user_name(),
            "x": os.environ.get("SLURM_JOB_NAME"),
        }
        return re.sub(r"%(\d*)(.)", lambda match: str(fields.get(match[2]) or 0).zfill(int(match[1] or 0)), pattern)


def limit_threads() -> Variables:
    """Where Slurm does not confine a job, numerical libraries would start a thread for each of the worker's CPUs."""
    cpus = _number("CPUS_ON_NODE")
    if "OMP_NUM_THREADS" in os.environ or not 0 < cpus < len(os.sched_getaffinity(0)):
        return {}
    threads = str(_number("CPUS_PER_TASK") or (1 if _number("NTASKS") > 1 else cpus))
    return {"OMP_NUM_THREADS": threads, "MUSTER_DEFAULT_THREADS": threads}


def _run_sbatch(arguments: List[str], cwd: Path, on_warning: Callable[[str], None]) -> str:
    """Returns its output. Raises ProgramFailure, and does so at once if the queue is full."""
    argv, pipe = to_argv(["sbatch", *arguments], None), subprocess.PIPE
    errors = ""
    # It gets a process group, because a site's wrapper may have started the real one.
    with subprocess.Popen(
        argv, cwd=cwd, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, start_new_session=True
    ) as child:
        for line in map(os.fsdecode, child.stderr or ()):
            if QUEUE_IS_FULL in line:
                os.killpg(child.pid, signal.SIGKILL)
                raise ProgramFailure("its queue is full")
            errors += line
        output = os.fsdecode(child.communicate()[0])
    if child.returncode != 0:
        raise ProgramFailure(errors or output or f"sbatch exited with {child.returncode}")
    on_warning(errors)
    return output


def parse_submission(output: str) -> Tuple[str, str]:
    """Finds the job's ID and cluster in the output of sbatch. A site's wrapper may add lines, or drop --parsable."""
    found = re.findall(r"(?m)^(?:Submitted batch job )?(\d+)(?:(?:;| on cluster )(\S+))?\s*$", output)
    return found[-1] if found else ("", "")


def _number(name: str) -> int:
    text = os.environ.get("SLURM_" + name, "")
    return int(text) if text.isdigit() else 0


def _read_config() -> str:
    try:
        return read_text(Path(os.environ.get("SLURM_CONF", "/etc/slurm/slurm.conf")))
    except OSError:
        return ""


def _find_setting(name: str, config: str) -> str:
    match = re.search(rf"(?im)^{name}\s*=\s*([^\s#]+)", config)
    return match[1].lower() if match else ""


def _variables_for(run: Run) -> Variables:
    cluster = run.read("slurm-cluster")
    return {**os.environ, "SLURM_BITSTR_LEN": "0", **({"SLURM_CLUSTERS": cluster} if cluster else {})}


def _split_rows(text: str, separators: int) -> List[List[str]]:
    return [line.split("|", separators) for line in text.split("\n") if line.count("|") >= separators]


def _list_jobs(run: Run, columns: str, *options: str) -> List[List[str]]:
    text = capture(["squeue", "--noheader", "--format=" + columns, *options], _variables_for(run))
    return _split_rows(text, columns.count("|"))


def _list_job(run: Run, columns: str, *options: str) -> List[List[str]]:
    """Returns no rows for a job that Slurm has forgotten."""
    try:
        return _list_jobs(run, columns, "--jobs=" + run.job, *options)
    except ProgramFailure as failure:
        if "Invalid job id" in failure.output:
            return []
        raise


def _accounting(run: Run, jobs: List[str], columns: str, *options: str) -> List[List[str]]:
    cluster = ["--clusters=" + run.read("slurm-cluster")] if run.has("slurm-cluster") else []
    command = ["sacct", "--noheader", "--parsable2", "--jobs=" + ",".join(jobs), "--format=" + columns]
    return _split_rows(query([*command, *cluster, *options], timeout=10), columns.count(","))


def _find_packing_obstacle(run: Run, options: List[str]) -> str:
    """Names what keeps a sweep's tasks from sharing jobs, if anything does."""
    if run.settings.needs_own_job:
        return "the job's ID, as in SLURM_JOB_ID or %j"
    return next((option.partition("=")[0] for option in options if option.startswith(TIMING_OPTIONS)), "")


def _format_array(run: Run, plan: RunnerPlan) -> str:
    """Returns the value of --array."""
    numbers = sorted(task.number for task in run.tasks()) if plan.is_pinned else list(range(plan.runner_count))
    step = _find_step(numbers)
    if step > 1:
        indexes = f"{numbers[0]}-{numbers[-1]}:{step}"
    else:
        indexes = ",".join(f"{first}-{last}" for first, last in to_ranges(numbers))
    return indexes + (f"%{run.settings.task_limit}" if run.settings.task_limit else "")


def _find_step(numbers: List[int]) -> int:
    """Returns 1 unless the numbers are evenly spaced."""
    steps = {after - before for before, after in zip(numbers, numbers[1:])}
    return steps.pop() if len(steps) == 1 else 1


def _runner_options(plan: RunnerPlan, options: List[str], array: str) -> List[str]:
    # Not every site requeues the jobs of a lost worker by default.
    added = [] if "--no-requeue" in options else ["--requeue"]
    if plan.has_demand:
        added.append(f"--comment={COMMENT}:1")
    if plan.extra_seconds:
        added.append(f"--time={(plan.task_seconds + plan.extra_seconds) // 60}")
    return [*options, *added, "--array=" + array, "--output=runners/%a", "--error=runners/%a", "--open-mode=truncate"]


def _count_after_rejection(count: int, message: str) -> int:
    """Returns how many runners to try next, or 0 if fewer would not help."""
    if "Invalid job array" in message:
        config = query(["scontrol", "show", "config"])
        sizes = re.findall(r"(?:MaxArraySize|max_array_tasks)\s*=\s*(\d+)", config)
        return min((int(size) for size in sizes if int(size) < count), default=count * 3 // 4)
    if "queue is full" in message:
        return count // 4
    # What is left of these limits depends on the jobs of other users too.
    return count * 3 // 4 if re.search("(Max|Grp)Submit", message) else 0


def _format_default_limit(job: str, cluster: str) -> str:
    """Names the time limit of a job that has requested none. Empty if it has no limit."""
    clusters = ["--clusters=" + cluster] if cluster else []
    limits = query(["squeue", "--noheader", *clusters, "--jobs=" + job, "--format=%l"], timeout=5).split()
    minutes = max(map(_parse_time_limit, limits), default=0) // 60
    limit = f"{minutes} min" if minutes % 60 else f"{minutes // 60} h"
    message = f"This job gets the default time limit of {limit}. If it needs longer, use --time."
    return message if minutes else ""


def _list_time_limits() -> List[int]:
    """Lists the seconds of every limit that might apply to a job of this user."""
    show = ["sacctmgr", "--noheader", "--parsable2", "show"]
    commands = [
        ["sinfo", "--noheader", "--all", "--format=%l"],
        [*show, "qos", "format=MaxWall"],
        [*show, "associations", "user=" + user_name(), "format=MaxWall"],
    ]
    return [_parse_time_limit(text) for command in commands for text in query(command, timeout=5).split()]


def _parse_time_limit(text: str) -> int:
    """Converts the formats of --time in sbatch(1) to seconds, rounded up to whole minutes. 0 means no limit."""
    match = re.fullmatch(r"(?:(\d+)-)?(\d+(?::\d+){0,2})", text)
    if match is None:
        return 0
    parts = [int(part) for part in match[2].split(":")]
    units = [3600, 60, 1] if match[1] or len(parts) == 3 else [60, 1]
    seconds = 86400 * int(match[1] or 0) + sum(part * unit for part, unit in zip(parts, units))
    return (seconds + 59) // 60 * 60


def _parse_indexes(text: str) -> Set[int]:
    """Parses a list such as 1,5-99:2%10."""
    ranges = re.findall(r"(\d+)(?:-(\d+)(?::(\d+))?)?", text.partition("%")[0])
    return {
        index for first, last, step in ranges for index in range(int(first), int(last or first) + 1, int(step or 1))
    }


def _parse_duration(text: str) -> float:
    """Converts [[DAYS-]HOURS:]MINUTES:SECONDS to seconds."""
    return sum(float(part) * unit for part, unit in zip(reversed(re.findall(r"[\d.]+", text)), (1, 60, 3600, 86400)))
