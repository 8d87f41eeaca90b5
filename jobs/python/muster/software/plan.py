"""The CLI's plan for a job's software. `RecipeSettings` in recipe.ts describes the fields."""

from typing import Dict, List, NamedTuple, Optional

from muster.encoding import Json, snake_case
from muster.files import read_json
from muster.run import Run


class Plan(NamedTuple):
    id: str
    key: str
    source: str
    project: str
    image: str
    is_notebook: bool
    has_gpus: bool
    has_repository: bool
    files: List[str]
    tools: Json
    details: List[str]
    uses_machine: bool
    host: str
    names_environment: bool
    locale_uses: List[str]

    root: str
    commands: List[str]
    pythons: List[str]
    arguments: List[str]
    export: List[str]
    environment: str
    date: str
    is_script: bool
    is_package: bool
    needs_version: bool

    channels: List[str]
    conda_attempts: List[Json]
    conda_builds: List[str]
    loosening: str
    essential: List[str]
    versions: Dict[str, str]

    platform: str
    packages: List[Json]
    omitted: List[str]
    r_packages: List[Json]
    conda_name: str
    aliases: List[str]
    python_path: List[str]
    run_files: Dict[str, str]
    projects: List[Json]
    existing: Optional[Json] = None


def read_plan(run: Run) -> Plan:
    return Plan(**snake_case(read_json(run.software / "plan.json")))
