"""Only a command that has ended by itself leaves an exit code, and it gets each signal once."""

import os
import subprocess

import pytest
from trees import write_tree
from worker import AWAIT_SIGNAL, add_job, signal_scripts, start, wait

from muster.worker import job, supervise
from muster.worker.children import run_child
from muster.worker.job import run_job


@pytest.mark.parametrize(("script", "code"), [("true", 0), ("exit 3", 3), ("kill -USR1 $$", 138)])
def test_the_exit_code_is_recorded_and_the_secrets_are_deleted(project, script, code):
    run = add_job(project, script)
    write_tree(run.secrets, {"variables": "{}"})
    assert wait(start(run_job, run)) == code
    assert (run.read("exit"), run.has("at-exit"), run.secrets.exists()) == (str(code), True, False)


def test_a_job_that_is_started_again_after_its_end_repeats_nothing(project):
    run = add_job(project, "echo ran >>out; exit 3")
    assert [wait(start(run_job, run)) for _ in range(2)] == [3, 3]
    assert (run.files / "out").read_text() == "ran\n"


@pytest.mark.parametrize("receivers", ["$FIRST", "$PPID $FIRST $$"])
def test_a_terminated_job_has_not_succeeded_although_its_command_exits_with_0(project, receivers):
    run = add_job(project, f"trap 'exit 0' TERM; kill {receivers}; {AWAIT_SIGNAL}")
    write_tree(run.secrets, {"variables": "{}"})
    assert wait(start(run_job, run)) == 0
    assert (run.has("exit"), run.has("at-exit"), run.secrets.exists()) == (False, False, True)


@pytest.mark.parametrize("end", ["exit 143", "kill -CONT $FIRST"])
def test_a_sigterm_that_reaches_the_command_first_still_counts(project, monkeypatch, end):
    monkeypatch.setattr(supervise, "SIGTERM_DELAY_SECONDS", 20)
    run = add_job(project, f"(while [ -e /proc/$PPID ]; do sleep 0.02; done; sleep 0.1; kill $FIRST) & {end}")
    wait(start(run_job, run))
    assert not run.has("exit")


def test_a_command_that_is_saving_its_state_gets_no_second_sigterm(project):
    # On a busy worker, the supervisor finds its own signal and that of its parent at the same time.
    signals = "kill -STOP $PPID; kill $PPID $FIRST $$; sleep 0.1; kill -CONT $PPID"
    run = add_job(project, f"trap 'echo TERM >>signals' TERM; {signals}; sleep 0.7")
    wait(start(run_job, run))
    assert (run.files / "signals").read_text() == "TERM\n"


@pytest.mark.parametrize(("name", "expected"), [("INT", "child\nparent\n"), ("USR1", "parent\n")])
def test_only_a_signal_from_the_keyboard_reaches_the_commands_children(project, name, expected):
    run = add_job(project, "exec sh parent", signal_scripts(name))
    wait(start(run_job, run))
    assert (run.files / "signals").read_text() == expected


def test_a_command_whose_secrets_are_gone_does_not_start(project):
    run = add_job(project, "touch ran", hasSecrets=True)
    assert wait(start(run_job, run)) == 125
    assert run.has("setup-failed") and not run.has("exit") and not (run.files / "ran").exists()


def test_a_command_does_not_start_if_another_of_its_workers_has_failed(project, cluster):
    cluster.script("srun", "exit 1")
    run = add_job(project, "true", batch="slurm")
    assert (wait(start(run_job, run, SLURM_JOB_NUM_NODES="2")), run.has("exit")) == (125, False)


def test_a_child_that_cannot_be_set_up_does_not_fail_its_parent(project, tmp_path):
    run = add_job(project, "true", laptopPath=str(tmp_path))
    assert (wait(start(lambda run: run_child(run, "true"), run)), run.has("setup-failed")) == (125, False)


@pytest.mark.parametrize(("command", "recorded"), [(0, "125"), (3, "3")])
def test_a_refused_script_fails_its_job(project, command, recorded):
    run = add_job(project, f"touch $MUSTER_RUN/refused-python-; exit {command}")
    wait(start(run_job, run))
    assert run.read("exit") == recorded


def test_a_session_that_nobody_attaches_to_has_not_succeeded(project, monkeypatch):
    monkeypatch.setattr(job, "ATTACH_TIMEOUT_SECONDS", 0)
    assert wait(start(run_job, add_job(project, "true", input="session"))) == 129


def test_a_job_lasts_as_long_as_its_session(project):
    run = add_job(project, "true", input="session")
    first = start(run_job, run)
    script = (
        "until [ -e session-ready ]; do sleep 0.02; done; echo $$ >draft; mv draft session-pid; "
        "sleep 0.3; echo 3 >session-exit"
    )
    subprocess.run(["sh", "-c", script], cwd=run.folder, check=True, timeout=20)
    assert wait(first) == 3


@pytest.mark.parametrize(
    ("names", "expected"),
    [(["", ""], {}), (["log", ""], {"log": "12"}), (["log", "log"], {"log": "12"}), (["a", "b"], {"a": "1", "b": "2"})],
)
def test_one_stream_does_not_overwrite_the_log_of_the_other(project, names, expected):
    run = add_job(project, "true", outputFile=names[0], errorFile=names[1])
    write_tree(run.folder, {"stdout": "1", "stderr": "2"})
    wait(start(run_job, run))
    assert {name: (run.files / name).read_text() for name in os.listdir(run.files)} == expected
