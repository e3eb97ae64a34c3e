"""Explain a failure by a thread that has stalled, and has then acted on what it knew before.

A trial may have hundreds of stalls, and most are harmless: the thread had not looked at anything yet, nothing changed
meanwhile, or the thread looked again. A stall is suspect only if the thread had read a field before it, that field
changed meanwhile, and the thread did not test it afterwards. Of the suspect stalls, the report blames the one that is
closest to the failure: the thread continued just before a wrong step or the failure, or else was stalled during one.
Without a suspect stall, the report only lists the stalled lines.
"""

from __future__ import annotations

import ast
import functools
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from labrpc.harness.stacks.source_files import head_of, name_of
from labrpc.harness.wording import joined, listed
from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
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

Moment = tuple[float, int]
"""The time and the server of something wrong."""


def explain_by_stall(trial: AnyModel, findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the first cause of a failure that needs a stall, given the trial's other findings.

    --check does not try a scenario without its stalls, which are many. There, a stall counts only if it is suspect, and
    ended just before something went wrong on its server.
    """
    needs_stalls = trial.evidence.needs_stalls
    state = trial.state if trial.evidence.has_stalls and needs_stalls is not False else None
    if state is None:
        return
    moments = list(_moments([*findings, *trial.evidence.of_rules], state))
    suspects = [stall for stall in _stalls_in(state) if (needs_stalls or stall.ends_at(moments)) and stall.outdated]

    def rank(stall: _Stall) -> tuple[bool, bool, float]:
        is_linked = stall.ends_at(moments) or stall.contains(moments)
        order = -stall.begin if is_linked else stall.begin  # the first wrong step, or else the stall nearest to it
        return stall.ends_at(moments), is_linked, order

    if suspects:
        yield max(suspects, key=rank).as_finding()


def list_stalled_lines(trial: AnyModel) -> Iterator[Finding]:
    """Name the lines at which threads have stalled, if the failure needs its stalls. It accuses none of them."""
    if not trial.evidence.needs_stalls or trial.state is None:
        return
    lines = list(dict.fromkeys(str(stall.line) for stall in _stalls_in(trial.state)))
    if lines:
        yield Finding(
            f"this mistake shows only if threads wait, as a busy machine can make them; "
            f"they waited at {listed(lines, MAX_LINES)}"
        )


def _moments(findings: Sequence[Finding], state: StateIndex[Any]) -> Iterator[Moment]:
    """Yield the moments of the findings, and of a failure in the background: an exception, or a wrong message."""
    if (failure := state.failure) and failure.background:
        before = (e for e in reversed(state.events.values()) if e.number < failure.number)
        cause = next((e for e in before if isinstance(e, j.Died | j.Applied | j.AppliedSnapshot)), None)
        if cause and cause.server is not None and cause.time >= failure.time - MAX_SERVICE_TIME:
            yield cause.time, cause.server
    for finding in findings:
        if finding.family not in (CONTEXT, HINT):
            yield from ((event.time, event.server) for event in finding.events[-1:] if isinstance(event, j.OfServer))
            yield from ((fact.time, fact.owner.server) for fact in finding.facts[:1] if isinstance(fact.owner, Owner))


def _stalls_in(state: StateIndex[Any]) -> Iterator[_Stall]:
    decisions: dict[int, list[Decision]] = defaultdict(list)  # by thread
    for decision in state.recording.decisions:
        decisions[decision.ident].append(decision)
    lines = {decision.line for decision in state.recording.decisions}
    tests = Counter(field for line in lines for field in {read[0] for read in state.code.variables_read(line)})
    for number, origin in state.recording.origins.items():
        event = state.events.get(number)
        if isinstance(event, j.Stalled) and event.time < state.end:
            places = [f"{line.file}:{line.number}" for line in origin.stack]
            if event.where in places:  # the lines before it belong to a helper that takes the lock
                stack = origin.stack[places.index(event.where) :]
                yield _Stall(event, origin._replace(stack=stack), state, decisions, tests)


class _Stall:
    """One stall of one thread.

    `decisions` has the decisions of each thread. `tests` counts the conditions in the source that test each field.
    """

    def __init__(
        self,
        event: j.Stalled,
        origin: Origin,
        state: StateIndex[Any],
        decisions: dict[int, list[Decision]],
        tests: Counter[str],
    ) -> None:
        self.begin = event.time
        self.end = min(event.time + event.seconds, state.end)
        self.line = origin.stack[0]
        self._event = event
        self._origin = origin
        self._state = state
        self._decisions = decisions
        self._tests = tests

    def ends_at(self, moments: Sequence[Moment]) -> bool:
        end = self.begin + self._event.seconds
        return any(end <= time <= end + MAX_EFFECT_TIME for time in self._own(moments))

    def contains(self, moments: Sequence[Moment]) -> bool:
        return any(self.begin <= time <= self.end for time in self._own(moments))

    def _own(self, moments: Sequence[Moment]) -> list[float]:
        return [time for time, server in moments if server == self._server]

    @functools.cached_property
    def _server(self) -> int | None:
        owners = [decision.owner for decision in self._before if not decision.owner.is_client]
        return owners[-1].server if owners else self._event.server

    def _decided(self, thread: int, since: float, until: float) -> list[Decision]:
        decisions = self._decisions.get(thread, [])
        first = bisect_left(decisions, since, key=lambda decision: decision.time)
        return decisions[first : bisect_right(decisions, until, key=lambda decision: decision.time)]

    @functools.cached_property
    def _before(self) -> list[Decision]:
        """The decisions that have led to the line: the thread's last ones, or those of the thread that started it.

        A thread of the lab makes one call after another, so only its decisions further up in the same function count.
        """
        origin, start = self._origin, self._state.start_of(self._origin)
        own = self._decided(origin.ident, 0, origin.time)
        last = [decision for decision in own if decision.time >= own[-1].time - MAX_TRANSITION_TIME]
        if start is not None:
            return last or self._decided(start.ident, start.time - MAX_TRANSITION_TIME, start.time)
        places = {line.function: line.number for line in origin.stack}
        return last if any(decision.line.number < places.get(decision.line.function, 0) for decision in last) else []

    @functools.cached_property
    def changes(self) -> dict[Variable, list[Change]]:
        """The changes on the server during the stall, without those of timers.

        A service's own fields come before those of its Raft. Then the fields that most conditions test come first,
        because they decide most: for a Raft, the term and the role.
        """
        state = self._state
        changes = defaultdict(list)
        for change in state.recording.changes[state.position_at(self.begin) : state.position_at(self.end)]:
            is_own = change.owner.server == self._server and not change.owner.is_client
            if is_own and not change.is_initial and type(change.new) is not float:
                changes[change.variable].append(change)
        piece = state.source.piece_of(self.line)

        def rank(variable: Variable) -> tuple[bool, int]:
            line = changes[variable][0].origin.line
            return line is None or not piece.has_file(line.file), -self._tests[variable[0]]

        return {variable: changes[variable] for variable in sorted(changes, key=rank)}

    @functools.cached_property
    def outdated(self) -> list[Variable]:
        """The changed fields that the thread had read before, and did not test afterwards."""
        if not self._before or not self.changes:
            return []
        code = self._state.code
        used = {variable[0] for decision in self._before for variable in code.variables_read(decision.line)}
        used |= {variable[0] for line in self._origin.stack for variable in code.variables_read_up_to(line)}
        used -= {variable[0] for decision in self._checks() for variable in code.variables_read(decision.line)}
        return [variable for variable in self.changes if variable[0] in used]

    def _checks(self) -> list[Decision]:
        """Return the decisions with which the thread may have checked again after its stall.

        A helper's decision does not count if the thread has changed a field before it: that check comes too late.
        """
        thread, changes = self._origin.ident, self._state.recording.changes
        functions = {line.function for line in self._origin.stack}
        begin = self._state.position_at(self.begin)
        checks = []
        for decision in self._decided(thread, self.end, self.end + MAX_TRANSITION_TIME):
            origins = (change.origin for change in changes[begin : decision.changes])
            has_acted = any(origin.ident == thread and origin.time > self.begin for origin in origins)
            if decision.line.function in functions or not has_acted:
                checks.append(decision)
        return checks

    def as_finding(self) -> Finding:
        """Describe a stall that has `outdated` fields."""
        line, state = self.line, self._state
        shown = [self.changes[variable] for variable in self.outdated[:MAX_FIELDS]]
        thread = "a thread" if self._server is None else f"a thread of server {self._server}"
        waited = f"waited {self.end - self.begin:.2f} s"
        changed = joined(map(_describe, shown))
        observation = f"{thread} {waited} before {line}, as a real thread can, and meanwhile {changed}"
        facts = [Fact(self.begin, self._before[-1].owner, f"{waited} here", self._origin.stack, heading="stall")]
        tests = [decision for decision in self._before if self._reads(decision, shown[0][0])]
        facts += [*map(state.decided, tests[-1:]), *(state.fact(changes[0]) for changes in shown)]
        return Finding(
            observation,
            _question(state.source.statement(line)),
            quoted=line,
            facts=facts,
            servers=[] if self._server is None else [self._server],
            times=[self.begin, self.end],
        )

    def _reads(self, decision: Decision, change: Change) -> bool:
        return any(variable[0] == change.field for variable in self._state.code.variables_read(decision.line))


def _question(statement: ast.stmt | None) -> str:
    """A thread can check again after it has taken a lock, but not within a put, a save or a Call."""
    nodes = (node for head in (head_of(statement) if statement else ()) for node in ast.walk(head))
    called = (name_of(node.func) for node in nodes if isinstance(node, ast.Call))
    passes_on = any(name.startswith(("put", "Save", "Call")) for name in called)
    return "can another thread get ahead of it?" if passes_on else "does it check again?"


def _describe(changes: Sequence[Change]) -> str:
    """Say how a field has changed, as in "`term` went from 3 to 4"."""
    first = changes[0]
    last = [change for change in changes if change.path == first.path][-1]
    name = f"`{path_text(first.path)}`"
    if first.start is not None or last.start is not None or ABSENT in (first.old, last.new) or first.old == last.new:
        return f"{name} changed"
    return f"{name} went from {value_text(first.old, 24)} to {value_text(last.new, 24)}"
