"""The checklist: the outcomes of a hunt's items, with one line for each subject, or with -v for each scenario."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

import pytest

from labrpc.harness.wording import counted
from labrun.hunt.plan import hunts_of
from labrun.hunt.written import Written
from labrun.installation.labs import PARTS, lab_of_part
from labrun.record import Record
from labrun.report.mistakes import failure_in
from labrun.session.terminal.terminal_details import NOT_RUN, Coverage, details_of
from labrun.trial_id import TrialId

State = Literal["passed", "not reached", "with a warning", "FAILED", "not run"]
STATES: tuple[State, ...] = ("FAILED", "with a warning", "passed", "not reached", "not run")  # as a line lists them
SUBJECT_WIDTH = 26  # characters


class ChecklistLine(NamedTuple):
    text: str
    colour: str = ""  # as pytest's terminal writer names it


@dataclass(eq=False)
class _Entry:
    """One item. `written` is None for walks."""

    trial: TrialId
    written: Written | None
    state: State | None = None  # until it has ended
    coverage: Coverage = field(default_factory=Coverage)
    next_step: str = ""  # after a failure


class Checklist:
    """Follows the selected items of hunts, given with their node ids."""

    def __init__(self, trials: Iterable[tuple[str, TrialId]]) -> None:
        self._entries: dict[str, _Entry] = {}  # by node id
        self._subjects: dict[tuple[str, str, str], list[_Entry]] = {}  # by the hunted part, their own part and name
        for nodeid, trial in trials:
            written = hunts_of(lab_of_part(trial.part))[trial.part].written.get(trial.function)
            subject = (written.subject.part, written.subject.name) if written else (trial.part, "walks")
            self._entries[nodeid] = entry = _Entry(trial, written)
            self._subjects.setdefault((trial.part, *subject), []).append(entry)
        self._shown = 0  # the number of subjects that `new_lines` has returned
        self._titled_part = ""
        self._is_void = False  # whether the solution cannot run at all. The list then says nothing about it

    def add(self, report: pytest.TestReport) -> None:
        entry = self._entries.get(report.nodeid)
        is_passed_setup_or_teardown = report.when != "call" and report.passed
        if entry is None or is_passed_setup_or_teardown:
            return
        entry.coverage = details_of(report).coverage
        if report.skipped:
            entry.state = "not run" if NOT_RUN in str(report.longrepr) else "not reached"
        elif report.failed:
            entry.state = "FAILED"
            if hasattr(report, "lab"):
                self._add_failure(entry, report.lab)
        else:
            record = report.lab
            entry.state = "with a warning" if record.printed_findings or record.findings else "passed"

    def _add_failure(self, entry: _Entry, record: Record) -> None:
        """A scenario can fail for another reason than the rule in its name, which the solution may well obey."""
        self._is_void |= record.cause in ("import", "unsupported")
        proof = failure_in(record).proof
        if record.cause == "died":
            entry.next_step = "fix the exception"
        elif proof and proof.source in ("step", "rule"):
            entry.next_step = f'fix the mistake "{proof.name}"'
            self._list_under_rule(entry, proof.name)
        elif entry.written:
            entry.next_step = entry.written.title

    def _list_under_rule(self, entry: _Entry, rule: str) -> None:
        """Move a written scenario to the subject of a rule that it has broken, unless it is about that rule itself."""
        if entry.written is None or rule in entry.written.about:
            return
        of_part = [entries for key, entries in self._subjects.items() if key[0] == entry.trial.part]
        own = next(entries for entries in of_part if entry in entries)
        for entries in of_part:
            if any(other.written and rule in other.written.about for other in entries):
                own[own.index(entry)] = replace(entry, state="not reached")
                entries.append(entry)
                return

    @property
    def has_problem(self) -> bool:
        states = {entry.state for entry in self._entries.values()}
        return not (self._is_void or states.isdisjoint(["FAILED", "with a warning"]))

    def new_lines(self) -> Iterator[ChecklistLine]:
        """Yield the lines of the subjects that have ended since the last call, in the order of the list."""
        for key, entries in list(self._subjects.items())[self._shown :]:
            if key[0] != self._titled_part:
                self._titled_part = key[0]
                yield _title_of(key[0])
            if self._is_void or not all(entry.state for entry in entries):
                return
            self._shown += 1
            yield _line_of_subject(key, entries)

    def lines(self, *, is_verbose: bool) -> Iterator[ChecklistLine]:
        """Yield the whole list."""
        part = ""
        for key, entries in self._subjects.items():
            if key[0] != part:
                part = key[0]
                yield _title_of(part)
            yield _line_of_subject(key, entries)
            if is_verbose:
                for entry in entries:
                    yield from _lines_of_scenario(entry)

    def notes(self) -> Iterator[str]:
        """Yield sentences for the end of the output: what to do next, or what a pass has left out."""
        written = [entry for entry in self._entries.values() if entry.written and not self._is_void]
        passed = sum(entry.state in ("passed", "with a warning") for entry in written)
        first = next((entry for entry in written if entry.next_step), None)
        if first and len(written) > 1:
            yield f"{passed} of {len(written)} scenarios pass. Next: {first.next_step}"
        if self.has_problem:
            return
        if missed := sum(entry.state == "not reached" for entry in written):
            yield f"{counted(missed, 'scenario')} not reached: no mistake if the whole list passes. -v says why"
        if untried := sum(entry.coverage.cases - entry.coverage.tried for entry in written):
            yield f"the time was too short for {counted(untried, 'case')} of the sweeps; --hunt 1x runs them all"


def _title_of(part: str) -> ChecklistLine:
    return ChecklistLine(f"Hunt ({part}): {PARTS[part].subject} ...")


def _line_of_subject(key: tuple[str, str, str], entries: list[_Entry]) -> ChecklistLine:
    _, part, name = key
    states: Counter[State] = Counter(entry.state or "not run" for entry in entries)
    tried, cases = sum(entry.coverage.tried for entry in entries), sum(entry.coverage.cases for entry in entries)
    worst = next(state for state in STATES if states[state])
    if entries[0].written is None:  # the walks
        if worst == "passed":
            result = f"{tried} passed"
        elif worst == "not run" and not tried:
            result = worst
        else:
            result = f"one {worst}"
        return line_of(part, name, states, result)
    has_cases_left = tried < cases and worst != "not run"
    return line_of(
        part, name, states, count_states(states) + (f" ({tried} of {cases} cases)" if has_cases_left else "")
    )


def count_states(states: Counter[State]) -> str:
    if set(states) == {"not run"}:
        return "not run"
    return ", ".join(f"{states[state]} {state}" for state in STATES if states[state])


def line_of(part: str, subject: str, states: Counter[State], result: str) -> ChecklistLine:
    """Return the line of a subject, in the colour of its worst state."""
    worst = next(state for state in STATES if states[state])
    return ChecklistLine(f"  {part}  {subject:{SUBJECT_WIDTH}}{result}", _colour_of(worst))


def _lines_of_scenario(entry: _Entry) -> Iterator[ChecklistLine]:
    if entry.written is None:
        return
    state, coverage = entry.state or "not run", entry.coverage
    yield ChecklistLine(f"      {state}: {entry.written.name}", _colour_of(state))
    cases = f"; {coverage.tried} of {coverage.cases} cases" if coverage.cases > 1 else ""
    yield ChecklistLine(f"          {entry.written.source}{cases}")
    for situation in coverage.missed:
        yield ChecklistLine(f"          not reached: {situation}")


def _colour_of(state: State) -> str:
    return {"FAILED": "red", "with a warning": "yellow", "passed": "green"}.get(state, "")
