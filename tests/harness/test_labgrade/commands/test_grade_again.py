"""Tests of repeated gradings: late and changed submissions, more trials, interruptions, and damaged files."""

import csv
import errno
import fcntl
import json
import os
import re
import tarfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from labgrade.__main__ import main
from labgrade.commands import settings
from labgrade.running import batch, block_runner
from labgrade.submissions import submission as submissions
from labgrade.worker.run_folder import RunFolder, RunPlan
from labrun.check.worker.exchange import Task
from labrun.trial_id import TrialKey
from support.course.grading import BAD, GOOD, SITTING, Course, grades_of, runs_of
from support.course.instant_judge import judge_at_once
from support.course.sandboxed import needs_sandbox
from support.paths import STYLES

pytestmark = [pytest.mark.quick, needs_sandbox]

RECORDS = "box/report/records.jsonl"


@pytest.fixture
def course(tmp_path: Path) -> Course:
    return Course(tmp_path)


@pytest.fixture(autouse=True)
def one_test(monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade with the shortest test, and do not collect the others: both take longer than running this one."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})


@pytest.fixture
def two_tests(one_test: None, monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade with the two shortest tests."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A", "TestReElection2A": "2A"})


@pytest.mark.ci
@pytest.mark.usefixtures("two_tests")
def test_repeated_grading_runs_only_missing_trials(
    course: Course, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, bob = course.hand_in("ann.py", GOOD), course.hand_in("bob.py", BAD)
    with monkeypatch.context() as patch:
        judge_at_once(patch)
        assert course.grade(ann, bob) == 0
        assert course.runs("ann") == ["0001"]
        late = course.hand_in("cleo.py", GOOD)
        assert course.grade(late) == 0  # the others keep their results
        assert course.passed("ann") == course.passed("cleo") == [(2, 2)] * 2
        assert course.passed("bob") == [(0, 2)] * 2
        course.hand_in("bob.py", GOOD + "# mended\n")
        assert course.grade(ann, bob, late) == 0
    capsys.readouterr()
    assert course.passed("bob") == [(2, 2)] * 2
    assert course.runs("ann") == course.runs("cleo") == ["0001"]
    assert course.runs("bob") == ["0001", "0001"]  # one for each version
    more = ["--sim", "--trials", "3", "--seed", "3"]
    monkeypatch.setattr(batch, "lab_version", lambda: "9.0")
    assert course.grade(ann, bob, late, "--only", "ann", how=more) == 0
    said = capsys.readouterr().out
    assert "bob, cleo have no score yet: trials are missing" in said
    assert "earlier trials were judged by lab 2." in said
    assert "and new ones are judged by lab 9.0: for results from a single version" in said
    assert course.passed("ann") == [(3, 3)] * 2
    assert course.runs("ann") == ["0001", "0002"]
    assert course.runs("bob") == ["0001", "0001"]
    second = [json.loads(line) for line in (runs_of(course.out, "ann")[1] / RECORDS).open()]
    assert [(r["trial"], r["seed"]) for r in second] == [(2, 5)] * 2


def test_submission_keeps_its_name_if_another_has_the_same(course: Course, monkeypatch: pytest.MonkeyPatch) -> None:
    judge_at_once(monkeypatch)
    for folder in ("ann", "bob"):
        (course.folder / folder).mkdir()
    ann, bob = course.hand_in("ann/raft.py", GOOD), course.hand_in("bob/raft.py", BAD)
    assert course.grade(ann) == 0
    assert set(grades_of(course.out)) == {"raft"}
    for both in ([bob], [ann, bob]):
        assert course.grade(*both) == 0
        assert {name: g["score"] for name, g in grades_of(course.out).items()} == {"raft": 10, "bob-raft": 0}
    course.folder.rename(course.folder.with_name("moved"))
    for path in (bob, ann):
        assert course.grade(path.replace("/in/", "/moved/")) == 0
    assert set(grades_of(course.out)) == {"raft", "bob-raft"}
    assert course.runs("raft") == course.runs("bob-raft") == ["0001"]


@pytest.mark.ci
def test_late_mark_stays_until_on_time_option(course: Course, capsys: pytest.CaptureFixture[str]) -> None:
    everybody = [course.hand_in("ann.py", "no Raft"), course.hand_in("doe_LATE_123_9051_raft.py", "no Raft")]
    for said, late in (
        (["--late", "ann"], {"ann", "doe_123"}),
        ([], {"ann", "doe_123"}),
        (["--on-time", "ann", "--on-time", "doe_123"], set()),
        ([], set()),
    ):
        capsys.readouterr()
        assert course.grade(*everybody, *said) == 0
        assert {name for name, grade in grades_of(course.out).items() if grade["late"]} == late
        assert ("the present files of ann count as on time" in capsys.readouterr().out) == ("--on-time" in said)
    assert course.grade(*everybody, "--late", "nobody") == 2
    assert "there is no submission nobody" in capsys.readouterr().err


def test_missing_path_is_rejected_and_keeps_all_grades(
    course: Course, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    judge_at_once(monkeypatch)
    ann = course.hand_in("ann.py", GOOD)
    assert course.grade(ann) == 0
    os.rename(ann, f"{ann}.old")
    long_path = "nothing/" * 20 + "*"
    assert course.grade(f"{ann}.old", ann, long_path) == 2
    assert f"there is no file or folder {ann}, {long_path}: check the paths" in capsys.readouterr().err
    assert grades_of(course.out)["ann"]["score"] == 10
    os.rename(f"{ann}.old", ann)
    assert course.grade(ann) == 0
    assert course.runs("ann") == ["0001"]


def test_only_option_rejects_unknown_submission(course: Course, capsys: pytest.CaptureFixture[str]) -> None:
    assert course.grade(course.hand_in("ann.py", GOOD), "--only", "nobody") == 2
    assert "there is no submission nobody in" in capsys.readouterr().err


def test_second_grading_in_the_same_folder_is_rejected(course: Course, capsys: pytest.CaptureFixture[str]) -> None:
    ann = course.hand_in("ann.py", "no Raft")
    assert course.grade(ann) == 0
    with (course.out / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert course.grade(ann) == 2
    assert f"another command is running in {course.out}: wait for it to finish" in capsys.readouterr().err
    assert course.grade(ann) == 0


def test_trials_with_damaged_records_run_again(
    course: Course, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    judge_at_once(monkeypatch)
    ann = course.hand_in("ann.py", GOOD)
    six = ["--sim", "--trials", "6", "--seed", "3"]
    assert course.grade(ann, how=six) == 0
    grades = (course.out / "grades.csv").read_bytes()
    records = runs_of(course.out, "ann")[0] / RECORDS
    whole = records.read_bytes().splitlines(keepends=True)
    records.write_bytes(b"".join([*whole[:3], b'{"nodeid": \xff\x00\n', b"[]\n", whole[4], whole[5][:50]]))
    assert course.grade(ann, how=six) == 0
    assert (course.out / "grades.csv").read_bytes() == grades
    assert course.runs("ann") == ["0001", "0002"]
    (course.out / "grading.json").write_text("{")
    assert course.grade(ann, how=six) == 2
    assert "grading.json is damaged: use a different --out" in capsys.readouterr().err


def test_grading_continues_after_a_full_disk(
    course: Course, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    judge_at_once(monkeypatch)
    ann = course.hand_in("ann.py", GOOD)
    for number in (errno.ENOSPC, errno.EROFS):
        full = OSError(number, os.strerror(number), "somewhere")
        with monkeypatch.context() as patch:
            patch.setattr(RunFolder, "prepare", Mock(side_effect=full))
            assert course.grade(ann) == 2
        complaint = f"somewhere: {os.strerror(number)}. Nothing is lost: fix this, and rerun the command"
        assert complaint in capsys.readouterr().err
    assert course.grade(ann) == 0
    assert course.passed("ann") == [(2, 2)]


def test_internal_error_affects_only_one_submission(
    course: Course, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    judge_at_once(monkeypatch)
    everybody = [course.hand_in(f"{name}.py", GOOD) for name in ("ann", "bob")]
    take = submissions.take

    def take_but_bob(submission: submissions.Submission, to: Path) -> None:
        if submission.name == "bob":
            raise ValueError("odd \udcff thing")
        take(submission, to)

    with monkeypatch.context() as patch:
        patch.setattr(block_runner, "take", take_but_bob)
        assert course.grade(*everybody) == 0
    assert course.passed("ann") == [(2, 2)]
    bob = grades_of(course.out)["bob"]
    assert bob["score"] is None
    assert bob["reason"] == "an error in the grader, not in the submission: ValueError: odd \\udcff thing"
    advice = capsys.readouterr().out
    assert "bob has no score yet: trials are missing" in advice
    assert "write to these students" not in advice
    assert "take_but_bob" in next(course.out.glob("trials/bob/*/trouble.log")).read_text()
    assert json.loads((course.out / "bob/results.json").read_text())["output"] == bob["reason"]
    assert course.grade(*everybody) == 0  # bob is graded again
    assert grades_of(course.out)["bob"]["score"] == 10


def test_submission_without_make_fails_all_trials(course: Course) -> None:
    assert course.grade(course.hand_in("ann.py", "x = 1\n")) == 0
    (test,) = grades_of(course.out)["ann"]["tests"]
    assert (test["passed"], test["trials"]) == (0, 2)


def zipped(path: Path) -> None:
    with zipfile.ZipFile(path, "w") as whole:
        whole.writestr("myraft.py", GOOD)


def handout(path: Path) -> None:
    (path / "raft").mkdir(parents=True)
    (path / "labrpc").mkdir()
    (path / "labrpc/__init__.py").write_text("raise SystemExit\n")
    (path / "raft/raft.py").write_text(GOOD)


def folder_with_dangling_link(path: Path) -> None:
    path.mkdir()
    (path / "raft.py").symlink_to("/nowhere/raft.py")


def folder_with_fifo(path: Path) -> None:
    path.mkdir()
    (path / "queue.py").write_text(GOOD)  # the name of one of Python's modules
    os.mkfifo(path / "pipe")


def tar_with_parent_path(path: Path) -> None:
    with tarfile.open(path, "w") as whole:
        whole.add(STYLES / "ticker.py", "../raft.py")


def source(text: str) -> Callable[[Path], object]:
    return lambda path: path.write_text(text)


def raft_whose_make(what: str) -> Callable[[Path], object]:
    """Return a function that writes a Raft whose Make executes `what`."""
    return source(f"import ctypes, os\ndef Make(*a):\n    {what}\n    return Raft()\n" + SITTING)


ODD: dict[str, tuple[Callable[[Path], object], float | None, str]] = {  # creator, score, and why it lacks points
    "zip.zip": (zipped, 10, ""),
    "handout": (handout, 10, ""),
    "fifo": (folder_with_fifo, 10, ""),
    "dangling": (folder_with_dangling_link, None, "holds no Python file"),
    "upward.tar": (tar_with_parent_path, 10, ""),
    "essay.txt": (source("My Raft is good."), None, "neither a Python file nor a folder"),
    "surrogate.py": (source("def Make(*a):\n    raise ValueError('odd \\udcff')\n"), 0, "ValueError: odd \\udcff"),
    "=cmd|calc.py": (source("class E(Exception):\n    cause = 'lab'\ndef Make(*a):\n    raise E('=1+1')\n"), 0, "=1+1"),
    "long.py": (source("def Make(*a):\n    raise ValueError('x' * 10_000_000)\n"), 0, "xxxx ..."),
    "forks.py": (
        source(
            "def Make(*a):\n    import ctypes, sys\n    if not sys.modules['posix'].fork():\n"
            "        ctypes.CDLL(None).sleep(1000)\n    return Raft()\n" + SITTING
        ),
        0,
        "expected one leader, got none",
    ),
    "exits.py": (raft_whose_make("os.kill(os.getpid(), 9)"), None, "the process ended (SIGKILL)"),
}


@pytest.mark.ci
def test_interrupted_grading_of_odd_files_gives_same_grades(course: Course, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, (make, _, _) in ODD.items():
        make(course.folder / name)
    everybody = sorted(map(str, course.folder.iterdir()))
    how = ["--sim", "--trials", "1", "--seed", "3", "--timeout", "2", "--give-up", "1", "-n", "2"]

    def stop(self: batch.Batch, engine: batch.Engine, progress: Callable[[], None], *how: Any) -> None:
        def stop_soon() -> None:
            if sum(g.tally["trials"].count_all().known > 0 for g in self.graded) >= 4:
                interrupted.update(self.current)
                raise KeyboardInterrupt

        go_on(self, engine, stop_soon, *how)

    go_on, interrupted = batch.Batch.run, set[str]()
    with monkeypatch.context() as patch:
        patch.setattr(batch.Batch, "run", stop)
        assert course.grade(*everybody, how=how) == 130
    assert not (course.out / "grades.csv").exists()
    assert course.grade(*everybody, how=how) == 0
    grades = grades_of(course.out)
    assert len(grades) == len(ODD)
    names = {Path(grade["path"]).name: grade["name"] for grade in grades.values()}
    rows = {row["submission"]: row for row in csv.DictReader((course.out / "grades.csv").open(encoding="utf-8-sig"))}
    for file, (_, score, reason) in ODD.items():
        grade = grades[names[file]]
        assert grade["score"] == score, file
        failures = [failure["message"] for test in grade["tests"] for failure in test["failures"]]
        told = json.loads((course.out / grade["name"] / "results.json").read_text())
        assert told["score"] == score
        row = rows[grade["name"]]
        assert row["score"] == ("" if score is None else str(score))
        if reason:
            assert any(reason in message for message in failures), f"{file}: {failures}"
            assert reason in told["output"] + "".join(test["output"] for test in told["tests"]), file
            assert row["first failure"], file
        assert not any(str(cell).startswith(("=", "+", "-", "@")) for cell in row.values() if cell != "-"), row
        assert all(len(message) <= 2000 for message in failures)
    assert (course.out / "grades.csv").read_bytes().startswith(b"\xef\xbb\xbf")
    undisturbed = course.out.with_name("undisturbed")
    assert main(["grade", *(grades[name]["path"] for name in interrupted), *how, "--out", str(undisturbed)]) == 0
    again = grades_of(undisturbed)
    assert {name: grade["score"] for name, grade in again.items()} == {
        name: grades[name]["score"] for name in interrupted
    }


@pytest.mark.ci
@pytest.mark.usefixtures("two_tests")
def test_explain_command_shows_the_reasons_for_a_score(course: Course, capsys: pytest.CaptureFixture[str]) -> None:
    bob, essay = course.hand_in("bob.py", BAD), course.hand_in("essay.txt", "My Raft is good.")
    assert course.grade(bob, essay) == 0
    capsys.readouterr()
    assert main(["explain", str(course.out), "bob"]) == 0
    said = capsys.readouterr().out
    assert "bob: 0 of 20 points\nmode sim, seeds starting at 3\ngraded: bob.py\njudged by lab 2." in said
    (digest,) = re.findall(r"the digest of the submission begins with ([0-9a-f]{12})$", said, re.MULTILINE)
    records = [json.loads(line) for line in (runs_of(course.out, "bob")[0] / RECORDS).open()]
    assert all(record["lab"] in said and record["solution"] for record in records)
    assert grades_of(course.out)["bob"]["digest"].startswith(digest)
    assert "TestReElection2A: 0 of 10 points\n  0 of 2 trials passed, and all must pass\n" in said
    assert (
        "expected one leader, got none\n      likely cause: no server ever sent RequestVote in 5.0 s: which line makes "
        "that Call, and is it reached?\n      with seeds 3, 4\n      repeat with: pytest -m 2A -k TestReElection2A"
        in said
    )
    assert main(["explain", str(course.out), "bob", "TestReElection2A"]) == 0
    said = capsys.readouterr().out
    assert "----- logs/TestReElection2A-seed3.log\nTestReElection2A, seed 3: expected one leader" in said
    assert "TestInitialElection2A" not in said
    assert main(["explain", str(course.out), "essay"]) == 0
    assert "essay.txt is neither a Python file nor a folder" in capsys.readouterr().out
    assert main(["explain", str(course.out), "bob", "ReElection2A"]) == 0  # as the table of scores calls it
    assert "TestReElection2A: 0 of 10 points" in capsys.readouterr().out
    for arguments, complaint in (
        (["nobody"], "there is no submission nobody in"),
        (["bob", "TestX"], "there is no test TestX among TestInitialElection2A"),
    ):
        assert main(["explain", str(course.out), *arguments]) == 2
        assert complaint in capsys.readouterr().err


@pytest.mark.ci
def test_repeat_command_runs_a_failed_trial_again(
    course: Course, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    bob = course.hand_in("bob.py", BAD)
    with monkeypatch.context() as patch:
        judge_at_once(patch)
        assert course.grade(bob, how=["--sim", "--trials", "1", "--seed", "3"]) == 0
    capfd.readouterr()
    assert main(["repeat", str(course.out), "BOB", "TestInitialElection2A", "--columns"]) == 0
    shown = capfd.readouterr().out
    assert "expected one leader, got none" in shown
    assert "server 0" in shown.partition("what happened")[2]
    assert main(["repeat", str(course.out), "bob", "TestX2A"]) == 2
    assert main(["repeat", str(course.out), "nobody"]) == 2
    assert "there is no test TestX2A among TestInitialElection2A" in capfd.readouterr().err


@pytest.mark.ci
def test_repeat_command_draws_a_picture_of_any_trial(
    course: Course, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        judge_at_once(patch)
        assert course.grade(course.hand_in("bob.py", BAD), how=["--sim", "--trials", "2", "--seed", "3"]) == 0
    records = runs_of(course.out, "bob")[0] / RECORDS
    records.write_bytes(records.read_bytes().splitlines(keepends=True)[1])  # as if only the second trial had failed
    assert main(["repeat", str(course.out), "bob", "--picture"]) == 0
    assert "--seed 4" in capfd.readouterr().out
    assert list((course.out / "bob/repeated").rglob("TestInitialElection2A-seed4.html"))


# -- records ---------------------------------------------------------------------------------------------------------


def test_all_records_of_a_long_file_are_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    todo = [TrialKey("TestInitialElection2A", trial) for trial in range(3)]
    RunFolder(tmp_path / "0001").prepare(RunPlan("trials", "virtual", 1, "", "", "", todo), Task(todo, "raft.py"))
    RunFolder(tmp_path / "0001").add_failures(todo[:2], "timeout", "too slow")
    size = (tmp_path / "0001/ended.jsonl").stat().st_size
    monkeypatch.setattr("labgrade.worker.run_folder.MAX_READ", size * 3 // 4)  # one record, but not two
    run = RunFolder(tmp_path / "0001")
    assert [record.trial for record in run.new_records()] == [0, 1]
    run.add_failures(todo[2:], "timeout", "too slow")
    with (tmp_path / "0001/ended.jsonl").open("a") as file:
        file.write('{"nodeid": "a line that is still being written')
    assert [record.trial for record in run.new_records()] == [2]
    assert [record.trial for record in run.new_records()] == []
