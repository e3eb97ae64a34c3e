"""Guard the staff's decisions while a grades folder waits for the answer about added parts.

The way back restores a backup (labgrade.store.backup), and the grader cannot know for which assignment a later decision
was meant. So it refuses decisions while the folder waits. The way back names any that it discards nevertheless, such as
those of the command that added the parts.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.terminal import show
from labgrade.results.corrections import Correction, list_corrections
from labgrade.running.batch import drop_further_parts
from labgrade.store.backup import find_backup
from labgrade.store.grades_folder import GradesFolder, read_grading, read_submissions
from labgrade.store.kept_policy import Dropped, question_about_parts
from labgrade.store.kept_roster import load_roster
from labgrade.students.matching import match
from labrpc.harness.wording import shown_path


def check_not_waiting(folder: GradesFolder) -> None:
    """Raise GradingError if the way back would discard a decision that is made now."""
    if not (folder.unconfirmed_parts and find_backup(folder.out)):
        return
    grading, _ = read_grading(folder.out)
    raise GradingError(
        "nothing has changed, because going back to the earlier files would undo this command. Answer this question "
        f"first, and then repeat the command:\n{question_about_parts(folder, grading, load_roster(folder.out))}"
    )


def take_way_back(out: Path, grading: Grading, inputs: Sequence[Path]) -> Dropped | None:
    """Restore the backup if a policy lacks the added parts, and print what this has undone. Raises GradingError."""
    try:
        corrections = _stored_corrections(out)
    except GradingError:  # a restoration that was stopped has left half a file, and must be repeated
        corrections = []
    dropped = drop_further_parts(out, grading, inputs)
    if not dropped:
        return None
    lines = [f"{shown_path(out)} has its earlier files, policy, class list, scores and answers again"]
    restored = _stored_corrections(out)
    if discarded := [each for each in corrections if each not in restored]:
        lines.append("these later corrections are discarded; repeat any that belong to this assignment:")
        lines += [f"  {each.student}: {each.counts}" for each in discarded]
    show(*lines)
    return dropped


def _stored_corrections(out: Path) -> list[Correction]:
    """List the corrections, except for answers about grades: a folder that waits has no such questions."""
    grading, tests = read_grading(out)
    submissions = read_submissions(out).values()
    roster = load_roster(out)
    matches = match([s for s in submissions if not s.decisions.removed], roster)
    return list_corrections(out, submissions, roster, matches, grading.pieces_of(tests), history=None)
