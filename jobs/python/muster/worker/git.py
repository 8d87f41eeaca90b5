"""git in a job. Its repository has no objects for the files that were unchanged when it was submitted."""

import os
from contextlib import suppress
from pathlib import Path
from typing import List

from muster.errors import ProgramFailure
from muster.programs import capture, query, replace_process
from muster.run import Run


def run_git(run: Run, git: str, arguments: List[str]) -> int:
    """To compare a file that the job itself has changed, git gets its earlier version from the upload."""
    env = dict(os.environ)
    if any(argument.startswith("diff") for argument in arguments):
        objects = run.software / "git-objects"
        with suppress(OSError, ProgramFailure):
            _store_originals(run, git, objects)
            earlier = env.get("GIT_ALTERNATE_OBJECT_DIRECTORIES")
            env["GIT_ALTERNATE_OBJECT_DIRECTORIES"] = ":".join(filter(None, [str(objects), earlier]))
    return replace_process([git, *arguments], env)


def _store_originals(run: Run, git: str, objects: Path) -> None:
    """An object is named by its content, so a file that a later upload has replaced cannot be taken for this one."""
    objects.mkdir(exist_ok=True)
    in_project = [git, "-C", os.environ.get("MUSTER_PROJECT", ".")]
    changed = query([*in_project, "diff-files", "--name-only", "--relative", "-z"]).split("\0")[:-1]
    upload = run.store / run.settings.project / "upload"
    paths = "".join(f"{upload / name}\n" for name in changed if "\n" not in name and (upload / name).is_file())
    if paths:
        env = {**os.environ, "GIT_OBJECT_DIRECTORY": str(objects)}
        capture([*in_project, "hash-object", "-w", "--no-filters", "--stdin-paths"], env, stdin=paths)
