"""A command's input and output, which pass through files so that the job outlives the laptop's connection."""

import fcntl
import os
import struct
import termios
import time
from typing import Tuple

from muster.programs import say
from muster.run import Run

# Input ends after this long without a CLI attached, so that a prompt cannot occupy a worker forever.
ABANDONED_SECONDS = 3600


def open_terminal(columns: int) -> Tuple[int, int]:
    """Returns our end and the command's. The laptop's terminal already echoes the input and translates newlines."""
    ours, theirs = os.openpty()
    settings = termios.tcgetattr(theirs)
    settings[1] &= ~termios.OPOST
    settings[3] &= ~termios.ECHO
    termios.tcsetattr(theirs, termios.TCSANOW, settings)
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, columns or 80, 0, 0))
    return ours, theirs


def relay_output(terminal: int) -> None:
    for data in iter(lambda: os.read(terminal, 65536), b""):
        _write_all(1, data)


def flush_output() -> None:
    for descriptor in (1, 2):
        if os.fstat(descriptor).st_size > 0:
            os.fsync(descriptor)


def keep_flushing() -> None:
    """NFS would keep the output on this worker for up to 30 seconds."""
    while True:
        time.sleep(0.5)
        flush_output()


def warn_about_raw_mode(terminal: int) -> None:
    while termios.tcgetattr(terminal)[3] & termios.ICANON:
        time.sleep(1)
    say("\nmuster: input reaches this job line by line. For single keys or a full screen, use --tty.")


def feed_input(run: Run, target: int) -> None:
    """Follows the file that the CLI appends to. It is opened anew each time, so that NFS shows what was added."""
    offset = 0
    try:
        while True:
            is_closed = "input-closed" in os.listdir(run.folder)
            with (run.secrets / "input").open("rb") as file:
                file.seek(offset)
                data = file.read(2**20)
            if data:
                _write_all(target, data)
                offset += len(data)
                (run.secrets / "read").write_text(str(offset))
            elif is_closed:
                break
            elif time.time() - (run.folder / "attached").stat().st_mtime > ABANDONED_SECONDS:
                say("muster: the laptop has been away for an hour, so this job gets no more input.")
                break
            else:
                time.sleep(0.25)
    finally:
        # Ctrl-D ends only one read.
        while run.settings.input == "terminal":
            os.write(target, b"\x04")
            time.sleep(1)
        os.close(target)


def _write_all(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]
