"""Keeps jobs running where systemd kills a user's processes at logout. See KillUserProcesses in logind.conf(5)."""

import re
from typing import List, Optional

from muster.private_folder import user_name
from muster.programs import query

LOGIND = ["org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager"]
# Moves a command from the session to the user's service manager, and keeps its process ID.
OWN_SCOPE = ["systemd-run", "--user", "--scope", "--quiet"]
TIMEOUT_SECONDS = 5

LOGOUT_WARNING = (
    "This machine kills your processes when you log out, so a job will not survive a lost connection or --detach. "
    'To keep jobs running, run "loginctl enable-linger" there once.'
)


def find_launcher() -> Optional[List[str]]:
    """Returns what must precede a command that is to outlive this login. None if nothing can achieve that."""
    user = user_name()
    if not _kills_at_logout(user):
        return []
    # Without lingering, the service manager ends with the last session too.
    if query(["loginctl", "show-user", user, "--property=Linger"], timeout=TIMEOUT_SECONDS).strip() != "Linger=yes":
        return None
    return OWN_SCOPE if query([*OWN_SCOPE, "echo", "works"], timeout=TIMEOUT_SECONDS) else None


def _kills_at_logout(user: str) -> bool:
    properties = ["KillUserProcesses", "KillOnlyUsers", "KillExcludeUsers"]
    lines = query(["busctl", "get-property", *LOGIND, *properties], timeout=TIMEOUT_SECONDS).splitlines()
    if len(lines) != len(properties):
        return False
    only, excluded = (re.findall(r'"([^"]*)"', line) for line in lines[1:])
    if user in (excluded or ["root"]):
        return False
    return user in only if only else lines[0] == "b true"
