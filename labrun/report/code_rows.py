"""Write an excerpt as a compiler would, with the values below their lines.

233 | free = self.votedFor == args.CandidateId
234 | if free and upToDate:
    |    ^ false: free = False, votedFor = -1
235 |     reply.VoteGranted = True  # not run
"""

import re
import textwrap
from collections.abc import Collection, Iterator, Sequence
from functools import partial

import pytest

from labrun.installation.pytest_internals import highlight
from labrun.report.sentences import short_ids
from labrun.stored_finding import CallChain, Excerpt, Note, Statement

GUTTER = len("  233 | ")
MIN_WIDTH = 30  # characters beside the gutter
GAP = "  ... |"  # stands for statements that are left out
_GLUE = "\0"  # replaces a space at which no row may end
MAX_CALLS = 5  # rows of a chain
_ROW = re.compile(r"(?P<gutter> *(?P<number>\d*) \| )(?P<text>.*)")
_UNBREAKABLE = re.compile(r" (?== |-> |s\b)|(?<= =) |(?<=->) ")  # the spaces in "term = 3", "1 -> 2" and "1.5 s"


def excerpt_rows(excerpt: Excerpt, chosen: Collection[object], width: int) -> list[str]:
    """Return the rows for those statements and notes of an excerpt that are `chosen`."""
    shown = {place: statement for place, statement in enumerate(excerpt.statements) if statement in chosen}
    margin = min((_indentation(statement.lines[0]) for statement in shown.values()), default=0)
    room = max(width - GUTTER, MIN_WIDTH)
    rows: list[str] = []
    for place, statement in shown.items():
        follows_omission = statement.follows_gap or place - 1 not in shown
        if rows and follows_omission:
            rows.append(GAP)
        rows += _statement_rows(statement, [note for note in statement.notes if note in chosen], margin, room)
    return rows


def chain_rows(chain: CallChain, width: int, *, with_values: bool) -> list[str]:
    """Return a row for each call, with as much of its code as fits, and then the values in the innermost one."""
    calls = list(chain.calls)
    if len(calls) > MAX_CALLS:  # the first call names the thread, and the last ones have passed the value on
        calls[1 : 2 - MAX_CALLS] = [(f"({len(calls) - MAX_CALLS + 1} more calls)", "")]
    column = max(len(place) for place, _ in calls) + 2
    rows = []
    for place, code in calls:
        row = f"{place:{column}}{code}".rstrip()
        rows.append(row if len(row) <= width else f"{row[: max(width - 3, len(place))]}...")
    if chain.values and with_values:
        rows += _note_rows(chain.values, 2, width)
    return rows


def note_rows(note: str, width: int) -> list[str]:
    """Return the rows of a remark below some code."""
    return _wrap(f"note: {_with_unbreakable_spaces(note)}", width, 2)


def _indentation(line: str) -> int:
    return len(line) - len(line.lstrip())


def _statement_rows(statement: Statement, notes: Sequence[Note], margin: int, room: int) -> Iterator[str]:
    for position, line in enumerate(statement.lines):
        code = line[min(margin, _indentation(line)) :]
        mark = f"  # {statement.mark}" if statement.mark and position == 0 else ""
        first, *continued = _wrap(code, max(room - len(mark), MIN_WIDTH), _indentation(code) + 8)
        yield f"{statement.number + position:5} | {first}{mark}"
        yield from (f"      | {row}" for row in continued)
        column = _indentation(code) if position else statement.column - margin
        for note in notes:
            if note.row == position:
                yield from (f"      | {row}" for row in _note_rows(note.text, column, room))


def _note_rows(text: str, column: int, room: int) -> list[str]:
    return _wrap(f"{' ' * min(column, room // 2)}^ {_with_unbreakable_spaces(text)}", room, column + 2)


def _with_unbreakable_spaces(text: str) -> str:
    return _UNBREAKABLE.sub(_GLUE, short_ids(text))


def _wrap(text: str, room: int, indentation: int) -> list[str]:
    indent = " " * min(indentation, room // 2)
    rows = [text] if len(text) <= room else textwrap.wrap(text, room, subsequent_indent=indent, break_on_hyphens=False)
    return [row.replace(_GLUE, " ") for row in rows]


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
