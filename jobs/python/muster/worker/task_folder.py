"""A task's private view of the sweep's one input.

It is an overlay, with the changes on the worker's disk. Where users cannot mount overlays, or where srun would start
processes outside of one, a task gets copies of the small files and links to the rest.
"""

import os
import shutil
import signal
import stat
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, List, NamedTuple, Tuple

from muster.encoding import Json
from muster.files import copy_entry, list_folder, read_json, remove, set_writable, walk, write_json
from muster.locks import locked
from muster.run import Run, Task
from muster.worker import kernel
from muster.worker.setup import find_scratch
from muster.worker.supervise import fork

# Limits of what is copied for each task without an overlay.
MAX_COPIED_FILES = 500
MAX_COPIED_BYTES = 20_000_000

# Without `volatile`, the end of each task would flush the worker's whole disk. The paths are relative, because the
# options have no quoting.
OVERLAY_OPTIONS = b"lowerdir=lower,upperdir=changes,workdir=overlay,userxattr,volatile"
PROBE_TIMEOUT_SECONDS = 120
# Apptainer leaves the mount namespace. If nothing stayed in it, a relocated Apptainer could no longer find its files.
KEEP_NAMESPACE = '(tail -s 0.2 --pid=$$ -f /dev/null >/dev/null 2>&1 &); exec "$@"'

Stamp = Tuple[int, ...]


class TaskFolder(NamedTuple):
    # What is deleted after the task.
    work: Path
    # The run's tree, as the command sees it.
    tree: Path
    # Where the command's changes to the path `covered` of that are found, among the unchanged files in `stamps`.
    changes: Path
    covered: str
    stamps: Dict[str, Stamp]
    # What precedes the command, and what its process must call first.
    prefix: List[str]
    enter: Callable[[], None]


def stamp_of(stats: os.stat_result) -> Stamp:
    return (stats.st_ino, stats.st_size, stats.st_mtime_ns, stats.st_ctime_ns)


class TaskFolders:
    """Creates the folders of one runner's tasks."""

    def __init__(self, run: Run, has_container: bool) -> None:
        self._run = run
        self._tree = run.tree
        self._has_container = has_container
        self._shared = find_scratch(run) / "tasks" / run.name
        self._layout = read_json(self._shared / "layout") or _choose_layout(run, self._shared)

    def create(self, task: Task, name: str) -> TaskFolder:
        run, tree, layout = self._run, self._tree, self._layout
        settings = run.settings
        if layout["isOverlay"]:
            work = self._shared / name
            enter = _prepare_overlay(tree / settings.project_path, work)
            prefix = ["/bin/sh", "-c", KEEP_NAMESPACE, "sh"] if self._has_container else []
            return TaskFolder(work, tree, work / "changes", settings.project_path, {}, prefix, enter)

        work = (run.folder / "staging" if run.has("has-steps") else self._shared) / name
        for path in layout["copied"]:
            copy_entry(tree / path, work / path)
        # A task may well change its own input, as gzip does.
        own = os.path.normpath(os.path.join(settings.project_path, settings.subfolder, task.value))
        for path in layout["linked"]:
            if path == own:
                copy_entry(tree / path, work / path)
                set_writable(work / path, True)
            else:
                (work / path).symlink_to(tree / path)
        return TaskFolder(work, work, work, "", {path: stamp_of(stats) for path, stats in walk(work)}, [], lambda: None)


def list_deleted(folder: TaskFolder) -> List[str]:
    """Lists what a task has deleted from its view, relative to the run's tree."""
    if not folder.covered:
        return [path for path in folder.stamps if not os.path.lexists(folder.changes / path)]
    deleted = []
    for path, stats in walk(folder.changes):
        # An overlay records a deletion as a device, and marks a folder that was deleted and created again as opaque.
        if stat.S_ISCHR(stats.st_mode):
            deleted.append(path)
        elif stat.S_ISDIR(stats.st_mode) and _is_opaque(folder.changes / path):
            hidden = (f"{path}/{name}" for name, _ in walk(folder.tree / folder.covered / path))
            deleted += [name for name in hidden if not os.path.lexists(folder.changes / name)]
    return [f"{folder.covered}/{path}" for path in deleted]


def _is_opaque(folder: Path) -> bool:
    with suppress(OSError):
        return os.getxattr(folder, "user.overlay.opaque") == b"y"
    return False


def delete_task_folder(folder: TaskFolder) -> None:
    if folder.covered:
        # The kernel leaves this without any permissions, which would take `remove` three passes.
        with suppress(OSError):
            os.chmod(f"{folder.work}/overlay/work", 0o700)
    with suppress(OSError):
        remove(folder.work)


def _prepare_overlay(lower: Path, work: Path) -> Callable[[], None]:
    """Returns the function that covers `lower` for the process that calls it."""
    os.makedirs(work)
    os.mkdir(f"{work}/changes")
    os.mkdir(f"{work}/overlay")
    os.symlink(lower, f"{work}/lower")

    def enter() -> None:
        os.chdir(work)
        kernel.mount_private_overlay(b"lower/", OVERLAY_OPTIONS)

    return enter


def _choose_layout(run: Run, shared: Path) -> Json:
    """Decides once for each run and worker."""
    # What killed tasks and earlier runs have left.
    for old in list_folder(shared.parent):
        if (run.store / old.name / "end").exists():
            with suppress(OSError):
                remove(old)
    shared.mkdir(parents=True, exist_ok=True)
    with locked(shared / "lock"):
        layout: Json = read_json(shared / "layout")
        if layout is None:
            is_overlay = not run.has("has-steps") and _can_mount_overlay(run, shared / "probe")
            layout = {"isOverlay": True} if is_overlay else _plan_copies(run)
            write_json(shared / "layout", layout)
    return layout


def _can_mount_overlay(run: Run, work: Path) -> bool:
    remove(work)
    enter = _prepare_overlay(run.folder, work)

    def probe() -> int:
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        signal.alarm(PROBE_TIMEOUT_SECONDS)
        try:
            enter()
            # Some file systems fail only when a file is changed, or a folder replaced.
            with (run.folder / "info").open("a") as file:
                file.write("\n")
            shutil.rmtree(run.software)
            run.software.mkdir()
        except OSError:
            return 1
        return 0

    return os.waitpid(fork(probe), 0)[1] == 0


def _plan_copies(run: Run) -> Json:
    tree = run.tree
    entries = list(walk(tree))
    copied = [name for name, stats in entries if not stat.S_ISREG(stats.st_mode)]
    linked: List[str] = []
    count, size = 0, 0
    # Code is small and near the top. It must be copied, because programs find their folder by resolving links.
    files = sorted((name.count("/"), stats.st_size, name) for name, stats in entries if stat.S_ISREG(stats.st_mode))
    for _, file_size, name in files:
        if "/.git/" in name:
            (linked if "/.git/objects/" in name else copied).append(name)
        elif count < MAX_COPIED_FILES and 10 * file_size <= MAX_COPIED_BYTES - size:
            count, size = count + 1, size + file_size
            copied.append(name)
        else:
            linked.append(name)
            set_writable(tree / name, False)
    protected = sum("/.git/" not in name for name in linked)
    if protected:
        with (run.folder / "setup").open("a") as log:
            log.write(f"The tasks share {protected} of this folder's files as read-only links. ")
            log.write("They can replace those, but not write into them.\n")
    return {"isOverlay": False, "copied": copied, "linked": linked}
