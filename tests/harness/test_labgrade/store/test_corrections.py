"""`regrade --file` grades the student's own file, and no later command undoes it by accident."""

import shutil
from pathlib import Path

import pytest

from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course
from support.course.submissions import folder

pytestmark = pytest.mark.quick

ADA = "Ada Bos_12_assignsubmission_file/raft.py"
BEN = "Ben Eng_13_assignsubmission_file/raft.py"


@pytest.mark.parametrize(("ada", "ben"), [(ADA, BEN), ("ada.py", "ben.py")])
def test_download_stands_only_for_the_students_own_files(course, ada, ben):
    folder(Path("first"), {ada: "x = 1", ben: PASSES})
    folder(Path("second"), {ada: FAILS, ben: PASSES})
    course.grade(files="second/*")
    course.run("regrade", "out", "ada", "--file=first")
    assert list(course.scores().values()) == [None, 10]
    assert "defines" in next(iter(course.grades().values()))["reason"]


def test_second_mail_of_the_same_name_is_not_graded_for_the_first_student(course):
    folder(Path(), {f"in/{ADA}": FAILS, f"in/{BEN}": FAILS, "raft.py": PASSES})
    course.grade()
    course.run("regrade", "out", "ada", "--file=./raft.py")
    course.write("raft.py", f"{FAILS}# Ben's")
    course.run("regrade", "out", "ben", "--file=./raft.py")
    Path("raft.py").unlink()
    course.grade("--trials=2")
    assert course.scores() == {"Ada_Bos_12": 10, "Ben_Eng_13": 0}


def test_upload_of_another_student_is_refused(course):
    folder(Path("in"), {"ada.py": FAILS, "ben.py": PASSES})
    course.grade()
    assert "counts for ben" in course.run("regrade", "out", "ada", "--file=in/ben.py", status=2)


def test_name_of_a_candidate_and_of_a_file_here_gets_a_note(course):
    folder(Path(), {"in/ada/raft.py": FAILS, "in/ada/old.py": f"{FAILS}x = 1", "raft.py": PASSES})
    course.grade()
    assert "write ./raft.py" in course.run("regrade", "out", "ada", "--file=raft.py")
    course.run("regrade", "out", "ada", "--file=./raft.py")
    assert course.scores() == {"ada": 10}


@pytest.mark.parametrize(("old", "new"), [(ADA, ADA), ("ada_12_9001_raft.py", "ada_12_9002_raft-1.py")])
@pytest.mark.parametrize("decision", [["regrade", "out", "ada", "--file=sent.py"], ["remove", "out", "ada"]])
def test_older_download_undoes_no_decision(course, old, new, decision):
    course.write(f"in1/{old}", FAILS, hours_ago=5)
    course.write(f"in2/{new}", f"{FAILS}x = 1")
    folder(Path(), {"in2/ben.py": PASSES, "sent.py": PASSES})
    course.grade(files="in?/*")
    course.run(*decision)
    before = course.scores()
    course.grade(files="in1/*")
    assert course.scores() == before


def test_older_upload_does_not_replace_a_newer_one_that_is_gone(course):
    folder(Path(), {"in1/ada_12_9001_raft.py": FAILS, "in2/ada_12_9002_raft-1.py": PASSES})
    course.grade(files="in2/*")
    shutil.rmtree("in2")
    course.grade(files="in1/*")
    assert course.scores() == {"ada_12": 10}


@pytest.mark.parametrize("file", ["raft.py.bak", "in/ada/raft.py.bak"])
def test_file_that_is_no_module_is_refused(course, file):
    folder(Path("in/ada"), {"raft.py": FAILS, "raft.py.bak": PASSES})
    course.grade()
    assert "cannot run under this name" in course.run("regrade", "out", "ada", "--file", file, status=2)
