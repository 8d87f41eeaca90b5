"""Hands a run's results to the laptop, and then deletes its files."""

import os
import stat
import time
from base64 import b64encode
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, Optional, Tuple, Union

from muster.batch.detect import batch_of
from muster.encoding import Json, escape_path
from muster.errors import ProgramFailure, UnreadableData
from muster.files import copy_entry, copy_tree, is_below, read_cached_json, read_json, real_path, remove, write_json
from muster.locks import locked
from muster.login.changes import REPOSITORIES, Changes
from muster.login.kept import cache_results, keep_folders, project_of
from muster.login.site import Request
from muster.login.status import has_ended, is_final, read_status
from muster.login.uploads import mark_used, read_listing
from muster.login.workspace import delete_workspace, has_own_tree
from muster.manifest import scan, without_ctime
from muster.run import Run
from muster.stray_files import list_stray_files
from muster.worker.same_path import with_real_paths

# Results up to this size travel in the response, which saves starting rsync.
INLINE_BYTES = 2**20
# A link to a larger file of the laptop's stays a link. Workflow managers link every input into every task's folder.
MAX_RETURNED_INPUT_BYTES = 2**24
ENTRIES_PER_EVENT = 2000
# How many paths are sent for a warning. The laptop names only a few.
MAX_NAMED = 100
MAX_LINKS = 8


class Download:
    """Describes results as they are to arrive on the laptop. See `ResultEntry` in requests.ts."""

    def __init__(self, run: Run) -> None:
        self._folders = (run.tree, run.folder / "tasks")
        self._run = run
        self._project = run.files
        self._uploaded = read_listing(project_of(run))
        self._names: Dict[Path, str] = {}
        # The name under which each file is transferred, by device and inode.
        self._inodes: Dict[Tuple[int, int], str] = {}
        self._aliases: Dict[str, str] = {}
        self.entries: List[Json] = []
        # The files to transfer, by name.
        self.files: Dict[str, Path] = {}

    def add(self, name: str, source: Path) -> None:
        if source.is_symlink():
            entry = self._describe_link(name, source)
        elif source.is_dir():
            entry = {"kind": "folder"}
        else:
            entry = self._describe_hard_link(name, source) or self._describe_file(name, source)
        self.entries.append({"path": name, **entry})

    def _describe_hard_link(self, name: str, source: Path) -> Optional[Json]:
        """A task's file that arrives in two places was no hard link in the job, so it does not become one."""
        stats = source.stat()
        first = self._inodes.setdefault((stats.st_dev, stats.st_ino), name)
        if first == name or stats.st_nlink < 2 or source in self._names:
            return None
        self._names[source] = name
        self._aliases[name] = first
        return {"kind": "alias", "target": first}

    def _describe_file(self, name: str, source: Path) -> Json:
        stats = source.stat()
        if not stats.st_mode & stat.S_IRUSR:
            source.chmod(stats.st_mode | stat.S_IRUSR)
        self.files[name] = source
        self._names[source] = name
        return {"kind": "file", "size": stats.st_size, "mode": stats.st_mode & 0o777, "time": stats.st_mtime}

    def _resolve(self, link: Path) -> Path:
        """A link to the laptop's path leads into the run's copy, as it did for the job."""
        for _ in range(MAX_LINKS):
            if os.path.islink(link):
                link = link.parent / with_real_paths(self._run, os.readlink(link), self._project)
        return real_path(link)

    def _describe_link(self, name: str, source: Path) -> Json:
        real = self._resolve(source)
        if not any(is_below(real, folder) for folder in self._folders):
            return {"kind": "outside-link"}
        target = os.path.relpath(real, source.parent)
        uploaded_bytes = self._uploaded.get(os.path.relpath(real, self._project), [0])[0]
        if real in self._names:
            # The two may arrive in different places, as those of a sweep's tasks can.
            if os.path.normpath(os.path.join(os.path.dirname(name), target)) != self._names[real]:
                return {"kind": "alias", "target": self._aliases.get(self._names[real], self._names[real])}
        elif os.path.isfile(real) and uploaded_bytes <= MAX_RETURNED_INPUT_BYTES:
            return self._describe_file(name, real)
        if is_below(os.path.normpath(os.path.join(os.path.dirname(name), target)), ".."):
            return {"kind": "outside-link"}
        return {"kind": "link", "target": escape_path(target)}


def list_ended(request: Request, names: List[str]) -> List[Json]:
    """Returns the status of those runs that have ended. One query covers all that are still queued."""
    site = request.site
    runs = {run.name: run for run in site.runs() if run.name in names}
    unfinished = [run for run in runs.values() if not (run.has("exit") or run.has("end"))]
    queued = set()
    if len(unfinished) > 1:
        with suppress(ProgramFailure):
            queued = {job.id for job in batch_of(unfinished[0]).own_jobs(unfinished[0])}
    ended: List[Json] = [{"name": name, "status": None} for name in names if name not in runs]
    for run in runs.values():
        # A sweep's spare runners may be queued after its last task.
        is_queued = run in unfinished and run.job in queued and not run.has("all-claimed")
        # "muster jobs" explains a damaged run.
        with suppress(UnreadableData):
            status = None if is_queued or not site.is_ours(run) else read_status(run)
            if status and is_final(status):
                ended.append({"name": run.name, "status": status})
    return ended


def collect(request: Request, name: str, only: Optional[List[str]] = None) -> Union[Json, str]:
    """Emits the list of a run's results, or of those below the paths in `only`. Large ones are gathered in results/."""
    run = request.site.run(name)
    if not has_own_tree(run):
        return "fetched" if run.has("fetched") else "lost"
    selected = set(only or [])

    def is_selected(path: str) -> bool:
        return only is None or path in selected or any(str(parent) in selected for parent in Path(path).parents)

    is_over = has_ended(run)
    current = scan(run)
    changes = Changes(run, current, is_over)
    download = Download(run)
    # A running job may delete a file at any time.
    tolerated = () if is_over else (FileNotFoundError,)
    # Links come last, so that they can refer to the files.
    for path, source in sorted(changes.sources.items(), key=lambda item: item[1].is_symlink()):
        with suppress(*tolerated):
            if is_selected(path):
                download.add(path, source)
    is_inline = is_over and sum(entry.get("size", 0) for entry in download.entries) <= INLINE_BYTES
    remove(run.folder / "results")
    for entry in download.entries:
        if entry["kind"] == "file" and is_inline:
            entry["content"] = b64encode(download.files[entry["path"]].read_bytes()).decode()
        elif entry["kind"] == "file":
            with suppress(*tolerated):
                copy_entry(download.files[entry["path"]], run.folder / "results" / entry["path"], is_shared=True)
    write_json(run.folder / "collected", without_ctime(current))
    entries = [
        *download.entries,
        *({"kind": "withheld", "path": path} for path in changes.withheld),
        *({"kind": "deleted", "path": path} for path in changes.deleted),
    ]
    for start in range(0, len(entries), ENTRIES_PER_EVENT):
        request.emit({"entries": entries[start : start + ENTRIES_PER_EVENT]})
    times = [time.time(), *(entry.get("time", 0) for entry in download.entries)]
    return {
        "folder": f"{request.site.rsync_path(run.store)}/{run.name}",
        "ownFolder": changes.own_folder,
        "collisions": sorted(changes.collisions)[:MAX_NAMED],
        "contested": sorted(changes.contested)[:MAX_NAMED],
        "commits": sorted(changes.commits)[:MAX_NAMED],
        "lost": changes.lost[:MAX_NAMED],
        "isAsAtExit": changes.is_as_at_exit,
        "deletedByTasks": sorted(changes.deleted_by_tasks)[:MAX_NAMED],
        "unfinished": sorted(changes.unfinished)[:MAX_NAMED],
        "renamed": changes.renamed[:MAX_NAMED],
        "strayFiles": list_stray_files(run) if is_over else [],
        "latestTime": min(max(times), time.time() + 60),
    }


def release(request: Request, name: str, cached: List[Json], kept: List[str], is_complete: bool) -> Json:
    """Saves what the project's next job needs. If the laptop has all results, it then deletes the run's files.

    Nothing happens if they have changed since `collect`. What the job has written to one of the user's own
    repositories reaches neither the laptop nor the next job, so it stays with the run until she deletes it.
    """
    run = request.site.run(name)
    mark_used(project_of(run))
    with locked(project_of(run) / "lock"):
        changes = None
        if has_own_tree(run):
            current = scan(run)
            if not has_ended(run) or without_ctime(current) != read_cached_json(run.folder / "collected"):
                return {"isReleased": False, "repositories": []}
            changes = Changes(run, current, has_ended=True)
        for upload in cached:
            cache_results(run.store / upload["target"] / "upload", upload["names"], changes.sources if changes else {})
        withheld = changes.withheld if changes else {}
        keep_folders(run, {path: withheld[path] for path in kept if path in withheld})
        kept = [*read_json(run.folder / "kept-folders", []), *kept]
        if not is_complete:
            write_json(run.folder / "kept-folders", kept)
            remove(run.folder / "results")
            return {"isReleased": True, "repositories": []}
        repositories = [path for path in withheld if os.path.basename(path) in REPOSITORIES and path not in kept]
        for path in repositories:
            copy_tree(withheld[path], run.folder / "kept" / path, is_shared=True)
        if repositories:
            write_json(run.folder / "repositories", repositories)
        # It comes first, because a run with neither files nor this mark has lost its results.
        run.write("fetched")
        delete_workspace(run)
    for leftover in (
        "results",
        "tasks",
        "written",
        "deleted",
        "staging",
        "collected",
        "manifest",
        "at-exit",
        "runtime",
        "notebook",
    ):
        with suppress(OSError):
            remove(run.folder / leftover)
    return {"isReleased": True, "repositories": read_json(run.folder / "repositories", [])}
