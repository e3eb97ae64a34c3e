"""Prepare the output that pytest has captured in a trial for its report.

Each line gets the time of the trial and the server that has printed it, so that the student can match her prints with
the rest of the report. Long output is cut around the moment that the report is about.
"""

import re
from collections import defaultdict
from collections.abc import Sequence

from labrpc.harness.wording import counted
from labrun.record import without_numbers
from labrun.report.sections import Section
from labwatch import Journal
from labwatch.journal import Printed
from labwatch.wording import cut, shown

MAX_OUTPUT = 20_000  # characters in each section
SHARE_BEFORE = 0.7  # of them, for the lines before the moment of the report
MAX_COMPARED = 10  # lines of a log

CAPTURED = "Captured"  # begins pytest's title of each section
_LOG = "Captured log"
_STREAMS = ("Captured stdout call", "Captured stderr call")
_MARGIN = " " * 22  # the width of a line's time and server


def prepare_output(sections: Sequence[Section], journal: Journal | None, moment: float | None) -> list[Section]:
    """Return pytest's sections for a report that is about a `moment` of the trial, in seconds."""
    printed = [event for event in journal.events if type(event) is Printed] if journal else []
    prepared = []
    for title, text in _without_repeated_log(sections):
        if title in _STREAMS and printed:
            prepared.append((title, _with_times(text.splitlines(), printed, moment)))
        else:
            prepared.append((title, shorten_output(text)))
    return prepared


def without_shown_rows(sections: Sequence[Section], shown_before: Sequence[Section]) -> list[Section]:
    """Remove the rows that the terminal has shown when the trial ended.

    Rows remain only if the output was too long, and the report is about another moment than the failure.
    """
    shown_rows = {title: set(text.splitlines()) for title, text in shown_before}
    kept = []
    for title, text in sections:
        if title not in shown_rows:
            kept.append((title, text))
        elif rows := [row for row in text.splitlines() if row not in shown_rows[title]]:
            kept.append((f"{title}, further lines", "\n".join([*rows, ""])))
    return kept


def shorten_output(text: str) -> str:
    if len(text) <= MAX_OUTPUT:
        return text
    return f"{cut(text, MAX_OUTPUT).rstrip()}\n(the middle is left out; -s shows all prints)\n"


def _without_repeated_log(sections: Sequence[Section]) -> list[Section]:
    """Remove the log that pytest has captured if the solution also prints it, as `logging.basicConfig` does."""
    printed = "".join(text for title, text in sections if not title.startswith(_LOG))
    kept = []
    for title, text in sections:
        messages = re.findall(r"\.py:\d+ (.+)", text[:MAX_OUTPUT])[:MAX_COMPARED]  # none with most --log-formats
        is_printed = bool(messages) and all(message in printed for message in messages)
        if not (title.startswith(_LOG) and is_printed):
            kept.append((title, text))
    return kept


def _with_times(lines: Sequence[str], printed: Sequence[Printed], moment: float | None) -> str:
    events = _events_of(lines, printed)
    rows = []
    rows_before = 0  # the moment
    for line, event in zip(lines, events, strict=True):
        if event is None:
            rows.append(f"{_MARGIN}{line}")
            continue
        server = "" if event.server is None else f"server {event.server}"
        rows.append(f"{event.time:8.3f} s  {server:<9} {line}")
        if moment is not None and event.time <= moment:
            rows_before = len(rows)
    if moment is None or not any(events):
        return shorten_output("\n".join([*rows, ""]))
    return "\n".join([*_around(rows, rows_before), ""])


def _events_of(lines: Sequence[str], printed: Sequence[Printed]) -> list[Printed | None]:
    """Return the journal's event for each line, as far as there is one.

    The journal has the lines of both streams, and may have dropped the earliest ones. So match from the end. It may
    also come from a hidden repetition, in which the address of an object or a library's real time was different.
    """
    texts = [shown(line) for line in lines[-len(printed) :]]
    has_same_texts = {event.text for event in printed}.issuperset(texts)
    key = str if has_same_texts else without_numbers
    by_text: dict[str, list[Printed]] = defaultdict(list)
    for event in printed:
        by_text[key(event.text)].append(event)

    events: list[Printed | None] = [None] * len(lines)
    for distance, text in enumerate(reversed(texts), 1):
        if candidates := by_text[key(text)]:
            events[-distance] = candidates.pop()
    return events


def _around(rows: Sequence[str], middle: int) -> list[str]:
    """Return as many rows as fit, on both sides of a position."""
    rows = [cut(row, MAX_OUTPUT // 10) for row in rows]
    after = _as_many_as_fit(rows[middle:], int(MAX_OUTPUT * (1 - SHARE_BEFORE)))
    before = _as_many_as_fit(rows[:middle][::-1], MAX_OUTPUT - sum(map(len, after)))[::-1]
    after = _as_many_as_fit(rows[middle:], MAX_OUTPUT - sum(map(len, before)))  # with the room that is left

    kept = [*before, *after]
    if earlier := middle - len(before):
        kept.insert(0, f"({counted(earlier, 'earlier line')}; -s shows all prints)")
    if later := len(rows) - middle - len(after):
        kept.append(f"({counted(later, 'later line')}; -s shows all prints)")
    return kept


def _as_many_as_fit(rows: Sequence[str], room: int) -> list[str]:
    kept = []
    for row in rows:
        room -= len(row)
        if room < 0:
            break
        kept.append(row)
    return kept
