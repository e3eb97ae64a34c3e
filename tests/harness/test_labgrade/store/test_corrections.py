"""`regrade --file` grades the student's own file, and no later command undoes it by accident."""

import re
import shlex
import shutil
from pathlib import Path

import pytest

from support.course.late_course import DUE, WORKSHEET, answer, export_from_gradescope, grade_with, outcome
from support.course.small_course import FAILS, PASSES, POLICY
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
    course.write(f"in1/{old}", FAILS)
    course.write(f"in2/{new}", f"{FAILS}x = 1")
    folder(Path(), {"in2/ben.py": PASSES, "sent.py": PASSES})
    for files in "in1/*", "in2/*":
        course.grade(files=files)
    course.run(*decision)
    before = course.scores()
    is_asked = "questions" in course.grade(files="in1/*")
    assert is_asked == (old == new and "regrade" in decision)  # only Canvas's numbers show that the files are older
    if is_asked:
        answer(course, "If it is an old download")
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


# -- other attempts to correct an upload -----------------------------------------------------------------------------

UPLOADS = {"Canvas": "in/bosada_12_9001_raft.py", "Gradescope": "in/submission_7/raft.py", "Moodle": f"in/{ADA}"}


def grade_upload(course, platform, code=FAILS):
    """Grade Ada's upload, with Moodle's worksheet or a plain class list."""
    if platform == "Gradescope":
        export_from_gradescope(course, "2026-12-04 12:00:00 Z")
        course.write("policy.toml", f'{POLICY}due = "{DUE}"')
    course.write(UPLOADS[platform], code)
    if platform == "Moodle":
        return grade_with(course, WORKSHEET, "Participant 12,Ada Bos,Submitted for grading,,10,4 December 2026 9:15,-")
    return grade_with(course, "Name,ID", "Ada Bos,abos")


def assert_uploads(course, points):
    assert list(course.upload(score=2).values()) == [points]


@pytest.mark.parametrize("platform", UPLOADS)
def test_loose_file_is_refused_with_a_command_that_grades_it(course, platform):
    grade_upload(course, platform)
    course.write("mail/Ada Bos.py", PASSES)
    assert "Nothing was graded" in course.run("grade", "mail/Ada Bos.py", "--out=out", status=2)
    assert outcome(course) == 0
    answer(course, "To let it replace the upload")
    assert outcome(course) == 10
    assert "left out, because the folder already has it" in course.grade(files="in/* mail/*")
    assert_uploads(course, "10")


@pytest.mark.parametrize(
    ("platform", "purpose"),
    [
        ("Canvas", "To grade the changed files"),
        ("Gradescope", "To grade the changed files"),
        ("Moodle", "If you have edited them"),
    ],
)
def test_edited_download_is_a_question_with_a_command_that_grades_it(course, platform, purpose):
    grade_upload(course, platform)
    course.write(UPLOADS[platform], PASSES)
    course.grade()
    assert list(course.scores().values()) == [None]
    assert "questions" not in answer(course, purpose)
    assert re.match(r"\$ regrade out \S+ --file ", course.transcript[-1])
    assert "questions" not in course.grade()
    assert_uploads(course, "10")

    Path("in").rename("edited")
    assert "questions" not in grade_upload(course, platform)  # a new download lacks the edit
    assert_uploads(course, "10")


@pytest.mark.parametrize("platform", ["Canvas", "Gradescope"])
def test_edit_of_a_download_can_be_rejected(course, platform):
    grade_upload(course, platform)
    course.write(UPLOADS[platform], PASSES)
    course.grade()
    answer(course, "To grade the earlier ones")
    assert "questions" not in course.grade()
    assert_uploads(course, "0")


def test_edit_that_looks_like_a_new_upload_gets_a_note_with_a_command(course):
    """Without a worksheet, nothing tells an edit from Moodle's next download."""
    for code in FAILS, PASSES:
        course.write(f"in/{ADA}", code)
        printed = course.grade()
    assert "these count as new uploads: Ada_Bos_12" in printed
    answer(course, "If you have edited the files", NAME="Ada_Bos_12", FILE=shlex.quote(f"in/{ADA}"))
    assert outcome(course) == 10


@pytest.mark.parametrize("platform", ["Canvas", "Moodle"], ids=["a file", "a folder"])
@pytest.mark.parametrize("is_deleted", [False, True], ids=["edited", "deleted"])
def test_damaged_kept_copy_is_refused_until_its_download_restores_it(course, platform, is_deleted):
    grade_upload(course, platform)
    (kept,) = Path("out/files").rglob("*raft.py")
    if is_deleted:
        shutil.rmtree(Path(*kept.parts[:3]))
    else:
        kept.write_text(PASSES)
    assert "is edited or missing" in course.run("regrade", "out", "ada", status=2)
    assert "is edited or missing" in course.run("grade", "--out=out", "--trials=2")
    assert list(course.scores().values()) == [None]

    assert "questions" not in course.grade("--trials=2")
    assert kept.read_text() == FAILS
    course.run("regrade", "out", "ada")
    assert_uploads(course, "0")


def test_archive_with_the_name_of_a_tools_folder_is_no_edit(course):
    course.write("in/ada/raft.py", PASSES)
    course.write("in/ada/venv.zip", PASSES)
    course.grade()
    course.run("regrade", "out", "ada")
    assert course.scores() == {"ada": 10}
