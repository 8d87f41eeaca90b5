"""Finds what a run has written, and the path in the project at which each file belongs."""

import filecmp
import os
import re
import stat
from collections import Counter
from pathlib import Path
from typing import Collection, Dict, List, Optional, Set, Tuple

from muster.encoding import escape_path
from muster.files import is_below, is_folder, list_folder, read_json, read_text, walk, write_json
from muster.manifest import FOLDER, Stamps, list_gone, read_manifest
from muster.run import Run
from muster.sweep import claimed_tasks

REPOSITORIES = (".git", ".hg", ".svn")
GIT_REFERENCE = re.compile(r"(.*/[.]git)/refs/(heads/.*|tags/.*)")
# Entries that identify a Python or conda environment, under any name.
ENVIRONMENT_FILES = ("pyvenv.cfg", "conda-meta")


class Changes:
    """Compares the `current` stamps of a run's tree with its manifest. All names are relative to the project."""

    def __init__(self, run: Run, current: Stamps, has_ended: bool) -> None:
        self._run = run
        self._project = run.settings.project_path
        self.own_folder = "job-" + (run.read("first-job") or run.job)
        # The new and changed files, links and folders.
        self.sources: Dict[str, Path] = {}
        # Changed folders that never go to the laptop, such as node_modules.
        self.withheld: Dict[str, Path] = {}
        # The paths that several tasks have written.
        self.collisions: Set[str] = set()
        # Those of them that the user had, with other content.
        self.contested: Set[str] = set()
        # Her repositories in which the job has committed, or has changed a branch or a tag.
        self.commits: Set[str] = set()
        # The files of failed or canceled tasks that arrive among those of the completed ones.
        self.unfinished: List[str] = []
        # The new names of the results whose own are not valid UTF-8.
        self.renamed: List[str] = []
        # The input that the job had deleted when it recorded its exit, and the results that have disappeared since.
        self.deleted: List[str] = []
        self.lost: List[str] = []
        # Whether it has ended by itself, and a result that is missing now is one that it has deleted.
        self.is_as_at_exit = False
        # The input that separate tasks have deleted, each from its own view. It stays.
        self.deleted_by_tasks: Set[str] = set()

        manifest, tree = read_manifest(run), run.tree
        self._provided = [os.path.normpath(f"{self._project}/{name}") for name in self._list_provided()]
        self._withheld_by_content = {self._name_of(path) for path in _find_withheld(current)}
        for path, stamp in current.items():
            if manifest.get(path) == stamp or not self._is_own(path):
                continue
            if stamp != FOLDER or path.startswith(f"{self._project}/"):
                self._add(self._name_of(path), tree / path)
            reference = GIT_REFERENCE.fullmatch(path)
            if reference and stamp != FOLDER and f"{reference.group(1)}/HEAD" in manifest:
                self.commits.add(escape_path(self._name_of(reference.group(1))))
        at_exit = read_json(run.folder / "at-exit") if has_ended else None
        if at_exit is not None:
            self._compare_with_exit(at_exit, list_gone(manifest, current), current)
        if not run.has("manifest"):
            self.lost.append("the list of its files")
        if run.is_sweep:
            self._add_tasks(manifest, has_ended)
            self._find_deletions_of_tasks()
        self._escape_names(self.sources)
        self._escape_names(self.withheld)

    def _is_own(self, path: str) -> bool:
        # NFS gives such a name to a deleted file that is still open.
        is_temporary = _is_git_cache(path) or re.search("/[.]nfs[0-9a-f]{16,}$", path)
        return not is_temporary and not any(is_below(path, one) for one in self._provided)

    def _compare_with_exit(self, at_exit: Dict[str, List[str]], gone: List[str], current: Stamps) -> None:
        run = self._run
        vanished = [path for path in at_exit["written"] if path not in current and self._is_own(path)]
        # The jobs that it has submitted may have deleted files after its exit.
        has_children = run.has("children") or run.has("own-end")
        is_purged = not has_children and bool(vanished or set(gone).difference(at_exit["gone"]))
        if is_purged:
            self.lost = [escape_path(self._name_of(path)) for path in vanished]
        has_exited = len(run.task_codes()) == run.settings.task_count if run.is_sweep else run.has("exit")
        if not has_exited or run.has("canceled"):
            return
        self.is_as_at_exit = not has_children and not is_purged
        for path in sorted(set(gone).intersection(at_exit["gone"]).difference(at_exit["purged"])):
            name = self._name_of(path)
            folder = self._find_withheld_folder(name)
            if folder not in (None, name):
                if os.path.lexists(run.files / str(folder)):
                    self._add(name, run.tree / path)
            elif self._is_own(path) and not is_below(self._project, path):
                self.deleted.append(escape_path(name))
        # The laptop deletes nothing for a run that has lost something.
        if is_purged and self.deleted and not self.lost:
            self.lost = ["its deletions"]

    def _escape_names(self, sources: Dict[str, Path]) -> None:
        for name in sorted(name for name in sources if escape_path(name) != name):
            source, escaped = sources.pop(name), escape_path(name)
            # The job may also have written to the name that an earlier job's result was given.
            while escaped in sources and not (sources is self.sources and is_folder(source)):
                escaped = _next_name(escaped)
            sources.setdefault(escaped, source)
            self.renamed.append(escaped)

    def _list_provided(self) -> List[str]:
        """Lists what the worker has put into the tree: environments, S3 data, and the mount points of outside paths."""
        settings = self._run.settings
        points = [os.path.relpath(path, settings.laptop_path) for path in settings.outside_paths.values()]
        for name in settings.outside_paths:
            points = [point for point in points if not is_below(name, point) and not is_below(point, name)]
        aliases = read_json(self._run.software / "plan.json", {}).get("aliases", [])
        return [*aliases, *points, *(bucket["name"] for bucket in settings.buckets)]

    def _name_of(self, path: str) -> str:
        parts = os.path.relpath("/" + path, "/" + self._project).split("/")
        levels = parts.count("..")
        if levels == 0:
            return "/".join(parts)
        folder = f"{self.own_folder}/outside" + (f"-{levels}" if levels > 1 else "")
        return "/".join([folder, *parts[levels:]])

    def _add(self, name: str, source: Path) -> None:
        folder = self._find_withheld_folder(name)
        if folder is None:
            self.sources[name] = source
        else:
            self.withheld[folder] = [source, *source.parents][name.count("/") - folder.count("/")]

    def _find_withheld_folder(self, name: str) -> Optional[str]:
        parts = name.split("/")
        for at, part in enumerate(parts):
            folder = "/".join(parts[: at + 1])
            is_r_library = f"/{folder}".endswith("/renv/library")
            if part in self._run.settings.withheld_names or folder in self._withheld_by_content or is_r_library:
                return folder
        return None

    def _add_tasks(self, manifest: Stamps, has_ended: bool) -> None:
        """A path that only one task has written is kept. The others, and the logs, go to job-ID/TASK."""
        run = self._run
        entries = list_folder(run.folder / "tasks")
        folders = [entry for entry in entries if is_folder(entry)]
        for log in entries:
            if log.is_file():
                self._add(f"{self.own_folder}/{log.name}", log)
        if has_ended:
            self._add_logs_of_killed_tasks()
            self._find_lost_results_of_tasks()
        # One task cannot show yet which of its files collide.
        if len(folders) < 2 and not has_ended:
            return
        listed = [(task, name, stat.S_ISDIR(stats.st_mode)) for task in folders for name, stats in walk(task)]
        self._withheld_by_content.update(_find_withheld({name for _, name, _ in listed}))
        inherited = set(read_json(run.folder / "inherited", []))
        taken = set(inherited)
        # Paths are compared in lower case, as a Mac does.
        writers = Counter(name.lower() for name in [*taken, *self.sources, *(name for _, name, _ in listed)])
        codes = run.task_codes()
        completed = {task.name for task in run.tasks() if codes.get(task.number) == 0}
        # If only one task has completed, those that are repeated may yet collide with it. job-ID/*/FILE must have all.
        may_collide = has_ended and len(completed) == 1 < run.settings.task_count and not run.has("first-job")
        for task, name, is_subfolder in listed:
            if is_subfolder or _is_git_cache(name):
                continue
            collides = writers[(self._find_withheld_folder(name) or name).lower()] > 1
            if not collides:
                self._add(name, task / name)
            else:
                self.collisions.add(escape_path(self._find_withheld_folder(name) or name))
            if collides or (may_collide and task.name in completed):
                self._add(f"{self.own_folder}/{task.name}/{name}", task / name)
            if collides or task.name in completed:
                taken.add(name.lower())
            elif has_ended and name in self.sources:
                self.unfinished.append(escape_path(name))
        # A leading slash tells the next attempt which paths were hers before this one.
        taken.update(f"/{name.lower()}" for name in self._find_contested(listed, manifest, inherited))
        write_json(run.folder / "taken", sorted(taken))

    def _find_contested(self, listed: List[Tuple[Path, str, bool]], manifest: Stamps, inherited: Set[str]) -> Set[str]:
        """Returns the user's files that tasks have written. What an earlier attempt has brought is not hers."""
        hers = set()
        for task, name, is_subfolder in listed:
            is_given = f"{self._project}/{name}" in manifest
            is_result = name.lower() in inherited and f"/{name.lower()}" not in inherited
            if is_subfolder or is_result or not is_given or self._find_withheld_folder(name):
                continue
            hers.add(name)
            if escape_path(name) in self.collisions and not _is_same(task / name, self._run.files / name):
                self.contested.add(escape_path(name))
        return hers

    def _find_lost_results_of_tasks(self) -> None:
        folder = self._run.folder
        for record in list_folder(folder / "written"):
            for path in read_text(record).split("\0")[:-1]:
                if not os.path.lexists(f"{folder}/tasks/{path}"):
                    self.lost.append(escape_path(path.partition("/")[2]))

    def _find_deletions_of_tasks(self) -> None:
        for record in list_folder(self._run.folder / "deleted"):
            for path in read_text(record).split("\0")[:-1]:
                name = self._name_of(path)
                if self._is_own(path) and self._find_withheld_folder(name) is None:
                    self.deleted_by_tasks.add(escape_path(name))

    def _add_logs_of_killed_tasks(self) -> None:
        """A runner that was killed could not add its last task's log to the results."""
        run = self._run
        killed = claimed_tasks(run).difference(run.task_codes())
        for task in run.tasks() if killed else []:
            log = run.folder / f"logs/{task.number}"
            if task.number in killed and log.is_file() and log.stat().st_size > 0:
                self._add(f"{self.own_folder}/{task.name}.log", log)


def _find_withheld(paths: Collection[str]) -> Set[str]:
    """Finds the environments and the bare repositories among these paths, whatever their names."""
    found = set()
    for path in paths:
        folder, _, name = path.rpartition("/")
        if name in ENVIRONMENT_FILES or (name == "HEAD" and f"{folder}/objects" in paths and f"{folder}/refs" in paths):
            found.add(folder)
    return found


def _is_same(left: Path, right: Path) -> bool:
    try:
        return filecmp.cmp(left, right, shallow=False)
    except OSError:
        return False


def _is_git_cache(path: str) -> bool:
    """Even `git status` rewrites the index."""
    return f"/{path}".endswith("/.git/index")


def _next_name(path: str) -> str:
    """Extends the last escaped part, so that an extension or a final .git stays as it is."""
    end = path.rfind("%") + 3
    return f"{path[:end]}_{path[end:]}"
