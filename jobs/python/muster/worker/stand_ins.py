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
from typing import List, Optional, Tuple

from muster.errors import Failure
from muster.files import copy_entry, real_path, write_file, write_link
from muster.programs import replace_process, say
from muster.run import Run
from muster.software.plan import Plan, read_plan
from muster.worker.children import submit_child
from muster.worker.setup import open_tools

CONDAS = ("conda", "mamba", "micromamba")
REDUNDANT = "uv sync|(pixi|poetry|pipenv|pdm) (install|sync)|(conda|(micro)?mamba) (activate|deactivate|init|shell.*)"
UV_OPTION_WITH_VALUE = r"-[pw]|--((no-|only-)?(extra|group)|package|project|python|with(-\w+)?|env-file|index)"


def run_stand_in(run: Run, position: str, name: str, *rest: str) -> int:
    arguments, plan = list(rest), read_plan(run)
    if position == "last":
        return replace_process([_install(run, name), *arguments], os.environ)
    action = " ".join([name, *arguments[:1]])
    if re.fullmatch(REDUNDANT, action):
        if arguments[0] == "activate" and len(arguments) > 1:
            _check_name(plan, arguments[-1])
        return 0
    if name in CONDAS and arguments == ["info", "--base"]:
        os.write(1, os.fsencode(f"{run.software}/venv\n"))
        return 0
    if action == "pixi run":
        return _run_pixi_task(run, plan, arguments[1:])
    command = _find_command(run, plan, name, arguments[1:]) if arguments[:1] == ["run"] else None
    if command:
        return replace_process(command, os.environ)
    is_pinned = name in ("uv", "pixi")
    program = _find_real(name) if plan.existing or not is_pinned else None
    program = program or (_install(run, name) if is_pinned else None)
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
    if name == "uv":
        folders = [folder for folder in folders if not folder.endswith("/software/last")]
    return shutil.which(name, path=":".join(folders))


def _check_name(plan: Plan, name: str) -> None:
    if plan.conda_name and os.path.basename(name.rstrip("/")) not in (plan.conda_name, "venv"):
        raise Failure(f'muster: this job has the conda environment "{plan.conda_name}", and cannot switch to "{name}".')


def _find_command(run: Run, plan: Plan, name: str, arguments: List[str]) -> Optional[List[str]]:
    """Returns what `NAME run` would start. None if the tool itself has to run it."""
    if name in ("poetry", "pipenv"):
        return arguments
    if name == "pdm":
        return _start_directly(arguments) if arguments and (_find_real(arguments[0]) or ".py" in arguments[0]) else None
    if name in CONDAS:
        while arguments and arguments[0].startswith("-"):
            option, _, value = arguments.pop(0).partition("=")
            if option == "--cwd":
                os.chdir(value or arguments.pop(0))
            elif option in ("-n", "--name", "-p", "--prefix"):
                _check_name(plan, value or arguments.pop(0))
        return arguments
    return _find_uv_command(run, plan, arguments) if name == "uv" else None


def _find_uv_command(run: Run, plan: Plan, arguments: List[str]) -> Optional[List[str]]:
    options, command = _split_uv_options(arguments)
    needs_uv = any(re.match("-w|--with|--env-file", option) for option in options)
    if plan.existing and not needs_uv:
        return _start_directly(["-m", *command] if {"-m", "--module"}.intersection(options) else command)
    if plan.existing:
        # As a project's environment, uv could change or replace it.
        uv = _find_real("uv") or _install(run, "uv")
        return [uv, "run", "--no-project", "--python", _find_real("python3") or "python3", *arguments]
    if needs_uv:
        _keep_run_packages(run)
    prefix, root = os.environ["CONDA_PREFIX"], Path(os.environ["MUSTER_PROJECT"])
    os.environ.update(UV_PROJECT_ENVIRONMENT=prefix, UV_PYTHON=f"{prefix}/bin/python")
    if any((folder / "pyproject.toml").exists() for folder in [root / plan.root, Path.cwd(), *Path.cwd().parents]):
        os.environ["UV_NO_SYNC"] = "1"
    # For a script with inline metadata, uv would ignore these variables.
    for at, argument in enumerate(arguments):
        if plan.is_script and str(real_path(Path(argument))).endswith("/" + plan.source):
            return ["python", *arguments[at:]]
    return None


def _split_uv_options(arguments: List[str]) -> Tuple[List[str], List[str]]:
    count = 0
    while count < len(arguments) and arguments[count].startswith("-") and "--" not in arguments[:count]:
        count += 2 if re.fullmatch(UV_OPTION_WITH_VALUE, arguments[count]) else 1
    return arguments[:count], arguments[count:]


def _start_directly(command: List[str]) -> List[str]:
    return ["python", *command] if not command or command[0] == "-m" or command[0].endswith(".py") else command


def _keep_run_packages(run: Run) -> None:
    """`uv run --with` starts a virtual environment, which would ignore the project's own packages in PYTHONUSERBASE."""
    folder = run.software / "with"
    write_file(folder / "sitecustomize.py", "import site\nsite.addsitedir(site.getusersitepackages())\n")
    os.environ["PYTHONPATH"] = ":".join(filter(None, [os.environ.get("PYTHONPATH"), str(folder)]))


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
