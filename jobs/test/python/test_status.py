"""Whether a job has succeeded, and when it has ended."""

import pytest

from muster.batch.detect import batch_of
from muster.login.status import read_status

QUEUE, OWN_JOBS, RUNNERS = "%T|%N|%r|%Z", "%F|%T|%r|%Z", "%T|%K|%r|%Z"
SECRETS = {".muster-secrets/variables": "TOKEN=x"}


def outcome(run):
    status = read_status(run)
    return status["state"], status.get("code")


@pytest.mark.parametrize(
    ("slurm", "files", "expected"),
    [
        ("RUNNING", {"exit": "0"}, ("COMPLETED", 0)),
        ("RUNNING", {"exit": "3"}, ("RUNNING", None)),
        ("COMPLETED", {}, ("FAILED", None)),
        ("COMPLETED", {"exit": "3"}, ("FAILED", 3)),
        ("FAILED", {"exit": "3"}, ("FAILED", 3)),
        ("FAILED", {"setup-failed": ""}, ("SETUP_FAILED", None)),
        ("RUNNING", {"setup-failed": ""}, ("RUNNING", None)),
        ("OUT_OF_MEMORY", {"setup-failed": ""}, ("OUT_OF_MEMORY", None)),
        ("FAILED", {"stderr": "slurmstepd: error: Detected 1 oom_kill event"}, ("OUT_OF_MEMORY", None)),
        ("FAILED", {"stderr": "my notes on oom_kill"}, ("FAILED", None)),
        ("FAILED", {"stderr": "error: *** JOB 7 CANCELLED AT noon ***"}, ("FAILED", None)),
        ("CANCELLED", {"stderr": "slurmstepd: *** JOB 7 CANCELLED AT noon DUE TO TIME LIMIT ***"}, ("TIMEOUT", None)),
        ("RUNNING", {"stderr": "slurmstepd: error: Detected 1 oom_kill event"}, ("RUNNING", None)),
        ("RUNNING", {"exit": "0", "canceled": ""}, ("COMPLETED", 0)),
    ],
)
def test_only_the_commands_own_exit_code_is_a_success(cluster, slurm, files, expected):
    run = cluster.add_run(files)
    cluster.prints("squeue", {QUEUE: f"{slurm}|node1|None|{run.folder}\n"})
    assert outcome(run) == expected


def test_an_exit_code_that_appears_during_the_query_counts(cluster):
    run = cluster.add_run()
    cluster.script("squeue", f"echo 0 >{run.folder}/exit; case $* in *--jobs*) echo 'COMPLETED|||{run.folder}'; esac")
    assert outcome(run) == ("COMPLETED", 0)


def test_another_job_with_the_same_id_is_ignored(cluster):
    run = cluster.add_run()
    cluster.prints("squeue", {QUEUE: "RUNNING|node1|None|/other/2\n"})
    cluster.prints("sacct", {"": f"TIMEOUT|node1|{run.folder}\nRUNNING|node1|{run.folder}\nFAILED|node1|/other/2\n"})
    assert outcome(run) == ("TIMEOUT", None)


@pytest.mark.parametrize(("files", "is_kept"), [({}, False), ({"exit": "3"}, True)])
def test_a_forgotten_job_is_recorded_as_ended_only_with_its_exit_code(cluster, files, is_kept):
    run = cluster.add_run(files)
    cluster.script("squeue", 'case $* in *--jobs*) echo "Invalid job id specified" >&2; exit 1; esac')
    assert outcome(run)[0] == "UNKNOWN"
    assert run.has("end") == is_kept


def test_a_queue_that_is_down_ends_nothing(cluster):
    run = cluster.add_run(SECRETS)
    cluster.script("squeue", "case $* in *--jobs*) echo 'Unable to contact slurm controller' >&2; exit 1; esac")
    assert outcome(run) == ("UNAVAILABLE", None)
    assert run.secrets.exists() and not run.has("end")


def test_secrets_last_until_the_end_which_is_final(cluster):
    run = cluster.add_run(SECRETS)
    for slurm, expected in [("PENDING", "PENDING"), ("TIMEOUT", "TIMEOUT"), ("RUNNING", "TIMEOUT")]:
        cluster.prints("squeue", {QUEUE: f"{slurm}|node1|None|{run.folder}\n"})
        assert outcome(run)[0] == expected
        assert run.secrets.exists() == (expected == "PENDING")


@pytest.mark.parametrize(("is_canceled", "expected"), [(False, "COMPLETED"), (True, "CANCELLED")])
def test_a_run_waits_for_its_own_children_only(cluster, is_canceled, expected):
    run = cluster.add_run({"exit": "0", "children/8": ""})
    others = f"7|COMPLETING|None|{run.folder}\n10|RUNNING|None|{run.folder}0\n11|FAILED|None|{run.folder}\n"
    cluster.prints("squeue", {OWN_JOBS: f"8|PENDING|None|/elsewhere\n9|RUNNING|None|{run.tree}/a\n{others}"})
    status = read_status(run)
    assert (status["state"], [child["job"] for child in status["children"]]) == ("AWAITING_CHILDREN", ["8", "9"])
    assert not run.has("end")
    if is_canceled:
        run.write("canceled")
    cluster.prints("squeue", {OWN_JOBS: others})
    assert outcome(run)[0] == expected


def test_a_failure_is_remembered_while_a_child_that_was_not_recorded_runs(cluster):
    run = cluster.add_run()
    cluster.prints("squeue", {QUEUE: f"TIMEOUT|node1|None|{run.folder}\n", OWN_JOBS: f"9|RUNNING|None|{run.folder}\n"})
    assert outcome(run)[0] == "AWAITING_CHILDREN"
    run.write("canceled")
    cluster.prints("squeue", {})
    assert outcome(run)[0] == "TIMEOUT"


def test_only_children_that_have_failed_are_reported(cluster):
    run = cluster.add_run()
    cluster.prints("squeue", {"": "8|COMPLETED\n9_1|TIMEOUT\n9_2|CANCELLED\n10|FAILED\n"})
    assert batch_of(run).find_failed(run, ["8", "9"]) == [{"job": "9_1", "state": "TIMEOUT"}]


def test_a_running_job_lists_its_children(cluster):
    run = cluster.add_run({"children/8": ""})
    cluster.prints("squeue", {QUEUE: f"RUNNING|node1|None|{run.folder}\n", OWN_JOBS: "8|PENDING|None|/\n"})
    status = read_status(run)
    assert (status["state"], len(status["children"])) == ("RUNNING", 1)


def add_sweep(cluster, codes, claims, runners, files=(), **settings):
    """Three tasks. `claims` has the runner of each task, and `runners` the state of those in the queue."""
    ended = {f"ended/{task}.{code}": "" for task, code in codes.items()}
    started = {f"{folder}/{runner}": "" for runner in claims.values() for folder in ("attempts", "runners")}
    empty = {f"{folder}/.keep": "" for folder in ("ended", "attempts", "claims")}
    run = cluster.add_run({**ended, **started, **empty, **dict(files)}, taskCount=3, **settings)
    for task, runner in claims.items():
        (run.folder / f"claims/{task}").symlink_to(str(runner))
    rows = "".join(f"{state}|{runner}|None|{run.folder}\n" for runner, state in runners.items())
    cluster.prints("squeue", {RUNNERS: rows + "RUNNING|0-2|None|/other/2\n"})
    return run


@pytest.mark.parametrize(
    ("codes", "claims", "runners", "expected"),
    [
        ({1: 0, 2: 0, 3: 0}, {1: 0, 2: 0, 3: 0}, {}, ("COMPLETED", 0)),
        ({1: 0, 2: 5, 3: 0}, {1: 0, 2: 0, 3: 0}, {}, ("FAILED", 1)),
        ({1: 0, 2: 0}, {1: 0, 2: 0, 3: 1}, {1: "RUNNING"}, ("RUNNING", None)),
        ({1: 0, 2: 0}, {1: 0, 2: 0, 3: 1}, {1: "PENDING"}, ("PENDING", None)),
        ({1: 0, 2: 0}, {1: 0, 2: 0, 3: 1}, {0: "RUNNING", 1: "FAILED"}, ("FAILED", 1)),
        ({1: 0, 2: 0}, {1: 0, 2: 0}, {2: "PENDING"}, ("PENDING", None)),
        ({1: 0, 2: 0}, {1: 0, 2: 0}, {}, ("FAILED", 1)),
    ],
)
def test_a_sweep_succeeds_only_if_every_task_has(cluster, codes, claims, runners, expected):
    assert outcome(add_sweep(cluster, codes, claims, runners)) == expected


def test_a_canceled_sweep_has_not_failed(cluster):
    assert outcome(add_sweep(cluster, {1: 0}, {1: 0}, {}, {"canceled": ""})) == ("CANCELLED", None)


@pytest.mark.parametrize(("claims", "canceled"), [({1: 0, 2: 0, 3: 1}, ["7_[2-2]"]), ({1: 0, 3: 1}, [])])
def test_only_runners_that_will_get_no_task_are_canceled(cluster, claims, canceled):
    codes = {task: 0 for task, runner in claims.items() if runner == 0}
    read_status(add_sweep(cluster, codes, claims, {0: "RUNNING", 1: "PENDING", 2: "PENDING", 3: "RUNNING"}))
    assert cluster.calls("scancel") == canceled


def event(code, *lines):
    return f"{code} (007.000.000) 2026-01-01 00:00:00 Job.\n" + "".join(f"\t{line}\n" for line in lines) + "...\n"


NORMAL = "(1) Normal termination (return value {})"
REMOVED = event("009", "via condor_rm (by user ada)")


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ("", "UNKNOWN"),
        (event("005", NORMAL.format(0)), "FAILED"),
        (event("005", NORMAL.format(10)), "FAILED"),
        (REMOVED, "CANCELLED"),
        (event("009"), "CANCELLED"),
        (event("009", "The job attribute PeriodicRemove expression evaluated to TRUE"), "PREEMPTED"),
        (event("009", "The system macro SYSTEM_PERIODIC_REMOVE evaluated to TRUE"), "FAILED"),
        (event("012", "Over the limit", "Code 34 Subcode 0") + REMOVED, "OUT_OF_MEMORY"),
        (event("012", "Over the limit", "Code 21 Subcode 102") + REMOVED, "OUT_OF_MEMORY"),
        (event("012", "Too long", "Code 46 Subcode 0") + REMOVED, "TIMEOUT"),
        (event("012", "Policy", "Code 26 Subcode 0") + REMOVED, "FAILED"),
        (event("012", "Policy", "Code 26 Subcode 0") + event("013") + REMOVED, "CANCELLED"),
        (event("012", "via condor_hold", "Code 1 Subcode 0") + REMOVED, "CANCELLED"),
    ],
)
def test_an_htcondor_job_without_an_exit_code_has_not_succeeded(cluster, events, expected):
    assert outcome(cluster.add_run({"events": events}, batch="htcondor"))[0] == expected


@pytest.mark.parametrize(("is_imposed", "expected"), [("true", "COMPLETING"), ("false", "PENDING")])
def test_htcondor_removes_only_a_job_that_nobody_would_release(cluster, is_imposed, expected):
    cluster.prints("condor_q", {"ProcId": f"0\t5\t{is_imposed}\t-\tundefined\n"})
    assert outcome(cluster.add_run(batch="htcondor"))[0] == expected
    removed = cluster.calls("condor_rm")
    assert ['ClusterId == 7 && MusterRun =?= "1"' in call for call in removed] == [True] * (is_imposed == "true")


@pytest.mark.parametrize(
    ("next_runner", "queue", "expected"),
    [
        (3, "", "FAILED"),
        (2, "", "PENDING"),
        (3, "2\t1\tfalse\t-\tundefined\n", "PENDING"),
        (3, "2\t2\tfalse\tnode1\tundefined\n", "RUNNING"),
    ],
)
def test_an_htcondor_sweep_waits_for_runners_that_are_not_queued_yet(cluster, next_runner, queue, expected):
    run = add_sweep(cluster, {1: 0}, {1: 0}, {}, {"job.sub": "max_idle = 1000"}, batch="htcondor")
    cluster.prints("condor_q", {"-factory": f"{next_runner}\n", "ProcId": queue})
    assert outcome(run)[0] == expected
    assert cluster.calls("condor_rm") == []


@pytest.mark.parametrize(
    ("codes", "files", "removed"),
    [
        ({1: 0, 2: 0}, {}, ['-constraint ClusterId == 7 && MusterRun =?= "1" && ((ProcId >= 2 && ProcId <= 2))']),
        ({1: 0, 2: 0, 3: 0}, {}, ["7"]),
        ({1: 0}, {"setup-failed": ""}, ['-constraint ClusterId == 7 && MusterRun =?= "1" && JobStatus == 1']),
    ],
)
def test_htcondor_removes_no_runner_that_has_a_task(cluster, codes, files, removed):
    claims = {1: 0, 2: 0, 3: 1} if len(codes) > 1 else {1: 0}
    run = add_sweep(cluster, codes, claims, {}, files, batch="htcondor")
    cluster.prints("condor_q", {"ProcId": "1\t2\tfalse\tnode1\tundefined\n2\t1\tfalse\t-\tundefined\n"})
    read_status(run)
    assert cluster.calls("condor_rm") == removed


@pytest.mark.parametrize(("status", "expected"), [("2", "AWAITING_CHILDREN"), ("4", "COMPLETED")])
def test_an_htcondor_run_waits_for_its_unfinished_children(cluster, status, expected):
    run = cluster.add_run({"exit": "0"}, batch="htcondor")
    cluster.prints("condor_q", {"Iwd": f"8\t{status}\t{run.folder}\n"})
    assert outcome(run)[0] == expected


@pytest.mark.parametrize(("job", "runners"), [("", {1}), ("7", {2})])
def test_scancel_never_gets_an_incomplete_id(cluster, job, runners):
    run = cluster.add_run({"job": job})
    cluster.prints("squeue", {RUNNERS: f"PENDING|1|None|{run.folder}\n"})
    batch_of(run).cancel_runners(run, runners)
    assert cluster.calls("scancel") == []
