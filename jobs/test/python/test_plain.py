"""The rules of a plain machine that a test over ssh cannot reach, or only slowly."""

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Iterator, List

import pytest
from trees import write_tree

from muster.batch.plain import LOST, Plain
from muster.errors import ProgramFailure
from muster.files import write_file, write_json
from muster.login.status import read_status
from muster.machine import hardware
from muster.machine.logout import find_launcher
from muster.machine.processes import identify
from muster.machine.reservations import Line, Resources, Unavailable, release
from muster.private_folder import user_name
from muster.run import Run
from muster.worker.gpu_use import GpuWatch, has_unused_gpu

PROGRAM = Path(hardware.__file__).parents[2]


@pytest.fixture(autouse=True)
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSTER_LOCK_NAMESPACE", os.urandom(6).hex())
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:/usr/bin:/bin")


@pytest.fixture
def stranger() -> Iterator["subprocess.Popen[bytes]"]:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        yield process


def install(name: str, script: str) -> None:
    write_file(Path.home() / "bin" / name, "#!/bin/sh\n" + script, 0o755)


def create_run() -> Run:
    run = Run(Path.home() / "muster-runs/1")
    write_json(run.folder / "settings.json", {"batch": "plain", "isManaged": False})
    return run


@pytest.mark.parametrize("field", [1, 2], ids=["start time", "boot"])
def test_a_reused_process_id_is_neither_signaled_nor_taken_for_the_job(
    stranger: "subprocess.Popen[bytes]", field: int
) -> None:
    run, identity = create_run(), identify(stranger.pid).split()
    identity[field] += "0"
    run.write("dispatcher", " ".join(identity))
    Plain().cancel(run, ["1"])
    assert Plain().job_state(run) == LOST
    stranger.communicate()
    assert stranger.returncode == 0


def test_a_dispatcher_that_nobody_has_reaped_is_gone(stranger: "subprocess.Popen[bytes]") -> None:
    run = create_run()
    run.write("dispatcher", identify(stranger.pid))
    assert Plain().job_state(run).state == "PENDING"
    stranger.send_signal(signal.SIGKILL)
    os.waitid(os.P_PID, stranger.pid, os.WEXITED | os.WNOWAIT)
    assert Plain().job_state(run) == LOST


@pytest.mark.parametrize(
    "outcome, code, state",
    [("", "", "NODE_FAIL"), ("", "3", "FAILED"), ("COMPLETED", "", "FAILED"), ("TIMEOUT", "", "TIMEOUT")],
)
def test_only_a_recorded_exit_code_of_0_is_a_success(outcome: str, code: str, state: str) -> None:
    run = create_run()
    run.write("outcome", outcome)
    run.write("exit", code)
    assert read_status(run)["state"] == state


@pytest.mark.parametrize(
    "files, state",
    [
        ({"exit": "0"}, "COMPLETED"),
        ({"exit": "3", "outcome": "NODE_FAIL"}, "FAILED"),
        ({"exit": "0", "outcome": "TIMEOUT"}, "TIMEOUT"),
        ({"canceled": "", "outcome": "NODE_FAIL"}, "CANCELLED"),
    ],
)
def test_a_reboot_changes_no_end_that_is_known(files: "dict[str, str]", state: str) -> None:
    run = create_run()
    write_tree(run.folder, files)
    assert Plain().job_state(run).state == state


def test_a_sweep_lasts_as_long_as_its_dispatcher(project, stranger: "subprocess.Popen[bytes]") -> None:
    run = project.add_run(batch="plain", taskCount=2)
    run.write("dispatcher", identify(stranger.pid))
    assert read_status(run)["state"] == "PENDING"
    Plain().cancel(run, ["7"])
    assert stranger.wait(20) == -signal.SIGTERM
    assert read_status(run)["state"] == "NODE_FAIL"


def test_a_job_is_ended_at_its_time_limit() -> None:
    run = create_run()
    shutil.copytree(PROGRAM, run.folder / "program")
    write_file(Path.home() / ".profile", "sleep 60")
    write_json(run.folder / "request.json", {"job": "1", "resources": {"seconds": 1}})
    subprocess.run(run.command_for("dispatch"), check=True, timeout=50)
    assert read_status(run)["state"] == "TIMEOUT"


@pytest.mark.parametrize("option", ["cpus=100000", "memory=1000000000", "gpus=1"])
def test_a_job_that_can_never_start_is_rejected(option: str) -> None:
    install("nvidia-smi", "exit 9")
    with pytest.raises(ProgramFailure):
        Plain().submit(create_run(), [option], print)


def test_a_job_that_fits_is_accepted() -> None:
    install("nvidia-smi", "echo '0, GPU-a, Tesla T4'")
    assert Plain().submit(create_run(), ["cpus=1", "memory=1", "gpus=1"], print) == "1"


def test_memory_is_not_reserved_twice() -> None:
    most = Resources(cpus=0, memory_mib=hardware.total_memory_mib() * 2 // 3)
    first, line = Line(most).reserve(), Line(most)
    with pytest.raises(Unavailable, match="memory"):
        line.reserve()
    release(first.locks)
    release(line.reserve().locks)


@pytest.mark.parametrize("answer", ["echo 'GPU-a, 77, 9000 MiB, [Not Found]'", "exit 15"])
def test_a_gpu_is_checked_again_before_a_job_gets_it(answer: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "monotonic", lambda: 100.0)
    listing = 'case $1 in --query-gpu=*) echo "0, GPU-a, Tesla T4"; exit;; esac\n'
    install("nvidia-smi", listing)
    others, line = Line(Resources(cpus=len(hardware.list_cpus()))).reserve(), Line(Resources(gpus=1))
    with pytest.raises(Unavailable, match="CPUs"):
        line.reserve()
    install("nvidia-smi", listing + answer)
    release(others.locks)
    with pytest.raises(Unavailable, match="GPU 0 is used by (process 77|an unknown process)"):
        line.reserve()
    line.leave()


def install_gpu(*processes: str) -> None:
    listing = 'case $1 in --query-gpu=*) echo "0, GPU-a, Tesla T4"; exit;; esac\n'
    install("nvidia-smi", listing + "".join(f"echo 'GPU-a, {process}'\n" for process in processes))


@pytest.mark.parametrize("share, count", [(0.5, 2), (0.33, 3), (0.25, 4), (0.26, 3), (0.1, 10), (0.9, 1)])
def test_shares_fill_a_gpu_and_never_exceed_it(share: float, count: int) -> None:
    install_gpu("77, 9000 MiB, python")
    resources = Resources(cpus=0, gpus=share)
    running, line = [Line(resources).reserve() for _ in range(count)], Line(resources)
    with pytest.raises(Unavailable, match="a share of a GPU"):
        line.reserve()
    release(running.pop().locks)
    for reservation in [*running, line.reserve()]:
        assert [gpu.number for gpu in reservation.gpus] == ["0"]
        release(reservation.locks)


@pytest.mark.parametrize("first, second", [(0.1, 1), (1, 0.1)])
def test_a_whole_gpu_and_a_share_of_it_exclude_each_other(first: float, second: float) -> None:
    install_gpu()
    running, line = Line(Resources(cpus=0, gpus=first)).reserve(), Line(Resources(cpus=0, gpus=second))
    with pytest.raises(Unavailable):
        line.reserve()
    release(running.locks)
    release(line.reserve().locks)


def test_a_desktop_leaves_a_gpu_free_and_a_waiting_job_names_the_way_out() -> None:
    desktop = "7, 258 MiB, /usr/libexec/gnome-remote-desktop-daemon"
    install_gpu(desktop, "8, 40 MiB, /usr/bin/nautilus")
    release(Line(Resources(gpus=1)).reserve().locks)
    install_gpu("9, 900 MiB, /opt/bin/train", desktop)
    line = Line(Resources(gpus=1))
    with pytest.raises(Unavailable, match=r"GPU 0 is used by train .* --gpus 0\.5"):
        line.reserve()
    line.leave()


@pytest.mark.parametrize("seconds, is_unused", [(59, False), (60, True)])
def test_a_gpu_counts_as_unused_after_a_minute(seconds: int, is_unused: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    install_gpu()
    run = create_run()
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)
    watch = GpuWatch(run)
    monkeypatch.setattr(time, "monotonic", lambda: seconds)
    watch.sample_if_due([])
    assert has_unused_gpu(run) == is_unused


@pytest.mark.parametrize(
    "files",
    [
        {"cpu.max": "50000 100000\n", "memory.max": "1048576\n"},
        {"cpu/cpu.cfs_quota_us": "100000\n", "cpu/cpu.cfs_period_us": "100000\n", "memory.max": "1048576\n"},
    ],
)
def test_a_container_has_only_its_share_of_the_host(tmp_path: Path, files: "dict[str, str]") -> None:
    for name, text in files.items():
        write_file(tmp_path / name, text)
    assert (len(hardware.list_cpus(tmp_path)), hardware.total_memory_mib(tmp_path)) == (1, 1)


@pytest.mark.parametrize(
    "properties, is_killed",
    [
        (["b true", "as 0", 'as 1 "other"'], True),
        (["b true", "as 0", 'as 1 "USER"'], False),
        (["b true", 'as 1 "other"', 'as 1 "third"'], False),
        (["b false", 'as 2 "other" "USER"', 'as 1 "third"'], True),
        (["b false", "as 0", "as 0"], False),
    ],
)
def test_the_settings_of_logind_decide_whether_a_logout_kills(properties: List[str], is_killed: bool) -> None:
    install("busctl", "cat <<END\n" + "\n".join(properties).replace("USER", user_name()) + "\nEND")
    install("loginctl", "echo Linger=yes")
    install("systemd-run", "exit 1")
    assert find_launcher() == (None if is_killed else [])


@pytest.mark.parametrize("linger, survives", [("yes", True), ("no", False)])
def test_a_scope_outlives_a_logout_only_with_lingering(linger: str, survives: bool) -> None:
    install("busctl", "printf 'b true\\nas 0\\nas 1 \"other\"\\n'")
    install("loginctl", f"echo Linger={linger}")
    install("systemd-run", "echo works")
    assert bool(find_launcher()) == survives


def test_a_host_with_unused_batch_commands_can_be_a_plain_machine(cluster):
    assert cluster.request().site.batch.name == "slurm"
    (cluster.home / ".config/muster").mkdir(parents=True)
    (cluster.home / ".config/muster/batch").write_text("none\n")
    assert cluster.request().site.batch.name == "plain"
