"""Gives a run its own copy of the project."""

import os
import stat
from base64 import b64decode
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, Optional, Tuple

from muster.encoding import Json
from muster.errors import Failure
from muster.files import (
    copy_entry,
    copy_tree,
    draft_of,
    read_text,
    remove,
    set_tree_writable,
    set_writable,
    walk,
    write_file,
    write_link,
)
from muster.locks import locked
from muster.login.kept import project_of, restore_kept, retarget_link, usual_tree_of
from muster.login.site import Site
from muster.login.status import has_ended
from muster.login.uploads import apply_listing, read_listing
from muster.manifest import scan, write_manifest
from muster.originals import save_originals
from muster.run import Run

# How much of a large folder from outside the project is copied for each run, smallest files first.
MAX_COPIED_BYTES = 50_000_000
# The size from which a sweep shares a file with the upload, to save the user's quota.
MIN_SHARED_BYTES = 1_000_000


def create_workspace(
    site: Site,
    run: Run,
    mounts: List[Json],
    added_files: Dict[str, str],
    kept: List[str],
    link_times: Optional[Dict[str, int]] = None,
) -> Tuple[Optional[str], List[str]]:
    """Copies the upload, the kept folders and the data.

    Returns the job that occupies the project's usual path, if any, and the kept folders that are missing.
    """
    with locked(project_of(run) / "lock"):
        occupant = _claim_tree(site, run)
        files = run.files
        files.mkdir(parents=True)
        _copy_upload(run)
        for name, seconds in (link_times or {}).items():
            # Some file systems keep no times for links.
            with suppress(OSError):
                os.utime(files / name, (seconds, seconds), follow_symlinks=False)
        missing = restore_kept(run, kept, list(added_files))
    for mount in mounts:
        _mount(run, mount)
    for name, content in added_files.items():
        path = Path(os.path.normpath(files / name))
        earlier = path.stat() if path.exists() else None
        write_file(path, b64decode(content), earlier.st_mode if earlier else 0o644)
        if earlier:
            os.utime(path, ns=(earlier.st_atime_ns, earlier.st_mtime_ns))
    run.write("data-versions", "\n".join(mount["version"] for mount in mounts))
    write_link(run.folder / "files", Path("tree", run.settings.project_path))
    manifest = scan(run)
    save_originals(run, manifest)
    write_manifest(run, manifest)
    return occupant, missing


def _claim_tree(site: Site, run: Run) -> Optional[str]:
    """Build tools and workflow managers record absolute paths, so a project's runs get the same one if they can."""
    usual, owner_file = usual_tree_of(run), project_of(run) / "owner"
    remove(run.folder / "tree")
    owner = Run(run.store / (read_text(owner_file) or run.name))
    if owner.job and usual.exists() and os.path.lexists(owner.folder / "files"):
        if not site.is_ours(owner) or not has_ended(owner):
            return owner.job
        _move_tree_into(owner)
    _discard(usual)
    write_file(owner_file, run.name)
    write_link(run.folder / "tree", usual)
    return None


def _move_tree_into(run: Run) -> None:
    """Vacates the usual path of a run whose results have not been fetched. It can be repeated after a crash."""
    usual, own = usual_tree_of(run), run.folder / "tree"
    for name, _ in walk(usual):
        with suppress(PermissionError):
            retarget_link(usual / name, usual, own)
    if own.is_symlink():
        own.unlink()
    usual.rename(own)


def has_own_tree(run: Run) -> bool:
    """After a purge, the run's link may lead to nothing, or to the tree of a later run."""
    return run.has("files") and (run.tree != usual_tree_of(run) or read_text(project_of(run) / "owner") == run.name)


def delete_workspace(run: Run) -> None:
    tree = run.tree
    remove(run.folder / "files", run.folder / "originals")
    if tree != usual_tree_of(run) or read_text(project_of(run) / "owner") == run.name:
        _discard(tree)
    remove(run.folder / "tree")


def _discard(tree: Path) -> None:
    """NFS cannot delete a folder while a process has one of its files open, but the path must become free."""
    if tree.exists():
        tree.rename(draft_of(tree))
    for draft in tree.parent.glob(".draft-*"):
        with suppress(OSError):
            if draft.is_dir():
                remove(draft)


def _copy_upload(run: Run) -> None:
    upload, files = project_of(run) / "upload", run.files
    listing = read_listing(project_of(run))
    # A sweep's tasks never write to their input. But gzip and its like refuse a file with hard links.
    tasks = run.tasks() if run.has_task_folders else []
    values = {os.path.normpath(os.path.join(run.settings.subfolder, task.value)) for task in tasks}
    for name, stats in walk(upload):
        entry = listing.pop(name, None)
        # Another sweep may have write-protected a file that it shares.
        is_protected = stats.st_nlink > 1 and not stats.st_mode & stat.S_IWUSR
        needs_copy = stats.st_size < MIN_SHARED_BYTES or is_protected or name in values
        copy_entry(upload / name, files / name, is_shared=run.has_task_folders and not needs_copy)
        if entry is not None:
            apply_listing(files / name, entry)
    if listing:
        raise Failure(f"{min(listing)} is missing from the upload")


def _mount(run: Run, mount: Json) -> None:
    source = run.store / mount["target"] / mount["version"] / mount["inner"]
    path = Path(os.path.normpath(run.files / mount["name"]))
    if mount["kind"] == "packages":
        write_link(run.software / (mount["name"] or "packages"), source)
    elif mount["kind"] == "library":
        write_link(run.folder / "libraries" / mount["name"] / mount["name"], source)
    elif mount["kind"] == "copy":
        copy_tree(source, path)
        set_tree_writable(path, True)
    elif mount["kind"] == "partial-copy":
        _copy_partly(source, path)
    else:
        remove(path)
        write_link(path, source)


def _copy_partly(source: Path, target: Path) -> None:
    """The job can add, replace and delete any file, but write only into the small ones. The others are hard links."""
    copy_entry(source, target)
    room = MAX_COPIED_BYTES
    for name, stats in sorted(walk(source), key=lambda entry: entry[1].st_size):
        room -= stats.st_size
        copy_entry(source / name, target / name, is_shared=room < 0)
        if room >= 0:
            set_writable(target / name, True)
