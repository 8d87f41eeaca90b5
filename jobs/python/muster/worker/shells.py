"""`source ~/muster-runs/activate NAME`, which gives a shell the software of a project's last run."""

import os
import shlex
import sys
from contextlib import suppress
from pathlib import Path

from muster.batch.detect import batch_of
from muster.encoding import digest
from muster.files import copy_tree, draft_of, remove, write_link
from muster.private_folder import claim_private_folder
from muster.run import Run
from muster.software.activate import activate_software
from muster.software.plan import read_plan
from muster.worker.setup import open_tools


def print_activation(saved: Run) -> int:
    """Prints bash commands. Each working folder gets a run folder of its own, without a job."""
    cache = _choose_cache(saved)
    folder = saved.store / (".shell-" + digest(f"{saved.name} {Path.cwd()} {cache}"))
    if not folder.exists():
        draft = draft_of(folder)
        copy_tree(saved.folder, draft)
        write_link(draft / "cache", cache)
        with suppress(OSError):
            draft.rename(folder)
        remove(draft)
    run = Run(folder)
    env = {**os.environ, "MUSTER_RUN": str(run.folder)}
    activate_software(open_tools(run, env), Path.cwd(), env, {})

    changed = [name for name in env if name.isidentifier() and env[name] != os.environ.get(name)]
    lines = [f"export {name}={shlex.quote(env[name])}" for name in changed]
    lines += [f"unset {name}" for name in os.environ if name.isidentifier() and name not in env]
    # The environment is not evicted while the shell lives.
    if not read_plan(run).existing:
        lines.append('exec {muster_lock}<>"$CONDA_PREFIX.use"; flock --shared $muster_lock 2>/dev/null || true')
    sys.stdout.buffer.write(os.fsencode("\n".join(lines)))
    return 0


def _choose_cache(saved: Run) -> Path:
    shared, usual = saved.store / ".cache", Path(os.readlink(saved.folder / "cache"))
    # srun passes the path on to the job's other workers, where nothing is installed.
    if usual == shared or batch_of(saved).allocation().node_count > 1:
        return shared
    # A head may not have the workers' scratch disk.
    return usual if claim_private_folder(usual) is None else shared
