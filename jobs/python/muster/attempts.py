"""A job that the batch system starts again, as after the loss of its worker."""

import os
import time
from pathlib import Path
from typing import Dict, List, Optional

from muster.encoding import Json
from muster.files import copy_entry, is_below, list_folder, read_json, remove, write_json
from muster.manifest import FOLDER, list_gone, read_manifest, scan, write_manifest
from muster.originals import restore_originals
from muster.run import Run


def record_attempt(run: Run) -> None:
    """Notes that the command is about to start. Whatever starts the job after this finds it interrupted."""
    write_json(run.folder / "attempt", {"number": count_attempts(run) + 1, "startedAt": time.time()})


def count_attempts(run: Run) -> int:
    return int(read_json(run.folder / "attempt", {}).get("number", 0))


def output_offsets(run: Run) -> Dict[str, int]:
    """Returns where the output of the latest fresh start begins in each log."""
    return dict(read_json(run.folder / "output-offsets", {}))


def skip_earlier_output(run: Run) -> None:
    sizes = {log: os.path.getsize(run.folder / log) for log in ("stdout", "stderr")}
    write_json(run.folder / "output-offsets", sizes)


def set_attempt_aside(run: Run) -> Path:
    """Moves what the last attempt wrote out of the tree, and restores the input. It can be repeated after a crash.

    Returns where the project's files of that attempt are.
    """
    aside, tree = run.folder / "interrupted" / str(count_attempts(run)), run.tree
    changes = read_json(aside / "changes")
    if changes is None:
        changes = _list_changes(run)
        write_json(aside / "changes", changes)
    if not (aside / "complete").exists():
        for path in changes["folders"]:
            (aside / "tree" / path).mkdir(parents=True, exist_ok=True)
        for path in changes["files"]:
            if os.path.lexists(tree / path):
                _move(tree / path, aside / "tree" / path)
        (aside / "complete").touch()
    remove(*(tree / path for path in changes["folders"]))
    manifest = read_manifest(run)
    restored = sorted(set(manifest).intersection([*changes["files"], *changes["deleted"]]))
    restore_originals(run, restored)
    current = scan(run)
    write_manifest(run, {**manifest, **{path: current[path] for path in restored}})
    return aside / "tree" / run.settings.project_path


def _list_changes(run: Run) -> Json:
    manifest, current = read_manifest(run), scan(run)
    written = [path for path, stamp in current.items() if manifest.get(path) != stamp]
    files = [path for path in written if current[path] != FOLDER]
    last_write = max((os.lstat(run.tree / path).st_ctime for path in files), default=0)
    return {
        "folders": [path for path in written if current[path] == FOLDER],
        "files": files,
        "deleted": list_gone(manifest, current),
        "seconds": last_write - read_json(run.folder / "attempt")["startedAt"],
    }


def _move(source: Path, target: Path) -> None:
    """A process of the earlier attempt that still has the file open then no longer writes into the tree."""
    target.parent.mkdir(parents=True, exist_ok=True)
    source.parent.chmod(source.parent.stat().st_mode | 0o700)
    source.rename(target)


def find_furthest_attempt(run: Run) -> Optional[Path]:
    """Returns the folder of the interrupted attempt that was writing files for longest."""
    attempts = [folder for folder in list_folder(run.folder / "interrupted") if (folder / "complete").exists()]
    return max(attempts, key=lambda folder: read_json(folder / "changes")["seconds"], default=None)


def continue_attempt(earlier: Run, run: Run) -> None:
    """Makes the changes of an earlier run's furthest attempt in a new run, whose results they become."""
    aside = find_furthest_attempt(earlier)
    if aside is None:
        return
    changes, project = read_json(aside / "changes"), earlier.settings.project_path

    def in_new_tree(paths: List[str]) -> Dict[str, Path]:
        targets = {path: Path(os.path.normpath(run.files / os.path.relpath(path, project))) for path in sorted(paths)}
        return {path: target for path, target in targets.items() if _is_own_path(run, target)}

    remove(*in_new_tree(changes["deleted"]).values())
    for path, target in in_new_tree([*changes["folders"], *changes["files"]]).items():
        copy_entry(aside / "tree" / path, target)


def _is_own_path(run: Run, path: Path) -> bool:
    """The project may have a link by now, which must not lead the changes elsewhere."""
    return is_below(os.path.realpath(path.parent), run.tree)
