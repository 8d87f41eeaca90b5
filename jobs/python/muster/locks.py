"""Locks that end with their process."""

import fcntl
import os
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Iterator

from muster.files import age_in_days

# A lease that has not been renewed for this long belongs to a process that was killed.
LEASE_SECONDS = 120


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Waits for an exclusive lock. Some parallel file systems have no flock, and get a lease instead."""
    with path.open("a+") as file, ExitStack() as stack:
        try:
            fcntl.flock(file, fcntl.LOCK_EX)
        except OSError:
            stack.enter_context(_leased(Path(f"{path}.lease")))
        yield


@contextmanager
def _leased(folder: Path) -> Iterator[None]:
    while True:
        with suppress(FileExistsError):
            folder.mkdir()
            break
        time.sleep(1)
        if age_in_days(folder) * 86400 > LEASE_SECONDS:
            with suppress(FileNotFoundError):
                folder.rmdir()
    released = threading.Event()

    def renew() -> None:
        while not released.wait(LEASE_SECONDS / 10):
            os.utime(folder)

    renewer = threading.Thread(target=renew, daemon=True)
    renewer.start()
    try:
        yield
    finally:
        released.set()
        renewer.join()
        with suppress(FileNotFoundError):
            folder.rmdir()


def mark_in_use(path: Path) -> None:
    """Takes a shared lock for the life of this process, even across exec. The file's time records the last use."""
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    os.set_inheritable(descriptor, True)
    os.utime(descriptor)
    with suppress(OSError):
        fcntl.flock(descriptor, fcntl.LOCK_SH)


@contextmanager
def if_unused(path: Path) -> Iterator[bool]:
    """Yields whether it is certain that no process has called `mark_in_use`. If so, none can until the block ends."""
    with path.open("a+") as file:
        is_unused = False
        with suppress(OSError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            is_unused = True
        yield is_unused
