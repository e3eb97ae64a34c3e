"""Find the students of a class list to whom a file's name points.

A name can have several clues: a student's name, ID or e-mail address, a group's name, or a platform's number. All clues
must point to the same student or team. Otherwise the file belongs to nobody until a person decides.

A file from Moodle or Canvas has a name and a number. Any other file name (for `raft.py`, the name of its folder) is
compared with the students in three steps, until one of them finds somebody. So is the name in an exported file's name
if the class list is not from the same platform.

1. The file name is a student's ID, e-mail address or name, or the name of a group. It may begin with a prefix that
   most submissions share, such as the assignment's name in Classroom 50.
2. It contains IDs, e-mail addresses or names among other words.
3. It consists of words of a student's name. If some are missing, this is a guess, which the user is asked to check.
"""

import itertools
import re
import unicodedata
from collections import Counter
from collections.abc import Container, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from labgrade.base.spelling import letters, words
from labgrade.platforms.common import ExportName
from labgrade.platforms.gradescope import Submitter
from labgrade.students.roster import Roster
from labgrade.students.student import Student
from labgrade.students.student_index import group_key
from labgrade.submissions.export_names import GENERAL, general_names, names_a_person, without_suffix
from labgrade.submissions.submission import Submission

MIN_LENGTH = 4  # characters of an ID or name in step 2; a shorter ID may be the number of something else
MIN_WORD = 3  # characters of a single word that counts as a part of a name
YEAR = re.compile(r"20\d\d")
NO_NAMES = {"assignment", "code", "copy", "final", "fixed", "homework", "late", "new", "old", "part", "project"}


class Clue(NamedTuple):
    """A part of a file's name, and the students who fit it."""

    text: str
    students: Sequence[Student]
    is_group: bool = False  # whether a platform has named the file after the group of these students
    is_personal: bool = True  # whether the text stands for the students themselves, and not for their group
    is_guess: bool = False  # whether the text is only a part of their names; without students, it may be no name


class Lookup:
    """Searches a class list. It is cheap to make, because the list keeps the index."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        self._index = roster.index

    def called(self, text: str) -> list[Student]:
        """The students who have this ID, e-mail address or name."""
        return _with_same_accents(self._index.by_letters.get(letters(text), []), text)

    def support(self, name: ExportName) -> int:
        """How well the class list supports a reading of a file's name.

        The result is 2 if its name and its number point to one student, 1 if one of them points to somebody, or else 0.
        """
        if not name.platform:
            return int(self._index.has_user_numbers or bool(self._in_text(without_suffix(name.file))))
        named = {student.who for student in (*self.called(name.student), *self._members(name.student, name.id))}
        users = self._participants(name.id) if name.platform.numbers_groups else self._users(name.id)
        is_user = bool(users) and self._index.has_user_numbers
        may_be_group = is_user and not self._index.by_group_cell and not name.is_unusual  # the groups are not known
        if may_be_group or any(user.who in named for user in users):
            return 2
        return 1 if is_user or named else 0

    def clues(self, s: Submission, prefixes: Sequence[str] = ()) -> list[Clue]:
        """The clues in the name of a submission's file. A clue without students contradicts the others."""
        if s.assigned:
            return self._assigned_clues(s)
        if s.platform:
            return self._clues_with_any_number(s) if s.platform.numbers_groups else self._clues_with_user_number(s)
        stem = without_suffix(s.path.name)
        # A folder such as "ada.bos" has no suffix, so its whole name comes first
        text = stem if names_a_person(stem, s.piece) else s.path.parent.name
        return (
            self._whole(s.path.name)
            or self._after_prefix(text, prefixes)
            or self._in_text(text, general_names(s.piece))
        )

    def students_for(self, submitter: Submitter) -> list[Student]:
        """The rows of the only student who fits Gradescope's record; none if that is unclear."""
        students = fitting_all(self.clues_about(submitter))
        return students if len({student.who for student in students}) == 1 else []

    def students_in_row(self, row: Student) -> list[Student]:
        """The rows of the only student who fits a row of another table; none if that is unclear."""
        known_ids = [id for id in row.ids if self.called(id)]
        return self.students_for(Submitter(row.name, next(iter([*known_ids, *row.ids]), ""), row.email))

    def clues_about(self, submitter: Submitter) -> list[Clue]:
        """The clues in Gradescope's record of a student. A class list need not have all three, or spell them alike.

        An ID and a login that point to one student are enough, because a student may go by any name.
        """
        id, email, name = (Clue(text, self.called(text)) for text in (submitter.id, submitter.email, submitter.name))
        login = email if email.students else self._login_of(submitter)
        if len({student.who for student in fitting_all([id, login])}) == 1:
            return [id, login]
        found = [clue for clue in (id, email, name) if clue.students]
        if found == [name] and _may_be_namesake(submitter, name.students[0]):
            return [name, id, email]
        is_stranger = submitter.name and not any(_shares_a_word(student, submitter.name) for student in id.students)
        return [id, name] if found == [id] and is_stranger else found  # the same number may be a coincidence

    def _login_of(self, submitter: Submitter) -> Clue:
        """The part of an address before its @, and the students who have it as an ID or in their own address."""
        login = submitter.email.partition("@")[0]
        students = []
        if letters(login) != letters(submitter.id):  # the same text twice is no second clue
            for student in self.called(login):
                if letters(login) in map(letters, (*student.ids, student.email.partition("@")[0])):
                    students.append(student)
        return Clue(login, students)

    def _assigned_clues(self, s: Submission) -> list[Clue]:
        """The staff has named a student. If the file's name fits several groups, that also tells which one it is."""
        student = Clue(s.assigned, self.called(s.assigned))
        group = self._exported_group(s, student.students) if s.platform else []
        return [*group, student] if group != self._exported_group(s, ()) else [student]

    def _clues_with_any_number(self, s: Submission) -> list[Clue]:
        """Moodle's number may be a group's, so it counts only together with the name beside it."""
        if group := self._exported_group(s, ()):
            return group
        numbered = self._participants(s.id)
        if fitting := [student for student in numbered if _is_named_by_moodle(student, s)]:
            return [Clue(s.id, fitting)]
        if self._roster.platform is not s.platform:
            return self._in_text(s.student)
        if named := self.called(s.student):
            return [Clue(s.student, named), Clue(s.id, numbered)]
        # Without groups, a student with this number and a whole word of this name has been renamed since the download.
        long_words = {word for word in words(s.student) if len(word) >= MIN_WORD}
        renamed = [student for student in numbered if long_words.intersection(words(student.name))]
        return [Clue(s.id, renamed)] if renamed and not self._index.by_group_cell else []

    def _clues_with_user_number(self, s: Submission) -> list[Clue]:
        """A list from Canvas has Canvas's numbers. An ID in another list may be equal to one of them by chance."""
        number = Clue(s.id, self._users(s.id))
        group = self._exported_group(s, number.students)
        if self._index.has_user_numbers:
            named = group or self._whole(s.student)
            return [*named, number] if named or number.students else []
        named = group or self._in_text(s.student)
        if not number.students:
            return named
        if not named and not any(_shares_a_word(student, s.student) for student in number.students):
            named = [Clue(s.student, [])]
        return [*named, number]

    def _participants(self, number: str) -> list[Student]:
        return self._index.by_participant_number.get(number, [])

    def _users(self, number: str) -> list[Student]:
        return self._index.by_user_number.get(number, [])

    def _members(self, group: str, number: str) -> list[Student]:
        """The members of the groups that a platform spells so. An anonymous file has neither a name nor a number."""
        return self._index.by_group_cell.get(letters(group), []) if group or number.isdigit() else []

    def _exported_group(self, submission: Submission, senders: Sequence[Student]) -> list[Clue]:
        """The group after which a platform has named a file. `senders` are the students with the file's user number.

        Several groups and students may have the same name in a file. Only the sender tells them apart.
        """
        members = self._members(submission.student, submission.id)
        if not members:
            return []
        namesakes = self.called(submission.student)
        if namesakes:  # the name is a student's, so it does not show that "Solo" is a real group
            members = [member for member in members if member.group]
        senders_groups = {member.group_cell for member in members if member in senders}
        if senders_groups:
            members = [member for member in members if member.group_cell in senders_groups]
        elif not members or any(student in senders for student in namesakes):
            return []
        else:
            people = {member.who for member in members}
            outsiders = [namesake for namesake in namesakes if namesake.who not in people]
            if outsiders:  # the file may be a namesake's or the group's, so the staff must decide
                return [Clue(submission.student, [*outsiders, *members])]
        return [Clue(submission.student, members, is_group=True, is_personal=False)]

    def _in_text(self, text: str, general: set[str] = GENERAL) -> list[Clue]:
        """The clues in a text. The `general` words are no part of anybody's name."""
        return self._whole(text) or self._among_other_words(text, general) or self._part_of_name(text, general)

    def _whole(self, text: str) -> list[Clue]:
        members = self._index.by_group_key.get(group_key(text), [])
        found = [*self.called(text), *members]
        return [Clue(text, found, is_personal=not members)] if found else []

    def _after_prefix(self, text: str, prefixes: Sequence[str]) -> list[Clue]:
        """The student or team that a text names after a prefix. A bare number may count something else."""
        rests = [text, *(text.removeprefix(prefix) for prefix in prefixes)]
        return next((clues for rest in rests if not rest.isdigit() and (clues := self._whole(rest))), [])

    def _among_other_words(self, text: str, general: set[str]) -> list[Clue]:
        all_words = words(text)
        longest = _longest_parts(text, self._index.by_words)
        clues = [Clue(" ".join(part), _with_same_accents(self._index.by_words[part], text)) for part in longest]
        names = [set(words(student.name)) for student in each_once(clues)]
        if not clues or any(len(name) > 1 and name <= set(all_words) for name in names):
            return clues
        # Beside an ID, an address or a single name, a first or last name is a clue, too
        used_words = set(itertools.chain(*longest))
        rest = [word for word in all_words if len(word) >= MIN_WORD and word not in used_words]
        more = [clue._replace(is_guess=False) for word in rest for clue in self._part_of_name(word, general)]
        is_single_name = len(clues) == 1 and any(clues[0].text in name for name in names)
        is_year = all(YEAR.fullmatch(clue.text) for clue in clues)
        # "martin_ott" may be from somebody whom the list lacks, and not from Martin
        is_weak_clue = is_single_name or is_year
        if is_weak_clue and not more:
            unknown = [word for word in rest if word.isalpha() and word not in general | NO_NAMES]
            more = [Clue(word, [], is_guess=True) for word in unknown]
        return [*clues, *more]

    def _part_of_name(self, text: str, general: set[str]) -> list[Clue]:
        part = set(words(text)) - general
        found = self._index.with_words_in_name(part)
        is_guess = any(part != set(words(student.name)) for student in found)
        return [Clue(text, _with_same_accents(found, text), is_guess=is_guess)] if found else []


def shared_prefixes(names: Sequence[str]) -> list[str]:
    """The beginnings up to a hyphen that most of several names have, the shortest first."""
    counts = Counter(name[: hyphen.end()] for name in names for hyphen in re.finditer("-", name))
    return sorted((prefix for prefix, count in counts.items() if count > max(1, len(names) / 2)), key=len)


def _longest_parts(text: str, keys: Container[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """The sequences of words in a text that are among `keys`, except those inside a longer one."""
    all_words = words(text)
    parts = {}  # by the positions of their words
    for first, end in itertools.combinations(range(len(all_words) + 1), 2):
        part = all_words[first:end]
        if part in keys and len(" ".join(part)) >= MIN_LENGTH:
            parts[frozenset(range(first, end))] = part
    return [part for positions, part in parts.items() if not any(positions < other for other in parts)]


def fitting_all(clues: Sequence[Clue]) -> list[Student]:
    """The students who fit every clue. A student may have several rows."""
    people = [{student.who for student in clue.students} for clue in clues]
    return [student for student in each_once(clues) if all(student.who in fitting for fitting in people)]


def each_once(clues: Iterable[Clue]) -> list[Student]:
    """The students who fit any clue, in the order of the class list."""
    return sorted({student for clue in clues for student in clue.students}, key=lambda student: student.row)


def _with_same_accents(students: list[Student], text: str) -> list[Student]:
    """Among students whose names differ only in accents, those whose name is in the text exactly; or else all."""
    if len(students) < 2 or len({frozenset(words(student.name)) for student in students}) > 1:
        return students
    written = unicodedata.normalize("NFC", text).lower()
    exact_matches = []
    for student in students:
        name = unicodedata.normalize("NFC", student.name).lower()
        if all(word in written for word in re.findall(r"[^\W_]+", name)):
            exact_matches.append(student)
    return exact_matches or students


def _is_named_by_moodle(student: Student, s: Submission) -> bool:
    """Whether the name in a file from Moodle is this student's.

    In an anonymous assignment, it is "Participant". In group assignments of earlier versions of Moodle, the group's
    name comes before it.
    """
    in_file = letters(s.student) + s.id
    if letters(student.name) in in_file:  # the usual case needs no other spellings
        return True
    named = replace(student, ids=(student.participant,), email="")  # "b@x.example" would be in "Team Bos"
    return any("".join(name) in in_file for name in named.names_in_files)


def _shares_a_word(student: Student, name: str) -> bool:
    """Whether a name without spaces may be another spelling of the student's. A student without a name fits any."""
    return not student.name or any(len(word) >= MIN_WORD and word in letters(name) for word in words(student.name))


def _may_be_namesake(submitter: Submitter, student: Student) -> bool:
    """Whether both have an ID and an address, so that one of these should fit beside the name."""
    ids = set(student.ids) - {student.participant, student.canvas_id, student.email}
    return all((submitter.id, submitter.email, ids, student.email))
