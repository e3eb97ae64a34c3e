"""The texts about students whose attempt on Moodle must not get the lab's score yet.

Moodle's worksheet shows only a student's last attempt, and its import puts a grade on that attempt. If Moodle grants
attempts automatically, each imported grade also closes the attempt (`reopen_submission_if_required` in
mod/assign/locallib.php). So a score for older files would cost the student an attempt.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from labgrade.base.program import PROGRAM
from labgrade.results.differences import Difference
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed


def notes_on_reopened(differences: Sequence[Difference], out: str) -> list[str]:
    """Name the students with a reopened attempt, and those among them whose closed attempt may lack its score."""
    reopened = [each for each in differences if each.state == "reopened"]
    if not reopened:
        return []
    notes = [f"no row for a reopened attempt, until the student hands in again: {listed(_students(reopened))}"]
    changed = []
    for each in reopened:
        if each.was_kept:
            continue
        if not each.was_offered:
            notes.append(
                f"{each.student}'s score of {each.score} has not been in any upload. Enter it in Moodle's gradebook, "
                "or put it on the reopened attempt, which automatic attempts would use up: "
                f"`{PROGRAM} accept {out} {each.name}`"
            )
        elif each.other_scores:
            other_scores = " or ".join(f"{score:g}" for score in each.other_scores)
            changed.append(f"{each.student} ({each.score}, not {other_scores})")
    if changed:
        notes.append(
            "these scores have changed, and the worksheet does not show which one the closed attempt has got. If you "
            f"uploaded before the change, enter the new score in Moodle's gradebook: {'; '.join(changed)}"
        )
    return notes


def questions_about_attempts(
    differences: Sequence[Difference], submissions: Mapping[str, Submission], out: str
) -> list[str]:
    """Ask for the worksheet or the files of the students' last attempts."""
    questions = []
    new_list = f"`{PROGRAM} return {out} --roster FILE`"
    if asked := [each for each in differences if each.state == "old list" and not each.is_below_last_upload]:
        questions.append(
            f"no row for {listed(_students(asked))}: the class list is an old download, from before the last "
            f"attempt. Pass a new one: {new_list}"
        )
    if asked := [each for each in differences if each.is_lower_than_unseen_upload]:
        questions.append(
            f"no row for {listed(_students(asked))}: the new files score less than the last scores.csv, which the "
            f"class list does not show\n"
            f"If you have uploaded that file, pass a new class list that shows the grades: {new_list}\n"
            f"To let the lower score count: `{PROGRAM} accept {out} {' '.join(each.name for each in asked)}`\n"
            f"{ways_to_earlier_score(asked, submissions, out)}"
        )
    if asked := [each for each in differences if each.state == "old files"]:
        names = " ".join(each.name for each in asked)
        graded = [f"{each.student}'s grade of {each.grade}" for each in asked if each.grade not in ("", each.score)]
        consequence = f". This replaces {listed(graded)}" if graded else ""
        questions.append(
            f"no row for {listed(_students(asked))}: the worksheet has a new attempt, but the graded files are from "
            f"before it\n"
            f"Download the submissions again, and grade them: `{PROGRAM} grade SUBMISSIONS --out {out}`\n"
            "If the graded files are the right ones, for example because the same files were handed in again: "
            f"`{PROGRAM} accept {out} {names}`{consequence}"
        )
    return questions


def ways_to_earlier_score(differences: Sequence[Difference], submissions: Mapping[str, Submission], out: str) -> str:
    """Return the lines that say how students whose new files score less can get their earlier score."""
    name = differences[0].name if len(differences) == 1 else "NAME"
    lines = [f"To count the earlier files, pass them as FILE: `{PROGRAM} regrade {out} {name} --file FILE`"]
    if any(submissions[each.submission].late for each in differences if each.submission in submissions):
        lines.append(f"To count late files as on time: `{PROGRAM} return {out} --on-time {name}`")
    return "\n".join(lines)


def _students(differences: Sequence[Difference]) -> list[str]:
    labels = []
    for each in differences:
        labels.append(f"{each.student} (whose earlier grade the staff has kept)" if each.was_kept else each.student)
    return labels
