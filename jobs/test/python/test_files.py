"""Deleting and replacing never reach through a link, and a cache that is in use is kept."""

import errno
import fcntl
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from trees import set_age, write_tree
from worker import start, wait

from muster import locks
from muster.errors import UnreadableData
from muster.files import (
    age_in_days,
    copy_tree,
    is_below,
    read_cached_json,
    read_json,
    remove,
    set_tree_writable,
    walk,
    write_file,
)
from muster.locks import if_unused, locked

PROGRAM = Path(__file__).parents[2] / "python"


@pytest.fixture
def thesis(tmp_path):
    """A file in a folder that `tree/folder` links to. `tree/file` links to the file itself."""
    path = tmp_path / "outside/thesis"
    write_file(path, "text", 0o644)
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree/folder").symlink_to(path.parent)
    (tmp_path / "tree/file").symlink_to(path)
    return path


def test_removing_follows_no_link(tmp_path, thesis):
    write_file(tmp_path / "tree/locked/file", "")
    (tmp_path / "tree/locked").chmod(0)
    remove(tmp_path / "tree/folder", tmp_path / "tree", tmp_path / "missing")
    assert thesis.read_text() == "text"
    assert not (tmp_path / "tree").exists()


def test_an_ordinary_user_finds_and_removes_what_is_in_locked_folders(tmp_path):
    def as_ordinary_user(_):
        os.chdir(tmp_path)
        if os.getuid() == 0:
            tmp_path.chmod(0o777)
            os.setuid(65534)
        write_tree(Path(), {"own": "", "tree/locked/a": "", "tree/frozen/inner/link": "-> ../../../own"})
        for name, mode in {"own": 0o400, "tree/locked": 0, "tree/frozen/inner": 0o500}.items():
            os.chmod(name, mode)
        assert "locked/a" in dict(walk(Path("tree")))
        assert os.stat("tree/frozen/inner").st_mode & 0o777 == 0o500
        remove(Path("tree"))
        return 0

    assert wait(start(as_ordinary_user, None)) == 0
    assert (os.listdir(tmp_path), (tmp_path / "own").stat().st_mode & 0o777) == (["own"], 0o400)


def test_the_copy_of_a_link_to_a_folder_leaves_that_folder_alone(tmp_path, thesis):
    copy_tree(tmp_path / "tree/folder", tmp_path / "copy")
    assert thesis.read_text() == "text"


def test_a_file_is_copied_where_the_kernel_reports_success_without_copying(tmp_path, thesis, monkeypatch):
    monkeypatch.setattr(os, "copy_file_range", lambda *_: 0, raising=False)
    copy_tree(thesis, tmp_path / "copy")
    assert (tmp_path / "copy").read_text() == "text"


def test_a_copy_has_empty_folders_but_no_pipes(tmp_path):
    write_tree(tmp_path, {"tree/empty/": ""})
    os.mkfifo(tmp_path / "tree/pipe")
    copy_tree(tmp_path / "tree", tmp_path / "copy", is_shared=True)
    assert os.listdir(tmp_path / "copy") == ["empty"]


def test_copying_replaces_links_and_keeps_folders(tmp_path, thesis):
    for name in ("new/file", "new/folder/thesis", "new/kept/a", "tree/kept/b", "new/was-folder", "tree/was-folder/a"):
        write_file(tmp_path / name, "new")
    copy_tree(tmp_path / "new", tmp_path / "tree")
    assert thesis.read_text() == "text"
    assert [(tmp_path / "tree" / name).read_text() for name in ("file", "folder/thesis", "kept/b")] == ["new"] * 3
    assert (tmp_path / "tree/was-folder").is_file()


def test_a_copy_has_links_and_shares_no_file_unless_asked(tmp_path, thesis):
    write_file(tmp_path / "tree/own", "first")
    copy_tree(tmp_path / "tree", tmp_path / "copy")
    (tmp_path / "copy/own").write_text("second")
    assert (tmp_path / "tree/own").read_text() == "first"
    assert (tmp_path / "copy/folder").is_symlink() and (tmp_path / "copy/file").is_symlink()


def test_freezing_follows_no_link(tmp_path, thesis):
    write_file(tmp_path / "tree/own", "")
    for folder in ("tree/folder", "tree"):
        set_tree_writable(tmp_path / folder, False)
    assert thesis.stat().st_mode & 0o200
    assert not (tmp_path / "tree/own").stat().st_mode & 0o222
    set_tree_writable(tmp_path / "tree", True)
    assert (tmp_path / "tree/own").stat().st_mode & 0o200


def test_a_folder_with_a_longer_name_is_not_below():
    assert [is_below(path, "/a/b") for path in ("/a/b", "/a/b/c", "/a/bc")] == [True, True, False]


def test_a_lock_is_unused_only_after_its_process_has_ended(tmp_path):
    script = "import sys, muster.locks; muster.locks.mark_in_use(sys.argv[1]); print(); input()"
    command = [sys.executable, "-Buc", script, tmp_path / "lock"]
    with subprocess.Popen(command, cwd=PROGRAM, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user:
        user.stdout.readline()
        with if_unused(tmp_path / "lock") as is_unused:
            assert not is_unused
        user.communicate(b"\n")
    with if_unused(tmp_path / "lock") as is_unused:
        assert is_unused


@pytest.fixture
def no_flock(monkeypatch):
    def unsupported(*_):
        raise OSError(errno.ENOSYS, "Function not implemented")

    monkeypatch.setattr(fcntl, "flock", unsupported)


def test_a_lease_is_renewed_while_it_is_held(tmp_path, monkeypatch, no_flock):
    monkeypatch.setattr(locks, "LEASE_SECONDS", 0.1)
    lease, deadline = tmp_path / "lock.lease", time.monotonic() + 20
    with locked(tmp_path / "lock"):
        set_age(lease, 2)
        while age_in_days(lease) > 1:
            assert time.monotonic() < deadline
            time.sleep(0.01)


def test_without_flock_only_an_abandoned_lease_is_broken(tmp_path, monkeypatch, no_flock):
    def let_a_minute_pass(_):
        ages.append(ages[-1] + 61)
        set_age(lease, ages[-1] / 86400)

    lease, ages = tmp_path / "lock.lease", [0]
    lease.mkdir()
    monkeypatch.setattr(time, "sleep", let_a_minute_pass)
    with locked(tmp_path / "lock"):
        assert ages == [0, 61, 122]
    assert not lease.exists()
    with if_unused(tmp_path / "lock") as is_unused:
        assert not is_unused


@pytest.mark.parametrize(
    ("text", "problem"), [("", "is damaged"), ('{"a": ', "is damaged"), ('{"version": 2}', "Upgrade Muster")]
)
def test_unreadable_json_is_absent_only_for_a_cache(tmp_path, text, problem):
    path = tmp_path / "record"
    assert read_json(path, {}) == {}
    path.write_text(text)
    with pytest.raises(UnreadableData, match=problem):
        read_json(path, {})
    assert read_cached_json(path, {}) == {}
