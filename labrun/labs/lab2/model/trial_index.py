"""The history of a failed trial together with its other evidence, for diagnoses.

trial = TrialIndex(Evidence(journal, source, ...))
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from labrun.labs.lab2.model.history import HANDLERS, History
from labrun.labs.lab2.places import Places
from labrun.labs.lab2.variables import find_variables
from labwatch import journal as j
from labwatch.findings.finding import Broken
from labwatch.source import Source
from labwatch.source.lines import CallSite, Complaint, Raised, SelfDeadlock

if TYPE_CHECKING:
    from kvraft._harness.clerk_calls import ClerkCall
    from kvraft._harness.operation import Operation
    from labrpc.harness.failures import FailureKind
    from labrpc.harness.threads import ThreadFacts


@dataclass
class ServiceEvidence:
    """The records of lab 3's harness that are not in the journal."""

    source: Source  # of the service
    history: Sequence[Operation]
    calls: Sequence[ClerkCall] = ()
    maxraftstate: int = -1
    wrong_key: str | None = None  # if the test has found that the history is not linearizable
    explanation: str = ""  # of that finding, which the failure has shown
    unexpected_key: str | None = None  # if a Get has not returned the value that the test expected


@dataclass
class Evidence:
    """All that the diagnoses can use: the journal of a failed trial, the solution's source, and findings of the run."""

    journal: j.Journal
    source: Source
    call: CallSite | None = None
    self_deadlocks: Sequence[SelfDeadlock] = ()
    complaints: Sequence[Complaint] = ()
    broken: Sequence[Broken] = ()  # rules of the paper
    error: Raised | None = None
    threads: Sequence[ThreadFacts] = ()  # of the solution, when the test failed
    service: ServiceEvidence | None = None  # in lab 3
    failure: FailureKind = ""  # of the error
    holds_messages: bool = False  # whether the test has held messages, as a hunt does
    has_busy_loop: bool = False  # whether a loop of the solution never waits
    standstills: Sequence[tuple[float, float]] = ()  # periods (s) in which the machine did not let the process run


class TrialIndex(History):
    """The history of a failed trial, with the other evidence."""

    def __init__(self, evidence: Evidence) -> None:
        super().__init__(evidence.journal.events)
        self.evidence = evidence
        self.source = evidence.source
        if evidence.error is not None:
            self.errors.insert(0, evidence.error.text)

    def time_of(self, number: int) -> float:
        """The time (s) of the event with this number."""
        return next((event.time for event in self.evidence.journal.events if event.number == number), 0.0)

    def standstills(self) -> list[float]:
        """The length (s) of each period of the trial in which the machine did not let the process run."""
        return [end - begin for begin, end in self.evidence.standstills if 0 <= begin < self.end]

    @functools.cached_property
    def places(self) -> Places:
        return Places(self.source, find_variables(self.source))

    def handler(self, kind: str) -> str:
        """The name of an RPC handler, with its line."""
        name = HANDLERS[kind]
        line = self.source.head(name, name[0].lower() + name[1:])
        return f"{name} ({line})" if line else name

    def call_site(self, kind: str) -> str:
        """The Call of an RPC, with its line."""
        lines = self.places.calls(HANDLERS[kind])
        return f"the Call of {HANDLERS[kind]} ({lines[0]})" if lines else f"the Call of {HANDLERS[kind]}"
