"""A single job."""

import os
import shutil
import signal
import time
from contextlib import suppress
from pathlib import Path
from typing import List

from muster.attempts import output_offsets, record_attempt
from muster.batch.detect import batch_of
from muster.errors import SETUP_FAILED
from muster.files import remove
from muster.manifest import record_exit, record_start
from muster.programs import say
from muster.run import Run
from muster.software.python_check import apply_refusal
from muster.stray_files import list_stray_files
from muster.worker.restart import prepare_restart
from muster.worker.same_path import at_laptop_path
from muster.worker.setup import Prepared, set_up, set_up_job
from muster.worker.supervise import Command, Outcome, run_supervised

# Time in which the CLI must attach to an interactive job, which would otherwise occupy its worker forever.
ATTACH_TIMEOUT_SECONDS = 120


def run_job(run: Run) -> int:
    # The worker or the head was lost after the command had ended, so the batch system has started the job again.
    if run.read("exit").isdigit():
        return int(run.read("exit"))
    remove(*(run.folder / name for name in ("exit", "usage", "setup-failed")))
    run.write("started", batch_of(run).allocation().node)
    try:
        prepare_restart(run)
    except OSError as error:
        say(f"muster: job {run.job} was interrupted, and its input cannot be restored: {error}. Run it again.")
        run.write("setup-failed")
        return SETUP_FAILED
    settings = run.settings
    command = build_command(run, set_up_job(run), settings.command)
    record_start(run)
    record_attempt(run)
    outcome = _await_session(run) if settings.input == "session" else run_supervised(run, command, run.folder / "usage")
    outcome = outcome._replace(code=apply_refusal(run, outcome.code, say))
    if settings.error_file in ("", settings.output_file):
        save_log(run, command.folder, settings.output_file, ["stdout", "stderr"])
    else:
        save_log(run, command.folder, settings.output_file, ["stdout"])
        save_log(run, command.folder, settings.error_file, ["stderr"])
    if not outcome.was_terminated:
        record_exit(run)
        # Otherwise this waits for the fetch, which reports a failure too.
        if not run.has("children"):
            with suppress(OSError):
                list_stray_files(run)
        run.write("exit", outcome.code)
        shutil.rmtree(run.secrets, ignore_errors=True)
    return outcome.code


def set_up_only(run: Run) -> int:
    set_up(run)
    return 0


def run_session(run: Run) -> int:
    """Runs the command on the user's terminal, inside the job that waits for it."""
    run.write("session-pid", os.getpid())
    command = build_command(run, set_up(run), run.settings.command)
    signal.signal(signal.SIGTSTP, lambda *_: None)
    run.write("session-exit", run_supervised(run, command, run.folder / "usage").code)
    return 0


def _await_session(run: Run) -> Outcome:
    run.write("session-ready")
    deadline = time.monotonic() + ATTACH_TIMEOUT_SECONDS
    while not run.has("session-pid") and time.monotonic() < deadline:
        time.sleep(0.2)
    while run.has("session-pid") and os.path.exists("/proc/" + run.read("session-pid")):
        time.sleep(0.2)
    return Outcome(int(run.read("session-exit") or 128 + signal.SIGHUP), was_terminated=False)


def build_command(run: Run, prepared: Prepared, argv: List[str]) -> Command:
    folder = prepared.root / run.settings.subfolder
    env = {
        **prepared.env,
        **batch_of(run).job_variables(folder),
        "PWD": str(folder),
        "MUSTER_PROJECT": str(prepared.root),
    }
    if "OMP_NUM_THREADS" in prepared.env:
        env["OMP_NUM_THREADS"] = prepared.env["OMP_NUM_THREADS"]
    # env accepts leading variables, and runs a script that has no #! line.
    command = Command([*prepared.wrapper, "env" if prepared.wrapper else "/usr/bin/env", "--", *argv], env, folder)
    return at_laptop_path(run, command, prepared.root) if run.is_at_laptop_path else command


def save_log(run: Run, folder: Path, pattern: str, logs: List[str], task: int = 0) -> None:
    """Writes the file that an #SBATCH --output or --error line names."""
    if not pattern:
        return
    target = folder / batch_of(run).expand_log_name(pattern, task)
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        with target.open("wb") as writer:
            for log in logs:
                with (run.folder / log).open("rb") as reader:
                    reader.seek(output_offsets(run).get(log, 0))
                    shutil.copyfileobj(reader, writer)
    except OSError as error:
        say(f"muster: cannot write {target}: {error.strerror}")
