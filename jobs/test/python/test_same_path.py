"""Which folders --same-path covers."""

import os
from pathlib import Path

import pytest

from muster.errors import Failure
from muster.files import write_file, write_json
from muster.run import Run
from muster.worker import kernel
from muster.worker.same_path import at_laptop_path, plan_mounts, require_laptop_path
from muster.worker.supervise import Command, execute, fork


@pytest.fixture
def project(tmp_path: Path) -> Path:
    write_file(tmp_path / "tree/ada/work/fit/main.py", "")
    write_file(tmp_path / "tree/ada/work/data/in", "")
    return tmp_path / "tree/ada/work/fit"


def test_the_folders_around_a_project_are_mounted_whole_where_the_machine_has_none(
    tmp_path: Path, project: Path
) -> None:
    assert plan_mounts(project, tmp_path / "ada/work/fit", 2, []) == [(project.parents[1], tmp_path / "ada")]


def test_her_folders_on_the_machine_stay_visible(tmp_path: Path, project: Path) -> None:
    work = tmp_path / "ada/work"
    write_file(work / "other/file", "")
    assert plan_mounts(project, work / "fit", 2, []) == [
        (project, work / "fit"),
        (project.parent / "data", work / "data"),
    ]
    write_file(project.parent / "table.csv", "")
    with pytest.raises(Failure, match="table.csv"):
        plan_mounts(project, work / "fit", 2, [])


def test_the_runs_are_never_hidden(tmp_path: Path, project: Path) -> None:
    with pytest.raises(Failure, match="would hide"):
        plan_mounts(project, tmp_path / "fit", 0, [tmp_path / "fit/muster-runs"])


@pytest.mark.parametrize("case", ["empty", "other name", "sticky", "needed"])
def test_an_empty_folder_is_covered_only_if_nothing_will_use_it(tmp_path: Path, project: Path, case: str) -> None:
    work = tmp_path / ("play" if case == "other name" else "work")
    work.mkdir()
    work.chmod(0o1777 if case == "sticky" else 0o755)
    mounts = plan_mounts(project, work / "fit", 1, [work / "cache"] if case == "needed" else [])
    assert mounts[0] == ((project.parent, work) if case == "empty" else (project, work / "fit"))


def test_a_job_that_cannot_have_its_path_fails_before_it_starts(cluster) -> None:
    with pytest.raises(Failure, match="would hide"):
        require_laptop_path(cluster.add_run(projectPath="fit", laptopPath=str(cluster.home)))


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
