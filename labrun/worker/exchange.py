"""The files through which a worker and the process that has started it exchange data. They lie in one folder.

task.json        Task: written before the worker starts
current          the Record that stands for the running trial if the worker ends during it
unexplained      the Outcome of a failure, while hidden runs explain it (labrun.items.unexplained)
outcomes.jsonl   one line for each trial that has ended, an Outcome or a Skip; for --check also each Tried
listing.json     Listing: written in place of running trials, with --collect-only
"""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from labrun.items.lifecycle.claims import Answer
from labrun.record import Record
from labrun.result_store import SavedScenario
from labrun.trial_id import Key, TrialId
from labrun.watchers.polling import Polling

TASK, CURRENT, OUTCOMES, LISTING = "task.json", "current", "outcomes.jsonl", "listing.json"
UNEXPLAINED = "unexplained"
OPTION = "--lab-job"


@dataclass(frozen=True)
class Task:
    """The instructions for a worker."""

    todo: list[Key]  # in the order in which they run
    called: str = ""  # for repeat commands: the student's name for the solution, if the worker runs a copy
    servers: dict[str, Any] | None = None  # only for a grader's judge: the sandbox and the limits of its servers
    settings: list[str] = field(default_factory=list)  # for repeat commands: the user's options of pytest itself
    recorded: dict[str, Answer] | None = None  # only for --check: Claims.answers of earlier jobs
    reported_rules: frozenset[str] = frozenset()  # only for --check: the rules that it has reported already
    scenarios: tuple[SavedScenario, ...] = ()  # only for --check: a hunt runs these in place of a search
    # The same for written scenarios, by their names: the situations of the cases that have passed already.
    written: dict[str, list[str]] = field(default_factory=dict)

    def write(self, folder: Path) -> None:
        (folder / TASK).write_bytes(msgspec.json.encode(self))

    @classmethod
    def read(cls, folder: Path) -> Task:
        return msgspec.json.decode((folder / TASK).read_bytes(), type=cls)


def worker_arguments(folder: Path) -> list[str]:
    """Return the arguments that make pytest a worker."""
    return ["-p", "labrun.worker.plugin", f"{OPTION}={folder}"]


class Outcome(msgspec.Struct, frozen=True, tag=True):
    """A trial or a hunt that has ended. The records of a worker with --report are only in its report."""

    record: Record  # it names its test as the task does
    text: str = ""  # the whole message of a failure
    warnings: tuple[str, ...] = ()  # that are not in the record
    polling: Polling | None = None  # in an inspected trial
    hint: str = ""  # of the rules, if --check should mention it
    recorded: dict[str, Answer] = {}  # as in Task
    scenario: SavedScenario | None = None  # if the record describes a single scenario of a hunt that goes on
    reported_rules: tuple[str, ...] = ()  # those of the Task that were broken, which the record leaves out

    @property
    def key(self) -> Key:
        return self.record.key


class Skip(msgspec.Struct, frozen=True, tag=True):
    """A trial of the task that has no verdict."""

    key: Key
    reason: str  # continues a sentence that begins with the test: "is skipped: ..."


def decode_line(line: bytes) -> Outcome | Skip:
    """Decode a line of OUTCOMES. Raises msgspec.MsgspecError."""
    ending: Outcome | Skip = _decoder.decode(line)
    return ending


_decoder = msgspec.json.Decoder(Outcome | Skip)


@dataclass(frozen=True)
class Listing:
    """The tests that a command line selects."""

    tests: list[TrialId] = field(default_factory=list)  # in pytest's order
    obstacles: dict[str, str] = field(default_factory=dict)  # by name: why a test cannot be graded, like Skip.reason
    deselected: list[str] = field(default_factory=list)  # the names that the other collected tests can have
    unmarked: dict[str, str] = field(default_factory=dict)  # of those without a marker: the part in each name

    def write(self, folder: Path) -> None:
        (folder / LISTING).write_bytes(msgspec.json.encode(self))

    @classmethod
    def read(cls, folder: Path) -> Listing:
        return msgspec.json.decode((folder / LISTING).read_bytes(), type=cls)
