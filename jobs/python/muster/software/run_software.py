"""The software that belongs to one run: its stand-ins, the project's own packages, and its `.venv`."""

import os
import re
import shlex
import shutil
from contextlib import suppress
from pathlib import Path
from typing import List, Optional

from muster.errors import ProgramFailure
from muster.files import (
    copy_entry,
    draft_of,
    is_below,
    list_folder,
    read_json,
    real_path,
    remove,
    write_file,
    write_json,
    write_link,
)
from muster.manifest import generating_input
from muster.programs import Argument, Variables, query, say
from muster.software.existing import redirect_editables, write_launcher
from muster.software.explain import abridge, raise_if_fatal
from muster.software.pip import Pip
from muster.software.prefix import python_version
from muster.software.python_check import install_python_check
from muster.software.r_packages import list_sent_libraries
from muster.software.resolution import Resolution
from muster.software.tools import Tools

MAX_CHANGES = 8


def prepare_run(tools: Tools, prefix: Optional[Path], root: Path, env: Variables) -> None:
    run, plan = tools.run, tools.plan
    (run.software / "R").mkdir(exist_ok=True)
    _write_stand_ins(tools)
    if plan.existing:
        redirect_editables(plan.existing, root, env, run.software / "python")
    elif prefix is None:
        _compare_system_python(tools)
    else:
        _complete_installation(tools, prefix, root)
    if prefix is None:
        return
    aliases = [Path(os.path.normpath(root / alias)) for alias in plan.aliases if run.settings.project_path]
    if plan.platform or plan.existing or aliases or "conda" in plan.commands:
        # On the user's own computer, a link in the job's copy may lead to her real environment.
        own = [alias for alias in aliases if is_below(real_path(alias.parent), run.tree)]
        for folder in [run.software / "venv", *own]:
            _create_venv(tools, prefix, folder)
    if run.settings.command:
        _save_for_shells(tools)


def _complete_installation(tools: Tools, prefix: Path, root: Path) -> None:
    run, plan = tools.run, tools.plan
    resolution = Resolution(read_json(prefix / ".resolution"))
    _report_differences(tools, resolution)
    is_shell = not run.settings.command
    if is_shell and root.name != plan.project and not (root / plan.source).exists():
        if resolution.projects or plan.projects or plan.is_package:
            say(f"This folder is not {plan.project}, so the project's own packages are not installed.")
    else:
        _install_projects(Pip(tools, prefix, root), root, resolution.projects)
    if not is_shell:
        install_python_check(run, prefix)
    copy_entry(prefix / ".packages", run.folder / "packages.txt")


def _report_differences(tools: Tools, resolution: Resolution) -> None:
    """An installation reports all. Later runs repeat only that a package has another version than hers."""
    changes = [line.rstrip(".") for change in resolution.changes for line in change.splitlines()]
    has_other_versions = any(re.match(r"(?!python )\S+ \S+ instead of ", line) for line in changes)
    if changes and (tools.has_installed or has_other_versions):
        more = [f"and {len(changes) - MAX_CHANGES} more"] if len(changes) > MAX_CHANGES else []
        say(f"The job's software differs from {tools.plan.source}: {'; '.join(changes[:MAX_CHANGES] + more)}.")
    for note in resolution.notes if tools.has_installed else []:
        say(note)


def _write_stand_ins(tools: Tools) -> None:
    run, plan = tools.run, tools.plan
    commands = {
        "first": plan.commands + (["sbatch"] if shutil.which("sbatch") else []),
        "last": ["micromamba", "uv", "pixi"] + (["git"] if plan.has_repository else []),
    }
    for position, names in commands.items():
        for name in names:
            start = " ".join(shlex.quote(part) for part in [*run.command_for("stand-in"), position, name])
            write_file(run.software / position / name, f'#!/bin/bash\nexec {start} "$@"\n', 0o700)
    if "conda" in plan.commands:
        # For the older `source activate NAME`.
        write_file(run.software / "first/activate", 'conda activate "$@"\n', 0o700)
    # Debian and Ubuntu have only python3.
    python = shutil.which("python3")
    if python:
        write_link(run.software / "last/python", python)


def _compare_system_python(tools: Tools) -> None:
    expected = tools.plan.versions.get("python")
    actual = query(["python3", "--version"]).split()[-1:] if expected else []
    if expected and actual and actual[0].split(".")[:2] != expected.split(".")[:2]:
        say(
            f"warning: the job uses the worker's Python {actual[0]}. To get your {expected}, run: python3 -m venv .venv"
        )


def _install_projects(pip: Pip, root: Path, declared: List[str]) -> None:
    run, plan = pip.tools.run, pip.tools.plan
    target = run.software / "python"
    remove(target)
    for name, text in plan.run_files.items():
        path = target / name.replace("@SITE@", f"lib/python{python_version(pip.prefix)}/site-packages")
        write_file(path, _fill_in_paths(text, root, is_code=path.suffix != ".pth"), 0o700)
    built = [project for project in plan.projects if project["requirement"]]
    if not (declared or built or plan.is_package):
        return

    def install(*arguments: Argument) -> None:
        options: List[Argument] = ["--no-deps", "--no-cache-dir", "--prefix", target]
        try:
            pip.run("install", *options, "-r", run.software / "indexes.txt", *arguments)
        except ProgramFailure as failure:
            # Many projects import their dependencies in setup.py.
            if "No module named" not in failure.output:
                raise
            pip.run("install", *options, "--no-build-isolation", *arguments)

    with generating_input(run):
        for project in built:
            pip.variables = {"SETUPTOOLS_SCM_PRETEND_VERSION": project["version"]}
            install(*project["requirement"])
        if declared:
            write_file(run.software / "projects.txt", "\n".join(declared))
            install("-r", run.software / "projects.txt")
        try:
            if plan.is_package:
                install("-e", ".")
        except ProgramFailure as failure:
            # Many projects name a build system and are never built, so the command may work anyway.
            raise_if_fatal(failure)
            say("\n".join(abridge(failure.output).splitlines()[-12:]))
            say("Could not install the project itself. Continuing with its dependencies.")


def _fill_in_paths(text: str, root: Path, is_code: bool) -> str:
    """Replaces each @PATH:relative:PATH@. In code, it is inside a string literal."""

    def resolve(relative: str) -> str:
        path = os.path.normpath(root / relative)
        return re.sub(r"""['"\\]""", lambda match: f"\\u{ord(match[0]):04x}", path) if is_code else path

    return re.sub("@PATH:(.*?):PATH@", lambda match: resolve(match[1]), text)


def _create_venv(tools: Tools, prefix: Path, folder: Path) -> None:
    """Creates a view of the job's environment, for commands and scripts that name the user's own by its path."""
    remove(folder)
    (folder / "bin").mkdir(parents=True)
    programs = {
        path.name: path for base in (prefix, tools.run.software / "python") for path in list_folder(base / "bin")
    }
    for name, program in programs.items():
        # Through a link from another folder, the Python of a virtual environment would not find its packages.
        if tools.plan.existing and re.fullmatch(r"python[\d.]*t?", name):
            write_launcher(folder / "bin" / name, [program])
        else:
            (folder / "bin" / name).symlink_to(program)
    activation = [
        f"export VIRTUAL_ENV={shlex.quote(str(folder))}",
        'export PATH="$VIRTUAL_ENV/bin:$PATH"',
        "deactivate() { unset VIRTUAL_ENV; }",
        ". " + shlex.quote(f"{tools.run.folder}/program/shell/reactivate.sh"),
    ]
    write_file(folder / "bin/activate", "".join(line + "\n" for line in activation))
    for name in ("conda", "mamba", "micromamba"):
        write_file(folder / f"etc/profile.d/{name}.sh", "")
        if name in tools.plan.commands:
            write_link(folder / "bin" / name, tools.run.software / "first" / name)


def _save_for_shells(tools: Tools) -> None:
    """Keeps the plan beyond the run, for `source activate`."""
    run, plan = tools.run, tools.plan
    saved = run.store / f".saved-{plan.id}"
    if not saved.exists():
        draft = draft_of(saved)
        sent = ["packages", *(library.name for library in list_sent_libraries(run))]
        for name in ["program", "cache", *(f"software/{file}" for file in [*plan.files, *sent])]:
            if os.path.lexists(run.folder / name):
                copy_entry(run.folder / name, draft / name)
        write_json(draft / "software/plan.json", plan._replace(is_notebook=False)._asdict())
        write_json(draft / "settings.json", {"batch": run.settings.batch, "isManaged": run.settings.is_managed})
        with suppress(OSError):
            draft.rename(saved)
        remove(draft)
    write_link(run.store / f".plan-{plan.project}", saved.name)
    write_link(run.store / "activate", f"{saved.name}/program/shell/activate.sh")
