"""Tests of the small changes that the tools bench_reports and verdict_mutants make in a Python file."""

import pytest

from support.code_changes import add_probes, find_changes

pytestmark = pytest.mark.release

HANDLER = """
class Server:
    def __init__(self):
        self.term = 0

    def Vote(self, args, reply):
        '''Not a statement.'''
        with self.mu:
            last = self.last() + 1
            if args.Term > self.term and self.free:
                self.reset()
                self.votes += 1
"""


def test_changes_of_a_handler() -> None:
    assert [change.name for change in find_changes(HANDLER)] == [
        "Vote | last = self.last() + 1 | without + 1",
        "Vote | if args.Term > self.term and self.free | never",
        "Vote | if args.Term > self.term and self.free | always",
        "Vote | if args.Term > self.term and self.free | without args.Term > self.term",
        "Vote | if args.Term > self.term and self.free | without self.free",
        "Vote | if args.Term > self.term and self.free | args.Term > self.term: >=",
        "Vote | self.reset() | delete",
        "Vote | self.reset() | early",
        "Vote | self.votes += 1 | delete",
        "Vote | self.votes += 1 | twice",
    ]


def test_early_statement_is_added_inside_the_lock() -> None:
    (change,) = (change for change in find_changes(HANDLER) if change.kind == "early")
    assert "with self.mu: self.reset() last = " in " ".join(change.source.split())
    assert change.source.count("self.reset()") == 2
    assert change.line == 9  # the statement before which it runs, and not the one that was copied


def test_equal_statements_get_different_names() -> None:
    names = [change.name for change in find_changes("def f(a):\n    a.x()\n    a.y()\n    a.x()\n")]
    assert names == ["f | a.x() | delete", "f | a.y() | delete", "f | a.x() (2) | delete"]


def test_probes_report_the_lines_that_run() -> None:
    lines: set[int] = set()
    source = "def f(a):\n    if a == 1:\n        return 1\n    elif a == 2:\n        return 2\n    return 3\n"
    exec(add_probes(source, "probe") + "\nf(2)", {"probe": lines.add})
    assert lines == {2, 4, 5}
