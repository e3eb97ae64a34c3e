"""The changes behind a broken rule of the paper (labrun.labs.lab2.rules), which has two events that contradict."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from labrun.labs.lab2.facts.applying import put_of
from labrun.labs.lab2.facts.lost_state import Variables, last_save
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.variables import Name
from labwatch import journal as j
from labwatch.facts.state_index import StateIndex, is_constant, variable_of
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Broken
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner

SUBJECTS: dict[str, tuple[Name, ...]] = {
    "two votes": ("vote",),
    "vote not saved": ("vote",),
    "vote for an older log": ("vote", "log"),
    "two leaders": ("role", "term"),
    "leader without a majority": ("role",),
    "leads an old term": ("term", "role"),
    "older term": ("term",),
    "commits too early": ("commit", "match"),
    "applies too early": ("commit", "applied"),
    "installs an old snapshot": ("applied", "commit", "base"),
    "log older than its snapshot": ("log", "base"),
    "loses acknowledged entries": ("log", "base"),
    "applies again": ("applied", "commit"),
    "entry not saved": ("log",),
    "overwrites its log": ("log", "role"),
    "two commands": ("log",),
    "leader lacks a committed entry": ("role", "log", "commit"),
}
"""The variables of a rule, by the beginning of its name. Other rules are about the fields that their events wrote."""


def changes_behind_rule(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    if not state.trial.evidence.broken:
        return
    broken = state.trial.evidence.broken[0]
    first, second = (_Action(state, number) for number in broken.events)
    if first.owner is None or second.owner is None:
        return
    subjects = _subjects(broken, variables) or [*first.wrote(), *second.wrote()]
    subjects = subjects or [variables[name] for name in ("term", "role", "commit")]

    last = state.last_changes(second.owner, subjects, second.time)
    yield from second.put()
    if last and last[0].time < first.time and second.is_sending and first.owner != second.owner:
        yield from state.facts(last[:1])
        yield from islice(state.unchanged(second.owner, subjects[0], first.time, second.time), 1)
    first_cause = min(filter(_is_decrease, last), key=state.position.__getitem__, default=None)
    is_about_progress = subjects[0] in (variables["applied"], variables["commit"])  # which only grow
    for change in [first_cause] if first_cause and is_about_progress else last[:1]:
        yield from state.with_reason(change, second.time)
    yield from state.facts(change for change in last if not is_constant(change))
    if broken.rule.endswith("not saved"):
        yield from last_save(state, second.owner, second.time)
    yield from state.facts(state.last_changes(first.owner, subjects[:1], first.time))
    between = [
        change
        for owner, changes in list(state.changes.items())
        if owner[:2] == second.owner[:2]
        for change in state.between(owner, subjects[:1], first.time, second.time)
    ]
    yield from state.facts(between[:1] + between[:-4:-1])
    yield from first.put()
    yield from state.facts(c for c in state.last_changes(first.owner, subjects[1:], first.time) if not is_constant(c))


def _is_decrease(change: Change) -> bool:
    is_field = len(change.path) == len(variable_of(change))
    return is_field and type(change.old) is int and type(change.new) is int and change.new < change.old


def _subjects(broken: Broken, variables: Variables) -> list[Variable]:
    names = next((names for rule, names in SUBJECTS.items() if broken.rule.startswith(rule)), ())
    return [variables[name] for name in names if variables[name]]


class _Action:
    """A server's action in one event. For a reply that arrives, this is the action of the handler that made it."""

    def __init__(self, state: StateIndex, number: int) -> None:
        self._state = state
        self._event = event = state.events.get(number)
        self._call: RaftCall | None = None
        self.owner: Owner | None = state.raft_of(event) if isinstance(event, j.OfServer) else None
        self.time = event.time if event else 0.0
        self.is_sending = isinstance(event, j.Sent)
        if isinstance(event, j.Began | j.Ended | j.Delivered):
            self._call = call = state.trial.calls.get(event.call)
            if call and call.began:
                self.owner, self.time = state.raft_of(call.began), call.handled or event.time

    def wrote(self) -> list[Variable]:
        """The fields that the handler has changed, without times."""
        changes = (c for step in self._state.steps if self._call and step.handling is self._call for c in step.changes)
        return list(dict.fromkeys(variable_of(change) for change in changes if type(change.new) is not float))

    def put(self) -> Iterator[Fact]:
        if isinstance(self._event, j.Applied | j.AppliedSnapshot):
            yield from put_of(self._state, self._event)
