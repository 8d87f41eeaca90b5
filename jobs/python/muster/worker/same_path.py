"""--same-path: shows a project at the path that it has on the laptop, in the command's own mount namespace."""

import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import List, Tuple

from muster.errors import Failure
from muster.files import is_below, list_folder, real_path
from muster.programs import HOST, Variables
from muster.run import Run
from muster.worker import kernel
from muster.worker.supervise import Command, fork

MAX_MESSAGE_BYTES = 2000


def at_laptop_path(run: Run, command: Command, project: Path) -> Command:
    """Makes a command for `project`, which is the run's copy or a task's, start at the laptop's path instead."""
    laptop = run.settings.laptop_path

    def translate(path: str) -> str:
        return laptop + path[len(str(project)) :] if is_below(path, project) else path

    def enter() -> Path:
        _mount_project(run, project)
        return Path(laptop, run.settings.subfolder)

    env: Variables = dict(command.env)
    for name in {"PWD", "MUSTER_PROJECT", "SLURM_SUBMIT_DIR", "PYTHONPATH"}.intersection(env):
        env[name] = ":".join(map(translate, env[name].split(":")))
    return command._replace(env=env, enter=enter)


def require_laptop_path(run: Run) -> None:
    """Tries the mounts in a child, so that a job fails before it installs or runs anything. Raises Failure."""
    reader, writer = os.pipe()

    def probe() -> int:
        try:
            _mount_project(run, run.files)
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
    if os.waitpid(child, 0)[1] != 0 or problem:
        raise Failure(
            f"{HOST} cannot run this job at {run.settings.laptop_path}: {problem or 'the attempt was killed'}.\n"
            "  next: Add --no-same-path, and use relative paths. Or ask its administrator to allow user namespaces."
        )


def _mount_project(run: Run, project: Path) -> None:
    settings, home = run.settings, real_path(Path.home())
    needed = [home, run.store, real_path(run.folder / "cache"), project]
    targets = [Path(settings.laptop_path), *([home / settings.path_in_home] if settings.path_in_home else [])]
    levels = len(Path(settings.project_path).parts) - 1
    # All are planned first, because each mount changes what the next would find.
    mounts = [mount for target in dict.fromkeys(targets) for mount in plan_mounts(project, target, levels, needed)]
    kernel.enter_private_mounts()
    for source, target in mounts:
        try:
            target.mkdir(parents=True, exist_ok=True)
        except OSError:
            _create_in_namespace(target, run.folder / "mount-point", needed)
        kernel.mount(source, target, kernel.MS_BIND | kernel.MS_REC)


def plan_mounts(project: Path, target: Path, levels: int, needed: List[Path]) -> List[Tuple[Path, Path]]:
    """Returns the sources and targets that put a project at `target`, with the `levels` folders around it.

    Those are mounted whole where that hides nothing of this machine's, so that what a job writes there comes back.
    Raises Failure rather than hide a `needed` path, or leave out an input.
    """
    source = project
    while levels and source.parent.name == target.parent.name and _is_vacant(target.parent, needed):
        source, target, levels = source.parent, target.parent, levels - 1
    mounts = [(source, target)]
    for _ in range(levels):
        for entry in list_folder(source.parent):
            if not entry.is_dir():
                raise Failure(f"{target.parent} exists there, and the job's file {entry.name} cannot be added to it")
            if entry != source:
                mounts.append((entry, target.parent / entry.name))
        source, target = source.parent, target.parent
    for _, point in mounts:
        hidden = [path for path in needed if is_below(path, real_path(point))]
        if hidden:
            raise Failure(f"that would hide {hidden[0]}")
    return [(folder, real_path(point)) for folder, point in mounts]


def _is_vacant(folder: Path, needed: List[Path]) -> bool:
    """Whether a folder is missing or empty, as the mount point of an earlier job is. An empty /tmp is in use."""
    if any(is_below(path, real_path(folder)) for path in needed):
        return False
    if not os.path.lexists(folder):
        return True
    with suppress(OSError):
        return not os.listdir(folder) and not folder.stat().st_mode & stat.S_ISVTX
    return False


def _create_in_namespace(folder: Path, draft: Path, needed: List[Path]) -> None:
    """Creates a folder where the user cannot, as in /home, by replacing its parent with a tmpfs of the same entries."""
    parent = next(path for path in folder.parents if os.path.isdir(path))
    # The parent may be unreadable, or an automounter's.
    names = {path.relative_to(parent).parts[0] for path in needed if parent in path.parents}
    with suppress(PermissionError):
        names.update(os.listdir(parent))
    names.discard(folder.relative_to(parent).parts[0])
    draft.mkdir(exist_ok=True)
    kernel.mount("tmpfs", draft, 0, "tmpfs", b"mode=755")
    # One of the entries may contain the draft itself.
    kernel.mount("", draft, kernel.MS_UNBINDABLE)
    for name in names:
        with suppress(FileNotFoundError, PermissionError):
            _mirror(parent / name, draft / name)
    (draft / folder.relative_to(parent)).mkdir(parents=True)
    kernel.mount("", draft, kernel.MS_PRIVATE)
    # What a job wrote here would be lost without an error.
    kernel.mount("", draft, kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_RDONLY)
    if parent == Path("/"):
        kernel.replace_root(draft)
    else:
        kernel.mount(draft, parent, kernel.MS_MOVE)


def _mirror(source: Path, target: Path) -> None:
    if source.is_symlink():
        target.symlink_to(os.readlink(source))
        return
    if source.is_dir():
        target.mkdir()
    else:
        target.touch()
    kernel.mount(source, target, kernel.MS_BIND | kernel.MS_REC)
