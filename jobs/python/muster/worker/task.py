"""One task of a sweep."""

import os
import re
import stat
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, NamedTuple, Set

from muster.batch.detect import batch_of
from muster.files import copy_entry, is_below, read_tail, read_text, remove, walk, write_link
from muster.manifest import record_exit, record_start
from muster.run import Run, Task
from muster.software.python_check import apply_refusal
from muster.sweep import is_fully_claimed
from muster.worker.job import build_command, save_log
from muster.worker.same_path import with_real_paths
from muster.worker.setup import Prepared
from muster.worker.task_folder import TaskFolder, TaskFolders, delete_task_folder, list_deleted, stamp_of
from muster.worker.task_supervisor import TaskEnd, TaskSupervisor
from muster.worker.usage import UsageMeter

MAX_PREAMBLE_BYTES = 4000


class TaskResult(NamedTuple):
    end: TaskEnd
    peak_kib: int


class TaskExecutor:
    """Gives each task of one attempt of a runner its folders, variables and log, and saves its results."""

    def __init__(self, run: Run, prepared: Prepared, attempt: str, all_numbers: List[int]) -> None:
        self._run = run
        self._batch = batch_of(run)
        self._allocation = self._batch.allocation()
        self._prepared = prepared._replace(env={**prepared.env, **self._batch.sweep_variables(all_numbers)})
        self._attempt = attempt
        self._staged = run.folder / f"staging/{attempt}.results"
        self._staged_names: List[str] = []
        self._usage = run.folder / f"staging/{attempt}.usage"
        has_folders = run.settings.project_path and run.has_task_folders
        self._folders = TaskFolders(run, bool(prepared.wrapper)) if has_folders else None
        if run.settings.shares_folder:
            record_start(run)
        # The errors of the login profile concern every task.
        self._preamble = os.fsencode(read_tail(run.folder / f"runners/{self._allocation.runner}", MAX_PREAMBLE_BYTES))
        self._temporary = {folder: set(os.listdir(folder)) for folder in self._batch.private_folders()}
        self._job_folders = _guess_job_folders(run).difference(self._temporary)
        self._first_entries = _list_entries(self._job_folders)

    def discard_results(self, task: Task) -> None:
        """An earlier attempt may still have the log open, so that is deleted and not truncated."""
        names = [f"tasks/{task.name}", f"tasks/{task.name}.log", f"logs/{task.number}", f"limits/{task.number}"]
        remove(*(self._run.folder / name for name in names))

    def execute(self, task: Task, supervisor: TaskSupervisor) -> TaskResult:
        run, settings = self._run, self._run.settings
        argv = [argument.replace("{}", task.value) for argument in settings.command]
        with open(f"{run.folder}/logs/{task.number}", "ab", buffering=0) as log:
            log.write(self._preamble)
            folder = self._folders.create(task, f"{task.number}.{self._attempt}") if self._folders else None
            root = folder.tree / settings.project_path if folder else self._prepared.root
            command = build_command(run, self._prepared._replace(root=root), argv)
            command.env.update(self._batch.task_variables(task.number), MUSTER_TASK=task.name, MUSTER_VALUE=task.value)
            meter = UsageMeter(run, self._allocation, self._usage)
            if folder is None:
                end = supervisor.run(command, lambda: None, log.fileno(), meter)
                if settings.shares_folder:
                    pattern = settings.output_file or settings.error_file
                    save_log(run, command.folder, pattern, [f"logs/{task.number}"], task.number)
                    # Any of the tasks that are running now may be the last to end.
                    if is_fully_claimed(run):
                        record_exit(run)
            else:
                command = command._replace(argv=folder.prefix + command.argv)
                end = supervisor.run(command, folder.enter, log.fileno(), meter)
                try:
                    self._stage(task, folder)
                except OSError as error:
                    end = end._replace(code=os.EX_IOERR)
                    message = f"muster: cannot save this task's results in {run.folder}: {error.strerror}\n"
                    with suppress(OSError):
                        log.write(os.fsencode(message))
                delete_task_folder(folder)
            code = apply_refusal(run, end.code, lambda text: log.write(os.fsencode(text + "\n")), task.name)
            end = end._replace(code=code)
        self._clear_temporary_folders()
        return TaskResult(end, meter.peak_kib)

    def _stage(self, task: Task, folder: TaskFolder) -> None:
        run, settings = self._run, self._run.settings
        pattern = settings.output_file or settings.error_file
        if pattern:
            name = os.path.normpath(os.path.join(settings.project_path, settings.subfolder, pattern))
            is_in_overlay = folder.covered and is_below(name, folder.covered)
            project = folder.changes if is_in_overlay else folder.tree / settings.project_path
            save_log(run, project / settings.subfolder, pattern, [f"logs/{task.number}"], task.number)
        self._staged_names = _stage_results(run, folder, self._staged)
        deleted = list_deleted(folder)
        if deleted:
            (run.folder / "deleted").mkdir(exist_ok=True)
            with open(f"{run.folder}/deleted/{self._attempt}", "ab") as record:
                record.write(os.fsencode("".join(f"{path}\0" for path in deleted)))

    def _clear_temporary_folders(self) -> None:
        """What the batch system deletes after each job must not pile up, or reach the next task."""
        for folder, kept in self._temporary.items():
            with suppress(OSError):
                remove(
                    *(folder / name for name in os.listdir(folder) if name not in kept and not _is_system_file(name))
                )

    def has_leftovers(self) -> bool:
        """Whether a task has left files that only the batch system may delete, at the end of this job."""
        return bool(_list_entries(self._job_folders) - self._first_entries)

    def publish(self, task: Task, end: TaskEnd, has_ended: bool) -> None:
        """The exit code comes last. Without one, the task runs again if its runner is requeued."""
        folder = self._run.folder
        results, log = f"{folder}/tasks/{task.name}", f"{folder}/logs/{task.number}"
        if self._staged.exists():
            os.rename(self._staged, results)
        if os.path.getsize(log) > 0:
            copy_entry(Path(log), Path(results + ".log"), is_shared=True)
        if end.limit:
            self._run.write(f"limits/{task.number}", end.limit)
        if has_ended:
            self._usage.touch()
            os.rename(self._usage, f"{folder}/ended/{task.number}.{end.code}")
        if has_ended and self._staged_names:
            # This shows later whether the site has purged any of them.
            with suppress(OSError), open(f"{folder}/written/{self._attempt}", "ab") as record:
                record.write(os.fsencode("".join(f"{task.name}/{name}\0" for name in self._staged_names)))
        self._staged_names = []


def _guess_job_folders(run: Run) -> Set[Path]:
    """Sites name a job's scratch folder after its ID, and export it as TMPDIR or under a name of their own."""
    job = os.environ.get("SLURM_JOB_ID", "")
    named = [value for value in os.environ.values() if job.isdigit() and re.match(rf"/.*(\b|_|job){job}(\b|_)", value)]
    folders = {Path(value) for value in named if os.path.isdir(value) and not is_below(value, run.store)}
    # Files in the job's own /dev/shm would also count against the next task's memory.
    if _find_shm_devices("self") != _find_shm_devices("1"):
        folders.add(Path("/dev/shm"))
    return folders


def _find_shm_devices(process: str) -> List[str]:
    with suppress(OSError):
        mounts = (line.split(" ") for line in read_text(Path("/proc", process, "mountinfo")).splitlines())
        return [fields[2] for fields in mounts if fields[4] == "/dev/shm"]
    return []


def _list_entries(folders: Set[Path]) -> Set[Path]:
    """Lists the user's own, because a folder may be shared after all."""
    entries = set()
    for folder in folders:
        with suppress(OSError):
            for entry in folder.iterdir():
                with suppress(FileNotFoundError):
                    if entry.lstat().st_uid == os.getuid():
                        entries.add(entry)
    return entries


def _is_system_file(name: str) -> bool:
    """HTCondor adds hidden files while a job runs, and Kerberos may add a ticket."""
    return name.startswith((".", "_condor", "krb5cc"))


def _stage_results(run: Run, folder: TaskFolder, staged: Path) -> List[str]:
    """Returns the paths of the results in `staged`."""
    names = []
    # The first copy of each file, so that hard links stay one file.
    copies: Dict[int, Path] = {}
    project, caches = run.settings.project_path, run.settings.cache_names
    for entry, stats in walk(folder.changes, lambda path: os.path.basename(path) in caches):
        # An overlay records a deletion as a device, which is not copied.
        if stat.S_ISDIR(stats.st_mode) or stat.S_ISCHR(stats.st_mode) or folder.stamps.get(entry) == stamp_of(stats):
            continue
        source, name = folder.changes / entry, os.path.join(folder.covered, entry)
        target = staged / name[len(project) + 1 :] if is_below(name, project) else run.tree / name
        link = with_real_paths(run, os.readlink(source), folder.tree / project) if stat.S_ISLNK(stats.st_mode) else ""
        if is_below(link, folder.tree):
            write_link(target, os.path.relpath(link, (folder.tree / name).parent))
        else:
            first = copies.setdefault(stats.st_ino, target) if stats.st_nlink > 1 else target
            copy_entry(source if first == target else first, target, is_shared=first != target)
        if is_below(name, project) and stat.S_ISREG(stats.st_mode):
            names.append(name[len(project) + 1 :])
    return names
