"""A run is submitted once or leaves nothing behind, and its summary names what has failed."""

import json
import os
import shutil
import time
from pathlib import Path

import pytest
from project import SETTINGS, sweep_files
from trees import read_tree, write_tree

from muster.batch import detect
from muster.login.submit import submit
from muster.login.summary import summarize


def submit_run(project, request=None, name="1", continues="", **settings):
    project.upload({"a": "input"})
    files = {"settings.json": json.dumps({"batch": "slurm", "isManaged": False, **SETTINGS, **settings})}
    workspace = {"mounts": [], "addedFiles": {}, "kept": []}
    return submit(request or project.cluster.request(), name, files, [], workspace, continues)


def test_a_repeated_request_neither_submits_again_nor_resets_the_run(project, cluster):
    cluster.script("sbatch", "echo 'sbatch: a notice' >&2; echo 7")
    submit_run(project)
    write_tree(project.folder, {"tree/fit/out": "result"})
    assert submit_run(project)["job"] == "7"
    assert len(cluster.calls("sbatch")) == 1
    assert read_tree(cluster.store / "1/tree/fit") == {"a": "input", "out": "result"}


@pytest.mark.parametrize("sbatch", ["echo 7; exit 1", "echo Welcome"])
def test_a_rejected_run_leaves_nothing(project, cluster, sbatch):
    cluster.script("sbatch", sbatch)
    assert submit_run(project)["outcome"] == "rejected"
    assert not (cluster.store / "1").exists() and not (project.folder / "tree").exists()


def test_nothing_is_submitted_after_a_failed_setup_or_a_cancellation(project, cluster):
    canceled = cluster.request()
    canceled.canceled.set()
    assert submit_run(project, canceled)["outcome"] == "setup-failed"
    assert submit_run(project, installOn="login")["outcome"] == "setup-failed"
    assert cluster.calls("sbatch") == []


def test_repeated_tasks_know_the_paths_that_they_must_not_replace(project, cluster):
    cluster.script("sbatch", "echo 8")
    cluster.add_run({"taken": '["out"]', "first-job": "5"})
    submit_run(project, name="2", continues="1", taskCount=2)
    run = cluster.request().site.run("2")
    assert (run.read("inherited"), run.read("first-job"), run.task_codes()) == ('["out"]', "5", {})


@pytest.mark.parametrize("settings", [{"hasSecrets": True}, {"taskCount": 2}])
def test_a_watcher_cleans_up_after_a_job_that_cannot(project, cluster, monkeypatch, settings):
    write_tree(cluster.store, {".program/digest": f"-> {Path(__file__).parents[2]}/python"})
    cluster.script("sbatch", "echo 7")
    cluster.script("python", "")
    monkeypatch.setenv("MUSTER_PYTHON", str(cluster.home / "bin/python"))
    submit_run(project, **settings)
    deadline = time.monotonic() + 20
    while not cluster.calls("python") and time.monotonic() < deadline:
        time.sleep(0.01)
    assert [call.split()[-1] for call in cluster.calls("python")] == ["watch"]


def test_a_job_that_a_full_queue_has_refused_is_not_submitted_later(project, cluster):
    cluster.script("sbatch", "echo 'sbatch: error: queue full, sleeping and retrying' >&2; sleep 20; echo 7")
    assert submit_run(project)["message"] == "its queue is full"


def test_every_task_without_an_exit_code_of_0_has_failed(cluster):
    run = cluster.add_run({"end": '{"state": "FAILED"}'}, taskCount=6)
    claims = {f"claims/{task}": f"-> {task}" for task in range(1, 6)}
    ends = {"ended/1.0": "", "ended/2.3": "", "ended/3.124": "", "limits/3": "TIMEOUT", "limits/.draft-0": ""}
    logs = dict.fromkeys(["runners/2", "runners/4"], "slurmstepd: error: Detected 1 oom_kill event")
    write_tree(run.folder, {**sweep_files(6), **claims, **ends, **logs})
    assert [(task["index"], task["state"]) for task in summarize(cluster.request(), "1")["failed"]] == [
        (2, "FAILED"),
        (3, "TIMEOUT"),
        (4, "OUT_OF_MEMORY"),
        (5, "FAILED"),
        (6, "NOT_STARTED"),
    ]


@pytest.mark.parametrize(("state", "log"), [("COMPLETED", ""), ("FAILED", "output")])
def test_a_failed_child_is_reported_even_if_the_job_has_completed(cluster, state, log):
    cluster.add_run({"end": json.dumps({"state": state}), "children/8": "", "stdout": "output"})
    cluster.prints("squeue", {"": "8|FAILED\n"})
    summary = summarize(cluster.request(), "1")
    assert (summary["failedChildren"], summary["log"]["text"]) == ([{"job": "8", "state": "FAILED"}], log)


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("echo 'scontrol: fatal: Could not establish a configuration source' >&2; exit 1", "plain"),
        ('[ -n "$SLURM_CONF" ] || { echo "Could not establish a configuration source" >&2; exit 1; }', "slurm"),
        ("echo 'Unable to contact slurm controller' >&2; exit 1", "slurm"),
    ],
)
def test_a_slurm_client_without_any_configuration_is_no_batch_system(cluster, monkeypatch, script, expected):
    monkeypatch.setattr(detect, "SLURM_CONFIG", cluster.home / "none")
    monkeypatch.setattr(os, "environ", dict(os.environ))
    monkeypatch.setattr(
        shutil, "which", lambda name, path=None: f"{cluster.home}/bin/{name}" if name != "condor_submit" else None
    )
    cluster.script("scontrol", script)
    (cluster.home / ".profile").write_text("export SLURM_CONF=/site/slurm.conf" if "SLURM_CONF" in script else "")
    assert detect.detect_batch([]).name == expected
