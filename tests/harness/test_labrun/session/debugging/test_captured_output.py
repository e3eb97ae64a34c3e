"""Tests of the times that a report adds to captured lines, and of the cut of long output."""

import pytest

from labrun.session.debugging.captured_output import MAX_OUTPUT, prepare_output
from labwatch import Journal


def prepared(lines, printed, moment=None):
    """`printed` has the journal's time, server and text of each line."""
    now = 0.0
    journal = Journal(lambda: now)
    for now, server, text in printed:  # noqa: B007 - the clock reads it
        journal.printed(server, text)
    ((_, text),) = prepare_output([("Captured stdout call", "\n".join(lines) + "\n")], journal, moment)
    return text.splitlines()


def test_lines_get_the_times_that_the_journal_still_has():
    printed = [(1.0, 2, "tick"), (1.5, 0, "to stderr"), (2.161, None, "tick")]
    assert prepared(["tick"] * 3, printed) == [
        "                      tick",
        "   1.000 s  server 2  tick",
        "   2.161 s            tick",
    ]


def test_line_matches_although_a_repetition_has_printed_another_address():
    assert prepared(["<Raft at 0x7f10>"], [(1.0, 2, "<Raft at 0x7fa8>")]) == ["   1.000 s  server 2  <Raft at 0x7f10>"]


def test_long_output_is_cut_around_the_moment_of_the_report():
    printed = [(n / 1000, 0, f"line {n}") for n in range(10_000)]
    rows = prepared([text for _, _, text in printed], printed, moment=3.0)
    assert "   3.000 s  server 0  line 3000" in rows
    assert "earlier lines; -s shows all prints" in rows[0]
    assert "later lines; -s shows all prints" in rows[-1]
    assert sum(map(len, rows[1:-1])) <= MAX_OUTPUT


@pytest.mark.parametrize(
    ("logged", "printed", "is_shown"),
    [
        ("INFO     root:my.py:7 elected", "INFO:root:elected", False),
        ("INFO     root:my.py:7 elected", "", True),
        ("INFO elected", "", True),
        ("elected my.py:7 ", "", True),
    ],
)
def test_log_is_left_out_only_if_the_solution_has_printed_it(logged, printed, is_shown):
    sections = [("Captured stderr call", printed), ("Captured log call", logged)]
    assert (("Captured log call", logged) in prepare_output(sections, None, None)) == is_shown
