"""Runs a job's command with a terminal, input and signals from the laptop, and measures its usage.

Depending on its settings, Slurm sends SIGTERM to every process of a job, or only to the first, as HTCondor does. The
command must get it once. So there is a supervisor between the two, which can tell the cases apart.
"""

import os
import signal
import threading
import time
import traceback
from contextlib import suppress
from pathlib import Path
from typing import Callable, Dict, Iterable, List, NamedTuple, Optional

from muster.batch.detect import batch_of
from muster.programs import Variables, exit_code_of, replace_process
from muster.run import Run
from muster.worker import streams
from muster.worker.usage import UsageMeter, process_tree

# What the job's first process sends to the supervisor when it gets SIGTERM. Python handles pending signals in the order
# of their numbers, so this one's is higher: the supervisor must already know whether it has got SIGTERM too.
PARENT_TERMINATED = signal.SIGVTALRM
# Time that the supervisor then waits for its own SIGTERM, because Slurm may not have reached it yet.
OWN_SIGTERM_SECONDS = 0.5
FROM_KEYBOARD = (signal.SIGINT, signal.SIGQUIT)
FORWARDED = (
    *FROM_KEYBOARD,
    signal.SIGHUP,
    signal.SIGUSR1,
    signal.SIGUSR2,
    signal.SIGALRM,
    signal.SIGTERM,
    PARENT_TERMINATED,
)
# Slurm signals a job's processes one by one, so the command may end before the others get SIGTERM. Either of these
# exit codes announces that signal, and so does SIGCONT, which Slurm first sends to all of them.
KILLED_CODES = (128 + signal.SIGTERM, 128 + signal.SIGKILL)
SIGTERM_DELAY_SECONDS = 2


class Command(NamedTuple):
    argv: List[str]
    env: Variables
    folder: Path
    # Runs in the new process, and returns the path at which that finds `folder`.
    enter: Optional[Callable[[], Path]] = None


class Outcome(NamedTuple):
    code: int
    # After SIGTERM, the job may be requeued, and even an exit code of 0 does not mean that the work is done.
    was_terminated: bool


def run_supervised(run: Run, command: Command, usage_file: Path) -> Outcome:
    return run_in_supervisor(lambda: _supervise(run, command, usage_file))


def run_in_supervisor(supervise: Callable[[], int]) -> Outcome:
    received = set()
    supervisor = fork(supervise)

    def forward(number: int) -> None:
        received.add(number)
        kill(supervisor, PARENT_TERMINATED if number == signal.SIGTERM else number)

    signal.signal(signal.SIGCONT, lambda number, _: received.add(number))
    _handle_signals(forward)
    code = exit_code_of(os.waitpid(supervisor, 0)[1])
    _handle_signals(received.add)
    if code in KILLED_CODES or signal.SIGCONT in received:
        deadline = time.monotonic() + SIGTERM_DELAY_SECONDS
        while signal.SIGTERM not in received and time.monotonic() < deadline:
            time.sleep(0.05)
    return Outcome(code, signal.SIGTERM in received)


def _supervise(run: Run, command: Command, usage_file: Path) -> int:
    settings = run.settings
    descriptors: Dict[int, int] = {}
    if settings.input == "pipe":
        descriptors[0], keyboard = os.pipe()
    elif settings.input == "terminal":
        keyboard, descriptors[0] = streams.open_terminal(settings.columns)
    if settings.columns:
        screen, descriptors[1] = streams.open_terminal(settings.columns)
        descriptors[2] = descriptors[1]
        # The CLI passes on only colors and what redraws the current line.
        command.env.update(TERM="dumb", PAGER="cat")
    meter = UsageMeter(run, batch_of(run).allocation(), usage_file)
    child = fork(lambda: execute(command, descriptors))
    for descriptor in set(descriptors.values()):
        os.close(descriptor)

    forward = _create_forwarder(run, child)
    relay = _in_background(lambda: streams.relay_output(screen)) if settings.columns else None
    if 0 in descriptors:
        _in_background(lambda: streams.feed_input(run, keyboard))
    if settings.input == "terminal":
        _in_background(lambda: streams.warn_about_raw_mode(keyboard))
    if run.has("signals"):
        _in_background(lambda: _poll_signals(run, forward))
    _in_background(meter.keep_sampling)
    _in_background(streams.keep_flushing)
    # Only now, so that the other threads never take a signal.
    _handle_signals(forward)

    _, status, usage = os.wait4(child, 0)
    meter.finish(usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
    if relay:
        # A process in the background may keep the terminal open.
        relay.join(5)
    with suppress(OSError):
        streams.flush_output()
    return exit_code_of(status)


def execute(command: Command, descriptors: Dict[int, int]) -> int:
    for number in FORWARDED:
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    for stream, descriptor in descriptors.items():
        os.dup2(descriptor, stream)
    os.chdir(command.enter() if command.enter else command.folder)
    return replace_process(command.argv, command.env)


def _create_forwarder(run: Run, child: int) -> Callable[[int], None]:
    received = set()

    def forward(number: int) -> None:
        received.add(number)
        if number == PARENT_TERMINATED:
            time.sleep(OWN_SIGTERM_SECONDS)
            number = signal.SIGTERM
        if number == signal.SIGTERM and number in received:
            return
        # A session's terminal signals the command itself, but reports a hangup only to the first process.
        if run.settings.input != "session" or number == signal.SIGHUP:
            for pid in process_tree(child) if number in FROM_KEYBOARD else [child]:
                kill(pid, number)

    return forward


def _poll_signals(run: Run, forward: Callable[[int], None]) -> None:
    sent = 0
    while True:
        time.sleep(1)
        for name in run.read("signals").split()[sent:]:
            forward(signal.Signals["SIG" + name])
            sent += 1


def fork(work: Callable[[], int], blocked: Iterable[int] = FORWARDED) -> int:
    """Both processes continue with signals blocked, so that none is lost before they have their handlers."""
    signal.pthread_sigmask(signal.SIG_BLOCK, blocked)
    pid = os.fork()
    if pid != 0:
        return pid
    try:
        os._exit(work())
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(os.EX_SOFTWARE)


def _handle_signals(handler: Callable[[int], None]) -> None:
    for number in FORWARDED:
        signal.signal(number, lambda received, _: handler(received))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)


def kill(pid: int, number: int) -> None:
    with suppress(OSError):
        os.kill(pid, number)


def _in_background(work: Callable[[], None]) -> threading.Thread:
    def until_closed() -> None:
        with suppress(OSError):
            work()

    thread = threading.Thread(target=until_closed, daemon=True)
    thread.start()
    return thread
