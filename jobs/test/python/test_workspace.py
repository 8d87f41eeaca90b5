"""No run changes the input or the results of another."""

import pytest
from trees import read_tree, write_tree

from muster.errors import Failure
from muster.files import remove, set_tree_writable
from muster.login import workspace
from muster.login.uploads import find_data, freeze_data


def test_an_upload_becomes_what_the_laptop_has(project, tmp_path):
    write_tree(tmp_path, {"outside/a": "hers"})
    links = {"was-link": f"{tmp_path}/outside", "was-file-link": "12345"}
    project.upload(
        {"d/same": "1", "longer": "1", "deleted": "", "old/a": "", "was-file": "", "was-folder/a": ""}, links
    )
    files = {
        "d/same": "1",
        "longer": "12",
        "was-file/a": "",
        "was-folder": "",
        "was-link/a": "",
        "was-file-link": "12345",
    }
    assert project.upload(files) == list(files)[1:]
    assert read_tree(project.folder / "upload") == files
    assert not (project.folder / "upload/old").exists()
    assert read_tree(tmp_path / "outside") == {"a": "hers"}
    assert project.upload(files, time=1001) == list(files)


def test_an_incomplete_upload_starts_no_job(project):
    project.upload({"a": "", "b": ""})
    remove(project.folder / "upload/b")
    with pytest.raises(Failure, match="b is missing"):
        project.add_run()


@pytest.mark.parametrize("settings", [{}, {"taskCount": 2, "sharesFolder": True}])
def test_a_job_writes_only_to_its_own_copy(project, settings):
    run = project.start({"a": "input"}, **settings)
    (run.files / "a").write_text("changed")
    assert read_tree(project.folder / "upload") == {"a": "input"}


def test_a_sweep_does_not_change_the_protection_of_anothers_input(project):
    write_tree(project.folder / "kept", {"venv/a": ""})
    first = project.start({"a": "input", "b": "input"}, kept=["venv"], taskCount=2)
    protected = [first.files / "a", first.files / "venv/a"]
    for file in protected:
        file.chmod(0o444)
    project.add_run("2", kept=["venv"], taskCount=2)
    assert not any(file.stat().st_mode & 0o200 for file in protected)


@pytest.mark.parametrize(("has_ended", "cluster_name"), [(False, "here"), (True, "elsewhere"), (True, "here")])
def test_a_later_run_leaves_the_results_of_an_earlier_one(project, cluster, has_ended, cluster_name):
    cluster.prints("scontrol", {"": "ClusterName = here\n"})
    first = project.start({})
    usual = first.files
    write_tree(usual, {"out": "result", "link": f"-> {usual}/out"})
    first.write("cluster", cluster_name)
    if has_ended:
        project.finish(first)
    second = project.add_run("2")
    assert [(first.files / name).read_text() for name in ("out", "link")] == ["result"] * 2
    assert read_tree(second.files) == {}
    is_moved = has_ended and cluster_name == "here"
    assert ((second if is_moved else first).files, project.occupant) == (usual, None if is_moved else "7")
    assert set(project.collect(first)[0]) == {"out", "link"}


def test_a_fetch_deletes_only_the_tree_of_its_own_run(project):
    first = project.start({"a": "input"})
    project.finish(first)
    second = project.add_run("2")
    project.collect(first)
    project.release(first)
    assert not first.has("tree")
    assert read_tree(second.files) == {"a": "input"}


def test_a_move_that_was_interrupted_is_completed(project):
    first = project.start({"a": "input"})
    project.finish(first)
    remove(first.folder / "tree")
    project.add_run("2")
    assert read_tree(first.files) == {"a": "input"}


@pytest.fixture
def data(cluster):
    folder = cluster.store / ".data/set"
    write_tree(folder / "upload", {"small": "1", "large": "1" * 100})
    freeze_data(cluster.request(), ".data/set", "v-1")
    return folder


@pytest.mark.parametrize(
    ("kind", "writable"), [("copy", ["large", "small"]), ("partial-copy", ["small"]), ("link", [])]
)
def test_a_job_cannot_write_to_frozen_data(project, data, monkeypatch, kind, writable):
    monkeypatch.setattr(workspace, "MAX_COPIED_BYTES", 50)
    run = project.add_run(mounts=[{"kind": kind, "name": "in", "target": ".data/set", "version": "v-1", "inner": ""}])
    files = [file for file in sorted((run.files / "in").iterdir()) if file.stat().st_mode & 0o200]
    for file in files:
        file.write_text("changed")
    assert [file.name for file in files] == writable
    assert read_tree(data / "v-1") == {"small": "1", "large": "1" * 100}


@pytest.mark.parametrize("damage", ["none", "purged", "written"])
def test_data_that_is_no_longer_as_it_was_frozen_is_uploaded_again(cluster, data, damage):
    set_tree_writable(data / "v-1", damage != "none")
    if damage == "purged":
        remove(data / "v-1/small")
    if damage == "written":
        (data / "v-1/small").write_text("changed")
    assert find_data(cluster.request(), ".data/set", "v-1") == (damage == "none")
    assert set(read_tree(data / "upload")) == ({"large"} if damage == "written" else {"large", "small"})


@pytest.mark.parametrize(
    ("target", "formerly", "is_moved"),
    [("new", "part", True), ("set", "part", False), ("new", "", False), ("new", "link", False)],
)
def test_a_part_of_a_project_becomes_data_only_where_there_is_none(cluster, data, target, formerly, is_moved):
    write_tree(cluster.store, {"part/file": "", "link": f"-> {cluster.store}/part"})
    find_data(cluster.request(), f".data/{target}", "v-2", formerly)
    assert (data.parent / target / "upload/file").exists() == is_moved


def test_a_job_gets_her_times_and_modes(project):
    project.upload({"script": "old"})
    (project.folder / "upload/script").chmod(0o400)
    stats = (project.add_run(added={"script": "new"}).files / "script").stat()
    assert (stats.st_mode & 0o777, stats.st_mtime) == (0o644, 1000)
