"""A run knows each job that it has submitted, and submits none after it was canceled."""

import pytest

from muster.errors import Failure
from muster.login.status import recorded_children
from muster.worker.children import start_step, submit_child


@pytest.mark.parametrize(
    ("sbatch", "code", "children"), [("echo Hello; echo 8", 0, ["8"]), ("echo Hello; exit 1", 1, [])]
)
def test_a_child_is_recorded(cluster, sbatch, code, children):
    run = cluster.add_run()
    cluster.script("sbatch", sbatch)
    assert submit_child(run, "sbatch", ["--wrap=true"]) == code
    assert (recorded_children(run), run.has("children")) == (children, bool(children))
    assert cluster.calls("sbatch")[0].endswith("/launcher/wrap")


def test_a_child_that_would_outlive_its_run_is_refused(cluster):
    with pytest.raises(Failure):
        submit_child(cluster.add_run({"canceled": ""}), "sbatch", ["--wrap=true"])
    assert cluster.calls("sbatch") == []


def test_slurm_gets_the_real_paths_of_a_child_at_the_laptops_path(cluster, monkeypatch):
    run = cluster.add_run(projectPath="ada/fit", laptopPath="/ada/fit")
    run.files.mkdir(parents=True)
    monkeypatch.chdir(run.files)
    monkeypatch.setenv("PWD", "/ada/fit")
    submit_child(run, "sbatch", ["-o/ada/fit/log", "-e", f"{run.files}/log", "-J/ada/fit2", "--wrap=true"])
    assert cluster.calls("sbatch")[0].startswith(f"-o{run.files}/log -e {run.files}/log -J/ada/fit2 ")


def test_a_step_does_not_start_without_a_path_that_the_job_needs(cluster):
    with pytest.raises(Failure, match="--no-same-path"):
        start_step(cluster.add_run(laptopPath="/ada/fit"), "false", "./simulate")


def test_help_needs_no_script(cluster):
    submit_child(cluster.add_run(laptopPath="/Users/ada/fit"), "sbatch", ["--help"])
    assert cluster.calls("sbatch") == ["--help"]
