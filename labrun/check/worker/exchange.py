"""The files through which a worker and the process that has started it exchange data. They lie in one folder.

task.json        Task: written before the worker starts
current          the Record that stands for the running trial if the worker ends during it
unexplained      the WorkerOutcome of a failure, while hidden runs explain it (labrun.session.items.unexplained)
outcomes.jsonl   one line for each trial that has ended, an WorkerOutcome or a Skip; for --check also each Tried
listing.json     Listing: written in place of running trials, with --collect-only

The folder above belongs to the process, which may run several jobs. For --check it has:

files.jsonl      one line for each FileUse
"""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from labrun.check.interruptions import Stamp
from labrun.record import Record
from labrun.run.watchers.polling import Polling
from labrun.session.items.claims import EarlierExplanation
from labrun.session.result_store import SavedScenario
from labrun.trial_id import TrialId, TrialKey

TASK, CURRENT, OUTCOMES, LISTING = "task.json", "current", "outcomes.jsonl", "listing.json"
UNEXPLAINED, FILE_USES = "unexplained", "files.jsonl"
OPTION = "--lab-job"


@dataclass(frozen=True)
class Task:
    """The instructions for a worker."""

    todo: list[TrialKey]  # in the order in which they run
    called: str = ""  # for repeat commands: the student's name for the solution, if the worker runs a copy
    servers: dict[str, Any] | None = None  # only for a grader's judge: the sandbox and the limits of its servers
    settings: list[str] = field(default_factory=list)  # for repeat commands: the user's options of pytest itself
    recorded: dict[str, EarlierExplanation] | None = None  # only for --check: Claims.answers of earlier jobs
    reported_rules: frozenset[str] = frozenset()  # only for --check: the rules that it has reported already
    scenarios: tuple[SavedScenario, ...] = ()  # only for --check: a hunt runs these in place of a search
    # The same for written scenarios, by their names: the situations of the cases that have passed already.
    written: dict[str, list[str]] = field(default_factory=dict)
    seeks_harm: bool = False  # only for grading: a hunt runs the written scenarios for `harm_cost`, and no walks

    def write(self, folder: Path) -> None:
        (folder / TASK).write_bytes(msgspec.json.encode(self))

    @classmethod
    def read(cls, folder: Path) -> Task:
        return msgspec.json.decode((folder / TASK).read_bytes(), type=cls)


def worker_arguments(folder: Path) -> list[str]:
    """Return the arguments that make pytest a worker."""
    return ["-p", "labrun.check.worker.plugin", f"{OPTION}={folder}"]


class WorkerOutcome(msgspec.Struct, frozen=True, tag=True):
    """A trial or a hunt that has ended. The records of a worker with --report are only in its report."""

    record: Record  # it names its test as the task does
    text: str = ""  # the whole message of a failure
    warnings: tuple[str, ...] = ()  # that are not in the record
    polling: Polling | None = None  # in an inspected trial
    hint: str = ""  # of the rules, if --check should mention it
    recorded: dict[str, EarlierExplanation] = {}  # as in Task
    scenario: SavedScenario | None = None  # if the record describes a single scenario of a hunt that goes on
    reported_rules: tuple[str, ...] = ()  # those of the Task that were broken, which the record leaves out

    @property
    def key(self) -> TrialKey:
        return self.record.key


class Skip(msgspec.Struct, frozen=True, tag=True):
    """A trial of the task that has no verdict."""

    key: TrialKey
    reason: str  # continues a sentence that begins with the test: "is skipped: ..."


class FileUse(msgspec.Struct, frozen=True):
    """The user's code is about to read or to change a file."""

    path: bytes
    is_write: bool
    stamp: Stamp


def decode_line(line: bytes) -> WorkerOutcome | Skip:
    """Decode a line of OUTCOMES. Raises msgspec.MsgspecError."""
    ending: WorkerOutcome | Skip = _decoder.decode(line)
    return ending


_decoder = msgspec.json.Decoder(WorkerOutcome | Skip)


@dataclass(frozen=True)
class CollectedTests:
    """The tests that a command line selects."""

    tests: list[TrialId] = field(default_factory=list)  # in pytest's order
    obstacles: dict[str, str] = field(default_factory=dict)  # by name: why a test cannot be graded, like Skip.reason
    deselected: list[str] = field(default_factory=list)  # the names that the other collected tests can have
    unmarked: dict[str, str] = field(default_factory=dict)  # of those without a marker: the part in each name

    def write(self, folder: Path) -> None:
        (folder / LISTING).write_bytes(msgspec.json.encode(self))

    @classmethod
    def read(cls, folder: Path) -> CollectedTests:
        return msgspec.json.decode((folder / LISTING).read_bytes(), type=cls)
