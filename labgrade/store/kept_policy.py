"""The policy that a grades folder keeps, and how a later `grade` may change it."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import KEYS, Grading
from labgrade.base.program import PROGRAM
from labgrade.store.grades_folder import PLATFORM_CSV, SCORES, own_file, read_grading
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labrpc.harness.wording import shown_path


def kept_policy(out: Path) -> Grading | None:
    """Return the settings that go on if a command has no --policy; None if the folder has none."""
    with contextlib.suppress(GradingError):
        grading, _ = read_grading(out)
        # The staff has trusted the earlier submissions, but perhaps not the new ones
        return replace(grading, sandbox="auto") if grading.sandbox == "none" else grading
    return None


def describe_new_policy(out: Path, grading: Grading, tests: Mapping[str, str]) -> list[str]:
    """Return a line for each setting that changes. Raises GradingError if one part would take another's place."""
    try:
        before, tests_before = read_grading(out)
    except GradingError:
        return []
    old_parts = set(tests_before.values())
    new_parts = set(tests.values())
    if old_parts - new_parts and new_parts - old_parts:
        both = shlex.quote(" or ".join(sorted(old_parts | new_parts)))
        dropped = ", ".join(sorted(old_parts - new_parts))
        raise GradingError(
            f"{out} has the results of part {dropped}, which this command would drop: "
            f"for a new assignment use a different --out, or else grade all parts together with -m {both}"
        )
    keys = [key for key in KEYS if getattr(before, key) != getattr(grading, key)]
    return [
        f"new policy for the whole class: {key} = {getattr(grading, key)!r}, not {getattr(before, key)!r}"
        for key in keys
    ]


def check_further_parts(out: Path, grading: Grading, tests: Mapping[str, str], roster: Roster | None) -> None:
    """Raise GradingError with a question if further parts would change scores that may have been uploaded.

    The question comes before the trials, because a second assignment's files would replace those of the first.
    """
    try:
        _, tests_before = read_grading(out)
    except GradingError:
        return
    further_parts = sorted(set(tests.values()) - set(tests_before.values()))
    has_upload = any(own_file(out, name).exists() for name in (SCORES, *PLATFORM_CSV.values()))
    # Otherwise an upload replaces no known grade: Moodle skips graded students, and Canvas's title names the parts.
    has_column = grading.assignment or (roster and ScoreColumn(roster, "").index < len(roster.titles))
    if not (further_parts and has_upload and has_column):
        return
    folder = shown_path(out)
    words = [
        "grade",
        "SUBMISSIONS",
        "--out",
        f"{folder}-{further_parts[-1]}",
        "--policy",
        "POLICY",
        "-m",
        grading.parts,
    ]
    if roster:
        words += ["--roster", "CLASS_LIST"]
        words += ["--groups", "GROUPS"] if roster.groups_data else []
        words += ["--column", "NEW TITLE=Score"] if ScoreColumn(roster, grading.assignment).assignment else []
    raise GradingError(
        f"{folder} has scores that you may have uploaded, and {grading.syllabus.in_words(further_parts)} would change "
        "them. Is this a new assignment?\n"
        f"Usually it is, and needs a new --out: `{PROGRAM} {shlex.join(words)}`\n"
        "If the grades of the same assignment should change, rerun your command with --add-parts"
    )
