"""Names for processes that stay unique when their IDs are reused, and across reboots."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Optional

from muster.files import read_text


def identify(pid: int) -> str:
    """Returns a process's ID, start time and boot ID. Empty if it has exited."""
    # The fields after the name, in proc_pid_stat(5).
    fields = read_text(Path(f"/proc/{pid}/stat")).rpartition(")")[2].split()
    # In a container, nothing may ever reap a zombie.
    if not fields or fields[0] in ("Z", "X"):
        return ""
    return f"{pid} {fields[19]} {read_text(Path('/proc/sys/kernel/random/boot_id')).strip()}"


def find_process(identity: str) -> Optional[int]:
    """Returns the ID of the process that `identify` has named, if it is still running."""
    pid = identity.partition(" ")[0]
    with suppress(PermissionError):
        if pid.isdigit() and identify(int(pid)) == identity:
            return int(pid)
    return None


def signal_process(identity: str, number: int) -> None:
    pid = find_process(identity)
    if pid is not None:
        with suppress(ProcessLookupError):
            os.kill(pid, number)
