"""A run's files are deleted only once the laptop has them, and what cannot go there is kept."""

import pytest
from trees import read_tree, write_tree

from muster.files import remove


def fetch(project, written, **settings):
    """Returns a run that has written these files, and whose results were listed."""
    run = project.start({"a": "input"}, **settings)
    write_tree(run.files, written)
    project.finish(run)
    project.collect(run)
    return run


def test_a_complete_fetch_deletes_the_files(project):
    run = fetch(project, {"out": "result"})
    write_tree(project.folder, {".draft-of-another-request": ""})
    assert project.release(run) == {"isReleased": True, "repositories": []}
    assert not any(name.endswith("out") for name in read_tree(project.folder))
    assert (project.folder / ".draft-of-another-request").exists()
    assert project.collect(run) == ({}, "fetched")


def test_a_partial_fetch_keeps_the_files(project):
    run = fetch(project, {"out": "result"})
    project.release(run, is_complete=False)
    assert list(project.collect(run)[0]) == ["out"]


def test_files_that_have_changed_since_they_were_listed_are_kept(project):
    run = fetch(project, {"out": "result"})
    write_tree(run.files, {"out": "late result"})
    assert not project.release(run)["isReleased"]
    assert (run.files / "out").exists()


def test_the_files_of_a_running_job_are_kept(project):
    run = project.start({"a": "input"})
    project.collect(run)
    assert not project.release(run)["isReleased"]
    assert (run.files / "a").exists()


@pytest.mark.parametrize("purged", ["", "files"])
def test_a_purged_run_neither_fetches_nor_deletes_the_files_of_a_later_one(project, purged):
    first = fetch(project, {})
    remove(first.folder / purged if purged else first.tree)
    second = project.add_run("2")
    write_tree(second.files, {"out": "result"})
    assert project.collect(first) == ({}, "lost")
    assert project.release(first, cached=["out"], kept=["venv"])["isReleased"]
    assert read_tree(second.files) == {"a": "input", "out": "result"}


def test_a_run_whose_files_were_purged_is_lost(project):
    run = fetch(project, {})
    remove(run.tree)
    assert project.collect(run) == ({}, "lost")


def test_a_change_to_her_own_repository_stays_with_the_run(project):
    run = fetch(project, {".git/commit": "new", "clone/.git/commit": "", "venv/a": ""})
    project.release(run, kept=["clone/.git"], is_complete=False)
    assert project.release(run)["repositories"] == [".git"]
    assert read_tree(run.folder / "kept") == {".git/commit": "new"}
    assert project.release(run)["repositories"] == [".git"]


def test_fetched_files_replace_their_cached_versions_and_follow_no_link(project, tmp_path):
    run = fetch(project, {"a": "changed", "out/b": "result", "old/c": "result", "dangling": "-> none"})
    write_tree(tmp_path, {"outside/b": "hers"})
    write_tree(project.folder / "upload", {"out": f"-> {tmp_path}/outside", "old/other": "", "gone": "stale"})
    project.release(run, cached=["a", "out/b", "old/c", "gone", "dangling"])
    assert read_tree(project.folder / "upload") == {
        "a": "changed",
        "out/b": "result",
        "old/c": "result",
        "old/other": "",
    }
    assert read_tree(tmp_path / "outside") == {"b": "hers"}


def test_the_next_job_gets_an_environment_as_the_last_one_has_left_it(project):
    run = fetch(project, {"venv/package": "1", "venv/python": "-> /usr/bin/python3"})
    write_tree(project.folder / "kept", {"venv/uninstalled": ""})
    project.release(run, kept=["venv"])
    second = project.add_run("2", kept=["venv"])
    assert read_tree(second.files / "venv") == {"package": "1", "python": "-> /usr/bin/python3"}
    (second.files / "venv/package").write_text("2")
    assert (project.folder / "kept/venv/package").read_text() == "1"


def test_a_task_adds_to_a_kept_environment(project):
    write_tree(project.folder / "kept", {"venv/earlier": ""})
    run = project.add_run(kept=["venv"], taskCount=1)
    write_tree(run.folder, {"tasks/t1/venv/added": "", "tasks/t1/new/venv/a": "", "ended/1.0": ""})
    project.end(run)
    project.collect(run)
    project.release(run, kept=["venv", "new/venv"])
    assert set(read_tree(project.folder / "kept")) == {"venv/earlier", "venv/added", "new/venv/a"}


def test_only_the_kept_folders_that_she_no_longer_has_are_deleted(project):
    write_tree(project.folder / "kept", {"a/venv/file": "", "a/old/file": "", "b/.git/HEAD": "job's", "b/.git/x": ""})
    run = project.add_run(kept=["a/venv", "b/.git", "purged"], added={"b/.git/HEAD": "hers"})
    assert set(read_tree(project.folder / "kept")) == {"a/venv/file", "b/.git/HEAD", "b/.git/x"}
    assert (read_tree(run.files), project.missing) == ({"a/venv/file": "", "b/.git/HEAD": "hers"}, ["purged"])


def test_the_links_of_an_environment_lead_into_the_run_that_uses_it(project):
    other = project.start({})
    write_tree(project.folder / "kept", {"venv/own": f"-> {other.files}/a", "venv/python": "-> /usr/bin/python3"})
    run = project.add_run("2", kept=["venv"])
    assert read_tree(run.files / "venv") == {"own": f"-> {run.files}/a", "python": "-> /usr/bin/python3"}
