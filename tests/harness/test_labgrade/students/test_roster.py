"""Tests of class lists in many formats: scores are written back in the format of the list."""

import csv
import io
import re
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path

import pytest

from labgrade.base.errors import GradingError
from labgrade.platforms import platform_called
from labgrade.results.gradebooks import write_scores
from labgrade.results.grades import Grade
from labgrade.store.class_lists import DatedList
from labgrade.students.matches import Matches
from labgrade.students.matching import add_groups, find, match
from labgrade.students.meanings import Meanings
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.submissions.submission import Submission
from support.course.small_course import FAILS, PASSES, POLICY, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

NAMES = ["Ada Bos", "Björn Eng", "Chloé D'Arcy", "Šime Ng"]  # the last one handed in nothing
SCORES = [30.0, 25.0, 0.0]  # out of 40 points
MOODLE = "Identifier,Full name,Email address,Status,Grade,Maximum Grade,Last modified (grade),Feedback comments"
STATUS = ["Submitted", "Submitted - 2 hours 5 mins late", "Submitted - Extension until: 20 December 2026, 11:59 PM", ""]
CANVAS = "Student,ID,SIS User ID,SIS Login ID,Section,Essay (11),Raft (4711),Final Score"


def moodle(header: str = MOODLE, participant: str = "Participant ", most: str = "100.00") -> list[list[str]]:
    rows = [
        [f"{participant}{70 + k}", name, f"s{k}@uni.example", STATUS[k], "", most, "-", ""]
        for k, name in enumerate(NAMES)
    ]
    return [header.split(","), *rows]


def canvas(header: str = CANVAS, most: str = "100.00") -> list[list[str]]:
    rows = [
        [", ".join(reversed(name.split())), str(70 + k), f"U{k}", f"s{k}", "Section 1", "5", "", "(read only)"]
        for k, name in enumerate(NAMES)
    ]
    points = ["    Points Possible", "", "", "", "", "10.00", most, "(read only)"]
    return [header.split(","), points, *rows, ["Student, Test", "99", "", "x", "Section 1", "", "", ""]]


def plain(header: str = "Name,Email,Score", *columns: list[str]) -> list[list[str]]:
    columns = columns or (NAMES, ["ada.bos@x.example", "bjorn.eng@x.example", "chloe.darcy@x.example", "s@x.example"])
    return [header.split(","), *([*row, ""] for row in zip(*columns, strict=True))]


def reordered(table: list[list[str]]) -> list[list[str]]:
    return [row[::-1] for row in table]


FIRST, LAST = [name.split()[0] for name in NAMES], [name.split()[1] for name in NAMES]
GERMAN = "ID,Vollständiger Name,E-Mail-Adresse,Status,Bewertung,Bestwertung,Zuletzt geändert (Bewertung),Feedback"
FRENCH = "Identifiant,Nom complet,Adresse de courriel,Statut,Note,Note maximale,Dernière modification (note),Feedback"
SPANISH = (
    "Identificador,Nombre completo,Correo,Estatus,Calificación,Calificación máxima,Última modificación,Comentarios"
)
DUTCH = "Identificatie,Volledige naam,E-mailadres,Status,Cijfer,Maximumcijfer,Laatst gewijzigd (cijfer),Feedback"
POLISH = "Identyfikator,Pełna nazwa,Adres e-mail,Status,Ocena,Maksymalna ocena,Ostatnia modyfikacja (ocena),Komentarze"
SWEDISH = "Identifierare,Namn,E-postadress,Status,Betyg,Maximalt betyg,Senast ändrad (betyg),Kommentarer"
TITLE = [["Distributed systems, autumn"], [""], ["4 students", "", ""]]

SPELLINGS: dict[str, tuple[list[list[str]], str, str, str]] = {  # a table, its encoding, separator and line end
    "Moodle": (moodle(), "utf-8-sig", ",", "\n"),
    "Moodle without a mark": (moodle(), "utf-8", ",", "\r\n"),
    "Moodle in Excel's Unicode text": (moodle(), "utf-16", "\t", "\r\n"),
    "Moodle in UTF-16 without a mark": (moodle(), "utf-16-le", ",", "\n"),
    "Moodle in big-endian UTF-16": (moodle(), "utf-16-be", ",", "\n"),
    "Moodle in Windows-1252": (moodle(), "cp1252", ",", "\r\n"),
    "Moodle from an old Mac": (moodle()[:4], "mac_roman", ",", "\r"),
    "Moodle with semicolons": (moodle(most="100,00"), "utf-8-sig", ";", "\r\n"),
    "Moodle with Excel's separator line": ([["sep="], *moodle()], "utf-8", ";", "\r\n"),
    "Moodle below a title": ([*TITLE, *moodle()], "utf-8", ",", "\n"),
    "Moodle in another order": (reordered(moodle()), "utf-8", ",", "\n"),
    "Moodle in German": (moodle(GERMAN, "Teilnehmer/in", "100,00"), "utf-8-sig", ",", "\n"),
    "Moodle in German from Excel": (moodle(GERMAN, "Teilnehmer/in", "100,00"), "cp1252", ";", "\r\n"),
    "Moodle in German with three decimals": (moodle(GERMAN, "Teilnehmer/in", "100,000"), "utf-8-sig", ",", "\n"),
    "Moodle in French": (moodle(FRENCH), "utf-8", ",", "\n"),
    "Moodle in Spanish": (moodle(SPANISH, "Participante "), "utf-8", ",", "\n"),
    "Moodle in Dutch": (moodle(DUTCH, "Deelnemer "), "utf-8", ",", "\n"),
    "Moodle in Swedish": (moodle(SWEDISH, "Deltagare "), "utf-8", ",", "\n"),
    "Moodle in Polish": (moodle(POLISH, "Uczestnik "), "utf-8", ",", "\n"),
    "Canvas": (canvas(), "utf-8", ",", "\n"),
    "Canvas in another order": (reordered(canvas()), "utf-8", ",", "\n"),
    "Canvas with decimals in its IDs": (
        [[re.sub(r"^7.$", r"\g<0>.0", cell) for cell in row] for row in canvas()],
        "utf-8",
        ",",
        "\n",
    ),
    "Canvas for Excel": (canvas(), "utf-8-sig", ";", "\n"),
    "Canvas with decimal commas": (canvas(most="100,00"), "utf-8-sig", ";", "\n"),
    "Canvas with a hidden assignment": (
        [canvas()[0], ["", "", "", "", "", "", "Manual Posting"], *canvas()[1:]],
        "utf-8",
        ",",
        "\n",
    ),
    "names and addresses": (plain(), "utf-8", ",", "\n"),
    "names alone": (plain("Student,Score", NAMES), "utf-8", ",", "\n"),
    "first and last names": (plain("First name,Last name,Points", FIRST, LAST), "utf-8", "\t", "\n"),
    "last names first": (plain("NACHNAME ,Vorname,Punkte", LAST, FIRST), "cp1252", ";", "\r\n"),
    "names with a comma": (
        plain("Name,Score", [f"{b}, {a}" for a, b in zip(FIRST, LAST, strict=True)]),
        "utf-8",
        ",",
        "\n",
    ),
    "a blank row and a sum": ([*plain()[:1], ["", "", ""], *plain()[1:], ["", "", "0"]], "utf-8", ",", "\n"),
    "vertical bars": (plain(), "utf-8", "|", "\n"),
    "no column for scores": ([row[:-1] for row in plain()], "utf-8", ",", "\n"),
    "addresses in an unknown language": (plain("氏名,メール,Score"), "utf-16", "\t", "\r\n"),
}


def submissions(grades: Iterable[Grade]) -> list[Submission]:
    return [
        Submission(Path(g.path), g.name, g.student, g.id, platform=platform_called(g.platform), content=g.name)
        for g in grades
    ]


def matched(grades: Iterable[Grade], roster: Roster | None) -> Matches:
    return match(submissions(grades), roster, NameReader(roster, {}))


def problems(matches: Matches) -> list[str]:
    return [question.problem for questions in matches.questions.values() for question in questions]


def upload(folder: Path, roster: Roster, grades: Iterable[Grade], assignment: str = "") -> bytes:
    """Return the file with the scores."""
    by_name, column = {g.name: g for g in grades}, ScoreColumn(roster, assignment)
    cells = {}
    for name, students in matched(by_name.values(), roster).students.items():
        cells |= {student: column.cell(student, by_name[name].score, by_name[name].max_score) for student in students}
    write_scores(folder / "scores.csv", DatedList(datetime(2027, 1, 1, tzinfo=UTC), roster), column, cells)
    return (folder / "scores.csv").read_bytes()


def grade_with(course: SmallCourse, table: str, *options: str) -> str:
    """Grade a correct Raft from Ada Bos, and the other files in `in`."""
    course.write("in/ada_bos.py", PASSES)
    course.write("class.csv", table)
    return course.grade("--roster=class.csv", *options)


def submitted(kind: str) -> dict[str, Grade]:
    """Return the grades of three students, whose files are named as on the platform."""
    files = {
        "Moodle": [f"{name}_{70 + k}_assignsubmission_file_raft.py" for k, name in enumerate(NAMES)],
        "Canvas": [
            f"{''.join(reversed(name.split())).lower()}_{70 + k}_900{k}_raft.py" for k, name in enumerate(NAMES)
        ],
    }.get(kind, ["in/ada_bos.py", "in/Björn Eng.zip", "in/chloe-d-arcy/raft.py"])
    platform = kind.lower() if kind in ("Moodle", "Canvas") else ""
    return {
        file: Grade(file, file, score, 40.0, NAMES[k] if platform else "", str(70 + k) if platform else "", platform)
        for k, (file, score) in enumerate(zip(files, SCORES, strict=False))
    }


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_scores_are_written_in_the_format_of_the_class_list(tmp_path: Path, spelling: str) -> None:
    table, encoding, separator, newline = SPELLINGS[spelling]
    text = io.StringIO(newline="")
    csv.writer(text, delimiter=separator, lineterminator=newline).writerows(table)
    data = text.getvalue().encode(encoding, errors="replace")
    roster = Roster(data, "class.csv")
    grades = submitted(spelling.partition(" ")[0])
    assert problems(matched(grades.values(), roster)) == []
    written = upload(tmp_path, roster, grades.values(), "Raft (4711)" if "Canvas" in spelling else "")
    assert written.startswith("".encode(encoding))  # the byte order mark
    assert "Björn" in written.decode(encoding) or spelling.startswith("addresses")
    assert (b"\r" in written) == ("\r" in newline)
    back = Roster(written, "scores.csv")
    assert (back.separator, back.header) == (separator, 0)
    assert [{s.name, s.email, *s.ids} for s in back.students] == [
        {s.name, s.email, *s.ids} for s in roster.students[:3]
    ]
    column = ScoreColumn(back, "").index
    scaled = ["75", "62,5" if "100,00" in text.getvalue() else "62.5", "0"]
    expected = scaled if spelling.startswith(("Moodle", "Canvas")) else ["30", "25", "0"]
    assert [back.cell(s.row, column) for s in back.students] == expected
    if spelling.startswith("Moodle"):  # identifier, name, address, grade, and the time of the last grade
        assert sorted(len(cell) for cell in back.rows[3])[:2] == [1, 1]
        assert len(back.titles) == 5


def test_upload_for_canvas_has_no_other_assignment_and_no_excused_student(course: SmallCourse) -> None:
    """Canvas imports every cell, so an old or empty one would change a grade that was entered after the export."""
    table = canvas()
    table[3][6] = "EX"
    course.write("policy.toml", f'{POLICY}assignment = "Raft"')
    course.write("in/bjorn_eng.py", PASSES)
    course.write("in/chloe_d_arcy.py", FAILS)
    grade_with(course, "\n".join(map("|".join, table)))
    assert Path("out/scores.csv").read_text().splitlines() == [
        "Student|ID|SIS User ID|SIS Login ID|Section|Raft (4711)",
        "    Points Possible|||||100.00",
        "Bos, Ada|70|U0|s0|Section 1|100",
        "D'Arcy, Chloé|72|U2|s2|Section 1|0",
    ]


def test_upload_for_moodle_has_no_comments_and_the_list_may_have_a_long_text(tmp_path: Path) -> None:
    header = "Identifier,Full name,Status,Grade,Maximum Grade,Online text,Last modified (grade),Feedback comments"
    row = f'Participant 70,Ada Bos,Submitted,,80,{"x" * 200_000},"Friday, 18 December 2026, 9:15 PM",- see my mail'
    written = upload(tmp_path, Roster(f"{header}\n{row}\n".encode(), "class.csv"), submitted("Moodle").values())
    assert written.decode().splitlines() == [
        "Identifier,Full name,Grade,Last modified (grade)",
        "Participant 70,Ada Bos,60,2026-12-19T09:15:00+00:00",
    ]


def test_scores_do_not_go_to_the_only_assignment_if_the_policy_names_another() -> None:
    roster = Roster(b"Student,ID,Section,Essay (11)\nPoints Possible,,,10\nAda Bos,70,1,\n", "class.csv")
    with pytest.raises(GradingError, match=r"the column for the scores: 'Essay \(11\)'"):
        ScoreColumn(roster, "Raft (4711)")


@pytest.mark.parametrize("separator", ",;\t")
def test_unknown_column_is_named_and_does_not_move_the_header(separator: str) -> None:
    text = "Name;Kennung\nAda Bos;75893910\nBen Eng;16616417\nEva Ng;55500011\n".replace(";", separator)
    roster = Roster(text.encode(), "class.csv")
    assert [student.name for student in roster.students] == ["Ada Bos", "Ben Eng", "Eva Ng"]
    (note,) = roster.unknown_columns("")
    assert note.startswith("class.csv: ignored the unknown columns 'Kennung'. The grader understands Name, First name")
    assert roster.unknown_columns("Kennung") == []


@pytest.mark.parametrize("row", ["Total,,,90", "Class average,,,30", "Mittelwert:,,,30", ",Total,,90"])
def test_rows_with_sums_or_averages_are_not_students(row: str) -> None:
    roster = Roster(f"Name,ID,Email,Score\nMax Sum,1001,,\n{row}\n".encode(), "class.csv")
    assert [student.name for student in roster.students] == ["Max Sum"]


GUESSED = "its name has only a part of the name of"


def test_group_members_share_a_score_but_sections_do_not(tmp_path: Path) -> None:
    for size, expected in ((2, ["30", "30", "25", "25"]), (12, ["30", "", "25", ""])):
        names = [*NAMES, *(f"Student {k}" for k in range(2 * size - 4))]
        groups = [f"Group {1 + k // size if size == 2 else 1}" for k in range(len(names))]
        text = "\n".join(["Name,Group,Score", *(f"{name},{group}," for name, group in zip(names, groups, strict=True))])
        roster = Roster(text.encode(), "class.csv", Meanings.parse(["Group=Group"], []))
        grades = {
            name: Grade(name, f"{name}.py", score, 40.0) for name, score in (("ada", 30.0), ("Chloé D'Arcy", 25.0))
        }
        matches = matched(grades.values(), roster)
        scores = dict(csv.reader(upload(tmp_path, roster, grades.values()).decode().splitlines()))
        assert [scores.get(name, "") for name in NAMES] == expected
        assert problems(matches) == [f"{GUESSED} Ada Bos"]
        if size == 2:
            assert find("björn", submissions(grades.values()), matches) == "ada"
            assert find("ŠIME", submissions(grades.values()), matches) == "Chloé D'Arcy"


def grade(name: str, score: float = 1.0) -> Grade:
    return Grade(name, f"in/{name}.py", score, 1.0)


TWO_ADAS = "Ada Bos,1001,abos@x.example\nAda Eng,1002,aeng@x.example"
NAMESAKES = "Ada Bos,1001,\nAda Bos,1002,"
ACCENTS = "Maria Silva,1001,\nMária Silva,1002,"


@pytest.mark.parametrize(
    ("rows", "name", "id", "question"),
    [
        (TWO_ADAS, "ada", "", "it may belong to Ada Bos (row 2), Ada Eng (row 3)"),
        (TWO_ADAS, "ben", "", "class.csv has no such student"),
        (TWO_ADAS, "ada_bos_1002", "", "'ada bos' matches Ada Bos (row 2), but '1002' matches Ada Eng (row 3)"),
        (TWO_ADAS, "bos_1002", "", "'1002' matches Ada Eng (row 3), but 'bos' matches Ada Bos (row 2)"),
        (TWO_ADAS, "1001 aeng@x.example", "", "'1001' matches Ada Bos (row 2), but 'aeng x example' matches Ada Eng (row 3)"),
        (TWO_ADAS, "ada_1002", "1002", ""),
        (NAMESAKES, "bos_ada", "", "it may belong to Ada Bos (row 2), Ada Bos (row 3)"),
        (NAMESAKES, "raft_1002", "1002", ""),
        (NAMESAKES, "ada_bos_1002", "1002", ""),
        (ACCENTS, "Maria Silva", "1001", ""),
        (ACCENTS, "raft_silva_ma\u0301ria", "1002", ""),
        (ACCENTS, "Marìa Silva", "", "it may belong to Maria Silva (row 2), Mária Silva (row 3)"),
        ("Ada Maria Bos,1001,\nMaria Bos,1002,", "raft_ada_maria_bos", "1001", ""),
        ("Ada Bos,2,\nAda Eng,1002,", "ada_eng_2", "1002", ""),
        ("Li Na,1001,\nLina Bos,1002,", "raft_lina", "1002", f"{GUESSED} Lina Bos"),
    ],
)  # fmt: skip
def test_all_clues_in_a_file_name_must_point_to_one_student(rows: str, name: str, id: str, question: str) -> None:
    matches = matched([grade(name)], Roster(f"Name,ID,Email\n{rows}".encode(), "class.csv"))
    assert [student.ids[0] for student in matches.students.get(name, ())] == [id] * bool(id)
    assert [question in asked for asked in problems(matches)] == [True] * bool(question)


def test_partners_may_write_both_names() -> None:
    roster = Roster(b"Name,Group\nAda Bos,1\nBen Eng,1\nCleo Ng,2\n", "class.csv")
    matches = matched([grade("ada_bos_ben_eng"), grade("ada_bos_cleo_ng")], roster)
    assert list(matches.students) == ["ada_bos_ben_eng"]


def test_groups_of_another_table_are_added_by_number_or_name() -> None:
    roster = Roster("\n".join(map("|".join, canvas())).encode(), "class.csv")
    rows = (
        "Adelheid Bos,70,U0,s0,1,Team 1,5,\nBjörn Eng,,,,1,Team 1,5,\nŠime Ng,73,U3,s3,1,,,\nDan Roe,80,,,1,Team 2,6,"
    )
    header = "name,canvas_user_id,user_id,login_id,sections,group_name,canvas_group_id,group_id"
    add_groups(roster, Roster(f"{header}\n{rows}".encode(), "groups.csv"))
    assert [student.group for student in roster.students] == ["Team 1", "Team 1", "", ""]
    assert roster.notes == ["groups.csv: no single student of class.csv matches Dan Roe (row 5)"]
    with pytest.raises(GradingError, match="groups.csv has no column named Group"):
        add_groups(roster, Roster(b"Name\nAda Bos\n", "groups.csv"))


@pytest.mark.parametrize("typed", ["al-sayed", "Sayed", "Al-Sayed Fatima", "fatima al"])
def test_submission_is_found_by_a_surname_with_a_hyphen(typed: str) -> None:
    grades = [Grade(f"{k}", "", 1.0, 1.0, name) for k, name in enumerate(["Ada Bos", "Fatima Al-Sayed"])]
    assert find(typed, submissions(grades), Matches()) == "1"


def test_middle_name_does_not_make_a_beginning_ambiguous() -> None:
    grades = [Grade(name, "", 1.0, 1.0, name) for name in ("Ada Maria Bos", "Maria Eng")]
    assert find("maria", submissions(grades), Matches()) == "Maria Eng"


@pytest.mark.parametrize("login", ["ada.bos", "ada-bos"])
def test_file_may_have_the_parts_of_a_login_in_another_order(login: str) -> None:
    matches = matched([grade("bos_ada")], Roster(f"Username\n{login}\n".encode(), "class.csv"))
    assert [student.label for student in matches.students["bos_ada"]] == [login]


def test_file_name_without_letters_belongs_to_no_student() -> None:
    """The student has no group, and the file names none."""
    assert matched([grade("__")], Roster(b"Name,Email,Score\nAda Bos,ada@x.example,\n", "class.csv")).students == {}


PARTICIPANTS = b"Identifier,Full name,Status\nParticipant 70,John O'Brien,Submitted\nParticipant 71,Ada Bos,Submitted\n"
ADDRESSES = b"Identifier,Full name,Email,Status\nParticipant 70,Ben Eng,al@x.example,Submitted\n"
SEATS = b"Name,Email,Seat\nAda Bos,a@x.example,Seat 12\nBen Eng,b@x.example,Seat 70\n"
GRADEBOOK = b"Student,ID,SIS User ID,Section\nPoints Possible,,,\nAda Bos,70,71,1\nBen Eng,71,70,1\n"
NUMBERS = b"Name,ID\nAda Bos,70\nBen Eng,31007\n"
REGISTRAR = b"Name,ID\nJohn O'Brien,s1001\nAda Maria Bos Cruz,s1002\n"


@pytest.mark.parametrize(
    ("rows", "platform", "student", "id", "expected"),
    [
        (PARTICIPANTS, "moodle", "John OBrien", "70", "John O'Brien"),  # Moodle omits apostrophes in file names
        (PARTICIPANTS, "moodle", "Team A-Participant", "71", "Ada Bos"),  # of an anonymous group assignment
        (PARTICIPANTS, "moodle", "Ada Bos", "72", ""),
        (ADDRESSES, "moodle", "Team Alice", "70", ""),  # 70 is the team's number
        (SEATS, "moodle", "Ada Bos", "70", "Ada Bos"),
        (REGISTRAR, "moodle", "John OBrien", "70", "John O'Brien"),  # this class list has no numbers of the platform
        (REGISTRAR, "canvas", "boscruzadamaria", "70", "Ada Maria Bos Cruz"),
        (REGISTRAR, "canvas", "", "anon_aB3xY", ""),
        (PARTICIPANTS, "moodle", "Ada Bos", "70", ""),
        (GRADEBOOK, "canvas", "bosada", "70", "Ada Bos"),  # only the column ID has Canvas's numbers
        (GRADEBOOK, "canvas", "engben", "70", ""),
        (GRADEBOOK, "canvas", "bosada", "99", ""),  # a namesake who has left the course
        (GRADEBOOK, "canvas", "team1", "70", "Ada Bos"),
        (NUMBERS, "canvas", "bosadamaria", "70", "Ada Bos"),
        (NUMBERS, "canvas", "engben", "70", ""),  # Ada's student number is Ben's number in Canvas
        (NUMBERS, "canvas", "roedan", "70", ""),  # or the number of somebody who is not in the list
    ],
)
def test_student_of_an_exported_file(rows: bytes, platform: str, student: str, id: str, expected: str) -> None:
    g = Grade("x", "x", 1.0, 1.0, student, id, platform)
    found = matched([g], Roster(rows, "class.csv")).students.get("x", [])
    assert [student.name for student in found] == [expected] * bool(expected)


@pytest.mark.parametrize(
    ("path", "expected"),
    [("in/ada.eng", "Ada Eng"), ("in/ada@x.example", "Ada Bos"), ("in/raft-lab-ada-eng", "Ada Eng")],
)
def test_student_of_a_folder(path: str, expected: str) -> None:
    roster = Roster(b"Name,Email\nAda Bos,ada@x.example\nAda Eng,eng@x.example\n", "class.csv")
    matches = matched([Grade("x", path, 1.0, 1.0)], roster)
    assert ([s.name for s in matches.students.get("x", [])], problems(matches)) == ([expected], [])


def test_number_of_the_lab_is_no_group() -> None:
    roster = Roster(b"Name,Group\nAda Bos,Lab 2\nBen Eng,Lab 2\n", "class.csv", Meanings.parse(["Group=Group"], []))
    matches = matched([grade("lab_2_ada_bos"), grade("lab_2_ben_eng")], roster)
    assert [[s.name for s in found] for found in matches.students.values()] == [["Ada Bos"], ["Ben Eng"]]


def test_students_with_a_dash_as_their_group_share_no_score() -> None:
    roster = Roster(b"Name,Group\nAda Bos,-\nBen Eng,-\n", "class.csv", Meanings.parse(["Group=Group"], []))
    assert [s.name for s in matched([grade("ada_bos")], roster).students["ada_bos"]] == ["Ada Bos"]


def test_user_names_and_sections_are_not_identifiers_of_moodle(tmp_path: Path) -> None:
    """Otherwise the column Status would tell who is late, and the section would be an ID."""
    text = "Name,Username,Section,Status,Score\nAda Bos,abos12,Section 1,enrolled,\nBen Eng,beng7,Section 1,enrolled,\n"
    roster = Roster(text.encode(), "class.csv")
    assert [(s.ids, s.delay) for s in roster.students] == [(("abos12",), None), (("beng7",), None)]
    assert upload(tmp_path, roster, [grade("abos12")]) == b"Name,Username,Section,Score\nAda Bos,abos12,Section 1,1\n"


def test_worksheet_of_moodle_may_have_a_student_twice() -> None:
    """The student is in two groups. Otherwise nobody in the class would be late."""
    table = moodle()
    roster = Roster("\n".join(map("|".join, [*table, table[2]])).encode(), "class.csv")
    assert (roster.platform.name, [s.delay and s.delay.is_late for s in roster.students]) == (
        "moodle",
        [False, True, False, None, True],
    )
    matches = matched(submitted("Moodle").values(), roster)
    names = [[student.name for student in found] for found in matches.students.values()]
    assert names == [[name] for name in NAMES[:3]]


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("other", ["", "2026-11-30 10:00"])
def test_student_in_two_rows_is_late_if_one_of_them_is(course: SmallCourse, other: str, order: int) -> None:
    rows = ["Ada Bos,A,2026-12-01 10:00,2026-12-02 10:00", f"Ada Bos,B,2026-12-01 10:00,{other}"]
    grade_with(course, "\n".join(["Name,Group,Due,Submitted", *rows[::order]]))
    assert course.scores() == {"ada_bos": 5}


def test_student_in_two_rows_may_have_an_email_address_in_one_of_them() -> None:
    roster = Roster(b"Name,ID,Email\nAda Bos,70,ada@x.example\nAda Bos,70,\n", "class.csv")
    matches = matched([grade("ada_bos")], roster)
    assert (list(matches.students), problems(matches)) == (["ada_bos"], [])


def test_canvas_adds_no_student_of_its_own() -> None:
    """Its gradebook ends with a test student, and may have two columns for a name."""
    rows = "    Points Possible,,,,100.00\nBos,Ada,70,Section 1,\nStudent,Test,99,Section 1,\n"
    roster = Roster(f"LastName,FirstName,ID,Section,Raft (4711)\n{rows}".encode(), "class.csv")
    assert [student.name for student in roster.students] == ["Ada Bos"]


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_list_may_have_one_line_in_another_encoding(tmp_path: Path, mark: bytes) -> None:
    """A person has added a line to a file from Excel, with an editor that does not write UTF-8."""
    data = mark + b"Name,Score\nAda Bos,\nBj\xf6rn Eng,\n"
    roster = Roster(data, "class.csv")
    assert [student.name for student in roster.students] == ["Ada Bos", "Bj\u00f6rn Eng"]
    assert upload(tmp_path, roster, [grade("bjorn_eng")]) == b"Name,Score\nBj\xf6rn Eng,1\n"


def test_truncated_list_in_utf_16_is_reported() -> None:
    with pytest.raises(GradingError, match="class.csv is not a text in a known encoding: save it as CSV"):
        Roster("Name,Score\nAda Bos,\n".encode("utf-16")[:-1], "class.csv")


def test_only_canvas_adds_a_test_student() -> None:
    """Instructors who try out the grader may have a student of this name."""
    roster = Roster(b"First name,Last name,Email\nTest,Student,t@x.example\n", "class.csv")
    assert [student.name for student in roster.students] == ["Test Student"]


def test_capital_student_numbers_are_not_identifiers_of_moodle() -> None:
    """Otherwise the column Status would make this list a worksheet of Moodle, which must have a column for the grade."""
    roster = Roster(b"Name,Student ID,Status\nAda Bos,STU1001,enrolled\nBen Eng,STU1002,enrolled\n", "class.csv")
    assert (ScoreColumn(roster, "").index, roster.platform.name) == (3, "")


def test_scores_are_not_written_into_a_column_without_a_name() -> None:
    assert ScoreColumn(Roster(b"Name,,Score\nAda Bos,,\n", "class.csv"), "").index == 2


def test_column_for_scores_must_be_named_if_it_is_unknown() -> None:
    worksheet = Roster("ID,Név,Status,Osztályzat\nRésztvevő 70,Ada Bos,x,\n".encode(), "class.csv")
    with pytest.raises(GradingError, match="the column for the scores: 'ID', 'Név', 'Status', 'Osztályzat'$"):
        ScoreColumn(worksheet, "")
    assert ScoreColumn(worksheet, "Osztályzat").index == 3


def test_student_with_two_different_scores_has_none(course: SmallCourse) -> None:
    course.write("in/raft_ada_bos.py", FAILS)
    assert "ada_bos, raft_ada_bos have no score yet" in grade_with(course, "Name,Score\nAda Bos,\n")
    assert course.upload() == {}


@pytest.mark.parametrize(
    ("maximum", "score"),
    [
        ("1E+02", "50"),
        ("1,0E+02", "50"),
        (" 10.5 ", "5.25"),
        ("", "5"),
        ("0", ""),
        ("inf", ""),
        ("Poor, Good", ""),
        ("1,000", "500"),
        ("1,000.00", "500"),
        ("0,500", "0,25"),
    ],
)
def test_score_is_scaled_or_the_maximum_is_reported(course: SmallCourse, maximum: str, score: str) -> None:
    printed = grade_with(course, f'Name,Score,Max points\nAda Bos,,"{maximum}"\n', "--late=ada")
    assert course.upload().get("Ada Bos", "") == score
    assert (f"class.csv: {maximum!r} is not a valid maximum score" in printed) == (not score)


@pytest.mark.parametrize(("third", "score"), [("100", "100"), ("80", None)])
def test_empty_maximum_is_that_of_all_other_students(course: SmallCourse, third: str, score: str | None) -> None:
    printed = grade_with(course, f"Name,Max points\nAda Bos,\nBen Eng,100\nCleo Ng,{third}\n")
    assert (course.upload().get("Ada Bos"), "row 2 has no maximum score" in printed) == (score, not score)


@pytest.mark.parametrize("maximum", ["1.001", "1,001", "1.001,00"])
def test_thousands_are_recognized_in_a_list_with_semicolons(tmp_path: Path, maximum: str) -> None:
    roster = Roster(f"Name;Score;Max points\nAda Bos;;{maximum}\n".encode(), "class.csv")
    assert upload(tmp_path, roster, [grade("ada_bos", 0.5)]) == b"Name;Score\nAda Bos;500,5\n"


@pytest.mark.parametrize(
    ("due", "submitted", "late"),
    [
        ("2026-12-20", "2026-12-20 23:30", False),
        ("2026-12-20 23:00", "2026-12-20T23:30:10", True),
        ("20.12.2026", "21.12.2026 00:00", True),
        ("12/20/2026", "2026/12/20 11:59:01 PM GMT+1", False),
        ("20/12/2026", "01/12/2026 5:00 PM", False),
        ("7 Dec 2026 23:59", "8 Dec 2026 0:00", True),
        ("7 Dec 2026", "Dec 7 2026 11:59 PM", False),
        ("12/7/2026", "2026-12-05", None),
        ("", "2026-12-20", None),
        ("2026-12-20", "-", None),
    ],
)
def test_lateness_is_computed_from_dates(course: SmallCourse, due: str, submitted: str, late: bool | None) -> None:
    grade_with(course, f"Name,Due,Submitted\nAda Bos,{due},{submitted}\n")
    assert course.scores()["ada_bos"] == {False: 10, True: 5, None: None}[late]


def test_extension_may_be_a_word_for_none(course: SmallCourse) -> None:
    grade_with(course, "Name,Due,Extension,Submitted\nAda Bos,2026-12-20,none,2026-12-21\n")
    assert course.scores() == {"ada_bos": 5}


def test_late_flag_is_read_from_moodle_status() -> None:
    text = "\n".join(map(",".join, moodle())).replace("2026, 11", "2026 11")
    assert [s.delay and s.delay.is_late for s in Roster(text.encode(), "class.csv").students] == [
        False,
        True,
        False,
        None,
    ]


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (b"PK\x03\x04", "class.csv is a workbook: save it as CSV (UTF-8)"),
        (
            b"a,b\n1,2\n",
            "class.csv has no column named Name, ID or Email: add a header, or identify a column with --column 'TITLE=Name'",
        ),
        (b'Name,ID\nAda,1\n"Ben,2\nEva,3\n', 'class.csv, row 3: a " is never closed: remove it'),
        (b"Name,ID\n", "class.csv has a header but no students"),
    ],
)
def test_invalid_class_list_is_rejected_with_a_reason(data: bytes, complaint: str) -> None:
    with pytest.raises(GradingError) as error:
        Roster(data, "class.csv")
    assert str(error.value) == complaint


def test_formulas_in_a_class_list_are_escaped(tmp_path: Path) -> None:
    roster = Roster(b"Name,ID,Score\n=1+1,+49 5,-3.5\n", "class.csv")
    assert upload(tmp_path, roster, [grade("49_5")]).splitlines()[1] == b"'=1+1,'+49 5,1"
