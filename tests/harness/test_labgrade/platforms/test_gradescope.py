"""Tests of Gradescope's "Export Submissions": each folder gets the students and the time that the YAML file has."""

import shutil
from pathlib import Path

import pytest

from support.course.late_course import answer, corrected_upload
from support.course.small_course import FAILS, PASSES, POLICY, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ADA = "  - :name: Ada Bos\n    :sid: 0101\n    :email: ada@x.example\n"
BEN = "  - :name: Benny\n    :sid: \n    :email: ben@x.example\n"
CY = "  - :name: \"C\\xFD Fox\"\n    :sid: '103'\n"
RESULTS = "  :results: !ruby/hash:ActiveSupport::HashWithIndifferentAccess\n    output: |+\n      ...\n\n  :history:\n  - :created_at: 2020-01-01\n"
CLASS = "Name,SID,Email\nAda Bos,0101,ada@x.example\nBen Eng,102,ben@x.example\nCý Fox,103,cy@x.example\n"
METADATA = "in/submission_metadata.yml"


def entry(number: int, submitters: str, time: str = "2026-12-21 04:59:30.861687000 Z") -> str:
    return f"submission_{number}:\n  :submitters:\n{submitters}{RESULTS}  :created_at: {time}\n...\n"


@pytest.fixture
def export(course: SmallCourse) -> SmallCourse:
    """Ada and Ben have handed in a correct Raft together. Cy's fails, and its number is Ben's ID."""
    course.write("in/submission_2001/raft.py", PASSES)
    course.write("in/submission_102/raft.py", FAILS)
    course.write(METADATA, f"---\n{entry(2001, ADA + BEN)}{entry(102, CY)}")
    course.write("class.csv", CLASS)
    course.write("policy.toml", f'{POLICY}due = "2026-12-31 23:59 UTC"')
    return course


@pytest.mark.parametrize("files", ["in/*", "in/submission_*[0-9]"])
def test_each_submitter_gets_the_score(export: SmallCourse, files: str) -> None:
    printed = export.grade("--roster", "class.csv", files=files)
    assert export.upload() == {"Ada Bos": "10", "Ben Eng": "10", "Cý Fox": "0"}
    assert "left out" not in printed
    assert "questions" not in printed


def test_late_penalty_needs_a_deadline(export: SmallCourse) -> None:
    export.write("policy.toml", POLICY)
    assert "the policy has a late penalty, but no deadline" in export.grade("--roster", "class.csv")
    assert export.scores() == {"Ada_Bos_Benny": None, "Cý_Fox": 0}


def test_submissions_have_their_students_without_a_class_list(export: SmallCourse) -> None:
    export.grade()
    students = {name: (g["student"], g["id"]) for name, g in export.grades().items()}
    assert students == {"Ada_Bos_Benny": ("Ada Bos, Benny", "0101"), "Cý_Fox": ("Cý Fox", "103")}


@pytest.mark.parametrize(
    ("due", "points"),
    [
        ("2026-12-20 23:59 -05:00", "10"),
        ("2026-12-20 23:58 -0500", "5"),
        ("20.12.2026 23:59 GMT+1", "5"),
        ("2026-12-21T04:59:00Z", "10"),
        ("2026-12-22", "10"),
        ("2026-12-19", "5"),
        ("2026-12-20 23:59", None),
        ("Sunday 20 December", None),
    ],
)
def test_time_is_compared_with_the_due_date_in_its_zone(export: SmallCourse, due: str, points: str | None) -> None:
    export.write("policy.toml", POLICY)
    export.write("class.csv", f"Email,Due\nada@x.example,{due}\nben@x.example,{due}\n")
    printed = export.grade("--roster", "class.csv", files="in/*2001")
    if points == "5":
        printed = answer(export, "If nobody else has an extension")
    assert export.upload().get("ada@x.example") == points
    assert ("questions" in printed) == (not points)


@pytest.mark.parametrize(
    ("number", "delay", "points"), [(2001, "00:00:00", "50"), (2001, "13:29:30", "25"), (2002, "00:00:00", None)]
)
def test_table_of_grades_tells_the_lateness_of_the_same_attempt(
    export: SmallCourse, number: int, delay: str, points: str | None
) -> None:
    export.write("policy.toml", POLICY)
    header = "Name,SID,Email,Total Score,Max Points,Status,Submission ID,Submission Time,Lateness (H:M:S)"
    rest = f"0.0,50.0,Graded,{number},2026-12-20 23:59:30 -0500,{delay}"
    export.write("class.csv", f"{header}\nAda Bos,0101,ada@x.example,{rest}\nBen Eng,,ben@x.example,{rest}\n")
    printed = export.grade("--roster", "class.csv", files="in/*2001")
    assert (export.upload().get("Ben Eng"), "but no deadline" in printed) == (points, not points)


def test_newer_export_replaces_an_attempt(export: SmallCourse) -> None:
    export.write("class.csv", CLASS.replace("Email", "Email,Due").replace("example", "example,2026-12-22"))
    export.grade("--roster", "class.csv")
    export.write("in/submission_2003/raft.py", PASSES)
    export.write(METADATA, entry(2001, ADA + BEN) + entry(2003, CY, "2026-12-24 10:00:00.000000000 -08:00"))
    assert "submission_metadata.yml does not list them: submission_102" in export.grade()
    answer(export, "If nobody else has an extension")
    for printed in (export.grade(), export.run("regrade", "out", "fox"), export.run("return", "out")):
        assert "questions" not in printed
        assert export.scores() == {"Ada_Bos_Benny": 10, "Cý_Fox": 5}


def test_unclear_submitter_is_asked_about(export: SmallCourse) -> None:
    export.write("class.csv", CLASS.replace("ben@", "b.eng@").replace("Cý Fox", "Dan Roe"))
    printed = export.grade("--roster", "class.csv")
    assert "Ada_Bos_Benny has no score yet: its submitter Benny is unclear: the class list lacks" in printed
    assert "'103' matches Dan Roe (row 4), but 'Cý Fox' matches nobody" in printed
    assert export.upload() == {}
    export.run("assign", "out", "Ada_Bos_Benny", "Ben Eng")
    assert export.upload() == {"Ada Bos": "10", "Ben Eng": "10"}


@pytest.mark.parametrize(("student", "expected"), [("Ada Bos", {"Ada Bos", "Ben Eng"}), ("Cý Fox", {"Cý Fox"})])
def test_assign_replaces_the_submitters_only_by_another_student(
    export: SmallCourse, student: str, expected: set[str]
) -> None:
    export.grade("--roster", "class.csv", files="in/*2001")
    export.run("assign", "out", "Ada_Bos_Benny", student)
    assert corrected_upload(export).keys() == expected


def test_folder_without_the_yaml_file_is_read_by_its_name(export: SmallCourse) -> None:
    Path(METADATA).unlink()
    export.grade("--roster", "class.csv")
    assert list(export.scores()) == ["submission_102", "submission_2001"]


@pytest.mark.parametrize("whole", ["in", "export.zip"])
def test_whole_export_is_no_submission(export: SmallCourse, whole: str) -> None:
    shutil.make_archive("export", "zip", base_dir="in")
    printed = export.run("grade", whole, "--out", "out", status=2)
    assert "holds the submissions of 2 students" in printed
    assert printed.endswith("/in/*\n")


@pytest.mark.parametrize("text", ["", "submission_1: [", "- a\n", "submission_1:\n  :score: 1\n", "a: *b\n", "\0"])
def test_damaged_yaml_file_is_reported(export: SmallCourse, text: str) -> None:
    export.write(METADATA, text)
    printed = export.run("grade", "in/submission_2001", "--out", "out", status=2)
    assert "submission_metadata.yml is not in Gradescope's format" in printed


def test_tags_are_not_executed(export: SmallCourse) -> None:
    export.write(METADATA, entry(2001, ADA, "!!python/object/apply:os.mkdir [made]") + entry(102, CY))
    export.grade()
    assert not Path("made").exists()


ALIASES = "  :a0: &a0 [x]\n" + "".join(f"  :a{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(60))
ODD_ENTRIES = {
    "syntax": "  :b: [",
    "deep": "  :b:\n    " + "- " * 30_000 + "x",
    "deep in brackets": "  :b: " + "[" * 90_000,
    "long": "  :b: " + "x" * 200_000,
    "aliases": f"{ALIASES}  :created_at: *a60",
}


@pytest.mark.parametrize("odd", ODD_ENTRIES)
def test_odd_entry_holds_back_only_its_submission(export: SmallCourse, odd: str) -> None:
    export.write(METADATA, f"submission_102:\n  :submitters:\n{CY}{ODD_ENTRIES[odd]}\n{entry(2001, ADA)}")
    assert "its entry in Gradescope's export cannot be read" in export.grade("--roster", "class.csv")
    assert export.upload() == {"Ada Bos": "10"}
    export.run("assign", "out", "submission_102", "103")
    assert export.upload() == {"Ada Bos": "10", "Cý Fox": "0"}


def test_entry_without_submitters_and_a_quote_in_the_first_column_are_read(export: SmallCourse) -> None:
    output = "  :results:\n    output: 'done\n\n'\n  :history: []\n"
    export.write(METADATA, f"submission_2001:\n{output}  :submitters:\n{ADA}submission_102:\n  :submitters: \n")
    assert "cannot be read" not in export.grade("--roster", "class.csv", "--on-time=ada")
    assert export.upload() == {"Ada Bos": "10"}


EARLY, LATER = "2026-12-01 10:00:00 Z", "2026-12-30 10:00:00 Z"
NICKNAMES = "  - :name: Addy\n  - :name: Benny\n"


def test_each_unclear_submitter_takes_one_assign_until_the_group_changes(export):
    export.write(METADATA, entry(2001, CY + NICKNAMES))
    export.grade("--roster=class.csv")
    for words in ("102", "0101", "102 --for=Benny"):
        assert "Addy is unclear" in export.run("assign", "out", "fox", *words.split())
    assert "questions" not in export.run("assign", "out", "fox", "0101", "--for=Addy")
    export.write(METADATA, entry(2001, CY.replace("Fox", "M. Fox") + NICKNAMES))
    export.grade()
    assert len(export.upload()) == 3
    export.write(METADATA, entry(102, CY.replace("Fox", "M. Fox"), LATER))
    export.grade()
    assert corrected_upload(export) == {"Cý Fox": "0"}


def test_assign_answers_and_corrects_the_question_about_one_submitter(export):
    export.write(METADATA, entry(2001, CY + NICKNAMES))
    export.grade("--roster=class.csv")
    assert "Benny is unclear" in export.run("assign", "out", "fox", "nobody", "--for=addy")
    assert "--for Addy or --for Benny" in export.run("assign", "out", "fox", "102", status=2)
    assert "questions" not in export.run("assign", "out", "fox", "102", "--for=Benny")
    assert export.upload().keys() == {"Ben Eng", "Cý Fox"}
    assert "specify which submitter" in export.run("assign", "out", "fox", "0101", status=2)
    export.run("assign", "out", "fox", "0101", "--for=Addy")
    assert export.upload().keys() == {"Ada Bos", "Ben Eng", "Cý Fox"}


@pytest.mark.parametrize(("student", "has_score"), [("nobody", False), ("0101", True)])
def test_member_who_leaves_keeps_the_score_only_through_a_second_account(export, student, has_score):
    unknown = "  - :name: Addy\n"
    export.write(METADATA, entry(2001, ADA + CY + unknown))
    export.grade("--roster=class.csv")
    export.run("assign", "out", "fox", student)
    export.write(METADATA, entry(2001, CY + unknown))
    assert "questions" not in export.grade()
    assert ("Ada Bos" in export.upload()) == has_score


@pytest.mark.parametrize(("number", "points"), [(2001, "10"), (102, "0")])
def test_assign_outlasts_a_new_address(export, number, points):
    export.write(METADATA, entry(2001, ADA))
    export.grade("--roster=class.csv")
    export.run("assign", "out", "ada", "102")
    export.write(METADATA, entry(number, ADA.replace("ada@", "abos@"), LATER))
    export.grade()
    assert corrected_upload(export) == {"Ben Eng": points}


@pytest.mark.parametrize(
    ("purpose", "points", "repeated"),
    [("If the student has activated", "10", ["b"]), ("To grade the other attempt", "0", ["in", "b"])],
)
def test_staff_decides_if_a_newer_export_has_an_earlier_attempt(export, purpose, points, repeated):
    """The student may have activated it again, or somebody has copied an old export."""
    export.grade("--roster=class.csv")
    for printed in (grade_earlier_attempt(export, entry(2001, ADA)), export.run("return", "out")):
        assert "Cý_Fox has no score yet: the export b goes back to other attempts than the export before it" in printed
    assert "Cý Fox" not in corrected_upload(export)
    assert "questions" not in answer(export, purpose)
    for folder in repeated:
        export.grade(files=f"{folder}/*")
        assert export.upload()["Cý Fox"] == points


def test_old_export_that_is_taken_back_changes_no_score(export):
    export.grade("--roster=class.csv")
    assert "Cý_Fox has no score yet" in grade_earlier_attempt(export)
    assert "questions" not in answer(export, "If it is an old export")
    assert export.upload()["Cý Fox"] == "0"


def test_fresh_copy_of_a_replaced_export_lowers_no_score_unasked(export):
    export.grade("--roster=class.csv")
    grade_earlier_attempt(export, entry(2002, ADA + BEN, LATER))
    export.run("accept", "out", "fox")
    shutil.copytree("in", "b", copy_function=shutil.copyfile, dirs_exist_ok=True)
    assert "Cý_Fox has no score yet" in export.grade(files="b/*")
    assert "Cý Fox" not in corrected_upload(export)


def test_exports_of_different_sections_need_no_order(export):
    export.write(METADATA, entry(2001, ADA + BEN))
    export.grade("--roster=class.csv")
    assert "questions" not in grade_earlier_attempt(export)
    assert len(export.upload()) == 3


def test_students_with_the_same_placeholder_id_keep_their_own_submissions(export):
    export.write(METADATA, entry(2001, ADA.replace("0101", "none")))
    export.grade()
    export.write(METADATA, entry(102, CY.replace("103", "none"), LATER))
    export.grade()
    assert export.scores() == {"Ada_Bos": 10, "Cý_Fox": 0}


def test_assign_ends_if_a_student_with_the_same_placeholder_id_takes_over(export):
    export.write("class.csv", "Name\nAda Bos\nBen Eng\nCý Fox\n")
    export.write(METADATA, entry(2001, ADA.replace("0101", "none")))
    export.grade("--roster=class.csv")
    export.run("assign", "out", "ada", "Ben Eng")
    export.write(METADATA, entry(2001, CY.replace("103", "none")))
    export.grade()
    assert corrected_upload(export) == {"Cý Fox": "10"}


def grade_earlier_attempt(export, other_entries=""):
    """Grade an export that has a passing attempt of Cy in place of the later, failing one."""
    export.write("b/submission_7/raft.py", PASSES)
    export.write("b/submission_metadata.yml", entry(7, CY, EARLY) + other_entries)
    return export.grade(files="b/*")


def test_old_export_does_not_win_because_the_graded_files_are_gone(export):
    export.grade("--roster=class.csv")
    shutil.rmtree("in")
    assert "Cý_Fox has no score yet" in grade_earlier_attempt(export)
    assert "Cý Fox" not in corrected_upload(export)


def test_old_export_does_not_undo_remove(export):
    export.grade("--roster=class.csv")
    export.run("remove", "out", "fox")
    grade_earlier_attempt(export)
    assert "Cý Fox" not in corrected_upload(export)


def test_student_holds_for_both_attempts_but_lateness_does_not(export):
    export.grade("--roster=class.csv", "--late=fox", files="in/*102")
    export.run("assign", "out", "fox", "0101")
    grade_earlier_attempt(export)
    export.run("accept", "out", "Cý_Fox")
    assert corrected_upload(export) == {"Ada Bos": "10"}


def test_namesake_with_another_id_and_address_is_asked_about(export):
    export.write(METADATA, entry(2001, ADA.replace("0101", "7777").replace("ada@", "abos2@")))
    assert "'7777' matches nobody" in export.grade("--roster=class.csv")
    assert export.upload() == {}


@pytest.mark.parametrize("folder", ["in", "b"])
def test_earlier_attempt_counts_again_if_a_later_export_lists_it(export, folder):
    export.grade("--roster=class.csv")
    export.write(f"{folder}/submission_7/raft.py", PASSES)
    export.write(f"{folder}/submission_2002/raft.py", PASSES)
    export.write(f"{folder}/submission_metadata.yml", entry(7, CY, EARLY) + entry(2002, ADA + BEN, LATER))
    assert "Cý_Fox has no score yet" in export.grade(files=f"{folder}/*")
    export.run("accept", "out", "fox")
    assert export.upload()["Cý Fox"] == "10"
    export.grade()
    # If `in` is still the first export, it brings the other attempt back.
    assert corrected_upload(export).get("Cý Fox") == ("10" if folder == "in" else None)


def test_older_attempt_of_a_group_counts_for_its_other_member(export):
    export.grade("--roster=class.csv", files="in/*102")
    export.write(METADATA, entry(2001, ADA + CY, EARLY))
    export.grade()
    assert export.upload()["Ada Bos"] == "10"
    assert export.upload().get("Cý Fox") != "0"


def test_new_partner_shares_the_file_that_the_staff_has_chosen(export):
    export.grade("--roster=class.csv", files="in/*102")
    export.write("sent.py", PASSES)
    export.run("regrade", "out", "fox", "--file=sent.py")
    export.write(METADATA, entry(102, CY + ADA))
    export.grade()
    assert export.upload() == {"Ada Bos": "10", "Cý Fox": "10"}
