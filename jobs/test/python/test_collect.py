"""What the laptop is told to write, and to delete."""

import os

import pytest
from trees import read_tree, write_tree

from muster.files import remove
from muster.login.results import list_ended
from muster.manifest import generating_input, record_exit, record_start

INPUT = {"a": "input", "b": "input"}


def kinds(project, run, only=None):
    return {path: entry["kind"] for path, entry in project.collect(run, only)[0].items()}


def deleted_and_lost(project, run):
    entries, response = project.collect(run)
    return [path for path, entry in entries.items() if entry["kind"] == "deleted"], response["lost"]


def test_only_what_the_job_has_written_is_a_result(project):
    run = project.start({**INPUT, "was-file": "", "was-folder/a": ""}, buckets=[{"name": "s3"}])
    write_tree(run.files, {"a": "changed"})
    with generating_input(run):
        write_tree(run.files, {"built.so": ""})
    remove(run.files / "was-file", run.files / "was-folder")
    temporary = {"__pycache__/a": "", ".git/index": "", ".nfs0123456789abcdef": "", "s3/object": ""}
    write_tree(run.files, {"was-file/": "", "was-folder": "", "../beside/out": "", **temporary})
    os.mkfifo(run.files / "pipe")
    project.finish(run)
    entries = project.collect(run)[0]
    assert {(path, entry["kind"]) for path, entry in entries.items()} == {
        ("a", "file"),
        ("job-7/outside/beside/out", "file"),
        (".git", "withheld"),
        ("was-file", "deleted"),
        ("was-folder", "deleted"),
        ("was-folder/a", "deleted"),
    }


def test_a_change_that_keeps_the_size_and_the_time_is_a_result(project):
    run = project.start(INPUT)
    file = run.files / "a"
    before = file.stat()
    while file.stat().st_ctime_ns == before.st_ctime_ns:
        file.write_text("other")
        os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert kinds(project, run) == {"a": "file"}


@pytest.mark.parametrize("settings", [{}, {"taskCount": 2}])
def test_another_link_to_a_shared_file_is_no_change(project, settings):
    run = project.start(INPUT, **settings)
    file = run.files / "a"
    if not run.is_sweep:
        with generating_input(run):
            file.chmod(0o444)
    before = file.stat()
    while file.stat().st_ctime_ns == before.st_ctime_ns:
        remove(run.folder / "link")
        os.link(file, run.folder / "link")
    assert kinds(project, run) == {}


def test_environments_and_repositories_stay_under_any_name(project):
    run = project.start({})
    withheld = ["py/pyvenv.cfg", "conda/conda-meta/a", "bare/HEAD", "bare/objects/a", "bare/refs/a", "renv/library/a"]
    similar = ["x/HEAD", "x/objects", "y/HEAD", "y/refs", "z/objects", "z/refs"]
    write_tree(run.files, dict.fromkeys([*withheld, "venv/a", *similar], ""))
    found = kinds(project, run)
    assert {path for path in found if found[path] == "withheld"} == {"py", "conda", "bare", "renv/library", "venv"}
    assert [path for path in found if found[path] == "file"] == similar


@pytest.mark.parametrize(
    ("missing", "added", "expected"),
    [
        ([], [], ["a"]),
        (["end", "exit"], [], []),
        (["end"], ["children/8"], []),
        (["exit"], [], []),
        (["at-exit"], [], []),
        ([], ["canceled"], []),
    ],
)
def test_only_a_job_that_has_ended_by_itself_deletes(project, cluster, missing, added, expected):
    run = project.start(INPUT)
    remove(run.files / "a")
    project.finish(run)
    remove(*(run.folder / name for name in missing))
    write_tree(run.folder, dict.fromkeys(added, ""))
    cluster.prints("squeue", {"": f"8|RUNNING||{run.folder}\n"} if "end" in missing and added else {})
    assert deleted_and_lost(project, run) == (expected, [])


@pytest.mark.parametrize(("ended", "expected"), [(["1.0", "2.3"], ["a"]), (["1.0"], [])])
def test_a_sweep_in_one_folder_deletes_only_after_its_last_task(project, ended, expected):
    run = project.start(INPUT, taskCount=2, sharesFolder=True)
    remove(run.files / "a")
    record_exit(run)
    write_tree(run.folder / "ended", dict.fromkeys(ended, ""))
    project.end(run)
    assert deleted_and_lost(project, run) == (expected, [])


def test_a_purge_before_the_start_is_no_deletion(project):
    project.upload(INPUT)
    run = project.add_run()
    remove(run.files / "a")
    record_start(run)
    remove(run.files / "b")
    # The job is requeued.
    record_start(run)
    project.finish(run)
    assert deleted_and_lost(project, run) == (["b"], [])


def test_a_job_without_a_record_of_its_start_deletes_nothing(project):
    project.upload(INPUT)
    run = project.add_run()
    remove(run.files / "a")
    project.finish(run)
    assert deleted_and_lost(project, run) == ([], [])


@pytest.mark.parametrize(
    ("deleted", "purged", "marks", "expected"),
    [
        ("a", "fit/b", [], (["a"], ["its deletions"])),
        ("a", "fit/out", [], (["a"], ["out"])),
        ("none", "fit/b", [], ([], [])),
        ("a", "fit/.git/index", [], (["a"], [])),
        ("a", "fit/out", ["children/8"], (["a"], [])),
        ("a", "fit/out", ["own-end"], (["a"], [])),
    ],
)
def test_a_purge_after_the_exit_is_a_loss(project, deleted, purged, marks, expected):
    run = project.start(INPUT)
    remove(run.files / deleted)
    write_tree(run.files, {"out": "", ".git/index": ""})
    project.finish(run)
    write_tree(run.folder, dict.fromkeys(marks, ""))
    remove(run.tree / purged)
    assert deleted_and_lost(project, run) == expected


def test_a_purged_manifest_is_a_loss(project):
    run = project.start(INPUT)
    project.finish(run)
    remove(run.folder / "manifest")
    assert deleted_and_lost(project, run) == ([], ["the list of its files"])


def test_the_project_itself_and_what_the_worker_provides_are_never_deleted(project):
    run = project.start({"a": "", "s3": ""}, buckets=[{"name": "s3"}])
    remove(run.files)
    write_tree(run.tree, {"fit": "-> ."})
    project.finish(run)
    assert deleted_and_lost(project, run) == (["a"], [])


def test_a_deletion_inside_a_repository_changes_the_repository(project):
    run = project.start({".git/a": "", ".git/b": "", "venv/a": ""})
    remove(run.files / ".git/a", run.files / "venv")
    project.finish(run)
    project.collect(run)
    assert project.entries == [{"kind": "withheld", "path": ".git"}, {"kind": "deleted", "path": "venv"}]


def test_an_escaped_name_replaces_no_other_result(project):
    run = project.start({})
    write_tree(run.files, {"a\udcff.txt": "", "a%FF.txt": "", "d\udcff/x": "", "d%FF/y": ""})
    assert set(kinds(project, run)) == {"a%FF.txt", "a%FF_.txt", "d%FF", "d%FF/x", "d%FF/y"}


def test_an_escaped_name_replaces_no_other_environment(project):
    run = project.start({})
    write_tree(run.files, {"e\udcff/pyvenv.cfg": "", "e%FF/pyvenv.cfg": ""})
    assert kinds(project, run) == {"e%FF": "withheld", "e%FF_": "withheld"}


def test_a_link_brings_nothing_from_outside_the_run(project, tmp_path):
    run = project.start(INPUT)
    write_tree(tmp_path, {"key": "secret"})
    links = {"key": f"-> {tmp_path}/key", "above": "-> ..", "input": "-> a", "latest": "-> out", "dangling": "-> none"}
    write_tree(run.files, {"out": "", "../beside": "", "moved": "-> ../beside", **links})
    found = kinds(project, run)
    assert [found[name] for name in links] == ["outside-link", "outside-link", "file", "link", "link"]
    assert found["moved"] == "alias"


def test_a_fetch_can_be_limited_to_paths(project):
    run = project.start({})
    write_tree(run.files, {"out/a": "text", "out2": ""})
    assert kinds(project, run, ["out"]) == {"out": "folder", "out/a": "file"}
    assert read_tree(run.folder / "results") == {"out/a": "text"}


def end_sweep(project, codes, written, files=(), count=None):
    run = project.start({}, taskCount=count or len(codes))
    write_tree(run.folder / "tasks", dict.fromkeys(written, ""))
    write_tree(run.folder, {**{f"ended/{task}.{code}": "" for task, code in enumerate(codes, 1)}, **dict(files)})
    project.end(run)
    return run


def test_no_task_overwrites_the_result_of_another(project):
    written = [
        "t1/d/one",
        "t2/d/two",
        "t1/out",
        "t2/OUT",
        "t1/old",
        "t1/venv/a",
        "t2/venv/b",
        "t1/.git/index",
        "t1.log",
    ]
    run = end_sweep(project, [0, 0], written, {"inherited": '["old"]'})
    entries, response = project.collect(run)
    apart = ["t1/out", "t2/OUT", "t1/old", "t1/venv", "t2/venv", "t1.log"]
    assert set(entries) == {"d/one", "d/two", *(f"job-7/{name}" for name in apart)}
    assert (response["collisions"], response["unfinished"]) == (["OUT", "old", "out", "venv"], [])


@pytest.mark.parametrize(
    ("codes", "files", "expected"),
    [([0, 1], {}, {"out", "job-7/t1/out"}), ([0], {}, {"out"}), ([0, 1], {"first-job": "5"}, {"out"})],
)
def test_the_only_completed_task_keeps_a_copy_that_repeated_ones_cannot_replace(project, codes, files, expected):
    assert set(kinds(project, end_sweep(project, codes, ["t1/out"], files))) == expected


def test_a_repeated_task_may_replace_only_what_a_failed_one_has_written(project):
    run = end_sweep(project, [0, 1, 1], ["t1/done", "t2/partial", "t2/both", "t3/both", "t3/venv/a"])
    entries, response = project.collect(run)
    assert response["unfinished"] == ["partial"]
    assert "job-7/t2/partial" not in entries
    assert run.read("taken") == '["both","done"]'


def test_a_running_sweep_delivers_results_once_collisions_can_show(project):
    run = project.start({}, taskCount=3)
    write_tree(run.folder, {"tasks/t1/one": "", "ended/1.0": "", "written/a": "t1/purged\0", "tasks/t1.log": ""})
    assert set(kinds(project, run)) == {"job-7/t1.log"}
    write_tree(run.folder, {"tasks/t2/two": ""})
    entries, response = project.collect(run)
    assert (set(entries), response["unfinished"], response["lost"]) == ({"one", "two", "job-7/t1.log"}, [], [])


def test_a_purged_result_of_a_task_is_a_loss(project):
    run = end_sweep(project, [0], ["t1/there"], {"written/a": "t1/there\0t1/purged\0"})
    assert deleted_and_lost(project, run) == ([], ["purged"])


def test_the_results_of_repeated_tasks_join_those_of_the_first_job(project):
    run = end_sweep(project, [0, 0], ["t1/out", "t2/out"], {"first-job": "5"})
    assert set(kinds(project, run)) == {"job-5/t1/out", "job-5/t2/out"}


@pytest.mark.parametrize(("inherited", "contested"), [("[]", ["a"]), ('["a"]', []), ('["a", "/a"]', ["a"])])
def test_a_file_that_an_earlier_attempt_has_brought_is_not_hers(project, inherited, contested):
    run = project.start(INPUT, taskCount=2)
    written = {f"tasks/{task}/{name}": text for task in ("t1", "t2") for name, text in [("a", task), ("b", "input")]}
    write_tree(run.folder, {**written, "inherited": inherited})
    project.end(run)
    assert project.collect(run)[1]["contested"] == contested


@pytest.mark.parametrize(
    ("path", "commits"), [(".git/refs/heads/main", [".git"]), (".git/FETCH_HEAD", []), ("lib/.git/refs/heads/a", [])]
)
def test_only_a_commit_in_her_own_repository_is_missed(project, path, commits):
    run = project.start({}, added={".git/HEAD": "ref: refs/heads/main"})
    write_tree(run.files, {path: "new"})
    project.finish(run)
    assert project.collect(run)[1]["commits"] == commits


def test_one_query_covers_all_queued_runs(project, cluster):
    names = ["1", "2", "3"]
    project.upload({})
    runs = [project.add_run(name) for name in names]
    cluster.prints("squeue", {"--user": "".join(f"{run.job}|PENDING||{run.folder}\n" for run in runs)})
    project.end(runs[0])
    before = len(cluster.calls("squeue"))
    assert list_ended(cluster.request(), [*names, "4"]) == [
        {"name": "4", "status": None},
        {"name": "1", "status": {"state": "COMPLETED"}},
    ]
    assert len(cluster.calls("squeue")) == before + 1
