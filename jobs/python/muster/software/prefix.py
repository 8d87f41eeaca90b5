"""An installed conda prefix."""

import re
from pathlib import Path
from typing import List, Optional

from muster.files import set_writable
from muster.programs import Variables, capture, parse_variables, say

SOURCE_SCRIPTS = 'for script; do source "$script" >/dev/null; done; exec /usr/bin/env -0'


def python_version(prefix: Path) -> Optional[str]:
    """Returns MAJOR.MINOR, without starting Python."""
    matches = (re.match(r"python-(\d+\.\d+)\.", path.name) for path in prefix.glob("conda-meta/python-[0-9]*"))
    version = next((match[1] for match in matches if match), None)
    if version is None and (prefix / "pyvenv.cfg").exists():
        return next((path.name[len("python") :] for path in prefix.glob("lib/python[0-9].*")), None)
    return version


def site_packages(prefix: Path) -> Path:
    return prefix / f"lib/python{python_version(prefix)}/site-packages"


def activate_prefix(prefix: Path, env: Variables) -> None:
    """Activates a prefix in `env`, without the cost of starting a package manager."""
    env.update(CONDA_PREFIX=str(prefix), PATH=f"{prefix}/bin:{env['PATH']}")
    source_scripts(sorted(prefix.glob("etc/conda/activate.d/*.sh")), env)


def source_scripts(scripts: List[Path], env: Variables, cwd: Optional[Path] = None) -> None:
    """Applies the changes that bash scripts make to `env`."""
    if not scripts:
        return
    errors: List[str] = []
    output = capture(["/bin/bash", "--norc", "-c", SOURCE_SCRIPTS, "bash", *scripts], env, cwd, on_errors=errors.append)
    for line in "".join(errors).splitlines():
        say(line)
    # A script has called `exit`.
    if output:
        env.clear()
        env.update(parse_variables(output))


def protect(prefix: Path) -> None:
    """Keeps a job's pip or R from changing what other jobs use. Both then install into the run's own folder."""
    packages = site_packages(prefix)
    for folder in [prefix / "bin", prefix / "conda-meta", prefix / "lib/R/library", packages, *packages.glob("*-info")]:
        if folder.exists():
            set_writable(folder, False)
