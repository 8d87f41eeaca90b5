"""What a job at the laptop's path sees, and what it leaves on the site."""

import os
from pathlib import Path

import pytest

from muster.covers import move_new_entries
from muster.errors import Failure
from muster.files import write_file, write_json
from muster.run import Run
from muster.stray_files import list_stray_files
from muster.worker import kernel
from muster.worker.same_path import at_laptop_path, can_mount, choose_path, plan_mounts
from muster.worker.supervise import Command, execute, fork


@pytest.fixture
def project(tmp_path: Path) -> Path:
    write_file(tmp_path / "tree/ada/work/fit/main.py", "")
    write_file(tmp_path / "tree/ada/work/data/in", "")
    return tmp_path / "tree/ada/work/fit"


def test_the_folders_around_a_project_are_mounted_whole_where_the_machine_has_none(tmp_path, project):
    assert (project.parents[1], tmp_path / "ada") in plan_mounts(project, tmp_path / "ada/work/fit", 2, [], [])


def test_her_folders_on_the_machine_stay_visible(tmp_path, project):
    work = tmp_path / "ada/work"
    write_file(work / "data/other", "")
    write_file(project.parent / "table.csv", "")
    names = ["fit", "data/in", "table.csv"]
    assert plan_mounts(project, work / "fit", 2, [], []) == [(project.parent / name, work / name) for name in names]
    assert (project.parent / "data", work / "data") in plan_mounts(
        project, work / "fit", 1, [], [project.parent / "data"]
    )


def test_the_runs_are_never_hidden(tmp_path, project):
    with pytest.raises(Failure, match="would hide"):
        plan_mounts(project, tmp_path / "fit", 0, [tmp_path / "fit/muster-runs"], [])


@pytest.mark.parametrize("case", ["empty", "sticky", "needed"])
def test_an_empty_folder_is_covered_only_if_nothing_will_use_it(tmp_path, project, case):
    work = tmp_path / "work"
    work.mkdir()
    work.chmod(0o1777 if case == "sticky" else 0o755)
    mounts = plan_mounts(project, work / "fit", 1, [work / "cache"] if case == "needed" else [], [])
    assert ((project.parent, work) in mounts) == (case == "empty")


def test_a_job_that_cannot_have_its_path_fails_before_it_starts_unless_it_can_do_without(cluster):
    settings = {"projectPath": "fit", "laptopPath": str(cluster.home)}
    with pytest.raises(Failure, match="would hide"):
        choose_path(cluster.add_run(**settings))
    run = cluster.add_run(**settings, isPathOptional=True)
    choose_path(run)
    assert not run.is_at_laptop_path


def test_on_a_cluster_only_a_job_that_needs_her_path_covers_the_home(cluster):
    run = cluster.add_run(batch="slurm", projectPath="lab/fit", laptopPath=f"{cluster.home}/fit", isPathOptional=True)
    run.files.mkdir(parents=True)
    choose_path(run)
    assert not run.is_at_laptop_path


def test_what_a_job_adds_to_a_covered_home_arrives_there_and_replaces_nothing(cluster):
    home = cluster.home
    write_file(home / "old", "old\n")
    run = cluster.add_run(batch="plain", projectPath="lab/fit", laptopPath=f"{home}/lab/fit")
    run.files.mkdir(parents=True)
    if not can_mount():
        pytest.skip("needs user namespaces")
    script = "cd; echo more >>old; mkdir new; echo 1 >new/a; echo job >taken; : >empty; touch lab/fit/result"
    command = at_laptop_path(run, Command(["sh", "-ec", script], dict(os.environ), run.files), run.files)
    assert os.waitpid(fork(lambda: execute(command, {}), blocked=()), 0)[1] == 0
    write_file(home / "taken", "hers\n")
    for _ in range(2):
        move_new_entries(run)
    assert sorted(os.listdir(home)) == ["bin", "empty", "muster-runs", "new", "old", "taken", "taken.job-7"]
    texts = [(home / name).read_text() for name in ("old", "new/a", "taken", "taken.job-7")]
    assert (texts, os.listdir(run.files)) == (["old\nmore\n", "1\n", "hers\n", "job\n"], ["result"])


def test_only_her_visible_files_that_no_other_program_is_writing_are_named(cluster):
    home = cluster.home
    run = cluster.add_run({"started": ""}, namesStrayFiles=True)
    for name in ("results/a/fit.csv", ".cache/model", "env/pyvenv.cfg", "muster-runs/2/stdout"):
        write_file(home / name, "")
    with (home / "other.log").open("w"):
        named = [path for path in list_stray_files(run) if not path.startswith("~/bin/")]
    assert named == ["~/results/a/fit.csv"]


def test_a_path_below_a_new_top_folder_exists_only_for_the_command(tmp_path: Path) -> None:
    """A Mac's homes are in /Users. The root is made read-only, so that this holds for a test that runs as root too."""
    run, top = Run(tmp_path / "1"), "/Users-" + os.urandom(4).hex()
    settings = {"batch": "plain", "isManaged": False, "projectPath": "fit", "laptopPath": top + "/ada/fit"}
    write_json(run.folder / "settings.json", settings)
    run.files.mkdir(parents=True)
    script = f"pwd -P >where; ! touch {top}/lost && unshare -U true"
    command = at_laptop_path(run, Command(["sh", "-c", script], dict(os.environ), run.files), run.files)

    def start() -> int:
        try:
            kernel.enter_private_mounts()
        except OSError:
            return os.EX_UNAVAILABLE
        kernel.mount(tmp_path, tmp_path, kernel.MS_BIND)
        # A remount must repeat the flags that are locked. These have the same values for statvfs and mount.
        locked = os.statvfs("/").f_flag & (os.ST_NOSUID | os.ST_NODEV)
        kernel.mount("", Path("/"), kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_RDONLY | locked)
        return execute(command, {})

    code = os.WEXITSTATUS(os.waitpid(fork(start, blocked=()), 0)[1])
    if code == os.EX_UNAVAILABLE:
        pytest.skip("needs user namespaces")
    assert (code, (run.files / "where").read_text()) == (0, top + "/ada/fit\n")
    assert not os.path.exists(top)
