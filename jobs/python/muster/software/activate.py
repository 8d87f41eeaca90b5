"""Gives a job its software. Every job runs this, so installers are imported only when they are needed."""

import os
from pathlib import Path
from typing import List, Optional

from muster.files import read_text
from muster.programs import ARCHITECTURE, Variables
from muster.software.gpu import find_gpu
from muster.software.machine import list_shell_folders, read_shell_variables
from muster.software.mirrors import mirror_variables
from muster.software.prefix import activate_prefix, source_scripts
from muster.software.tools import Tools


def activate_software(tools: Tools, root: Path, env: Variables, given: Variables) -> List[str]:
    """Installs what is missing, and activates it in `env`. Returns what must precede the command.

    `root` is the project, and `given` has the variables of --env and --secret.
    """
    plan, software = tools.plan, tools.run.software
    env.update(mirror_variables(tools.mirrors, env), MUSTER_CACHE=str(tools.cache.root), MUSTER_PROJECT=str(root))
    env.setdefault("PATH", "/usr/local/bin:/usr/bin:/bin")
    if plan.image:
        from muster.software.image import use_image

        return use_image(tools, root, env, given)

    is_plain = tools.run.settings.batch == "plain"
    if plan.uses_machine and is_plain:
        env.update(read_shell_variables(env))
    if plan.existing:
        from muster.software.existing import enter_existing

        prefix = enter_existing(plan.existing, root, env)
    else:
        prefix = _ensure_environment(tools, root) if plan.key else None
    if not (software / "ready").exists():
        from muster.software.run_software import prepare_run

        tools.cache.once(software / "lock", software / "ready", lambda: prepare_run(tools, prefix, root, env))
    if plan.existing:
        _finish_existing(tools, prefix, env)
        return []
    if plan.is_notebook:
        from muster.software.jupyter import add_jupyter

        prefix = add_jupyter(tools, prefix, env)
    _enter(tools, prefix, root, env)
    env["PATH"] = f"{software}/first:{env['PATH']}:{software}/last"
    if is_plain:
        env["PATH"] = ":".join([env["PATH"], *list_shell_folders(tools.run.store)])
    if prefix is not None:
        env["MUSTER_PATH"] = f"{software}/first:{software}/python/bin:{prefix}/bin"
        if tools.run.settings.command:
            _keep_first(tools, env)
    if plan.python_path:
        env["PYTHONPATH"] = ":".join(os.path.normpath(root / path) for path in plan.python_path)
    return []


def _finish_existing(tools: Tools, prefix: Optional[Path], env: Variables) -> None:
    """Nothing keeps this software first, so the job's scripts select their Python as they do outside of a job."""
    software = tools.run.software
    if (software / "python/pyvenv.cfg").exists():
        prefix = software / "python"
        env["PATH"] = f"{prefix}/bin:{env['PATH']}"
    if tools.plan.is_notebook:
        from muster.software.jupyter import add_jupyter

        add_jupyter(tools, prefix, env)
    for name in tools.plan.commands:
        env.pop(f"BASH_FUNC_{name}%%", None)
    env["PATH"] = f"{software}/first:{env['PATH']}:{software}/last"
    if read_text(software / "variables.sh"):
        source_scripts([software / "variables.sh"], env)


def _keep_first(tools: Tools, env: Variables) -> None:
    """Makes every bash of the job read keep-first.sh, which reads the site's own BASH_ENV first."""
    hook = tools.run.folder / "program/shell/keep-first.sh"
    if not env.get("BASH_ENV", "").endswith(hook.name):
        env["MUSTER_SITE_BASH_ENV"] = env.get("BASH_ENV", "")
    env["BASH_ENV"] = str(hook)
    # Where sh is bash, it reads no BASH_ENV, but inherits the wrapped function.
    if "BASH_FUNC_module%%" in env:
        source_scripts([hook], env)


def _ensure_environment(tools: Tools, root: Path) -> Path:
    tools.assume_gpu(find_gpu(tools.run, tools.env) if tools.plan.has_gpus else None)

    def build(prefix: Path) -> None:
        from muster.software.build import build_environment

        build_environment(tools, prefix, root)
        tools.has_installed = True

    return tools.cache.ensure(f"env-{tools.plan.key}-{ARCHITECTURE}" + (tools.gpu.suffix if tools.gpu else ""), build)


def _enter(tools: Tools, prefix: Optional[Path], root: Path, env: Variables) -> None:
    if prefix is None:
        return
    software = tools.run.software
    # A site's modules would put their own packages before the user's, and its shell functions before the stand-ins.
    functions = [f"BASH_FUNC_{name}%%" for name in tools.plan.commands]
    for name in ["PYTHONHOME", "PYTHONPATH", "PYTHONNOUSERSITE", "VIRTUAL_ENV", "R_LIBS", *functions]:
        env.pop(name, None)
    env.update(PYTHONUSERBASE=f"{software}/python", R_LIBS_USER=f"{software}/R")
    activate_prefix(prefix, env)
    env["PATH"] = f"{software}/python/bin:{env['PATH']}"
    if tools.plan.conda_name:
        env["CONDA_DEFAULT_ENV"] = tools.plan.conda_name
    # Conda's PMIx has no MUNGE plugin. Under srun, every rank would warn about that.
    if (prefix / "lib/libpmix.so").exists():
        env.setdefault("PMIX_MCA_psec", "^munge")
    # Conda's MPI wrappers call conda's compilers, which few environments list.
    if (prefix / "bin/mpicc").exists():
        for variable, compiler in (("CC", "cc"), ("CXX", "c++"), ("FC", "gfortran")):
            if not (prefix / f"bin/{ARCHITECTURE}-conda-linux-gnu-{compiler}").exists():
                env["OMPI_" + variable] = env["MPICH_" + variable] = compiler
    if read_text(software / "variables.sh"):
        source_scripts([software / "variables.sh"], env, root)
