"""All that a run knows about a trial, for the detectors."""

import functools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from labwatch.trial_model import Call, CallModel

if TYPE_CHECKING:
    from labrpc.harness.failures import FailureKind
    from labwatch.findings.finding import Finding
    from labwatch.journal import Event, Journal
    from labwatch.source import CallSite, Complaint, Raised, SelfDeadlock, Source
    from labwatch.stacks.threads import ThreadExit, ThreadFacts
    from labwatch.state.recording import Recording


@dataclass
class Evidence:
    """The journal of a trial, the source of its solutions, and what the run's watchers have seen."""

    journal: Journal
    source: Source
    recording: Recording | None = None
    of_rules: Sequence[Finding] = ()  # the findings of the lab's rules
    error: Raised | None = None  # None if the test has passed
    failure: FailureKind = ""  # of the error
    threads: Sequence[ThreadFacts] = ()  # of the solution, when the test failed
    exits: Sequence[ThreadExit] = ()  # of the solution's threads, before the failure
    locked_call: CallSite | None = None
    self_deadlocks: Sequence[SelfDeadlock] = ()
    complaints: Sequence[Complaint] = ()  # of labgob
    is_virtual: bool = False  # whether the trial has run in virtual time
    durable: bool = False  # whether servers must save their state before they answer
    has_busy_loop: bool = False  # whether a loop of the solution never waits
    has_endless_loop: bool = False  # whether the trial was stopped because a thread computed for seconds
    has_timed_out: bool = False  # whether a limit of real time, such as --timeout, has ended the trial
    standstills: Sequence[tuple[float, float]] = ()  # periods (s) in which the machine did not let the process run
    has_stalls: bool = False  # whether the test has stalled a thread
    needs_stalls: bool | None = None  # whether the failure vanishes without them; None if that was not tried
    needless_stalls: Sequence[str] = ()  # each "PATH:LINE" without whose stalls the trial fails in the same way
    trusts_base: bool = False  # whether to look for no mistake in the first piece, such as a reference solution
    references: frozenset[str] = frozenset()  # the paths of all such pieces' files, which no report accuses
    harness: Any = None  # the Trial of the lab's harness, whose records only that lab's detectors know
    group: range | None = None  # the servers to which the evidence is restricted (labwatch.groups)
    events_of_group: Sequence[Event] = ()
    whole: Evidence | None = None  # of all groups

    @functools.cached_property
    def all_events(self) -> Sequence[Event]:
        """The events of all groups. The journal would sort them again for each reader."""
        return self.whole.all_events if self.whole else self.journal.events

    @functools.cached_property
    def events_by_number(self) -> dict[int, Event]:
        return self.whole.events_by_number if self.whole else {event.number: event for event in self.all_events}

    @functools.cached_property
    def all_calls(self) -> dict[int, Call]:
        """The Calls by their numbers. A lab's own model may leave out those of clients, or those between groups."""
        return self.whole.all_calls if self.whole else CallModel(self.all_events).calls

    @property
    def events(self) -> Sequence[Event]:
        """The events from which a model is built."""
        return self.all_events if self.group is None else self.events_of_group

    @property
    def is_hang(self) -> bool:
        """Whether the test has failed because it waited in vain."""
        return self.failure in ("no return", "no progress", "duty")
