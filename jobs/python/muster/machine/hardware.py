"""This machine's CPUs, memory and GPUs."""

import math
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, NamedTuple

from muster.files import read_text
from muster.private_folder import user_name
from muster.programs import capture, query

# A rented machine is often a container, which sees all of its host. Its own limits are in this folder.
CGROUP = Path("/sys/fs/cgroup")
# Without persistence mode, nvidia-smi first initializes every GPU.
QUERY_TIMEOUT_SECONDS = 60
CSV = "--format=csv,noheader"


class Gpu(NamedTuple):
    # In the order of the PCI bus.
    number: str
    uuid: str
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
    """Lists those of a model, such as a100 or rtx_4090. Empty if nvidia-smi is missing or fails."""
    text = query(["nvidia-smi", "--query-gpu=index,uuid,name", CSV], timeout=QUERY_TIMEOUT_SECONDS)
    gpus = [Gpu(*fields) for fields in re.findall(r"(?m)^(\d+), (GPU-[\w-]+), (.*)$", text)]
    pattern = ".?".join(re.escape(word) for word in re.split("[_-]", model)) + r"(\D|$)"
    return [gpu for gpu in gpus if re.search(pattern, gpu.name, re.IGNORECASE)]


def describe_gpu_users() -> Dict[str, str]:
    """Describes one compute process on each GPU that has any, by the GPU's UUID. Raises ProgramFailure."""
    command = ["nvidia-smi", "--query-compute-apps=gpu_uuid,pid,process_name", CSV]
    rows = re.findall(r"(?m)^(GPU-[\w-]+), ([^,]*), (.*)$", capture(command, timeout=QUERY_TIMEOUT_SECONDS))
    return {uuid: _describe_process(pid, name) for uuid, pid, name in rows}


def _describe_process(pid: str, name: str) -> str:
    # For a process in another container, the name is "[Not Found]", and the ID is the host's.
    if name.startswith("["):
        return f"process {pid}"
    owner = ""
    with suppress(OSError):
        owner = " of " + user_name(os.stat("/proc/" + pid).st_uid)
    return f"{os.path.basename(name)[:40]} (process {pid}{owner})"
