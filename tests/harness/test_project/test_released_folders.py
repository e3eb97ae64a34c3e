"""Folders that the released versions wrote. They were written by running the release, and reduced to the files that matter.

For each release, `released/COMMIT.tar.xz` has a report, a handout and two gradings, in which ann's Raft is
styles/ticker.py and bob's Make returns 1. `released/COMMIT-course.tar.xz` has a course: its policy, its submissions, and two
gradings with isolated trials. Of each pair of gradings, one is finished, and the other was killed after a few of its
trials.

`released/e33de1a-rules.tar.xz` has a grading in which bob broke rules of the paper, and a handout with a policy.

`released/3e1d70c-own-tests.tar.xz` has a course with tests of its own, one of them a method, and its finished grading; a
report with a journal; and a student's folder with the caches of --check and of `--seed failed`.

`released/4856d3b.tar.xz` also has a finished grading of part 4A, a report of part 4B with a journal, and the caches of a
student's --check.

The archives from version 1.3 on also have a student's folder, with a report of failures. Some have caches, which
today's lab must ignore.

`released/51d5a3f0.tar.xz` also has a term on Canvas, in `canvas/`. After the first upload, the staff entered four grades
by hand. A second download then raised the lab's scores of Ben, Cy, Dan and Fay from 0 to 100:

    Ada    95 by hand; the lab's score is still 80
    Ben    50 by hand; the staff has kept this grade with `remove`
    Cy     40 by hand; the staff has answered with `accept`, and the class list still has the 40
    Dan    30 by hand; the question is open
    Eve    the loose file mail/105.py corrects her upload, which both downloads have
    Fay    the class list has the 0 of the first upload

`released/296c3b12.tar.xz` has the same term, in which the staff has answered with `keep` for Ada and Ben. It also has
further answers, in `answers/`. There the lab's score of each student is 80:

    Gus    95 by hand; a class list after `accept` still had the 95, so the question is open again
    Hal    the staff has kept a 90 and then an 85; the class list has gone back to 90, so the question is open
    Ivy    95 by hand; the last command was `accept`
    Jo     70 by hand; the staff has kept this grade
    Kit    in Jo's group; the class list has no grade

`released/0e554b85.tar.xz` has both terms. In `cleared/`, the same five students were uploaded, and the next class list had no
grades for Gus and Hal. The staff has answered with `keep` for Hal. `released/d24cef73.tar.xz` has the same three folders.

`released/adf01596.tar.xz` has them, too. In `extension/`, the policy states the deadline. Ann and Ben have submitted twelve
hours after it, and Ann has an extension.

`released/15d286b2.tar.xz` has all four. In `parts/`, Ada has passed 2A. The staff then graded a failing file of hers with a
further part, so the folder has a backup and an open question. `student/walk-report` has the journal of a walk.

`released/ec43f416.tar.xz` has a term for each platform in `terms/`, with two class lists and every kind of decision:

    Ada    late; on Gradescope, she has a partner        Gus    the staff has confirmed the graded file
    Ben    50 by hand, which the staff has kept          Hal    late, by the staff's decision
    Cy     40 by hand; the staff has accepted the score  Ivy    on time, by the staff's decision
    Dan    30 by hand; the question is open              Jo     removed
    Eve    a file from the mail replaces her upload      Kit    an accepted draft on Moodle; an extension on Gradescope
    Fay    the staff has chosen another of her files     Lu     the staff has assigned a file, or a partner's name, to her

Its `policies/` has a policy with every key and one with only `parts`, each with its grading; in the first, cy has led
without a majority. `handout-with-policy/` has the second policy, and the GitHub `template/` has `strict.toml`.

`released/odd-courses.tar.xz` has three courses that versions 1.0 to 1.1 (e33de1a) have graded, some of them wrongly:
COMMIT/canvas, COMMIT/moodle and COMMIT/plain. Each release got the class list and the groups if it had options for
them.

test_labgrade/migration tests the gradings in these archives.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labrun.record import from_line
from labwatch.picture import page
from support.fork_server import run_module
from support.paths import SOLUTIONS
from support.released import RELEASES, unpack

TESTS = ["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"]


@pytest.fixture(params=RELEASES)
def released(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    unpack(request.param, tmp_path)
    return tmp_path


def test_records_of_a_report_are_read(released: Path) -> None:
    report = json.loads((released / "report/results.json").read_text())
    assert len(report["trials"]) == 6
    if (released / "report/records.jsonl").exists():  # since version 1.1
        records = [from_line(line) for line in (released / "report/records.jsonl").read_bytes().splitlines()]
        assert [record.passed for record in records] == [True] * 6


@pytest.mark.parametrize(
    "released",
    [RELEASES[0], *(pytest.param(x, marks=pytest.mark.slow) for x in RELEASES[1:-1]), RELEASES[-1]],
    indirect=True,
)
def test_handout_is_updated(released: Path, pytester: pytest.Pytester) -> None:
    tree = released / "handout"
    shutil.copyfile(SOLUTIONS / "styles/ticker.py", tree / "raft/raft.py")
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", f"--rootdir={tree}", tree, "-m", "2A", "--sim"]
    if (tree / "labrun").exists():  # version 1.0 runs with its own plugin, and needs all its files
        (tree / "labsim").mkdir()
        (tree / "labsim/__init__.py").write_text("raise ImportError('this is an older one')")
        pytester.run(*command).assert_outcomes(passed=3)
        shutil.rmtree(tree / "labsim")
    assert main(["handout", str(tree), "--update"]) == 0
    assert not list(tree.rglob("*.new"))
    assert not (tree / "labgrade").exists()
    assert (tree / "README.md").exists()
    assert (tree / "raft/raft.py").read_text() == (SOLUTIONS / "styles/ticker.py").read_text()
    pytester.run(*command).assert_outcomes(passed=3, deselected=25)


@pytest.fixture
def of_e33de1a(tmp_path: Path) -> Path:
    unpack("e33de1a-rules", tmp_path)
    return tmp_path


@pytest.mark.release
def test_update_moves_the_rules_of_grading_from_the_readme_into_the_manifest(of_e33de1a: Path) -> None:
    tree = of_e33de1a / "handout"
    for _ in range(2):  # the second update reads the manifest
        assert main(["handout", str(tree), "--update"]) == 0
        assert "The tests of part 2A are graded" in (tree / "README.md").read_text()
        assert json.loads((tree / ".lab.json").read_text())["grading"]["tests"] == TESTS
    assert not (tree / "raft/delays.py").exists()  # so the student can use this name


@pytest.fixture
def of_3e1d70c(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    unpack("3e1d70c-own-tests", tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_record_finds_its_journal_and_the_journal_gives_a_picture(of_3e1d70c: Path) -> None:
    records = map(from_line, Path("report/records.jsonl").read_bytes().splitlines())
    failure = next(record for record in records if not record.passed)
    assert failure.journal == f"logs/{failure.file_name}.jsonl"
    assert "<title>TestMethod2A" in page(Path("report", failure.journal).read_text().splitlines())


@pytest.mark.parametrize(
    "released",
    RELEASES[6:],
    indirect=True,
)
def test_journal_of_an_exception_gives_a_picture(released: Path) -> None:
    report = released / "student/report"
    records = map(from_line, (report / "records.jsonl").read_bytes().splitlines())
    failure = next(record for record in records if not record.passed)
    assert f"<title>{failure.test}" in page((report / failure.journal).read_text().splitlines())


@pytest.mark.parametrize("released", ["15d286b2"], indirect=True)
def test_journal_of_a_walk_gives_a_picture(released: Path) -> None:
    report = released / "student/walk-report"
    failure = from_line((report / "records.jsonl").read_bytes())
    journal = (report / failure.journal).read_text().splitlines()
    assert json.loads(journal[0])["walk"]
    assert "<title>TestHunt3B" in page(journal)


@pytest.mark.parametrize("released", ["15d286b2"], indirect=True)
def test_cache_of_another_format_is_ignored(released: Path) -> None:
    """The cache has a failed scenario whose steps have other names today."""
    student = released / "student"
    shutil.copytree(student / "caches/hunt", student / ".pytest_cache")
    shutil.copyfile(SOLUTIONS / "styles/ticker.py", student / "myraft.py")
    assert list(student.glob(".pytest_cache/d/lab-failures/*.json"))
    done = run_module("pytest", "-m2A", "--raft=myraft.py", "--hunt=1x", cwd=student)
    assert done.returncode == 0, done.stdout
    assert "last hunt" not in done.stdout


of_4856d3b = pytest.mark.parametrize("released", ["4856d3b"], indirect=True)


@of_4856d3b
def test_update_keeps_lab_3_and_removes_only_our_unchanged_tests(released: Path) -> None:
    """Every handout of this release had the package of lab 3, so a student may have begun there."""
    tree = released / "handout"
    mine = ["kvraft/server.py", "tests/harness/test_wording.py", "tests/harness/test_raft/test_mine.py"]
    for name in mine:
        (tree / name).write_text("# mine")
    (tree / "tests/harness/test_labsim/__pycache__").mkdir()
    assert main(["handout", str(tree), "--update"]) == 0
    assert {(tree / name).read_text() for name in mine} == {"# mine"}
    assert (tree / "kvraft/config.py").exists()
    left = sorted(path.name for path in (tree / "tests/harness").rglob("*"))
    assert left == ["test_labgob.py", "test_labrpc.py", "test_mine.py", "test_raft", "test_wording.py"]


@of_4856d3b
def test_journal_with_several_groups_gives_a_picture(released: Path) -> None:
    failure = from_line((released / "lab4/report/records.jsonl").read_bytes())
    assert "<title>TestOwn" in page((released / "lab4/report" / failure.journal).read_text().splitlines())


@pytest.mark.slow
@pytest.mark.parametrize(("name", "paper"), [("template", "fail"), ("handout-with-policy", "warn")])
def test_updated_handout_keeps_its_policy(name: str, paper: str, tmp_path: Path) -> None:
    unpack("ec43f416", tmp_path, f"{name}/")
    tree = tmp_path / name
    shutil.copyfile(SOLUTIONS / "styles/ticker.py", tree / "raft/raft.py")
    assert main(["handout", str(tree), "--update"]) == 0
    assert json.loads((tree / ".lab.json").read_text())["grading"]["policy"]["paper"] == paper
    assert not (tree / "labrun/moved_modules.py").exists()
    if name == "template":
        environment = os.environ | {"PYTHONPATH": str(tree)}
        command = [sys.executable, ".github/grade.py"]
        done = subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True)
        assert done.stdout.endswith("30 of 30 points\n"), done.stderr
