"""The options of `grade` and `return` that pass class lists, and explain their words."""

import argparse
import shlex

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.store.class_lists import KeptList
from labgrade.store.course import Course
from labgrade.store.decisions import Column, Status
from labgrade.store.grades_folder import GradesFolder
from labgrade.students.meanings import Meanings
from labgrade.students.roster_columns import title_key
from labwatch.wording import listed, shown_path, whole_path


def with_class_lists(folder: GradesFolder, options: argparse.Namespace) -> tuple[Course, list[str]]:
    """Add the class lists of a command, and the meanings of their words. Return the course, and notes."""
    known = folder.decisions.meanings
    if known | Meanings.parse(options.column, options.status) != known:
        for kind, values in ((Column, options.column), (Status, options.status)):
            for value in values:
                text, _, meaning = value.rpartition("=")
                folder.decisions.add(kind(text, meaning))
    files = [(options.roster, False), (options.groups, True)]
    added = [folder.lists.add_file(x, folder.date, is_groups=is_groups) for x, is_groups in files if x]
    course = Course(folder)
    if not course.roster:
        if options.groups or options.column or options.status:
            raise GradingError("--groups, --column and --status need a class list: add --roster")
        return course, []
    tables = [*(each.roster for each in course.lists.lists), *filter(None, [course.lists.groups])]
    titles = list(dict.fromkeys(title for table in tables for title in table.titles))
    if absent := Meanings.parse(options.column, []).columns.keys() - set(map(title_key, titles)):
        raise GradingError(
            f"--column: there is no column titled {min(absent)!r}; the titles are {listed(titles, len(titles))}"
        )
    notes = [*course.roster.notes, *course.roster.unknown_columns(course.grading.assignment)]
    for kept in added:
        notes += _notes_on_place(kept, course)
    return course, notes


def _notes_on_place(kept: KeptList, course: Course) -> list[str]:
    """Say so if a list that the staff has just passed is not the newest one, or may not be a class list at all."""
    lists = course.folder.lists
    rosters = {each.date: each.roster for each in course.lists.lists}
    roster = None if kept.is_groups else rosters.get(kept.date)
    if roster and roster.is_gradescopes_table:  # it adds delays, whichever list counts
        return []
    counting = lists.newest_first(is_groups=True)[0] if kept.is_groups else course.kept_list
    own = whole_path(shown_path(kept.path))
    undo = f"`{PROGRAM} undo {shlex.quote(shown_path(course.out))} {kept.id}`"
    if kept != counting:
        counts = f"so the later {whole_path(shown_path(counting.path))} still counts"
        if kept in lists.new:
            return [f"the times in {own} show that it is an old download, {counts}"]
        return [f"the folder already has this list, {counts}. If it is current, run {undo}, and pass it again"]
    if roster and may_list_only_extensions(course):
        return [f"{own} is the class list now. If it has only extensions, run {undo}, and pass it to `extend --file`"]
    return []


def may_list_only_extensions(course: Course) -> bool:
    """Whether the staff's own list has extensions, and lacks students who have handed in. No score depends on this."""
    roster = course.roster
    if not roster or roster.platform or "extension" not in roster.columns.values():
        return False
    return len(course.matches.students) < len(course.counting)
