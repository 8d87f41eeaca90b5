"""What stays on the cluster after a fetch: a cache of the laptop's files, and what can never go to the laptop."""

import os
from pathlib import Path
from typing import Dict, List

from muster.files import (
    copy_entry,
    copy_tree,
    draft_of,
    is_below,
    is_folder,
    real_path,
    remove,
    set_writable,
    walk,
    write_link,
)
from muster.run import Run


def project_of(run: Run) -> Path:
    return run.store / run.settings.project


def usual_tree_of(run: Run) -> Path:
    """Returns where the project's runs work, unless they overlap. Absolute links in kept folders refer to it."""
    return project_of(run) / "tree"


def cache_results(upload: Path, names: Dict[str, str], sources: Dict[str, Path]) -> None:
    """Adds fetched files to an upload, so that they are not sent again. `names` has the result for each path."""
    for path, name in names.items():
        _make_way(upload, path)
        # The laptop will take this for the result, so an older version must go in any case.
        remove(upload / path)
        if name in sources and os.path.isfile(sources[name]):
            copy_entry(real_path(sources[name]), upload / path, is_shared=True)


def keep_folders(run: Run, sources: Dict[str, Path]) -> None:
    """Saves environments and repositories for the project's next jobs. `sources` has the folder for each path."""
    kept = project_of(run) / "kept"
    for name, source in sources.items():
        draft = draft_of(project_of(run) / "kept")
        # A separate task has only what it has changed.
        if not is_below(source, run.tree) and is_folder(kept / name):
            copy_tree(kept / name, draft, is_shared=True)
        copy_tree(source, draft, is_shared=True)
        for inner, _ in walk(draft):
            retarget_link(draft / inner, run.tree, usual_tree_of(run))
        _make_way(kept, name)
        remove(kept / name)
        draft.rename(kept / name)


def restore_kept(run: Run, names: List[str], added_files: List[str]) -> List[str]:
    """Copies these kept folders into a run, and deletes all others. Returns those that a purge has removed."""
    kept, tree = project_of(run) / "kept", run.tree
    parents = {str(parent) for name in names for parent in Path(name).parents}
    for name, _ in walk(kept, set(names).__contains__):
        if name not in parents:
            remove(kept / name)
    missing = [name for name in names if not os.path.lexists(kept / name)]
    for name in set(names).difference(missing):
        # The user has a repository of her own there by now.
        if any(is_below(path, name) for path in added_files):
            continue
        copy_entry(kept / name, run.files / name)
        for inner, stats in walk(kept / name):
            target = run.files / name / inner
            copy_entry(kept / name / inner, target, is_shared=run.has_task_folders and bool(stats.st_mode & 0o200))
            set_writable(target, True)
            retarget_link(target, usual_tree_of(run), tree)
    return missing


def _make_way(folder: Path, name: str) -> None:
    """Creates the parents of a path. The job may have replaced a file or a link with a folder."""
    for parent in reversed(Path(name).parents):
        if not is_folder(folder / parent):
            remove(folder / parent)
            (folder / parent).mkdir(parents=True)


def retarget_link(path: Path, old: Path, new: Path) -> None:
    """Makes an absolute link into one folder lead into another. Anything else is left alone."""
    if old != new and path.is_symlink() and is_below(os.readlink(path), old):
        write_link(path, new / os.path.relpath(os.readlink(path), old))
