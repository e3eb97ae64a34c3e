"""The paper's rules at the end of a run: the rules that were not checked, and counts for pytest's last line."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from labrun.record import Record

MAX_LINES = 8  # about rules that were not checked


def unchecked_lines(records: Sequence[Record]) -> list[str]:
    """Name each reason once. A failed trial has its reasons in its own report."""
    passed = [record for record in records if record.passed]
    noun = "tests" if len({record.test for record in passed}) == len(passed) else "trials"
    return [
        f"paper: {reason}" + f" (in {count} of {len(passed)} passed {noun})" * (count < len(passed))
        for reason, count in Counter(reason for record in passed for reason in record.unchecked).most_common(MAX_LINES)
    ]


def counts_for_last_line(records: Sequence[Record]) -> dict[str, list[Record]]:
    """Return the trials that "passed" alone would misdescribe, by the words that follow their number."""
    passed = [record for record in records if record.passed]
    kinds = {
        "broke a rule of the paper": [record for record in passed if record.broken],
        "with a lab warning": [record for record in passed if record.printed_warnings and not record.broken],
    }
    return {words: found for words, found in kinds.items() if found}
