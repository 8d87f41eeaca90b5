"""Measures a command. The kernel reports only the largest process of a pool, and nothing if the job is killed."""

import os
import re
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Container, Dict, List, Optional

from muster.batch.system import Allocation
from muster.files import read_text
from muster.run import Run
from muster.worker.gpu_use import GpuWatch

SAVE_SECONDS = 60


class UsageMeter:
    """Measures the descendants of this process.

    It writes one line: seconds, CPU seconds, peak KiB, and the CPUs and MiB that were allocated.
    """

    def __init__(self, run: Run, allocation: Allocation, file: Path) -> None:
        self._run = run
        self._allocation = allocation
        self._file = file
        self._started_at = time.monotonic()
        self._due_at = 0.0
        self._saved_at = 0.0
        self._saved_kib = 0
        self._lock = threading.Lock()
        self._gpu = GpuWatch(run) if run.settings.requests_gpus else None
        self.peak_kib = 0
        # The memory in the last sample that no file backs, and that the kernel therefore cannot drop.
        self.anonymous_kib = 0

    def keep_sampling(self) -> None:
        while True:
            time.sleep(0.5)
            self.sample_if_due()

    def sample_if_due(self) -> None:
        now = time.monotonic()
        if now < self._due_at:
            return
        tree = process_tree(os.getpid())[1:]
        sizes = "".join(_read(pid, "smaps_rollup") for pid in tree)
        self.peak_kib = max(self.peak_kib, _sum_field("Pss:", sizes))
        self.anonymous_kib = _sum_field("Pss_Anon:", sizes)
        self._due_at = now + max(1, 100 * (time.monotonic() - now))
        if self._gpu:
            self._gpu.sample_if_due(tree)
        if any(_read(pid, "comm") == "srun\n" for pid in tree):
            (self._run.folder / "has-steps").touch()
        if self.peak_kib > 1.2 * self._saved_kib or now > self._saved_at + SAVE_SECONDS:
            self._saved_at, self._saved_kib = now, self.peak_kib
            ticks = sum(int(field) for pid in tree for field in _read_stat(pid)[11:15])
            with self._lock:
                self._save(ticks / os.sysconf("SC_CLK_TCK"), self.peak_kib)

    def finish(self, cpu_seconds: float, largest_kib: int) -> None:
        # The lock is never released, so that no later sample replaces these figures.
        self._lock.acquire()
        self.peak_kib = max(self.peak_kib, largest_kib)
        with suppress(OSError):
            self._save(cpu_seconds, self.peak_kib)

    def _save(self, cpu_seconds: float, kib: int) -> None:
        seconds, allocation = time.monotonic() - self._started_at, self._allocation
        self._file.write_text(f"{seconds:.3f} {cpu_seconds:.3f} {kib} {allocation.cpus} {allocation.memory_mib}\n")


def find_oom_counter() -> Optional[Path]:
    """Returns the file in which this process's cgroup counts the kills for lack of memory."""
    for line in _read(os.getpid(), "cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        name = {"": "memory.events", "memory": "memory.oom_control"}.get(controllers)
        for group in [Path(path), *Path(path).parents] if name else []:
            file = Path(f"/sys/fs/cgroup/{controllers}/{group}/{name}")
            if os.access(file, os.R_OK):
                return file
    return None


def count_oom_kills(counter: Optional[Path]) -> int:
    return _sum_field("oom_kill", read_text(counter)) if counter else 0


def _sum_field(name: str, text: str) -> int:
    return sum(int(number) for number in re.findall(rf"(?m)^{name} +(\d+)", text))


def anonymous_kib(pids: List[int]) -> int:
    """Returns the memory of these processes that no file backs."""
    return _sum_field("Pss_Anon:", "".join(_read(pid, "smaps_rollup") for pid in pids))


def process_tree(root: int, excluded: Container[int] = ()) -> List[int]:
    """Lists a process and its descendants, parents first. It leaves out those in `excluded`, and theirs."""
    children: Dict[int, List[int]] = {}
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit() and int(name) not in excluded):
        for parent in _read_stat(pid)[1:2]:
            children.setdefault(int(parent), []).append(pid)
    tree = [root]
    for pid in tree:
        tree.extend(children.pop(pid, []))
    return tree


def _read(pid: int, name: str) -> str:
    try:
        with open(f"/proc/{pid}/{name}", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def _read_stat(pid: int) -> List[str]:
    """Returns the fields that follow the name, or none if the process is gone."""
    return _read(pid, "stat").rpartition(")")[2].split()
