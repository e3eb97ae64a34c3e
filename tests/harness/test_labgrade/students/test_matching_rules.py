"""Unit tests of the rules by which the grader matches submissions with students."""

from dataclasses import replace
from pathlib import Path

import pytest

from labgrade.base.errors import GradingError
from labgrade.platforms.common import HandedInFile
from labgrade.platforms.gradescope import Receipt, Submitter
from labgrade.students import matching
from labgrade.students.lookup import Lookup, shared_prefixes
from labgrade.students.matching import NOBODY, add_groups, find
from labgrade.students.meanings import Meanings
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.submissions.export_names import readings
from labgrade.submissions.submission import unexamined

pytestmark = pytest.mark.quick

PLAIN = "Name,ID,Email,Group"
CANVAS = "Student,ID,SIS Login ID,Section,Group"
MOODLE = "Identifier,Full name,Group,Status"


def class_list(*rows):
    """Read a list as with --column Group=Group, which says that this is group work."""
    return Roster("\n".join(rows).encode(), "class.csv", Meanings.parse(["Group=Group"] * ("Group" in rows[0]), []))


def match(submissions, roster, senders=()):
    return matching.match(submissions, roster, NameReader(roster, dict(senders)))


def questions(matches, name="s"):
    return [question.text_for([name], Path("OUT")) for question in matches.questions[name]]


def submission(file, name="s", roster=None, **fields):
    path = Path("/nowhere", file)
    return replace(unexamined(name, [HandedInFile(path, NameReader(roster, {})(path.name))]), **fields)


def moodle_file(student, number):
    return f"{student}_{number}_assignsubmission_file"


def outcome(matches, name="s"):
    """Return the students of a submission, and a question mark if the grader asks about it."""
    return f"{matches.names(name)}{'?' if any(matches.questions.values()) else ''}"


def outcome_of(roster, file, **fields):
    return outcome(match([submission(file, roster=roster, **fields)], roster))


OWN_LIST = class_list(
    PLAIN, "Ada Bos,1001,abos@uni.example,", "Ben Eng,1002,,Team 7", "Cy Fox,1003,,Team 7", "Dan Lee,77,,", "Eve Lee,2026,,",
    "Madonna,1006,,", "Lena Möhl,1007,,", "Lena Mohl,1008,,", "Li Wu,1009,,", ",1010,,",
)  # fmt: skip


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        ("ada.bos", "Ada Bos"),
        ("abos.zip", "Ada Bos"),
        ("77.py", "Dan Lee"),
        ("Ada Bos/raft.py", "Ada Bos"),
        ("Dan Lee/ada_bos.py", "Ada Bos"),
        ("group7.py", "Ben Eng, Cy Fox"),
        ("lab7.py", "?"),
        ("ben_eng.py", "Ben Eng, Cy Fox"),
        ("ben_eng_cy_fox.py", "Ben Eng, Cy Fox"),
        ("ada_bos_dan_lee.py", "?"),
        ("lab2_1001.py", "Ada Bos"),
        ("lab2_77.py", "?"),
        ("1001_lee.py", "?"),
        ("1001_ada.py", "Ada Bos"),
        ("1001_wu.py", "Ada Bos"),
        ("1001_hurry.py", "Ada Bos"),
        ("ada_bos_with_dan.py", "Ada Bos"),
        ("ben_ada_bos.py", "Ada Bos"),
        ("madonna_final_v22.py", "Madonna"),
        ("madonna_ott.py", "?"),
        ("madonna_1006_hurry.py", "Madonna"),
        ("2026_hurry.py", "?"),
        ("2026_eve_hurry.py", "Eve Lee"),
        ("lab_ada.py", "Ada Bos?"),
        ("lee.py", "?"),
        ("bos_x1.py", "?"),
        ("dan_1001.py", "?"),
        ("wu_lab_li.py", "Li Wu"),
        ("Lena Möhl.py", "Lena Möhl"),
        ("Lena Mohl.py", "Lena Mohl"),
        ("Lena Mōhl.py", "?"),
        ("lena_möhl_1008.py", "?"),
        # a file from a platform with a list that is not the platform's
        (moodle_file("Ada Bos", 5), "Ada Bos"),
        (moodle_file("Ada", 5), "Ada Bos?"),
        (moodle_file("Team 7", 5), "Ben Eng, Cy Fox"),
        ("bosada_5_5001_raft.py", "Ada Bos"),
        ("bosada_1001_5001_raft.py", "Ada Bos"),
        ("bosada_77_5001_raft.py", "?"),
        ("team7_1001_5001_raft.py", "?"),
        ("team7_1003_5001_raft.py", "Ben Eng, Cy Fox"),
        ("abos_1001_5001_raft.py", "Ada Bos"),
        ("bosadeline_1001_5001_raft.py", "Ada Bos"),
        ("kingzoe_1001_5001_raft.py", "?"),
        ("wulinda_1009_5001_raft.py", "?"),
        ("kingzoe_1010_5001_raft.py", "1010"),
        ("anon_Ab3xY_5001_raft.py", "?"),
    ],
)
def test_file_goes_to_the_student_or_team_that_all_its_clues_fit(file, expected):
    assert outcome_of(OWN_LIST, file) == expected


GRADEBOOK = class_list(
    CANVAS, '"Bos, Ada",11,,A,', '"Eng, Ben",12,,A,Red', '"Fox, Cy",13,,A,Red', '"Lee, Dan",14,,A,R.E.D.',
    '"Ott, Eve",15,,A,Bos Ada', '"Kim, Fay",16,,A,Kim Fay', '"Orr, Gus",17,,A,Kim Fay',
)  # fmt: skip


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ("engben_12", "Eng, Ben; Fox, Cy"),
        ("renamed_12", "Eng, Ben; Fox, Cy"),
        ("engben_11", "?"),
        ("engben_99", "?"),
        ("nobody_99", "?"),
        ("red_13", "Eng, Ben; Fox, Cy"),
        ("red_14", "Lee, Dan"),
        ("red_11", "?"),
        ("bosada_11", "Bos, Ada"),
        ("bosada_99", "?"),
        ("bosada_15", "Ott, Eve"),
        ("kimfay_17", "Kim, Fay; Orr, Gus"),
        ("studenttest_99", ""),
    ],
)
def test_canvas_number_must_agree_with_the_name_and_tells_groups_apart(start, expected):
    assert outcome_of(GRADEBOOK, f"{start}_5001_raft.py") == expected


def worksheet(*rows):
    return class_list(MOODLE, *(f"Participant {row},Submitted for grading" for row in rows))


INDIVIDUALS = worksheet("11,Ada Bos,", "12,Ben O'Eng,", "13,Ada Bos,", "14,Cy Wu,")
GROUPS = worksheet(
    "11,Ada Bos,", "12,Ben Eng,Red", "13,Cy Fox,Red", "14,Dan Lee,Ada Bos", "15,Solo,", "16,Eve Ott,Solo"
)


@pytest.mark.parametrize(
    ("roster", "student", "number", "expected"),
    [
        (INDIVIDUALS, "Ada Bos", 13, "Ada Bos"),
        (INDIVIDUALS, "Ada Bos", 12, "?"),
        (INDIVIDUALS, "Cy Wu", 99, "?"),
        (INDIVIDUALS, "Red-Cy Wu", 14, "Cy Wu"),
        (INDIVIDUALS, "Ben OEng", 12, "Ben O'Eng"),
        (INDIVIDUALS, "Participant", 14, "Cy Wu"),
        (INDIVIDUALS, "Ada Ott", 11, "Ada Bos"),
        (INDIVIDUALS, "Zoe Wu", 14, "?"),
        (GROUPS, "Red", 11, "Ben Eng, Cy Fox"),
        (GROUPS, "Ben Ott", 12, "?"),
        (GROUPS, "Ada Bos", 11, "?"),
        (GROUPS, "Solo", 15, "Solo"),
        (GROUPS, "Solo", 16, "?"),
        (worksheet("11,Ada Bos,Red", "12,Ada Ott,"), "Ada Bos", 12, "?"),
        (worksheet("11,Ada Bos,*", "12,Ben Eng,"), "-", 5, "Ada Bos"),
    ],
)
def test_moodles_number_counts_only_together_with_the_name(roster, student, number, expected):
    assert outcome_of(roster, moodle_file(student, number)) == expected


@pytest.mark.parametrize(
    ("roster", "file", "assigned", "expected", "authors"),
    [
        (OWN_LIST, "ada_bos.py", "1003", "Cy Fox, Ben Eng", ["Cy Fox"]),
        (GRADEBOOK, "studenttest_99_5001_raft.py", "11", "Bos, Ada", ["Bos, Ada"]),
        (GRADEBOOK, "red_99_5001_raft.py", "13", "Eng, Ben; Fox, Cy", ["Fox, Cy"]),
        (GROUPS, moodle_file("Red", 1), "Ada Bos", "Ada Bos", ["Ada Bos"]),
        (GRADEBOOK, "red_13_5001_raft.py", "11", "Bos, Ada", ["Bos, Ada"]),
        (OWN_LIST, "x.py", "Ben Eng", "Ben Eng, Cy Fox", ["Ben Eng"]),
        (GRADEBOOK, "renamed_99_5001_raft.py", "11", "Bos, Ada", ["Bos, Ada"]),
        (OWN_LIST, "team7.py", "", "Ben Eng, Cy Fox", []),
        (OWN_LIST, "ada_bos.py", "Zoe King", "?", []),
    ],
)
def test_staffs_choice_replaces_the_clues_in_the_name(roster, file, assigned, expected, authors):
    matches = match([submission(file, assigned=assigned)], roster)
    assert (outcome(matches), [student.name for student in matches.authors("s")]) == (expected, authors)
    partners = [student.name for student in matches.students.get("s", []) if student.name not in authors]
    assert [student.name for student in matches.partners("s")] == partners


def test_students_with_one_name_differ_in_their_addresses_and_only_equal_names_in_their_accents():
    roster = class_list("Name,Email", "Ada Bos,one@x.example", "Ada Bos,two@x.example", "Ada Möhl,three@x.example")
    assert [outcome_of(roster, file) for file in ("ada_bos.py", "two.py", "bos.py")] == ["?", "Ada Bos", "?"]
    assert len(Lookup(roster).called("Ada Bós")) == 2
    assert outcome_of(roster, "ada möhl.py") == "Ada Möhl"


def test_only_a_platforms_name_for_a_group_marks_a_file_as_the_groups():
    files = {"group": "red_13_5001_raft.py", "own": "bosada_11_5002_raft.py"}
    matches = match([submission(file, name) for name, file in files.items()], GRADEBOOK)
    assert list(filter(matches.is_named_after_group, files)) == ["group"]


def test_student_with_two_rows_is_listed_once():
    rows = "Ada Bos,1,2026-12-01,2026-12-02", "Ada Bos,1,2026-12-01,2026-11-30"
    matches = match([submission("ada_bos.py")], class_list("Name,ID,Due,Submitted", *rows))
    (student,) = matches.students["s"]
    assert (matches.submissions[student.who], matches.have_own) == (["s"], {student.who})


@pytest.mark.parametrize(
    ("names", "prefixes"),
    [
        (["a-b-x", "a-b-y", "a-z"], ["a-", "a-b-"]),
        (["a-x", "a-y", "b", "c"], []),
        (["a-x"], []),
        (["a-x", "a-y"], ["a-"]),
    ],
)
def test_prefix_is_shared_by_more_than_half_of_several_names(names, prefixes):
    assert shared_prefixes(names) == prefixes


def test_team_is_found_after_a_shared_prefix_but_a_bare_number_is_not():
    files = {"team": "raft-team7", "number": "raft-77"}
    matches = match([submission(file, name) for name, file in files.items()], OWN_LIST)
    assert [matches.names(name) for name in files] == ["Ben Eng, Cy Fox", ""]


# --- names with several readings ---

AMBIGUOUS = "team_12_3456_7890_raft.py"


@pytest.mark.parametrize(
    ("roster", "file", "senders"),
    [
        (None, AMBIGUOUS, ["team_12", "team_12_3456"]),
        (class_list(CANVAS, "Ada,3456,,A,Team 12", "Ben,12,,A,Red"), AMBIGUOUS, ["team_12_3456"]),
        (class_list(CANVAS, "Ada,3456,,A,Red", "Ben,12,,A,Team"), AMBIGUOUS, ["team_12"]),
        (class_list(CANVAS, "Ada,3456,,A,Red"), AMBIGUOUS, ["team_12_3456"]),
        (class_list(CANVAS, "Ada,1,,A,Team"), AMBIGUOUS, ["team_12"]),
        (class_list(CANVAS, "Ada,3456,,A,", "Team,12,,A,"), AMBIGUOUS, ["team_12", "team_12_3456"]),
        (class_list(PLAIN, "Ada,3456,,"), AMBIGUOUS, ["team_12", "team_12_3456"]),
        # a name that may be a date is a platform's only if the class list supports that
        (None, "2026_12_2501_ada.py", ["_"]),
        (class_list(CANVAS, "Ada,12,,A,2026"), "2026_12_2501_ada.py", ["2026_12"]),
        (class_list(CANVAS, "Ada,12,,A,"), "2026_12_2501_x.py", ["_", "2026_12"]),
        (class_list(CANVAS, "Ada,1,,A,"), "2026_12_2501_x.py", ["_"]),
        (class_list(PLAIN, "Ada Bos,1,,2026"), "2026_12_2501_x.py", ["2026_12"]),
        (class_list(PLAIN, "Ada Bos,1,,2026"), "2026_12_2501_ada_bos.py", ["_", "2026_12"]),
        (class_list(PLAIN, "Ada Bos,1,,"), "2026_12_2501_x.py", ["_"]),
    ],
)
def test_best_supported_readings_remain(roster, file, senders):
    assert [name.sender for name in NameReader(roster, {}).remaining(file)] == senders


def test_moodles_reading_is_supported_by_its_participant():
    (reading,) = readings(moodle_file("Cy Wu", 14))
    assert [Lookup(INDIVIDUALS).support(reading._replace(id=number)) for number in ("14", "11")] == [2, 1]


def test_file_with_several_readings_waits_for_the_staff():
    roster = class_list(CANVAS, "Ada,3456,,A,Team 12", "Ben,12,,A,Team", "Cy,13,,A,Team")
    unclear = submission(AMBIGUOUS)
    matches = match([unclear, submission("cy_13_5001_raft.py", "cy")], roster)
    assert (outcome(matches), matches.names("cy")) == ("?", "Cy")  # and not Ben, who may have his own
    assert outcome(match([unclear], roster, {AMBIGUOUS: "team_12"})) == "Ben, Cy"
    assert outcome(match([replace(unclear, assigned="Ada")], roster)) == "Ada"


# --- Gradescope ---

STUDENTS = class_list(
    PLAIN, "Ada Bos,1,ada@x.example,", "Ben Eng,2,,", "Cy Fox,3,,", "Cy Fox,4,,", "Dan Lee,,dan@x.example,"
)
ADA, BEN = Submitter("Ada Bos", "1", "ada@x.example"), Submitter("Ben Eng", "2", "")
YAN, ZOE = Submitter("Yan", "", ""), Submitter("Zoe", "", "")


def handed_in_by(*submitters, name="s", **fields):
    return submission(name, name, receipt=Receipt(name, submitters, None), **fields)


@pytest.mark.parametrize(
    ("submitter", "expected"),
    [
        (("Ada Bos", "9", "new@x.example"), "?"),  # a namesake
        (("Ada Bos", "", "new@x.example"), "Ada Bos"),
        (("Ada Bos", "9", "ada@x.example"), "Ada Bos"),
        (("Ben Eng", "9", "new@x.example"), "Ben Eng"),
        (("Dan Lee", "9", "new@x.example"), "Dan Lee"),
        (("Ada Ott", "1", ""), "Ada Bos"),
        (("", "1", ""), "Ada Bos"),
        (("Zoe King", "1", ""), "?"),  # the number may be a coincidence
        (("Zoe King", "1", "ada@x.example"), "Ada Bos"),
        (("Ben Eng", "1", ""), "?"),
        (("Cy Fox", "", ""), "?"),
        (("Cy Fox", "4", ""), "Cy Fox"),
    ],
)
def test_submitter_is_the_student_whom_all_known_clues_fit(submitter, expected):
    assert outcome(match([handed_in_by(Submitter(*submitter))], STUDENTS)) == expected


@pytest.mark.parametrize(
    ("submitter", "expected"),
    [
        (("Steven Li", "9005", "xli@x.example"), "Xiaoming Li"),
        (("Ben Eng", "9005", "XLi@x.example"), "Xiaoming Li"),  # a classmate's name
        (("Ben Eng", "9007", "cy@x.example"), "Cy Fox"),
        (("Zoe King", "9007", "cy@alumni.example"), "Cy Fox"),
        (("Steven Li", "9005", "beng@x.example"), "?"),  # a classmate's login
        (("Steven Li", "9005", "cy@x.example"), "?"),
        (("Steven Li", "9005", "steven@x.example"), "?"),
        (("Steven Li", "9005", "9005@x.example"), "?"),
        (("Steven Li", "", "xli@x.example"), "?"),
    ],
)
def test_id_and_login_of_one_student_are_enough_whatever_the_name(submitter, expected):
    rows = "Xiaoming Li,9005,xli,", "Ben Eng,9006,beng,", "Cy Fox,9007,,cy@x.example"
    roster = class_list("Name,SIS User ID,SIS Login ID,Email", *rows)
    assert outcome(match([handed_in_by(Submitter(*submitter))], roster)) == expected


def test_number_from_canvas_does_not_make_a_submitter_a_namesake():
    roster = class_list("Student,ID,Email", "Points Possible,,", "Ada Bos,11,ada@x.example")
    assert outcome(match([handed_in_by(Submitter("Ada Bos", "9", "new@x.example"))], roster)) == "Ada Bos"


def test_submission_without_submitters_is_matched_by_its_name():
    assert outcome(match([handed_in_by(name="ada_bos")], STUDENTS), "ada_bos") == "Ada Bos"


@pytest.mark.parametrize(("submitters", "is_asked"), [([ADA], True), ([ADA, BEN], False)])
def test_submissions_are_rivals_only_if_they_have_the_same_students(submitters, is_asked):
    submissions = [handed_in_by(*submitters, content="one"), submission("ada_bos.py", "mailed", content="another")]
    assert bool(questions(match(submissions, STUDENTS))) is is_asked


@pytest.mark.parametrize(
    ("submitters", "decisions", "expected", "asked"),
    [
        ([ADA, BEN, ADA], {}, "Ada Bos, Ben Eng", []),
        ([], {"assigned": "2"}, "Ben Eng", []),
        ([ADA, ZOE], {}, "Ada Bos", ["--for Zoe"]),
        ([ADA, ZOE], {"partners": (("Zoe", "2"),)}, "Ada Bos, Ben Eng", []),
        ([ADA, ZOE], {"partners": (("Zoe", NOBODY),)}, "Ada Bos", []),
        ([YAN, ZOE], {"partners": (("Zoe", NOBODY),)}, "", ["--for Yan"]),
        ([ADA, ZOE], {"assigned": "2"}, "Ada Bos, Ben Eng", []),
        ([ADA, ZOE], {"assigned": "1"}, "Ada Bos", ["--for Zoe"]),
        ([ADA], {"assigned": "2"}, "Ben Eng", []),
        ([YAN, ZOE], {"assigned": "2"}, "Ben Eng", ["--for Yan", "--for Zoe"]),
    ],
)
def test_staff_decides_about_unclear_submitters(submitters, decisions, expected, asked):
    matches = match([handed_in_by(*submitters, **decisions)], STUDENTS)
    assert matches.names("s") == expected
    assert all(words in text for words, text in zip(asked, questions(matches), strict=True))


@pytest.mark.parametrize(("date", "replaced"), [(0, {}), (1, {"old": "new"})])
def test_only_a_newer_export_replaces_a_students_submission(date, replaced):
    submissions = [handed_in_by(ADA, BEN, name="old"), handed_in_by(BEN, name="new", date=date)]
    matches = match(submissions, STUDENTS)
    assert (matches.replaced, "old" in matches.students) == (replaced, not replaced)


def test_student_who_may_be_an_unclear_submitter_shares_no_score():
    roster = class_list(PLAIN, "Ada Bos,1,,Red", "Cy Fox,3,,Red", "Cy Fox,4,,", "Dan Lee,5,,Red")
    matches = match([handed_in_by(ADA), handed_in_by(Submitter("Cy Fox", "", ""), name="cy")], roster)
    assert matches.names("s") == "Ada Bos, Dan Lee"


# --- several submissions of a student or a team ---


def rivals(*files):
    """Return the submissions "a" and "b", with different contents."""
    return [submission(f"{name}/{file}", name, content=name) for name, file in zip("ab", files, strict=True)]


@pytest.mark.parametrize(
    ("roster", "files", "replaced", "question"),
    [
        (GRADEBOOK, ["engben_12_5001_raft.py", "foxcy_13_5002_raft.py"], {"a": "b"}, ""),
        (GRADEBOOK, ["engben_12_5002_raft.py", "foxcy_13_5001_raft.py"], {"b": "a"}, ""),
        (GRADEBOOK, ["engben_12_5001_raft.py", "red_12_5001_raft.py"], {}, "all are from the group 'Red'"),
        (GRADEBOOK, ["bosada_11_5001_raft.py", "ada_bos.py"], {}, "all are from Bos, Ada"),
        (GRADEBOOK, ["ada_bos.py", "bosada_11_5001_raft.py"], {}, "all are from Bos, Ada"),
        (OWN_LIST, ["bosada_5_5001_raft.py", "adabos_5_5002_raft.py"], {"a": "b"}, ""),
        (OWN_LIST, ["team7_5_5001_raft.py", "team7_6_5002_raft.py"], {"a": "b"}, ""),
        (OWN_LIST, ["team7_5_5001_raft.py", "foxcy_6_5002_raft.py"], {}, "each one count for its own member"),
        (OWN_LIST, ["ada_bos.py", "1001.py"], {}, "all are from Ada Bos"),
    ],
)
def test_newer_submission_replaces_another_only_if_that_is_certain(roster, files, replaced, question):
    matches = match(rivals(*files), roster)
    assert (matches.replaced, matches.students.keys()) == (replaced, {"a", "b"} - replaced.keys())
    for name in "ab":
        assert [question in text for text in questions(matches, name)] == ([True] if question else [])


def test_same_upload_under_a_new_name_counts_once():
    a, b = rivals("bosada_11_5001_raft.py", "ottada_11_5001_raft.py")
    assert match([replace(b, content="a"), a], GRADEBOOK).replaced == {"a": "b"}


def test_later_upload_counts_whatever_its_name_even_with_the_same_files():
    a, b = rivals("bosada_11_5002_raft.py", "ottada_11_5001_raft.py")
    assert match([a, replace(b, content="a")], GRADEBOOK).replaced == {"b": "a"}


def test_submissions_with_the_same_files_cause_no_question():
    a, b = rivals("ada_bos.py", "1001.py")
    assert outcome(match([replace(b, content="a"), a], OWN_LIST), "a") == "Ada Bos"


def test_member_who_may_have_an_own_file_shares_no_score():
    matches = match([submission("ben_eng.py"), submission("cy_fox_ada_bos.py", "unclear")], OWN_LIST)
    assert matches.names("s") == "Ben Eng"


@pytest.mark.parametrize(("file", "expected"), [("ben_eng.py", "Ben Eng"), ("ben_eng_cy_fox.py", "Ben Eng, Cy Fox")])
def test_undeclared_column_group_shares_no_score(file, expected):
    """Its groups may be those of tutorials."""
    roster = Roster(b"Name,Group\nBen Eng,Red\nCy Fox,Red\nDan Lee,Red\n", "class.csv")
    assert outcome_of(roster, file) == expected


@pytest.mark.parametrize(("size", "sharing"), [(8, 8), (9, 1)])
def test_group_of_more_than_eight_is_no_team(size, sharing):
    roster = class_list(PLAIN, *(f"Student {letter},{letter * 4},,Red" for letter in "abcdefghi"[:size]))
    assert len(match([submission("aaaa.py")], roster).students["s"]) == sharing


@pytest.mark.parametrize(
    ("file", "status"),
    [
        (moodle_file("Red", 1), "submitted"),
        (moodle_file("Ada Bos", 11), "draft"),
        (moodle_file("Blue", 2), "no submission"),
        (moodle_file("Zoe", 3), ""),
        ("ada_bos.py", ""),
    ],
)
def test_status_is_that_of_the_authors_or_else_the_best_one_of_the_group(file, status):
    rows = (
        "11,Ada Bos,Red,Draft (not submitted)",
        "12,Ben Eng,Red,Submitted for grading",
        "13,Cy Fox,Blue,No submission",
    )
    s = submission(file)
    assert match([s], class_list(MOODLE, *(f"Participant {row}" for row in rows))).status(s) == status


# --- groups from a second table, and names that the staff types ---


@pytest.mark.parametrize(
    ("roster", "table", "groups", "note"),
    [
        ((CANVAS, "Ada,11,,A,", "Ben,12,,A,"), ("name,canvas_user_id,group_name", "Ben,11,Red"), ["Red", ""], ""),
        ((PLAIN, "Ada,11,,", "Ben,12,,"), ("name,canvas_user_id,group_name", "Ben,11,Red"), ["", ""], "no single student"),
        ((PLAIN, "Ada,11,,", "Ben,12,,"), ("Name,ID,Group", "Eve,11,Red", "Zoe,13,"), ["Red", ""], ""),
        ((PLAIN, "Ada,11,,Red", "Ben,12,,"), ("Name,Group", "Ada,Red", "Ben,Red"), ["Red", "Red"], ""),
        ((PLAIN, "Ada,11,,Blue", "Ben,12,,"), ("Name,Group", "Ben,Red"), ["", "Red"], "although class.csv has others"),
        ((PLAIN, "Ada,11,,", "Ben,12,,"), ("Name,Group", "Ada,red", "Ben,Red"), ["red", "Red"], "different groups"),
    ],
)  # fmt: skip
def test_second_table_gives_each_student_whom_it_identifies_a_group(roster, table, groups, note):
    roster, table = class_list(*roster), class_list(*table)
    add_groups(roster, table)
    assert [student.group for student in roster.students] == groups
    assert [note in text for text in roster.notes] == ([True] if note else [])


def test_second_table_needs_groups():
    with pytest.raises(GradingError, match="has no column named Group"):
        add_groups(class_list("Name", "Ada"), class_list("Name", "Ada"))


@pytest.fixture
def find_submission():
    roster = class_list(PLAIN, "Ada Bos,1,,", "Ada Bosch,2,,", "Ben Eng,3,,", "Ben Engel,4,,", "Cy Fox,5,,")
    files = {"a": "bosada_7_5001_x.py", "b": "adabos_7_5002_x.py", "ab": "ada_bosch.py", "c": "ben_engel.py"}
    submissions = [submission(file, name) for name, file in files.items()]
    return lambda text: find(text, submissions, match(submissions, roster))


@pytest.mark.parametrize(
    ("typed", "found"),
    [("a", "a"), ("A", "a"), ("Ada Bos", "b"), ("ada bosc", "ab"), ("7", "b"), ("Ben", "c"), ("Ben Eng", "Ben Eng"), ("?", "?"), ("x", "x")],
)  # fmt: skip
def test_typed_name_finds_the_current_submission_and_a_whole_name_comes_before_a_beginning(
    find_submission, typed, found
):
    assert find_submission(typed) == found


def test_typed_beginning_must_be_unambiguous(find_submission):
    with pytest.raises(GradingError, match="Ada may be b, ab"):
        find_submission("Ada")
