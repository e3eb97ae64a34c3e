"""Find the code behind a Finding: the recorded facts that led to it, and the functions to look at.

The most telling facts and functions come first, because a report shows only a few.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from labwatch import journal as j
from labwatch.findings.busy_senders import busiest_senders
from labwatch.findings.contradiction import Contradiction, actions_in
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact, first_facts, own_facts
from labwatch.findings.finding import ORIGIN, SHARED_OBJECT, STALLED, Family, Finding, Link
from labwatch.findings.handlers import changes_in_handler
from labwatch.findings.state_index import StateIndex, concerns, is_constant
from labwatch.source import Line
from labwatch.source.lines import distinct
from labwatch.state.recording import Change, Decision


def locate(finding: Finding, trial: AnyModel) -> Iterator[Fact]:
    """Yield the facts behind a finding; none without a recording."""
    return own_facts(_all_facts(finding, trial), trial.evidence.references)


def facts_of_report(findings: Sequence[Finding], trial: AnyModel) -> list[Fact]:
    """Return the facts for the report of a failure, the most telling one first."""
    linked = [finding for finding in findings if finding.link is not Link.NONE]
    # These come first, because the facts of an exception or of the first cause would fill the list.
    first = [fact for finding in linked for fact in finding.facts if fact.heading or fact.time == math.inf]
    first += [fact for finding in linked if finding.kind in (ORIGIN, STALLED, SHARED_OBJECT) for fact in finding.facts]
    return first_facts(itertools.chain(first, *(locate(finding, trial) for finding in linked)))


def _all_facts(finding: Finding, trial: AnyModel) -> Iterator[Fact]:
    state = trial.state
    if state is None:
        return
    if finding.facts:  # its detector has read the recording itself
        yield from finding.facts
        return
    if finding.recorded:
        yield from _describe_wrong_step(finding, state)
        return

    requests = [event for event in finding.events if isinstance(event, j.Sent)]
    is_about_traffic = len(requests) == len(finding.events) and not finding.variables
    if is_about_traffic:
        yield from busiest_senders(state, requests)
    elif actions := actions_in(finding, state):
        yield from Contradiction(finding, actions, trial, state).facts()


def _describe_wrong_step(finding: Finding, state: StateIndex[Any]) -> Iterator[Fact]:
    """Yield the step that has broken an invariant, with its reason, and then the context that the invariant gives."""
    step = finding.recorded[0]
    for item in finding.recorded:
        match item:
            case Change() if item is step and not item.is_initial:
                yield from state.with_reason(item, item.time)
            case Change():
                yield state.fact(item)
            case Decision():
                yield state.decided(item)
            case j.Saved():
                yield from state.save(item, "saved here, and not again before the wrong step")
            case Fact():
                yield item


# --- the name of a mistake, by which failures are grouped ---


def main_finding(findings: Sequence[Finding]) -> Finding | None:
    """Return the first finding that explains the failure, or else a stall."""
    for finding in findings:
        if finding.link is not Link.NONE and finding.family not in (Family.CONTEXT, Family.HINT):
            return finding
    return next((finding for finding in findings if finding.kind == STALLED), None)


def most_telling_line(finding: Finding, trial: AnyModel) -> Line | None:
    """Return a finding's own line, or else a line of its first function, or else the line of its first fact."""
    if finding.blamed or finding.quoted:
        return finding.blamed or finding.quoted
    functions = functions_of(finding, trial)
    if functions:
        return functions[0]
    for fact in locate(finding, trial):
        if fact.stack:
            return fact.stack[0]
    return None


# --- the functions that a cause names ---


def functions_of(finding: Finding, trial: AnyModel) -> list[Line]:
    """Return a line in each function to look at: the finding's own places, or else those that its events lead to."""
    if not finding.places:
        lines = [*_builders_of_request(finding, trial), *_handlers_in(finding, trial), *_last_writers(finding, trial)]
        return _in_functions_that_ran(lines, trial)
    if finding.family is Family.STAGE:  # the mistake may be that the stage's code has never run
        return distinct(finding.places)
    return _in_functions_that_ran(finding.places, trial)


def _in_functions_that_ran(lines: Iterable[Line | None], trial: AnyModel) -> list[Line]:
    """Leave out the lines of functions that have never run. Only a recording tells which these are."""
    if trial.state is None:
        return distinct(lines)
    source = trial.evidence.source
    return [line for line in distinct(lines) if source.function_has_run(line) or not source.functions_at(line)]


def _builders_of_request(finding: Finding, trial: AnyModel) -> list[Line]:
    """If a line has computed a finding's wrong request, return that line and the functions that it has called.

    Screen: source-of-a-message.
    """
    if not finding.events or not isinstance(finding.events[-1], j.Sent):
        return []
    first_fact = next(locate(finding, trial), None)
    if first_fact is None or not first_fact.is_source:
        return []
    line = first_fact.stack[0]
    return [line, *trial.code.computing(line)]


def _handlers_in(finding: Finding, trial: AnyModel) -> Iterator[Line | None]:
    """Yield the handlers that begin or end in a finding's events, the last one first. Screen: raft-accepts_leader-2."""
    for event in reversed(finding.events):
        call = trial.calls.get(event.call) if isinstance(event, j.Began | j.Ended) else None
        if call:
            yield trial.source.head(call.sent.method_name)


def _last_writers(finding: Finding, trial: AnyModel) -> Iterator[Line]:
    """Yield the lines that gave a finding's main variable its values in its last and its first event, with callers.

    Screen: raft-is_majority.
    """
    state = trial.state
    if state is None or not finding.variables:
        return
    actions = actions_in(finding, state)
    if not actions:
        return
    field = trial.field(finding.variables[0])
    first, last = actions[0], actions[-1]

    if first.handled and first.handled is last.handled:
        # The finding is about one handler. If that handler has skipped the field, an earlier writer is not to blame.
        changes = changes_in_handler(state, first.handled)
        if not any(concerns(change, field) for change in changes):
            return

    for action in (last, first):
        if action.owner.server != last.owner.server:
            continue  # the last action's server has done wrong, so another server's field explains nothing
        for change in state.last_changes(action.owner, [field], action.time):
            if not is_constant(change):
                yield from change.origin.stack[:2]
