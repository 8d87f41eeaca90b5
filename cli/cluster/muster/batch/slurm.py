"""Slurm."""

import os
import re
from pathlib import Path
from typing import Callable, Dict, List, Optional, Tuple

from muster.batch.system import CLUSTER_FILE, FINAL_STATES, Allocation, BatchSystem, JobState, OwnJob, QueueCounts
from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import read_tail, read_text
from muster.private_folder import user_name
from muster.programs import HOST, Variables, capture, query
from muster.run import Run

# The autoscaler keeps a worker longer after a job with this comment.
COMMENT = "--comment=muster-run"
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
            "array-size": _find_setting("MaxArraySize", query(["scontrol", "show", "config"])),
        }

    def list_queue(self) -> List[List[str]]:
        columns = f"--format=%i\t%u\t%T\t%V\t%S\t%N\t%r\t%{NAME_WIDTH}j"
        text = capture(["squeue", "--noheader", "--sort=-p,i", columns], {**os.environ, "SLURM_TIME_FORMAT": "%s"})
        return [line.split("\t", 7) for line in text.split("\n") if len(line) > NAME_WIDTH]

    def warm_up(self, name: str, options: List[str]) -> None:
        empty_job = ["--time=1", "--deadline=now+1hour", "--chdir=/", "--output=/dev/null", "--wrap=true"]
        capture(["sbatch", *options, "--job-name=" + name, COMMENT, *empty_job])

    def end_warm_up(self, name: str) -> None:
        capture(["scancel", "--user=" + user_name(), "--name=" + name])

    def submit(self, run: Run, options: List[str], on_warning: Callable[[str], None]) -> str:
        if run.is_sweep:
            logs = ["--output=logs/%a", "--error=logs/%a", "--open-mode=truncate"]
        else:
            logs = ["--output=stdout", "--error=stderr", "--open-mode=append"]
        comment = [COMMENT] if self.is_managed() else []
        script = run.command_for("task" if run.is_sweep else "job", with_profile=True)[1:]
        command = ["sbatch", "--parsable", *comment, *options, f"--chdir={run.folder}", *logs, *script]
        output = capture(command, cwd=run.folder, on_errors=on_warning)
        job, cluster = parse_submission(output)
        if not job:
            raise ProgramFailure(output or "sbatch printed no job ID")
        if cluster:
            run.write("slurm-cluster", cluster)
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

    def count_tasks(self, run: Run) -> QueueCounts:
        pending, running, pending_reason = 0, 0, ""
        for state, indexes, reason, folder in _list_job(run, "%T|%K|%r|%Z"):
            if os.path.basename(folder) != run.name or state in FINAL_STATES:
                continue
            if state == "PENDING":
                pending += _count_indexes(indexes)
                pending_reason = reason
            else:
                running += 1
        return QueueCounts(pending, running, self._final_reason(pending_reason))

    def _final_reason(self, reason: str) -> str:
        """A cluster of Muster's gives these reasons until it has launched the workers. Elsewhere, they are final."""
        is_final = reason in ("PartitionConfig", "PartitionNodeLimit") and not self.is_managed()
        return "BadConstraints" if is_final else reason

    def logged_state(self, run: Run, task: Optional[int] = None) -> str:
        log = read_tail(run.folder / ("stderr" if task is None else f"logs/{task}"), 4000)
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
            task=_number("ARRAY_TASK_ID") if "SLURM_ARRAY_TASK_ID" in os.environ else None,
            attempt=_number("RESTART_COUNT"),
            node=os.environ.get("SLURMD_NODENAME", HOST),
            node_count=node_count,
            cpus=cpus * node_count,
            memory_mib=_number("MEM_PER_NODE") or _number("MEM_PER_CPU") * cpus,
        )

    def cancel_pending_tasks(self) -> None:
        query(["scancel", "--state=PENDING", self.allocation().job])

    def on_each_node(self, command: List[str]) -> List[str]:
        count = self.allocation().node_count
        shape = [f"--nodes={count}", f"--ntasks={count}", "--ntasks-per-node=1"]
        return ["srun", "--quiet", "--job-name=" + SETUP_STEP, "--mpi=none", "--export=ALL", *shape, *command]

    def job_variables(self, folder: Path) -> Variables:
        # Many batch scripts change to the folder that they were submitted from.
        return {"SLURM_SUBMIT_DIR": str(folder), "SLURM_EXPORT_ENV": "ALL", **limit_threads()}

    def expand_log_name(self, pattern: str) -> str:
        """See "Filename pattern" in sbatch(1)."""
        allocation = self.allocation()
        fields = {
            "%": "%",
            "A": allocation.job,
            "a": allocation.task,
            "b": (allocation.task or 0) % 10,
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


def _count_indexes(text: str) -> int:
    """Counts the tasks in a list such as 1,5-99:2%10."""
    ranges = re.findall(r"(\d+)(?:-(\d+)(?::(\d+))?)?", text.partition("%")[0])
    return sum(len(range(int(first), int(last or first) + 1, int(step or 1))) for first, last, step in ranges)


def _parse_duration(text: str) -> float:
    """Converts [[DAYS-]HOURS:]MINUTES:SECONDS to seconds."""
    return sum(float(part) * unit for part, unit in zip(reversed(re.findall(r"[\d.]+", text)), (1, 60, 3600, 86400)))
