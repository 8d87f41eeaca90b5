"""A run knows each job that it has submitted, and submits none after it was canceled."""

import pytest

from muster.errors import Failure
from muster.login.status import recorded_children
from muster.worker.children import submit_child


@pytest.mark.parametrize(
    ("sbatch", "code", "children"), [("echo Hello; echo 8", 0, ["8"]), ("echo Hello; exit 1", 1, [])]
)
def test_a_child_is_recorded(cluster, sbatch, code, children):
    run = cluster.add_run()
    cluster.script("sbatch", sbatch)
    assert submit_child(run, "sbatch", ["--wrap=true"]) == code
    assert (recorded_children(run), run.has("children")) == (children, bool(children))
    assert cluster.calls("sbatch")[0].endswith("/launcher/wrap")


@pytest.mark.parametrize(("files", "settings"), [({"canceled": ""}, {}), ({}, {"laptopPath": "/Users/ada/fit"})])
def test_a_child_that_would_outlive_its_run_or_lack_its_files_is_refused(cluster, files, settings):
    with pytest.raises(Failure):
        submit_child(cluster.add_run(files, **settings), "sbatch", ["--wrap=true"])
    assert cluster.calls("sbatch") == []


def test_help_needs_no_script(cluster):
    submit_child(cluster.add_run(laptopPath="/Users/ada/fit"), "sbatch", ["--help"])
    assert cluster.calls("sbatch") == ["--help"]
