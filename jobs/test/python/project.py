"""A project on a cluster, and the requests that a laptop makes about it."""

import json
from base64 import b64encode
from pathlib import Path

from trees import write_tree

from muster.login.results import collect, release
from muster.login.uploads import compare_upload, write_upload
from muster.login.workspace import create_workspace
from muster.manifest import record_exit, record_start

TARGET = ".projects/fit"
SETTINGS = {"project": TARGET, "projectPath": "fit", "cacheNames": ["__pycache__"], "withheldNames": [".git", "venv"]}
SWEEP_FOLDERS = ("logs", "tasks", "runners", "attempts", "claims", "ended", "staging", "written")


def encode(files):
    return {name: b64encode(text.encode()).decode() for name, text in files.items()}


def sweep_files(count):
    """Returns what a submission creates for the tasks t1, t2 and so on, whose values are their numbers."""
    values = "".join(f"{number} t{number} {number}\0" for number in range(1, count + 1))
    return {"values": values, **{f"{folder}/": "" for folder in SWEEP_FOLDERS}}


class Project:
    def __init__(self, cluster):
        self.cluster = cluster
        self.folder = cluster.store / TARGET
        self._queue = ""

    def upload(self, files, links=(), time=1000):
        """Returns the names of the files that had to be sent."""
        folders = sorted({str(parent) for name in files for parent in Path(name).parents} - {"."})
        listing = {name: [len(text), 0o644, time, 0] for name, text in files.items()}
        needed = compare_upload(self.cluster.request(), TARGET, folders, dict(links), listing)
        write_upload(self.cluster.request(), TARGET, encode({name: files[name] for name in needed}))
        return needed

    def add_run(self, name="1", kept=(), mounts=(), added=(), **settings):
        """Returns a run with its copy of the upload. It is in the queue until it gets an `end`."""
        run = self.cluster.add_run(name=name, **{**SETTINGS, **settings})
        if run.is_sweep:
            write_tree(run.folder, sweep_files(run.settings.task_count))
        self._queue += f"RUNNING|0||{run.folder}\n"
        self.cluster.prints("squeue", {"--jobs": self._queue})
        self.folder.mkdir(parents=True, exist_ok=True)
        site = self.cluster.request().site
        self.occupant, self.missing = create_workspace(site, run, list(mounts), encode(dict(added)), list(kept))
        return run

    def start(self, files, **settings):
        self.upload(files)
        run = self.add_run(**settings)
        record_start(run)
        return run

    def finish(self, run):
        """The command exits with 0."""
        record_exit(run)
        run.write("exit", 0)
        self.end(run)

    def end(self, run, state="COMPLETED"):
        run.write("end", json.dumps({"state": state}))

    def collect(self, run, only=None):
        """Returns the results by path, and the response."""
        events = []
        response = collect(self.cluster.request()._replace(emit=events.append), run.name, only)
        self.entries = [entry for event in events for entry in event["entries"]]
        return {entry["path"]: entry for entry in self.entries}, response

    def release(self, run, cached=(), kept=(), is_complete=True):
        uploads = [{"target": TARGET, "names": {name: name for name in cached}}]
        return release(self.cluster.request(), run.name, uploads, list(kept), is_complete)
