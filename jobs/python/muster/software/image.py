"""Runs a job in a container, with the machine's Apptainer or else the pinned one."""

import os
import re
import shutil
from pathlib import Path
from typing import List, Optional

from muster.encoding import digest
from muster.errors import ProgramFailure
from muster.files import real_path
from muster.programs import ARCHITECTURE, HOST, Variables, capture, say
from muster.software.explain import is_unreachable
from muster.software.tools import Tools

PROGRAMS = ("APPTAINER", "SINGULARITY")
HINTS = {
    "architecture|exec format|no child with platform": f"The image is not built for {ARCHITECTURE}. Build it with: "
    f"docker build --platform linux/{'arm64' if ARCHITECTURE == 'aarch64' else 'amd64'}",
    "namespace|setgroups|id_map|mount propagation": "This machine does not let users start containers. "
    "Its administrator must allow user namespaces, or install Apptainer with its AppArmor profile.",
    "unauthorized|denied|(manifest|name).unknown|reading manifest": "Check the image's name and tag. "
    "For a private image, add --secret APPTAINER_DOCKER_USERNAME --secret APPTAINER_DOCKER_PASSWORD.",
}


def use_image(tools: Tools, root: Path, env: Variables, given: Variables) -> List[str]:
    """Returns the command that runs its arguments in the image."""
    plan, run = tools.plan, tools.run
    installed = _find_installed()
    if installed:
        apptainer = [installed]
    else:
        program = tools.program("apptainer")
        apptainer = ["/usr/bin/env", f"PATH={program.parent}:{env['PATH']}", str(program)]
    image, key = plan.image, plan.key
    if "://" not in image:
        file = real_path(root / image)
        image, key = str(file), digest(f"{file} {file.stat().st_size} {file.stat().st_mtime_ns}")
    entry = tools.cache.ensure(f"image-{key}-{ARCHITECTURE}", lambda folder: _build(tools, apptainer, image, folder))
    if not run.has("packages.txt"):
        run.write("packages.txt", plan.image)
    # Python would prefer the packages in the cluster's home to those of the image.
    env.setdefault("PYTHONNOUSERSITE", "1")
    for prefix in PROGRAMS:
        env.update({f"{prefix}ENV_{name}": value for name, value in given.items()})
        env[prefix + "_NO_EVAL"] = "1"
    options = ["--bind", str(run.store), "--bind", str(tools.cache.root), *(["--nv"] if plan.has_gpus else [])]
    return [*apptainer, "--quiet", "exec", *options, str(entry / "image")]


def _find_installed() -> Optional[str]:
    """Skips the stand-in of Muster's own clusters, which would install into the shared home."""
    for name in ("apptainer", "singularity"):
        for folder in os.get_exec_path():
            program = shutil.which(name, path=folder)
            if program and real_path(Path(program)).parent.name != "muster-tools":
                return program
    return None


def _build(tools: Tools, apptainer: List[str], image: str, entry: Path) -> None:
    folders = {f"{prefix}_{name}": str(tools.cache.temporary) for prefix in PROGRAMS for name in ("CACHEDIR", "TMPDIR")}
    env = {**tools.env, **folders}
    entry.mkdir()
    try:
        if "://" in image:
            say(f"Pulling {image} on {HOST}.")
            *options, reference = _through_mirror(image, tools.mirrors.get("registry", ""))
            capture([*apptainer, "--quiet", "pull", *options, entry / "image", reference], env)
        else:
            (entry / "image").symlink_to(image)
        # It is started once, so that a sweep does not fail in every task. Without FUSE, each would unpack it again.
        if _lacks_fuse(apptainer, entry, env):
            (entry / "image").rename(entry / "packed")
            capture([*apptainer, "--quiet", "build", "--sandbox", entry / "image", entry / "packed"], env)
            (entry / "packed").unlink()
            _start(apptainer, entry, env)
    except ProgramFailure as failure:
        default = "" if is_unreachable(failure) else "Check the value of --container."
        failure.hint = next(
            (hint for cause, hint in HINTS.items() if re.search(cause, failure.output.lower())), default
        )
        raise


def _through_mirror(image: str, registry: str) -> List[str]:
    """Returns the options and the reference for `pull`. The mirror replaces Docker Hub."""
    mirror = f"docker://{registry.partition('://')[2] or registry}/"
    path = re.sub(r"^docker://(docker\.io/)?", "", image)
    if registry and image.startswith("docker://") and not re.match("([^/]*[.:][^/]*|localhost)/", path):
        image = mirror + (path if "/" in path else "library/" + path)
    return ["--no-https", image] if registry.startswith("http://") and image.startswith(mirror) else [image]


def _lacks_fuse(apptainer: List[str], entry: Path, env: Variables) -> bool:
    try:
        return "temporary sandbox" in _start(apptainer, entry, env).lower()
    except ProgramFailure as failure:
        if re.search("(?i)fuse|temporary sandbox", failure.output):
            return True
        raise


def _start(apptainer: List[str], entry: Path, env: Variables) -> str:
    """Returns Apptainer's messages."""
    messages: List[str] = []
    try:
        capture([*apptainer, "exec", entry / "image", "true"], env, on_errors=messages.append)
    except ProgramFailure as failure:
        if "executable file not found" not in failure.output:
            raise
        return failure.output
    return "".join(messages)
