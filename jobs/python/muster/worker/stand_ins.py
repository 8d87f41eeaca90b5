"""The commands that Muster puts on a job's PATH.

Those in `first` make `uv run` and its like use the installed environment, instead of building another one. Those in
`last` install a tool that the worker lacks, on first use.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import List, Optional

from muster.errors import Failure
from muster.files import copy_entry, real_path, write_link
from muster.programs import replace_process, say
from muster.run import Run
from muster.software.plan import Plan, read_plan
from muster.worker.children import submit_child
from muster.worker.git import run_git
from muster.worker.setup import open_tools

CONDAS = ("conda", "mamba", "micromamba")
REDUNDANT = "uv sync|(pixi|poetry|pipenv) (install|sync)|(conda|mamba|micromamba) (activate|deactivate|init|shell.*)"


def run_stand_in(run: Run, position: str, name: str, *rest: str) -> int:
    arguments, plan = list(rest), read_plan(run)
    if position == "last":
        return replace_process([_install(run, name), *arguments], os.environ)
    if name == "git":
        return run_git(run, _find_real(name) or _install(run, name), arguments)
    action = " ".join([name, *arguments[:1]])
    if re.fullmatch(REDUNDANT, action):
        if arguments[0] == "activate" and len(arguments) > 1:
            _check_name(plan, arguments[-1])
        say(f'Skipping "{action}": the software of {plan.source} is already active.')
        return 0
    if name in CONDAS and arguments == ["info", "--base"]:
        os.write(1, os.fsencode(f"{run.software}/venv\n"))
        return 0
    if action == "pixi run":
        return _run_pixi_task(run, plan, arguments[1:])
    command = _find_command(plan, name, arguments[1:]) if arguments[:1] == ["run"] else None
    if command:
        return replace_process(command, os.environ)
    program = _install(run, name) if name in ("uv", "pixi") else _find_real(name)
    if program is None:
        say(f"{name}: command not found")
        return 127
    if name == "sbatch":
        return submit_child(run, program, arguments)
    return replace_process([program, *arguments], os.environ)


def _install(run: Run, name: str) -> str:
    return str(open_tools(run, dict(os.environ)).program(name))


def _find_real(name: str) -> Optional[str]:
    folders = [folder for folder in os.get_exec_path() if not folder.endswith("/software/first")]
    return shutil.which(name, path=":".join(folders))


def _check_name(plan: Plan, name: str) -> None:
    if plan.conda_name and os.path.basename(name.rstrip("/")) not in (plan.conda_name, "venv"):
        raise Failure(f'muster: this job has the conda environment "{plan.conda_name}", and cannot switch to "{name}".')


def _find_command(plan: Plan, name: str, arguments: List[str]) -> Optional[List[str]]:
    """Returns what `NAME run` would start. None if the tool itself has to run it."""
    if name in ("poetry", "pipenv"):
        return arguments
    if name in CONDAS:
        while arguments and arguments[0].startswith("-"):
            option, _, value = arguments.pop(0).partition("=")
            if option == "--cwd":
                os.chdir(value or arguments.pop(0))
            elif option in ("-n", "--name", "-p", "--prefix"):
                _check_name(plan, value or arguments.pop(0))
        return arguments
    if name != "uv":
        return None
    prefix, root = os.environ["CONDA_PREFIX"], Path(os.environ["MUSTER_PROJECT"])
    os.environ.update(UV_PROJECT_ENVIRONMENT=prefix, UV_PYTHON=f"{prefix}/bin/python")
    if (root / plan.root / "pyproject.toml").exists():
        os.environ["UV_NO_SYNC"] = "1"
    # For a script with inline metadata, uv would ignore these variables.
    for at, argument in enumerate(arguments):
        if plan.is_script and str(real_path(Path(argument))).endswith("/" + plan.source):
            return ["python", *arguments[at:]]
    return None


def _run_pixi_task(run: Run, plan: Plan, arguments: List[str]) -> int:
    """The manifest has only the tasks. They run below the link "folder", and find the environment as usual."""
    pixi = _install(run, "pixi")
    root = Path(os.environ["MUSTER_PROJECT"], plan.root)
    with tempfile.TemporaryDirectory(prefix="tasks.", dir=os.environ["MUSTER_CACHE"]) as folder:
        write_link(Path(folder, ".pixi/envs", plan.environment), os.environ["CONDA_PREFIX"])
        write_link(Path(folder, "folder"), root)
        copy_entry(run.software / "tasks.toml", Path(folder, "pixi.toml"))
        command = [pixi, "run", "--as-is", "--manifest-path", folder + "/pixi.toml", *arguments]
        code = subprocess.call(command, env={**os.environ, "MUSTER_PIXI_ROOT": str(root)})
    return code if code >= 0 else 128 - code
