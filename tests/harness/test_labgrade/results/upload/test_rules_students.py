"""The rules of the upload for groups, renamed and excused students, and class lists of other kinds."""

import re
from pathlib import Path

import pytest

from support.course.late_course import answer, grade_with
from support.course.small_course import FAILS, PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ADA, MOODLE_ADA = "bosada_LATE_11_5001_raft.py", "Ada Bos_11_assignsubmission_file/raft.py"
WORKSHEET = "Identifier,Full name,Status,Grade,Maximum grade"


def pass_grades(course, ada, ben, row_of_ada='"Bos, Ada",11,abos', title="Raft (47)"):
    head = f"Student,ID,SIS Login ID,Section,{title}\nPoints Possible,,,,10"
    return grade_with(course, head, f"{row_of_ada},A,{ada}", f'"Eng, Ben",12,beng,A,{ben}')


@pytest.fixture
def uploaded(course):
    """Ada's score 5 and Ben's score 10 are in the upload."""
    course.write(f"in/{ADA}", PASSES)
    course.write("in/engben_12_5002_raft.py", f"{PASSES}# Ben")
    pass_grades(course, "", "")
    return course


def test_members_of_a_group_share_a_question_and_have_their_own_answers(course):
    course.write("in/red.py", PASSES)
    printed = grade_with(course, "Name,Group,Score", "Ada Bos,red,3.25", "Ben Eng,red,4", "Cy Fox,red,")
    assert "answer 1 question above" in printed
    assert course.upload() == {}
    course.run("accept", "out", "Ben Eng")
    assert "questions" not in answer(course, "To keep the gradebook's grade")
    assert course.upload() == {"Ben Eng": "10", "Cy Fox": "10"}
    assert (course.scores(), course.grades()["red"]["kept"]) == ({"red": 10}, "Ada Bos: 3.25")
    for page in "out/red/feedback.txt", "out/feedback/red.html":  # the others read these, too
        assert "For some members of the group" in Path(page).read_text()
        assert "3.25" not in Path(page).read_text()


def test_excused_member_gets_no_row_but_the_groups_page(course):
    course.write("in/red.py", PASSES)
    grade_with(course, "Name,Group,Score", "Ada Bos,red,EX", "Ben Eng,red,")
    assert course.upload() == {"Ben Eng": "10"}
    assert "a member who is excused" in Path("out/feedback/red.html").read_text()


def test_excused_student_gets_no_page_and_is_marked(uploaded):
    assert "questions" not in pass_grades(uploaded, "EX", "")
    assert uploaded.feedback_zip() == ["engben_12_5002_feedback.html"]
    assert "the lab's score does not count" in uploaded.run("explain", "out", "abos")
    page = Path("out/index.html").read_text()
    assert ">excused<" in page
    assert "10 of 10 points (median)" in page
    assert "is anonymous and not posted" in pass_grades(uploaded, "N/A", "N/A")


def test_kept_grade_outlasts_a_new_name_login_and_title(uploaded):
    pass_grades(uploaded, "7", "10")
    uploaded.run("return", "out", "--on-time=abos")
    uploaded.run("keep", "out", "abos")
    assert "questions" not in pass_grades(uploaded, "7", "10", '"Uhl, Ada",11,auhl', "Elections (47)")
    assert (uploaded.upload(), uploaded.scores()["bosada_11"]) == ({}, 7)


def test_cleared_grade_outlasts_a_new_order_of_ids(course):
    course.write("in/abos.py", PASSES)
    grade_with(course, "Name,ID,Login,Score", "Ada,11,abos,10")
    assert "may have cleared" in grade_with(course, "Login,Score,ID,Name", "abos,,11,Ada")


def test_uploaded_score_outlasts_a_new_order_of_ids(course):
    course.write("in/abos.py", FAILS)
    grade_with(course, "Name,ID,Login,Score", "Ada,11,abos,")
    course.write("in/abos.py", PASSES)
    assert "questions" not in grade_with(course, "Login,ID,Name,Score", "abos,11,Ada,0")
    assert course.upload() == {"abos": "10"}


@pytest.mark.parametrize(
    ("sender", "listed", "is_same"),
    [
        ("Eva Fox", "Eva Zed", True),
        ("Eva Fox", "Ben Eng", False),
        ("Group A", "John A. Smith", False),
        ("Jan de Vries", "Eva de Boer", False),
    ],
)
def test_student_who_is_renamed_on_moodle_keeps_her_submission(course, sender, listed, is_same):
    course.write(f"in/{sender}_12_assignsubmission_file/raft.py", PASSES)
    printed = grade_with(course, WORKSHEET, f"Participant 12,{listed},Submitted for grading,,10")
    assert ("questions" not in printed) == bool(course.upload()) == is_same


@pytest.mark.parametrize(("grade", "is_asked"), [("2.3", False), ("2.30", True)])
def test_score_that_moodle_has_rounded_does_not_differ(course, grade, is_asked):
    course.write(f"in/{MOODLE_ADA}", PASSES)
    row = "Participant 11,Ada Bos,Submitted for grading - 2 hours late,{},4.5"
    grade_with(course, WORKSHEET, row.format(""))
    assert course.upload() == {"Participant 11": "2.25"}
    assert ("questions" in grade_with(course, WORKSHEET, row.format(grade))) == is_asked
    assert course.upload() == {}


@pytest.mark.parametrize(
    ("file", "table"),
    [
        (ADA, "Student,ID,Section,Raft (47)\nPoints Possible,,,10\nAda Bos,11,A,0"),
        (MOODLE_ADA, f"{WORKSHEET}\nParticipant 11,Ada Bos,Submitted for grading,0.00,10"),
    ],
    ids=["canvas", "moodle"],
)
def test_grade_that_the_lab_has_not_uploaded_is_a_question_even_if_it_was_its_score(course, file, table):
    course.write(f"in/{file}", FAILS)
    course.grade()
    course.write("repaired.py", PASSES)
    course.run("regrade", "out", "ada" if file == MOODLE_ADA else "bosada", "--file=repaired.py")
    assert "the gradebook has 0" in grade_with(course, table)
    assert course.upload() == {}


@pytest.mark.parametrize("table", ["Name\nAda Bos", "Name,Score\nAda Bos,"])
def test_lower_score_waits_if_no_list_shows_the_earlier_upload(course, table):
    course.write("in/ada_bos.py", PASSES)
    grade_with(course, table)
    course.write("in/ada_bos.py", FAILS)
    assert "but you may have uploaded" in course.grade()
    course.run("return", "out")
    assert read_scores() == {}
    assert "questions" not in answer(course, "To upload the lab's score")
    assert course.upload() == {"Ada Bos": "0"}


def test_new_list_without_a_score_column_releases_no_lower_score(course):
    for code in PASSES, FAILS:
        course.write("in/ada_bos.py", code)
        grade_with(course, "Name", "Ada Bos")
    assert "you may have uploaded 10" in grade_with(course, "Name", "Ada Bos", "Cy Fox")
    answer(course, "To upload the lab's score")
    assert "questions" not in grade_with(course, "Name", "Ada Bos", "Ben Eng")
    assert read_scores() == {"Ada Bos": "0"}


@pytest.mark.parametrize(("grades", "rows"), [(["10", "", ""], 2), (["10", "10", ""], 1), (["10", "1", ""], 1)])
def test_grade_that_no_list_has_shown_gets_its_row_again(course, grades, rows):
    for name in "ada", "ben", "cyd":
        course.write(f"in/{name}.py", f"{PASSES}# {name}")
    for cells in ["", "", ""], grades:
        grade_with(course, "Name,Score\nAda,{}\nBen,{}\nCyd,{}".format(*cells))
    assert len(course.upload()) == rows


def test_empty_grade_is_filled_if_only_an_earlier_upload_has_arrived(course):
    course.write("in/engben_12_5002_raft.py", f"{PASSES}# Ben")
    pass_grades(course, "", "")
    course.write(f"in/{ADA}", PASSES)
    course.grade()
    assert "questions" not in pass_grades(course, "", "10")
    assert course.upload() == {"Bos, Ada": "5"}


def test_empty_grade_is_not_cleared_if_moodle_may_have_skipped_its_score(course):
    course.write(f"in/{MOODLE_ADA}", PASSES)
    course.write("in/Ben Eng_12_assignsubmission_file/raft.py", FAILS)
    times, cells = ",Last modified (submission),Last modified (grade)", ",1 December 2026 10:00,-"
    for grade in "", "10":
        rows = f"Participant 11,Ada Bos,Submitted,{grade},10{cells}", f"Participant 12,Ben Eng,Submitted,,10{cells}"
        assert "questions" not in grade_with(course, WORKSHEET + times, *rows)


def test_each_column_has_its_own_answers(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.write("class.csv", "Student,ID,Elections (1),Log (2)\nPoints Possible,,10,10\nAda Bos,11,7,")
    course.grade("--roster=class.csv", "--column=Elections (1)=Score")
    course.run("keep", "out", "ada")
    assert "questions" not in course.run("return", "out", "--column=Log (2)=Score")
    assert course.upload() == {"Ada Bos": "10"}
    assert "questions" not in course.run("return", "out", "--column=Elections (1)=Score")
    assert course.upload() == {}


def test_grader_asks_for_a_new_list_before_a_second_upload(uploaded):
    assert "pass a new one first" in uploaded.run("return", "out", "--on-time=abos")
    assert "pass a new one" not in pass_grades(uploaded, "5", "")


def test_table_of_the_feedback_adds_up(uploaded):
    table = Path("out/bosada_11/feedback.html").read_text().partition("</table>")[0]
    assert re.findall('class="number">([^<]*)</td>\\s*</tr>', table) == ["10 of 10", "\u22125", "5 of 10"]


def test_kept_grade_outlasts_another_language_of_moodle(course):
    course.write(f"in/{MOODLE_ADA}", PASSES)
    row = "{} 11,Ada Bos,Submitted for grading,7.00,10"
    assert "questions" in grade_with(course, WORKSHEET, row.format("Participant"))
    course.run("keep", "out", "ada")
    assert "questions" not in grade_with(course, WORKSHEET, row.format("Teilnehmer/in"))
    assert (course.upload(), course.scores()) == ({}, {"Ada_Bos_11": 7})


def test_kept_grade_outlasts_a_reopening(course):
    course.write(f"in/{MOODLE_ADA}", PASSES)
    grade_with(course, WORKSHEET, "Participant 11,Ada Bos,Submitted for grading,7.00,10")
    course.run("keep", "out", "ada")
    assert "questions" not in grade_with(course, WORKSHEET, "Participant 11,Ada Bos,Reopened,,10")
    assert (course.upload(), course.scores()) == ({}, {"Ada_Bos_11": 7})


def test_new_list_whose_only_change_is_an_attempt_shows_that_an_upload_has_not_arrived(course):
    """Ada's lower score then replaces nothing. Without any change, the folder would already have the list."""
    head = f"{WORKSHEET},Last modified (submission),Last modified (grade)"
    rows = "Participant 11,Ada Bos,Submitted,,10,1 December 2026 10:00,-\nParticipant 12,Ben Eng,Submitted,,10,{},-"
    course.write(f"in/{MOODLE_ADA}", PASSES)
    grade_with(course, head, rows.format("1 December 2026 10:00"))
    course.write("other.py", FAILS)
    assert "you may have uploaded 10" in course.run("regrade", "out", "ada", "--file=other.py")
    grade_with(course, head, rows.format("2 December 2026 10:00"))
    assert course.upload(score=2) == {"Participant 11": "0"}


def test_feedback_of_an_excused_student_speaks_of_no_member(uploaded):
    pass_grades(uploaded, "EX", "10")
    assert "member" not in Path("out/bosada_11/feedback.txt").read_text()


def test_score_waits_while_another_submission_may_be_from_the_same_student(course):
    course.write("in/s1.py", PASSES)
    course.write("in/ada_bos.py", FAILS)
    grade_with(course, "Name,ID", "Ada Bos,s1", "Ada Bos,s2")
    assert (course.upload(), course.scores()["s1"]) == ({}, None)
    course.run("assign", "out", "ada_bos", "s2")
    assert course.upload(key=1) == {"s1": "10", "s2": "0"}
