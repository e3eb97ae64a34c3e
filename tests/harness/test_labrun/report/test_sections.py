"""A report fits into its rows, and keeps its message and its cause whole."""

from dataclasses import replace

import pytest

from labrpc.harness import LabFailure
from labrun.record import Record, converted
from labrun.report.sections import fit_failure, rows_of
from labrun.report.sentences import count_rows, wrap
from labrun.stored_finding import NO_FAILURE, CallChain, Excerpt, Note, ShownCode, Statement, StoredFinding

pytestmark = pytest.mark.quick

WORDS = " ".join(f"word{n}" for n in range(30))


def failure(**fields: object) -> Record:
    return converted(Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="failed", **fields))


@pytest.mark.parametrize("fact_words", [3, 15, 60])
def test_long_failure_keeps_its_most_telling_facts_whole(fact_words: int) -> None:
    facts = tuple(f"{n}.000 s {'change ' * fact_words}(raft.py:{n})" for n in range(6))
    repeat = f"pytest --raft {'folder/' * 12}raft.py"
    record = failure(facts=facts, fact_ranks=(3, 5, 0, 4, 1, 2), causes=(WORDS, WORDS * 6), repeat=repeat)
    screen = fit_failure(record, WORDS, 80, 19)
    assert count_rows(["title", *screen.message, *rows_of(screen.sections, 80)], 80) <= 19
    assert screen.message[0].startswith("word0 word1")
    causes, kept, command = (text.split("\n") for _, text in screen.sections)
    by_rank = [facts[n] for n in (2, 4, 5, 0, 3, 1)]
    assert (causes[0], kept, command) == (WORDS, sorted(by_rank[: len(kept)]), [repeat])
    omitted = [line for _, text in screen.omitted for line in text.split("\n")]
    assert sorted([*causes, *kept, *omitted]) == sorted([*record.causes, *facts])


def test_tiny_terminal_keeps_the_whole_message_and_cause() -> None:
    record = failure(facts=("filler", "the line"), fact_ranks=(1, 0), causes=(WORDS,))
    screen = fit_failure(record, f"{WORDS}\na thread", 80, 3)
    assert (" ".join(screen.message).split(), screen.sections) == (WORDS.split(), [("likely causes", WORDS)])


@pytest.mark.parametrize(("brief", "shown"), [("", []), ("see f (raft.py:7)", ["see f (raft.py:7)"])])
def test_broken_rule_is_not_repeated_as_a_likely_cause(brief: str, shown: list[str]) -> None:
    other = StoredFinding("", "suspected", "", "other", found_by="diagnosis")
    record = failure(message="two votes").with_findings([replace(other, text="two votes, in full", brief=brief), other])
    assert fit_failure(record, record.message, 80, 20).sections == [("likely causes", "\n".join([*shown, "other"]))]


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        ("get wrong value, wanted:\nx 0\n, got\n\n", "get wrong value, wanted: x 0, got ''"),
        ("Get(1): expected:\n15\nreceived:\n", "Get(1): expected: 15 received: ''"),
        (f"'{'x' * 500}' is wrong: write y", f"'{'x' * 24} ... {'x' * 24}' is wrong: write y"),
        ("died in /a/long/path/raft.py:7", "died in raft.py:7"),
    ],
)
def test_message_loses_only_the_middle_of_long_values(message, shown):
    whole = str(LabFailure(message, "the test failed at 0.04 s"))
    assert fit_failure(failure(message=message), whole, 80, 20).message == [shown]


def test_long_ids_are_shortened_and_seeds_are_not():
    record = failure(causes=("Clerk=4611686018427387904 with seed 2072078425",))
    assert fit_failure(record, "", 80, 20).sections == [("likely causes", "Clerk=46..7904 with seed 2072078425")]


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
        (7, CONDITION),
        (9, ["    7 | free = vote is None", "  ... |", *CONDITION]),
        (10, ["    7 | free = vote is None", "  ... |", *CONDITION, "   10 |     grant()"]),
    ],
)
def test_excerpt_grows_from_its_main_line(height, rows):
    statements = (
        Statement(7, ("    free = vote is None",), 2),
        Statement(8, ("    x = " + "1 + " * 30,), 4),
        Statement(9, ("    if free:",), 0, column=7, notes=(Note("false: free = False"),)),
        Statement(10, ("        grant()",), 3),
    )
    record = failure(causes=("a cause",), shown_code=ShownCode((Excerpt("my.py:9 in vote", statements),)))
    sections = fit_failure(record, "it broke", 80, height).sections
    assert sections == [("likely causes", "a cause"), ("my.py:9 in vote", "\n".join(rows))]


@pytest.mark.parametrize(
    ("text", "height", "causes", "titles"),
    [
        ("a cause; see send (my.py:20)", 6, "a cause", ["my.py:9 in vote"]),
        ("a cause; see send (my.py:20)", 7, "a cause\nsee also send (my.py:21)", ["my.py:9 in vote"]),
        ("a cause; see send (my.py:20)", 8, "a cause", ["my.py:9 in vote", "my.py:21 in send"]),
        ("a cause; see resend (my.py:30)", 7, "a cause\nsee also send (my.py:21)", ["my.py:9 in vote"]),
    ],
    ids=["no room", "room for its name", "room for its code", "another function"],
)
def test_function_of_a_cause_is_named_if_its_excerpt_does_not_fit(text, height, causes, titles):
    excerpts = (
        Excerpt("my.py:9 in vote", (Statement(9, ("grant()",)),), "my.py:9", "vote"),
        Excerpt("my.py:21 in send", (Statement(21, ("call()",)),), "my.py:21", "send"),
    )
    cause = StoredFinding("", "suspected", "", text, found_by="diagnosis", brief="a cause")
    record = failure().with_findings([replace(NO_FAILURE, shown_code=ShownCode(excerpts)), cause])
    sections = dict(fit_failure(record, "it broke", 80, height).sections)
    assert sections.pop("likely causes") == causes
    assert list(sections) == titles


def test_later_excerpt_does_not_take_the_place_of_the_first_one():
    excerpts = (
        Excerpt("my.py:21 in send", (Statement(21, ("call(", "    args", ")")),), "my.py:21", "send"),
        Excerpt("my.py:9 in vote", (Statement(9, ("grant()",)),), "my.py:9", "vote"),
        Excerpt("my.py:40 in shortened_since_the_trial", ()),
    )
    cause = StoredFinding("", "suspected", "", "a cause; see send (my.py:20)", found_by="diagnosis", brief="a cause")
    record = failure().with_findings([replace(NO_FAILURE, shown_code=ShownCode(excerpts)), cause])
    sections = fit_failure(record, "it broke", 80, 6).sections
    assert sections == [("likely causes", "a cause\nsee also send (my.py:21) and vote (my.py:9)")]


def test_second_excerpt_is_dropped_before_the_first_one_is_cut():
    value = Statement(7, ("free = " + "vote is None and " * 8 + "True",), 1, is_lead=True)
    first = Excerpt("my.py:9 in vote", (value, Statement(9, ("if free:",), is_lead=True)), "my.py:9", "vote")
    second = Excerpt("my.py:21 in send", (Statement(21, ("call()",), is_lead=True),), "my.py:21", "send")
    record = failure(causes=("a cause",), shown_code=ShownCode((first, second)))
    stages = []
    for height in range(7, 13):
        shown = dict(fit_failure(record, "it broke", 80, height).sections)
        stages.append(("7 | free =" in shown[first.title], second.title in shown))
    assert list(dict.fromkeys(stages)) == [(False, False), (True, False), (True, True)]


def test_long_chain_of_calls_keeps_its_first_and_its_last_calls_with_one_row_each():
    calls = tuple((f"my.py:{n} in f{n}", f"f{n + 1}({'argument, ' * 9})") for n in range(1, 10))
    record = failure(shown_code=ShownCode(chain=CallChain("calls that led to the exception", calls, "x = 1")))
    [(_, text)] = fit_failure(record, "it broke", 80, 20).sections
    rows = text.split("\n")
    assert [row[:14].strip() for row in rows] == [
        "my.py:1 in f1", "(5 more calls)", "my.py:7 in f7", "my.py:8 in f8", "my.py:9 in f9", "^ x = 1",
    ]  # fmt: skip
    assert max(map(len, rows)) == 80
