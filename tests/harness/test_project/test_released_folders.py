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

`released/4c39d745.tar.xz` (version 2.0) has such terms, too, each with a second download. Ben, Cy and Dan have failed in
the first download, and have passed late in the second. Four students are new:

    Max    Canvas's name for his file has two readings; on Moodle, the staff has explained his status
    Ned    95 by hand; the lab's score is unchanged, so 2.0 has kept the grade without a question
    Oz     removed, and brought back
    Pia    an extension from the short class list `extensions.csv`, on Moodle and Gradescope

On Gradescope, Kit's partner is assigned to `nobody`. Each term also has a decision about a column. `policies/built-in` was
graded with `--policy 2A --trials 2 --seed 1`, and `policies/hunt` with `hunt.toml`. In both, cy fails a trial only for
leading without a majority. Dee passes all trials, and fails the hunt. Beside each of these five gradings,
`NAME-expected.json` has the scores of 2.0, also the withheld ones, and the decisions on its class page.
`handout-with-policy/` has the policy `2A`, `template/` has `hunt.toml`, and `student/report` has a picture.

`released/5f911ddb.tar.xz` (version 2.1) has the same folders. In each term, Pia's extension is a decision, the staff has taken
back an upload, and Ned's question is open. `hunt.toml` also has `harm_cost` and `test_trials`. `two-uploads/` has the term on
Canvas after its first download: the staff has corrected Eve's file after the first upload, and no class list has followed.

`released/odd-courses.tar.xz` has three courses that versions 1.0 to 1.1 (e33de1a) have graded, some of them wrongly:
COMMIT/canvas, COMMIT/moodle and COMMIT/plain. Each release got the class list and the groups if it had options for
them.

test_labgrade/migration tests the pairs of gradings, and all gradings that need a conversion.
"""

import csv
import json
import re
import shutil
import sys
import tomllib
from pathlib import Path
from typing import Any

import pytest

from labgrade.__main__ import main
from labgrade.commands import settings
from labrun.record import from_line
from labwatch.picture import page
from support.course.small_course import SmallCourse
from support.course.speedups.fixed_costs import low_fixed_costs as low_fixed_costs
from support.course.speedups.handouts import add_bytecode, run_workflow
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
    add_bytecode(tree)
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
@pytest.mark.parametrize(
    ("release", "name", "paper", "points"),
    [
        ("5f911ddb", "template", "safety", 40),
        ("5f911ddb", "handout-with-policy", "safety", 30),
        ("4c39d745", "template", "safety", 40),
        ("4c39d745", "handout-with-policy", "safety", 30),
        ("ec43f416", "template", "fail", 30),
        ("ec43f416", "handout-with-policy", "warn", 30),
    ],
)
def test_updated_handout_keeps_its_policy(release: str, name: str, paper: str, points: int, tmp_path: Path) -> None:
    unpack(release, tmp_path, f"{name}/")
    tree = tmp_path / name
    shutil.copyfile(SOLUTIONS / "styles/ticker.py", tree / "raft/raft.py")
    assert main(["handout", str(tree), "--update"]) == 0
    assert json.loads((tree / ".lab.json").read_text())["grading"]["policy"]["paper"] == paper
    assert not (tree / "labrun/moved_modules.py").exists()
    if name == "template":
        done = run_workflow(tree)
        assert done.stdout.endswith(f"{points} of {points} points\n"), done.stderr


PLATFORMS = ["canvas", "moodle", "gradescope"]


class StoredGrading:
    """A grading of version 2.0 or later, renamed to `out`, and the results that its release gave for it."""

    def __init__(self, course: SmallCourse, name: str) -> None:
        Path(name).rename("out")
        self.course = course
        self.expected = json.loads(Path(f"{name}-expected.json").read_text())
        self._tables = {file: read_table(file) for file in ("grades.csv", "scores.csv")}
        self._decisions = read_decisions()
        self._runs = list_runs()
        for output in "grades.csv", "scores.csv":
            Path("out", output).unlink(missing_ok=True)

    def check_unchanged(self) -> None:
        """Compare the folder with the one that its release left. Tables may have gained columns, and notes other words.

        Ned's grade, which 2.0 has kept without an answer, is a question now.
        """
        self.course.run("return", "out")
        for file, old_rows in self._tables.items():
            for old, new in zip(old_rows, read_table(file), strict=True):
                if "Ned" in old.get("names", "") and old["kept"]:
                    assert new["withheld"].startswith("the gradebook has 95, and"), new
                    old |= {"score": "", "kept": "", "withheld": new["withheld"]}
                for column in old.keys() - {"look at", "withheld"}:
                    assert new[column] == old[column], (file, column, old)
                assert bool(new.get("withheld")) == bool(old.get("withheld")), new
        stored = len(self._decisions)
        assert read_decisions()[:stored] == self._decisions
        assert all(each["reason"] == "converted from version 2.0" for each in read_decisions()[stored:])
        origin = r"/tmp/release/\S+/(?=mail/)"  # the page names a correction by the path that it had
        shown = [(student, re.sub(origin, "", text)) for student, text in self.course.decisions()]
        assert without_ends(shown[:stored]) == without_ends(self.expected["decisions"])
        assert list_runs() == self._runs


def without_ends(decisions) -> list[tuple[str, str]]:
    return [(student, re.sub(r" \(ended: line .*", "", text)) for student, text in decisions]


def read_table(name: str) -> list[dict[str, str]]:
    file = Path("out", name)
    return list(csv.DictReader(file.read_text("utf-8-sig").splitlines())) if file.exists() else []


def read_decisions() -> list[dict[str, Any]]:
    file = Path("out/decisions.toml")
    return tomllib.loads(file.read_text())["decision"] if file.exists() else []


def list_runs() -> set[Path]:
    return set(Path("out/trials").glob("*/*/*/0*"))


@pytest.fixture(params=["4c39d745", "5f911ddb"])
def open_grading(request, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    """A function that unpacks a folder of a release's archive, enters it, and opens one of its gradings."""
    course = SmallCourse(tmp_path, monkeypatch, capsys)
    monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))

    def enter(folder: str, grading: str = "out") -> StoredGrading:
        unpack(request.param, tmp_path, folder)
        monkeypatch.chdir(tmp_path / folder)
        return StoredGrading(course, grading)

    yield enter
    print(*course.transcript, sep="\n")  # pytest shows it if the test has failed


@pytest.mark.parametrize("platform", PLATFORMS)
@pytest.mark.parametrize("command", ["return out", "grade two/* --out out --policy policy.toml --roster class2.csv"])
def test_term_keeps_its_scores_its_decisions_and_its_upload(open_grading, platform: str, command: str) -> None:
    stored = open_grading(f"terms/{platform}")
    stored.course.follow(command)
    stored.check_unchanged()


@pytest.mark.parametrize("platform", PLATFORMS)
def test_open_question_of_a_term_is_answered_with_the_stored_score(open_grading, platform: str) -> None:
    stored = open_grading(f"terms/{platform}")
    stored.course.run("accept", "out", "Dan Roe")
    stored.course.run("keep", "out", "Ned")
    rows = read_table("grades.csv")
    assert not any(row["withheld"] for row in rows)
    scores = {row["submission"]: float(row["score"]) for row in rows if not row["kept"]}
    assert len(scores) == len(stored.expected["scores"]) - 2  # Ben and Ned keep their grades
    assert scores.items() <= stored.expected["scores"].items()


@pytest.mark.parametrize(
    ("grading", "command"),
    [
        ("built-in", "return out"),
        ("built-in", "grade subs/* --out out"),
        ("built-in", "grade subs/* --out out --policy 2A --trials 2 --seed 1"),
        ("hunt", "return out"),
        ("hunt", "grade subs/* --out out"),
        ("hunt", "grade subs/* --out out --policy hunt.toml"),
    ],
)
def test_broken_rule_and_failed_hunt_keep_their_cost(open_grading, grading: str, command: str) -> None:
    stored = open_grading("policies", grading)
    stored.course.follow(command)
    stored.check_unchanged()
    assert stored.course.scores() == stored.expected["scores"]


@pytest.mark.parametrize("open_grading", ["5f911ddb"], indirect=True)
def test_two_uploads_without_a_newer_list_lose_no_score(open_grading) -> None:
    stored = open_grading("two-uploads")
    stored.check_unchanged()
    assert stored.course.scores() == stored.expected["scores"]
    rows = stored.course.upload()
    assert len(rows) == len(stored.expected["scores"])
    assert (rows["Bos, Ada"], rows["Kim, Eve"]) == ("80", "100")  # from the first upload, and from the second
