"""git in a job. Its repository has no objects for the files that were unchanged when it was submitted."""

import os
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import List, Set

from muster.errors import ProgramFailure
from muster.files import copy_entry
from muster.programs import Variables, capture, query, replace_process, say, to_argv
from muster.run import Run

# These references put a placeholder in the place of each version that was not sent. See `readRepository` in
# repository.ts. git ignores them by default, because a checkout would write the placeholder into the user's file.
NOT_SENT_REFERENCES = "refs/not-sent/"
# The commands that only compare, and so may use placeholders.
COMPARING = ("describe", "diff", "diff-files", "diff-index", "diff-tree", "status")
# The options in git(1) that take the next argument as their value.
VALUE_OPTIONS = ("-C", "-c", "--git-dir", "--work-tree", "--namespace", "--config-env", "--attr-source")


def run_git(run: Run, git: str, arguments: List[str]) -> int:
    """For a file that the job itself has changed, git gets its earlier version from the upload."""
    env = dict(os.environ)
    in_project = [git, "-C", env.get("MUSTER_PROJECT", ".")]
    upload = run.store / run.settings.project / "upload"
    changed = _list_paths([*in_project, "diff-files", "--name-only", "--relative", "-z"])
    objects = run.software / "git-objects"
    with suppress(OSError, ProgramFailure):
        _store_objects(in_project, [upload / name for name in changed], objects)
        earlier = env.get("GIT_ALTERNATE_OBJECT_DIRECTORIES")
        env["GIT_ALTERNATE_OBJECT_DIRECTORIES"] = ":".join(filter(None, [str(objects), earlier]))
    if _find_subcommand(arguments) in COMPARING:
        return replace_process([git, *arguments], {**env, "GIT_REPLACE_REF_BASE": NOT_SENT_REFERENCES})
    return _run_without_loss(run, [git, *arguments], env, changed)


def _find_subcommand(arguments: List[str]) -> str:
    rest = iter(arguments)
    for argument in rest:
        if argument in VALUE_OPTIONS:
            next(rest, "")
        elif not argument.startswith("-"):
            return argument
    return ""


def _list_paths(command: List[str]) -> Set[str]:
    return set(query(command).split("\0")[:-1])


def _store_objects(in_project: List[str], files: List[Path], objects: Path) -> None:
    """An object is named by its content, so a file that a later upload has replaced cannot be taken for this one."""
    objects.mkdir(exist_ok=True)
    paths = "".join(f"{path}\n" for path in files if "\n" not in str(path) and path.is_file())
    if paths:
        env = {**os.environ, "GIT_OBJECT_DIRECTORY": str(objects)}
        capture([*in_project, "hash-object", "-w", "--no-filters", "--stdin-paths"], env, stdin=paths)


def _run_without_loss(run: Run, command: List[str], env: Variables, changed: Set[str]) -> int:
    """git deletes a file before it notices that it lacks the version to restore, and the user's copy would go too."""
    project = Path(env.get("MUSTER_PROJECT", "."))
    list_deleted = [command[0], "-C", str(project), "ls-files", "--deleted", "-z"]
    deleted = _list_paths(list_deleted)
    with tempfile.TemporaryDirectory(dir=run.software) as saved:
        for name in changed - deleted:
            with suppress(OSError):
                copy_entry(project / name, Path(saved, name), is_shared=True)
        code = subprocess.call(to_argv(command, env), env=env, close_fds=False)
        for name in sorted(_list_paths(list_deleted) - deleted) if code != 0 else []:
            source = Path(saved) if name in changed else run.store / run.settings.project / "upload"
            with suppress(OSError):
                copy_entry(source / name, project / name)
                say(f"muster: {name} stays as it was, because the job does not have its other versions.")
    return code if code >= 0 else 128 - code
