"""System calls that Python has no functions for. Starting `unshare` and `mount` would take longer than a short task."""

import errno
import os
import signal
import stat
from contextlib import suppress
from pathlib import Path
from typing import Any, Union

# From <linux/sched.h> and <linux/prctl.h>. They are the same on all architectures.
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
# From <sys/mount.h>.
MS_RDONLY, MS_REMOUNT, MS_BIND, MS_MOVE, MS_REC = 0x1, 0x20, 0x1000, 0x2000, 0x4000
MS_UNBINDABLE, MS_PRIVATE, MS_SLAVE, MNT_DETACH = 0x20000, 0x40000, 0x80000, 0x2

_libc: Any = None
# Python can be built without ctypes.
with suppress(ImportError, OSError):
    import ctypes

    _libc = ctypes.CDLL(None, use_errno=True)


def _call(name: str, *arguments: Union[int, bytes]) -> None:
    if _libc is None:
        raise OSError(errno.ENOSYS, "this Python has no ctypes")
    if getattr(_libc, name)(*(ctypes.c_ulong(one) if isinstance(one, int) else one for one in arguments)) != 0:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")


def adopt_orphans() -> None:
    """Keeps all descendants in this process's tree, even those whose parents exit."""
    with suppress(OSError):
        _call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def die_with_parent(number: int = signal.SIGKILL) -> None:
    with suppress(OSError):
        _call("prctl", PR_SET_PDEATHSIG, number, 0, 0, 0)


def enter_private_mounts() -> None:
    """The process keeps its user ID in the new namespaces, so it loses the right to mount with its next exec."""
    uid, gid = os.getuid(), os.getgid()
    _call("unshare", CLONE_NEWUSER | CLONE_NEWNS)
    for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
        with open("/proc/self/" + name, "wb", buffering=0) as file:
            file.write(text.encode())


def mount(source: Union[str, Path], target: Path, flags: int, kind: str = "", options: bytes = b"") -> None:
    _call("mount", os.fsencode(source), os.fsencode(target), kind.encode(), flags, options)


def enter_mount_namespace() -> None:
    """Root needs no user namespace, in which it could no longer install packages or change owners."""
    try:
        _call("unshare", CLONE_NEWNS)
    except PermissionError:
        enter_private_mounts()
    mount("", Path("/"), MS_REC | MS_SLAVE)


def create_mount_point(source: Path, target: Path) -> None:
    if os.path.exists(target):
        return
    is_folder = stat.S_ISDIR(source.stat().st_mode)
    (target if is_folder else target.parent).mkdir(parents=True, exist_ok=True)
    if not is_folder:
        target.touch()


def bind(source: Path, target: Path) -> None:
    """A target that is missing must be in a folder of the run's."""
    create_mount_point(source, target)
    mount(source, target, MS_BIND | MS_REC)


def replace_root(folder: Path) -> None:
    """Unlike chroot, this still lets the command create user namespaces. See NOTES in pivot_root(2)."""
    os.chdir(folder)
    _call("pivot_root", b".", b".")
    _call("umount2", b".", MNT_DETACH)
    os.chdir("/")


def mount_private_overlay(target: bytes, options: bytes) -> None:
    enter_private_mounts()
    _call("mount", b"overlay", target, b"overlay", 0, options)
