"""The end of a run's output: the first failure, shortened so that it fits into the terminal.

The repeat command and the facts have priority, then the beginning of the message, the likely causes, and the rest of
the message. pytest's full report above has all of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from labrun.items.wrapping import wrap
from labrun.record import Record

MIN_MESSAGE = 3  # rows that a long message gets before the likely causes get any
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
    facts = _fit_facts(record.facts, width, room - min(len(message), MIN_MESSAGE - 1))
    room -= count_rows(facts, width)
    news = [cause for cause in record.causes if not (record.cause == "paper" and cause.endswith(record.message))]
    all_causes = wrap("\n".join(news), width) if news else []
    causes = first_rows(all_causes, width, room - 1 - count_rows(message[:MIN_MESSAGE], width))
    room -= count_rows(causes, width) + bool(causes)
    return LastScreen(first_rows(message, width, room) or message[:1], facts, causes, causes == all_causes)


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


def _fit_facts(facts: Sequence[str], width: int, room: int) -> list[str]:
    """Wrap the facts. Until they fit, remove words from the middle of the longest: a fact ends with its line."""
    words = [fact.split(" ") for fact in facts]
    while True:
        wrapped = [wrap(FACT_INDENT + " ".join(fact), width, FACT_INDENT * 2) for fact in words]
        rows = [row for fact in wrapped for row in fact]
        longest = max(zip(wrapped, words, strict=True), key=lambda pair: count_rows(pair[0], width), default=None)
        if longest is None or count_rows(rows, width) <= room or len(longest[0]) == 1 or len(longest[1]) <= 3:
            return rows
        fact = longest[1]
        if OMITTED in fact:
            fact.remove(OMITTED)
        fact[len(fact) // 2] = OMITTED
