"""The students of a class list, by the texts that can stand for them."""

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cached_property

from labgrade.base.spelling import letters, words
from labgrade.students.roster_columns import KINDS
from labgrade.students.student import Student

MAX_TEAM = 8  # students; a larger group is a section of the course, whose members hand in individually


class StudentIndex:
    """Tables of students, in the order of the class list. Callers must not change them.

    Each table is built at its first use, because the files of one platform need only a few.
    """

    def __init__(self, students: Sequence[Student]) -> None:
        self._students = students
        self.has_user_numbers = any(student.canvas_id for student in students)

    @cached_property
    def by_words(self) -> dict[tuple[str, ...], list[Student]]:
        return self._table(lambda student: student.names_in_files)

    @cached_property
    def by_letters(self) -> dict[str, list[Student]]:
        return self._table(lambda student: map("".join, student.names_in_files))

    @cached_property
    def by_key(self) -> dict[str, list[Student]]:
        return self._table(lambda student: [student.key])

    @cached_property
    def by_identifier(self) -> dict[str, list[Student]]:
        """By each ID and the e-mail address."""
        return self._table(lambda student: [*student.ids, student.email])

    @cached_property
    def by_participant_number(self) -> dict[str, list[Student]]:
        return self._table(lambda student: [re.sub(r"\D", "", student.participant)])

    @cached_property
    def by_user_number(self) -> dict[str, list[Student]]:
        """By Canvas's number if the list has these numbers, or else by each ID."""
        return self._table(lambda student: [student.canvas_id] if self.has_user_numbers else student.ids)

    @cached_property
    def by_group_key(self) -> dict[str, list[Student]]:
        return self._table(lambda student: [group_key(student.group)])

    @cached_property
    def by_group_cell(self) -> dict[str, list[Student]]:
        """Canvas writes "team1" for "Team 1", and nothing for a name without letters. So "" is a key here."""
        members: dict[str, list[Student]] = {}
        for student in self._students:
            if student.group_cell:
                members.setdefault(letters(student.group_cell), []).append(student)
        return members

    @cached_property
    def teams(self) -> dict[str, list[Student]]:
        """The groups whose members share a submission."""
        groups = self._table(lambda student: [student.group])
        return {group: members for group, members in groups.items() if len(members) <= MAX_TEAM}

    def with_words_in_name(self, part: Collection[str]) -> list[Student]:
        """The students whose names have all these words; nobody if there is no word."""
        candidates = min((self._by_word_of_name.get(word, []) for word in part), key=len, default=[])
        return [student for student in candidates if set(part) <= set(words(student.name))]

    @cached_property
    def _by_word_of_name(self) -> dict[str, list[Student]]:
        return self._table(lambda student: words(student.name))

    def _table[Key](self, keys: Callable[[Student], Iterable[Key]]) -> dict[Key, list[Student]]:
        """List each student under each of their keys that is not empty."""
        table: dict[Key, list[Student]] = {}
        for student in self._students:
            for key in filter(None, set(keys(student))):
                table.setdefault(key, []).append(student)
        return table


def group_key(group: str) -> str:
    """The same text for "Group 7", "team7" and "7"."""
    return re.sub(r"^\D+(?=\d)", lambda found: "" if KINDS.get(found[0]) == "group" else found[0], letters(group))
