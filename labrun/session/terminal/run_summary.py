"""The summary of a run: the paper's unchecked rules, the first warning, --inspect, and pytest's last line."""

from collections import Counter
from collections.abc import Iterator, Sequence

from labrun.record import Record
from labrun.report.sections import fit_failure, rows_of
lazy from labrun.report.mistakes import Occurrence, by_mistake

MAX_LINES = 8  # about rules that were not checked
MAX_CODE = 14  # rows for the code of one finding
INSPECTION_TITLE = "lab: wrong steps and warnings"


def unchecked_lines(records: Sequence[Record]) -> list[str]:
    """Give each unchecked subject one line, with its first reason. A failed trial has these in its own report."""
    passed = [record for record in records if record.passed]
    noun = "tests" if len({record.test for record in passed}) == len(passed) else "trials"
    first_reasons: dict[str, str] = {}  # by subject
    counts: Counter[str] = Counter()
    for record in passed:
        reasons = {reason.partition(", because ")[0]: reason for reason in reversed(record.unchecked)}
        first_reasons = reasons | first_reasons
        counts.update(reversed(reasons))
    lines = []
    for subject, count in counts.most_common(MAX_LINES):
        share = f" (in {count} of {len(passed)} passed {noun})" if count < len(passed) else ""
        lines.append(f"paper: {first_reasons[subject]}{share}")
    return lines


def counts_for_last_line(records: Sequence[Record]) -> dict[str, list[Record]]:
    """Return the trials that "passed" alone would misdescribe, by the words that follow their number."""
    with_broken_rule = []
    with_warning = []
    for record in records:
        if not record.passed:
            continue
        if record.broken:
            with_broken_rule.append(record)
        elif record.printed_warnings:
            with_warning.append(record)
    trials_by_label = {"broke a rule of the paper": with_broken_rule, "with a lab warning": with_warning}
    return {label: trials for label, trials in trials_by_label.items() if trials}


def first_warning(record: Record) -> list[str]:
    """Return the lines for the first warning of a trial, which later output has pushed off the screen."""
    warning = record.printed_findings[0]
    lines = [warning.as_warning, warning.advice, f"repeat with: {record.repeat}"]
    return [line for line in lines if line]


def inspection_lines(records: Sequence[Record], width: int) -> Iterator[str]:
    """Yield the lines below INSPECTION_TITLE: each mistake once, with its code and a command that shows it."""
    occurrences = (Occurrence(finding, record) for record in records for finding in record.findings)
    found = sorted((best for best, *_ in by_mistake(occurrences)), key=lambda best: best.level == "warning")
    if not found:
        has_warned = any(record.printed_warnings or record.warnings for record in records)
        yield "no wrong step; see the warnings above" if has_warned else "no wrong step and no warning"
    yield from dict.fromkeys(reason for record in records if not record.passed for reason in record.unchecked)
    for best in found:
        finding, record = best.finding, best.record
        yield finding.headline
        screen = fit_failure(record.about(finding).changed(repeat=""), "", width, MAX_CODE)
        yield from rows_of(screen.sections, width)
        yield f"  repeat with: {finding.repeat or record.repeat}"
