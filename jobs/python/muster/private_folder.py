"""Folders that programs are run from, on machines with other users."""

import grp
import os
import pwd
import stat
from contextlib import suppress
from pathlib import Path
from typing import Optional

from muster.files import real_path

# The owner of root's folders in a user namespace.
OVERFLOW_UID = 65534


def user_name(uid: Optional[int] = None) -> str:
    uid = os.getuid() if uid is None else uid
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def claim_private_folder(folder: Path, trusts_group: bool = False) -> Optional[str]:
    """Creates a folder that nobody else can write to or replace. Returns the problem, if there is one."""
    if not os.path.isdir(folder.parent):
        return f"{folder.parent} does not exist"
    try:
        if _find_exposed_parent(folder, trusts_group) is None:
            with suppress(FileExistsError):
                folder.mkdir(0o700)
        problem = find_exposure(folder, trusts_group)
    except OSError as error:
        return f"you cannot write to {folder} ({error.strerror})"
    return problem or (None if os.access(folder, os.W_OK | os.X_OK) else f"you cannot write to {folder}")


def find_exposure(folder: Path, trusts_group: bool = False) -> Optional[str]:
    """Says how somebody else could write to a folder or replace it, if he could. Raises OSError if it is missing.

    With `trusts_group`, the folders above it may be a group's storage. The folder itself must still be private.
    """
    problem = _find_exposed_parent(folder, trusts_group)
    if problem is not None:
        return problem
    stats = folder.lstat()
    if stats.st_uid != os.getuid():
        return f"{folder} belongs to {user_name(stats.st_uid)}"
    if stat.S_ISLNK(stats.st_mode):
        return f"{folder} is a link"
    return f"other users can write to {folder}" if _is_writable_by_others(stats) else None


def _find_exposed_parent(folder: Path, trusts_group: bool) -> Optional[str]:
    for parent in [*folder.parents, *(real_path(folder.parent) / folder.name).parents]:
        stats = parent.lstat()
        if trusts_group and _is_group_storage(parent, stats):
            continue
        if stats.st_uid not in (0, OVERFLOW_UID, os.getuid()):
            return f"{parent} belongs to {user_name(stats.st_uid)}"
        if stat.S_ISDIR(stats.st_mode) and not stats.st_mode & stat.S_ISVTX and _is_writable_by_others(stats):
            return f"other users can replace what is in {parent}"
    return None


def _is_group_storage(folder: Path, stats: os.stat_result) -> bool:
    """Whether a folder is closed to strangers, and no stranger can have planted it, as anybody can in /scratch."""
    if stat.S_ISDIR(stats.st_mode) and stats.st_mode & stat.S_IWOTH:
        return False
    # Some sites give all their users the same primary group.
    is_own = stats.st_uid in (0, os.getuid()) or (stats.st_gid != os.getgid() and stats.st_gid in os.getgroups())
    return is_own or not folder.parent.stat().st_mode & stat.S_IWOTH


def _is_writable_by_others(stats: os.stat_result) -> bool:
    if stats.st_mode & 0o022 != 0o020:
        return bool(stats.st_mode & 0o002)
    # A group with the user's own name has no other members.
    with suppress(KeyError):
        return grp.getgrgid(stats.st_gid).gr_name != user_name()
    return True
