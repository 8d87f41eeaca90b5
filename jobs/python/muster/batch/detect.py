"""Finds a machine's batch system."""

import os
import shutil
import sys
from pathlib import Path
from typing import List, Optional

from muster.batch.htcondor import MANAGED_CONFIG, HTCondor
from muster.batch.plain import Plain
from muster.batch.slurm import Slurm
from muster.batch.system import CLUSTER_FILE, BatchSystem
from muster.errors import ProgramFailure
from muster.files import read_text
from muster.programs import capture, read_login_variables
from muster.run import Run

SLURM_CONFIG = Path("/etc/slurm/slurm.conf")
# What a site's modules set so that its batch commands work.
SITE_VARIABLES = ("SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_CLUSTERS", "CONDOR_CONFIG", "LD_LIBRARY_PATH", "SBATCH_")


def batch_of(run: Run) -> BatchSystem:
    if run.settings.batch == Plain.name:
        return Plain()
    return HTCondor() if run.settings.batch == HTCondor.name else Slurm()


def detect_batch(notices: List[str]) -> Optional[BatchSystem]:
    """Also sets the variables that its commands need, and adds to `notices` if the user has a choice."""
    if MANAGED_CONFIG.exists() and not SLURM_CONFIG.exists():
        return HTCondor()
    choice = read_text(Path.home() / ".config/muster/batch").strip().lower()
    # A workstation may have a batch system's clients, without a cluster behind them.
    if choice == "none" and not CLUSTER_FILE.exists():
        return Plain()
    has_slurm = _has_slurm()
    if not has_slurm:
        _adopt_login_variables()
        has_slurm = _has_slurm()
    # A user's defaults could hide her job, or keep sbatch from returning.
    for name in [name for name in os.environ if name.startswith(("SQUEUE_", "SCANCEL_")) or name == "SBATCH_WAIT"]:
        del os.environ[name]
    has_condor = shutil.which("condor_submit") is not None
    if not has_slurm:
        # The head of a cluster of Muster's may not have installed its batch system yet.
        is_plain = sys.platform == "linux" and not CLUSTER_FILE.exists()
        return HTCondor() if has_condor else Plain() if is_plain else None
    if has_condor and not choice:
        notices.append(
            "This host has both Slurm and HTCondor, so Slurm is used. "
            'To choose, write "slurm" or "htcondor" into ~/.config/muster/batch there.'
        )
    return HTCondor() if has_condor and "condor" in choice else Slurm()


def _has_slurm() -> bool:
    """A client without any configuration does not count. Only Slurm knows all the places in which it may have one."""
    if not shutil.which("sbatch"):
        return False
    if SLURM_CONFIG.exists() or CLUSTER_FILE.exists() or {"SLURM_CONF", "SLURM_CONF_SERVER"}.intersection(os.environ):
        return True
    try:
        # This reads the configuration, but does not contact the controller.
        capture(["scontrol", "show", "hostnames", "localhost"], timeout=20)
    except ProgramFailure as failure:
        return "Could not establish a configuration source" not in failure.output
    return True


def _adopt_login_variables() -> None:
    """Many sites set up their batch system only in login shells."""
    variables = read_login_variables()
    os.environ["PATH"] += ":" + variables.get("PATH", os.defpath)
    os.environ.update({name: value for name, value in variables.items() if name.startswith(SITE_VARIABLES)})
