"""A job is a few trials, or a hunt: an ordinary session of pytest in a worker (labrun.check.worker)."""

import signal
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import msgspec

from labrun.check.checks import HUNT, Check, SelectedPart
from labrun.check.queue import Item
from labrun.check.worker.exchange import (
    CURRENT,
    FILE_USES,
    OUTCOMES,
    UNEXPLAINED,
    FileUse,
    Skip,
    Task,
    WorkerOutcome,
    worker_arguments,
)
from labrun.check.workers import WorkerPool
from labrun.hunt.scenario import Tried
from labrun.record import from_line
from labrun.session.items.claims import EarlierExplanation
from labrun.trial_id import TrialKey

# In a worker, these plugins would overwrite the data that the user's last run has saved in pytest's cache.
UNWANTED_PLUGINS = ("lab terminal", "lfplugin", "nfplugin")
# These signals come from outside, so the running trial is not blamed. A crash has other signals, such as SIGSEGV.
KILLING_SIGNALS = ("SIGKILL", "SIGTERM", "SIGHUP")
MIN_FREE_BYTES = 256_000  # a worker that fails frees a little, such as the output of its trial

_decoder = msgspec.json.Decoder(WorkerOutcome | Tried | Skip)


@dataclass(frozen=True, eq=False)
class Job:
    """Items of one batch of the queue. The check numbers each trial by its seed."""

    items: tuple[Item, ...]
    is_retry: bool = False  # whether they run again, because their first process ended too early
    settings: tuple[str, ...] = ()  # the options of pytest and of the project, such as ("-W", "error")
    written: Mapping[str, list[str]] = field(default_factory=dict)  # as in Task
    # Earlier jobs have recorded these symptoms already, so this job need not record them again.
    recorded: Mapping[str, EarlierExplanation] = field(default_factory=dict)
    # --check has reported these already. A trial continues past them, to find other mistakes.
    reported_rules: frozenset[str] = frozenset()

    @property
    def part(self) -> SelectedPart:
        return self.items[0].part

    @property
    def check(self) -> Check:
        return self.items[0].check

    @property
    def way(self) -> tuple[str, ...]:
        """The options that choose the kind of run, such as ("--race",)."""
        return self.items[0].way

    @property
    def first_seed(self) -> int:
        return min((item.seed for item in self.items if item.test not in self.part.scenarios), default=0)

    def number_of(self, item: Item) -> int:
        """Return pytest's number for a trial. A test that a hunt has written counts from the seed in its marker."""
        if self.check == HUNT:  # one item of pytest runs all scenarios
            return 0
        return item.seed if item.test in self.part.scenarios else item.seed - self.first_seed

    @property
    def options(self) -> list[str]:
        if self.check == HUNT:
            words = ["-m", self.part.name, f"--hunt={len(self.items)}x", "--inspect", *self.way]
        else:
            words = [*self.way, f"--trials={max(Counter(item.test for item in self.items).values())}"]
            if self.part.has_rules:
                words.append("--paper")
        return [*words, *self.settings, f"--seed={self.first_seed}"]


def ends_item(outcome: WorkerOutcome | Tried | Skip) -> bool:
    """A hunt's item goes on after the report of a scenario, and after one of its cases."""
    if isinstance(outcome, Tried):
        return not outcome.situation
    return isinstance(outcome, Skip) or outcome.scenario is None


class EarlyEnd(NamedTuple):
    """The reason why a job has ended before all of its trials had an outcome."""

    description: str
    crash: tuple[Item, WorkerOutcome] | None  # the running trial's failure, unless the process was killed
    is_refused: bool = False  # whether pytest has ended by itself before the first trial


class _Lines:
    """Reads the whole lines that another process appends to a file."""

    def __init__(self, file: Path) -> None:
        file.touch()
        self._file = file.open("rb", buffering=0)
        self._unread = b""

    def new(self) -> list[bytes]:
        *lines, self._unread = (self._unread + self._file.read()).split(b"\n")
        return lines

    def close(self) -> None:
        self._file.close()


class RunningJob:
    """A job in a worker.

    `arguments` are pytest's other ones, `addresses` has each test's address by name, and `project` has the options
    for the ini file that printed commands need.
    """

    def __init__(
        self,
        job: Job,
        workers: WorkerPool,
        arguments: Sequence[str],
        addresses: Mapping[str, str],
        project: Sequence[str] = (),
    ) -> None:
        self.job = job
        self.waiting = list(job.items)  # those that have not ended
        addresses = {} if job.check == HUNT else addresses
        self._items = {TrialKey(addresses.get(item.test, item.test), job.number_of(item)): item for item in job.items}
        self._workers = workers
        self._worker = workers.take(is_real=job.check.is_real)
        self._folder = self._worker.folder / f"job{self._worker.jobs}"
        self._folder.mkdir()
        Task(
            list(self._items),
            settings=[*project, *job.settings],
            recorded=dict(job.recorded),
            reported_rules=job.reported_rules,
            scenarios=tuple(item.stored_scenario for item in job.items if item.stored_scenario),
            written=dict(job.written),
        ).write(self._folder)
        self._outcomes = _Lines(self._folder / OUTCOMES)
        self._file_uses = _Lines(self._worker.folder / FILE_USES)
        plugins = [*worker_arguments(self._folder), *(f"-pno:{name}" for name in UNWANTED_PLUGINS)]
        self._worker.begin([*plugins, *arguments, *job.options])

    def has_ended(self) -> bool:
        return self._worker.status is not None

    def news(self) -> list[tuple[Item, WorkerOutcome | Tried | Skip]]:
        """Return the outcomes since the last call, each with its item."""
        news: list[tuple[Item, WorkerOutcome | Tried | Skip]] = []
        for outcome in map(_decoder.decode, self._outcomes.new()):
            item = self._item_of(outcome)
            if item is None:  # the end of a hunt repeats what it has reported
                continue
            if isinstance(outcome, WorkerOutcome):
                outcome = self._renamed(item, outcome)
            news.append((item, outcome))
            if ends_item(outcome):
                self.waiting.remove(item)
        return news

    def file_uses(self) -> list[FileUse]:
        """Return the notes since the last call. The first call also returns those of the worker's earlier jobs."""
        return [msgspec.json.decode(line, type=FileUse) for line in self._file_uses.new()]

    def check_disk(self) -> None:
        """Raise OSError if the disk is full, which may have failed a trial or ended the worker."""
        probe = self._worker.folder / "probe"
        probe.write_bytes(bytes(MIN_FREE_BYTES))
        probe.unlink()

    def _item_of(self, outcome: WorkerOutcome | Tried | Skip) -> Item | None:
        """Return the waiting item of an outcome. A hunt runs its items in their order."""
        if isinstance(outcome, Tried) or self.job.check == HUNT:
            return self.waiting[0] if self.waiting else None
        item = self._items[outcome.key]
        return item if item in self.waiting else None

    def _renamed(self, item: Item, outcome: WorkerOutcome) -> WorkerOutcome:
        seed = self.job.first_seed if item.check == HUNT else item.seed
        return msgspec.structs.replace(outcome, record=outcome.record.changed(test=item.test, trial=seed))

    def unexplained(self) -> tuple[Item, WorkerOutcome] | None:
        """Return the failure that the worker is explaining, if there is one."""
        try:
            outcome = msgspec.json.decode((self._folder / UNEXPLAINED).read_bytes(), type=WorkerOutcome)
        except OSError:
            return None
        item = self._item_of(outcome)
        return (item, self._renamed(item, outcome)) if item else None

    def early_end(self) -> EarlyEnd:
        """Describe the end of a job that has trials waiting."""
        status = self._worker.status or 0
        if killer := next((name for name in KILLING_SIGNALS if -status == getattr(signal, name, None)), None):
            return EarlyEnd(f"its process got {killer}; does the machine have enough memory?", None)
        description = f"pytest ended with status {status}:\n{self._worker.last_lines()}"
        current = self._folder / CURRENT
        record = from_line(current.read_bytes()) if current.exists() else None
        item = self._item_of(WorkerOutcome(record)) if record else None
        if record is None or item is None:
            return EarlyEnd(description, None, is_refused=record is None)
        message = f"{record.message} (exit status {status})"
        crash = WorkerOutcome(record.changed(message=message), f"{message}\n{self._worker.last_lines()}")
        return EarlyEnd(description, (item, self._renamed(item, crash)))

    def close(self) -> None:
        """End the job. If it still runs, its worker ends, too."""
        self._outcomes.close()
        self._file_uses.close()
        self._workers.give_back(self._worker, is_sound=self.has_ended() and not self.waiting)
