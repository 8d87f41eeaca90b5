"""Explains a failed installation: the tool's own error, and a next step only if the cause is recognized."""

import re
from pathlib import Path
from typing import Dict

from muster.errors import ProgramFailure
from muster.files import read_text
from muster.programs import HOST
from muster.run import Run
from muster.software.cache import is_disk_full, was_killed
from muster.software.machine import advise_own_software
from muster.software.plan import Plan

UNREACHABLE = (
    r"failed to (download(?! and build)|fetch|connect)|download error|not loaded|resolve host|dial tcp|"
    r"sending request|transfer finalized|NewConnectionError"
)
REFUSED = r"[ (]40[13]([\s:)]|$)|unauthorized|could not read username|permission denied \(public|host key"
UNSOLVABLE = r"could not solve|no solution|failed to (solve|parse)|couldn't parse|no matching distribution|not found at"
FIRST_LINES, LAST_LINES = 15, 45


def is_unreachable(failure: ProgramFailure) -> bool:
    return re.search(UNREACHABLE, failure.output, re.IGNORECASE) is not None


def is_unsolvable(failure: ProgramFailure) -> bool:
    return re.search(UNSOLVABLE, failure.output, re.IGNORECASE) is not None


def raise_if_fatal(failure: ProgramFailure) -> None:
    """Raises a failure that is the worker's. Trying other versions would then change the result for no good reason."""
    if was_killed(failure) or is_disk_full(failure):
        raise failure


def abridge(output: str) -> str:
    """Shortens a tool's output, and masks the passwords in it."""
    noise = "does not contain any dependencies|^Using Python"
    masked = re.sub("://[^/@ ]+@", "://***@", output).strip("\n")
    lines = [line[:500] for line in masked.splitlines() if not re.search(noise, line)]
    if len(lines) > FIRST_LINES + LAST_LINES:
        lines[FIRST_LINES:-LAST_LINES] = ["[...]"]
    return "\n".join(lines)


def explain_failure(failure: ProgramFailure, run: Run, plan: Plan, cache: Path, mirrors: Dict[str, str]) -> str:
    if is_disk_full(failure):
        remedy = "choose another disk with --runs-folder" if cache.parent == run.store else "use larger workers"
        hint = f"The disk is full. Free some space in {cache} or {run.store}, or {remedy}."
    elif failure.code == 137:
        hint = "The installation was killed, probably for lack of memory. Request more with --memory."
    else:
        hint = failure.hint or _find_hint(failure.output, run, plan, mirrors)
    return f"{abridge(failure.output)}\nCould not install the job's software." + (f"\n  next: {hint}" if hint else "")


def _explain_offline(run: Run, plan: Plan) -> str:
    steps = ["A download failed. If that was temporary, try again."]
    if run.settings.batch != "plain" and run.settings.install_on != "login":
        steps.append("If only the login node has internet access, add --install-on login.")
    if plan.key and not plan.image:
        steps.append(advise_own_software(run, plan))
    steps.append(f"To download through a mirror or a proxy, set it in ~/.config/muster/mirrors on {plan.host or HOST}.")
    return "\n        ".join(steps)


def _find_hint(output: str, run: Run, plan: Plan, mirrors: Dict[str, str]) -> str:
    has_mirror = bool(mirrors.get("conda") or mirrors.get("pypi"))
    # The channels that are "not loaded" also include those whose download was cut short.
    channel = re.search(r"status: 404 \S*/([\w.-]+)/noarch/repodata", output)
    if channel:
        where = " on the mirror" if mirrors.get("conda") else ""
        return f"The channel {channel[1]} does not exist{where}. Correct it, or remove it from {plan.source}."
    hints = {
        REFUSED: "The server requires credentials. "
        "Put them in ~/.netrc on the cluster, or pass a token with --secret NAME.",
        "sha256 (checksum|does)|hash mismatch|incorrect download": "A download is damaged or was altered. "
        "Try again, and then check the mirror or proxy.",
    }
    if re.search(UNREACHABLE, output, re.IGNORECASE):
        hints[UNREACHABLE] = _explain_offline(run, plan)
    if "--extra-index-url" in read_text(run.software / "indexes.txt"):
        # With several indexes, uv does not say that one has refused it.
        hints["was not found"] = (
            f"Check the name in {plan.source}. If an index requires credentials, put them in ~/.netrc on the cluster."
        )
    if not plan.has_gpus:
        hints["__cuda"] = "These packages need a GPU. Add --gpus 1."
    hints["failed to build"] = (
        f"A package could not be built from source. Use a newer version in {plan.source}, or take it from conda-forge."
    )
    hints[UNSOLVABLE] = (
        f"Correct or remove what is named above in {plan.source}, or run without it: --software none."
        + (" If it is correct, this cluster's mirror may lack it." if has_mirror else "")
    )
    return next((hint for pattern, hint in hints.items() if re.search(pattern, output, re.IGNORECASE)), "")
