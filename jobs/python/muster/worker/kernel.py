"""System calls that Python has no functions for. Starting `unshare` and `mount` would take longer than a short task."""

import errno
import os
import signal
from contextlib import suppress
from typing import Any, Union

# From <linux/sched.h> and <linux/prctl.h>. They are the same on all architectures.
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36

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


def mount_private_overlay(target: bytes, options: bytes) -> None:
    """The process keeps its user ID in the new namespaces, so it loses the right to mount with its next exec."""
    uid, gid = os.getuid(), os.getgid()
    _call("unshare", CLONE_NEWUSER | CLONE_NEWNS)
    for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
        with open("/proc/self/" + name, "wb", buffering=0) as file:
            file.write(text.encode())
    _call("mount", b"overlay", target, b"overlay", 0, options)
