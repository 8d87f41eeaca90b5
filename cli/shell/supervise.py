"""Runs a job's command with what a shell cannot give it: a terminal, input from the laptop, and a measure of its usage.

Usage: supervise.py RUN_FOLDER USAGE_FILE ALLOCATION INPUT COLUMNS COMMAND...

INPUT is none, pipe, terminal, or session if the command already has a real terminal. With COLUMNS, the output goes
through a terminal of that width. Needs Python 3.6, and avoids modules that are slow to import.
"""
import _signal as signal
import _thread
import os
import sys
import time

# Input ends after this long without a CLI attached, so that a prompt cannot hold a worker forever.
ABANDONED_SECONDS = 3600
SAVE_USAGE_SECONDS = 60
# What job.sh sends when it gets SIGTERM, so that this can be told from a SIGTERM that every process gets.
SCRIPT_TERMINATED = signal.SIGALRM
FORWARDED = (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGTERM, SCRIPT_TERMINATED)
FROM_KEYBOARD = (signal.SIGINT, signal.SIGQUIT)

run, usage_file, allocation, input_kind, columns, *command = sys.argv[1:]
started = time.monotonic()
peak_kib = 0
is_terminated = False
usage_lock = _thread.allocate_lock()


def read_text(path):
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def write_all(descriptor, data):
    while data:
        data = data[os.write(descriptor, data):]


def in_background(work, *args):
    """Starts a thread, and returns a lock that is released at its end. A closed pipe or terminal ends it."""
    ended = _thread.allocate_lock()
    ended.acquire()

    def guarded():
        try:
            work(*args)
        except OSError:
            pass
        finally:
            ended.release()

    _thread.start_new_thread(guarded, ())
    return ended


def read_stat(pid):
    """The fields of /proc/PID/stat that follow the name, or none if the process is gone."""
    return read_text("/proc/%s/stat" % pid).rpartition(")")[2].split()


def process_tree(root):
    children = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        for parent in read_stat(pid)[1:2]:
            children.setdefault(int(parent), []).append(int(pid))
    tree = [root]
    for pid in tree:
        tree.extend(children.pop(pid, []))
    return tree


def write_usage(cpu_seconds, kib):
    with open(usage_file, "w") as file:
        file.write("%.3f %.3f %d %s\n" % (time.monotonic() - started, cpu_seconds, kib, allocation))


def sample_usage(child):
    """The kernel reports only the largest process of a pool, and nothing if this one is killed with the job."""
    global peak_kib
    pause, saved_at, saved_kib = 0.5, 0, 0
    while True:
        time.sleep(pause)
        now = time.monotonic()
        tree = process_tree(child)
        lines = "".join(read_text("/proc/%d/smaps_rollup" % pid) for pid in tree).splitlines()
        peak_kib = max(peak_kib, sum(int(line.split()[1]) for line in lines if line.startswith("Pss:")))
        pause = max(1, 100 * (time.monotonic() - now))
        if any(read_text("/proc/%d/comm" % pid) == "srun\n" for pid in tree):
            open(run + "/has-steps", "a").close()
        if peak_kib > 1.2 * saved_kib or now > saved_at + SAVE_USAGE_SECONDS:
            saved_at, saved_kib = now, peak_kib
            ticks = sum(int(field) for pid in tree for field in read_stat(pid)[11:15])
            with usage_lock:
                write_usage(ticks / os.sysconf("SC_CLK_TCK"), peak_kib)


def flush_output():
    for descriptor in 1, 2:
        if os.fstat(descriptor).st_size > 0:
            os.fsync(descriptor)


def keep_flushing():
    """NFS would keep the output on this worker for up to 30 seconds."""
    while True:
        time.sleep(0.5)
        flush_output()


def open_terminal():
    """The laptop's terminal already echoes the input and translates newlines."""
    import fcntl, struct, termios

    ours, theirs = os.openpty()
    settings = termios.tcgetattr(theirs)
    settings[1] &= ~termios.OPOST
    settings[3] &= ~termios.ECHO
    termios.tcsetattr(theirs, termios.TCSANOW, settings)
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, int(columns or 80), 0, 0))
    return ours, theirs


def relay_output(terminal):
    for data in iter(lambda: os.read(terminal, 65536), b""):
        write_all(1, data)


def warn_about_raw_mode(terminal):
    import termios

    while termios.tcgetattr(terminal)[3] & termios.ICANON:
        time.sleep(1)
    write_all(2, b"\nmuster: input reaches this job line by line. For single keys or a full screen, use --tty.\n")


def feed_input(target):
    """Follows the file that the CLI appends to. It is opened anew each time, so that NFS shows what was added."""
    offset = 0
    try:
        while True:
            is_closed = "input-closed" in os.listdir(run)
            with open(run + "/.muster-secrets/input", "rb") as file:
                file.seek(offset)
                data = file.read(2 ** 20)
            if data:
                write_all(target, data)
                offset += len(data)
                with open(run + "/.muster-secrets/read", "w") as file:
                    file.write(str(offset))
            elif is_closed:
                break
            elif time.time() - os.stat(run + "/attached").st_mtime > ABANDONED_SECONDS:
                write_all(2, b"muster: the laptop has been away for an hour, so this job gets no more input.\n")
                break
            else:
                time.sleep(0.25)
    finally:
        # Ctrl-D ends only one read.
        while input_kind == "terminal":
            os.write(target, b"\x04")
            time.sleep(1)
        os.close(target)


def forward(number, child):
    # Depending on its settings, Slurm sends SIGTERM to every process or only to job.sh, as HTCondor does.
    # The command must get it once.
    global is_terminated
    if number == signal.SIGTERM:
        is_terminated = True
    elif number == SCRIPT_TERMINATED:
        # Slurm may not have reached this process yet.
        time.sleep(0.5)
        number = signal.SIGTERM
    if input_kind == "session" or (number == signal.SIGTERM and is_terminated):
        return
    for pid in process_tree(child) if number in FROM_KEYBOARD else [child]:
        try:
            os.kill(pid, number)
        except OSError:
            pass


def start(streams):
    """Starts the command with these descriptors as its standard streams. No signal is lost meanwhile."""
    signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED)
    child = os.fork()
    if child == 0:
        for number in FORWARDED + (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)
        for stream, descriptor in streams.items():
            os.dup2(descriptor, stream)
        os.execvp(command[0], command)
    for number in FORWARDED:
        signal.signal(number, lambda received, _: forward(received, child))
    for descriptor in set(streams.values()):
        os.close(descriptor)
    return child


def main():
    streams = {}
    if input_kind == "pipe":
        streams[0], keyboard = os.pipe()
    elif input_kind == "terminal":
        keyboard, streams[0] = open_terminal()
    if columns:
        screen, streams[1] = open_terminal()
        streams[2] = streams[1]
        # The CLI passes on only colors and what redraws the current line.
        os.environ.update(TERM="dumb", PAGER="cat")

    child = start(streams)
    relayed = in_background(relay_output, screen) if columns else None
    if 0 in streams:
        in_background(feed_input, keyboard)
    if input_kind == "terminal":
        in_background(warn_about_raw_mode, keyboard)
    in_background(sample_usage, child)
    in_background(keep_flushing)
    # Only now, so that the other threads never take a signal.
    signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)

    _, status, used = os.wait4(child, 0)
    usage_lock.acquire()
    if relayed:
        # A process in the background may keep the terminal open.
        relayed.acquire(timeout=5)
    try:
        write_usage(used.ru_utime + used.ru_stime, max(peak_kib, used.ru_maxrss))
        flush_output()
    except OSError:
        pass
    os._exit(128 + os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status))


main()
