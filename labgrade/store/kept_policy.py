"""The policy that a grades folder keeps, and how a later `grade` may change it."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labgrade.base.errors import GradingError
from labgrade.base.policy import KEYS, Grading
from labgrade.base.program import PROGRAM
from labgrade.store.backup import find_backup, restore_backup
from labgrade.store.grades_folder import (
    PLATFORM_CSV,
    RESERVED,
    SCORES,
    GradesFolder,
    own_file,
    read_grading,
    read_settings,
)
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labrpc.harness.wording import shown_path


class Dropped(NamedTuple):
    """The further parts that `go_back` has removed from a folder."""

    parts: list[str]
    digests: set[str]  # of the files that had come with them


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


def unconfirmed_parts(
    folder: GradesFolder, grading: Grading, tests: Mapping[str, str], roster: Roster | None
) -> list[str]:
    """Return the added parts that would change scores which the staff may have uploaded without these parts.

    Dropping such a part confirms nothing while the folder has the files that came with it (see `go_back`).
    """
    try:
        _, tests_before = read_grading(folder.out)
    except GradingError:
        return []
    has_upload = any(own_file(folder.out, name).exists() for name in (SCORES, *PLATFORM_CSV.values()))
    # Otherwise an upload replaces no known grade: Moodle skips graded students, and Canvas's title names the parts.
    has_column = grading.assignment or (roster and ScoreColumn(roster, "").exists)
    if not (folder.unconfirmed_parts or (has_upload and has_column)):
        return []
    further_parts = set(tests.values()) - set(tests_before.values())
    return sorted(further_parts.union(folder.unconfirmed_parts))


def go_back(out: Path, tests: Mapping[str, str], inputs: Sequence[Path]) -> Dropped | None:
    """Restore a folder's backup if a command selects none of its unconfirmed parts. Raises GradingError.

    `tests` and `inputs` are those of the command. Nothing is restored if one of these files is missing.
    """
    folder = GradesFolder(out)
    parts = folder.unconfirmed_parts
    if not parts or not set(tests.values()).isdisjoint(parts):
        return None
    for file in inputs:
        if not file.exists():
            raise GradingError(f"{file}: there is no such file")
    digests = {s.digest for s in folder.submissions.values()}
    restore_backup(out, RESERVED)
    return Dropped(parts, digests - {s.digest for s in GradesFolder(out).submissions.values()})


def question_about_parts(folder: GradesFolder, grading: Grading, roster: Roster | None) -> str:
    """Ask whether the folder's unconfirmed parts belong to the same assignment. Return "" if there are none."""
    parts = folder.unconfirmed_parts
    if not parts:
        return ""
    out = shown_path(folder.out)
    confirm = f"`{PROGRAM} return {shlex.quote(out)} --add-parts`"
    _, tests = read_grading(folder.out)
    if set(tests.values()).isdisjoint(parts):
        return (
            f"the upload waits, because the files that you graded for {grading.syllabus.in_words(parts)} may have "
            f"replaced this assignment's files\n{_way_back(folder.out)}\n"
            f"If the files in {out} are the right ones: {confirm}"
        )
    words = ["grade", "SUBMISSIONS", "--out", f"{out}-{parts[-1]}", "--policy", "POLICY", "-m", grading.parts]
    if roster:
        words += ["--roster", "CLASS_LIST"]
        words += ["--groups", "GROUPS"] if roster.groups_data else []
        words += ["--column", "NEW TITLE=Score"] if ScoreColumn(roster, grading.assignment).assignment else []
    return (
        f"the upload waits, because {grading.syllabus.in_words(parts)} would change grades that you may have uploaded. "
        "Is this a new assignment?\n"
        f"Usually it is, and needs a new --out: `{PROGRAM} {shlex.join(words)}`\n"
        f"If the grades of the same assignment should change: {confirm}\n"
        f"{_way_back(folder.out)}"
    )


def _way_back(out: Path) -> str:
    backup = find_backup(out)
    if backup is None:  # version 1.10 made none
        return "If you have graded another assignment's download, give both assignments a new --out"
    words = ["grade", "SUBMISSIONS", "--out", shown_path(out), "-m", read_settings(backup)["policy"]["parts"]]
    return f"To go back to the earlier files, scores and answers, pass their download: `{PROGRAM} {shlex.join(words)}`"
