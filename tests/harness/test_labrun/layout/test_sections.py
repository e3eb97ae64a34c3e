"""A report fits into its rows, and keeps its cause and its weightiest line."""

import pytest

from labrun.excerpt import Excerpt, Note, ShownCode, Statement
from labrun.layout.sections import fit_failure, rows_of
from labrun.layout.wrapping import count_rows, wrap
from labrun.record import Record

WORDS = " ".join(f"word{n}" for n in range(30))


def failure(**fields: object) -> Record:
    return Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="failed").changed(**fields)


@pytest.mark.parametrize("fact_words", [3, 15, 60])
@pytest.mark.parametrize("message_lines", [1, 40])
def test_long_failure_keeps_its_most_telling_facts_whole(fact_words: int, message_lines: int) -> None:
    facts = tuple(f"{n}.000 s {'change ' * fact_words}(raft.py:{n})" for n in range(6))
    repeat = f"pytest --raft {'folder/' * 12}raft.py"
    record = failure(facts=facts, fact_ranks=(3, 5, 0, 4, 1, 2), causes=(WORDS, WORDS * 3), repeat=repeat)
    screen = fit_failure(record, "\n".join([WORDS] * message_lines), 80, 20)
    assert count_rows(["title", *screen.message, *rows_of(screen.sections, 80)], 80) <= 20
    assert screen.message[0].startswith("word0 word1")
    causes, kept, command = (text.split("\n") for _, text in screen.sections)
    by_rank = [facts[n] for n in (2, 4, 5, 0, 3, 1)]
    assert (causes[0], kept, command) == (WORDS, sorted(by_rank[: len(kept)]), [repeat])
    omitted = [line for _, text in screen.omitted for line in text.split("\n")]
    assert sorted([*causes, *kept, *omitted]) == sorted([*record.causes, *facts])


def test_tiny_terminal_keeps_the_cause_and_the_most_telling_fact() -> None:
    record = failure(facts=("filler", "the line"), fact_ranks=(1, 0), causes=(WORDS,))
    assert fit_failure(record, WORDS, 80, 3).sections == [("likely causes", WORDS), ("facts", "the line")]


@pytest.mark.parametrize(("advice", "shown"), [("", []), ("; see f (raft.py:7)", ["see f (raft.py:7)"])])
def test_broken_rule_is_not_repeated_as_a_likely_cause(advice: str, shown: list[str]) -> None:
    record = failure(cause="paper", message="two votes", causes=(f"the paper forbids this: two votes{advice}", "other"))
    assert fit_failure(record, record.message, 80, 20).sections == [("likely causes", "\n".join([*shown, "other"]))]


def test_message_with_line_breaks_keeps_both_values() -> None:
    message = "get wrong value, wanted:\nx 0\n, got\nx 1\n"
    record = failure(message=message, facts=(WORDS,) * 6)
    assert fit_failure(record, f"{message}: at 5 s", 80, 20).message == [
        "get wrong value, wanted: x 0 , got x 1 : at 5 s"
    ]


def test_wrap_keeps_words_units_and_commands_whole() -> None:
    assert wrap("   1.500 s  an out-of-date vote at 2.401 s", 40) == [
        "   1.500 s  an out-of-date vote at",
        "             2.401 s",
    ]
    assert wrap("see /a/long/path/raft.py:7", 10) == ["see", "  /a/long/path/raft.py:7"]
    command = "    repeat with: pytest -m 2A --seed 1"
    assert wrap(command, 10) == [command]


CONDITION = ["    9 | if free:", "      |    ^ false: free = False"]


@pytest.mark.parametrize(
    ("height", "rows"),
    [
        (3, CONDITION),
        (9, ["    7 | free = vote is None", "  ... |", *CONDITION]),
        (10, ["    7 | free = vote is None", "  ... |", *CONDITION, "   10 |     grant()"]),
    ],
)
def test_excerpt_grows_from_its_weightiest_line(height, rows):
    statements = (
        Statement(7, ("    free = vote is None",), 0.9),
        Statement(8, ("    x = 1",), 0.0),
        Statement(9, ("    if free:",), 1.5, column=7, notes=(Note("false: free = False", 1.0),)),
        Statement(10, ("        grant()",), 0.5),
    )
    record = failure(causes=("a cause",), shown_code=ShownCode((Excerpt("my.py:9 in vote", statements),)))
    sections = fit_failure(record, "it broke", 80, height).sections
    assert sections == [("likely causes", "a cause"), ("my.py:9 in vote", "\n".join(rows))]
