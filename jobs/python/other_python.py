"""Ends a Python that is not the job's, before it runs a script of the project. python_check.py installs this.

It runs in whichever Python a script has found, so it keeps to the syntax of 2.7 and imports nothing of Muster's.
"""

import os
import sys

MYPY = False
if MYPY:
    from typing import List, Optional  # noqa: F401

MAX_ANCESTORS = 20
MAX_SCRIPT_BYTES = 2**19
MAX_SHOWN_LINES = 5


def read(path):
    # type: (str) -> str
    try:
        with open(path, "rb") as file:
            data = file.read(MAX_SCRIPT_BYTES)
    except (IOError, OSError):  # noqa: UP024
        return ""
    return data if isinstance(data, str) else data.decode("utf-8", "replace")


def in_project(path):
    # type: (str) -> Optional[str]
    """Returns the path relative to the project, if it is a file there."""
    # This comes first, because realpath fails for the descriptors of another user's process.
    if not os.path.isfile(path):
        return None
    root, real = os.path.realpath(os.environ["MUSTER_PROJECT"]) + "/", os.path.realpath(path)
    return real[len(root) :] if real.startswith(root) else None


def find_script(arguments):
    # type: (List[str]) -> Optional[str]
    """Returns the project's file that Python runs with these arguments. See "Command line" in its manual."""
    rest = list(arguments)
    while rest and rest[0].startswith("-"):
        option = rest.pop(0)
        if option in ("-W", "-X"):
            rest = rest[1:]
        elif option.endswith("m") and rest:
            module = rest[0].replace(".", "/")
            return in_project(module + ".py") or in_project(module + "/__main__.py")
        elif option == "-" or option.endswith("c"):
            return None
    return in_project(rest[0]) if rest else None


def is_chosen():
    # type: () -> bool
    """Whether this is the Python of a container, or of an environment that the job has made or activated."""
    if "APPTAINER_CONTAINER" in os.environ or "SINGULARITY_CONTAINER" in os.environ:
        return True
    if os.path.realpath(sys.prefix).startswith(os.path.realpath(os.environ["MUSTER_PROJECT"]) + "/"):
        return True
    is_active = os.path.realpath(os.environ.get("CONDA_PREFIX", "/")) == os.path.realpath(sys.prefix)
    is_base = os.path.exists(sys.prefix + "/condabin")
    return os.path.exists(sys.prefix + "/pyvenv.cfg") or (is_active and not is_base)


def find_lines(script, program):
    # type: (str, str) -> List[str]
    """Returns the lines that have led here: the script's first, or those of the nearest script that has started it."""
    root = os.environ["MUSTER_PROJECT"]
    first = read(os.path.join(root, script)).split("\n")[0]
    if first.startswith("#!") and first[2:].split()[:1] == [program]:
        return [script + ":1: " + first]
    clues = [os.path.splitext(os.path.basename(script))[0], os.path.dirname(sys.executable), "PATH="]
    pid = str(os.getppid())
    for _ in range(MAX_ANCESTORS):
        # bash keeps its script open as descriptor 255, and dash as 10.
        for caller in filter(None, [in_project("/proc/" + pid + "/fd/" + number) for number in ("255", "10")]):
            lines = [
                caller + ":" + str(at + 1) + ": " + line.strip()
                for at, line in enumerate(read(os.path.join(root, caller)).split("\n"))
                if not line.lstrip().startswith("#") and any(clue in line for clue in clues)
            ]
            if lines:
                return lines[:MAX_SHOWN_LINES]
        pid = "".join(read("/proc/" + pid + "/stat").rpartition(")")[2].split()[1:2])
    return []


def check():
    # type: () -> None
    if "MUSTER_PROJECT" not in os.environ or "MUSTER_RUN" not in os.environ or is_chosen():
        return
    # A program that only embeds Python, such as gdb, has other arguments.
    if not os.path.basename(os.path.realpath("/proc/self/exe")).startswith(("python", "platform-python")):
        return
    command = read("/proc/self/cmdline").split("\0")[:-1]
    script = find_script(command[1:])
    if script is None:
        return
    lines = find_lines(script, command[0])
    if lines and lines[0].startswith(script + ":1: #!"):
        remedy = "Change that line to: #!/usr/bin/env python3"
    elif "/" in command[0] and (not lines or command[0] in "".join(lines)):
        remedy = "Write python3 instead of " + command[0] + "."
    else:
        remedy = 'Put this before the line that starts it: PATH="${MUSTER_PATH:+$MUSTER_PATH:}$PATH"'
    message = (
        script + " was not run, because it started under " + sys.executable + ", which lacks the job's packages.\n"
    )
    message += "".join("  " + line + "\n" for line in lines or [" ".join(command)])
    message += "  next: " + remedy + "\n        To use that Python on purpose, add --software none.\n"
    data = message if isinstance(message, bytes) else message.encode("utf-8", "replace")
    try:
        os.write(2, b"muster: " + data)
        with open(os.environ["MUSTER_RUN"] + "/refused-python-" + os.environ.get("MUSTER_TASK", ""), "wb") as record:
            record.write(data)
    finally:
        os._exit(125)


if __name__ == "__main__":
    check()
