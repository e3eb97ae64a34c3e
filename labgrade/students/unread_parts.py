"""Notice a class list that was only half read. No score is uploaded until the staff has explained the rest."""

import re
import shlex
from collections.abc import Iterable, Sequence

from labgrade.base.policy import Grading
from labgrade.base.questions import Answer, Question
from labgrade.platforms import PLATFORMS
from labgrade.students.meanings import STATUSES
from labgrade.students.roster import Roster
from labwatch.wording import listed, one_line

MAX_TITLES = 12  # in a question
ANY_DATE = re.compile(r"\b\d\d?([-./])\d\d?\1\d\d\b|\b\d\d?\D{1,15}\b20\d\d\b|\b20\d\d\D\s?\d\d?\D\s?\d")  # in any form


def question_about_list(roster: Roster, grading: Grading) -> Question | None:
    """Ask for the meaning of a title or a status on which the scores may depend; None if all these are understood."""
    for platform in PLATFORMS:
        if missing := platform.unread_columns(roster):
            title, columns = missing
            return Question(
                f"{roster.file} looks like {platform.title}'s {platform.list_name}, but no column was recognised as "
                f"{title!r}. It may be {_titles(roster, columns)}",
                (
                    Answer("To specify it", "return {out} --column", f"'TITLE={title}'"),
                    Answer("To rule one out", "return {out} --column 'TITLE=ignore'"),
                ),
            )
    if unknown := [x for x in roster.students if x.status == "unknown"]:
        texts = list(dict.fromkeys(roster.platform.status_text(roster, x.row) for x in unknown))
        purpose = f"Specify what each one means, with one of: {', '.join(STATUSES)}"
        answer = Answer(purpose, "return {out} --status", shlex.quote(f"{one_line(texts[0])}=MEANING"))
        return Question(f"{roster.file} has unknown statuses: {_quoted(texts)}", (answer,))
    if grading.late_penalty and not roster.platform and (columns := _unread_dates(roster)):
        purpose = "Specify what each column means, with one of: Due, Extension, Submitted, ignore"
        answer = Answer(purpose, "return {out} --column 'TITLE=MEANING'")
        return Question(
            f"{roster.file} has dates in {_titles(roster, columns)}, which may show who was late", (answer,)
        )
    return None


def _unread_dates(roster: Roster) -> list[int]:
    """The unknown columns with dates. Lateness takes two dates, so a list's only column with dates does not count."""
    rows = [student.row for student in roster.students]
    dated = [c for c in roster.unknown if any(ANY_DATE.search(roster.cell(row, c)) for row in rows)]
    has_known_dates = bool({"due", "extension", "submitted"} & set(roster.columns.values()))
    return dated if has_known_dates or len(dated) > 1 else []


def _titles(roster: Roster, columns: Iterable[int]) -> str:
    return _quoted([roster.titles[c] for c in columns])


def _quoted(texts: Sequence[str]) -> str:
    return listed([repr(text) for text in texts], MAX_TITLES)
