"""The pinned tools that install a run's software."""

import os
import re
from pathlib import Path
from typing import List, Optional

from muster.errors import ProgramFailure
from muster.files import write_file, write_link
from muster.programs import ARCHITECTURE, Argument, Variables, capture, query, say
from muster.run import Run
from muster.software.cache import Cache
from muster.software.explain import explain_failure
from muster.software.gpu import Gpu
from muster.software.mirrors import download, mirror_variables, read_mirrors
from muster.software.plan import Plan


class Tools:
    """Methods raise ProgramFailure while the cache builds an entry, and otherwise Failure."""

    def __init__(self, run: Run, plan: Plan, cache: Path, env: Variables, job: str) -> None:
        self.run = run
        self.plan = plan
        self.gpu: Optional[Gpu] = None
        # Whether this process has installed the job's environment.
        self.has_installed = False
        self.mirrors = read_mirrors()
        self.cache = Cache(
            cache,
            is_shared=cache == run.store / ".cache",
            failure_file=run.software / f"failed-{job}" if job else None,
            explain=lambda failure: explain_failure(failure, run, plan, cache, self.mirrors),
        )
        downloads = self.cache.downloads
        # These keep the tools' files out of the home, which may be read-only, and turn their prompts into errors.
        self._env = {
            "GIT_SSH_COMMAND": "ssh -o BatchMode=yes",
            **{name: value for name, value in env.items() if name not in ("PYTHONHOME", "PYTHONPATH")},
            **mirror_variables(self.mirrors, env),
            # A stand-in would wait for the lock of the installation that has called it.
            "PATH": re.sub("[^:]*/software/first:|:[^:]*/software/last", "", env.get("PATH", "/usr/bin:/bin")),
            "XDG_CACHE_HOME": str(downloads),
            "MAMBA_ROOT_PREFIX": str(downloads / "mamba"),
            "CONDA_PKGS_DIRS": str(downloads / "conda"),
            "PIXI_CACHE_DIR": str(downloads / "pixi"),
            "PIXI_TLS_ROOT_CERTS": "system",
            "UV_CACHE_DIR": str(downloads / "uv"),
            "UV_PYTHON_DOWNLOADS": "never",
            "UV_SYSTEM_CERTS": "1",
            "UV_NO_WRAP": "1",
            "NO_COLOR": "1",
            "GIT_TERMINAL_PROMPT": "0",
            "PIP_NO_INPUT": "1",
            "PYTHONNOUSERSITE": "1",
        }

    @property
    def env(self) -> Variables:
        return {**self._env, **({"TMPDIR": str(self.cache.temporary)} if self.cache.is_building else {})}

    def assume_gpu(self, gpu: Optional[Gpu]) -> None:
        """Makes the installers choose builds for this GPU, or for none."""
        self.gpu = gpu
        self._env["CONDA_OVERRIDE_CUDA"] = gpu.conda_cuda if gpu else self._env.get("CONDA_OVERRIDE_CUDA", "")

    def program(self, name: str) -> Path:
        """Installs a tool, and returns its path."""
        entry = f"tool-{name}-{self.plan.tools['digest']}-{ARCHITECTURE}"
        return self.cache.ensure(entry, lambda prefix: self._install(name, prefix)) / "bin" / name

    def write_list(self, name: str, lines: List[str]) -> Path:
        """Writes a temporary file. Addresses may contain a token, so they are never arguments."""
        write_file(self.cache.temporary / name, "".join(line + "\n" for line in lines))
        return self.cache.temporary / name

    def micromamba(self, action: str, prefix: Path, *arguments: Argument) -> None:
        options: List[Argument] = ["--yes", "--override-channels", "--prefix", prefix]
        capture([self.program("micromamba"), action, *options, *arguments], {**self.env, "HOME": self._own_home()})

    def _own_home(self) -> str:
        """micromamba must write a list of environments into the home, and the real one may be read-only or full."""
        home = self.cache.downloads / "home"
        for name in (".condarc", ".mambarc", ".netrc", ".mamba/auth", ".conda/.condarc", ".config"):
            if os.path.exists(Path.home() / name):
                write_link(home / name, Path.home() / name)
        home.mkdir(parents=True, exist_ok=True)
        return str(home)

    def create(self, prefix: Path, *specs: str) -> None:
        self.micromamba("create", prefix, "--channel", "conda-forge", *specs)

    def create_explicit(self, prefix: Path, packages: List[str]) -> None:
        """Installs a list of CHANNEL/SUBDIR/FILE#HASH, or of whole addresses."""
        host = self.conda_host()
        urls = [line if "://" in line else f"{host}/{line}" for line in map(self.through_mirror, packages)]
        self.create(prefix, "--file", str(self.write_list("explicit.txt", ["@EXPLICIT", *urls])))

    def through_mirror(self, url: str) -> str:
        """Makes the address of a conda channel or package relative, if a mirror replaces its host."""
        return re.sub("^https?://[^/]*/", "", url) if self.mirrors.get("conda") else url

    def conda_host(self) -> str:
        """Returns the address below which the channels are."""
        return self.mirrors.get("conda") or self.default_host(self.program("micromamba"))

    def default_host(self, micromamba: Argument, *options: str) -> str:
        env = {name: value for name, value in self.env.items() if name != "MAMBA_CHANNEL_ALIAS"}
        setting = query([micromamba, *options, "config", "list", "channel_alias", "--all"], env, timeout=120)
        return setting.partition("channel_alias:")[2].strip().rstrip("/")

    def _install(self, name: str, prefix: Path) -> None:
        pins = self.plan.tools["pins"].get(ARCHITECTURE, {}).get(name)
        if name == "micromamba":
            self._install_micromamba(prefix, pins[0] if pins else None)
        elif pins:
            self.create_explicit(prefix, ["conda-forge/" + pin for pin in pins])
        else:
            say(f"Installing {name} from conda-forge.")
            self.create(prefix, name)

    def _install_micromamba(self, prefix: Path, pin: Optional[str]) -> None:
        import hashlib
        import tarfile

        if pin is None:
            raise ProgramFailure(f"Muster has no tools for {ARCHITECTURE} processors.")
        path, checksum = pin.split("#")
        host = self.mirrors.get("conda") or self.env.get("CONDA_CHANNEL_ALIAS") or self.default_host("micromamba")
        urls = [f"{host}/conda-forge/{path}"] if host else []
        if not self.mirrors.get("conda"):
            urls += self.plan.tools["micromambaUrls"][ARCHITECTURE]
        archive = self.cache.temporary / "micromamba.tar.bz2"
        errors = []
        for url in urls:
            try:
                download(url, archive, self.env)
                break
            except ProgramFailure as failure:
                errors.append(failure.output)
        else:
            raise ProgramFailure("\n".join(errors))
        if hashlib.sha256(archive.read_bytes()).hexdigest() != checksum:
            raise ProgramFailure(f"{url} does not match its SHA256 checksum.")
        with tarfile.open(str(archive), "r|bz2") as members:
            content = members.extractfile(next(member for member in members if member.name == "bin/micromamba"))
            assert content is not None
            write_file(prefix / "bin/micromamba", content.read(), 0o755)
