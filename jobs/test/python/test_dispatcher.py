"""On a plain machine, no process outlives its job, and a job that was killed has not succeeded."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from trees import write_tree
from worker import AWAIT_SIGNAL, add_job, start, wait

from muster.files import write_json
from muster.login.status import read_status
from muster.machine import dispatcher
from muster.machine.hardware import list_cpus
from muster.machine.processes import identify
from muster.machine.reservations import Line, Resources, Unavailable, release
from muster.sweep import RunnerPlan


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    """A copy, because Python writes its bytecode beside it."""
    return shutil.copytree(Path(dispatcher.__file__).parents[2], tmp_path_factory.mktemp("program") / "python")


@pytest.fixture(autouse=True)
def machine(monkeypatch):
    monkeypatch.setenv("MUSTER_LOCK_NAMESPACE", os.urandom(6).hex())
    monkeypatch.setenv("MUSTER_PYTHON", sys.executable)
    monkeypatch.setattr(dispatcher, "TICK_SECONDS", 0.02)
    monkeypatch.setattr(dispatcher, "LINGER_SECONDS", 0)


@pytest.fixture
def dispatch(project, program):
    def run_to_end(script, resources=(), marks=(), **settings):
        """The script finds the dispatcher in $FIRST."""
        run = add_job(project, script, **settings)
        (run.folder / "program").symlink_to(program)
        write_tree(run.folder, dict(marks))
        write_json(run.folder / "request.json", {"job": "7", "resources": dict(resources)})
        RunnerPlan(run.settings.task_count, 0).save(run)
        assert wait(start(dispatcher.dispatch, run)) == 0
        return run

    return run_to_end


def is_left(run):
    return bool(identify(int(run.read("stray"))))


STRAY = "(trap '' TERM; exec setsid sleep 20) & echo $! >$MUSTER_RUN/stray"


def test_a_job_within_its_limits_completes_and_leaves_no_process(dispatch):
    run = dispatch(STRAY, {"seconds": 60, "memory_mib": 500})
    assert (read_status(run)["state"], is_left(run)) == ("COMPLETED", False)


@pytest.mark.parametrize(("marks", "state"), [({"canceled": ""}, "CANCELLED"), ({}, "NODE_FAIL")])
def test_a_terminated_job_can_save_its_state(dispatch, marks, state):
    script = f"trap 'sleep 0.1; touch saved; exit 0' TERM; kill $FIRST; {AWAIT_SIGNAL}"
    run = dispatch(script, marks=marks)
    assert (run.read("outcome"), read_status(run)["state"], (run.files / "saved").exists()) == (state, state, True)


@pytest.mark.parametrize("signal", ["KILL", "TERM"])
def test_a_job_that_a_shutdown_reaches_first_is_lost(dispatch, signal):
    run = dispatch(f"kill -{signal} $(cut -d' ' -f4 /proc/$PPID/stat) $PPID $$")
    assert read_status(run)["state"] == "NODE_FAIL"


def test_a_job_over_its_memory_is_killed(dispatch):
    run = dispatch(AWAIT_SIGNAL, {"memory_mib": 1})
    assert read_status(run)["state"] == "OUT_OF_MEMORY"


def test_a_job_waits_until_its_cpus_are_free(dispatch, cluster):
    def occupy_until_a_job_waits(_):
        reservation = Line(Resources(cpus=len(list_cpus()))).reserve()
        os.write(writer, b".")
        wait_for_job = "for _ in $(seq 1000); do grep -qs CPUs 1/progress.json && break; sleep 0.02; done"
        subprocess.run(["sh", "-c", wait_for_job + "; touch free"], cwd=cluster.store)
        release(reservation.locks)
        return 0

    cluster.store.mkdir()
    reader, writer = os.pipe()
    other = start(occupy_until_a_job_waits, None)
    os.close(writer)
    with open(reader, "rb", buffering=0) as pipe:
        pipe.read(1)
    assert read_status(dispatch("test -e $MUSTER_RUN/../free"))["state"] == "COMPLETED"
    assert wait(other) == 0


def test_a_session_ends_with_its_job(dispatch):
    session = start(lambda _: os.execvp("sleep", ["sleep", "20"]), None)
    dispatch("true", marks={"session-process": identify(session)})
    assert wait(session) == 137


def test_the_end_of_one_runner_kills_no_other(dispatch):
    if len(list_cpus()) < 2:
        pytest.skip("needs two CPUs")
    first = "until [ -L $MUSTER_RUN/claims/2 ]; do sleep 0.02; done; exit 1"
    second = "until grep -q 'running\":.[01]]' $MUSTER_RUN/progress.json; do sleep 0.02; done"
    script = f"if [ {{}} = 1 ]; then {first}; else {second}; fi"
    # The limits are each task's, which its runner enforces.
    assert dispatch(script, {"seconds": 0.001}, taskCount=2).task_codes() == {1: 1, 2: 0}


def test_a_failed_task_does_not_end_its_sweep(dispatch):
    run = dispatch(
        "grep -q 'started.:{}' $MUSTER_RUN/progress.json || exit 9; exit $((2 - {}))", taskCount=2, taskLimit=1
    )
    assert (run.task_codes(), read_status(run)["state"]) == ({1: 1, 2: 0}, "FAILED")


@pytest.mark.parametrize("mark", ["all-claimed", "setup-failed"])
def test_no_runner_starts_without_work(dispatch, mark):
    assert os.listdir(dispatch("true", marks={mark: ""}, taskCount=2).folder / "runners") == []


def test_a_cpu_has_one_job_and_goes_to_the_one_that_has_waited_longest():
    everything = Resources(cpus=len(list_cpus()))
    first, large, small = Line(Resources()).reserve(), Line(everything), Line(Resources())
    for line in (large, small):
        with pytest.raises(Unavailable):
            line.reserve()
    release(first.locks)
    with pytest.raises(Unavailable, match="earlier job"):
        small.reserve()
    release(large.reserve().locks)
    release(small.reserve().locks)


def test_a_gpu_has_one_job_and_no_other_process(cluster):
    gpus = "".join(f"{number}, GPU-{number}, Tesla T4\n" for number in range(3))
    cluster.prints("nvidia-smi", {"--query-gpu": gpus, "--query-compute": "GPU-0, 77, [N/A], [Not Found]\n"})
    one = Resources(cpus=0, gpus=1)
    first, large = Line(one).reserve(), Line(one._replace(gpus=2))
    with pytest.raises(Unavailable):
        large.reserve()
    with pytest.raises(Unavailable, match="earlier job"):
        Line(one).reserve()
    assert [gpu.number for gpu in first.gpus] == ["1"]
    release(first.locks)
    assert [gpu.number for gpu in large.reserve().gpus] == ["1", "2"]
