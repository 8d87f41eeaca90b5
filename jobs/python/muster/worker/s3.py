"""--data s3://..., which goes straight to the worker's cache."""

import json
import os
import shutil
import stat
from pathlib import Path

from muster.errors import Failure, ProgramFailure
from muster.files import read_text, real_path, remove, set_tree_writable, walk, write_file, write_link
from muster.locks import if_unused, locked, mark_in_use
from muster.programs import HOST, Variables, capture, relay, say
from muster.software.tools import Tools

# While the disk is fuller than this, data that no job uses is deleted before a download.
MAX_DISK_SHARE = 0.6


def download_buckets(tools: Tools, root: Path) -> None:
    """Syncs each bucket once for each run and worker. Unchanged objects are not transferred again."""
    run = tools.run
    for bucket in run.settings.buckets:
        folder = tools.cache.root / "data" / ("s3-" + bucket["id"])
        synced = folder / "synced" / run.name
        folder.mkdir(parents=True, exist_ok=True)
        mark_in_use(folder / "in-use")
        with locked(folder / "lock"):
            if not synced.exists():
                if run.has("setup-failed"):
                    raise Failure("Another task could not be set up.")
                _evict(folder.parent)
                write_file(synced, str(_sync(tools, bucket["location"], folder / "content")))
        target = Path(read_text(synced))
        if real_path(root / bucket["name"]) != real_path(target):
            write_link(root / bucket["name"], target)


def _evict(parent: Path) -> None:
    for folder in parent.glob("s3-*"):
        disk = shutil.disk_usage(str(parent))
        if disk.used <= MAX_DISK_SHARE * disk.total:
            return
        with if_unused(folder / "in-use") as is_unused:
            if is_unused:
                remove(folder / "synced", folder / "content")


def _sync(tools: Tools, location: str, target: Path) -> Path:
    """Returns the folder, or the file if `location` is one object."""
    rclone, env = tools.program("rclone"), _configure_rclone(tools.env)
    say(f"Downloading s3://{location} to {HOST}")
    target.mkdir(exist_ok=True)
    set_tree_writable(target, True)
    problem = (
        f"Cannot download s3://{location}. A private bucket needs --secret AWS_ACCESS_KEY_ID "
        "--secret AWS_SECRET_ACCESS_KEY, and one outside AWS needs --env AWS_ENDPOINT_URL."
    )
    try:
        is_prefix = json.loads(capture([rclone, "lsjson", "--stat", ":s3:" + location], env))["IsDir"]
    except ProgramFailure as failure:
        raise Failure(f"{failure}\n{problem}") from None
    progress = ["--stats=10s", "--stats-one-line", "--stats-log-level=NOTICE", "--log-format=nolevel"]
    if not relay([rclone, "sync", *progress, ":s3:" + location, target], say, env):
        raise Failure(problem)
    set_tree_writable(target, False)
    if not any(stat.S_ISREG(stats.st_mode) for _, stats in walk(target)):
        raise Failure(f"There are no objects at s3://{location}. Check the name.")
    return target if is_prefix else target / os.path.basename(location)


def _configure_rclone(env: Variables) -> Variables:
    endpoint = env.get("AWS_ENDPOINT_URL_S3") or env.get("AWS_ENDPOINT_URL", "")
    # Without credentials, the bucket must be public.
    has_credentials = bool(env.get("AWS_ACCESS_KEY_ID")) or os.path.exists(Path.home() / ".aws/credentials")
    return {
        **env,
        "RCLONE_CONFIG": os.devnull,
        "RCLONE_RETRIES": "2",
        "RCLONE_LOW_LEVEL_RETRIES": "3",
        "RCLONE_CONTIMEOUT": "20s",
        "RCLONE_S3_ENDPOINT": endpoint,
        "RCLONE_S3_REGION": env.get("AWS_REGION") or env.get("AWS_DEFAULT_REGION", ""),
        "RCLONE_S3_PROVIDER": "Other" if endpoint else "AWS",
        "RCLONE_S3_ENV_AUTH": "true" if has_credentials else "false",
    }
