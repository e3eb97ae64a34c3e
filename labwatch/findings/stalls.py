"""Explain a failure by a thread that has stalled, and has then acted on what it knew before.

A trial may have hundreds of stalls, and most are harmless: the thread had not looked at anything yet, nothing changed
meanwhile, or the thread looked again. A stall is suspect only if the thread had read a field before it, that field
changed meanwhile, and the thread did not test it afterwards.

A report blames a suspect stall only if it is linked to the failure: something went wrong on the thread's server right
after the stall or during it. It never blames a line without whose stalls a hidden run has failed in the same way, or a
stall that has only delayed a request, as a slow network can. Otherwise it only lists the stalled lines.
"""

from __future__ import annotations

import ast
import functools
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from labrpc.harness.stacks.source_files import head_of, name_of
from labrpc.harness.wording import joined, listed
from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel, Moment
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, HINT, Finding
from labwatch.findings.state_index import MAX_TRANSITION_TIME, StateIndex
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Decision, Origin, Owner
from labwatch.state.values import ABSENT, path_text, value_text

STALLED = "stalled thread"  # the kind of the finding
MAX_FIELDS = 2  # that the cause names
MAX_LINES = 5  # in the list of stalled lines
MAX_EFFECT_TIME = 0.005  # s from the end of a stall to an effect that another thread or server shows
MAX_SERVICE_TIME = 0.1  # s that a slow service takes to reject a message


def explain_by_stall(trial: AnyModel, findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the first cause of a failure that needs a stall, given the trial's other findings.

    Screen: stall-between-two-sections.
    """
    state = trial.state
    needs_stalls = trial.evidence.needs_stalls
    if state is None or not trial.evidence.has_stalls or needs_stalls is False:
        return
    findings = [*findings, *trial.evidence.of_rules]
    moments = [*_moment_of_background_failure(state), *_moments_of(findings), *trial.scene.wrong_answers]

    linked = []
    for stall in _needed_stalls(trial, state):
        if not all(_may_have_caused(stall, finding) for finding in findings if finding.certainty == "proved"):
            continue
        if stall.only_delays_a_request(findings):
            continue
        # --check does not try a scenario without its many stalls. Then a stall needs the strongest link to the failure.
        is_linked = stall.ends_just_before(moments) or (needs_stalls and stall.contains(moments))
        if is_linked and stall.outdated_fields:
            linked.append(stall)
    if linked:  # of equally strong links, the first one wins, because later trouble may follow from it
        yield min(linked, key=lambda stall: (not stall.ends_just_before(moments), stall.begin)).as_finding()


def _may_have_caused(stall: _Stall, proved: Finding) -> bool:
    """Whether a stall began before a broken rule, or ended right before a wrong step of its own server."""
    if proved.recorded:
        return stall.ends_just_before(list(_moments_of([proved])))
    return proved.period is None or stall.begin <= proved.period[1]


def list_stalled_lines(trial: AnyModel) -> Iterator[Finding]:
    """Name the lines at which threads have stalled, if the failure needs its stalls. It accuses none of them.

    Screen: stall-without-a-suspect.
    """
    if not trial.evidence.needs_stalls or trial.state is None:
        return
    stalls = [stall for stall in _needed_stalls(trial, trial.state) if not stall.only_delays_a_request(())]
    lines = list(dict.fromkeys(str(stall.line) for stall in stalls))
    if lines:
        yield Finding(
            f"this mistake shows only if threads stall, as they can on a busy machine; "
            f"they stalled at {listed(lines, MAX_LINES)}"
        )


def _moment_of_background_failure(state: StateIndex[Any]) -> Iterator[Moment]:
    """Yield the moment of an exception, or of a message that a service has rejected, if that has ended the trial."""
    failure = state.failure
    if failure is None or not failure.background:
        return
    for event in reversed(state.events.values()):
        if event.number < failure.number and isinstance(event, j.Died | j.Applied | j.AppliedSnapshot):
            if event.server is not None and event.time >= failure.time - MAX_SERVICE_TIME:
                yield Moment(event.time, event.server)
            return


def _moments_of(findings: Iterable[Finding]) -> Iterator[Moment]:
    """Yield the moment of each finding about a mistake: that of its last event, and that of its main fact."""
    for finding in findings:
        if finding.family in (CONTEXT, HINT):
            continue
        event = finding.events[-1] if finding.events else None
        if isinstance(event, j.OfServer):
            yield Moment(event.time, event.server)
        fact = finding.facts[0] if finding.facts else None
        if fact and isinstance(fact.owner, Owner):
            yield Moment(fact.time, fact.owner.server)


def _needed_stalls(trial: AnyModel, state: StateIndex[Any]) -> Iterator[_Stall]:
    """Yield the recorded stalls that began before the failure, unless the failure is known not to need their line."""
    decisions: dict[int, list[Decision]] = defaultdict(list)  # by thread
    for decision in state.recording.decisions:
        if decision.line.file not in state.references:  # a reference solution checks its own fields
            decisions[decision.ident].append(decision)

    for number, origin in state.recording.origins.items():
        event = state.events.get(number)
        if not isinstance(event, j.Stalled) or event.time >= min(state.end, trial.scene.time):
            continue
        places = [f"{line.file}:{line.number}" for line in origin.stack]
        if event.where in places and event.where not in trial.evidence.needless_stalls:
            # The frames inside the stalled line belong to a helper that takes the lock.
            stack = origin.stack[places.index(event.where) :]
            yield _Stall(event, origin._replace(stack=stack), state, decisions)


class _Stall:
    """One stall of one thread. `decisions` has the decisions of each thread."""

    def __init__(
        self, event: j.Stalled, origin: Origin, state: StateIndex[Any], decisions: dict[int, list[Decision]]
    ) -> None:
        self.begin = event.time
        self.end = min(event.time + event.seconds, state.end)
        self.line = origin.stack[0]
        self._event = event
        self._origin = origin
        self._state = state
        self._decisions = decisions

    def ends_just_before(self, moments: Sequence[Moment]) -> bool:
        """Whether something has gone wrong on the thread's server right after the thread continued."""
        continued = self.begin + self._event.seconds
        return self._has_moment(moments, continued, continued + MAX_EFFECT_TIME)

    def contains(self, moments: Sequence[Moment]) -> bool:
        """Whether something has gone wrong on the thread's server during the stall."""
        return self._has_moment(moments, self.begin, self.end)

    def only_delays_a_request(self, findings: Sequence[Finding]) -> bool:
        """Whether the thread stalled in a Call, and no finding is about that request: shared args may have changed."""
        if "Call" not in _functions_called_in(self._state.source.statement(self.line)):
            return False
        for finding in findings:
            event = finding.events[-1] if finding.events else None
            origin = self._state.recording.origins.get(event.number) if isinstance(event, j.Sent) else None
            if origin and origin.ident == self._origin.ident and self.begin < origin.time <= self.end + MAX_EFFECT_TIME:
                return False
        return True

    def _has_moment(self, moments: Sequence[Moment], since: float, until: float) -> bool:
        return any(moment.server == self._server and since <= moment.time <= until for moment in moments)

    @functools.cached_property
    def _server(self) -> int | None:
        """The server whose fields the thread has tested last, or else the server that the journal names."""
        for decision in reversed(self._decisions_before):
            if not decision.owner.is_client:
                return decision.owner.server
        return self._event.server

    def _decisions_of(self, thread: int, since: float, until: float) -> list[Decision]:
        decisions = self._decisions.get(thread, [])
        first = bisect_left(decisions, since, key=lambda decision: decision.time)
        end = bisect_right(decisions, until, key=lambda decision: decision.time)
        return decisions[first:end]

    @functools.cached_property
    def _decisions_before(self) -> list[Decision]:
        """The decisions that have led the thread to the stalled line."""
        origin = self._origin
        last_decisions = self._decisions_of(origin.ident, 0, origin.time)
        if last_decisions:  # keep those that the thread has made in one go
            since = last_decisions[-1].time - MAX_TRANSITION_TIME
            last_decisions = [decision for decision in last_decisions if decision.time >= since]

        start = self._state.start_of(origin)
        if start is not None:
            # A new thread has decided nothing yet, and acts on the decisions of the thread that has started it.
            return last_decisions or self._decisions_of(start.ident, start.time - MAX_TRANSITION_TIME, start.time)

        # A thread of the lab runs one handler after another. Its last decisions belong to this call only if one of them
        # lies further up in a function that is still running.
        current_line = {line.function: line.number for line in origin.stack}
        for decision in last_decisions:
            if decision.line.number < current_line.get(decision.line.function, 0):
                return last_decisions
        return []

    @functools.cached_property
    def _changes(self) -> dict[Variable, list[Change]]:
        """The changes on the thread's server during the stall."""
        state = self._state
        changes = defaultdict(list)
        for change in state.recording.changes[state.position_at(self.begin) : state.position_at(self.end)]:
            is_on_server = change.owner.server == self._server and not change.owner.is_client
            is_timer = type(change.new) is float  # a timer changes during almost every stall
            is_of_reference = change.origin.line is not None and change.origin.line.file in state.references
            if is_on_server and not (change.is_initial or is_timer or is_of_reference):
                changes[change.variable].append(change)
        return changes

    @functools.cached_property
    def outdated_fields(self) -> list[Variable]:
        """The changed fields that the thread had read before its stall, and did not test again afterwards."""
        if not self._decisions_before or not self._changes:
            return []
        read_before = self._fields_tested_in(self._decisions_before)
        for line in self._origin.stack:
            read_before.update(variable[0] for variable in self._state.code.variables_read_up_to(line))
        outdated = read_before - self._fields_tested_in(self._checks_afterwards())
        return [variable for variable in self._changes if variable[0] in outdated]

    def _fields_tested_in(self, decisions: Iterable[Decision]) -> set[str]:
        fields: set[str] = set()
        for decision in decisions:
            fields.update(variable[0] for variable in self._state.code.variables_read(decision.line))
        return fields

    def _checks_afterwards(self) -> Iterator[Decision]:
        """Yield the decisions with which the thread may have checked again after its stall.

        A helper's decision does not count if the thread has changed a field before it: that check comes too late.
        """
        stalled_functions = {line.function for line in self._origin.stack}
        for decision in self._decisions_of(self._origin.ident, self.end, self.end + MAX_TRANSITION_TIME):
            if decision.line.function in stalled_functions or not self._has_acted_before(decision):
                yield decision

    def _has_acted_before(self, decision: Decision) -> bool:
        """Whether the thread has changed a field between its stall and a decision."""
        changes = self._state.recording.changes[self._state.position_at(self.begin) : decision.changes]
        return any(change.origin.ident == self._origin.ident for change in changes)

    def as_finding(self) -> Finding:
        """Describe a stall that has `outdated_fields`."""
        state = self._state
        conditions = _count_conditions(state)
        fields = sorted(self.outdated_fields, key=lambda field: -conditions[field[0]])[:MAX_FIELDS]
        changes_by_field = [self._changes[field] for field in fields]
        thread = "a thread" if self._server is None else f"a thread of server {self._server}"
        waited = f"waited {self.end - self.begin:.2f} s"
        changed = joined([_describe_changes(changes) for changes in changes_by_field])

        # The facts are the stall, the thread's last test of the first field, and the first change of each field.
        owner = self._decisions_before[-1].owner
        facts = [Fact(self.begin, owner, f"{waited} here", self._origin.stack, heading="stall")]
        first_field = fields[0][0]
        for decision in reversed(self._decisions_before):
            if first_field in self._fields_tested_in([decision]):
                facts.append(state.decided(decision))
                break
        facts += [state.fact(changes[0]) for changes in changes_by_field]

        return Finding(
            f"{thread} {waited} before {self.line}, as a real thread can, and meanwhile {changed}",
            _question_about(state.source.statement(self.line)),
            quoted=self.line,
            facts=facts,
            servers=[] if self._server is None else [self._server],
            times=[self.begin, self.end],
        )


def _count_conditions(state: StateIndex[Any]) -> Counter[str]:
    """Count for each field the conditions that test it. The most tested ones decide most, like a Raft's term and role.

    Screen: stall-between-two-sections.
    """
    conditions: Counter[str] = Counter()
    for line in {decision.line for decision in state.recording.decisions}:
        conditions.update({variable[0] for variable in state.code.variables_read(line)})
    return conditions


def _question_about(statement: ast.stmt | None) -> str:
    """Ask about a stalled statement. A thread can check again after it has taken a lock, but not within a call."""
    if any(name.startswith(("put", "Save", "Call")) for name in _functions_called_in(statement)):
        return "can another thread get ahead of it?"
    return "does it check again?"


def _functions_called_in(statement: ast.stmt | None) -> list[str]:
    """Return the names of the functions that a statement calls outside its blocks."""
    parts = head_of(statement) if statement else []
    return [name_of(node.func) for part in parts for node in ast.walk(part) if isinstance(node, ast.Call)]


def _describe_changes(changes: Sequence[Change]) -> str:
    """Say how a field has changed, as in "`term` went from 3 to 4". In a container, follow the first changed item."""
    first = changes[0]
    last = [change for change in changes if change.path == first.path][-1]
    name = f"`{path_text(first.path)}`"
    is_splice = first.start is not None or last.start is not None  # `old` and `new` are only some items of a list
    is_added_or_removed = ABSENT in (first.old, last.new)
    if is_splice or is_added_or_removed or first.old == last.new:
        return f"{name} changed"
    return f"{name} went from {value_text(first.old, 24)} to {value_text(last.new, 24)}"
