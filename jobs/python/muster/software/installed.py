"""Reproduces the Python packages that the user has installed. See `PinnedPackage` in recipe.ts.

A package in a public index may have the name and version of her private one. So each is compared with the hashes of
her files before any of its code runs: a wheel after it is unpacked, and a source archive before it is built.
"""

import csv
import hashlib
import re
import shlex
import tarfile
import zipfile
from base64 import urlsafe_b64encode
from pathlib import Path
from typing import Dict, Iterator, List, Set

from muster.encoding import Json, digest
from muster.errors import ProgramFailure
from muster.files import copy_tree, read_text, real_path
from muster.software.conda import PLATFORM
from muster.software.cpu_builds import TORCH_PACKAGES, install_cpu_torch, install_from_torch_index, is_cuda_library
from muster.software.cuda_builds import install_cuda_torch
from muster.software.declared import CPU_NOTE
from muster.software.explain import abridge, is_unreachable, is_unsolvable, raise_if_fatal
from muster.software.mirrors import download
from muster.software.pip import Pip, package_name
from muster.software.prefix import python_version, site_packages
from muster.software.resolution import Resolution

# The extras that add CUDA to a package, and a package that shows that the user has them already.
CUDA_EXTRAS = {"jax": ("cuda12", "jax-cuda"), "tensorflow": ("and-cuda", "nvidia-cudnn")}
MAX_SOURCE_FILE_BYTES = 2**24
DIFFERENT = "the index has different code under this name and version"


def resolve_installed(pip: Pip, resolution: Resolution) -> None:
    plan = pip.tools.plan
    packages = {package["name"]: package for package in plan.packages}
    torch = {name: one["version"] for name, one in packages.items() if name in TORCH_PACKAGES and "url" not in one}
    public = {name: version.partition("+")[0] for name, version in torch.items()}
    origin = install_cpu_torch(pip, public)
    replaced: Set[str] = set()
    if origin:
        replaced = {*torch, *filter(is_cuda_library, packages)}
        resolution.notes.append(CPU_NOTE)
        if origin == "index":
            resolution.cpu_builds = [f"{name}=={version}" for name, version in public.items()]
    elif not plan.has_gpus and "torch" not in packages and any(name in packages for name in CUDA_EXTRAS):
        replaced = set(filter(is_cuda_library, packages))
        if replaced:
            resolution.notes.append("The CUDA libraries are left out, because this job has no --gpus.")
    elif "torch" in torch and install_cuda_torch(pip, resolution, [_pin(one) for one in plan.packages]):
        replaced = {*torch, *filter(is_cuda_library, packages)}
    elif torch.get("torch", "").endswith("+cpu"):
        replaced = set(torch)
        resolution.pip = [f"{name}=={version}" for name, version in public.items()]
        resolution.changes.append(f"the CUDA build of torch {public['torch']} instead of the CPU build")
    resolution.reproduced = [name for name in packages if name not in replaced]
    reproduce(pip, resolution.reproduced)
    pip.install_exactly(resolution.pip)
    if pip.has_uv and packages:
        _complete(pip, resolution, adds_missing=plan.platform != PLATFORM or bool(resolution.pip))


def add_missing(pip: Pip, resolution: Resolution) -> None:
    """Adds those of the user's packages that the project's file has not brought."""
    present = set(map(package_name, pip.run("list", "--format=freeze").split()))
    resolution.reproduced = [one["name"] for one in pip.tools.plan.packages if one["name"] not in present]
    reproduce(pip, resolution.reproduced)


def reproduce(pip: Pip, names: List[str]) -> None:
    """Installs these of the user's packages, and then the files that the CLI has sent. One failure names all."""
    packages = [package for package in pip.tools.plan.packages if package["name"] in names]
    special = [one for one in packages if one["name"] in TORCH_PACKAGES and "+" in one["version"] and "url" not in one]
    if special:
        install_from_torch_index(pip, [_pin(one) for one in special], special[0]["version"].partition("+")[2])
    without_wheel = _install_wheels(pip, [one for one in packages if "url" not in one and one not in special])
    problems = {}
    for package in without_wheel + [one for one in packages if "url" in one]:
        try:
            _build(pip, package)
        except ProgramFailure as failure:
            raise_if_fatal(failure)
            problems[package["name"]] = failure.output
    if problems:
        raise _unavailable(packages, problems)
    sent = pip.tools.run.software / "packages"
    if sent.is_symlink():
        copy_tree(real_path(sent), site_packages(pip.prefix))


def _pin(package: Json) -> str:
    return f"{package['name']}=={package['version']}"


def _install_wheels(pip: Pip, packages: List[Json]) -> List[Json]:
    """Returns the packages that have no wheel. They are found by bisection, because an installer names only one."""
    try:
        pip.install_exactly([_pin(package) for package in packages], "--only-binary", ":all:")
    except ProgramFailure as failure:
        if is_unreachable(failure) or not is_unsolvable(failure):
            raise
        half = len(packages) // 2
        return _install_wheels(pip, packages[:half]) + _install_wheels(pip, packages[half:]) if half else packages
    # This must precede the next start of the prefix's Python, which would run a wheel's .pth files.
    folders = {package_name(path.name.split("-")[0]): path for path in site_packages(pip.prefix).glob("*.dist-info")}
    different = [one["name"] for one in packages if one["name"] in folders and not _is_same(one, folders[one["name"]])]
    if different:
        raise _unavailable(packages, dict.fromkeys(different, DIFFERENT))
    return []


def _is_same(package: Json, folder: Path) -> bool:
    rows = [row for row in csv.reader(read_text(folder / "RECORD").splitlines()) if len(row) > 1]
    hashes = {row[1].partition("=")[2] for row in rows if row[0].endswith(".py") and not row[0].startswith("..")}
    tags = sorted(re.findall(r"(?m)^Tag: (\S+)", read_text(folder / "WHEEL")))
    if package["digest"] and tags == package["tags"] and read_text(folder / "INSTALLER").strip() != "conda":
        return bool(digest(" ".join(sorted(hashes))) == package["digest"])
    return _is_similar(package, hashes)


def _is_similar(package: Json, hashes: Set[str]) -> bool:
    """Builds of the same code differ in a few generated files."""
    return 2 * len(hashes.intersection(package["sample"])) >= len(package["sample"])


def _build(pip: Pip, package: Json) -> None:
    requirement = f"{package['name']} @ {package.get('url') or _download_source(pip, package).as_uri()}"
    try:
        pip.install_exactly([requirement])
    except ProgramFailure as failure:
        # Many old packages import their dependencies in setup.py.
        if "No module named" not in failure.output:
            raise
        pip.install_exactly([requirement], "--no-build-isolation")


def _download_source(pip: Pip, package: Json) -> Path:
    tools = pip.tools
    # With this metadata, uv finds the archive without building it.
    metadata = ["[[dependency-metadata]]", f'name = "{package["name"]}"', f'version = "{package["version"]}"']
    options = ["--no-deps", "--format", "pylock.toml", "--config-file", str(tools.write_list("uv.toml", metadata))]
    version = python_version(pip.prefix) if pip.has_uv else "3.8"
    inputs = [tools.run.software / "indexes.txt", tools.write_list("source.txt", [_pin(package)])]
    try:
        lock = pip.uv("pip", "compile", *options, f"--python-version={version}", *inputs)
    except ProgramFailure as failure:
        if not is_unsolvable(failure):
            raise
        lock = ""
    url = re.search(r'(?m)^sdist = .*?url = "([^"]+)"', lock)
    if url is None:
        raise ProgramFailure(f"no index that the worker knows has it for {PLATFORM}")
    archive = tools.cache.temporary / re.split("[?#]", url[1])[0].rpartition("/")[2]
    download(url[1], archive, tools.env)
    hashes = {urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=") for data in _read_sources(archive)}
    if not package["sample"]:
        raise ProgramFailure("the index has only a source archive, which cannot be compared with your copy")
    if not _is_similar(package, hashes):
        raise ProgramFailure(DIFFERENT)
    return archive


def _read_sources(archive: Path) -> Iterator[bytes]:
    try:
        if archive.suffix == ".zip":
            with zipfile.ZipFile(str(archive)) as files:
                for name in files.namelist():
                    yield files.open(name).read(MAX_SOURCE_FILE_BYTES)
            return
        with tarfile.open(str(archive)) as members:
            for member in members:
                content = members.extractfile(member) if member.isfile() else None
                yield content.read(MAX_SOURCE_FILE_BYTES) if content else b""
    except (tarfile.TarError, zipfile.BadZipFile, EOFError) as error:
        raise ProgramFailure(f"its source archive cannot be read: {error}") from None


def _unavailable(packages: List[Json], problems: Dict[str, str]) -> ProgramFailure:
    failed = [package for package in packages if package["name"] in problems]
    lines = [f"  {one['name']} {one['version']}: {abridge(problems[one['name']])}" for one in failed]
    hint = "Uninstall what the job does not need, or list what it needs in a file and add --software FILE."
    options = [f"--allow {shlex.quote(one['location'])}" for one in failed if one["location"]]
    if options:
        hint = f"To send your own copy, add: {' '.join(options)}\n        {hint}"
    return ProgramFailure("\n".join(["These of your packages are not available on the worker:", *lines]), hint=hint)


def _complete(pip: Pip, resolution: Resolution, adds_missing: bool) -> None:
    """Adds what her packages need only on this worker, and names what is inconsistent among them."""
    plan = pip.tools.plan
    needed = [
        f"{one['name']}[{CUDA_EXTRAS[one['name']][0]}]=={one['version']}"
        for one in plan.packages
        if plan.has_gpus and one["name"] in CUDA_EXTRAS
        if not any(name.startswith(CUDA_EXTRAS[one["name"]][1]) for name in resolution.reproduced)
    ]
    problems = _check(pip)
    if adds_missing:
        needed += re.findall("requires `([^`]+)`, but it's not installed", "\n".join(problems))
    if needed:
        before = pip.freeze()
        pins = pip.tools.write_list("kept.txt", [pin for pin in before if "==" in pin])
        pip.run("install", "--only-binary", ":all:", "-c", pins, "-r", pip.tools.write_list("needed.txt", needed))
        added = [pin for pin in pip.freeze() if pin not in before]
        resolution.pip += added
        if added:
            resolution.changes.append("added for this worker: " + ", ".join(added))
        problems = _check(pip)
    resolution.notes += [f"warning: {plan.source} is inconsistent. {problem}" for problem in problems[:10]]


def _check(pip: Pip) -> List[str]:
    plan = pip.tools.plan
    try:
        pip.run("check")
        return []
    except ProgramFailure as failure:
        raise_if_fatal(failure)
        problems = re.findall(r"(?m)^(The package `([^`]+)` requires `([^`]+)`.*)", failure.output)
    pinned = {package["name"] for package in plan.packages}
    # Each run adds the project's own packages, and the user does have those that are omitted.
    own = {*(project["name"] for project in plan.projects), *plan.omitted}
    return [line for line, name, needed in problems if name in pinned and package_name(needed) not in own]
