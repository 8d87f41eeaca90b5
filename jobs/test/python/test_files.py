"""Deleting and replacing never reach through a link, and a cache that is in use is kept."""

import subprocess
import sys
from pathlib import Path

import pytest

from muster.files import copy_tree, is_below, remove, set_tree_writable, write_file
from muster.locks import if_unused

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
