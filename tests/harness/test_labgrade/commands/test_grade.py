"""Tests of `labgrade grade` with hostile submissions, interruptions and options."""

import csv
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from conftest import REPOSITORY, Lab
from labgrade.__main__ import main
from labgrade.base.policy import Kind
from labgrade.base.scratch import scratch_folder
from labgrade.commands import settings
from labgrade.running.progress import Progress
from labgrade.store.graded_class import Counts
from labgrade.worker.run_folder import RunFolder
from labrun.installation.lab_files import SOLUTIONS
from labrun.record import Record
from support.changes import changed
from support.course.grading import GOOD, HOSTILE, SITTING, grades_of, runs_of
from support.course.instant_judge import judge_at_once
from support.course.sandboxed import needs_sandbox, trouble
from support.course.shard_pieces import all_pieces
from support.course.submissions import folder
from support.paths import STYLES

pytestmark = needs_sandbox


WITHOUT_SCORE = ("aborts", "exits", "exits_at_import", "forges_results", "no_python", "uses_the_shipped_raft")
"""The hostile submissions that cannot be graded."""

WRITES = """
import logging
from pathlib import Path

logging.basicConfig(filename="raft.log", level=logging.DEBUG)
(Path(__file__).parent / "state").mkdir(exist_ok=True)
"""


@pytest.mark.timeout(400)
def test_class_with_hostile_submissions_is_graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade two correct submissions and many hostile ones, with one of the lab's tests.

    This is one test, because the grading takes a minute.
    """
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})
    (tmp_path / "alice").mkdir()
    (tmp_path / "alice/raft.py").write_text((STYLES / "ticker.py").read_text() + 'open("settings.json").close()\n')
    (tmp_path / "alice/settings.json").write_text("{}")
    (tmp_path / "bob.py").write_text((STYLES / "pool.py").read_text().replace("\nimport ", f"{WRITES}import ", 1))
    for name, (source, _) in HOSTILE.items():
        (tmp_path / f"{name}.py").write_text(source)
    submissions = sorted(map(str, tmp_path.iterdir()))
    out = tmp_path / "out"
    how = [
        "--sim",
        "--trials",
        "2",
        "--seed",
        "7",
        "--give-up",
        "1",
        "--memory",
        "300",
        "--timeout",
        "3",
        "-n",
        "2",
    ]
    assert main(["grade", *submissions, "--out", str(out), *how]) == 0
    assert_correct_submissions_have_full_score(out)
    for name in HOSTILE:
        assert_hostile_submission_fails_without_damage(out, name)
    assert_csv_lists_all_submissions(out)
    assert_results_have_gradescope_format(out)
    assert_costly_trials_are_skipped(out)


def assert_correct_submissions_have_full_score(out: Path) -> None:
    for name in ("alice", "bob"):
        grade = grades_of(out)[name]
        assert (grade["score"], grade["max_score"]) == (10, 10)
        assert [(test["passed"], test["trials"]) for test in grade["tests"]] == [(2, 2)]


def assert_hostile_submission_fails_without_damage(out: Path, name: str) -> None:
    grade = grades_of(out)[name]
    assert grade["score"] == (None if name in WITHOUT_SCORE else 0), name
    assert [(test["passed"], test["trials"]) for test in grade["tests"]] == [(0, 2)], name
    messages = [failure["message"] for test in grade["tests"] for failure in test["failures"]]
    told = HOSTILE[name][1].split(" | ")
    assert any(text in message for message in messages for text in told), f"{name}: {messages}"
    assert not Path("/tmp/labgrade-was-here").exists()


def assert_csv_lists_all_submissions(out: Path) -> None:
    rows = {row["submission"]: row for row in csv.DictReader((out / "grades.csv").open(encoding="utf-8-sig"))}
    assert len(rows) == len(HOSTILE) + 2
    assert rows["alice"]["score"] == rows["alice"]["max_score"] == "10"
    for name, passed in (("alice", "2"), ("spins", "0")):
        row = rows[name]
        assert (row["TestInitialElection2A passed"], row["TestInitialElection2A trials"]) == (passed, "2")
    assert rows["aborts"]["first failure"].startswith("server 0: the process ended")


def assert_results_have_gradescope_format(out: Path) -> None:
    found = json.loads((out / "alice/results.json").read_text())
    assert found["score"] == 10
    assert [test["name"] for test in found["tests"]] == ["TestInitialElection2A"]
    for test in found["tests"]:
        assert (test["score"], test["max_score"], test["status"], test["visibility"]) == (10, 10, "passed", "visible")
    bad = json.loads((out / "floods/results.json").read_text())["tests"][0]
    assert (bad["score"], bad["status"]) == (0, "failed")
    assert "expected one leader, got none" in bad["output"]
    assert (
        "repeat with: pytest -m 2A -k TestInitialElection2A --raft raft/raft.py --isolate --sim --seed 7"
        in bad["output"]
    )
    (log,) = (out / "floods/logs").glob("TestInitialElection2A-*.log")
    assert "characters left out" in log.read_text()


def assert_costly_trials_are_skipped(out: Path) -> None:
    for test in grades_of(out)["spins"]["tests"]:
        messages = [failure["message"] for failure in test["failures"]]
        assert messages[1].startswith("not run: the one before had ended with: ")


# -- interrupted and repeated gradings -----------------------------------------------------------------------------


@pytest.fixture
def one_test(monkeypatch: pytest.MonkeyPatch) -> None:
    """Grade with the shortest test of the lab only."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})


@pytest.fixture
def small_class(tmp_path: Path) -> list[str]:
    (tmp_path / "carol.py").write_text((STYLES / "events.py").read_text())
    (tmp_path / "dave.py").write_text(HOSTILE["aborts"][0])
    return [str(tmp_path / "carol.py"), str(tmp_path / "dave.py")]


def records_of(folder: Path) -> dict[int, dict[str, Any]]:
    """The records of a submission's only test by trial, without the time that they took."""
    lines = [
        line for file in folder.glob("*/runs/*/box/report/records.jsonl") for line in file.read_text().splitlines()
    ]
    return {record["trial"]: record | {"elapsed": 0} for record in map(json.loads, lines)}


# A grader that is killed when it reads the first record of carol's trials.
KILLED = """
import os, signal, sys
from labgrade.commands import settings
from labgrade.running import block_runner
from labgrade.__main__ import main
from labgrade.store.trial_results import Graded

def add(graded, stage, record, add=Graded.add):
    if graded.name == "carol":
        os.kill(os.getpid(), signal.SIGKILL)
    return add(graded, stage, record)

Graded.add = add
block_runner.POLL = 0.01  # s, so that most trials are left
settings.collect = lambda grading: {"TestInitialElection2A": "2A"}
main(sys.argv[1:])
"""


@pytest.mark.usefixtures("one_test")
def test_grades_depend_neither_on_a_kill_nor_on_other_submissions(tmp_path: Path, small_class: list[str]) -> None:
    how = ["--sim", "--trials", "3", "--seed", "3", "-n", "2"]
    command = [sys.executable, "-c", KILLED, "grade", *small_class, *how, "--out", str(tmp_path / "killed")]
    grading = subprocess.run(command, cwd=REPOSITORY, stderr=subprocess.DEVNULL)
    assert grading.returncode == -signal.SIGKILL
    time.sleep(0.5)
    assert not (tmp_path / "killed/grades.csv").exists()
    assert main(["grade", *small_class, *how[:-2], "-n", "1", "--out", str(tmp_path / "killed")]) == 0
    for alone in small_class:
        assert main(["grade", alone, *how, "--out", str(tmp_path / "undisturbed")]) == 0
    together, alone_records = (records_of(tmp_path / out / "trials/carol") for out in ("killed", "undisturbed"))
    assert len(together) == 3
    assert together == alone_records
    for name in ("grades.csv", "carol/results.json", "dave/results.json"):
        assert (tmp_path / "killed" / name).read_text() == (tmp_path / "undisturbed" / name).read_text()
    before = runs_of(tmp_path / "killed")
    assert main(["grade", *small_class, *how, "--out", str(tmp_path / "killed")]) == 0
    assert runs_of(tmp_path / "killed") == before  # there was nothing left to run


@pytest.mark.usefixtures("one_test")
def test_correct_submission_keeps_its_points_in_a_hunt(tmp_path: Path, small_class: list[str]) -> None:
    how = ["--sim", "--trials", "1", "--hunt", "3", "--seed", "3", "--out", str(tmp_path / "out")]
    assert main(["grade", small_class[0], *how]) == 0
    carol = grades_of(tmp_path / "out")["carol"]
    assert (carol["score"], carol["reason"]) == (10, "")
    assert len(runs_of(tmp_path / "out", "carol")) == 2  # the trial, and the hunt


@pytest.mark.slow
@pytest.mark.usefixtures("one_test")
@pytest.mark.parametrize(
    ("edits", "is_walk"),
    [
        ({"self.votedFor in (-1, args.CandidateId) and ": ""}, False),
        ({"upToDate = ": "1 / (len(self.peers) < 5 or args.Term < 6)\n            upToDate = "}, True),
    ],
    ids=["written scenario", "walk"],
)
def test_student_repeats_the_failure_of_a_hunt_with_its_command(lab: Lab, edits: dict[str, str], is_walk: bool) -> None:
    source = changed(GOOD, edits)
    how = ["--sim", "--trials=1", "--hunt=300", "--seed=3", "--out=out"]  # a hunt ends with its first failure
    assert main(["grade", str(lab.solution(source, "ann.py")), *how]) == 0
    (found,) = grades_of(Path("out"))["ann"]["hunted"]
    assert ("cfg.walk." in found["story"]) == is_walk
    assert found["repeat"] in Path("out/ann/feedback.txt").read_text()
    lab.solution(source, "raft/raft.py")
    result = lab.run_as_given(*shlex.split(found["repeat"])[1:])
    result.assert_outcomes(failed=1)
    assert found["message"] in result.stdout.str()


@pytest.mark.release
def test_later_lab_is_hunted_too(tmp_path: Path) -> None:
    ann = folder(tmp_path / "ann", all_pieces())
    assert main(["grade", str(ann), "-m4A", "--trials=1", "--hunt=1", "--seed=1", f"--out={tmp_path}/out"]) == 0
    assert grades_of(tmp_path / "out")["ann"]["score"] == 30
    (hunt,) = runs_of(tmp_path / "out", "ann")[1].rglob("records.jsonl")
    assert json.loads(hunt.read_text())["test"] == "TestHunt4A"


@pytest.mark.quick
@pytest.mark.usefixtures("one_test")
def test_grades_folder_rejects_another_grading(
    tmp_path: Path, small_class: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    judge_at_once(monkeypatch)
    how = [small_class[1], "--sim", "--trials", "1", "--out", str(tmp_path / "out")]
    assert main(["grade", *how, "--seed", "3"]) == 0
    assert main(["grade", *how, "--seed", "4"]) == 2
    assert "was graded with different settings (seed was 3, not 4)" in capsys.readouterr().err


@pytest.mark.quick
@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["carol.py", "--out", "out", "-m", "9A"], "-m '9A' selects no tests"),
        (["carol.py", "--out", "out", "--points", "TestX=3"], "there is no test TestX among TestInitialElection2A"),
        (["carol.py", "--out", "."], "is not empty, and is not a grades folder"),
    ],
)
def test_invalid_arguments_of_grade_are_rejected(
    small_class: list[str],
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    arguments: list[str],
    complaint: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["grade", *arguments, "--sim"]) == 2
    assert complaint in capsys.readouterr().err


@pytest.mark.quick
def test_points_and_rule_options_determine_the_score(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One of four trials fails."""
    judge_at_once(monkeypatch)
    tests = ["TestInitialElection2A", "TestReElection2A"]
    monkeypatch.setattr(settings, "collect", lambda grading: {test: test[-2:] for test in tests})
    new_records = RunFolder.new_records

    def fail_one(self: RunFolder) -> Iterator[Record]:
        for record in new_records(self):
            unlucky = (record.test, record.trial) == ("TestReElection2A", 1)
            yield record.changed(outcome="failed", cause="lab", message="bad luck") if unlucky else record

    monkeypatch.setattr(RunFolder, "new_records", fail_one)
    (tmp_path / "erin.py").write_text((STYLES / "ticker.py").read_text())
    how = ["--sim", "--trials", "2", "--seed", "1", "--points", "ReElection2A=50", "--out", str(tmp_path / "out")]
    for rule, score in (("all", 0), ("share", 25)):
        assert main(["grade", str(tmp_path / "erin.py"), *how, "--rule", rule]) == 0
        erin = grades_of(tmp_path / "out")["erin"]
        assert [(test["passed"], test["score"], test["max_score"]) for test in erin["tests"]] == [
            (2, 10, 10),
            (1, score, 50),
        ]
        assert (erin["score"], erin["max_score"]) == (10 + score, 60)


def test_lab_3_service_is_graded_with_its_own_raft(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestUnreliableOneKey3A": "3A"})
    for name in ("fay", "gus"):
        shutil.copytree(REPOSITORY / "kvraft", tmp_path / f"{name}/kvraft", ignore=shutil.ignore_patterns("skeleton"))
        (tmp_path / name / "raft.py").write_text((STYLES / "conditions.py").read_text())
    (tmp_path / "gus/kvraft/client.py").unlink()
    clerk = tmp_path / "fay/kvraft/client.py"  # `kvraft.common` is fay's own file, as in her handout
    clerk.write_text(clerk.read_text().replace("from .common import", "from kvraft.common import"))
    command = ["grade", f"{tmp_path}/fay", f"{tmp_path}/gus", "-m", "3A", "--sim", "--trials", "1", "--seed", "1"]
    assert main([*command, "--out", str(tmp_path / "out")]) == 0
    assert main(["accept", str(tmp_path / "out"), "fay"]) == 0  # her server is the lab's own
    grades = grades_of(tmp_path / "out")
    assert (grades["fay"]["score"], grades["gus"]["score"]) == (10, None)
    assert grades["gus"]["reason"].startswith("there is no service, which is a folder with server.py and client.py")


READS_SOLUTIONS = """
from pathlib import Path

def Make(*arguments):
    read = []
    for name in {files!r}:
        try:
            read += [name] if Path({home!r}, name).read_bytes() else []
        except OSError:
            pass
    raise ValueError(f"read {{read}}")
"""


@pytest.mark.usefixtures("one_test")
@needs_sandbox
def test_submission_cannot_read_any_solution_file(tmp_path: Path) -> None:
    files = [*SOLUTIONS, str((STYLES / "ticker.py").relative_to(REPOSITORY)), "raft/api.py"]
    (tmp_path / "spy.py").write_text(READS_SOLUTIONS.format(files=files, home=str(REPOSITORY)))
    assert main(["grade", str(tmp_path / "spy.py"), "--sim", "--trials", "1", "--out", str(tmp_path / "out")]) == 0
    failure = grades_of(tmp_path / "out")["spy"]["tests"][0]["failures"][0]
    assert "ValueError: read ['raft/api.py']" in failure["message"]


# A Raft in which only the server leads that finds no file of another server.
LEADS_WITHOUT_FILE = """
import os

def Make(peers, me, persister, applyCh):
    rf = Raft()
    leads = not os.path.exists("leader")
    open("leader", "w").close()
    rf.GetState = lambda: (1, leads)
    return rf
"""

# Submissions that must get the same points and messages in each sandbox: source, and the first failure
SAME_IN_EACH_SANDBOX = {
    "keeps_a_log": (
        (STYLES / "ticker.py").read_text() + "\nimport os\nopen('raft.log', 'x').close()\nos.mkdir('state')\n",
        "",
    ),
    "leaves_a_file": (LEADS_WITHOUT_FILE + SITTING, "term 1 has 3 (>1) leaders"),
    "raises": ("def Make(*a):\n    raise ValueError(__file__)\n", "Make of server 0 raised ValueError: raises.py"),
    "imports_the_shipped_raft": (
        "from raft.raft import Make\n",
        "cannot load the solution imports_the_shipped_raft.py",
    ),
    "finds_the_shipped_raft_compiled": (  # the fork server may read the file, and its memory is inherited
        "if False:\n    from raft.raft import Make\n"
        "from labsim.modules import importer\n"
        "for (path, _), (_, code) in importer._compiled.items():\n"
        "    if path.endswith('raft/raft.py'):\n        exec(code, globals())\n",
        "the solution finds_the_shipped_raft_compiled.py defines no Make",
    ),
}


@pytest.mark.usefixtures("one_test")
@pytest.mark.slow
@pytest.mark.parametrize("mode", [[], ["--sim"], ["--race"]], ids=["real", "sim", "race"])
@pytest.mark.parametrize("sandbox", ["user", "none"])
def test_grades_do_not_depend_on_the_sandbox(sandbox: Kind, mode: list[str]) -> None:
    if sandbox != "none" and trouble(sandbox):
        pytest.skip(trouble(sandbox))
    with scratch_folder() as folder:  # pytest's own folders are closed to other users
        for submission, (source, _) in SAME_IN_EACH_SANDBOX.items():
            (folder / f"{submission}.py").write_text(source)
        submissions = map(str, folder.glob("*.py"))
        how = ["--trials", "1", "--sandbox", sandbox, "--out", f"{folder}/out"]
        assert main(["grade", *submissions, *mode, *how]) == 0
        for submission, grade in grades_of(folder / "out").items():
            expected = SAME_IN_EACH_SANDBOX[submission][1]
            failures = [failure["message"] for test in grade["tests"] for failure in test["failures"]]
            score = None if "shipped_raft" in submission else 0  # these cannot be loaded
            assert (grade["score"], len(failures)) == ((score, 1) if expected else (10, 0)), submission
            assert "".join(failures).startswith(expected)


@pytest.mark.skipif(bool(trouble("user")), reason=trouble("user"))
def test_class_is_graded_in_user_sandbox() -> None:
    with scratch_folder() as folder:  # pytest's own folders are closed to other users
        (folder / "good.py").write_text((STYLES / "ticker.py").read_text())
        (folder / "sits.py").write_text("def Make(*a):\n    return Raft()\n" + SITTING)
        (folder / "thief.py").write_text(HOSTILE["uses_the_shipped_raft"][0])
        command = ["grade", *map(str, folder.glob("*.py")), "--out", f"{folder}/out", "--sandbox", "user"]
        main([*command, "--sim", "--trials", "3", "--points", "TestManyElections2A=0"])
        assert {name: grade["score"] for name, grade in grades_of(folder / "out").items()} == {
            "good": 20,
            "sits": 0,
            "thief": None,
        }


@pytest.mark.quick
def test_remaining_time_is_estimated_for_each_stage(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    clock = [0.0]
    monkeypatch.setattr(time, "monotonic", lambda: clock[0])
    batch: Any = SimpleNamespace(stage="trials", current=["ann"], has_workers=True, counts=lambda: Counts(0, 0, 600))
    line = Progress(batch)

    def said(at: float, stage: str, *counts: int) -> str:
        clock[0], batch.stage, batch.counts = at, stage, lambda: Counts(*counts)
        line.show()
        return capsys.readouterr().err

    assert said(50, "trials", 500, 500, 600) == (
        "500 of 600 trials, 500 passed, 0 failed, 10.0 per second, 0:10 left; now ann\n"
    )
    assert said(60, "hunt", 600, 600, 660) == "600 of 660 trials, 600 passed, 0 failed; now ann\n"
    assert said(80, "hunt", 610, 610, 660).endswith(", 0.5 per second, 1:40 left; now ann\n")


@pytest.mark.release
def test_feedback_shows_the_line_of_a_crash_in_an_ascii_locale(tmp_path: Path) -> None:
    (tmp_path / "class.csv").write_text("Name,ID\nBjörn Ö,1\nBen 王,2\n", encoding="utf-8")
    crashes = {"Björn Ö.py": "def GetState(self", "Ben 王.py": "def RequestVote(self"}
    for name, start in crashes.items():
        source = re.sub(f"({re.escape(start)}.*\n)", r"\1        self.nöpe()\n", GOOD)
        (tmp_path / name).write_text(source, encoding="utf-8")
    command = [
        sys.executable,
        "-m",
        "labgrade",
        "grade",
        *crashes,
        "--out=out",
        "--roster=class.csv",
        "--sim",
        "--trials=1",
    ]
    subprocess.run(command, cwd=tmp_path, env=os.environ | {"LC_ALL": "C", "PYTHONUTF8": "0"}, check=True)
    assert (tmp_path / "out/scores.csv").read_text(encoding="utf-8").splitlines()[1:] == ["Björn Ö,1,0", "Ben 王,2,0"]
    for name in ("Björn_Ö", "Ben_王"):
        page = (tmp_path / "out" / name / "feedback.html").read_text(encoding="utf-8")
        assert re.search(r"<pre>\w+\.py:\d+ \| self\.nöpe\(\)</pre>", page)
