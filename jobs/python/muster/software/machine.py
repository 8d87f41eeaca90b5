"""What a machine has without Muster: the variables of its user's interactive shell, and its Pythons."""

import glob
import os
import re
import shlex
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import List, Set

from muster.files import read_text, write_file
from muster.programs import HOST, Variables, parse_variables, query
from muster.run import Run
from muster.software.plan import Plan

SHELL_TIMEOUT_SECONDS = 30
# These describe the shell itself.
OF_SHELL = ("_", "PS1", "PWD", "OLDPWD", "SHLVL")
# Where images for GPUs, conda's installers and people keep environments.
USUAL_PREFIXES = """/opt/* /opt/*/envs/* /venv /venv/* /workspace/* ~/* ~/.venv ~/*/.venv ~/*/venv ~/*/envs/*
~/.conda/envs/* ~/venvs/* ~/.venvs/* ~/.virtualenvs/* ~/.pyenv/versions/*"""
LIST_SITES = "import sys; print('\\n'.join(path for path in sys.path if path.endswith('-packages')))"
MAX_NAMED = 6


def read_shell_variables(env: Variables) -> Variables:
    """Returns `env` as ~/.bashrc changes it. Most of those files stop early unless the shell is interactive."""
    if not os.path.exists(Path.home() / ".bashrc"):
        return dict(env)
    import tempfile

    with tempfile.NamedTemporaryFile() as file:
        # If ~/.bashrc replaces bash with another shell, that reads the command from its input.
        command, null = f"exec /usr/bin/env -0 >{shlex.quote(file.name)}\n", subprocess.DEVNULL
        # In a session of its own, it cannot take over the job's terminal.
        with subprocess.Popen(
            ["/bin/bash", "-ic", command],
            env=env,
            stdin=subprocess.PIPE,
            stdout=null,
            stderr=null,
            start_new_session=True,
        ) as shell:
            try:
                shell.communicate(os.fsencode(command), SHELL_TIMEOUT_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
        found = parse_variables(read_text(Path(file.name)))
    return {**env, **{name: value for name, value in found.items() if name not in OF_SHELL}}


def list_shell_folders(store: Path) -> List[str]:
    """Returns the folders that ~/.bashrc adds to the PATH, such as CUDA's. A shell is slow, so they are remembered."""
    settings, record = Path.home() / ".bashrc", store / ".shell-path"
    stamp = str(settings.stat().st_mtime_ns) if os.path.exists(settings) else ""
    recorded, _, path = read_text(record).partition("\n")
    if recorded != stamp:
        path = read_shell_variables({"HOME": str(Path.home()), "PATH": "/usr/bin:/bin"})["PATH"]
        with suppress(OSError):
            write_file(record, f"{stamp}\n{path}")
    folders = [folder for folder in path.split(":") if folder not in ("/usr/bin", "/bin")]
    return [folder for folder in [*folders, "/usr/local/cuda/bin"] if os.path.isabs(folder) and os.path.isdir(folder)]


def advise_own_software(run: Run, plan: Plan) -> str:
    """Returns the step that runs the job with the environment of this machine that has most of her packages."""
    lines = read_text(run.software / "probe.txt").splitlines()
    specs = [spec for attempt in plan.conda_attempts for spec in attempt["specs"]]
    names = [*(one["name"] for one in plan.packages), *lines, *specs]
    wanted = {_normalize(name) for name in names if re.match(r"\w", name)}.difference(["python", "pip"])
    env = read_shell_variables(dict(os.environ)) if run.settings.batch == "plain" else dict(os.environ)
    python = shutil.which("python3", path=env.get("PATH")) or "/usr/bin/python3"
    default = Path(python).parent.parent
    installed = {default: _list_installed(query([python, "-c", LIST_SITES], env).splitlines(), default)}
    for prefix in _list_prefixes():
        sites = glob.glob(glob.escape(str(prefix)) + "/lib/*/site-packages")
        installed.setdefault(prefix, _list_installed(sites, prefix))
    best = max(installed, key=lambda prefix: (len(wanted & installed[prefix]), prefix == default))
    choice = "none" if best == default and not plan.names_environment else shlex.quote(f"{plan.host}:{best}")
    lacking = sorted(wanted - installed[best])
    more = f" and {len(lacking) - MAX_NAMED} more" if len(lacking) > MAX_NAMED else ""
    state = f"lacks {', '.join(lacking[:MAX_NAMED])}{more}" if lacking else "has all of your packages, in some version"
    advice = f"To use the software that {plan.host or HOST} has, now and later, add: --software {choice}"
    return advice + (f"\n        Its Python in {best} {state}." if wanted else "")


def _list_prefixes() -> List[Path]:
    paths = read_text(Path.home() / ".conda/environments.txt").splitlines()
    for pattern in USUAL_PREFIXES.split():
        paths += sorted(glob.glob(os.path.expanduser(pattern)))
    return [Path(path) for path in paths if os.path.isabs(path) and os.access(f"{path}/bin/python", os.X_OK)]


def _list_installed(sites: List[str], prefix: Path) -> Set[str]:
    records = [path for site in sites for path in glob.glob(glob.escape(site) + "/*-info")]
    of_conda = glob.glob(glob.escape(str(prefix)) + "/conda-meta/*.json")
    names = [re.split(r"-|\.egg-info", os.path.basename(path))[0] for path in records]
    return set(map(_normalize, names + [os.path.basename(path).rsplit("-", 2)[0] for path in of_conda]))


def _normalize(requirement: str) -> str:
    name = re.sub("[-_.]+", "-", re.split(r"[^\w.-]", requirement.rpartition("::")[2])[0]).lower()
    return "torch" if name == "pytorch" else name
