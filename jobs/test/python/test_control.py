"""Signals and cancellation reach only a run's own jobs. The ID of one that has ended may be another's."""

import pytest

from muster.login.control import cancel_run, signal_run

QUEUE, OWN_JOBS = "%T|%N|%r|%Z", "%F|%T|%r|%Z"
CHILDREN = "8|RUNNING|None|/\n9|RUNNING|None|/\n"


@pytest.mark.parametrize(
    ("files", "canceled", "signaled"),
    [
        ({}, ["7"], True),
        ({"children/8": ""}, ["7", "8"], True),
        ({"exit": "0"}, [], False),
        ({"exit": "0", "children/8": ""}, ["8"], False),
    ],
)
def test_only_active_jobs_are_signaled_and_canceled(cluster, files, canceled, signaled):
    run = cluster.add_run(files)
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n", OWN_JOBS: CHILDREN})
    cancel_run(cluster.request(), run.name)
    assert cluster.calls("scancel") == canceled
    assert run.has("canceled") == bool(canceled)
    signal_run(cluster.request(), run.name, "USR1")
    assert any("--signal=USR1 7" in call for call in cluster.calls("scancel")) == signaled


@pytest.mark.parametrize(
    ("files", "grace_seconds", "last_call"),
    [({"started": "node1"}, 5, "--state=RUNNING --batch --signal=INT 7"), ({"started": "node1"}, 0, "7"), ({}, 5, "7")],
)
def test_a_command_that_exits_after_an_interrupt_is_not_killed(cluster, files, grace_seconds, last_call):
    run = cluster.add_run(files)
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n"})
    cluster.script("scancel", f"echo 130 >{run.folder}/exit")
    cancel_run(cluster.request(), run.name, grace_seconds)
    assert cluster.calls("scancel") == [last_call]


def test_a_command_that_ignores_an_interrupt_is_canceled(cluster):
    run = cluster.add_run({"started": "node1"})
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n"})
    cancel_run(cluster.request(), run.name, 0.01)
    assert cluster.calls("scancel")[1:] == ["7"]


def test_a_command_gets_time_to_exit_after_an_interrupt(cluster):
    run = cluster.add_run({"started": "node1"})
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n"})
    cluster.script("scancel", f"(sleep 0.1; echo 130 >{run.folder}/exit) >/dev/null 2>&1 &")
    cancel_run(cluster.request(), run.name, 20)
    assert len(cluster.calls("scancel")) == 1


def test_a_sweep_is_canceled_without_an_interrupt(project, cluster):
    run = project.add_run(taskCount=2)
    run.write("started")
    cancel_run(cluster.request(), run.name, 0.01)
    assert cluster.calls("scancel") == ["7"]


@pytest.mark.parametrize(("files", "expected"), [({"slurm-cluster": "other"}, "other"), ({}, "unset")])
def test_a_job_is_canceled_on_the_cluster_that_has_accepted_it(cluster, files, expected):
    run = cluster.add_run(files)
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n"})
    cluster.script("scancel", f"echo ${{SLURM_CLUSTERS-unset}} >{run.folder}/canceled-on")
    cancel_run(cluster.request(), run.name)
    assert run.read("canceled-on") == expected
