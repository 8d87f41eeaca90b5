"""Resolves an environment's conda packages."""

import json
import os
import re
from pathlib import Path
from typing import Dict, List, Set

from muster.encoding import Json
from muster.errors import ProgramFailure
from muster.files import copy_entry, read_json, read_text, remove, write_file
from muster.programs import ARCHITECTURE, capture
from muster.software.explain import is_unsolvable, raise_if_fatal
from muster.software.r_packages import find_load_failure
from muster.software.tools import Tools

PLATFORM = "linux-" + ARCHITECTURE.replace("x86_", "")
MAX_LOOSENINGS = 12
# A top-level branch of the solver's tree drawing, which is the only form in which it names the culprits.
BLAMED = re.compile("(?m)^ {0,4}[\u251c\u2514]\u2500 ([a-z0-9_.-]+)(.*)")


def install_conda_packages(tools: Tools, prefix: Path, python: str) -> List[str]:
    """Tries the plan's attempts, strictest first. Returns messages about what had to be loosened."""
    plan = tools.plan
    changes: List[str] = []
    if plan.conda_builds and plan.platform == PLATFORM:
        try:
            tools.create_explicit(prefix, plan.conda_builds)
            return changes
        except ProgramFailure as failure:
            raise_if_fatal(failure)
            changes.append("Your exact conda builds could not be installed, so other builds are used.")
    attempts = list(plan.conda_attempts) or [{"message": "", "specs": ["python=@PYTHON@", "pip"]}]
    for count in range(len(attempts) + MAX_LOOSENINGS, 0, -1):
        attempt = attempts.pop(0)
        specs = [spec.replace("@PYTHON@", python) for spec in attempt["specs"]]
        # Where the user's versions are known, the exact differences are listed instead of each step.
        if attempt["message"] and (attempt in plan.conda_attempts or not plan.versions):
            changes.append(attempt["message"])
        try:
            _solve(tools, prefix, specs)
            if not attempts or not find_load_failure(tools, prefix):
                break
        except ProgramFailure as failure:
            if not is_unsolvable(failure) or count == 1:
                raise
            attempts = attempts or [_loosen(tools, specs, failure)]
    return changes


def _solve(tools: Tools, prefix: Path, specs: List[str]) -> None:
    channels = [tools.through_mirror(channel) for channel in tools.plan.channels or ["conda-forge"]]
    file = tools.write_list("environment.yml", [json.dumps({"channels": channels, "dependencies": specs})])
    remove(prefix)
    tools.micromamba("create", prefix, "--channel-priority", "flexible", "--file", file)


def _loosen(tools: Tools, specs: List[str], failure: ProgramFailure) -> Json:
    """Returns an attempt in which each spec that the solver has blamed is one step less strict, or raises."""
    plan = tools.plan
    if plan.loosening == "none" or "__cuda" in failure.output:
        raise failure
    blamed = dict(BLAMED.findall(os.fsencode(failure.output).decode(errors="replace")))
    loosened = []
    steps: Dict[str, List[str]] = {}
    for spec in specs:
        qualified, _, version = spec.replace("==", "=").partition("=")
        name = qualified.rpartition("::")[2]
        minor = ".".join(version.split(".")[:2])
        is_essential = name == "python" or name in plan.essential
        if name not in blamed or "=" in version:
            loosened.append(spec)
        elif version != minor:
            loosened.append(f"{qualified}={minor}")
            steps.setdefault("Trying other patch releases of", []).append(name)
        elif version and name != "python" and (plan.loosening == "any" or not is_essential):
            loosened.append(qualified)
            steps.setdefault("Trying any version of", []).append(name)
        elif not is_essential and re.search(_absence_pattern(tools, name), blamed[name]):
            steps.setdefault("Skipping what these channels do not have for Linux", []).append(name)
        else:
            loosened.append(spec)
    if not steps:
        if not (plan.versions or plan.essential) and "does not exist" not in blamed.get("python", ""):
            failure.hint = (
                "This export does not fit the workers. "
                "List only what you installed yourself: conda env export --from-history > environment.yml"
            )
        raise failure
    message = "\n".join(f"{step}: {' '.join(sorted(names))}" for step, names in steps.items())
    return {"message": message, "specs": loosened}


def _absence_pattern(tools: Tools, name: str) -> str:
    """Conda may have an R package only for other releases of R. Her own copy can then be sent."""
    is_for_r = any(package["name"] == name for package in tools.plan.r_packages)
    return "does not exist|not installable" if is_for_r else "does not exist"


def install_pixi_packages(tools: Tools, prefix: Path) -> None:
    """Pixi checks or makes the lock file in a private copy. Installing it as a plain list lets the mirror cover it."""
    software, copy = tools.run.software, tools.cache.temporary / "pixi"
    manifest = read_text(software / "pixi.toml").replace("@PLATFORM@", PLATFORM)
    write_file(copy / "pixi.toml", manifest)
    if (software / "pixi.lock").exists():
        copy_entry(software / "pixi.lock", copy / "pixi.lock")
    mirror = tools.mirrors.get("conda")
    if mirror:
        hosts = {tools.default_host(tools.program("micromamba"), "--no-rc"), *re.findall('https?://[^/"]+', manifest)}
        lines = "".join(f'"{host}/" = ["{mirror}/"]\n' for host in sorted(hosts))
        write_file(copy / ".pixi/config.toml", "[mirrors]\n" + lines)
    export = ["workspace", "export", "conda-explicit-spec", "--manifest-path", "pixi.toml", "--no-install"]
    selection = ["--ignore-pypi-errors", "--environment", tools.plan.environment, "--platform", PLATFORM]
    capture([tools.program("pixi"), *export, *selection, "out"], tools.env, cwd=copy)
    urls = [line for file in copy.glob("out/*") for line in read_text(file).splitlines() if "://" in line]
    tools.create_explicit(prefix, urls)


def read_conda_records(prefix: Path) -> Dict[str, Json]:
    """Returns the record of each installed package by name, without its list of files."""
    fields = ("name", "version", "url", "sha256", "md5", "depends")
    records = (read_json(file) for file in sorted(prefix.glob("conda-meta/*.json")))
    return {record["name"]: {field: record.get(field) for field in fields} for record in records}


def list_builds(tools: Tools, records: Dict[str, Json]) -> List[str]:
    """Lists packages for `create_explicit`. The host is left out, because it may change or contain a password."""
    host = re.sub("^.*://([^/]*@)?", "", tools.conda_host()) + "/"
    lines: List[str] = []
    visited: Set[str] = set()

    def add(name: str) -> None:
        if name in visited or name not in records:
            return
        visited.add(name)
        record = records[name]
        # A package's installation script needs its dependencies, and pip needs Python, which lists pip too.
        for dependency in record["depends"] or []:
            if (name, dependency) != ("python", "pip"):
                add(re.split("[ =<>!~[]", dependency)[0])
        lines.append(f"{record['url'].split(host, 1)[-1]}#{record['sha256'] or record['md5']}")

    for name in ["python", *records]:
        add(name)
    return lines


def compare_versions(expected: Dict[str, str], records: Dict[str, Json]) -> List[str]:
    """Describes each package that the worker lacks, or has in another version than the user."""
    absent = [name for name in expected if name not in records]
    return [
        f"{name} {records[name]['version']} instead of {version}"
        for name, version in expected.items()
        if name in records and not f"{records[name]['version']}.".startswith(version + ".")
    ] + (["not installed: " + ", ".join(absent)] if absent else [])
