"""A remembered grade belongs to one assignment and one attempt."""

import json
from pathlib import Path

import pytest

from labgrade.results.student_history import StudentHistory
from labgrade.results.upload_history import UploadHistory
from labgrade.running import batch
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course

FIRST, SECOND = "Friday, 18 December 2026, 3:02 PM", "Tuesday, 22 December 2026, 3:02 PM"
NEW_OUT = "grade SUBMISSIONS --out out-2B --policy POLICY -m '2A or 2B'"
REOPENED = "Monday, 21 December 2026, 9:00 AM"
GRADED = "Wednesday, 23 December 2026, 9:00 AM"


def pass_gradebook(course, column, grades, first_title="Elections (1)", is_reversed=False):
    rows = [f"Student,ID,SIS Login ID,Section,{first_title},Log (2)", "Points Possible,,,,10,10"]
    rows.append(f"Ada Bos,11,abos,A,{grades}")
    course.write("class.csv", "\n".join(",".join(row.split(",")[:: -1 if is_reversed else 1]) for row in rows))
    return course.run("return", "out", "--roster=class.csv", f"--column={column}=Score")


def as_version_1_8():
    file = Path("out/uploads.json")
    history = json.loads(file.read_text())
    del history["assignment"], history["other_assignments"], history["platform"]
    for student in history["students"].values():
        del student["attempt_times"], student["earlier_attempt_times"], student["files"], student["previous"]
    file.write_text(json.dumps(history))


@pytest.fixture
def canvas(course):
    """The lab gives Ada 10, and the staff has kept her 7 in the first assignment."""
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.grade()
    pass_gradebook(course, "Elections (1)", "7,")
    course.run("keep", "out", "abos")
    return course


@pytest.mark.parametrize("is_old_folder", [False, True])
def test_each_column_has_its_own_grades_and_answers(canvas, is_old_folder):
    if is_old_folder:
        as_version_1_8()
    assert "questions" not in pass_gradebook(canvas, "Log (2)", "7,")
    assert canvas.upload() == {"Ada Bos": "10"}
    assert "questions" not in pass_gradebook(canvas, "Elections (1)", "7,10")
    assert canvas.upload() == {}


def test_answer_outlasts_a_new_title_and_a_new_order_of_columns(canvas):
    assert "questions" not in pass_gradebook(canvas, "Votes (1)", "7,", first_title="Votes (1)", is_reversed=True)
    assert Path("out/scores.csv").read_text() == "Student,ID,SIS Login ID,Section,Votes (1)\nPoints Possible,,,,10\n"


def test_cleared_grade_outlasts_a_new_order_of_ids_in_any_list(course):
    course.write("in/abos.py", PASSES)
    for table in "Name,ID,Login,Score\nAda,11,abos,10", "Login,Score,ID,Name\nabos,,11,Ada":
        course.write("class.csv", table)
        printed = course.grade("--roster=class.csv")
    assert "may have cleared" in printed


def add_part(course, monkeypatch, *options, download="in"):
    tests = {"2A": "TestInitialElection2A", "2B": "TestBasicAgree2B"}
    monkeypatch.setattr(batch, "collect", lambda grading: {tests[part]: part for part in grading.parts.split(" or ")})
    return course.run("grade", *map(str, Path(download).iterdir()), "--out=out", "-m2A or 2B", *options)


@pytest.mark.parametrize("answer", ["grade in/* --out out --add-parts", "return out --add-parts"])
def test_further_part_is_graded_and_only_the_upload_waits(canvas, monkeypatch, answer):
    question = f"{NEW_OUT} --roster CLASS_LIST --column 'NEW TITLE=Score'`"
    files = [Path("out/scores.csv"), Path("out/feedback.zip")]
    assert question in add_part(canvas, monkeypatch)
    assert canvas.scores() == {"bosada_11": 20}
    for command in "grade in/* --out out", "return out", "status out":
        assert question in canvas.follow(command)
        assert not any(map(Path.exists, files))
    canvas.follow(answer)
    assert "questions" not in canvas.run("return", "out")
    assert all(map(Path.exists, files))
    assert not Path("out/before-further-parts").exists()
    assert canvas.upload() == {}  # her 7 is still kept


def grade_next_assignment(course, monkeypatch):
    """Grade other files with a further part into the same folder, and return the printed way back."""
    course.write("next/bosada_11_6001_raft-1.py", FAILS, hours_ago=-1)
    course.write("next/engben_12_6002_raft.py", PASSES, hours_ago=-1)
    printed = add_part(course, monkeypatch, download="next")
    return printed.partition("To go back")[2].split("`")[1]


def contents_of_folder():
    files = [path for path in Path("out").rglob("*") if path.suffix in (".py", ".csv") or path.name == "uploads.json"]
    return {path: path.read_bytes() for path in files}


def test_way_back_restores_files_scores_and_answers(canvas, monkeypatch):
    canvas.grade()
    before = contents_of_folder()
    way_back = grade_next_assignment(canvas, monkeypatch)
    assert canvas.scores()["bosada_11"] == 0
    assert "questions" not in canvas.follow(way_back.replace("SUBMISSIONS", "in/*"))
    assert contents_of_folder() == before
    assert canvas.upload() == {}  # her 7 is still kept


def test_way_back_repeats_a_restoration_that_a_full_disk_has_stopped(canvas, monkeypatch):
    way_back = grade_next_assignment(canvas, monkeypatch)
    Path("out/roster.csv").write_text("")
    canvas.follow(way_back.replace("SUBMISSIONS", "in/*"))
    assert canvas.scores() == {"bosada_11": 10}


def test_way_back_keeps_the_files_of_the_staff_and_needs_a_download(canvas, monkeypatch):
    way_back = grade_next_assignment(canvas, monkeypatch)
    Path("out/notes.txt").write_text("ask Ada")
    assert "SUBMISSIONS: there is no such file" in canvas.follow(way_back, status=2)
    assert Path("out/before-further-parts").exists()
    canvas.follow(way_back.replace("SUBMISSIONS", "in/*"))
    assert Path("out/notes.txt").read_text() == "ask Ada"


def test_way_back_with_the_next_download_uploads_nothing_and_can_be_repeated(canvas, monkeypatch):
    way_back = grade_next_assignment(canvas, monkeypatch)
    assert "may have replaced this assignment's files" in canvas.follow(way_back.replace("SUBMISSIONS", "next/*"))
    assert not Path("out/scores.csv").exists()
    canvas.follow(way_back.replace("SUBMISSIONS", "in/*"))
    assert canvas.scores() == {"bosada_11": 10}


@pytest.mark.parametrize(
    "command",
    [
        "return out --late abos",
        "return out --roster class.csv",
        "grade next/* --out out --late abos",
        "grade next/* --out out --roster other.csv",
        "remove out engben_12",
        "regrade out abos --file in/bosada_11_5001_raft.py",
    ],
)
def test_folder_that_waits_refuses_a_decision(canvas, monkeypatch, command):
    grade_next_assignment(canvas, monkeypatch)
    canvas.write("other.csv", Path("class.csv").read_text().replace("7,", "8,"))
    before = contents_of_folder(), canvas.run("status", "out")
    assert "--add-parts" in canvas.follow(command, status=2)
    assert (contents_of_folder(), canvas.run("status", "out")) == before
    canvas.run("return", "out", "--add-parts")
    canvas.follow(command)


def test_command_that_added_a_part_can_be_repeated_and_the_way_back_names_its_decision(canvas, monkeypatch):
    for _ in range(2):
        add_part(canvas, monkeypatch, "--late=abos")
    printed = canvas.follow("grade in/* --out out -m 2A")
    assert "discarded; repeat any that belong to this assignment:\n  Ada Bos: late" in printed
    assert "no score has changed" not in printed


def test_further_part_needs_no_answer_if_it_gets_a_column_of_its_own(course, monkeypatch):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.grade()
    assert "questions" not in add_part(course, monkeypatch)


def pass_worksheet(course, grade, submitted, graded, status="Submitted for grading", can_change="Yes", more=""):
    titles = "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed"
    row = f'Participant 11,Ada Bos,{status},{grade},10.00,{can_change},"{graded}","{submitted}"'
    course.write("class.csv", f"{titles},Last modified (grade),Last modified (submission)\n{row}\n{more}")
    return course.grade("--roster=class.csv")


def download_new_files(course):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", f"{PASSES}# better", hours_ago=-1)


@pytest.fixture
def moodle(course):
    """The lab gives Ada 10, and the staff has kept her 7 for the first attempt."""
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    pass_worksheet(course, "7.00", FIRST, GRADED)
    course.run("keep", "out", "Ada Bos")
    return course


@pytest.mark.parametrize("is_old_folder", [False, True])
@pytest.mark.parametrize(
    ("row", "has_row"),
    [((SECOND, "-"), True), ((SECOND, GRADED), False), ((FIRST, "-"), False), ((SECOND, "-", "Reopened"), False)],
    ids=["new attempt", "cleared", "old download", "nothing handed in yet"],
)
def test_only_a_new_attempt_gets_its_row_unasked(moodle, is_old_folder, row, has_row):
    if is_old_folder:
        as_version_1_8()
    download_new_files(moodle)
    moodle.grade()
    assert ("questions" not in pass_worksheet(moodle, "", *row)) == (has_row or "Reopened" in row)
    assert bool(moodle.upload()) == has_row


def test_overruled_score_does_not_go_to_a_new_attempt_before_its_files(moodle):
    assert "has kept" in pass_worksheet(moodle, "", SECOND, "-")
    moodle.run("keep", "out", "Ada Bos")
    download_new_files(moodle)
    pass_worksheet(moodle, "", SECOND, "-")
    assert moodle.upload()


def test_new_attempt_with_the_same_files_gets_its_row_after_one_answer(moodle):
    moodle.run("accept", "out", "Ada Bos")
    assert "the graded files are from before it" in pass_worksheet(moodle, "", SECOND, "-")
    moodle.run("accept", "out", "--listed")
    assert not moodle.upload()
    assert not moodle.corrections()
    moodle.run("accept", "out", "Ada Bos")
    assert moodle.upload()
    assert "questions" not in pass_worksheet(moodle, "10.00", SECOND, GRADED)


@pytest.mark.parametrize("is_old_folder", [False, True])
@pytest.mark.parametrize("sees_the_reopening", [False, True])
@pytest.mark.parametrize(
    ("status", "grade", "time_of_grade"),
    [("Reopened", "", "-"), ("Reopened", "", REOPENED), ("Draft (not submitted)", "10.00", REOPENED)],
    ids=["new attempt", "new attempt with feedback", "reverted to a draft"],
)
def test_only_new_files_get_a_row_after_a_reopening(
    course, is_old_folder, sees_the_reopening, status, grade, time_of_grade
):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    pass_worksheet(course, "", FIRST, "-")
    if is_old_folder:
        as_version_1_8()
    if sees_the_reopening:
        pass_worksheet(course, grade, FIRST if grade else REOPENED, time_of_grade, status)
        assert not course.upload()
        assert not Path("out/feedback.zip").exists()
    late = "Submitted for grading - 2 hours late"
    assert "answer 1 question" in pass_worksheet(course, grade, SECOND, time_of_grade, late)
    assert not course.upload()
    download_new_files(course)
    pass_worksheet(course, grade, SECOND, time_of_grade, late)
    if grade:  # the penalty would lower it
        assert not course.upload()
        course.run("accept", "out", "Ada Bos")
    assert course.upload(score=2) == {"Participant 11": "5"}
    if not grade:  # a second upload would cost an attempt
        course.run("return", "out", "--roster=class.csv")
        assert "first pass a new grading worksheet" in course.run("return", "out")


@pytest.mark.parametrize(
    ("first", "second", "grade", "answer", "upload"),
    [
        (PASSES, FAILS, "10.00", "", {}),
        (PASSES, PASSES, "7.00", "keep", {}),
        (FAILS, PASSES, "7.00", "", {}),
        (FAILS, PASSES, "0.00", "", {"Participant 11": "10"}),
    ],
    ids=["lower", "kept", "a colleague's grade", "higher than the lab's own"],
)
def test_edit_after_grading_only_raises_the_labs_own_score_unasked(course, first, second, grade, answer, upload):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", first)
    pass_worksheet(course, "", FIRST, "-")
    pass_worksheet(course, grade, FIRST, REOPENED)
    if answer:
        course.run(answer, "out", "Ada Bos")
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", f"{second}# edited", hours_ago=-1)
    assert ("questions" in pass_worksheet(course, grade, SECOND, REOPENED)) == (not upload)
    assert course.upload(score=2) == upload


def test_lower_score_for_new_files_waits_for_a_new_class_list(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.grade()
    pass_gradebook(course, "Elections (1)", ",")
    course.write("again/bosada_11_5002_raft-1.py", FAILS, hours_ago=-1)
    assert "pass a new class list" in course.grade(files="again/*")
    assert not course.upload()
    assert "the gradebook has 10" in pass_gradebook(course, "Elections (1)", "10,")


def test_class_list_without_the_grade_releases_no_lower_score(course):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    course.grade()
    pass_gradebook(course, "Elections (1)", ",")
    course.write("again/bosada_11_5002_raft-1.py", FAILS, hours_ago=-1)
    course.grade(files="again/*")
    assert "score less than the last scores.csv" in pass_gradebook(course, "Elections (1)", ",")
    assert not course.upload()
    course.run("accept", "out", "bosada_11")
    assert list(course.upload().values()) == ["0"]


@pytest.fixture
def lower(course):
    """Ada's first files got 10, which no gradebook shows. Her new files are late, and get 5."""
    course.write("in/bosada_11_5001_raft.py", PASSES, hours_ago=5)
    course.grade()
    pass_gradebook(course, "Elections (1)", ",")
    course.write("again/bosada_LATE_11_5002_raft-1.py", f"{PASSES}# tidied up")
    course.grade(files="again/*")
    return course


@pytest.mark.parametrize("is_accepted", [False, True])
def test_keep_without_a_grade_names_the_way_to_the_earlier_files(lower, is_accepted):
    if is_accepted:
        lower.run("accept", "out", "abos")
        assert [undo for *_, undo in lower.corrections()] == ["regrade out bosada_11 --file FILE"]
    command = lower.run("keep", "out", "abos", status=2).partition("as FILE: `")[2].partition("`")[0]
    assert "questions" not in lower.follow(command.replace("FILE", "in/bosada_11_5001_raft.py"))
    assert lower.upload() == {"Ada Bos": "10"}
    assert "accepted" not in lower.run("status", "out")


def test_lower_score_waits_if_only_the_next_class_list_shows_the_lateness(course):
    course.write("policy.toml", f'{POLICY}due = "2026-12-04"')
    course.write("class.csv", "Name,Submitted\nAda Bos,2026-12-01")
    for comment in "", "# notes":
        course.write("in/ada_bos.py", PASSES + comment)
        course.grade("--roster=class.csv")
    course.write("class.csv", "Name,Submitted\nAda Bos,2026-12-07")
    printed = course.run("return", "out", "--roster=class.csv")
    assert not course.upload()
    assert "questions" not in course.follow(printed.partition("as on time: `")[2].partition("`")[0])
    assert course.upload() == {"Ada Bos": "10"}


def test_listed_knows_the_question_about_a_lower_score(lower):
    assert "--listed skips Ada Bos" in lower.run("keep", "out", "--listed")
    assert "questions" not in lower.run("accept", "out", "--listed")
    assert lower.upload() == {"Ada Bos": "5"}


def test_command_for_conflicting_grades_answers_no_other_question(lower):
    for file in "engben_12_5003_raft.py", "foxcy_13_5004_raft.py":
        lower.write(f"again/{file}", PASSES)
    lower.write("class.csv", Path("class.csv").read_text() + "\nBen Eng,12,ben,A,3,\nCy Fox,13,cy,A,4,")
    printed = lower.grade("--roster=class.csv", files="again/*")
    lower.follow(printed.partition("To upload the lab's score: `")[2].partition("`")[0])
    assert lower.upload() == {"Ben Eng": "10", "Cy Fox": "10"}


@pytest.mark.parametrize("table", ["Name\nAda Bos", "Name,Score\nAda Bos,", "Name,Submitted\nAda Bos,2026-12-01"])
def test_lower_score_waits_with_any_columns(course, table):
    course.write("class.csv", table)
    for code in PASSES, FAILS:
        course.write("in/ada_bos.py", code)
        printed = course.grade("--roster=class.csv")
    assert "score less than the last scores.csv" in printed
    assert not course.upload()
    course.run("accept", "out", "ada_bos")
    assert course.upload() == {"Ada Bos": "0"}


@pytest.mark.parametrize(
    "table",
    [
        "Student,ID,SIS User ID,Section,Raft (47)\nPoints Possible,,,,10\nAda Bos,11,9000,A,",
        "Name,ID,Score\nAda Bos,11,",
        "",
    ],
    ids=["Canvas", "the staff's own list", "no class list"],
)
def test_open_question_does_not_hide_the_reminder(course, table):
    course.write("in/bosada_11_5001_raft.py", PASSES)
    for file in "5002_one.py", "5003_two.py":
        course.write(f"in/engben_12_{file}", f"{PASSES}# {file}")
    course.write("class.csv", table)
    options = ["--roster=class.csv"] if table else []
    assert "first pass a new" not in course.grade(*options)
    printed = course.run("regrade", "out", "bosada_11")
    assert "above before you upload" in printed
    assert "first pass a new" in printed


def test_changed_score_outside_the_upload_is_not_denied(course):
    course.write("class.csv", "Name,Score\nAda Bos,EX\nBen Eng,")
    for name in "ada_bos", "ben_eng":
        course.write(f"in/{name}.py", PASSES)
    course.grade("--roster=class.csv")
    assert "only scores that are not in the upload have changed" in course.run("return", "out", "--late=ada_bos")
    assert "no score has changed" in course.run("return", "out")


def test_same_files_in_a_late_attempt_stay_punctual_after_one_answer(course):
    download_new_files(course)
    pass_worksheet(course, "", FIRST, "-")
    late = "Submitted for grading - 2 hours late"
    assert "answer 1 question" in pass_worksheet(course, "", SECOND, "-", late)
    assert "questions" not in course.run("accept", "out", "Ada Bos")
    assert course.upload(score=2) == {"Participant 11": "10"}


@pytest.mark.parametrize("is_corrected", [False, True])
def test_score_that_changed_before_the_reopening_was_seen_gets_a_note(course, is_corrected):
    download_new_files(course)
    pass_worksheet(course, "", FIRST, "-")
    if is_corrected:
        course.run("return", "out", "--late=Ada Bos")
    printed = pass_worksheet(course, "", REOPENED, "-", "Reopened")
    assert ("enter the new score in Moodle's gradebook: Ada Bos (5, not 10)" in printed) == is_corrected
    assert not course.upload()


def test_corrected_score_goes_to_a_reopened_attempt_only_by_name_and_only_once(course):
    download_new_files(course)
    pass_worksheet(course, "", FIRST, "-")
    assert "in any upload" not in pass_worksheet(course, "", REOPENED, "-", "Reopened")
    assert "score of 5 has not been in any upload" in course.run("return", "out", "--late=Ada Bos")
    course.run("accept", "out", "Ada Bos")
    assert course.upload()
    assert "in any upload" not in pass_worksheet(course, "", SECOND, "-", "Reopened")
    assert not course.upload()


@pytest.mark.parametrize("status", ["Reopened", "Draft (not submitted)"])
def test_files_from_before_the_submission_need_an_answer_in_any_folder(course, status):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", FAILS)
    pass_worksheet(course, "", FIRST, "-")
    download_new_files(course)
    pass_worksheet(course, "", REOPENED, "-", status)
    assert "Download the submissions again" in pass_worksheet(course, "", SECOND, "-")
    course.write("again/Ada Bos_11_assignsubmission_file/raft.py", f"{PASSES}# better", hours_ago=-2)
    assert "the same files were handed in again" in course.grade(files="again/*")
    assert not course.upload()
    course.run("accept", "out", "Ada Bos")
    assert course.upload()


def test_correction_does_not_stand_for_the_files_of_a_new_attempt(course):
    download_new_files(course)
    for time in FIRST, SECOND:
        pass_worksheet(course, "", time, "-")
    course.write("repaired.py", PASSES)
    assert "Download the submissions again" in course.run("regrade", "out", "Ada Bos", "--file=repaired.py")


def test_worksheet_from_before_the_reopening_gives_no_row(course):
    download_new_files(course)
    pass_worksheet(course, "", FIRST, "-")
    pass_worksheet(course, "", REOPENED, "-", "Reopened")
    assert "old download" in pass_worksheet(course, "", FIRST, "-")
    assert not course.upload()


def test_first_submission_is_no_new_attempt(course):
    download_new_files(course)
    pass_worksheet(course, "", "-", "-", "No submission")
    assert "attempt" not in pass_worksheet(course, "", FIRST, "-")


def test_download_of_an_earlier_attempt_leaves_no_trace(moodle):
    download_new_files(moodle)
    pass_worksheet(moodle, "", SECOND, "-")
    assert "old download" in pass_worksheet(moodle, "7.00", FIRST, GRADED)
    assert "questions" not in pass_worksheet(moodle, "", SECOND, "-")


@pytest.mark.parametrize(
    ("code", "can_change", "caveat"), [(PASSES, "No", "skips this row until you unlock"), (FAILS, "Yes", "may skip")]
)
def test_lines_about_a_row_say_if_moodle_skips_it(moodle, code, can_change, caveat):
    moodle.write("in/Ada Bos_11_assignsubmission_file/raft.py", code, hours_ago=-1)
    printed = pass_worksheet(moodle, "7.00", FIRST, GRADED, can_change=can_change)
    assert ("0 now, not in the upload" in printed) == (code == FAILS)
    assert moodle.run("accept", "out", "Ada Bos").count(f", but Moodle {caveat}") == 2


@pytest.mark.parametrize("assignments", [("(1)", ""), ("", "(1)")])
def test_list_that_names_no_assignment_continues_the_history(assignments):
    history = UploadHistory({"ada": StudentHistory()})
    for assignment in assignments:
        history = history.for_assignment(assignment)
    assert (list(history.students), history.assignment) == (["ada"], "(1)")


def test_question_about_a_further_part_names_only_the_lists_in_use(course, monkeypatch):
    download_new_files(course)
    course.write("policy.toml", f'{POLICY}assignment = "Grade"')
    course.grade()
    assert f"{NEW_OUT}`" in add_part(course, monkeypatch)
    pass_worksheet(course, "", FIRST, "-")
    course.write("groups.csv", "Name,Group\nAda Bos,Owls")
    assert f"{NEW_OUT} --roster CLASS_LIST --groups GROUPS`" in add_part(course, monkeypatch, "--groups=groups.csv")


@pytest.mark.parametrize(
    ("first", "second", "is_new"),
    [
        (FIRST, "Freitag, 18. Dezember 2026, 15:02", False),
        ("18. joulukuuta 2026, 15.02", "22. joulukuuta 2026, 15.02", True),
    ],
)
def test_attempts_are_told_apart_in_any_language(course, first, second, is_new):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    pass_worksheet(course, "10.00", first, GRADED)
    download_new_files(course)
    pass_worksheet(course, "", second, "-")
    assert bool(course.upload()) == is_new


def test_score_for_an_earlier_attempt_is_not_taken_for_the_labs_own(course):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    pass_worksheet(course, "", FIRST, "-", "Submitted for grading - 2 hours late")
    download_new_files(course)
    pass_worksheet(course, "", SECOND, "-")
    assert "the gradebook has 5, and the lab's score is 10" in pass_worksheet(course, "5.00", SECOND, GRADED)


@pytest.mark.parametrize(
    ("rows", "is_cleared"),
    [([(FIRST, GRADED)], True), ([(FIRST, "-")], False), ([(SECOND, "-"), (SECOND, GRADED)], False)],
    ids=["cleared", "skipped by the import", "new attempt with a comment"],
)
def test_classmates_grade_shows_only_that_this_attempts_grade_was_cleared(course, rows, is_cleared):
    download_new_files(course)
    course.write("in/Ben Eng_12_assignsubmission_file/raft.py", PASSES)
    ben = f'Participant 12,Ben Eng,Submitted for grading,GRADE,10.00,Yes,"{GRADED}","{FIRST}"'
    pass_worksheet(course, "", FIRST, "-", more=ben.replace("GRADE", ""))
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", f"{PASSES}# newer", hours_ago=-2)
    for row in rows:
        printed = pass_worksheet(course, "", *row, more=ben.replace("GRADE", "10.00"))
    assert ("may have cleared" in printed) == is_cleared


@pytest.mark.parametrize(("answer", "is_new"), [("", True), ("keep", False)])
def test_upgrade_asks_for_the_files_of_an_attempt_that_was_called_cleared(course, answer, is_new):
    download_new_files(course)
    pass_worksheet(course, "10.00", FIRST, GRADED)
    assert "may have cleared" in pass_worksheet(course, "", FIRST, "-")  # as version 1.8 asked for any attempt
    if answer:
        course.run(answer, "out", "Ada Bos")
    as_version_1_8()
    assert ("the worksheet has a new attempt" in course.run("return", "out")) == is_new
    assert not course.upload()


def test_upgrade_asks_for_the_files_of_an_attempt_whose_outdated_grade_was_in_question(course):
    download_new_files(course)
    assert "the gradebook has 6" in pass_worksheet(course, "6.00", FIRST, REOPENED)
    as_version_1_8()
    roster = Path("out/roster.csv")  # that version asked the same question after she had handed in again
    roster.write_text(roster.read_text().replace(FIRST, SECOND))
    assert "the worksheet has a new attempt" in course.run("return", "out")
    assert not course.upload()


def test_upgrade_keeps_a_grade_from_a_reopened_attempt(moodle):
    as_version_1_8()
    assert "has kept" in pass_worksheet(moodle, "", SECOND, "-", "Reopened")
    assert not moodle.upload()


def test_upload_raises_a_score_from_before_the_first_worksheet(course):
    download_new_files(course)
    course.grade("--late=Ada Bos")
    course.run("return", "out", "--on-time=Ada Bos")
    pass_worksheet(course, "", FIRST, "-")
    as_version_1_8()
    assert "Ada Bos: 5 by 10" in pass_worksheet(course, "5.00", FIRST, GRADED)
