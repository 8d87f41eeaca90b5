"""Running other programs, and printing for the user."""

import os
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, List, Mapping, Optional, Sequence, Union

from muster.errors import ProgramFailure

Argument = Union[str, Path]
Variables = Dict[str, str]

HOST = os.uname().nodename.split(".")[0]
ARCHITECTURE = os.uname().machine


def say(message: str) -> None:
    """Prints a line on standard error. Without the fsync, NFS would keep it on this machine for up to 30 seconds."""
    with suppress(OSError):
        os.write(2, os.fsencode(message + "\n"))
        os.fsync(2)


def to_argv(command: Sequence[Argument], env: Optional[Mapping[str, str]]) -> List[str]:
    """Shells also run a script that has no #! line, and sites rely on that for their wrappers."""
    argv = [str(argument) for argument in command]
    path = shutil.which(argv[0], path=os.pathsep.join(os.get_exec_path(env))) or ""
    with suppress(OSError), open(path, "rb") as file:
        start = file.read(80)
        if not start.startswith(b"#!") and b"\0" not in start:
            return ["/bin/bash", "--norc", path, *argv[1:]]
    return argv


def capture(
    command: Sequence[Argument],
    env: Optional[Mapping[str, str]] = None,
    cwd: Optional[Path] = None,
    stdin: str = "",
    timeout: Optional[float] = None,
    on_errors: Callable[[str], object] = lambda _: None,
) -> str:
    """Returns a program's standard output, and passes its standard error to `on_errors`.

    Raises ProgramFailure with its error message, also if it is missing or exceeds `timeout` seconds.
    """
    pipe = subprocess.PIPE
    argv = to_argv(command, env)
    try:
        ended = subprocess.run(
            argv, env=env, cwd=cwd, input=os.fsencode(stdin), stdout=pipe, stderr=pipe, timeout=timeout
        )
    except subprocess.TimeoutExpired:
        raise ProgramFailure(f"{argv[0]} timed out", 124) from None
    except OSError as error:
        raise ProgramFailure(f"{argv[0]}: {error.strerror}", 127) from None
    output, errors = os.fsdecode(ended.stdout), os.fsdecode(ended.stderr)
    if ended.returncode != 0:
        code = ended.returncode if ended.returncode > 0 else 128 - ended.returncode
        raise ProgramFailure(errors or output or f"{argv[0]} exited with {code}", code)
    on_errors(errors)
    return output


def query(command: Sequence[Argument], env: Optional[Mapping[str, str]] = None, timeout: float = 20) -> str:
    """Like `capture`, for information that is optional. Returns the empty string after a failure."""
    try:
        return capture(command, env, timeout=timeout)
    except ProgramFailure:
        return ""


def relay(command: Sequence[Argument], on_line: Callable[[str], None], env: Optional[Variables] = None) -> bool:
    """Passes on each line of a program's output as it arrives. Returns whether the program has succeeded."""
    argv = to_argv(command, env)
    with subprocess.Popen(
        argv, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    ) as child:
        for line in child.stdout or ():
            on_line(os.fsdecode(line).rstrip("\n"))
    return child.returncode == 0


def replace_process(command: Sequence[Argument], env: Mapping[str, str]) -> int:
    """Returns only if the program cannot be started, with the exit code that a shell would give."""
    # Python ignores these, which the program would inherit.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    argv = to_argv(command, env)
    try:
        os.execvpe(argv[0], argv, env)
    except OSError as error:
        is_missing = isinstance(error, FileNotFoundError)
        say(f"{command[0]}: {'command not found' if is_missing else error.strerror}")
        return 127 if is_missing else 126


def exit_code_of(wait_status: int) -> int:
    return 128 + os.WTERMSIG(wait_status) if os.WIFSIGNALED(wait_status) else os.WEXITSTATUS(wait_status)


def parse_variables(text: str) -> Variables:
    """Parses the output of `env -0`."""
    return {name: value for name, separator, value in (item.partition("=") for item in text.split("\0")) if separator}


def read_login_variables() -> Variables:
    """Returns the variables of a login shell, which a command over ssh lacks. Empty if the profile fails."""
    # If the profile replaces bash with another shell, that reads the command from its input.
    command = "head -c 1 /dev/zero; exec env -0\n"
    try:
        return parse_variables(capture(["bash", "-lc", command], stdin=command, timeout=60))
    except ProgramFailure:
        return {}


def restore_locale() -> None:
    """Removes the LC_CTYPE that Python exports in the C locale (PEP 538), so that jobs do not inherit it."""
    with suppress(OSError):
        if b"\0LC_CTYPE=" not in b"\0" + Path("/proc/self/environ").read_bytes():
            os.environ.pop("LC_CTYPE", None)
