"""Tests of labrpc.harness.wording."""

from random import Random

import pytest

from labrpc.harness import wording
from labwatch import wording as wording_of_reports

pytestmark = pytest.mark.quick


def test_shown_text_is_short_and_printable_whatever_it_contains():
    rng = Random(1)
    for _ in range(300):
        text, limit = "".join(rng.choices("ab \t\n\x1b\0\u202e\udc80é", k=rng.randrange(40))), rng.randrange(5, 40)
        lines, line = wording_of_reports.shown(text, limit), wording_of_reports.one_line(text, limit)
        assert max(len(lines), len(line)) <= limit
        assert lines.replace("\n", "").isprintable()
        assert line.isprintable()


def test_long_values_show_their_length():
    assert wording.short_repr("x" * 60) == repr("x" * 60)
    assert wording.short_repr("x" * 61) == repr(f"{'x' * 20}... of 61 characters")
    assert wording.short_end("a" + "x" * 60) == f"...{'x' * 60!r} of 61 characters"


def test_counts_and_lists_read_as_sentences():
    assert [wording.counted(n, "entry", "entries") for n in range(3)] == ["0 entries", "1 entry", "2 entries"]
    assert [wording.joined("abc"[:n], "or") for n in range(4)] == ["", "a", "a or b", "a, b or c"]
    assert [wording.named_servers(of) for of in ({2}, [2, 0, 1])] == ["server 2", "servers 0, 1 and 2"]
    assert [wording_of_reports.listed(["a\n", "b", "c"], most) for most in (2, 3)] == [
        "a\\n, b and 1 more",
        "a\\n, b, c",
    ]
    assert wording_of_reports.shown_seeds(range(10, -1, -1)) == "seeds 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, ..."
