from types import SimpleNamespace

import pytest

from muster.errors import ProgramFailure
from muster.files import write_file
from muster.software import conda
from muster.software.r_packages import complete_library
from muster.software.tools import Tools


def set_up(cluster, *packages):
    """Returns the tools of a run that was sent the package `mine`, and a prefix in which conda has put another."""
    run, prefix = cluster.add_run(), cluster.home / "prefix"
    write_file(cluster.home / "sent/mine/DESCRIPTION", "hers")
    write_file(prefix / "lib/R/library/mine/public", "")
    run.software.mkdir()
    (run.software / ".r-library-0").symlink_to(cluster.home / "sent")
    return Tools(run, SimpleNamespace(r_packages=packages), cluster.home / "cache", {"PATH": "/bin"}, ""), prefix


def test_her_copy_replaces_a_public_package_of_its_name(cluster):
    tools, prefix = set_up(cluster)
    assert complete_library(tools, prefix) == []
    assert [path.read_text() for path in (prefix / "lib/R/library/mine").iterdir()] == ["hers"]


def test_a_package_that_conda_lacks_stops_only_a_command_that_loads_it(cluster):
    rare = {"title": "rare", "location": "/my R/rare", "isRequired": False, "isLoaded": False}
    tools, prefix = set_up(cluster, rare)
    assert "--allow '/my R/rare'" in complete_library(tools, prefix)[0]
    rare["isRequired"] = True
    with pytest.raises(ProgramFailure) as caught:
        complete_library(tools, prefix)
    assert "--allow '/my R/rare'" in caught.value.hint
    rare["location"] = ""
    assert "R CMD INSTALL" in complete_library(tools, prefix)[0]


def test_compiled_code_that_does_not_load_is_named(cluster):
    tools, prefix = set_up(cluster)
    write_file(cluster.home / "sent/mine/libs/mine.so", "")
    write_file(prefix / "bin/Rscript", "#!/bin/sh\necho no libgsl.so >&2; exit 1", 0o700)
    (warning,) = complete_library(tools, prefix)
    assert "mine does not load" in warning
    assert "no libgsl.so" in warning


def test_a_set_that_does_not_load_gives_way_to_the_next_and_the_last_one_fails(cluster):
    tools, prefix = set_up(cluster, {"title": "scales", "location": "", "isRequired": True, "isLoaded": True})
    attempts = [{"message": "", "specs": ["r-scales=1"]}, {"message": "one set", "specs": ["r-scales"]}]
    vars(tools.plan).update(conda_builds=[], conda_attempts=attempts, versions={"r-scales": "1"}, channels=[])
    solver = f"""for last; do :; done; mkdir -p {prefix}/bin {prefix}/lib/R/library/scales
        if grep -q =1 "$last"; then cp /bin/false {prefix}/bin/Rscript; else cp /bin/true {prefix}/bin/Rscript; fi"""
    cluster.script("micromamba", solver)
    tools.program = lambda name: cluster.home / "bin" / name
    assert conda.install_conda_packages(tools, prefix, "") == ["one set"]
    assert complete_library(tools, prefix) == []

    write_file(prefix / "bin/Rscript", "#!/bin/sh\necho no libtiff.so.5 >&2; exit 1", 0o700)
    with pytest.raises(ProgramFailure, match="do not load:\nno libtiff"):
        complete_library(tools, prefix)
