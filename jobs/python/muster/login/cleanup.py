"""Expiry. Only a few things are deleted at a time, so that no submission waits long."""

from contextlib import suppress

from muster.files import age_in_days, list_folder, remove
from muster.login.site import Site
from muster.login.status import read_status

# How long a run's output is kept after its results were fetched, and an upload after its last use.
KEPT_DAYS = 90
# Age at which a run without a job is an abandoned submission.
ABANDONED_DAYS = 0.5


def delete_expired_runs(site: Site) -> None:
    """Also deletes the secrets of runs whose watcher was killed, as by a reboot of the login node."""
    runs = site.runs()
    for run in runs:
        if (run.secrets / "variables").exists() and site.is_ours(run):
            if run.job:
                read_status(run)
            elif age_in_days(run.secrets) > ABANDONED_DAYS:
                remove(run.secrets)
    expired = [run for run in runs if age_in_days(run.folder / "fetched") > KEPT_DAYS and not run.has("kept")]
    for run in expired[:20]:
        with suppress(OSError):
            remove(run.folder, site.index / run.name)


def delete_expired_uploads(site: Site) -> None:
    """Must follow a submission, which has marked what it uses."""
    in_use = {version for run in site.runs() if not run.has("end") for version in run.read("data-versions").split()}
    expired = []
    for project in list_folder(site.store / ".projects"):
        # The rest stays: the tree may have results that were never fetched, and the laptop has no copy of kept/.
        if age_in_days(project / "used") > KEPT_DAYS:
            expired.append(project / "upload")
    for dataset in list_folder(site.store / ".data"):
        versions = sorted(dataset.glob("v-*"), key=lambda version: version.stat().st_mtime)
        unused = [version for version in versions if version.name not in in_use]
        if unused == versions and age_in_days(dataset / "used") > KEPT_DAYS:
            expired.append(dataset)
        else:
            expired += [version for version in unused if version != versions[-1]]
    remove(*[path for path in expired if path.exists()][:5])
