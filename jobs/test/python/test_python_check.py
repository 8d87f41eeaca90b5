"""The Python that runs these tests stands for a site's, and an empty prefix for the job's."""

import os
import subprocess
import sys
from pathlib import Path
from typing import List, Tuple

import pytest

from muster.files import write_file
from muster.run import Run
from muster.software.python_check import apply_refusal, install_python_check

OTHER = os.path.realpath(sys.executable)


def run_job(home: Path, script: str, is_own: bool = False) -> Tuple[int, str]:
    run, project, prefix = Run(home / "run"), home / "project", home / "prefix"
    write_file(prefix / "conda-meta/python-3.5.0-0.json", "")
    run.folder.mkdir()
    (run.folder / "program").symlink_to(Path(__file__).parents[2] / "python")
    install_python_check(run, prefix)
    if is_own:
        prefix.rename(home / "unused")
        prefix.symlink_to(sys.base_prefix)
    write_file(project / "main.py", f"#!{OTHER}\nprint('ran')", 0o700)
    write_file(project / "plain.py", "print('ran')")
    write_file(home / "tool.py", "print('ran')")
    write_file(project / "job.sh", script)
    env = {
        "PATH": "/usr/bin:/bin",
        "PYTHONUSERBASE": f"{run.software}/python",
        "MUSTER_RUN": str(run.folder),
        "MUSTER_PROJECT": str(project),
    }
    ended = subprocess.run(["bash", "job.sh"], cwd=project, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    reports: List[str] = []
    return apply_refusal(run, ended.returncode, reports.append), ended.stdout.decode() + "".join(reports)


@pytest.mark.parametrize(
    "script, expected",
    [
        (
            f"date >/dev/null\n{OTHER} -u -X dev plain.py",
            f"job.sh:2: {OTHER} -u -X dev plain.py\n  next: Write python3",
        ),
        (f"exec {OTHER} plain.py", f"  {OTHER} plain.py\n  next: Write python3"),
        ("./main.py", f"main.py:1: #!{OTHER}\n  next: Change that line"),
        (f"PATH={os.path.dirname(OTHER)}\nPYTHONPATH=src {os.path.basename(OTHER)} -m plain", "job.sh:1: PATH="),
        (f"{OTHER} plain.py 2>/dev/null\ntrue", "exited with 0, but has failed"),
    ],
)
def test_a_script_does_not_run_under_another_python(tmp_path: Path, script: str, expected: str) -> None:
    code, output = run_job(tmp_path, script)
    assert code == 125
    assert expected in output
    assert "ran" not in output.split()


@pytest.mark.parametrize(
    "script",
    [
        f"{OTHER} ../tool.py plain.py",
        f"{OTHER} -c 'print(\"ran\")' plain.py",
        f"CONDA_PREFIX={sys.base_prefix} {OTHER} plain.py",
        f"cp {OTHER} ../debugger; PYTHONHOME={sys.base_prefix} ../debugger plain.py",
        f"APPTAINER_CONTAINER=image.sif {OTHER} plain.py",
    ],
)
def test_tools_and_chosen_environments_run(tmp_path: Path, script: str) -> None:
    assert run_job(tmp_path, script) == (0, "ran\n")


def test_the_jobs_own_python_runs(tmp_path: Path) -> None:
    assert run_job(tmp_path, "./main.py", is_own=True) == (0, "ran\n")
