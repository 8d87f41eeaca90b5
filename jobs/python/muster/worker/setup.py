"""Gives a job its variables, software and data."""

import os
import re
import signal
import sys
from contextlib import suppress
from pathlib import Path
from typing import List, NamedTuple

from muster.batch.detect import batch_of
from muster.errors import SETUP_FAILED, Failure
from muster.files import is_below, read_json, read_text, real_path
from muster.libraries import add_libraries
from muster.private_folder import claim_private_folder
from muster.programs import HOST, Variables, relay, say
from muster.run import Run
from muster.software.activate import activate_software
from muster.software.plan import read_plan
from muster.software.tools import Tools
from muster.sweep import is_fully_claimed
from muster.worker.locales import apply_locale
from muster.worker.s3 import download_buckets
from muster.worker.same_path import choose_path

SHARED_FILE_SYSTEMS = "nfs|lustre|gpfs|fhgfs|beegfs|ceph|panfs|afs|wekafs|cifs|glusterfs"


class Prepared(NamedTuple):
    # The project, or the home for a run without files.
    root: Path
    env: Variables
    # What precedes the command, as for a container.
    wrapper: List[str]


def find_scratch(run: Run) -> Path:
    """Returns a private folder, on this machine's own disk if possible."""
    for parent in filter(None, [os.environ.get("MUSTER_SCRATCH"), "/scratch", "/var/tmp", "/tmp"]):
        if not os.access(parent, os.W_OK) or _is_shared(Path(parent)):
            continue
        folder = Path(parent, f"muster-{os.getuid()}")
        problem = claim_private_folder(folder)
        if problem is None:
            return folder
        message = f"Not using {folder} on {HOST}: {problem}."
        if message not in run.read("setup"):
            say(message)
    return run.store / ".cache"


def _is_shared(folder: Path) -> bool:
    real = real_path(folder)
    mounts = [line.split(" ")[1:3] for line in read_text(Path("/proc/self/mounts")).splitlines()]
    kinds = [kind for point, kind in sorted(mounts, key=lambda mount: mount[0]) if is_below(real, point.rstrip("/"))]
    return bool(kinds and re.search(SHARED_FILE_SYSTEMS, kinds[-1]))


def find_cache(run: Run) -> Path:
    """Returns the folder for software and S3 data.

    Its path reaches the run's other workers, through variables, scripts and links. So the first worker chooses it, and
    it must be the user's on all.
    """
    shared, link = run.store / ".cache", run.folder / "cache"
    if not link.is_symlink():
        # At another institution, a local folder may be small, in memory, or deleted after each job.
        is_local = run.settings.install_on != "login" and (run.settings.is_managed or "MUSTER_SCRATCH" in os.environ)
        choice = find_scratch(run) if is_local else shared
        with suppress(FileExistsError):
            link.symlink_to(shared if batch_of(run).is_temporary(choice) else choice)
    cache = Path(os.readlink(link))
    problem = None if cache == shared else claim_private_folder(cache)
    if problem is not None:
        raise Failure(
            f"This run keeps its software in {cache}, but on {HOST}, {problem}.\n"
            "  next: Add --install-on login, or export MUSTER_SCRATCH in ~/.profile on the cluster, "
            "with a folder that all workers have."
        )
    return cache


def open_tools(run: Run, env: Variables) -> Tools:
    return Tools(run, read_plan(run), find_cache(run), env, batch_of(run).allocation().job)


def set_up(run: Run) -> Prepared:
    """Sets up this machine. Raises Failure."""
    settings = run.settings
    secrets = read_json(run.secrets / "variables")
    # The run's children inherit its secrets, and may outlive the file.
    if settings.has_secrets and secrets is None and "MUSTER_RUN" not in os.environ:
        raise Failure("The job's secrets were deleted. Run it again.")
    given = {**settings.variables, **(secrets or {})}
    env = {**_redirect_caches(run), **os.environ, "MUSTER_RUN": str(run.folder), "PYTHONUNBUFFERED": "1"}
    # The installation may need the user's tokens and proxies.
    env.update({name: value for name, value in given.items() if name != "PATH"})
    root = run.files if settings.project_path else Path.home()
    tools = open_tools(run, env)
    wrapper = activate_software(tools, root, env, given)
    download_buckets(tools, root)
    apply_locale(run, env, given, tools.plan.locale_uses, is_container=bool(wrapper))
    env.update(given)
    if not wrapper:
        add_libraries(run, env)
    return Prepared(root, env, wrapper)


def _redirect_caches(run: Run) -> Variables:
    """Users choose a runs folder because their home is small or read-only, so downloaded models go there too."""
    if run.store == real_path(Path.home() / "muster-runs") or "XDG_CACHE_HOME" in os.environ:
        return {}
    caches = run.store / ".cache"
    variables = {"XDG_CACHE_HOME": str(caches)}
    if "HF_HOME" not in os.environ:
        variables.update(HF_HOME=f"{caches}/huggingface", HF_TOKEN_PATH=f"{Path.home()}/.cache/huggingface/token")
    if not os.access(Path.home(), os.W_OK):
        variables["MPLCONFIGDIR"] = f"{caches}/matplotlib"
    return variables


def set_up_job(run: Run, fails_run: bool = True) -> Prepared:
    """Sets up all workers of the current job, or exits. The messages go to one file for the whole run."""
    batch = batch_of(run)
    # A job that is killed may be requeued, so this is no failure of the run.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    for number in (signal.SIGUSR1, signal.SIGUSR2):
        signal.signal(number, lambda *_: None)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    errors = os.dup(2)
    with (run.folder / "setup").open("a") as log:
        os.dup2(log.fileno(), 2)
    try:
        if run.is_at_laptop_path:
            choose_path(run)
        if batch.allocation().node_count == 1 or relay(batch.on_each_node(run.command_for("join")), say):
            return set_up(run)
    except (Failure, OSError) as error:
        say(str(error))
    finally:
        os.dup2(errors, 2)
        os.close(errors)
    # Once all tasks have started, a further runner can no longer spoil its sweep.
    if fails_run and not is_fully_claimed(run):
        run.write("setup-failed")
        if run.is_sweep:
            batch.cancel_pending_runners()
    else:
        say(f"muster: the job's software could not be set up on {HOST}. See {run.folder}/setup")
    sys.exit(SETUP_FAILED)
