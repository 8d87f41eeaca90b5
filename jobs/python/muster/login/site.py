"""A user's account on a cluster."""

import os
import re
import shutil
import threading
from contextlib import suppress
from pathlib import Path
from string import Template
from typing import Callable, List, NamedTuple, Optional, Sequence

from muster.batch.detect import detect_batch
from muster.batch.system import BatchSystem
from muster.encoding import Json, digest
from muster.errors import Failure
from muster.files import list_folder, read_text, real_path, remove, write_file, write_link
from muster.private_folder import claim_private_folder, find_exposure, user_name
from muster.programs import read_login_variables
from muster.run import Run
from muster.software.machine import list_shell_folders


class Site:
    """`store` is the folder of new runs.

    `index` is the default store. If the home is writable, it has links to the runs in other stores, through which the
    user's other computers find them.
    """

    def __init__(self, program_digest: str, program_files: List[str], store: Optional[str]) -> None:
        self.notices: List[str] = []
        self.detected_batch = detect_batch(self.notices)
        self.index = real_path(Path.home() / "muster-runs")
        linked = self.index / ".store"
        is_linked = os.path.islink(linked) and _find_store_problem(self.index) is None
        self.store = Path(store) if store else self.index / os.readlink(linked) if is_linked else self.index
        self._program_digest = program_digest
        self._program_files = program_files
        self._cluster: Optional[str] = None

    @property
    def batch(self) -> BatchSystem:
        if self.detected_batch is None:
            raise Failure("it has neither Slurm nor HTCondor")
        return self.detected_batch

    @property
    def cluster(self) -> str:
        if self._cluster is None:
            self._cluster = self.batch.cluster_name()
        return self._cluster

    def require_private_store(self) -> None:
        """Raises Failure. After a site has purged a folder, anybody may have created another of that name."""
        problem = _find_store_problem(self.store)
        if problem is not None:
            raise Failure(f"{problem}, so the runs there cannot be trusted. Choose another folder with --runs-folder.")

    def claim_store(self, parent: str) -> Optional[str]:
        """Creates the store, in a new `parent` if one is given. Returns the problem, if there is one."""
        try:
            if parent:
                folder = real_path(Path.home() / _expand(parent))
                if "$" in parent and re.search(r"/\$[\w{]", str(folder)):
                    return f"a variable in {parent} is not set there"
                folder.mkdir(0o700, parents=True, exist_ok=True)
                self.store = self.index if folder == real_path(Path.home()) else folder / f"muster-runs-{user_name()}"
            if self.store == self.index:
                self.index.mkdir(0o700, exist_ok=True)
                problem = _find_store_problem(self.index)
                if problem is None:
                    remove(self.index / ".store")
                return problem
        except OSError as error:
            return f"you cannot write to {error.filename} ({error.strerror})"
        problem = claim_private_folder(self.store, trusts_group=True)
        if problem is None:
            self._warn_once_about_group()
            self.add_to_index(".store", self.store)
        return problem

    def _warn_once_about_group(self) -> None:
        exposure, record = find_exposure(self.store), self.store / ".group-warning"
        if exposure is not None and not record.exists():
            self.notices.append(
                f"Your runs are on shared storage: {exposure}. Whoever can write there could replace {self.store}, "
                "and make your jobs run other programs. If you do not trust them, choose another --runs-folder."
            )
            with suppress(OSError):
                record.touch()

    def find_missing(self, programs: Sequence[str]) -> List[str]:
        """Returns the programs that a job would not find here. A login shell is slow, so its PATH is remembered."""
        record = self.store / ".login-path"
        missing = [name for name in programs if not shutil.which(name)]
        if missing and self.batch.name == "plain":
            folders = ":".join(list_shell_folders(self.store))
            missing = [name for name in missing if not shutil.which(name, path=folders)]
        if all(shutil.which(name, path=read_text(record)) for name in missing):
            return []
        path = read_login_variables().get("PATH")
        if path is None:
            return []
        with suppress(OSError):
            write_file(record, path)
        return [name for name in missing if not shutil.which(name, path=path)]

    def add_to_index(self, name: str, target: Path) -> None:
        if self.store != self.index and _find_store_problem(self.index) is None:
            with suppress(OSError):
                self.index.mkdir(0o700, exist_ok=True)
                write_link(self.index / name, target)

    def install_program(self) -> Path:
        """Returns a copy of this program in the store, which may be the only folder that workers share."""
        target = self.store / ".program" / self._program_digest
        for name in self._program_files:
            if not (target / name).exists():
                write_file(target / name, (Path(__file__).parents[2] / name).read_bytes())
        return target

    def run(self, name: str) -> Run:
        run = next(iter(_select_trusted([self.store / name, self.index / name])), None)
        if run is None:
            raise Failure("The run's folder was deleted.")
        return run

    def runs(self) -> List[Run]:
        """Lists the runs of all clusters that share these folders."""
        folders = [folder for parent in {self.index, self.store} for folder in list_folder(parent)]
        runs = _select_trusted([folder for folder in folders if folder.name[0].isdigit()])
        return list({run.name: run for run in runs}.values())

    def is_ours(self, run: Run) -> bool:
        """Whether a run was submitted to this cluster. Another one's jobs would seem to have vanished."""
        name = run.read("cluster")
        return not name or self.cluster in ("", name)

    def rsync_path(self, store: Path) -> str:
        """Returns a path to a store that needs no quoting, because the versions of rsync disagree on that."""
        if store == self.index:
            return "muster-runs"
        if re.fullmatch(r"[\w./-]+", str(store), re.ASCII):
            return str(store)
        name = ".store-" + digest(str(store))
        problem = _find_store_problem(self.index)
        if problem is not None:
            raise Failure(problem)
        write_link(self.index / name, store)
        return "muster-runs/" + name


def _find_store_problem(store: Path) -> Optional[str]:
    """The default store is as trustworthy as the home, unless it is a link. A missing one is harmless."""
    if store == real_path(Path.home()) / "muster-runs":
        return None
    try:
        # Only --runs-folder leads to a store of this name.
        return find_exposure(store, trusts_group=store.name == f"muster-runs-{user_name()}")
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        return f"you cannot read {store} ({error.strerror})"


def _select_trusted(folders: List[Path]) -> List[Run]:
    """Returns the runs that are in private stores. The index also has links into stores that are no longer in use."""
    runs = [(folder.parent, Run(folder)) for folder in folders]
    runs = [(parent, run) for parent, run in runs if run.has("settings.json")]
    stores = {store for parent, run in runs for store in (parent, run.store)}
    private = {store for store in stores if _find_store_problem(store) is None and os.path.isdir(store)}
    return [run for parent, run in runs if parent in private and run.store in private]


def _expand(path: str) -> str:
    """Expands ~ and variables. Sites often set those such as $SCRATCH only in login shells."""
    expanded = os.path.expandvars(os.path.expanduser(path))
    return Template(expanded).safe_substitute(read_login_variables()) if "$" in expanded else expanded


class Request(NamedTuple):
    """What every method gets beside its parameters."""

    site: Site
    emit: Callable[[Json], None]
    canceled: threading.Event
