"""How a sweep's tasks are divided among its runners. The README explains the design."""

import os
from contextlib import suppress
from typing import Dict, Iterable, List, NamedTuple, Optional, Set, Tuple

from muster.files import read_json, read_text, write_json
from muster.run import Run, Task, parse_task

# Time after which a runner claims no more tasks, so that the batch system can give its slot to another user.
TURN_SECONDS = 60


class RunnerPlan(NamedTuple):
    """What the batch system has accepted."""

    runner_count: int
    # With 0, each runner takes one task.
    turn_seconds: int
    # The time limit of a task, if the user has set one, and how much longer that of a runner is.
    task_seconds: int = 0
    extra_seconds: int = 0
    # A default memory is left to the batch system, because not every site enforces it.
    limits_memory: bool = False
    # Whether its runners have an estimate for the autoscaler.
    has_demand: bool = False
    # Whether each runner has the number of one task, and takes only that one.
    is_pinned: bool = False

    def with_extra_time(self) -> "RunnerPlan":
        """Gives the last task of a turn its full time, even if the runner has taken a minute to start."""
        return self._replace(extra_seconds=self.turn_seconds + 60) if self.task_seconds and self.turn_seconds else self

    def save(self, run: Run) -> None:
        write_json(run.folder / "runners.json", self._asdict())


def read_runner_plan(run: Run) -> RunnerPlan:
    return RunnerPlan(**read_json(run.folder / "runners.json"))


def started_runners(run: Run) -> Set[int]:
    """Lists those that have finished their setup at least once."""
    return _list_numbers(run, "attempts")


def claimed_tasks(run: Run) -> Set[int]:
    return _list_numbers(run, "claims")


def find_owners(run: Run, tasks: Iterable[int]) -> Dict[int, int]:
    """Returns the runner of each of these claimed tasks."""
    return {task: int(os.readlink(f"{run.folder}/claims/{task}")) for task in tasks}


def is_fully_claimed(run: Run) -> bool:
    # NFS would remember that a single name was missing.
    return "all-claimed" in os.listdir(run.folder)


def to_ranges(numbers: Iterable[int]) -> List[Tuple[int, int]]:
    """Returns the first and last number of each unbroken series."""
    members = set(numbers)
    firsts = sorted(number for number in members if number - 1 not in members)
    lasts = sorted(number for number in members if number + 1 not in members)
    return list(zip(firsts, lasts))


def _list_numbers(run: Run, folder: str) -> Set[int]:
    return {int(name) for name in os.listdir(run.folder / folder) if name.isdigit()}


class TaskQueue:
    """One runner's access to the tasks. They are claimed in order, with a link, which is atomic on NFS too."""

    def __init__(self, run: Run, runner: int, is_pinned: bool) -> None:
        self._run = run
        self._runner = runner
        # They stay unparsed, because this memory counts against the task's.
        self._records = read_text(run.folder / "values").split("\0")[:-1]
        self._position = self.numbers().index(runner) if is_pinned else 0
        self._end = self._position + 1 if is_pinned else len(self._records)

    def numbers(self) -> List[int]:
        return [int(record.partition(" ")[0]) for record in self._records]

    def find_interrupted(self) -> Optional[Task]:
        """Returns the task that an earlier attempt of this runner has left unfinished."""
        owners = find_owners(self._run, claimed_tasks(self._run).difference(self._run.task_codes()))
        own = [number for number, runner in owners.items() if runner == self._runner]
        return parse_task(self._records[self.numbers().index(own[0])]) if own else None

    def count_unclaimed(self) -> int:
        """The result may be too high, but never too low."""
        # The steps grow, because a thousand other runners may have claimed tasks since the last call.
        step = 1
        while step:
            ahead = self._position + step
            if ahead <= self._end and os.path.lexists(self._path_of(ahead - 1)):
                self._position, step = ahead, 2 * step
            else:
                step //= 2
        return self._end - self._position

    def claim(self) -> Optional[Task]:
        while self.count_unclaimed():
            position, path = self._position, self._path_of(self._position)
            self._position += 1
            # NFS can report this error for a request that has succeeded and was sent again.
            with suppress(FileExistsError):
                os.symlink(str(self._runner), path)
            with suppress(FileNotFoundError):
                if os.readlink(path) == str(self._runner):
                    return parse_task(self._records[position])
        return None

    @property
    def is_exhausted(self) -> bool:
        return self._position == len(self._records)

    def _path_of(self, position: int) -> str:
        return f"{self._run.folder}/claims/{self._records[position].partition(' ')[0]}"
