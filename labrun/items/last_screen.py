"""The end of a run's output: the first failure, shortened so that it fits into the terminal.

The beginning of the message, the first cause, the most telling fact and the repeat command are always there. The other
facts and causes follow as far as they fit, each whole or not at all, and then the rest of the message.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from labrun.items.failure_text import Section, explanation_of
from labrun.items.wrapping import wrap
from labrun.record import Record

MIN_MESSAGE = 2  # rows
OMITTED = "..."


class LastScreen(NamedTuple):
    message: list[str]  # rows
    sections: list[Section]
    omitted: list[Section]  # the causes and facts that do not fit


def fit_failure(record: Record, text: str, width: int, height: int) -> LastScreen:
    """Fit a failure and the title above it into `height` rows of `width` characters. `text` is its whole message."""
    message = [row for row in wrap(text, width) if row.strip()]
    if len(message) > MIN_MESSAGE:  # the lab's own sentence may have line breaks, as in "wanted:\nx\n, got\ny"
        first, rest = text[: len(record.message)], text[len(record.message) :]
        message = [row for row in wrap(first.replace("\n", " ") + rest, width) if row.strip()]
    least = count_rows(message[:MIN_MESSAGE], width)

    def room_beside(texts: Collection[str]) -> int:
        return height - 1 - count_rows(rows_of(_explanation_with(record, texts), width), width)

    ranks = dict(zip(record.facts, record.fact_ranks, strict=False))  # records of earlier releases have none
    facts = sorted(record.facts, key=lambda fact: ranks.get(fact, 0))
    code = dict(zip(record.facts, record.fact_code, strict=False))
    kept = {*record.causes[:1], record.code, *facts[:1], record.repeat}
    lines = [code.get(fact, "") for fact in facts]
    for more in (*lines[:1], *facts[1:3], *record.causes[1:], *facts[3:], *lines[1:]):
        if room_beside({*kept, more}) >= least:
            kept.add(more)
    omitted = {*record.causes, *facts} - kept
    return LastScreen(
        first_rows(message, width, max(room_beside(kept), count_rows(message[:1], width))),
        _explanation_with(record, kept),
        _explanation_with(record, omitted),
    )


def _explanation_with(record: Record, texts: Collection[str]) -> list[Section]:
    """Return the explanation with only these causes, facts, lines of code and commands."""
    of_facts = (code for fact, code in zip(record.facts, record.fact_code, strict=False) if fact in texts)
    shorter = record.changed(
        causes=tuple(cause for cause in record.causes if cause in texts),
        code=record.code if record.code in texts else "",
        facts=tuple(fact for fact in record.facts if fact in texts),
        fact_code=tuple(code if code in texts else "" for code in of_facts),
        repeat=record.repeat if record.repeat in texts else "",
    )
    return explanation_of(shorter)


def rows_of(sections: Sequence[Section], width: int) -> list[str]:
    return [row for title, text in sections for row in (f" {title} ".center(width, "-"), *wrap(text, width, "  "))]


def count_rows(lines: Sequence[str], width: int) -> int:
    """Count the rows that lines take in a terminal, which continues a long line in the next row."""
    return sum(max(1, -(-len(line) // width)) for line in lines)


def first_rows(lines: Sequence[str], width: int, room: int) -> list[str]:
    """Return the first lines that fit into `room` rows. If others follow, the last one ends in an ellipsis."""
    kept = list(lines)
    while kept and count_rows(kept, width) > room:
        kept.pop()
    if kept and len(kept) < len(lines):
        last = kept[-1]
        while len(f"{last} {OMITTED}") > width and last.strip():
            last = last.rpartition(" ")[0]
        kept[-1] = f"{last} {OMITTED}"
    return kept
