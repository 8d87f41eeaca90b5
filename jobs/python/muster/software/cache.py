"""A worker's installed software. Entries are built under one lock, and evicted when no job uses them."""

import os
import re
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Callable, Optional

from muster.errors import Failure, ProgramFailure
from muster.files import age_in_days, read_text, remove, write_file
from muster.locks import if_unused, locked, mark_in_use
from muster.programs import HOST

# Before an installation, unused software is evicted until this much disk is free.
DESIRED_FREE_BYTES = 5 * 2**30
# With less than this, a failure is blamed on the disk. Not every tool says why it could not write.
MIN_FREE_BYTES = 10 * 2**20
MAX_UNUSED_DAYS = 30
COMPLETE = ".complete"

Builder = Callable[[Path], object]


def is_disk_full(failure: ProgramFailure) -> bool:
    return re.search("(?i)no space left|quota exceeded|libmamba write failed", failure.output) is not None


def was_killed(failure: ProgramFailure) -> bool:
    return 128 < failure.code < 255


class Cache:
    """`failure_file` records a failure for the job's other tasks, so that a sweep fails once."""

    def __init__(
        self, root: Path, is_shared: bool, failure_file: Optional[Path], explain: Callable[[ProgramFailure], str]
    ) -> None:
        self.root = root
        self.folder = root / "software"
        self.downloads = self.folder / "downloads"
        self.temporary = self.downloads / "tmp"
        self.is_building = False
        self._is_shared = is_shared
        self._failure_file = failure_file
        self._explain = explain

    def ensure(self, name: str, build: Builder) -> Path:
        """Returns an entry, and builds it if necessary. It is not evicted while this process lives."""
        entry = self.folder / name
        self.folder.mkdir(parents=True, exist_ok=True)
        if not self._is_shared:
            boot = read_text(Path("/proc/sys/kernel/random/boot_id")).strip()
            self.once(self.folder / "lock", self.folder / f"boot-{HOST}@{boot}", self._clear_after_reboot)
        # This file is never deleted, because others may be waiting for its lock.
        mark_in_use(Path(f"{entry}.use"))
        if not self.is_building:
            self.once(self.folder / "lock", entry / COMPLETE, lambda: self._build_with_eviction(entry, build))
        elif not (entry / COMPLETE).exists():
            self._build(entry, build)
            (entry / COMPLETE).touch()
        return entry

    def once(self, lock: Path, marker: Path, work: Callable[[], None]) -> None:
        """Does the work unless the marker exists, and creates the marker last. Raises Failure with the next step."""
        if marker.exists():
            return
        with locked(lock):
            # Changing a folder makes NFS forget that a name in it was missing.
            for folder in (lock.parent, marker.parent):
                with suppress(OSError):
                    os.utime(folder)
            if marker.exists():
                return
            self.check_other_tasks()
            try:
                work()
                marker.touch()
            except (ProgramFailure, OSError) as error:
                failure = error if isinstance(error, ProgramFailure) else ProgramFailure(str(error))
                message = self._explain(failure)
                # A job that was killed may be requeued, and must then try again.
                if self._failure_file and not was_killed(failure):
                    with suppress(OSError):
                        write_file(self._failure_file, message)
                raise Failure(message) from None

    def check_other_tasks(self) -> None:
        """Raises the failure of another task of this job, if there was one."""
        if self._failure_file and self._failure_file.name in os.listdir(self._failure_file.parent):
            raise Failure(read_text(self._failure_file))

    def _clear_after_reboot(self) -> None:
        """A power failure can keep a marker and lose the files. Flushing them would delay every installation."""
        earlier_boots = list(self.folder.glob(f"boot-{HOST}@*"))
        if earlier_boots:
            self._evict(0, max_days=-1)
            remove(self.downloads, *earlier_boots)

    def _build_with_eviction(self, entry: Path, build: Builder) -> None:
        # An installation that was killed leaves this folder, and perhaps half a package.
        if self.temporary.exists():
            remove(self.downloads)
        self._evict(DESIRED_FREE_BYTES)
        self.is_building = True
        try:
            while not self._try_build(entry, build):
                pass
        finally:
            self.is_building = False
        # Archives are unpacked beside themselves, and no longer needed.
        for parent, folders, names in os.walk(self.downloads / "conda"):
            folders[:] = [name for name in folders if not os.path.isdir(os.path.join(parent, name, "info"))]
            remove(*(Path(parent, name) for name in names if name.endswith((".conda", ".tar.bz2"))))
        remove(self.temporary)

    def _try_build(self, entry: Path, build: Builder) -> bool:
        """Returns false if the disk was full, and has more space now."""
        try:
            self._build(entry, build)
            return True
        except ProgramFailure as failure:
            if is_disk_full(failure):
                remove(self.downloads)
                if self._evict(2**62):
                    return False
            if not was_killed(failure):
                remove(self.temporary)
            raise

    def _build(self, entry: Path, build: Builder) -> None:
        remove(entry)
        try:
            self.temporary.mkdir(parents=True, exist_ok=True)
            build(entry)
        except (ProgramFailure, OSError) as error:
            failure = error if isinstance(error, ProgramFailure) else ProgramFailure(str(error))
            if self._free_bytes() < MIN_FREE_BYTES:
                failure.output += "\nNo space left on device"
            remove(entry)
            raise failure from None

    def _free_bytes(self) -> int:
        return shutil.disk_usage(str(self.folder)).free

    def _evict(self, desired_bytes: int, max_days: int = MAX_UNUSED_DAYS) -> bool:
        """Evicts the least recently used entries first. Returns whether there were any."""
        has_evicted = False
        for use in sorted(self.folder.glob("*.use"), key=age_in_days, reverse=True):
            entry = use.with_suffix("")
            is_recent = (entry / COMPLETE).exists() and age_in_days(use) <= max_days
            is_needed = entry.name.startswith("tool-") or self._free_bytes() >= desired_bytes
            if not entry.exists() or (is_recent and is_needed):
                continue
            with if_unused(use) as is_unused:
                if is_unused:
                    # The downloads are hard links to the same files.
                    remove(entry / COMPLETE, entry, self.downloads)
                    has_evicted = True
        return has_evicted
