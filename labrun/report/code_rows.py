"""Write an excerpt as a compiler would, with the values below their lines.

233 | free = self.votedFor == args.CandidateId
234 | if free and upToDate:
    |    ^ false: free = False, votedFor = -1
235 |     reply.VoteGranted = True
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Collection, Iterator, Sequence
from functools import partial

import pytest

from labrun.installation.pytest_internals import highlight
from labrun.report.sentences import short_ids
from labrun.report.stored_finding import Excerpt, Note, Statement

GUTTER = len("  233 | ")
MIN_WIDTH = 30  # characters beside the gutter
GAP = "  ... |"  # stands for statements that are left out
_ROW = re.compile(r"(?P<gutter> *(?P<number>\d*) \| )(?P<text>.*)")
_UNBREAKABLE = re.compile(r" (?== |-> |s\b)|(?<= =) |(?<=->) ")  # the spaces in "term = 3", "1 -> 2" and "1.5 s"


def excerpt_rows(excerpt: Excerpt, chosen: Collection[object], width: int) -> list[str]:
    """Return the rows for those statements and notes of an excerpt that are `chosen`."""
    shown = {place: statement for place, statement in enumerate(excerpt.statements) if statement in chosen}
    margin = min((_indentation(statement.lines[0]) for statement in shown.values()), default=0)
    room = max(width - GUTTER, MIN_WIDTH)
    rows: list[str] = []
    for place, statement in shown.items():
        if rows and place - 1 not in shown:
            rows.append(GAP)
        rows += _statement_rows(statement, [note for note in statement.notes if note in chosen], margin, room)
    return rows


def _indentation(line: str) -> int:
    return len(line) - len(line.lstrip())


def _statement_rows(statement: Statement, notes: Sequence[Note], margin: int, room: int) -> Iterator[str]:
    for position, line in enumerate(statement.lines):
        code = line[min(margin, _indentation(line)) :]
        first, *continued = _wrap(code, room, _indentation(code) + 8)
        yield f"{statement.number + position:5} | {first}"
        yield from (f"      | {row}" for row in continued)
        column = _indentation(code) if position else statement.column - margin
        for note in notes:
            if note.row == position:
                yield from _note_rows(note, column, room)


def _note_rows(note: Note, column: int, room: int) -> Iterator[str]:
    text = _UNBREAKABLE.sub("\0", short_ids(note.text))
    for row in _wrap(f"{' ' * min(column, room // 2)}^ {text}", room, column + 2):
        yield "      | " + row.replace("\0", " ")


def _wrap(text: str, room: int, indentation: int) -> list[str]:
    indent = " " * min(indentation, room // 2)
    return textwrap.wrap(text, room, subsequent_indent=indent, break_on_hyphens=False) or [""]


def colour_code(text: str, config: pytest.Config) -> str:
    """Give the excerpts in a text the colours of pytest's tracebacks, if the terminal has colours."""
    as_code = partial(highlight, config)
    as_note = partial(config.get_terminal_writer().markup, red=True, bold=True)
    rows = []
    paint = None  # a row without a number or a caret continues the row above it
    for row in text.split("\n"):
        parts = _ROW.fullmatch(row)
        if parts is None:
            paint = None
        elif parts["number"]:
            paint = as_code
        elif parts["text"].lstrip().startswith("^ "):
            paint = as_note
        rows.append(parts["gutter"] + paint(parts["text"]) if parts and paint else row)
    return "\n".join(rows)
