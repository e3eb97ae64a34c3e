"""A choice between files never costs points without a question, and causes no question if it costs none."""

import io
import json
import re
from pathlib import Path

import pytest

from labgrade.commands import settings
from labrun import HOME
from support.course.instant_judge import SKELETON
from support.course.late_course import answer
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course
from support.course.submissions import folder, zipped

pytestmark = pytest.mark.quick

OLD = f"{FAILS}OLD = 1\n"
SERVER = "def StartServer(servers, me, persister): ...\n"
CONTROLLER = {"shardctrler/server.py": SERVER, "shardctrler/client.py": "def MakeClerk(servers): ...\n"}


def withheld(course):
    return [name for name, grade in course.grades().items() if grade["withheld"]]


@pytest.mark.ci
def test_only_backups_beside_lost_points_cause_questions_in_a_class(course):
    for number in range(30):
        course.write(f"in/s{number:02}/raft.py", FAILS if number % 3 == 0 else PASSES)
        if number % 4 == 0:
            course.write(f"in/s{number:02}/raft_old.py", OLD)
    printed = course.grade("--late=s04")
    assert withheld(course) == re.search("`labgrade accept out (.*?)`", printed)[1].split() == ["s00", "s12", "s24"]
    assert "nothing to accept" in course.run("accept", "out", "s03", status=2)
    assert "s12, s24 have no score yet" in course.run("accept", "out", "s00")
    answer(course, "To confirm this")
    assert "question" not in course.grade()
    course.write("in/s12/raft_old.py", PASSES)
    course.grade()
    assert withheld(course) == ["s12"]


NAMES_MINE = {"labrpc/__init__.py": "", "pyproject.toml": '[tool.pytest.ini_options]\nraft = "mine.py"'}


@pytest.mark.parametrize(
    ("files", "doubt"),
    [
        ({"raft.py": SKELETON}, "although it is an unchanged file of the lab"),
        ({"raft.py": FAILS, "raft.py.txt": PASSES}, "left out: raft.py.txt"),
        ({"raft.py": FAILS, "final.zip": b"PK\3\4"}, "left out: final.zip"),
        ({"raft.py": FAILS, "raft.txt": PASSES, "tests/raft.py": OLD}, "left out: raft.txt, tests/raft.py"),
        ({"raft.py": FAILS, "final.py": "from impl import build as Make"}, "left out: final.py"),
        ({"raft.py": SKELETON, "final.zip": b"PK\3\4"}, "left out: final.zip"),
        ({"raft.py": FAILS, "raft.py~": PASSES}, "left out: raft.py~"),
        ({"raft.py": FAILS, "raft.py.new": PASSES}, "left out: raft.py.new"),
        ({"raft.py": FAILS, "final": zipped(io.BytesIO(), {"mine.py": PASSES}).getvalue()}, "/mine.py"),
        ({"raft.py": FAILS, "final.7z": "7z"}, "left out: final.7z"),
        ({"raft.py": FAILS, "caf\udce9.py": PASSES}, "left out: caf"),
        ({"mine.py": FAILS, "raft/raft.py": PASSES, **NAMES_MINE}, "left out: raft/raft.py"),
    ],
)
def test_doubt_holds_back_a_score_until_it_is_accepted(course, files, doubt):
    folder(Path("in/ada"), files)
    course.grade()
    assert doubt in course.grades()["ada"]["withheld"]
    course.run("accept", "out", "ada")
    assert not withheld(course)


def test_partial_score_of_a_test_causes_the_question(course):
    folder(Path("in/ada"), {"raft.py": PASSES, "raft_old.py": OLD})
    course.grade("--rule=share", "--trials=2")
    assert not withheld(course)
    (records,) = Path("out/trials/ada").glob("*/runs/*/box/report/records.jsonl")
    records.write_text(records.read_text().replace('"passed"', '"failed"', 1))
    course.run("return", "out")
    assert withheld(course) == ["ada"]
    course.run("accept", "out", "ada")
    assert course.scores() == {"ada": 5}


def test_results_json_begins_with_the_choice(course):
    folder(Path("in/ada"), {"raft.py": FAILS, "final.py": PASSES})
    course.grade()
    course.run("accept", "out", "ada")
    output = json.loads(Path("out/ada/results.json").read_text())["output"]
    assert output.splitlines()[:2] == ["raft.py is graded as the Raft; left out: final.py", "0 of 10 points"]


@pytest.mark.parametrize(("passed", "asked"), [("TestBasic", []), ("TestInitialElection2A", ["ada"])])
def test_later_piece_is_asked_about_only_if_its_own_tests_lose_points(course, monkeypatch, passed, asked):
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A", "TestBasic": "4A"})
    files = {"raft.py": f"{FAILS}# {passed}", **CONTROLLER, "shardctrler/server_new.py": f"{SERVER}NEW = 1"}
    folder(Path("in/ada"), files)
    course.grade()
    assert withheld(course) == asked


def test_choice_of_a_raft_keeps_the_other_piece_of_the_losing_upload(course, monkeypatch):
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestBasic": "4A"})
    archive = zipped(io.BytesIO(), {"raft/raft.py": FAILS, **CONTROLLER}).getvalue()
    folder(Path("in"), {"ada_12_9001_lab.zip": archive, "ada_12_9002_final.py": PASSES})
    course.grade()
    course.run("regrade", "out", "ada", "--file=final.py")
    assert course.scores() == {"ada_12": 10}


def test_accepting_the_listed_grades_counts_no_draft_and_a_choice_keeps_an_accepted_draft(course):
    course.write(
        "class.csv",
        "Identifier,Full name,Status,Grade,Maximum grade\nParticipant 12,Ada Bos,Draft (not submitted),,10\n",
    )
    folder(Path("in/Ada Bos_12_assignsubmission_file"), {"raft.py": FAILS, "final.py": PASSES})
    course.grade("--roster=class.csv")
    assert "is 'draft'" in course.run("accept", "out", "--listed")
    assert "left out: final.py\n    To confirm" in course.run("accept", "out", "ada")
    assert "question" not in course.run("regrade", "out", "ada", "--file=final.py")


def test_files_of_the_labs_own_tests_and_tools_cause_no_question(course):
    folder(Path("in/ada"), {"raft/raft.py": FAILS, "labrpc/__init__.py": "", "tests/lab.zip": b"PK\3\4"})
    folder(Path("in/ben"), {"mine.py": FAILS, "labtools/labrpc/__init__.py": "", "labtools/raft/raft.py": OLD})
    Path("in/ada/tests/link.py").symlink_to("lab.zip")
    course.grade()
    assert not withheld(course)


@pytest.mark.parametrize("file", ["./raft.py", "shardctrler/server_new.py", "in/ada/shardctrler/server_new.py"])
def test_one_file_cannot_replace_a_submission_of_several_pieces(course, monkeypatch, file):
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestBasic": "4A"})
    folder(Path("in/ada"), {"raft.py": PASSES, **CONTROLLER, "shardctrler/server_new.py": f"{SERVER}NEW = 1"})
    course.write("raft.py", FAILS)
    course.grade()
    assert "copy the submission into a new folder" in course.run("regrade", "out", "ada", "--file", file, status=2)
    course.run("return", "out")
    assert course.scores() == {"ada": 10}


def test_unchanged_reference_has_no_score_until_it_is_confirmed(course):
    course.write("in/ada.py", (HOME / "raft/raft.py").read_text())
    course.grade()
    assert "an unchanged file of the lab" in course.grades()["ada"]["withheld"]
    course.run("accept", "out", "ada")
    assert (course.grades()["ada"]["withheld"], course.scores()) == ("", {"ada": 10})


def test_files_that_no_rule_can_choose_between_wait_for_a_choice(course):
    folder(Path("in/ada"), {"one.py": FAILS, "two.py": PASSES})
    assert "its Raft may be in one.py, two.py" in course.grade()
    answer(course, "To choose", FILE="two.py")
    assert course.scores() == {"ada": 10}


def test_hunt_that_may_cost_points_must_run_first(course):
    course.write("in/ada.py", PASSES)
    course.write("in/ben.py", f"{PASSES}# Ben")
    course.grade()
    course.write("policy.toml", f"{POLICY}hunt = 10\nhunt_cost = 0")
    course.grade("--only=ada")
    assert not withheld(course)
    course.write("policy.toml", f"{POLICY}hunt = 10\nhunt_cost = 0.25")
    assert "ben has no score yet: trials are missing" in course.grade("--only=ada")
    answer(course, "To run them")
    assert not withheld(course)
