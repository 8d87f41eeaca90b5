"""No program is run from a folder that somebody else could write to or replace."""

import grp
import os

import pytest
from trees import write_tree
from worker import start, wait

from muster.errors import Failure
from muster.login.site import Site
from muster.private_folder import OVERFLOW_UID, claim_private_folder, find_exposure, user_name
from muster.worker import kernel
from muster.worker.setup import find_cache, find_scratch

STRANGER = 54321
needs_root = pytest.mark.skipif(os.getuid() != 0, reason="only root can give a folder away")


def create(folder, mode, owner=-1, group=-1):
    folder.mkdir(exist_ok=True)
    os.chown(folder, owner, group)
    folder.chmod(mode)
    return folder


@pytest.mark.parametrize(("mode", "is_private"), [(0o755, True), (0o1777, True), (0o777, False), (0o757, False)])
@pytest.mark.parametrize("trusts_group", [False, True])
@pytest.mark.parametrize("path", ["parent/inner/own", "link/own"])
def test_no_folder_is_created_where_anybody_could_replace_it(tmp_path, mode, is_private, trusts_group, path):
    write_tree(tmp_path, {"parent/inner/": "", "link": "-> parent/inner"})
    create(tmp_path / "parent", mode)
    assert (claim_private_folder(tmp_path / path, trusts_group) is None) == is_private
    assert (tmp_path / path).exists() == is_private


def test_a_folder_that_exists_must_be_private_itself(tmp_path):
    write_tree(tmp_path, {"link": "-> own", "own/": ""})
    assert "is a link" in claim_private_folder(tmp_path / "link")
    assert "other users can write" in claim_private_folder(create(tmp_path / "open", 0o1777), trusts_group=True)
    assert "does not exist" in claim_private_folder(tmp_path / "none/own")


@needs_root
def test_a_folder_of_a_stranger_is_never_used(tmp_path):
    theirs = create(tmp_path / "theirs", 0o755, STRANGER)
    for folder in (theirs, theirs / "own"):
        assert claim_private_folder(folder) == f"{theirs} belongs to {STRANGER}"
    assert claim_private_folder(create(tmp_path / "roots", 0o755, OVERFLOW_UID) / "own") is None


@needs_root
def test_only_the_group_with_her_own_name_may_write(tmp_path):
    other = next(group.gr_gid for group in grp.getgrall() if group.gr_name != user_name())
    exposed = [find_exposure(create(tmp_path / "own", 0o770, group=group)) for group in (os.getgid(), other, STRANGER)]
    assert [problem is None for problem in exposed] == [True, False, False]


@needs_root
@pytest.mark.parametrize(
    ("above", "owner", "group", "is_trusted"),
    [
        (0o755, STRANGER, STRANGER, True),
        (0o1777, STRANGER, STRANGER, False),
        (0o1777, 0, STRANGER, True),
        (0o1777, STRANGER, 1234, True),
        (0o1777, STRANGER, 0, False),
    ],
)
def test_a_groups_storage_is_trusted_unless_a_stranger_can_have_planted_it(tmp_path, above, owner, group, is_trusted):
    storage = create(create(tmp_path / "above", above) / "storage", 0o770, owner, group)
    groups = os.getgroups()
    os.setgroups([0, 1234])
    try:
        assert claim_private_folder(storage / "own") is not None
        assert (claim_private_folder(storage / "own", trusts_group=True) is None) == is_trusted
    finally:
        os.setgroups(groups)


def test_the_runs_in_a_store_that_has_become_exposed_are_ignored(cluster, tmp_path):
    site = cluster.request().site
    assert site.claim_store("scratch") is None
    write_tree(site.store, {"1/settings.json": "{}", "2/job": "8"})
    site.add_to_index("1", site.store / "1")
    assert [run.name for run in cluster.request().site.runs()] == ["1"]
    assert cluster.request().site.store == site.store
    site.require_private_store()
    (tmp_path / "scratch").chmod(0o777)
    default = Site("digest", [], str(cluster.store))
    assert (default.store, default.runs()) == (cluster.store, [])
    for request in (site.require_private_store, lambda: site.run("1")):
        with pytest.raises(Failure):
            request()
    assert "other users can replace" in site.claim_store("scratch")


@needs_root
@pytest.mark.parametrize("is_chosen", [True, False])
def test_only_a_store_that_she_has_chosen_may_be_on_her_groups_storage(cluster, tmp_path, is_chosen):
    create(tmp_path / "group", 0o770, group=STRANGER)
    write_tree(tmp_path, {} if is_chosen else {"group/runs/": "", "muster-runs": "-> group/runs"})
    site = cluster.request().site
    for _ in range(2):
        assert (site.claim_store("group" if is_chosen else "") is None) == is_chosen
    assert len(site.notices) == is_chosen
    write_tree(site.store, {"1/settings.json": "{}"})
    assert len(site.runs()) == is_chosen


def test_the_store_that_is_remembered_is_her_last_valid_choice(cluster, tmp_path):
    create(tmp_path / "open", 0o777)
    for choice, parent in [("own", "own"), ("open", "own"), ("$UNSET/a", "own"), ("~", "")]:
        cluster.request().site.claim_store(choice)
        assert cluster.request().site.store.parent == tmp_path / parent


def test_a_default_store_that_links_to_an_exposed_folder_is_neither_read_nor_written(cluster, tmp_path):
    exposed = create(tmp_path / "exposed", 0o777)
    write_tree(tmp_path, {"muster-runs": "-> exposed", "own/1/settings.json": "{}"})
    write_tree(exposed, {".store": "-> ../own", "1": "-> ../own/1"})
    site = cluster.request().site
    assert (site.store, site.runs()) == (exposed, [])
    assert "other users can write" in site.claim_store("")
    assert site.claim_store("with space") is None
    with pytest.raises(Failure):
        site.rsync_path(site.store)
    assert (sorted(os.listdir(exposed)), os.readlink(exposed / ".store")) == ([".store", "1"], "../own")


def test_a_worker_uses_no_exposed_scratch_folder(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("MUSTER_SCRATCH", str(tmp_path))
    run = cluster.add_run()
    cache = find_cache(run)
    assert cache.parent == tmp_path
    cache.chmod(0o777)
    with pytest.raises(Failure, match="other users can write"):
        find_cache(run)

    def uses_it_for_tasks(run):
        # The folders that it tries next must not be this machine's.
        try:
            kernel.enter_private_mounts()
        except OSError:
            return os.EX_UNAVAILABLE
        for folder in filter(os.path.isdir, ["/scratch", "/var/tmp"]):
            kernel.mount("tmpfs", folder, 0, "tmpfs")
        return int(find_scratch(run) == cache)

    code = wait(start(uses_it_for_tasks, run))
    if code == os.EX_UNAVAILABLE:
        pytest.skip("needs user namespaces")
    assert code == 0
