"""reaper.py COMMAND...: runs a command until it or our parent exits, and then kills all its descendants.

slurmstepd starts a session of its own, so killing a machine's process group would leave its jobs running.
"""

import contextlib
import ctypes
import glob
import os
import signal
import sys

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
EVENTS = {signal.SIGTERM, signal.SIGCHLD}


def wait_for(command, parent):
    """Returns the command's exit code, or 1 if the parent exits first. Reaps orphans meanwhile."""
    while os.getppid() == parent and signal.sigwait(EVENTS) == signal.SIGCHLD:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if ended[0] == command:
                return abs(os.waitstatus_to_exitcode(ended[1]))
    return 1


def kill_descendants():
    """The orphans of each killed child become our children, until there are none."""
    with contextlib.suppress(ChildProcessError):
        while True:
            for path in glob.glob("/proc/[0-9]*/stat"):
                with contextlib.suppress(OSError, IndexError), open(path, "rb") as file:
                    if int(file.read().rpartition(b")")[2].split()[1]) == os.getpid():
                        os.kill(int(path.split("/")[2]), signal.SIGKILL)
            os.wait()


def main():
    parent = os.getppid()
    signal.pthread_sigmask(signal.SIG_BLOCK, EVENTS)
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_CHILD_SUBREAPER, 1)
    prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    # The parent's process group is killed as a whole, and this process must survive that.
    os.setsid()
    ignored = [signal.SIGPIPE, signal.SIGXFSZ, signal.SIGINT, signal.SIGQUIT]
    command = os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ, setsigmask=(), setsigdef=ignored)
    try:
        return wait_for(command, parent)
    finally:
        kill_descendants()


sys.exit(main())
