"""This machine's CPUs, memory and GPUs."""

import math
import os
import re
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, NamedTuple

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.private_folder import user_name
from muster.programs import capture

# A rented machine is often a container, which sees all of its host. Its own limits are in this folder.
CGROUP = Path("/sys/fs/cgroup")
# Without persistence mode, nvidia-smi first initializes every GPU.
QUERY_TIMEOUT_SECONDS = 60
CSV = "--format=csv,noheader"
# A desktop keeps compute processes on its card all day, such as its remote desktop with up to 500 MiB.
DESKTOP_MIB = 1024


class Gpu(NamedTuple):
    # In the order of the PCI bus.
    number: str
    uuid: str
    name: str


class GpuProcess(NamedTuple):
    memory_mib: float
    pid: str
    name: str


def list_cpus(cgroup: Path = CGROUP) -> List[int]:
    cpus = sorted(os.sched_getaffinity(0))
    version_1 = read_text(cgroup / "cpu/cpu.cfs_quota_us") + read_text(cgroup / "cpu/cpu.cfs_period_us")
    quota = re.match(r"(\d+)\s(\d+)", read_text(cgroup / "cpu.max") or version_1)
    return cpus[: math.ceil(int(quota[1]) / int(quota[2]))] if quota else cpus


def total_memory_mib(cgroup: Path = CGROUP) -> int:
    limits = [read_text(cgroup / name).strip() for name in ("memory.max", "memory/memory.limit_in_bytes")]
    installed = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return min([installed, *(int(limit) for limit in limits if limit.isdigit())]) >> 20


def list_gpus(model: str = "") -> List[Gpu]:
    """Like `query_gpus`, but empty if nvidia-smi fails."""
    try:
        return query_gpus(model)
    except ProgramFailure:
        return []


def query_gpus(model: str = "") -> List[Gpu]:
    """Lists those of a model, such as a100 or rtx_4090. Raises ProgramFailure if the driver does not work."""
    if shutil.which("nvidia-smi") is None:
        return []
    text = capture(["nvidia-smi", "--query-gpu=index,uuid,name", CSV], timeout=QUERY_TIMEOUT_SECONDS)
    gpus = [Gpu(*fields) for fields in re.findall(r"(?m)^(\d+), (GPU-[\w-]+), (.*)$", text)]
    pattern = ".?".join(re.escape(word) for word in re.split("[_-]", model)) + r"(\D|$)"
    return [gpu for gpu in gpus if re.search(pattern, gpu.name, re.IGNORECASE)]


def describe_gpu_users() -> Dict[str, str]:
    """Describes the largest compute process on each busy GPU, by the GPU's UUID. Raises ProgramFailure."""
    command = ["nvidia-smi", "--query-compute-apps=gpu_uuid,pid,used_memory,process_name", CSV]
    output = capture(command, timeout=QUERY_TIMEOUT_SECONDS)
    processes: Dict[str, List[GpuProcess]] = {}
    for uuid, pid, memory, name in re.findall(r"(?m)^(GPU-[\w-]+), ([^,]*), ([^,]*), (.*)$", output):
        # Where the driver does not know it, as under WSL, the process may be large.
        known = re.fullmatch(r"(\d+) MiB", memory)
        processes.setdefault(uuid, []).append(GpuProcess(int(known[1]) if known else math.inf, pid, name))
    return {
        uuid: _describe_process(max(users))
        for uuid, users in processes.items()
        if sum(user.memory_mib for user in users) > DESKTOP_MIB
    }


def _describe_process(process: GpuProcess) -> str:
    _, pid, name = process
    # For a process in another container, the name is "[Not Found]", and the ID is the host's.
    if name.startswith("["):
        return f"process {pid}"
    owner = ""
    with suppress(OSError):
        owner = " of " + user_name(os.stat("/proc/" + pid).st_uid)
    return f"{os.path.basename(name)[:40]} (process {pid}{owner})"
