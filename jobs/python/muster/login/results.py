"""Hands a run's results to the laptop, and then deletes its files."""

import os
import stat
import time
from base64 import b64encode
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, Optional

from muster.encoding import Json, escape_path
from muster.files import copy_entry, copy_tree, is_below, read_json, real_path, remove, walk, write_json
from muster.locks import locked
from muster.login.changes import REPOSITORIES, Changes
from muster.login.site import Request
from muster.login.state import project_of, save_state
from muster.login.status import has_ended
from muster.login.uploads import mark_used, read_listing
from muster.login.workspace import delete_workspace
from muster.manifest import scan, without_ctime
from muster.run import Run

# Results up to this size travel in the response, which saves starting rsync.
INLINE_BYTES = 2**20
# A link to a larger file of the laptop's stays a link. Workflow managers link every input into every task's folder.
MAX_RETURNED_INPUT_BYTES = 2**24
ENTRIES_PER_EVENT = 2000
# How many paths are sent for a warning. The laptop names only a few.
MAX_NAMED = 100


class Download:
    """Describes results as they are to arrive on the laptop. See `ResultEntry` in requests.ts."""

    def __init__(self, run: Run) -> None:
        self._folders = (run.tree, run.folder / "tasks")
        self._project = run.files
        self._uploaded = read_listing(project_of(run))
        self._names: Dict[Path, str] = {}
        self.entries: List[Json] = []
        # The files to transfer, by name.
        self.files: Dict[str, Path] = {}

    def add(self, name: str, source: Path) -> None:
        if source.is_symlink():
            entry = self._describe_link(name, source)
        elif source.is_dir():
            entry = {"kind": "folder"}
        else:
            entry = self._describe_file(name, source)
        self.entries.append({"path": name, **entry})

    def _describe_file(self, name: str, source: Path) -> Json:
        stats = source.stat()
        if not stats.st_mode & stat.S_IRUSR:
            source.chmod(stats.st_mode | stat.S_IRUSR)
        self.files[name] = source
        self._names[source] = name
        return {"kind": "file", "size": stats.st_size, "mode": stats.st_mode & 0o777, "time": stats.st_mtime}

    def _describe_link(self, name: str, source: Path) -> Json:
        real = real_path(source)
        if not any(is_below(real, folder) for folder in self._folders):
            return {"kind": "outside-link"}
        if real in self._names:
            return {"kind": "alias", "target": self._names[real]}
        in_project = os.path.relpath(real, self._project)
        if os.path.isfile(real) and self._uploaded.get(in_project, [0])[0] <= MAX_RETURNED_INPUT_BYTES:
            return {**self._describe_file(name, real), "target": escape_path(in_project)}
        target = os.path.relpath(real, source.parent)
        if is_below(os.path.normpath(os.path.join(os.path.dirname(name), target)), ".."):
            return {"kind": "outside-link"}
        return {"kind": "link", "target": escape_path(target)}


def collect(request: Request, name: str) -> Optional[Json]:
    """Emits the list of a run's results. Large ones are gathered in results/. Returns None if they were fetched."""
    run = request.site.run(name)
    if not run.has("files"):
        return None
    is_final = has_ended(run)
    current = scan(run)
    changes = Changes(run, current, is_final)
    download = Download(run)
    # A running job may delete a file at any time.
    tolerated = () if is_final else (FileNotFoundError,)
    # Links come last, so that they can refer to the files.
    for path, source in sorted(changes.sources.items(), key=lambda item: item[1].is_symlink()):
        with suppress(*tolerated):
            download.add(path, source)
    # The laptop has an earlier job's link as a file, which is outdated once the target changes.
    written = set(download.files.values())
    for path, stats in walk(
        project_of(run) / "state", lambda path: os.path.basename(path) in run.settings.withheld_names
    ):
        if stat.S_ISLNK(stats.st_mode) and path not in changes.sources and real_path(run.files / path) in written:
            download.add(path, run.files / path)
    is_inline = is_final and sum(entry.get("size", 0) for entry in download.entries) <= INLINE_BYTES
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
        "outside": sorted(changes.outside),
        "unfinished": sorted(changes.unfinished)[:MAX_NAMED],
        "renamed": changes.renamed[:MAX_NAMED],
        "latestTime": min(max(times), time.time() + 60),
    }


def release(request: Request, name: str, carried: List[str]) -> Json:
    """Adds the `carried` results to the project's state, and deletes the run's files, unless they changed again.

    A repository that the job has written to never reaches the laptop, so it is kept until the user deletes it.
    """
    run = request.site.run(name)
    mark_used(project_of(run))
    with locked(project_of(run) / "lock"):
        if run.has("files"):
            current = scan(run)
            if not has_ended(run) or without_ctime(current) != read_json(run.folder / "collected"):
                return {"isReleased": False, "kept": []}
            changes = Changes(run, current, has_ended=True)
            repositories = [path for path in changes.withheld if os.path.basename(path) in REPOSITORIES]
            for path in repositories:
                copy_tree(changes.withheld[path], run.folder / "kept" / path, is_shared=True)
            write_json(run.folder / "repositories", repositories)
            sources = {**changes.sources, **changes.withheld}
            save_state(run, {path: sources[path] for path in carried if path in sources}, list(changes.withheld))
            delete_workspace(run)
    for leftover in ("results", "tasks", "staging", "collected", "manifest", "runtime", "notebook"):
        with suppress(OSError):
            remove(run.folder / leftover)
    run.write("fetched")
    return {"isReleased": True, "kept": read_json(run.folder / "repositories", [])}
