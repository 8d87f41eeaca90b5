from types import SimpleNamespace

import pytest

from muster.files import write_file
from muster.programs import ARCHITECTURE
from muster.software.declared import CPU_NOTE, resolve_requirements
from muster.software.pip import Pip
from muster.software.resolution import Resolution
from muster.software.tools import Tools

# Records its arguments, and plans the default build. A source that is named in $FAILING has no CPU build.
INSTALLER = """#!/bin/sh
echo "${0##*/} $*" >>"$CALLS"
case "$*" in
  *--dry-run*) printf ' + %s\\n' nvidia-cublas-cu12==12.8.4 torch==2.9.1 ;;
  *--torch-backend*) [ "${FAILING#*index}" = "$FAILING" ] ;;
  *conda-forge*) [ "${FAILING#*conda}" = "$FAILING" ] ;;
  *--format=freeze*) echo torch==2.8.0 ;;
esac
"""


def install(cluster, requirement, failing):
    """Returns the resolution of a job without GPUs, and the calls of its installers."""
    run, calls = cluster.add_run(), cluster.home / "calls"
    for name in ("requirements.txt", "probe.txt"):
        write_file(run.software / name, requirement)
    plan = SimpleNamespace(
        has_gpus=False, needs_version=False, platform="", root="", arguments=[], tools={"digest": "1"}
    )
    env = {"PATH": "/usr/bin:/bin", "CALLS": str(calls), "FAILING": failing}
    tools, resolution = Tools(run, plan, cluster.home / "cache", env, ""), Resolution({})
    for name in ("uv", "micromamba"):
        entry = f"tool-{name}-1-{ARCHITECTURE}"
        tools.cache.ensure(entry, lambda prefix, name=name: write_file(prefix / "bin" / name, INSTALLER, 0o700))
    tools.cache.ensure("env", lambda prefix: resolve(Pip(tools, prefix, cluster.home), resolution))
    return resolution, calls.read_text()


def resolve(pip, resolution):
    pip.prefix.mkdir(exist_ok=True)
    resolve_requirements(pip, resolution)


def test_a_job_without_gpus_gets_the_cpu_build_before_its_requirements(cluster):
    resolution, calls = install(cluster, "sentence-transformers", "")
    assert calls.index("--torch-backend cpu torch==2.9.1") < calls.rindex("requirements.txt")
    assert (resolution.cpu_builds, resolution.notes) == (["torch==2.9.1"], [CPU_NOTE])


@pytest.mark.parametrize(("requirement", "operator"), [("sentence-transformers", "<="), ("torch==2.9.1", "==")])
def test_without_its_index_the_cpu_build_comes_from_conda(cluster, requirement, operator):
    resolution, calls = install(cluster, requirement, "index")
    assert f"pytorch {operator}2.9.1 cpu*" in calls
    assert resolution.changes == ["torch 2.8.0 instead of 2.9.1, which has no CPU build here"]


def test_without_any_cpu_build_the_job_gets_the_default_one(cluster):
    resolution, calls = install(cluster, "torch", "index conda")
    assert calls.count("requirements.txt") == 2
    assert resolution.notes == []
