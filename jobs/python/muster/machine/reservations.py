"""Locks on this machine's CPUs, memory and GPUs, and the order in which jobs get them.

A lock is a name in Linux's abstract socket namespace (see unix(7)). Like a file lock, it ends with its process. But all
users can take it without a folder that they must share, and that one of them or a cleaner of /tmp could empty.
"""

import errno
import math
import os
import re
import socket
import time
from pathlib import Path
from typing import Dict, Iterable, List, NamedTuple, Optional, Set

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.machine.hardware import Gpu, describe_gpu_users, list_cpus, list_gpus, total_memory_mib

# Memory is reserved in this many equal shares.
MEMORY_SHARES = 100
# Likewise a GPU. Halves, thirds, quarters, fifths and tenths come out even.
GPU_SHARES = 60
# Maximum age of the list of compute processes, for the first job in line and for the others, which only name them.
FIRST_POLL_SECONDS, LATER_POLL_SECONDS = 2, 30
# What a job can wait for. Every job needs CPUs, so memory counts among those.
CPU, GPU = "cpu", "gpu"

Locks = Dict[str, socket.socket]


class Resources(NamedTuple):
    """What a job, or each task of a sweep, requests. 0 means no limit."""

    cpus: int = 1
    memory_mib: int = 0
    # A whole number, or else a share of one GPU.
    gpus: float = 0
    gpu_model: str = ""
    seconds: int = 0


class Reservation(NamedTuple):
    locks: Locks
    gpus: List[Gpu]


class Unavailable(Exception):
    """`kind` is CPU or GPU, and `reason` completes "The job is waiting for"."""

    def __init__(self, kind: str, reason: str) -> None:
        super().__init__(reason)
        self.kind = kind
        self.reason = reason


def release(locks: Locks) -> None:
    while locks:
        locks.popitem()[1].close()


class Line:
    """One job's position among the waiting jobs of all users.

    A job that cannot start takes a ticket, which has its time of arrival and what it lacks. Later jobs leave that to
    it. So small jobs cannot starve a large one, and a job that waits for a GPU holds up none that needs only CPUs.
    """

    def __init__(self, resources: Resources) -> None:
        self._resources = resources
        self._cpus = [f"cpu/{number}" for number in list_cpus()]
        self._shares = math.ceil(MEMORY_SHARES * resources.memory_mib / total_memory_mib())
        self._gpus = list_gpus(resources.gpu_model) if resources.gpus else []
        self._gpu_users: Dict[str, str] = {}
        self._polled_at = -math.inf
        self._arrival = ""
        self._ticket: Locks = {}

    def reserve(self) -> Reservation:
        """Takes all that the job needs, or else nothing. Raises Unavailable, and then keeps the job's position."""
        self._arrival = self._arrival or f"{int(time.monotonic() * 1e6):020}-{os.getpid()}"
        locks: Locks = {}
        try:
            gpus = self._take_all(locks)
        except Unavailable as unavailable:
            release(locks)
            self._wait_for(unavailable.kind)
            raise
        self.leave()
        return Reservation(locks, gpus)

    def leave(self) -> None:
        release(self._ticket)
        self._arrival = ""

    def _wait_for(self, kind: str) -> None:
        name = f"ticket/{self._arrival}/{kind}"
        if name not in self._ticket:
            earlier, self._ticket = self._ticket, _take([name], 1)
            release(earlier)

    def _list_awaited(self) -> Set[str]:
        """Lists what earlier jobs are waiting for."""
        pattern = rf"(?m) @{re.escape(_prefix())}ticket/([\d-]+)/(\w+)$"
        tickets = re.findall(pattern, read_text(Path("/proc/net/unix")))
        return {kind for arrival, kind in tickets if arrival < self._arrival}

    def _take_all(self, locks: Locks) -> List[Gpu]:
        resources, awaited = self._resources, self._list_awaited()
        gpus = self._take_gpus(locks, GPU in awaited) if resources.gpus else []
        if CPU in awaited:
            raise Unavailable(CPU, "its turn, after an earlier job")
        shares = [f"memory/{number}" for number in range(MEMORY_SHARES)]
        for names, count, what in ((self._cpus, resources.cpus, "CPUs"), (shares, self._shares, "memory")):
            taken = _take(names, count)
            locks.update(taken)
            if len(taken) < count:
                raise Unavailable(CPU, f"{what} that other jobs have reserved")
        if resources.gpus >= 1:
            # A process may have started since the last poll.
            self._poll_gpus(max_age=0)
            busy = [gpu for gpu in gpus if gpu.uuid in self._gpu_users]
            if busy:
                raise self._explain_gpus(busy)
        return gpus

    def _take_gpus(self, locks: Locks, is_behind: bool) -> List[Gpu]:
        if len(self._gpus) < self._resources.gpus:
            self._gpus = list_gpus(self._resources.gpu_model)
        self._poll_gpus(LATER_POLL_SECONDS if is_behind else FIRST_POLL_SECONDS)
        if is_behind:
            raise self._explain_gpus([gpu for gpu in self._gpus if gpu.uuid in self._gpu_users], is_behind)
        return self._take_gpu_share(locks) if self._resources.gpus < 1 else self._take_whole_gpus(locks)

    def _take_whole_gpus(self, locks: Locks) -> List[Gpu]:
        taken: List[Gpu] = []
        for gpu in self._gpus:
            card = {} if gpu.uuid in self._gpu_users else _take_whole_gpu(gpu)
            locks.update(card)
            taken += [gpu] if card else []
            if len(taken) == self._resources.gpus:
                return taken
        raise self._explain_gpus([gpu for gpu in self._gpus if gpu not in taken])

    def _take_gpu_share(self, locks: Locks) -> List[Gpu]:
        """A share waits only for Muster's jobs, but prefers a card on which nobody else computes."""
        count = math.ceil(round(GPU_SHARES * self._resources.gpus, 6))
        for gpu in sorted(self._gpus, key=lambda gpu: gpu.uuid in self._gpu_users):
            card = _take([gpu.uuid], 1)
            shares = _take_shares(gpu, count) if card else {}
            release(card)
            if shares:
                locks.update(shares)
                return [gpu]
        raise Unavailable(GPU, "a share of a GPU that other jobs have reserved")

    def _poll_gpus(self, max_age: float) -> None:
        if time.monotonic() - self._polled_at < max_age:
            return
        try:
            self._gpu_users = describe_gpu_users()
        except ProgramFailure:
            self._gpu_users = {gpu.uuid: "an unknown process, because nvidia-smi fails" for gpu in self._gpus}
        self._polled_at = time.monotonic()

    def _explain_gpus(self, busy: List[Gpu], is_behind: bool = False) -> Unavailable:
        uses = [f"GPU {gpu.number} is used by {self._gpu_users.get(gpu.uuid, 'another job')}" for gpu in busy]
        count = self._resources.gpus
        what = "a GPU" if count <= 1 else f"{count:g} GPUs"
        order = ", after an earlier job" if is_behind else ""
        can_share = count == 1 and not is_behind and any(gpu.uuid in self._gpu_users for gpu in busy)
        advice = ". To run beside that, cancel the job and request a share, such as --gpus 0.5" if can_share else ""
        return Unavailable(GPU, what + order + (": " + ", ".join(uses) if uses else "") + advice)


def _take_whole_gpu(gpu: Gpu) -> Locks:
    """Shares are taken only under the card's lock, so the lock of a card without any stands for all of them."""
    card = _take([gpu.uuid], 1)
    shares = _take_shares(gpu, GPU_SHARES) if card else {}
    if not shares:
        release(card)
    release(shares)
    return card


def _take_shares(gpu: Gpu, count: int) -> Locks:
    """Takes that many, or else none."""
    shares = _take((f"{gpu.uuid}/{number}" for number in range(GPU_SHARES)), count)
    if len(shares) < count:
        release(shares)
    return shares


def _prefix() -> str:
    """Tests set this variable, so that each has a machine of its own."""
    return f"muster/{os.environ.get('MUSTER_LOCK_NAMESPACE', 'machine')}/"


def _take(names: Iterable[str], count: int) -> Locks:
    """Takes up to `count` of these locks."""
    locks: Locks = {}
    for name in names:
        if len(locks) == count:
            break
        lock = _try_lock(name)
        if lock is not None:
            locks[name] = lock
    return locks


def _try_lock(name: str) -> Optional[socket.socket]:
    lock = socket.socket(socket.AF_UNIX)
    try:
        lock.bind("\0" + _prefix() + name)
    except OSError as error:
        lock.close()
        if error.errno == errno.EADDRINUSE:
            return None
        raise
    return lock
