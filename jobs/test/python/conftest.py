"""A cluster's home in a temporary folder, whose batch commands print recorded output."""

import json
import shlex
import sys
import threading
from pathlib import Path

import pytest

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).parents[2] / "python"))

from project import Project

from muster.login.site import Request, Site
from muster.run import Run


class Cluster:
    def __init__(self, home):
        self.home = home
        self.store = home / "muster-runs"
        (home / "bin").mkdir()
        for program in ("sbatch", "squeue", "sacct", "scancel", "scontrol", "condor_q", "condor_rm"):
            self.script(program, "")

    def script(self, program, text):
        """Replaces a program by shell commands. Its calls are recorded."""
        path = self.home / "bin" / program
        path.write_text(f'#!/bin/sh\necho "$*" >>"$0.calls"\n{text}\n')
        path.chmod(0o755)

    def prints(self, program, responses):
        """Makes a program print the text of the first key that is a part of its arguments."""
        cases = "".join(f"*{shlex.quote(key)}*) printf %s {shlex.quote(text)};; " for key, text in responses.items())
        self.script(program, f'case "$*" in {cases} esac')

    def calls(self, program):
        path = self.home / "bin" / f"{program}.calls"
        return path.read_text().splitlines() if path.exists() else []

    def add_run(self, files=(), name="1", **settings):
        """Returns a run that was submitted as job 7, with these files in its folder."""
        settings = json.dumps({"batch": "slurm", "isManaged": False, **settings})
        for file, text in {"settings.json": settings, "job": "7", **dict(files)}.items():
            path = self.store / name / file
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return Run(self.store / name)

    def request(self):
        return Request(Site("digest", [], None), lambda _: None, threading.Event())


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:/usr/bin:/bin")
    return Cluster(tmp_path)


@pytest.fixture
def project(cluster):
    return Project(cluster)
