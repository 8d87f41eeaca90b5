"""File operations that tolerate read-only folders, NFS, and file systems without hard links."""

import json
import os
import shutil
import stat
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Callable, Iterator, List, Tuple, Union

from muster.encoding import format_json
from muster.errors import UnreadableData

# The version of a stored file that names none.
STORED_VERSION = 1


def read_text(path: Path) -> str:
    """Returns the empty string for a missing file."""
    try:
        return os.fsdecode(path.read_bytes())
    except (FileNotFoundError, NotADirectoryError, ProcessLookupError):
        return ""


def read_tail(path: Path, size: int) -> str:
    """Returns the last `size` bytes, or the empty string for a missing file."""
    with suppress(FileNotFoundError), path.open("rb") as file:
        file.seek(max(0, os.fstat(file.fileno()).st_size - size))
        return os.fsdecode(file.read(size))
    return ""


def damaged(path: Path) -> UnreadableData:
    """The error for a stored file that has changed. A run's folder has only links to its results."""
    folder = path.parent
    recovery = "Restore it from a backup, or move it away."
    if os.path.lexists(folder / "files"):
        tasks = f" {folder}/tasks" if (folder / "tasks").exists() else ""
        recovery = f'Save the results with "cp -RL {folder}/files/{tasks} FOLDER", and then delete {folder}.'
    return UnreadableData(f"{path} is damaged. {recovery}")


def read_json(path: Path, default: Any = None) -> Any:
    """Returns `default` for a missing file. Raises UnreadableData, as `decodeStored` does on the laptop."""
    try:
        value = json.loads(os.fsdecode(path.read_bytes()))
    except (FileNotFoundError, NotADirectoryError):
        return default
    except ValueError:
        raise damaged(path) from None
    version = value.get("version") if isinstance(value, dict) else None
    if isinstance(version, int) and version > STORED_VERSION:
        raise UnreadableData(f"{path} was written by a newer version of Muster. Upgrade Muster, and try again.")
    return value


def read_cached_json(path: Path, default: Any = None) -> Any:
    """Like `read_json`, for what can be rebuilt without any loss."""
    try:
        return read_json(path, default)
    except UnreadableData:
        return default


def draft_of(path: Path) -> Path:
    """Returns an unused name beside a path, and creates its folder."""
    path.parent.mkdir(parents=True, exist_ok=True)
    return path.with_name(".draft-" + os.urandom(6).hex())


def write_file(path: Path, content: Union[str, bytes], mode: int = 0o600) -> None:
    """Replaces a file atomically."""
    draft = draft_of(path)
    try:
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
            file.write(os.fsencode(content))
        draft.replace(path)
    except OSError:
        remove(draft)
        raise


def write_json(path: Path, value: object) -> None:
    write_file(path, format_json(value))


def write_link(path: Path, target: Union[str, Path]) -> None:
    """Replaces a symbolic link atomically."""
    draft = draft_of(path)
    draft.symlink_to(target)
    draft.replace(path)


def is_folder(path: Path) -> bool:
    """Unlike `is_dir`, this is false for a link."""
    return not os.path.islink(path) and os.path.isdir(path)


def is_below(path: Union[str, Path], folder: Union[str, Path]) -> bool:
    """Whether a path is a folder or inside it, by name alone."""
    return f"{path}/".startswith(f"{folder}/")


def real_path(path: Path) -> Path:
    """Unlike `resolve`, this tolerates loops."""
    return Path(os.path.realpath(path))


def list_folder(folder: Path) -> List[Path]:
    try:
        return sorted(folder.iterdir())
    except (FileNotFoundError, NotADirectoryError):
        return []


def age_in_days(path: Path) -> float:
    """Returns 0 for a missing file."""
    try:
        return (time.time() - path.stat().st_mtime) / 86400
    except OSError:
        return 0


def walk(folder: Path, is_skipped: Callable[[str], bool] = lambda _: False) -> Iterator[Tuple[str, os.stat_result]]:
    """Yields the relative path and lstat of everything below a folder, parents first. Entries may vanish meanwhile."""
    prefixes = [""]
    for prefix in prefixes:
        parent = f"{folder}/{prefix}"
        try:
            if not os.access(parent, os.R_OK | os.X_OK):
                os.chmod(parent, 0o700)
            names = sorted(os.listdir(parent))
        except (FileNotFoundError, NotADirectoryError):
            continue
        for name in names:
            if is_skipped(prefix + name):
                continue
            try:
                stats = os.lstat(parent + name)
            except FileNotFoundError:
                continue
            yield prefix + name, stats
            if stat.S_ISDIR(stats.st_mode):
                prefixes.append(f"{prefix}{name}/")


def remove(*paths: Path) -> None:
    """Like `rm -rf`, but also for read-only folders."""
    for path in paths:
        if not is_folder(path):
            with suppress(FileNotFoundError, NotADirectoryError):
                path.unlink()
            continue
        shutil.rmtree(path, ignore_errors=True)
        with suppress(FileNotFoundError):
            path.chmod(0o700)
            for name, stats in walk(path):
                if stat.S_ISDIR(stats.st_mode):
                    (path / name).chmod(0o700)
            shutil.rmtree(path)


def copy_entry(source: Path, target: Path, is_shared: bool = False) -> None:
    """Copies a file or a link with its mode and time, or creates an empty folder. It replaces what is in the way.

    With `is_shared`, a file becomes a hard link where that is possible. BeeGFS and AFS have none between folders.
    """
    stats = source.lstat()
    if stat.S_ISDIR(stats.st_mode) and is_folder(target):
        return
    remove(target)
    target.parent.mkdir(parents=True, exist_ok=True)
    if stat.S_ISDIR(stats.st_mode):
        target.mkdir()
    elif stat.S_ISLNK(stats.st_mode):
        target.symlink_to(os.readlink(source))
    elif not stat.S_ISREG(stats.st_mode):
        return
    else:
        if is_shared:
            with suppress(OSError):
                os.link(source, target)
                return
        _copy_content(source, target, stats.st_size)
        target.chmod(stat.S_IMODE(stats.st_mode))
    os.utime(target, ns=(int(time.time() * 1e9), stats.st_mtime_ns), follow_symlinks=False)


def _copy_content(source: Path, target: Path, size: int) -> None:
    # XFS and Btrfs then share the blocks, and NFS copies on the server.
    with suppress(AttributeError, OSError), source.open("rb") as reader, target.open("wb") as writer:
        if sum(iter(lambda: os.copy_file_range(reader.fileno(), writer.fileno(), 2**30), 0)) == size:
            return
    shutil.copyfile(source, target)


def copy_tree(source: Path, target: Path, is_shared: bool = False) -> None:
    """Like `copy_entry`, with all that is below a folder."""
    copy_entry(source, target, is_shared)
    if is_folder(source):
        for name, _ in walk(source):
            copy_entry(source / name, target / name, is_shared)


def set_writable(path: Path, is_writable: bool) -> None:
    """Gives the owner the right to write, or takes it from everybody. Links are left alone."""
    mode = path.lstat().st_mode
    if not stat.S_ISLNK(mode):
        path.chmod(stat.S_IMODE(mode | 0o200 if is_writable else mode & ~0o222))


def set_tree_writable(folder: Path, is_writable: bool) -> None:
    set_writable(folder, is_writable)
    if is_folder(folder):
        for name, _ in walk(folder):
            set_writable(folder / name, is_writable)


def revalidate(folder: Path) -> None:
    """Makes NFS check what it has cached about a folder."""
    os.close(os.open(folder, os.O_RDONLY))
