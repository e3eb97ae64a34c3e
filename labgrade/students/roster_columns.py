"""Find the header of a class list, and what its columns contain.

Columns are found by their names in several languages. E-mail addresses and Moodle's identifiers are also found by their
content.

If the list has Name and only one of First name and Last name, Name may hold the other part or the full name. Names
appear everywhere as the class list has them.
"""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from labgrade.base.spelling import letters

MAX_TITLE_ROWS = 20  # above the header
IGNORE = "ignore"  # the kind of a column that is understood, and not needed
COLUMNS = {
    "name": "name fullname student studentname vollstandigername nomcomplet nombrecompleto nomecompleto volledigenaam "
    "namn fullständigtnamn pełnanazwa フルネーム",
    "first": "firstname givenname forename vorname prenom nombre nome voornaam",
    "last": "lastname surname familyname nachname familienname nom apellidos apellido cognome sobrenome achternaam",
    "email": "email emailaddress mail emailadresse courriel adressedecourriel correo correoelectronico indirizzoemail",
    "id": "id identifier idnumber studentid studentnumber studentno matriculationnumber matrikel matrikelnummer "
    "matrikelnr idnummer sid userid username login loginid sisuserid sisloginid integrationid canvasuserid "
    "orgdefinedid netid github githubusername benutzername identifiant numeroetudiant identificador matricula "
    "identificativo identificatie idナンバー",
    "group": "group groupname team gruppe groupe grupo gruppo groep equipe grupp グループ",
    "status": "status statut estado estatus stato ステータス",
    "grade": "grade score points mark result bewertung note punkte nota calificacion avaliacao valutazione cijfer "
    "betyg arvosana ocena ocjena karakter hodnoceni оценка 評点",
    "max": "maximumgrade maxgrade maximumpoints maxpoints maximumscore maxscore bestwertung 最大評点",
    "due": "due duedate deadline abgabetermin frist",
    "extension": "extension extendeduntil extensionduedate verlangerung",
    "submitted": "submitted submittedat submissiontime timestamp abgegeben zeitstempel",
    "submission": "submissionid",  # this and the next one are in Gradescope's table of grades
    "lateness": "latenesshms",
    IGNORE: "gradecanbechanged onlinetext feedbackcomments",  # Moodle's
    "required": "section sections rootaccount endoflineindicator",  # by the import of a platform
}
"""The names of each kind of column, without accents, spaces and punctuation."""

UNDERSTOOD = "Name, First name, Last name, ID, Email, Group, Due, Extension, Submitted, Score, Max points"
IDENTIFYING = frozenset({"name", "first", "last", "email", "id", "participant"})

EMAIL = re.compile(r"[^@\s,;|]+@[^@\s,;|]+")
# "Participant 1234", in the language of the Moodle course. A Chinese word may have only two characters
PARTICIPANT = re.compile(r"([^\W\da-z][^\d,;|\t]{2,}|[\u4e00-\u9fff]{2})\d+")

Table = Sequence[Sequence[str]]


KINDS = {letters(name): kind for kind, names in COLUMNS.items() for name in names.split()}


class Header(NamedTuple):
    row: int
    kinds: dict[int, str]  # of the columns that are understood: a key of COLUMNS, or "participant"
    named: int  # columns that are understood by their names


def title_key(title: str) -> str:
    """The form in which titles are compared. A title such as "#" has no letters."""
    return letters(title) or title.strip()


def find_header(table: Table, explained: Mapping[str, str]) -> Header:
    """The first of the rows with the most known names of columns. Columns known by their content break a tie.

    `explained` has the kinds that the staff has given to titles.
    """
    known = {**KINDS, **explained}
    headers = [_as_header(table, row, known) for row in range(min(len(table), MAX_TITLE_ROWS))]
    return max(headers, key=lambda header: (header.named, len(header.kinds)), default=Header(0, {}, 0))


def _as_header(table: Table, row: int, known: Mapping[str, str]) -> Header:
    cells = table[row]
    kinds = {c: kind for c, cell in enumerate(cells) if (kind := known.get(title_key(cell)))}
    named = len(kinds)
    if not any("@" in cell for cell in cells):
        for c, (title, below) in enumerate(zip(cells, _filled_cells(table[row + 1 :], len(cells)), strict=True)):
            if below and kinds.get(c, "id") == "id" and EMAIL.fullmatch(below[0]):
                kinds[c] = "email"
            elif kinds.get(c, "id") == "id" and not re.search(r"\d", title) and _are_participants(below):
                kinds[c] = "participant"
    return Header(row, dict(sorted(kinds.items())), named)


def _filled_cells(rows: Table, width: int) -> list[list[str]]:
    """The cells that are not empty, for each of the first `width` columns. Rows may be much shorter than that."""
    columns: list[list[str]] = [[] for _ in range(width)]
    for row in rows:
        for column, cell in zip(columns, row, strict=False):
            if text := cell.strip():
                column.append(text)
    return columns


def _are_participants(cells: Sequence[str]) -> bool:
    """Whether cells are Moodle's identifiers: one capitalized word (not "STU") with many different numbers."""
    found = [cell for cell in cells if PARTICIPANT.fullmatch(cell) and not cell.isupper()]
    nouns = {re.sub(r"\d", "", cell) for cell in found}
    return len(nouns) == 1 and len(set(found)) > len(cells) / 2  # a sum or a student's second row may follow
