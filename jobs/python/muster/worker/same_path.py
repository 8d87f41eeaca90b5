"""Shows a project at the path that it has on the laptop, in the command's own mount namespace."""

import os
import re
import shlex
import shutil
import stat
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, List, Tuple

from muster.covers import cover
from muster.errors import Failure
from muster.files import is_below, list_folder, read_json, real_path, write_file
from muster.programs import HOST, Variables, query
from muster.run import Run
from muster.worker import kernel
from muster.worker.supervise import Command, fork

MAX_MESSAGE_BYTES = 2000

# A source and its target.
Mount = Tuple[Path, Path]


def at_laptop_path(run: Run, command: Command, project: Path) -> Command:
    """Makes a command for `project`, which is the run's copy or a task's, start at the laptop's path instead."""
    laptop = run.settings.laptop_path

    def translate(path: str) -> str:
        return laptop + path[len(str(project)) :] if is_below(path, project) else path

    def enter() -> Path:
        _mount_project(run, project, command.env)
        return Path(translate(str(command.folder)))

    env: Variables = dict(command.env)
    for name in {"PWD", "MUSTER_PROJECT", "SLURM_SUBMIT_DIR", "PYTHONPATH"}.intersection(env):
        env[name] = ":".join(map(translate, env[name].split(":")))
    return command._replace(env=env, enter=enter)


def with_real_paths(run: Run, text: str, project: Path) -> str:
    """Replaces the laptop's path, which means nothing outside the namespace, by that of `project`."""
    if not run.is_at_laptop_path:
        return text
    return re.sub(rf"(?<![\w./][\w.]){re.escape(run.settings.laptop_path)}(?![\w.-])", lambda _: str(project), text)


def can_mount() -> bool:
    """Whether this machine lets the user have a mount namespace."""
    return not _try_in_child(kernel.enter_mount_namespace)


def choose_path(run: Run) -> None:
    """Tries the mounts before the job installs or runs anything. Raises Failure if it cannot do without them."""
    settings = run.settings
    problem = _try_in_child(lambda: _mount_project(run, run.files, {}))
    if problem and settings.is_path_optional:
        run.write("other-path", problem)
        return
    if problem:
        raise Failure(
            f"{HOST} cannot run this job at {settings.laptop_path}: {problem}.\n"
            "  next: To run it at another path, add --no-same-path."
        )
    # The first CUDA program after a boot loads this driver with a setuid helper, which a user namespace disables.
    if settings.requests_gpus and not os.path.exists("/dev/nvidia-uvm"):
        query(["nvidia-modprobe", "-u", "-c=0"])
    srun = shutil.which("srun") if settings.batch == "slurm" else None
    if srun and not run.has("software/first/srun"):
        start = " ".join(shlex.quote(part) for part in [*run.command_for("step"), srun])
        write_file(run.software / "first/srun", f'#!/bin/bash\nexec {start} "$@"\n', 0o700)


def _try_in_child(attempt: Callable[[], None]) -> str:
    """Returns the problem, or the empty string."""
    reader, writer = os.pipe()

    def probe() -> int:
        try:
            attempt()
        except OSError as error:
            message = f"it does not let users mount folders in a user namespace ({error.strerror})"
            os.write(writer, os.fsencode(message))
        except Failure as failure:
            os.write(writer, os.fsencode(str(failure))[:MAX_MESSAGE_BYTES])
        return 0

    child = fork(probe, blocked=())
    os.close(writer)
    with open(reader, "rb") as pipe:
        problem = os.fsdecode(pipe.read())
    return problem if os.waitpid(child, 0)[1] == 0 else "the attempt was killed"


def _mount_project(run: Run, project: Path, env: Variables) -> None:
    needed = [real_path(Path.home()), run.store, real_path(run.folder / "cache"), project]
    # All are planned first, because each mount changes what the next would find.
    mounts = _plan_view(run, project, needed)
    missing: Dict[Path, Dict[Path, Path]] = {}
    for at, (source, target) in enumerate(mounts):
        if not os.path.exists(target) and not any(is_below(target, outer) for _, outer in mounts[:at]):
            missing.setdefault(next(filter(os.path.isdir, target.parents)), {})[target] = source
    # An environment that the job uses may lie in a folder that its copy hides, as on the user's own computer.
    own = read_json(run.software / "plan.json", {}).get("existing") or {}
    environments = [Path(own["project"], folder) for folder in own.get("folders", [])]
    environments += [real_path(Path(env[name])) for name in ("VIRTUAL_ENV", "CONDA_PREFIX") if env.get(name)]
    mounts[:0] = [
        (folder, source / folder.relative_to(target))
        for folder in dict.fromkeys(environments)
        for source, target in mounts
        if is_below(folder, target) and os.path.isdir(folder)
    ]
    kernel.enter_mount_namespace()
    for parent in sorted(missing):
        cover(run, parent, missing[parent], needed)
    for source, target in mounts:
        kernel.bind(source, target)


def _plan_view(run: Run, project: Path, needed: List[Path]) -> List[Mount]:
    """Lists the mounts of the project and of the outside paths, outermost first. Raises Failure."""
    settings, home = run.settings, real_path(Path.home())
    laptop = Path(settings.laptop_path)
    # On a cluster, her path is not worth results that would stay in `..` without being named.
    is_exposed = not _is_vacant(laptop.parent, needed) and not is_below(real_path(laptop.parent), home)
    if settings.is_path_optional and settings.batch != "plain" and is_exposed:
        raise Failure(f"{laptop.parent} exists there")
    outside = {Path(os.path.normpath(project / name)): Path(path) for name, path in settings.outside_paths.items()}
    mounts: List[Mount] = []
    for source, target in [(project, laptop), *outside.items()]:
        levels = len(Path(settings.project_path).parts) if source == project else 0
        mounts += plan_mounts(source, target, min(levels, len(target.parts) - 1), needed, list(outside))
        if settings.laptop_home and is_below(target, settings.laptop_home):
            inner = target.relative_to(settings.laptop_home)
            mounts += plan_mounts(source, home / inner, min(levels, len(inner.parts)), needed, list(outside))
    distinct: List[Mount] = []
    for source, target in sorted(mounts, key=lambda mount: mount[1]):
        # A needless mount would keep the job from renaming files across it.
        shown = [outer / target.relative_to(point) for outer, point in distinct if is_below(target, point)]
        if shown[-1:] != [source]:
            distinct.append((source, target))
    return distinct


def plan_mounts(project: Path, target: Path, levels: int, needed: List[Path], whole: List[Path]) -> List[Mount]:
    """Returns the mounts that put a project at `target`, with the `levels` folders around it.

    Those are mounted whole where that hides nothing of this machine's, so that what a job writes there comes back.
    The paths in `whole` always are. Raises Failure rather than hide a `needed` path.
    """

    def merge(source: Path, point: Path) -> List[Mount]:
        is_unit = source in whole or source.name == ".git" or not source.is_dir() or (source / "bin/activate").exists()
        if is_unit or _is_vacant(point, needed):
            return [(source, point)]
        return [mount for entry in list_folder(source) for mount in merge(entry, point / entry.name)]

    mounts = [(project, target)]
    for source, point in list(zip([project, *project.parents], [target, *target.parents]))[:levels]:
        if _is_vacant(point.parent, needed):
            mounts.append((source.parent, point.parent))
            continue
        for entry in list_folder(source.parent):
            mounts += merge(entry, point.parent / entry.name) if entry != source and entry.exists() else []
    for _, point in mounts:
        hidden = [path for path in needed if is_below(path, real_path(point))]
        if hidden:
            raise Failure(f"that would hide {hidden[0]}")
    return [(source, real_path(point)) for source, point in mounts]


def _is_vacant(folder: Path, needed: List[Path]) -> bool:
    """Whether a folder is missing, empty or closed to the user. An empty /tmp is in use."""
    if any(is_below(path, real_path(folder)) for path in needed):
        return False
    if not os.access(folder, os.X_OK):
        return True
    with suppress(OSError):
        return not os.listdir(folder) and not folder.stat().st_mode & stat.S_ISVTX
    return False
