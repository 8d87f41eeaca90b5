"""Runs a worker's entry points in processes of their own, as a batch system does."""

import json
import os

from trees import write_tree

from muster.programs import exit_code_of
from muster.software.plan import Plan
from muster.worker.supervise import fork

# Shell code that waits for a signal, and fails if none comes.
AWAIT_SIGNAL = "for _ in $(seq 1000); do sleep 0.02; done; exit 99"


def signal_scripts(name):
    """Returns a parent and a child, which sends a signal to the job. Each notes it in the file `signals`."""
    child = f"trap 'echo child >>signals; exit' {name}; kill -{name} $FIRST; sleep 0.2"
    if name == "INT":
        child += f"; {AWAIT_SIGNAL}"
    parent = f"trap 'echo parent >>signals; exit' {name}; sh child; {AWAIT_SIGNAL}"
    return {"parent": parent, "child": child}


def add_job(project, script, files=(), **settings):
    """Returns a run of a shell script that needs no software."""
    project.upload(dict(files))
    run = project.add_run(command=["sh", "-c", script], **{"batch": "plain", **settings})
    plan = json.dumps(dict.fromkeys(Plan._fields, ""))
    write_tree(run.folder, {"software/plan.json": plan, "software/ready": "", "stdout": "", "stderr": ""})
    return run


def start(entry_point, run, **variables):
    """Returns the ID of the job's first process, which its command finds in $FIRST."""

    def work():
        os.setsid()
        os.environ.update(variables, FIRST=str(os.getpid()), MUSTER_SCRATCH=os.environ["HOME"])
        try:
            return entry_point(run)
        except SystemExit as stop:
            return stop.code

    return fork(work, blocked=())


def wait(pid):
    return exit_code_of(os.waitpid(pid, 0)[1])
