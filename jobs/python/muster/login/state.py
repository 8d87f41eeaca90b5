"""What a project's jobs have left for its next job, in .projects/ID/state. The CLI decides what still applies."""

import os
from pathlib import Path
from typing import Dict, List

from muster.encoding import escape_path
from muster.files import copy_entry, copy_tree, is_below, is_folder, real_path, remove, walk, write_link
from muster.login.site import Request
from muster.login.uploads import mark_used
from muster.run import Run


def project_of(run: Run) -> Path:
    return run.store / run.settings.project


def usual_tree_of(run: Run) -> Path:
    """Returns where the project's runs work, unless they overlap. Absolute links in the state refer to it."""
    return project_of(run) / "tree"


def select_state(request: Request, target: str, paths: List[str], whole_folders: List[str]) -> List[str]:
    """Deletes all other state. Returns the paths that are missing, as after a site's purge."""
    mark_used(request.site.store / target)
    state = request.site.store / target / "state"
    kept = {*paths, *(str(parent) for path in paths for parent in Path(path).parents)}
    for name, _ in walk(state, set(whole_folders).__contains__):
        if name not in kept:
            remove(state / name)
    return [path for path in paths if not os.path.lexists(state / path)]


def save_state(run: Run, sources: Dict[str, Path], whole_folders: List[str]) -> None:
    """Adds a run's results. `sources` has the file for each path in the project."""
    state = project_of(run) / "state"
    tree, usual_tree = run.tree, usual_tree_of(run)
    for name, source in sorted(sources.items()):
        # The job may have replaced a file or a link with a folder.
        for parent in reversed(Path(name).parents):
            if not is_folder(state / parent):
                remove(state / parent)
        if name in whole_folders:
            remove(state / name)
            copy_tree(source, state / name, is_shared=True)
        else:
            copy_entry(source, state / name, is_shared=True)
            retarget_link(state / name, tree, usual_tree)
            if source.is_symlink() and is_below(real_path(source), tree):
                _follow_renaming(state / name)


def _follow_renaming(link: Path) -> None:
    target = os.readlink(link)
    if escape_path(target) != target:
        write_link(link, Path(escape_path(target)))


def retarget_link(path: Path, old: Path, new: Path) -> None:
    """Makes an absolute link into one folder lead into another. Anything else is left alone."""
    if old != new and path.is_symlink() and is_below(os.readlink(path), old):
        write_link(path, new / os.path.relpath(os.readlink(path), old))
