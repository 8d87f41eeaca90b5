"""Software that is on this machine already, and is used as it is. See `ExistingSoftware` in recipe.ts."""

import json
import os
import re
import shlex
from contextlib import suppress
from pathlib import Path
from typing import Dict, List, Optional

from muster.encoding import Json
from muster.errors import Failure
from muster.files import is_below, list_folder, read_text, real_path, remove, write_file, write_link
from muster.programs import HOST, Variables, query
from muster.software.prefix import activate_prefix

DESCRIBE_PYTHON = """import sys; sys.path[:] = filter(None, sys.path); import json
version = "python%d.%d" % sys.version_info[:2] + "t" * ("t" in getattr(sys, "abiflags", ""))
print(json.dumps([sys.executable, sys.prefix, version] + [path for path in sys.path if path.endswith("-packages")]))"""
PATH_LISTS = ("PATH", "PYTHONPATH", "R_LIBS", "R_LIBS_USER")
MAX_FIRST_LINE_BYTES = 1000


def enter_existing(existing: Json, root: Path, env: Variables) -> Optional[Path]:
    """Activates the software in `env`. Returns its environment, if it has one. Raises Failure."""
    for name, value in existing["variables"].items():
        own = ":".join(_relocate(existing, root, path) for path in value.split(":")) if name in PATH_LISTS else value
        env[name] = f"{own}:{env['PATH']}" if name == "PATH" else own
    if not existing["prefix"]:
        return None
    prefix = Path(os.path.expanduser(existing["prefix"]))
    if not (prefix / "bin").is_dir():
        raise Failure(
            f"{HOST} has no environment in {prefix}.\n"
            "  next: Name another one with --software HOST:FOLDER, or install from a file with --software FILE."
        )
    if (prefix / "conda-meta").exists():
        env.pop("VIRTUAL_ENV", None)
        env["CONDA_DEFAULT_ENV"] = prefix.name
        activate_prefix(prefix, env)
    else:
        env.update(VIRTUAL_ENV=str(prefix), PATH=f"{prefix}/bin:{env['PATH']}")
    return prefix


def _relocate(existing: Json, root: Path, path: str) -> str:
    """Returns the job's copy of a path in the user's own folder, unless that is a part of her software."""
    project = existing["project"]
    real = os.path.realpath(path) if project and os.path.isabs(path) else ""
    if not real or not is_below(real, project):
        return path
    if any(is_below(real, f"{project}/{folder}") for folder in existing["folders"]):
        return path
    copy = str(root) + real[len(project) :]
    return copy if os.path.exists(copy) else path


def redirect_editables(existing: Json, root: Path, env: Variables, target: Path) -> None:
    """An editable package would make the job import from, and write to, the user's own folder instead of its copy.

    If she has one, `target` becomes a virtual environment of links to her packages, in which only those paths differ.
    """
    remove(target)
    description = query(["python3", "-c", DESCRIBE_PYTHON], env).splitlines()[-1:] if existing["project"] else []
    if not description:
        return
    executable, prefix, version, *sites = json.loads(description[0])
    entries = {path.name: path for site in reversed(sites) for path in list_folder(Path(site))}
    rewritten = _rewrite_paths(existing, root, entries)
    if not rewritten:
        return
    python, site = real_path(Path(executable)), target / "lib" / version / "site-packages"
    settings = read_text(Path(prefix, "pyvenv.cfg"))
    write_file(target / "pyvenv.cfg", settings or f"home = {python.parent}\ninclude-system-site-packages = true\n")
    for name, path in entries.items():
        if name in rewritten:
            write_file(site / name, rewritten[name])
        elif settings and name != "__pycache__":
            write_link(site / name, path)
    for name in ("python", "python3", version):
        write_link(target / "bin" / name, python)
    for name in ("etc", "include", "share"):
        write_link(target / name, Path(prefix, name))
    for script in _list_commands(Path(executable).parent):
        write_launcher(target / "bin" / script.name, [target / "bin/python", script])


def _rewrite_paths(existing: Json, root: Path, entries: Dict[str, Path]) -> Dict[str, str]:
    """Build backends put the source's path into a .pth file, or into a private module that such a file imports."""
    rewritten = {}
    for name, path in entries.items():
        if re.fullmatch(r".*\.pth|_.*\.py", name) and path.is_file():
            text = read_text(path)
            new = re.sub(r"""(?m)(?:^|(?<=['"]))/[^'"\n\0]*""", lambda match: _relocate(existing, root, match[0]), text)
            if new != text:
                rewritten[name] = new
    return rewritten


def _list_commands(folder: Path) -> List[Path]:
    """Lists the scripts that start the Python of this folder."""
    scripts = []
    for path in list_folder(Path.home() / ".local/bin") + list_folder(folder):
        with suppress(OSError), path.open("rb") as file:
            start = file.read(MAX_FIRST_LINE_BYTES)
            if start.startswith(b"#!") and os.fsencode(folder / "python") in b"".join(start.splitlines()[:2]):
                scripts.append(path)
    return scripts


def write_launcher(path: Path, command: List[Path]) -> None:
    write_file(path, f'#!/bin/sh\nexec {" ".join(shlex.quote(str(part)) for part in command)} "$@"\n', 0o700)
