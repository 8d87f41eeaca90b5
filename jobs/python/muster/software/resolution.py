"""The exact contents of an environment, which the first worker records for all others."""

from typing import List, Optional

from muster.encoding import Json


class Resolution:
    def __init__(self, recorded: Optional[Json] = None) -> None:
        recorded = recorded or {}
        # For `Tools.create_explicit`.
        self.conda: List[str] = recorded.get("conda", [])
        # Pinned requirements from PyTorch's index for CPUs, and from the plan's indexes.
        self.cpu_builds: List[str] = recorded.get("cpu_builds", [])
        self.pip: List[str] = recorded.get("pip", [])
        # PyTorch and its libraries, from its index for the version of CUDA that `torch_backend` names.
        self.cuda_builds: List[str] = recorded.get("cuda_builds", [])
        self.torch_backend: str = recorded.get("torch_backend", "")
        # The names of those of the user's installed packages that are reproduced as they are.
        self.reproduced: List[str] = recorded.get("reproduced", [])
        # Requirements in the job's own folders, which each run installs for itself.
        self.projects: List[str] = recorded.get("projects", [])
        # Messages for each run: what differs from the user's software, and what else she should know.
        self.changes: List[str] = recorded.get("changes", [])
        self.notes: List[str] = recorded.get("notes", [])
