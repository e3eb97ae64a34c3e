"""Tests of the end of a run's output: the first failure fits into one screen, and sentences wrap between words."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys

import pytest

from conftest import Lab, needs_fork
from labrun.items.last_screen import count_rows, fit_failure, rows_of
from labrun.items.wrapping import wrap
from labrun.record import Record
from support.changes import INHERITED, changed

WORDS = " ".join(f"word{n}" for n in range(30))
FAILING_TESTS = f"""
import pytest
from raft.config import LabFailure

pytestmark = getattr(pytest.mark, "2A")

def TestFirst2A(make_config):
    with make_config(3) as cfg:
        raise LabFailure("the first: {WORDS}")

def TestSecond2A(make_config):
    with make_config(3) as cfg:
        raise LabFailure("the second")
"""


@pytest.fixture(autouse=True)
def _small_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")


def visible(lines: list[str]) -> str:
    """Return the lines that a terminal of 80 by 24 shows in full above its prompt."""
    first = next(n for n in range(len(lines)) if count_rows(lines[n:], 80) <= 23)
    return "\n".join(lines[first:])


def failure(**fields: object) -> Record:
    return Record(nodeid="", test="TestX2A", trial=0, seed=1, mode="virtual", outcome="failed").changed(**fields)


@pytest.mark.slow_except("-x -q")
@pytest.mark.parametrize(
    "options",
    [
        [],
        ["-x", "-q"],
        ["--picture"],
        ["--trials", "3"],
        ["--trials", "3", "-n", "2"],
    ],
    ids=" ".join,
)
def test_last_screen_has_the_first_failure(lab: Lab, options: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BROWSER", f'"{sys.executable}" -c pass %s')
    screen = visible(lab.run_quick("--sim", "--seed", "5", *options, source=FAILING_TESTS).outlines)
    end = screen.partition("= lab: first failure, TestFirst2A =")[2]
    assert f"the first: {WORDS}" in " ".join(end.split())
    assert "\npytest -m 2A -k TestFirst2A --sim --seed 5\n" in end
    assert "second" not in end


@pytest.mark.slow
def test_last_screen_has_the_failure_of_a_hunt(lab: Lab) -> None:
    raft = lab.solution(changed(INHERITED, methods="    def GetState(self):\n        return 1, True"))
    screen = visible(lab.run("-m", "2A", "--hunt", "20x", "--seed", "1", "--raft", raft.name).outlines)
    assert re.search(r"first failure, TestHunt2A =+\n\w.*\npytest -m 2A --hunt \d+x --raft raft.py", screen, re.DOTALL)
    assert "shrunk from" not in screen.partition("first failure")[2]


@pytest.mark.slow
def test_no_last_screen_after_a_pass_or_without_tracebacks(lab: Lab) -> None:
    assert "first failure" not in lab.run_quick("--sim").stdout.str()
    assert "first failure" not in lab.run_quick("--sim", "--tb=no", source=FAILING_TESTS).stdout.str()


@pytest.mark.slow
@needs_fork
def test_only_a_terminal_gets_wrapped_sentences(lab: Lab) -> None:
    options = ["--sim", "--seed", "5", "-k", "First", "--color=no", "--junitxml=junit.xml"]
    piped = lab.run_quick(*options, source=FAILING_TESTS)
    assert f"    the first: {WORDS}" in piped.outlines

    ours, theirs = os.openpty()
    with subprocess.Popen([sys.executable, "-m", "pytest", *options], stdout=theirs, stdin=subprocess.DEVNULL):
        os.close(theirs)
        output = b""
        with open(ours, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # Linux ends with an error
            while data := terminal.read(4096):
                output += data
    lines = output.decode().splitlines()
    sentences = [line for line in lines if "word" in line and not line.startswith(("    raise ", "FAILED"))]
    assert max(map(len, sentences)) <= 80
    assert sum("word29" in line for line in sentences) == 3  # at once, in the traceback, and at the end
    assert lines.count("pytest -m 2A -k TestFirst2A --sim --seed 5") == 1
    assert (lab.pytester.path / "junit.xml").read_text().count(WORDS) >= 2


@pytest.mark.parametrize(("fact_words", "kept"), [(3, [0, 1, 2, 3, 4, 5]), (15, [0, 2, 4, 5]), (60, [2])])
@pytest.mark.parametrize("message_lines", [1, 40])
def test_long_failure_keeps_its_most_telling_facts_whole(fact_words: int, kept: list[int], message_lines: int) -> None:
    facts = tuple(f"{n}.000 s {'change ' * fact_words}(raft.py:{n})" for n in range(6))
    repeat = f"pytest --raft {'folder/' * 12}raft.py"
    record = failure(facts=facts, fact_ranks=(3, 5, 0, 4, 1, 2), causes=(WORDS, WORDS * 3), repeat=repeat)
    screen = fit_failure(record, "\n".join([WORDS] * message_lines), 80, 20)
    assert count_rows(["title", *screen.message, *rows_of(screen.sections, 80)], 80) <= 20
    assert screen.message[0].startswith("word0 word1")
    assert [text for _, text in screen.sections] == [WORDS, "\n".join(facts[n] for n in kept), repeat]
    omitted = [line for _, text in screen.omitted for line in text.split("\n")]
    assert omitted == [WORDS * 3, *(facts[n] for n in range(6) if n not in kept)]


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


@pytest.mark.slow
def test_last_screen_has_the_line_and_its_values(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.log[self.currentTerm + 7], False")
    )
    result = lab.run("-m", "2A", "--sim", "--seed", "1", "--raft", "raft.py", "--trials", "2")
    end = visible(result.outlines).partition("first failure, TestInitialElection2A")[2]
    assert re.search(r"IndexError: .* \| return self\.log\[.*currentTerm =\s+\d", end, re.DOTALL)


def test_tall_terminal_shows_the_whole_failure_and_quotes_each_line_once() -> None:
    record = failure(
        causes=("a", "b"), code="raft.py:7 | x = 1", facts=("c", "d"), fact_code=("7 | x = 1", "9 | y = 2")
    )
    screen = fit_failure(record, WORDS, 80, 50)
    assert screen.sections == [("likely causes", "a\n    raft.py:7 | x = 1\nb"), ("facts", "c\nd\n    9 | y = 2")]
    assert not screen.omitted


def test_wrap_keeps_words_units_and_commands_whole() -> None:
    assert wrap("   1.500 s  an out-of-date vote at 2.401 s", 40) == [
        "   1.500 s  an out-of-date vote at",
        "             2.401 s",
    ]
    assert wrap("see /a/long/path/raft.py:7", 10) == ["see", "  /a/long/path/raft.py:7"]
    command = "    repeat with: pytest -m 2A --seed 1"
    assert wrap(command, 10) == [command]


def test_faulty_line_follows_its_cause_and_stays_on_a_tiny_screen() -> None:
    record = failure(causes=("the Raft makes the difference", "see my.py:3"), code="my.py:3 | x = 1")
    assert fit_failure(record, "it broke", 80, 24).sections[0][1].endswith("see my.py:3\n    my.py:3 | x = 1")
    assert record.code in fit_failure(record, "it broke", 80, 4).sections[0][1]
