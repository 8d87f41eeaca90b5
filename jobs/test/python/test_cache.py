"""Software is evicted only while no job uses it, and half an installation is never used."""

import fcntl
import hashlib
import math
import tarfile
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import nullcontext

import pytest
from trees import set_age, write_tree

from muster.errors import Failure, ProgramFailure
from muster.programs import ARCHITECTURE
from muster.software import cache as cache_module
from muster.software.cache import COMPLETE, Cache
from muster.software.plan import Plan
from muster.software.tools import Tools
from muster.worker import s3


@pytest.fixture(autouse=True)
def large_disk(monkeypatch):
    monkeypatch.setattr(cache_module, "DESIRED_FREE_BYTES", 0)


@pytest.fixture
def cache(tmp_path):
    return Cache(tmp_path, True, tmp_path / "failed", lambda failure: failure.output)


def add_entry(cache, name, days=0, is_complete=True):
    write_tree(cache.folder, {f"{name}/{COMPLETE if is_complete else 'half'}": "", f"{name}.use": ""})
    set_age(cache.folder / f"{name}.use", days)


def entries(cache):
    return {use.stem for use in cache.folder.glob("*.use") if use.with_suffix("").exists()}


def build(entry):
    entry.mkdir()


def fail(output, code=1):
    def build_half(entry):
        entry.mkdir()
        raise ProgramFailure(output, code)

    return build_half


@pytest.mark.parametrize(("desired_bytes", "evicted"), [(0, set()), (math.inf, {"recent"})])
def test_an_entry_in_use_is_never_evicted(cache, monkeypatch, desired_bytes, evicted):
    monkeypatch.setattr(cache_module, "DESIRED_FREE_BYTES", desired_bytes)
    for name, days in {"recent": 29, "old": 31, "used": 31, "tool-recent": 29, "tool-old": 31}.items():
        add_entry(cache, name, days)
    add_entry(cache, "half", is_complete=False)
    with (cache.folder / "used.use").open() as use:
        fcntl.flock(use, fcntl.LOCK_SH)
        cache.ensure("new", build)
    assert entries(cache) == {"recent", "used", "tool-recent", "new"} - evicted


def test_only_a_complete_entry_is_used_as_it_is(cache):
    def build_with_tools(entry):
        for name in ("tool-complete", "tool-new"):
            cache.ensure(name, build if name == "tool-new" else fail("built again"))
        build(entry)

    add_entry(cache, "half", is_complete=False)
    add_entry(cache, "tool-complete")
    cache.ensure("half", build_with_tools)
    assert [path.name for path in cache.ensure("half", fail("built again")).iterdir()] == [COMPLETE]
    assert (cache.folder / "tool-new" / COMPLETE).exists()


@pytest.mark.parametrize(("code", "is_final"), [(1, True), (137, False)])
def test_a_failure_is_final_for_the_job_unless_it_was_killed(cache, code, is_final):
    add_entry(cache, "other")
    write_tree(cache.downloads, {"package": ""})
    with pytest.raises(Failure, match="broken"):
        cache.ensure("new", fail("broken", code))
    assert entries(cache) == {"other"}
    if is_final:
        with pytest.raises(Failure, match="broken"):
            cache.ensure("new", build)
        (cache.root / "failed").unlink()
    cache.ensure("new", build)
    # A killed installer may have left half a package.
    assert (cache.downloads / "package").exists() == is_final


def test_a_full_disk_is_tried_again_only_after_an_eviction(cache):
    attempts = []
    add_entry(cache, "other")
    with pytest.raises(Failure, match="No space"):
        cache.ensure("new", lambda entry: attempts.append(entries(cache)) or fail("No space left on device")(entry))
    assert attempts == [{"other"}, set()]


@pytest.mark.parametrize(
    ("is_shared", "boot", "is_kept"),
    [(False, cache_module.HOST, False), (False, "other", True), (True, cache_module.HOST, True)],
)
def test_a_workers_own_cache_is_cleared_after_a_reboot(tmp_path, is_shared, boot, is_kept):
    cache = Cache(tmp_path, is_shared, None, str)
    add_entry(cache, "earlier")
    write_tree(cache.folder, {f"boot-{boot}@earlier": ""})
    cache.ensure("new", build)
    assert ("earlier" in entries(cache)) == is_kept


def test_only_the_archives_of_packages_are_deleted(cache):
    kept = ["conda/repodata.json", "conda/a/info/index", "conda/a/data.tar.bz2"]
    write_tree(cache.downloads, dict.fromkeys([*kept, "conda/host/a.conda"], ""))
    cache.ensure("new", build)
    assert all((cache.downloads / name).exists() for name in kept)
    assert not (cache.downloads / "conda/host/a.conda").exists()


def test_a_job_that_has_waited_for_the_lock_does_not_replace_the_new_entry(cache, tmp_path):
    def build_while_another_waits(entry):
        waiting.append(pool.submit(Cache(tmp_path, True, None, str).ensure, "new", fail("built again")))
        wait(waiting, timeout=0.1)
        build(entry)

    waiting = []
    with ThreadPoolExecutor() as pool:
        assert cache.ensure("new", build_while_another_waits) == waiting[0].result()


def open_tools(run, cache, **plan):
    env = {"PATH": "/usr/bin:/bin", "CONDA_CHANNEL_ALIAS": f"file://{cache.root}"}
    return Tools(run, Plan(**{**dict.fromkeys(Plan._fields, ""), **plan}), cache.root, env, "")


@pytest.mark.parametrize("is_altered", [False, True])
def test_only_a_download_with_its_pinned_checksum_is_installed(cluster, cache, is_altered):
    archive = cache.root / "conda-forge/micromamba.tar.bz2"
    archive.parent.mkdir()
    with tarfile.open(archive, "w:bz2") as members:
        members.addfile(tarfile.TarInfo("bin/micromamba"))
    checksum = hashlib.sha256(archive.read_bytes() + b"x" * is_altered).hexdigest()
    pins = {ARCHITECTURE: {"micromamba": [f"{archive.name}#{checksum}"]}}
    tools = open_tools(
        cluster.add_run(), cache, tools={"digest": "1", "pins": pins, "micromambaUrls": {ARCHITECTURE: []}}
    )
    with pytest.raises(Failure, match="checksum") if is_altered else nullcontext():
        tools.program("micromamba")
    assert len(entries(cache)) == (not is_altered)


@pytest.mark.parametrize(("max_share", "expected"), [(0, {"s3-used"}), (1, {"s3-used", "s3-unused"})])
def test_only_unused_buckets_are_evicted_from_a_full_disk(tmp_path, monkeypatch, max_share, expected):
    monkeypatch.setattr(s3, "MAX_DISK_SHARE", max_share)
    write_tree(tmp_path, {"s3-used/content/a": "", "s3-used/in-use": "", "s3-unused/content/a": ""})
    with (tmp_path / "s3-used/in-use").open() as use:
        fcntl.flock(use, fcntl.LOCK_SH)
        s3._evict(tmp_path)
    assert {content.parent.name for content in tmp_path.glob("*/content")} == expected
