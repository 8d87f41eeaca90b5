"""Submitting a run."""

import os
import shutil
import subprocess
import threading
from contextlib import suppress
from typing import Dict, List, Optional, Sequence

from muster.attempts import continue_attempt
from muster.encoding import Json, snake_case
from muster.errors import ProgramFailure
from muster.files import remove, write_file, write_link
from muster.libraries import find_missing_libraries
from muster.locks import locked
from muster.login.cleanup import delete_expired_runs, delete_expired_uploads
from muster.login.notices import read_cluster_notices
from muster.login.site import Request
from muster.login.workspace import create_workspace, delete_workspace
from muster.programs import relay
from muster.run import Run
from muster.worker.same_path import can_mount

# Time after which the user learns what a submission is waiting for.
SLOW_SECONDS = 10


def prepare(
    request: Request,
    runs_folder: str = "",
    programs: Sequence[str] = (),
    libraries: Sequence[str] = (),
    needs_mounts: bool = False,
) -> Json:
    """Describes the cluster, so that the CLI can refuse a job before it uploads anything."""
    site = request.site
    batch = site.detected_batch
    if batch is None:
        return {"batch": "none"}
    problem = site.claim_store(runs_folder)
    delete_expired_runs(site)
    return {
        "batch": batch.name,
        "isManaged": batch.is_managed(),
        "hasRsync": shutil.which("rsync") is not None,
        "sharesHome": batch.shares_home(),
        "workers": batch.worker_sizes(),
        "store": str(site.store),
        "isDefaultStore": site.store == site.index,
        "storeProblem": problem,
        "rsyncPath": "." if problem else site.rsync_path(site.store),
        "forbidsMounts": needs_mounts and not can_mount(),
        "missingPrograms": [] if problem else site.find_missing(programs),
        "missingLibraries": find_missing_libraries(libraries),
        # Only an interactive login shows the cluster's warnings by itself.
        "notices": [*site.notices, *batch.warnings(), *read_cluster_notices()],
    }


def warm_up(request: Request, name: str, options: List[str]) -> None:
    request.site.batch.warm_up("warm-up-" + name, options)


def end_warm_up(request: Request, name: str) -> None:
    request.site.batch.end_warm_up("warm-up-" + name)


def submit(
    request: Request,
    name: str,
    files: Dict[str, str],
    options: List[str],
    workspace: Optional[Json] = None,
    continues: str = "",
    resumes: str = "",
) -> Json:
    """Creates a run and submits it once, however often this is called. A run that is not submitted is deleted.

    `continues` names the sweep whose tasks it repeats, and `resumes` the job whose interrupted attempt it goes on with.
    """
    site = request.site
    run = Run(site.store / name)
    lock = site.store / f".{name}.lock"
    with locked(lock):
        try:
            if run.job:
                return {"outcome": "submitted", "job": run.job, "overlaps": None, "missing": []}
            _create_run(request, run, files, continues)
            overlaps, missing = create_workspace(site, run, **snake_case(workspace)) if workspace else (None, [])
            if resumes and workspace:
                continue_attempt(site.run(resumes), run)
            result = {**_enqueue(request, run, options), "overlaps": overlaps, "missing": missing}
        finally:
            if not run.job:
                if os.path.lexists(run.folder / "tree"):
                    delete_workspace(run)
                remove(run.folder)
                with suppress(OSError):
                    remove(site.index / name)
            remove(lock)
    with suppress(OSError):
        delete_expired_uploads(site)
    return result


def _create_run(request: Request, run: Run, files: Dict[str, str], continues: str) -> None:
    site = request.site
    run.secrets.mkdir(0o700, parents=True, exist_ok=True)
    site.add_to_index(run.name, run.folder)
    write_link(run.folder / "program", site.install_program())
    run.write("cluster", site.cluster)
    for path, text in {"setup": "", "stdout": "", "stderr": "", "attached": "", **files}.items():
        write_file(run.folder / path, text)
    if run.is_sweep:
        for folder in ("logs", "tasks", "runners", "attempts", "claims", "ended", "staging", "written"):
            (run.folder / folder).mkdir(exist_ok=True)
    if continues:
        # The results of repeated tasks go where they would have gone in that run.
        earlier = site.run(continues)
        run.write("inherited", earlier.read("taken") or "[]")
        run.write("first-job", earlier.read("first-job") or earlier.job)


def _enqueue(request: Request, run: Run, options: List[str]) -> Json:
    batch = request.site.batch

    def show(text: str) -> None:
        if text.strip():
            request.emit({"output": text.rstrip()})

    if run.settings.install_on == "login" and not relay(run.command_for("set-up", with_profile=True), show):
        return {"outcome": "setup-failed"}
    if request.canceled.is_set():
        return {"outcome": "setup-failed"}
    notice = threading.Timer(SLOW_SECONDS, show, ["The queue has not accepted the job yet. It may be overloaded."])
    notice.start()
    try:
        job = batch.submit(run, options, show)
    except ProgramFailure as failure:
        return {"outcome": "rejected", "message": " ".join(failure.output.split()), "choices": batch.choices()}
    finally:
        notice.cancel()
    try:
        run.write("job", job)
    except OSError:
        batch.cancel(run, [job])
        raise
    # A job that is killed, or never starts, cannot delete its secrets.
    if run.settings.has_secrets or run.is_sweep:
        null = subprocess.DEVNULL
        subprocess.Popen(run.command_for("watch"), stdin=null, stdout=null, stderr=null, start_new_session=True)
    return {"outcome": "submitted", "job": job}
