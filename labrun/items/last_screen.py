"""The end of a run's output: the first failure, shortened so that it fits into the terminal.

The repeat command has priority, then the beginnings of the message and of the likely causes, the facts, the rest of the
causes, and the rest of the message. A fact is whole or absent. pytest's full report above has all of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from labrun.items.wrapping import wrap
from labrun.record import Record

MIN_MESSAGE = 3  # rows that a long message gets before the likely causes get any
MIN_CAUSES = 4  # rows, with their title, that the likely causes get if as many remain for the facts
FACT_INDENT = "  "  # continuations have it twice
OMITTED = "..."


class LastScreen(NamedTuple):
    """The lines of a failure. A title takes one more row above the message, the causes and the repeat command."""

    message: list[str]
    facts: list[str]
    causes: list[str]
    has_all_causes: bool


def fit_failure(record: Record, text: str, width: int, height: int) -> LastScreen:
    """Fit a failure into `height` rows of `width` characters. `text` is its whole message."""
    room = height - 2 - count_rows([record.repeat], width)
    message = [row for row in wrap(text, width) if row.strip()]
    if len(message) > MIN_MESSAGE:  # the lab's own sentence may have line breaks, as in "wanted:\nx\n, got\ny"
        first, rest = text[: len(record.message)], text[len(record.message) :]
        message = [row for row in wrap(first.replace("\n", " ") + rest, width) if row.strip()]
    news = [text for cause in record.causes if (text := _without_message(cause, record))]
    all_causes = wrap("\n".join(news), width) if news else []
    for_facts = room - min(len(message), MIN_MESSAGE)
    if all_causes and for_facts >= 2 * MIN_CAUSES:
        for_facts -= min(1 + count_rows(all_causes, width), MIN_CAUSES)
    facts = _fit_facts(record, width, for_facts)
    room -= count_rows(facts, width)
    causes = first_rows(all_causes, width, room - 1 - count_rows(message[:MIN_MESSAGE], width))
    room -= count_rows(causes, width) + bool(causes)
    return LastScreen(first_rows(message, width, room) or message[:1], facts, causes, causes == all_causes)


def _without_message(cause: str, record: Record) -> str:
    """Return a likely cause. If it repeats the broken rule that has failed the trial, return only its advice."""
    _, repeated, advice = cause.partition(record.message) if record.cause == "paper" else ("", "", "")
    return advice.lstrip(";: ") if repeated else cause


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


def _fit_facts(record: Record, width: int, room: int) -> list[str]:
    """Wrap the most telling facts that fit into `room` rows, and count the others."""
    wrapped = [wrap(FACT_INDENT + fact, width, FACT_INDENT * 2) for fact in record.facts]
    if sum(count_rows(rows, width) for rows in wrapped) <= room:
        return [row for rows in wrapped for row in rows]
    room -= 1  # for the count
    ranks = dict(enumerate(record.fact_ranks))  # records of earlier releases have none
    kept = []
    for n in sorted(range(len(wrapped)), key=lambda n: ranks.get(n, n)):
        if count_rows(wrapped[n], width) <= room:
            kept.append(n)
            room -= count_rows(wrapped[n], width)
    count = f"{FACT_INDENT}({len(wrapped) - len(kept)} of {len(wrapped)} facts are only in the full report)"
    return [*(row for n in sorted(kept) for row in wrapped[n]), count] if room >= 0 else []
