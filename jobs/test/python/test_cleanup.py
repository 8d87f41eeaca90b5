"""Only what has expired is deleted."""

import pytest
from trees import read_tree, set_age, write_tree

from muster.login.cleanup import delete_expired_runs, delete_expired_uploads


@pytest.mark.parametrize(
    ("files", "days", "is_kept"),
    [(["fetched"], 91, False), (["fetched"], 89, True), (["exit"], 91, True), (["fetched", "kept/.git"], 91, True)],
)
def test_a_run_expires_only_after_the_laptop_has_all_of_it(cluster, files, days, is_kept):
    run = cluster.add_run(dict.fromkeys(files, ""))
    for path in (run.folder / files[0], run.folder):
        set_age(path, days)
    delete_expired_runs(cluster.request().site)
    assert run.folder.exists() == is_kept


@pytest.mark.parametrize(
    ("files", "state", "days", "is_kept"),
    [
        ({}, "PENDING", 1, True),
        ({}, "TIMEOUT", 0, False),
        ({"cluster": "elsewhere"}, "TIMEOUT", 1, True),
        ({"job": ""}, "TIMEOUT", 0.4, True),
        ({"job": ""}, "PENDING", 0.6, False),
    ],
)
def test_secrets_are_deleted_once_no_job_can_need_them(cluster, files, state, days, is_kept):
    run = cluster.add_run({".muster-secrets/variables": "", "cluster": "here", **files})
    cluster.prints("scontrol", {"": "ClusterName = here\n"})
    cluster.prints("squeue", {"%T|%N": f"{state}|||{run.folder}\n"})
    set_age(run.secrets, days)
    delete_expired_runs(cluster.request().site)
    assert run.secrets.exists() == is_kept


@pytest.mark.parametrize(("days", "deleted"), [(89, set()), (91, {"upload/a"})])
def test_only_the_cache_of_an_unused_project_expires(cluster, days, deleted):
    folder, names = cluster.store / ".projects/fit", {"used", "upload/a", "tree/a", "kept/a"}
    write_tree(folder, dict.fromkeys(names, ""))
    set_age(folder / "used", days)
    delete_expired_uploads(cluster.request().site)
    assert set(read_tree(folder)) == names - deleted


@pytest.mark.parametrize(
    ("days", "has_ended", "expected"), [(91, False, ["v-1", "v-3"]), (89, True, ["v-3"]), (91, True, [])]
)
def test_data_stays_while_a_run_uses_it(cluster, days, has_ended, expected):
    cluster.add_run({"data-versions": "v-1", **({"end": "{}"} if has_ended else {})})
    folder = cluster.store / ".data/set"
    write_tree(folder, dict.fromkeys(["used", "v-1/", "v-2/", "v-3/"], ""))
    for name, age in {"used": days, "v-1": 3, "v-2": 2, "v-3": 1}.items():
        set_age(folder / name, age)
    delete_expired_uploads(cluster.request().site)
    assert sorted(version.name for version in folder.glob("v-*")) == expected
