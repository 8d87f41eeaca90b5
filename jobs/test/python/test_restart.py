"""A job that is started again finds its input as it was, unless it resumes."""

import os

from trees import write_tree
from worker import AWAIT_SIGNAL, add_job, start, wait

from muster.attempts import continue_attempt, set_attempt_aside
from muster.manifest import generating_input
from muster.worker.job import run_job

FILES = {"results.csv": "0\n", "data/raw": "raw", "other": "other"}
# The first attempt is ended by the batch system.
INTERRUPT = f"[ -e $HOME/stopped ] || {{ touch $HOME/stopped; kill $FIRST; {AWAIT_SIGNAL}; }}"
WORK = "echo 1 >>results.csv; mkdir out; echo saved >out/checkpoint; cat data/raw >out/copy; rm -r data"


def contents(folder):
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


def interrupt(project, script=f"{WORK}; {INTERRUPT}; echo 2 >>results.csv", **settings):
    run = add_job(project, script, FILES, batch="slurm", **settings)
    wait(start(run_job, run))
    assert not run.has("exit")
    return run


def test_the_second_attempt_gives_the_result_of_an_uninterrupted_run(project):
    run = interrupt(project)
    # A later run of the project changes the upload meanwhile.
    project.upload({"results.csv": "edited\n"}, time=2000)
    assert wait(start(run_job, run)) == 0
    assert contents(run.files) == {
        "results.csv": "0\n1\n2\n",
        "out/checkpoint": "saved\n",
        "out/copy": "raw",
        "other": "other",
    }
    project.end(run)
    assert sorted(project.collect(run)[0]) == ["data", "data/raw", "out", "out/checkpoint", "out/copy", "results.csv"]


def test_the_files_of_the_first_attempt_outlast_the_fetch(project):
    run = interrupt(project)
    wait(start(run_job, run))
    project.end(run)
    project.collect(run)
    project.release(run)
    kept = {"results.csv": "0\n1\n", "out/checkpoint": "saved\n", "out/copy": "raw"}
    assert (contents(run.folder / "interrupted/1/tree/fit"), run.has("originals")) == (kept, False)


def test_restored_input_is_no_result_and_has_its_mode_and_time(project):
    run = interrupt(project, f"[ -e $HOME/stopped ] || {{ chmod 600 other; rm -r data; touch data; }}; {INTERRUPT}")
    wait(start(run_job, run))
    project.end(run)
    stats = os.stat(run.files / "other")
    assert (project.collect(run)[0], contents(run.files)) == ({}, FILES)
    assert (stats.st_mode & 0o777, stats.st_mtime) == (0o644, 1000)


def test_what_the_setup_generated_is_restored_too(project):
    run = add_job(project, f"cat built >>log; rm built; {INTERRUPT}", batch="slurm")
    with generating_input(run):
        write_tree(run.files, {"built": "once"})
    assert [wait(start(run_job, run)) for _ in range(2)][1] == 0
    assert contents(run.files) == {"log": "once"}


def test_a_restart_that_is_killed_loses_nothing(project):
    run = interrupt(project)
    manifest = (run.folder / "manifest").read_text()
    set_attempt_aside(run)
    # It was killed before its last step.
    (run.folder / "manifest").write_text(manifest)
    assert (set_attempt_aside(run) / "results.csv").read_text() == "0\n1\n"
    assert contents(run.files) == FILES


def test_a_job_whose_input_was_purged_does_not_start_again(project):
    run = interrupt(project)
    (run.folder / "originals/tree/fit/results.csv").unlink()
    assert (wait(start(run_job, run)), run.has("exit")) == (125, False)


def test_a_job_that_resumes_keeps_its_files(project):
    run = interrupt(project, f"echo 1 >>results.csv; {INTERRUPT}", resumes=True)
    wait(start(run_job, run))
    assert ((run.files / "results.csv").read_text(), run.has("originals")) == ("0\n1\n1\n", False)


def test_a_later_job_continues_from_the_files_that_were_kept_aside(project):
    earlier = interrupt(project)
    wait(start(run_job, earlier))
    project.end(earlier)
    run = project.add_run("2", resumes=True)
    continue_attempt(earlier, run)
    assert contents(run.files) == {
        "results.csv": "0\n1\n",
        "out/checkpoint": "saved\n",
        "out/copy": "raw",
        "other": "other",
    }


def test_the_log_file_has_only_the_last_attempt(project):
    run = interrupt(project, f"echo line >>$MUSTER_RUN/stdout; {INTERRUPT}", outputFile="log")
    wait(start(run_job, run))
    assert (run.files / "log").read_text() == "line\n"
