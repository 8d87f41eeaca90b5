"""Each task of a sweep has exactly one result, and changes neither the input nor another task."""

import os
import signal
import time

import pytest
from trees import read_tree, write_tree
from worker import AWAIT_SIGNAL, add_job, signal_scripts, start, wait

from muster.batch.detect import batch_of
from muster.machine.processes import identify
from muster.sweep import RunnerPlan, TaskQueue
from muster.worker import runner, supervise, task_folder, task_supervisor
from muster.worker.runner import run_runner

SLURM = {"SLURM_ARRAY_JOB_ID": "7", "SLURM_ARRAY_TASK_ID": "0"}


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(task_supervisor, "TICK_SECONDS", 0.02)
    monkeypatch.setattr(task_supervisor, "LINGER_SECONDS", 0)
    monkeypatch.setattr(supervise, "SIGTERM_DELAY_SECONDS", 0)


def add_sweep(project, script, count=2, plan=(), **settings):
    run = add_job(project, script, taskCount=count, **settings)
    RunnerPlan(**{"runner_count": count, "turn_seconds": 60, **dict(plan)}).save(run)
    return run


def take_turn(run, **variables):
    return wait(start(run_runner, run, **variables))


def test_a_task_is_claimed_once(project):
    run = add_sweep(project, "true", 5)
    queues = [TaskQueue(run, number, is_pinned=False) for number in range(2)]
    claimed = [queues[turn % 2].claim() for turn in range(6)]
    assert [task and task.number for task in claimed] == [1, 2, 3, 4, 5, None]


def test_a_pinned_runner_claims_only_its_own_task(project):
    queue = TaskQueue(add_sweep(project, "true", 3), 2, is_pinned=True)
    assert (queue.claim().number, queue.claim()) == (2, None)


def test_a_claim_that_another_runner_has_won_is_left_to_it(project, monkeypatch):
    run = add_sweep(project, "true")
    write_tree(run.folder, {"claims/1": "-> 5"})
    # NFS remembers that a name was missing.
    monkeypatch.setattr(os.path, "lexists", lambda _: False)
    assert TaskQueue(run, 0, is_pinned=False).claim().number == 2


@pytest.mark.parametrize("has_overlay", [True, False])
def test_a_task_changes_only_its_own_view(project, has_overlay):
    script = (
        'cat a b >seen; echo {} >>a; rm b; ln -s "$PWD/a" own; ln -s /etc other; touch ../beside{}; exit $(({} - 1))'
    )
    run = add_sweep(project, script, files={"a": "a", "b": "b", "unchanged": ""})
    if not has_overlay:
        run.write("has-steps")
    assert (take_turn(run), run.task_codes()) == (1, {1: 0, 2: 1})
    for task in "12":
        expected = {"a": f"a{task}\n", "seen": "ab", "own": "-> a", "other": "-> /etc"}
        assert read_tree(run.folder / f"tasks/t{task}") == expected
    assert read_tree(run.tree) == {"fit/a": "a", "fit/b": "b", "fit/unchanged": "", "beside1": "", "beside2": ""}
    assert read_tree(project.folder / "upload") == {"a": "a", "b": "b", "unchanged": ""}
    (record,) = read_tree(run.folder / "written").values()
    assert record.split("\0") == ["t1/a", "t1/seen", "t2/a", "t2/seen", ""]


def test_without_an_overlay_a_task_can_write_to_no_shared_file(project, monkeypatch):
    monkeypatch.setattr(task_folder, "MAX_COPIED_BYTES", 50)
    files = {"folder/small": "1", "1": "1" * 100, "large": "1" * 100, ".git/HEAD": "1" * 100}
    script = "[ -L link ] && find -L . -type f -perm -200 | while read -r file; do echo changed >$file; done"
    run = add_sweep(project, script, 1, files=files)
    write_tree(run.files, {"link": "-> large"})
    run.write("has-steps")
    take_turn(run)
    assert set(read_tree(run.folder / "tasks/t1")) == {"folder/small", "1", ".git/HEAD"}
    assert read_tree(run.files) == {**files, "link": "-> large"}


def test_a_worker_deletes_the_task_folders_of_ended_runs_only(project, cluster):
    run = add_sweep(project, "true", 1)
    cluster.add_run({"end": "{}"}, "2")
    cluster.add_run({}, "3")
    folders = cluster.home / f"muster-{os.getuid()}/tasks"
    folders.parent.mkdir(0o700)
    write_tree(folders, {"2/file": "", "3/file": ""})
    take_turn(run)
    assert sorted(os.listdir(folders)) == ["1", "3"]


def test_a_task_whose_results_cannot_be_saved_has_failed(project):
    run = add_sweep(project, "touch out; rm -r $MUSTER_RUN/tasks; ln -s none $MUSTER_RUN/tasks", 1)
    assert take_turn(run) != 0
    assert run.task_codes() == {}


@pytest.mark.parametrize(("count", "has_record"), [(1, True), (2, False)])
def test_tasks_in_one_folder_record_their_deletions_after_the_last_claim(project, count, has_record):
    run = add_sweep(project, "rm a", count, {"turn_seconds": 0}, files={"a": ""}, sharesFolder=True)
    take_turn(run)
    assert (run.task_codes(), run.has("at-exit")) == ({1: 0}, has_record)


@pytest.mark.parametrize("signals", ["kill $FIRST", "kill $PPID $FIRST $$"])
def test_a_terminated_task_has_no_exit_code_and_runs_again(project, signals):
    first = f"touch partial $HOME/again; trap 'exit 0' TERM; {signals}; {AWAIT_SIGNAL}"
    run = add_sweep(project, f"if [ -e $HOME/again ]; then touch out; else {first}; fi")
    assert (take_turn(run), run.task_codes(), os.listdir(run.folder / "claims")) == (143, {}, ["1"])
    assert set(read_tree(run.folder / "tasks")) == {"t1/partial"}
    assert (take_turn(run), run.task_codes()) == (0, {1: 0, 2: 0})
    assert set(read_tree(run.folder / "tasks")) == {"t1/out", "t2/out"}
    assert "partial" not in "".join(read_tree(run.folder / "written").values())


@pytest.mark.parametrize("end", ["exit 143", "kill -CONT $PPID; sleep 0.1", "(sleep 0.1; kill -CONT $PPID) &"])
def test_a_sigterm_that_reaches_the_task_first_still_counts(project, tmp_path, monkeypatch, end):
    monkeypatch.setattr(task_supervisor, "SIGTERM_DELAY_SECONDS", 20)
    monkeypatch.setattr(task_supervisor, "LINGER_SECONDS", 20)
    os.mkfifo(tmp_path / "supervisor")
    run = add_sweep(project, f"exec >$HOME/supervisor; echo $PPID; {end}", 1)
    first = start(run_runner, run)
    # This returns when the task has exited.
    supervisor = int((tmp_path / "supervisor").read_text())
    time.sleep(0.1)
    os.kill(supervisor, signal.SIGTERM)
    assert (wait(first), run.task_codes()) == (143, {})


@pytest.mark.parametrize("order", [("$PPID $$", "$FIRST"), ("$FIRST", "$PPID $$")])
def test_a_task_that_is_saving_its_state_gets_no_second_sigterm(project, monkeypatch, order):
    monkeypatch.setattr(task_supervisor, "OWN_SIGTERM_SECONDS", 20 if order[0] == "$FIRST" else 0)
    script = f"trap 'echo TERM >>signals' TERM; kill {order[0]}; sleep 0.1; kill {order[1]}; sleep 0.2"
    run = add_sweep(project, script, 1)
    take_turn(run)
    assert read_tree(run.folder / "tasks/t1") == {"signals": "TERM\n"}


def test_an_attempt_that_was_replaced_during_its_setup_deletes_nothing(project):
    run = add_sweep(project, "true", 1)
    write_tree(run.folder, {"claims/1": "-> 0", "attempts/0": "earlier", ".muster-secrets/": ""})
    os.mkfifo(run.secrets / "variables")
    first = start(run_runner, run)
    with (run.secrets / "variables").open("w"):
        write_tree(run.folder, {"attempts/0": "later", "tasks/t1/out": "result"})
    wait(first)
    assert read_tree(run.folder / "tasks") == {"t1/out": "result"}


def test_a_requeued_runner_repeats_only_its_own_unfinished_task(project):
    run = add_sweep(project, "touch out", 3)
    claims = {"claims/1": "-> 0", "claims/2": "-> 1", "claims/3": "-> 0"}
    write_tree(run.folder, {**claims, "attempts/0": "earlier", "ended/1.0": "", "tasks/t1/first": ""})
    assert [take_turn(run) for _ in range(2)] == [0, 0]
    assert (run.task_codes(), set(read_tree(run.folder / "tasks"))) == ({1: 0, 3: 0}, {"t1/first", "t3/out"})


def test_an_attempt_that_was_replaced_publishes_nothing(project):
    run = add_sweep(project, "touch out; echo later >$MUSTER_RUN/attempts/0")
    take_turn(run)
    assert (run.task_codes(), read_tree(run.folder / "tasks"), os.listdir(run.folder / "claims")) == ({}, {}, ["1"])


@pytest.mark.parametrize(("is_before", "code", "codes"), [(True, 125, {}), (False, 0, {1: 0})])
def test_no_task_starts_after_a_failed_setup(project, is_before, code, codes):
    run = add_sweep(project, "touch $MUSTER_RUN/setup-failed")
    if is_before:
        run.write("setup-failed")
    assert (take_turn(run), run.task_codes()) == (code, codes)


@pytest.mark.parametrize(("files", "has_failed"), [({}, True), ({"all-claimed": ""}, False)])
def test_a_failed_setup_spoils_a_sweep_only_while_tasks_are_waiting(project, cluster, files, has_failed):
    run = add_sweep(project, "true", batch="slurm", hasSecrets=True)
    write_tree(run.folder, files)
    assert (take_turn(run, **SLURM), run.has("setup-failed")) == (125, has_failed)
    assert cluster.calls("scancel") == ["--state=PENDING 7"] * has_failed


@pytest.mark.parametrize(("name", "expected"), [("INT", "child\nparent\n"), ("USR1", "parent\n")])
def test_only_a_signal_from_the_keyboard_reaches_a_tasks_children(project, name, expected):
    run = add_sweep(project, "exec sh parent", 1, files=signal_scripts(name))
    take_turn(run)
    assert read_tree(run.folder / "tasks/t1") == {"signals": expected}


def test_no_process_outlives_its_task(project):
    run = add_sweep(project, "setsid sleep 20 & echo $! >$HOME/pid", 1)
    take_turn(run)
    assert not identify(int((project.cluster.home / "pid").read_text()))


@pytest.mark.parametrize("trap", ["'exit 0'", "''"])
def test_a_task_at_its_time_limit_has_failed_whatever_its_exit_code(project, monkeypatch, trap):
    monkeypatch.setattr(task_supervisor, "KILL_WAIT_SECONDS", 0.1)
    script = f"trap {trap} TERM; ({AWAIT_SIGNAL}); [ $? = 99 ] && touch finished"
    run = add_sweep(project, script, plan={"task_seconds": 0.1, "extra_seconds": 120})
    take_turn(run)
    assert (run.task_codes(), run.read("limits/1")) == ({1: 124}, "TIMEOUT")
    assert not run.has("tasks/t1/finished")


@pytest.mark.parametrize(
    ("limits_memory", "mib", "codes"), [(True, 1, {1: 137}), (False, 1, {1: 0}), (True, 999, {1: 0, 2: 0})]
)
def test_only_an_explicit_memory_limit_kills_a_task(project, monkeypatch, limits_memory, mib, codes):
    # The first sample must find the memory in use.
    monkeypatch.setattr(task_supervisor, "TICK_SECONDS", 0.1)
    wait_for_end = AWAIT_SIGNAL if codes[1] else "sleep 0.15"
    run = add_sweep(project, f"text=$(seq 300000); {wait_for_end}", plan={"limits_memory": limits_memory})
    take_turn(run, MUSTER_MEMORY_MIB=str(mib))
    assert run.task_codes() == codes


def test_a_task_within_its_time_limit_completes(project):
    run = add_sweep(project, "sleep 0.1; echo done", 1, {"task_seconds": 60, "extra_seconds": 120})
    take_turn(run)
    assert (run.task_codes(), read_tree(run.folder / "tasks")) == ({1: 0}, {"t1.log": "done\n"})


def test_a_later_task_is_requeued_and_not_killed_at_the_limit_of_its_runner(project, cluster, monkeypatch):
    monkeypatch.setattr(runner, "FIRST_QUERY_SECONDS", 0)
    monkeypatch.setattr(runner, "LAST_SECONDS", 3600)
    script = f"[ {{}} = 1 ] || {{ trap 'exit 0' TERM; echo $PPID $$ >$HOME/pids; {AWAIT_SIGNAL}; }}"
    run = add_sweep(project, script, 2, {"task_seconds": 60}, batch="slurm")
    cluster.prints("squeue", {"%L": "1:00:00"})
    cluster.script("scontrol", "[ $1 != requeue ] || { until [ -s ~/pids ]; do sleep 0.02; done; kill $(cat ~/pids); }")
    assert (take_turn(run, **SLURM), run.task_codes(), run.has("limits")) == (143, {1: 0}, False)


@pytest.mark.parametrize(("left", "code"), [("1:00:00", 0), ("1:00", 124)])
def test_a_task_keeps_the_time_that_an_administrator_has_added(project, cluster, left, code):
    script = AWAIT_SIGNAL if code else "sleep 0.15"
    run = add_sweep(project, script, 1, {"task_seconds": 0.01, "extra_seconds": 120}, batch="slurm")
    cluster.prints("squeue", {"%L": left})
    take_turn(run, **SLURM)
    assert run.task_codes() == {1: code}


@pytest.mark.parametrize(
    ("runner_count", "left", "codes", "is_requeued"),
    [
        (3, "0:03", {1: 0}, False),
        (1, "0:03", {1: 124}, True),
        (1, "1:00:00", {1: 0, 2: 0, 3: 0}, False),
    ],
)
def test_a_runner_cuts_a_task_short_only_to_save_the_others(
    project, cluster, monkeypatch, runner_count, left, codes, is_requeued
):
    monkeypatch.setattr(runner, "FIRST_QUERY_SECONDS", 0)
    slow = AWAIT_SIGNAL if codes[1] else "sleep 0.15"
    plan = {"runner_count": runner_count, "turn_seconds": 0 if runner_count == 3 else 60}
    run = add_sweep(project, f"[ {{}} != 1 ] || {{ {slow}; }}", 3, plan, batch="slurm")
    cluster.prints("squeue", {"%L": left})
    take_turn(run, **SLURM)
    assert (run.task_codes(), "requeue 7_0" in cluster.calls("scontrol")) == (codes, is_requeued)


@pytest.mark.parametrize(
    ("runner_count", "requeue", "done", "requests"), [(3, "true", 1, 0), (2, "true", 1, 1), (1, "false", 3, 1)]
)
def test_a_runner_leaves_no_task_without_one(project, cluster, runner_count, requeue, done, requests):
    run = add_sweep(project, "true", 3, {"runner_count": runner_count, "turn_seconds": 0}, batch="slurm")
    cluster.script("scontrol", requeue)
    take_turn(run, **SLURM)
    assert (len(run.task_codes()), cluster.calls("scontrol").count("requeue 7_0")) == (done, requests)


@pytest.mark.parametrize(("is_pinned", "canceled"), [(False, ["7_[2-3]"]), (True, [])])
def test_runners_are_canceled_only_once_every_task_has_one(project, cluster, is_pinned, canceled):
    run = add_sweep(project, "true", 3, {"runner_count": 5, "is_pinned": is_pinned}, batch="slurm")
    write_tree(run.folder, {"claims/1": "-> 1", "runners/3": ""})
    cluster.prints("squeue", {"%K": f"PENDING|1-2||{run.folder}\nRUNNING|0,3,4||{run.folder}\n"})
    take_turn(run, **{**SLURM, "SLURM_ARRAY_TASK_ID": "3" if is_pinned else "0"})
    assert cluster.calls("scancel") == canceled


def test_only_what_a_task_has_left_in_the_jobs_own_folder_is_deleted(project, tmp_path):
    write_tree(tmp_path / "scratch", {"earlier": ""})
    script = "cd $_CONDOR_SCRATCH_DIR && [ ! -e left ] && touch left krb5cc_1 .update.ad"
    run = add_sweep(project, script, batch="htcondor")
    take_turn(run, _CONDOR_SCRATCH_DIR=str(tmp_path / "scratch"))
    assert run.task_codes() == {1: 0, 2: 0}
    assert set(read_tree(tmp_path / "scratch")) == {"earlier", "krb5cc_1", ".update.ad"}


def test_files_in_a_folder_that_may_be_shared_end_the_turn_and_stay(project, tmp_path):
    write_tree(tmp_path, {"job-4711/": ""})
    run = add_sweep(project, "touch $LOCAL/left", batch="slurm")
    take_turn(run, **SLURM, SLURM_JOB_ID="4711", LOCAL=str(tmp_path / "job-4711"))
    assert (run.task_codes(), read_tree(tmp_path / "job-4711")) == ({1: 0}, {"left": ""})


@pytest.mark.parametrize("batch", ["slurm", "htcondor"])
def test_a_shared_tmp_is_never_cleared(cluster, tmp_path, monkeypatch, batch):
    monkeypatch.setenv("SLURM_JOB_ID", "4711")
    monkeypatch.setenv("_CONDOR_SCRATCH_DIR", str(tmp_path))
    write_tree(tmp_path, {"tmp/": "", "var/tmp/": ""})
    assert batch_of(cluster.add_run(batch=batch)).private_folders() == [tmp_path] * (batch == "htcondor")
