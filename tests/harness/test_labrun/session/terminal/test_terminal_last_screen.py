"""Tests of the end of a run's output: the first failure fits into one screen, and sentences wrap between words."""

import re
import sys
from pathlib import Path

import pytest

from conftest import Lab, needs_fork
from support.changes import INHERITED, changed
from support.course.unfinished_raft import without
from test_labrun.session.pseudo_terminal import run_in_terminal, visible
from tools.correct_rafts import plain_raft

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


@pytest.mark.release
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


@needs_fork
def test_terminal_shows_each_message_twice(lab: Lab) -> None:
    file = lab.solution(FAILING_TESTS, "test_failing.py")
    text = run_in_terminal(str(file), "--sim", "--seed=5", cwd=file.parent).text
    text = "\n".join(line for line in text.splitlines() if "raise LabFailure" not in line)
    assert (text.count("the first: word0"), text.count("the second")) == (2, 2)


def test_last_screen_has_the_failure_of_a_hunt(lab: Lab) -> None:
    raft = lab.solution(changed(INHERITED, methods="    def GetState(self):\n        return 1, True"))
    screen = visible(lab.run("-m", "2A", "--hunt", "20x", "-x", "--seed", "1", "--raft", raft.name).outlines)
    failure = r"first failure, elects_one_leader\[2A\] =+\n\w.*"
    assert re.search(rf"{failure}\npytest -m 2A --hunt 1x -k elects_one_leader --raft raft.py", screen, re.DOTALL)
    assert "import pytest" not in screen.partition("first failure")[2]


@pytest.mark.release
def test_no_last_screen_after_a_pass_or_without_tracebacks(lab: Lab) -> None:
    assert "first failure" not in lab.run_quick("--sim").stdout.str()
    assert "first failure" not in lab.run_quick("--sim", "--tb=no", source=FAILING_TESTS).stdout.str()


@pytest.mark.release
@needs_fork
def test_only_a_terminal_gets_wrapped_sentences(lab: Lab) -> None:
    options = ["--sim", "--seed", "5", "-k", "First", "--color=no", "--junitxml=junit.xml"]
    piped = lab.run_quick(*options, source=FAILING_TESTS)
    assert f"    the first: {WORDS}" in piped.outlines

    lines = run_in_terminal(*options).lines
    sentences = [line for line in lines if "word" in line and not line.startswith(("    raise ", "FAILED"))]
    assert max(map(len, sentences)) <= 80
    assert sum("word29" in line for line in sentences) == 2  # at once, and at the end
    assert lines.count("pytest -m 2A -k TestFirst2A --sim --seed 5") == 1
    assert (lab.pytester.path / "junit.xml").read_text().count(WORDS) >= 2


def last_screen(lab, edits, *options):
    raft = lab.solution(changed(without([]), edits))
    lines = lab.run("--raft", raft.name, "--seed=1", *options).outlines
    return visible(lines).partition("first failure")[2]


BRANCHES = {
    "if": ({"copies > len(self.peers) // 2": "copies > len(self.peers)"}, r"if copies > .*?\^ false.*copies = 3"),
    "for": ({"self.commitIndex + 1, len(self.log))": "self.commitIndex + 2, len(self.log))"}, r"for index in .*?\^ "),
    "while": (
        {"for message in messages:": "while len(messages) > 1:", "put(message)": "put(messages.pop(0))"},
        r"while len\(messages\) > 1:\n +\| +\^ false",
    ),
}


@pytest.mark.release
@pytest.mark.parametrize("keyword", BRANCHES)
def test_last_screen_has_the_branch_that_kept_something_from_happening(lab, keyword):
    edits, excerpt = BRANCHES[keyword]
    screen = last_screen(lab, edits, "--sim", "-m2B", "-kBasicAgree")
    assert re.search(rf"\d \| +{excerpt}", screen, re.DOTALL), screen


@pytest.mark.release
def test_failure_on_real_threads_is_told_by_the_run_that_its_command_repeats(lab):
    edits = {"self.votes > len": "self.votes > 2 * len"}
    real = last_screen(lab, edits, "-m2A", "-kInitial", "--report=out")
    seed = re.search(r"--sim --seed (\d+)", real)[1]
    virtual = last_screen(lab, edits, "-m2A", "-kInitial", "--sim", f"--seed={seed}")
    assert "virtual time fails in the same way" in real
    times = set(re.findall(r"\d\.\d{3} s", real))
    assert times
    assert times <= set(re.findall(r"\d\.\d{3} s", virtual))
    (log,) = lab.pytester.path.glob("out/logs/*.log")
    assert "^ false" in real
    assert "^ false" not in log.read_text()


@pytest.mark.release
def test_code_and_values_have_colours_in_a_terminal(lab):
    raft = lab.solution(changed(without([]), BRANCHES["if"][0]))
    output = lab.run("--raft", raft.name, "--sim", "--seed=1", "-m2B", "-kBasicAgree", "--color=yes").stdout.str()
    assert re.search(r"\d \| .*\x1b\[\d+mif\x1b", output)
    assert re.search(r"\| \x1b\[31m\x1b\[1m +\^ false", output)


def test_output_of_a_passed_test_ends_with_the_code_of_its_warning(lab):
    raft = lab.solution(Path(plain_raft.__file__).read_text().replace("HEARTBEAT = 0.1", "HEARTBEAT = 100"))
    lines = lab.run_as_given("-kTestInitialElection2A", f"--raft={raft.name}", "--sim", "--seed=1").outlines
    assert "HEARTBEAT: | ^ false" in " ".join(visible(lines).split())
