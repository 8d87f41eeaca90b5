"""Jobs that a run submits. Its `sbatch` records them, and makes each set up its worker before its script starts."""

import os
import re
import shlex
import subprocess
import sys
from itertools import takewhile
from pathlib import Path
from typing import List, NamedTuple, Optional

from muster.batch.slurm import limit_threads, parse_submission
from muster.errors import Failure
from muster.files import read_text, write_file
from muster.programs import Variables, replace_process
from muster.run import Run
from muster.worker.same_path import at_laptop_path, with_real_paths
from muster.worker.setup import set_up_job
from muster.worker.supervise import Command, execute

# The options in sbatch(1) that never take the next argument as their value.
SHORT_FLAGS = "HhIOQsVvW"
LONG_FLAGS = """consolidate-segments contiguous exclusive get-user-env help hold ignore-pbs immediate nice no-kill
no-requeue oom-kill-step overcommit oversubscribe parsable propagate quiet reboot requeue resv-ports spread-job
spread-segments stepmgr test-only usage use-min-nodes verbose version wait x11"""
# With these, sbatch needs no script.
INFORMATIONAL = {"-h", "-V", "--help", "--usage", "--version"}
# Slurm's variables that describe the parent's allocation. A child's srun would take them for its own options.
PARENT_VARIABLES = r"SLURM_(JOB_?ID|JOB_|ARRAY_|MEM_PER|CPUS_|CPU_BIND|GPUS|N?TASKS|NPROCS|NNODES|NODE|TRES_|STEP)"


class Submission(NamedTuple):
    options: List[str]
    wrapped: Optional[str]
    # The script and its arguments.
    operands: List[str]


def parse_arguments(arguments: List[str]) -> Submission:
    options, wrapped, rest = [], None, list(arguments)
    while rest and (rest[0].startswith("-") or rest[0] == ":"):
        option = rest.pop(0)
        if option == "--":
            break
        value = [rest.pop(0)] if rest and _takes_next_argument(option) else []
        if option.partition("=")[0] == "--wrap":
            wrapped = value[0] if value else option.partition("=")[2]
        else:
            options += [option, *value]
    return Submission(options, wrapped, rest)


def _takes_next_argument(option: str) -> bool:
    if option.startswith("--"):
        # Long options can be abbreviated.
        return "=" not in option and not any(flag.startswith(option[2:]) for flag in LONG_FLAGS.split())
    return re.fullmatch(f"-[{SHORT_FLAGS}]*[^{SHORT_FLAGS}k]", option) is not None


def submit_child(run: Run, sbatch: str, arguments: List[str]) -> int:
    if "canceled" in os.listdir(run.folder):
        raise Failure("sbatch: error: this run has been canceled")
    submission = parse_arguments(arguments)
    if not INFORMATIONAL.intersection(submission.options):
        options = _leave_laptop_path(run, submission.options)
        arguments = _insert_setup(run, submission._replace(options=options)) or arguments
    # With --wait, the ID comes long before the end.
    with subprocess.Popen([sbatch, *arguments], env=_child_variables(), stdout=subprocess.PIPE) as child:
        for line in child.stdout or ():
            job, _ = parse_submission(os.fsdecode(line))
            if job:
                run.write("children/" + job)
            os.write(1, line)
    return child.returncode


def _leave_laptop_path(run: Run, arguments: List[str]) -> List[str]:
    """Slurm opens logs and changes to the current folder outside the namespace. Returns the arguments for it."""
    if run.is_at_laptop_path:
        os.environ["PWD"] = with_real_paths(run, os.getcwd(), run.files)
        os.chdir(os.environ["PWD"])
    return [with_real_paths(run, argument, run.files) for argument in arguments]


def start_step(run: Run, srun: str, *arguments: str) -> int:
    """Stands in for an `srun` that no script has shown. Its steps get the same files, but at their real path."""
    if not run.settings.is_path_optional and not INFORMATIONAL.intersection(arguments[:1]):
        raise Failure(f"srun: error: a step would lack {run.settings.laptop_path}. Run the job with --no-same-path.")
    return replace_process([srun, *_leave_laptop_path(run, list(arguments))], os.environ)


def _insert_setup(run: Run, submission: Submission) -> Optional[List[str]]:
    """Returns the arguments that submit a launcher with the script's directives. None if sbatch should complain."""
    options, wrapped, operands = submission
    # Slurm names a job after its script, or else as here.
    if wrapped is not None:
        name, script = "wrap", f"#!/bin/sh\n{wrapped}\n"
    elif operands:
        name, script = os.path.basename(operands[0]), read_text(Path(operands[0]))
    else:
        name, script = "sbatch", os.fsdecode(sys.stdin.buffer.read())
    if not script or (wrapped is not None and operands):
        return None
    folder = run.folder / "staging" / ("child-" + os.urandom(6).hex())
    original, launcher = folder / "slurm_script", folder / "launcher" / name
    write_file(original, script, 0o700)
    if not script.startswith("#!") or "\r\n" in script:
        return [*options, str(original)]
    lines = with_real_paths(run, script, run.files).split("\n")[1:]
    directives = takewhile(lambda line: re.match(r"\s*(#|$)", line), lines)
    start = " ".join(shlex.quote(part) for part in [*run.command_for("child"), str(original)])
    write_file(launcher, "\n".join(["#!/bin/bash", *directives, f'exec {start} "$@"\n']))
    return [*options, str(launcher), *operands[1:]]


def _child_variables() -> Variables:
    env = {name: value for name, value in os.environ.items() if not re.match(PARENT_VARIABLES, name)}
    if env.pop("MUSTER_DEFAULT_THREADS", "") == env.get("OMP_NUM_THREADS"):
        del env["OMP_NUM_THREADS"]
    return env


def run_child(run: Run, *command: str) -> int:
    # The parent may have changed its variables on purpose. With --export=NONE, they are set again.
    has_inherited = "MUSTER_RUN" in os.environ
    os.environ["MUSTER_RUN"] = str(run.folder)
    prepared = set_up_job(run, fails_run=False)
    child = Command(list(command), {**limit_threads(), **(os.environ if has_inherited else prepared.env)}, Path.cwd())
    return execute(at_laptop_path(run, child, run.files) if run.is_at_laptop_path else child, {})
