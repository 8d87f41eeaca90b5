"""A run's folder, which is its whole state. The README lists its files."""

import os
from pathlib import Path
from typing import Dict, List, NamedTuple, Optional

from muster.encoding import snake_case
from muster.files import read_json, read_text, real_path, write_file


class Settings(NamedTuple):
    """What the CLI has decided about a run. See `RunSettings` in run-files.ts."""

    batch: str
    is_managed: bool
    command: List[str] = []
    variables: Dict[str, str] = {}
    locale: Dict[str, str] = {}
    has_secrets: bool = False
    requests_gpus: bool = False
    project: str = ""
    project_path: str = ""
    subfolder: str = ""
    laptop_path: str = ""
    is_path_optional: bool = False
    laptop_home: str = ""
    outside_paths: Dict[str, str] = {}
    names_stray_files: bool = False
    buckets: List[Dict[str, str]] = []
    install_on: str = "worker"
    input: str = "none"
    columns: int = 0
    output_file: str = ""
    error_file: str = ""
    task_count: int = 0
    task_limit: int = 0
    needs_own_job: bool = False
    shares_folder: bool = False
    resumes: bool = False
    cache_names: List[str] = []
    withheld_names: List[str] = []


class Task(NamedTuple):
    """One task of a sweep."""

    number: int
    name: str
    value: str


class Run:
    def __init__(self, folder: Path) -> None:
        self.folder = real_path(folder)
        self.name = self.folder.name
        self.store = self.folder.parent
        self.secrets = self.folder / ".muster-secrets"
        self.software = self.folder / "software"
        self._settings: Optional[Settings] = None

    @property
    def settings(self) -> Settings:
        if self._settings is None:
            fields = snake_case(read_json(self.folder / "settings.json", {}))
            # A newer CLI may have added fields.
            self._settings = Settings(**{name: fields[name] for name in Settings._fields if name in fields})
        return self._settings

    @property
    def job(self) -> str:
        """Its ID in the batch system. Empty until it is submitted."""
        return self.read("job")

    @property
    def is_sweep(self) -> bool:
        return self.settings.task_count > 0

    @property
    def has_task_folders(self) -> bool:
        """Whether its tasks each work in a view of the tree, and never write to the tree's own files."""
        return self.is_sweep and not self.settings.shares_folder

    @property
    def is_at_laptop_path(self) -> bool:
        return bool(self.settings.laptop_path) and not self.has("other-path")

    @property
    def tree(self) -> Path:
        """The folder that contains its copy of the project, and what lies beside the project on the laptop."""
        return real_path(self.folder / "tree")

    @property
    def files(self) -> Path:
        """Its copy of the project."""
        return self.tree / self.settings.project_path

    def has(self, name: str) -> bool:
        return os.path.exists(self.folder / name)

    def read(self, name: str) -> str:
        return read_text(self.folder / name).strip()

    def write(self, name: str, value: object = "") -> None:
        write_file(self.folder / name, f"{value}\n")

    def command_for(self, mode: str, with_profile: bool = False) -> List[str]:
        """Returns the command that runs a mode of main.py, in the version that submitted this run."""
        script = self.folder / "program/shell" / ("job.sh" if with_profile else "python.sh")
        return ["/bin/bash", str(script), str(self.folder), mode]

    def tasks(self) -> List[Task]:
        return [parse_task(record) for record in read_text(self.folder / "values").split("\0")[:-1]]

    def task_codes(self) -> Dict[int, int]:
        """Returns the exit code of each task that has one."""
        pairs = (name.partition(".") for name in os.listdir(self.folder / "ended"))
        return {int(number): int(code) for number, _, code in pairs if number.isdigit()}


def parse_task(record: str) -> Task:
    number, name, value = record.split(" ", 2)
    return Task(int(number), name, value)
