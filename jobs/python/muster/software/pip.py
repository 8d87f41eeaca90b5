"""Runs uv or pip on a prefix."""

import re
from pathlib import Path
from typing import List, Optional

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.programs import ARCHITECTURE, Argument, Variables, capture, say
from muster.software.prefix import activate_prefix, python_version
from muster.software.tools import Tools

# By the error that shows the need for them.
BUILD_TOOLS = [
    ("git", ["git"], "Git executable not found|find command 'git"),
    (
        "compilers",
        ["git", "make", "c-compiler", "cxx-compiler"],
        r"(cc|\+\+)'?( failed)?: (No such file|(command )?not found)|No such file[^:]*: '(g?cc|[gc]\+\+)'|"
        "Unknown compiler|No CMAKE_C(XX)?_COMPILER",
    ),
]


def package_name(requirement: str) -> str:
    """Returns the normalized name (PEP 503)."""
    return re.sub("[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()


class Pip:
    """Commands run in `folder`, where the project's relative paths and settings apply."""

    def __init__(self, tools: Tools, prefix: Path, root: Path) -> None:
        self.tools = tools
        self.prefix = prefix
        self.folder = root / tools.plan.root if (root / tools.plan.root).is_dir() else root
        # More variables for all commands.
        self.variables: Variables = {}
        self._build_tools: List[Path] = []

    @property
    def has_uv(self) -> bool:
        """Whether the prefix's Python is new enough for uv."""
        return not re.fullmatch(r"2\.\d+|3\.[0-7]", python_version(self.prefix) or "")

    def uv(self, *arguments: Argument) -> str:
        return self._capture([self.tools.program("uv"), *arguments])

    def run(self, action: str, *arguments: Argument, variables: Optional[Variables] = None) -> str:
        """Runs `pip ACTION`, and returns its output. It installs git or compilers if they turn out to be missing."""
        python = self.prefix / "bin/python"
        command: List[Argument] = [python, "-m", "pip", action]
        if self.has_uv:
            command = [self.tools.program("uv"), "pip", action, "--python", python]
        while True:
            try:
                return self._capture([*command, *arguments], variables)
            except ProgramFailure as failure:
                if not self._add_build_tools(failure):
                    raise

    def install_exactly(self, requirements: List[str], *options: str) -> None:
        """Installs requirements from the plan's indexes, without their dependencies."""
        if requirements:
            pins = self.tools.write_list("pins.txt", requirements)
            self.run("install", "--no-deps", *options, "-r", self.tools.run.software / "replay.txt", "-r", pins)

    def freeze(self) -> List[str]:
        return re.findall(r"(?m)^(?:-e |\S+==|\S+ @ ).*", self.run("freeze"))

    def _capture(self, command: List[Argument], variables: Optional[Variables] = None) -> str:
        plan = self.tools.plan
        indexes = read_text(self.tools.run.software / "indexes.txt")
        env = {**self.tools.env, **self.variables, **(variables or {})}
        if re.search("(?m)^--index-url", indexes):
            env.pop("UV_DEFAULT_INDEX", None)
        # Files that are written for pip expect the best version of all indexes.
        if "--extra-index-url" in indexes and ("--no-deps" in command or not plan.arguments):
            env.setdefault("UV_INDEX_STRATEGY", "unsafe-best-match")
        # The project's overrides must not change the versions that the user has.
        if plan.platform:
            env["UV_NO_CONFIG"] = "1"
        if plan.needs_version:
            env["PDM_BUILD_SCM_VERSION"] = env.setdefault("SETUPTOOLS_SCM_PRETEND_VERSION", "0.0.0")
        for prefix in [*self._build_tools, self.prefix]:
            if prefix.exists():
                activate_prefix(prefix, env)
        errors: List[str] = []
        return capture(command, env, self.folder, on_errors=errors.append) + "".join(errors)

    def _add_build_tools(self, failure: ProgramFailure) -> bool:
        for name, packages, pattern in BUILD_TOOLS:
            entry = f"{name}-{ARCHITECTURE}"
            if re.search(pattern, failure.output) and all(prefix.name != entry for prefix in self._build_tools):
                say(f"Installing {name}, which a requirement needs.")
                self._build_tools.append(self._install_build_tools(entry, packages))
                return True
        return False

    def _install_build_tools(self, entry: str, packages: List[str]) -> Path:
        return self.tools.cache.ensure(entry, lambda prefix: self.tools.create(prefix, *packages))
