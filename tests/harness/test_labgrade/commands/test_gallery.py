"""Tests of the gallery: each broken solution has a complete docstring, and is caught and explained as it says."""

import itertools
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal

import pytest

from conftest import REPOSITORY
from labgrade.__main__ import main
from labgrade.base.errors import GradingError
from labgrade.commands import gallery
from labgrade.commands.gallery import FOLDERS, Bug, _contradiction, _probability, bugs
from labrun.record import Record
from support.diagnosis import Raft, diagnose, diagnose_as_student, read, verdict
from support.paths import SOLUTIONS

SEEDS = 4  # a frequent bug must be caught as often as its rate promises for so many seeds
MAX_SEEDS_TO_EXPLAIN = 200
BAD_LUCK = 1e-6  # the probability with which a bug that has its rate may be caught too rarely
GALLERY = bugs()
# Too few trials of these show the cause.
RARELY_EXPLAINED = ("counts_stale_votes", "does_not_save_an_installed_snapshot", "former_leader_has_no_timer")


@pytest.mark.parametrize("bug", GALLERY, ids=lambda bug: bug.name)
def test_tests_named_in_gallery_docstrings_exist(bug: Bug) -> None:
    for test, _ in bug.caught_by:
        assert f"def {test}(" in (REPOSITORY / f"tests/test_{bug.part.lower()}.py").read_text()


def broken_solutions() -> Iterator[Any]:
    """Generate the solutions that a test catches, each with its entry in the gallery. Student mistakes have none."""
    entries = {bug.path.resolve(): bug for bug in GALLERY}
    for path in [*entries, *sorted((SOLUTIONS / "student_mistakes").glob("[!_]*.py"))]:
        if (solution := read(path)).tests:
            marks = pytest.mark.release if path.stem == "answers_whatever_is_at_the_index" else ()  # it is too slow
            yield pytest.param(solution, entries.get(path), id=path.stem, marks=marks)


def seeds_to_catch(bug: Bug, times: int) -> int:
    """Return a number of trials in which a bug with its docstring's rate is almost surely caught so many times."""
    return next(trials for trials in itertools.count(times) if _probability(range(times), trials, bug.rate) < BAD_LUCK)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("solution", "bug"), list(broken_solutions()))
def test_broken_solution_is_caught_and_explained_as_its_docstring_says(
    solution: Raft, bug: Bug | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(threading, "excepthook", lambda arguments: None)
    is_frequent = bug is not None and bug.rate >= 0.5 and bug.part.startswith("2")  # a trial of lab 3 takes long
    to_catch = int(bug.rate * SEEDS) if bug and is_frequent else int(bug is not None)
    to_explain = bool(solution.expected or solution.messages) and solution.path.stem not in RARELY_EXPLAINED
    max_seeds_to_catch = seeds_to_catch(bug, to_catch) if bug else 0
    for seed in itertools.count():
        assert to_catch <= 0 or seed < max_seeds_to_catch, f"caught too rarely in {seed} trials"
        assert not to_explain or seed < MAX_SEEDS_TO_EXPLAIN, "never explained"
        if to_explain:
            trial = diagnose_as_student(solution.path, solution.tests[0], seed)
        else:  # with the causes that real threads would get
            trial = diagnose(solution.path, solution.tests[0], seed, if_passed=False, recorded=False)
        assert verdict(solution, trial) != "wrong", (seed, trial)
        to_catch -= bool(bug and bug.is_caught(trial.message))
        to_explain &= verdict(solution, trial) != "correct"
        if to_catch <= 0 and not to_explain:
            return


GOOD = '''"""It is broken.

Why it is.

Part: 2B
Caught by: TestBackup2B: apply error
Rate: 40%
"""
'''


@pytest.mark.parametrize("source", ["import raft\n", '"""Only a title."""\n', "def (:\n", "\0"])
def test_file_without_gallery_docstring_is_rejected(tmp_path: Path, source: str) -> None:
    (tmp_path / "stray.py").write_text(source)
    with pytest.raises(GradingError, match=r"stray\.py: (its docstring has no line|not a valid Python file)"):
        bugs(tmp_path)


def test_gallery_rejects_two_bugs_with_the_same_name(tmp_path: Path) -> None:
    for folder in ("staff", "course"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "broken.py").write_text(GOOD)
    with pytest.raises(GradingError, match=r"course/broken\.py: the gallery has another broken\.py: rename yours"):
        bugs(tmp_path / "staff", tmp_path / "course")


def record(bug: Bug, trial: int, message: str) -> Record:
    test = bug.test or "TestBackup2B"
    nodeid = f"test_2b.py::{test}[trial{trial}]"
    outcome: Literal["passed", "failed"] = "failed" if message else "passed"
    return Record(nodeid=nodeid, test=test, trial=trial, seed=trial, mode="virtual", outcome=outcome, message=message)


@pytest.mark.parametrize(
    ("caught", "trials", "missed"),
    [(1, 4, False), (0, 4, False), (10, 60, True), (20, 60, False), (700, 2000, True), (800, 2000, False)],
)
def test_bug_counts_as_missed_only_if_failures_are_too_rare(caught: int, trials: int, missed: bool) -> None:
    bug = Bug("b", Path(), "2B", (("TestBackup2B", "apply error"),), 0.4)
    records = [record(bug, k, "apply error: x" if k < caught else "") for k in range(trials)]
    assert _contradiction(bug, {bug.test: records}).startswith("MISSED") is missed


@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["-m", "5A"], "-m '5A' selects none of the parts 2A, 2B, 2C, 2D, 3A, 3B"),
        (["-m", "2A or ("], "-m '2A or ('"),
        (
            ["-m", "not 2A", "--only", "needs_all_votes"],
            "there is no needs_all_votes in the gallery of part 2B and 2C and 2D",
        ),
        (
            ["--only", "needs_none"],
            "there is no needs_none in the gallery of part 2A and 2B and 2C and 2D and 3A and 3B",
        ),
    ],
)
def test_gallery_command_rejects_unknown_selections(
    capsys: pytest.CaptureFixture[str], arguments: list[str], complaint: str
) -> None:
    assert main(["gallery", *arguments]) == 2
    assert complaint in capsys.readouterr().err


@pytest.mark.release
def test_gallery_hunts_the_mistakes_of_later_labs(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["gallery", "--hunt", "--only", "repeats_changes", "--trials", "1"]) == 0
    assert capsys.readouterr().out.splitlines()[-1].split()[:5] == ["repeats_changes", "4A", "1", "of", "1"]


@pytest.mark.parametrize(("option", "first"), [([], 1), (["--seed=0"], 0), (["--seed=7"], 7)])
def test_hunts_begin_with_the_given_seed(option: list[str], first: int, monkeypatch: pytest.MonkeyPatch) -> None:
    hunted = []
    monkeypatch.setattr("labgrade.commands.gallery.hunt_gallery", lambda bugs, seeds, processes: hunted.extend(seeds))
    assert main(["gallery", "--hunt", "--trials=2", *option]) == 0
    assert hunted == [first, first + 1]


def test_gallery_files_are_not_executed(tmp_path: Path) -> None:
    (tmp_path / "broken.py").write_text(GOOD + "raise SystemExit\n")
    assert bugs(tmp_path) == [Bug("broken", tmp_path / "broken.py", "2B", (("TestBackup2B", "apply error"),), 0.4)]


@pytest.mark.parametrize(
    ("old", "new", "complaint"),
    [
        ("Part: 2B\n", "", "has no line 'Part: 2A'"),
        ("Part: 2B", "Part: 5A", "has no line 'Part: 2A'"),
        ("Caught by: TestBackup2B: apply error\n", "", "needs 'Caught by: TEST: MESSAGE', or 'Caught by: nothing'"),
        ("Caught by: TestBackup2B: apply error", "Caught by: nothing", "needs 'Rate: N%' if, and only if"),
        ("Rate: 40%", "", "needs 'Rate: N%' if, and only if"),
    ],
)
def test_incomplete_gallery_docstring_is_rejected(tmp_path: Path, old: str, new: str, complaint: str) -> None:
    (tmp_path / "broken.py").write_text(GOOD.replace(old, new))
    with pytest.raises(GradingError, match=complaint) as error:
        bugs(tmp_path)
    assert "broken.py" in str(error.value)


def test_gallery_command_rejects_a_docstring_that_names_no_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "mine.py").write_text(GOOD.replace("TestBackup2B", "TestBakcup2B"))
    monkeypatch.setattr(gallery, "FOLDERS", [tmp_path])
    assert main(["gallery", "-m", "2B", "--trials", "1"]) == 2
    assert "mine.py: there is no test TestBakcup2B among TestBasicAgree2B, Test" in capsys.readouterr().err


@pytest.mark.parametrize(("failed", "trials", "test"), [(4, 4, "TestBackup2B"), (1, 20, ""), (6, 20, "TestBackup2B")])
def test_unexpectedly_caught_bug_is_reported(failed: int, trials: int, test: str) -> None:
    bug = Bug("b", Path(), "2B", (), 0.0)
    records = [record(bug, k, "apply error" if k < failed else "") for k in range(trials)]
    contradiction = _contradiction(bug, {"TestBackup2B": records})
    assert contradiction.startswith(f"WRONG: 'Caught by: nothing', but {test}" if test else "") is True
    assert bool(contradiction) == bool(test)


def test_own_rafts_of_a_course_find_the_plain_raft_in_the_released_folder() -> None:
    folder = REPOSITORY / "tests/harness/staff/broken"
    assert folder in FOLDERS
    assert (folder / "_plain.py").read_text() == (SOLUTIONS / "broken/_plain.py").read_text()
