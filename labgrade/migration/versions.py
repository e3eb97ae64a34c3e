"""Turn the attempts of an old submission into versions, corrections, and decisions about them."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.migration.graded_files import ConvertedAttempt, find_files
from labgrade.migration.old_folder import OldAttempt
from labgrade.platforms.gradescope import FOLDER
from labgrade.store.current_files import find_current
from labgrade.store.decisions import DIGITS, Assign, Choose, Correct, Decision, Remove
from labgrade.store.grades_folder import GradesFolder
from labgrade.students.matching import NOBODY
from labgrade.students.readings import NameReader
from labgrade.submissions.export_names import readings
from labgrade.submissions.submission import Submission
from labwatch.wording import listed, shown_path, whole_path


class OldSubmission:
    """The attempts of one submission, with their files. `name` is its new name. Raises OSError."""

    def __init__(self, name: str, attempts: Sequence[OldAttempt], folder: GradesFolder, read: NameReader) -> None:
        self.name = name
        self.last = last = attempts[-1]
        self.attempts: list[tuple[OldAttempt, ConvertedAttempt]] = []
        self.versions: list[Submission] = []  # the oldest first
        self.corrections: list[Submission] = []
        attempts = _with_left_out(attempts)
        for old in attempts:
            is_replaced = _is_correction(last, attempts[0]) and not _is_correction(old, attempts[0])
            found = find_files(name, old, folder, read, is_replaced=is_replaced)
            self.attempts.append((old, found))
            is_correction = _is_correction(old, attempts[0]) and bool(self.versions)
            is_other_copy = found.graded.content != found.upload.content
            kept = found.upload if found.chosen or is_other_copy else found.graded
            _append(self.corrections if is_correction else self.versions, kept)
            if is_other_copy and old is last:
                _append(self.corrections, found.graded)
        self.found = self.attempts[-1][1]
        if last.left_out and last.left_out.why == "choice" and last.left_out.is_original:
            last_upload = last.left_out.content
            self.versions.sort(key=lambda s: s.content == last_upload)

    def set_dates(self, unknown: float, of_exports: dict[int, float]) -> None:
        """Give the versions dates in their order. Files that are gone get `unknown`, or the date of later files."""
        ranks = {found.upload.content: old.export for old, found in self.attempts}
        dates = [of_exports[ranks[s.content]] if s.receipt else s.date for s in self.versions]
        dates[-1] = dates[-1] or unknown
        for k in reversed(range(len(dates) - 1)):
            dates[k] = dates[k] or dates[k + 1]
        ordered = itertools.accumulate(dates, max)
        self.versions = [replace(s, date=date) for s, date in zip(self.versions, ordered, strict=True)]

    def objections(self) -> Iterator[str]:
        """Yield the open questions about its files that today's inputs do not raise."""
        old = self.last
        if old.left_out and old.left_out.why == "question":
            own, other = (whole_path(shown_path(path)) for path in (old.path, Path(old.left_out.path)))
            if own == other:
                yield f"{own} has an earlier version of its files again, which may be the student's last one"
            else:
                yield f"its files in {own} are graded, but those in {other} may be newer"
        if old.undecided:
            yield f"an earlier version of the lab could not choose among {listed(old.undecided)}"
        if old.has_newer_rival and not self.found.chosen:
            yield "a later download has added another solution to its folder"

    def decisions(self, folder: GradesFolder, read: NameReader) -> Iterator[Decision]:
        """Yield the decisions about its files and its students."""
        old, name, graded = self.last, self.name, self.found.graded
        current = find_current(self.versions, self.corrections, folder.decisions, read)[name]
        if current.rival or current.upload.content != graded.content:
            yield Correct(name, current.digest, graded.content[:DIGITS])
        for work in graded.work.values():
            has_alternative = work.others or work.strays or work.is_untouched or graded.skipped
            if work.files and work.files[0] in self.found.chosen and has_alternative:
                yield Choose(name, graded.content[:DIGITS], work.files[0])
        for member, student in old.partners:
            yield Assign(name, student or NOBODY, member)
        if old.assigned:
            yield Assign(name, old.assigned)
        if old.removed:
            yield Remove(name, current.digest, until_submitted=bool(old.answered_status))


def _with_left_out(attempts: Sequence[OldAttempt]) -> list[OldAttempt]:
    """Add the files in whose place the graded ones count, unless they have been graded themselves."""
    last = attempts[-1]
    left_out = last.left_out
    if not left_out or any(old.content == left_out.content for old in attempts):
        return list(attempts)
    path = Path(left_out.path or last.path)
    upload = OldAttempt(
        path, platform=last.platform, receipt=last.receipt, export=last.export, content=left_out.content
    )
    return [upload, *attempts]


def _is_correction(old: OldAttempt, first: OldAttempt) -> bool:
    """Whether the staff has put these files from elsewhere in the place of a student's upload."""
    if old.platform:
        return not readings(old.path.name)
    if old.receipt:
        return not FOLDER.fullmatch(old.path.name)
    return bool(old.overruled) or (bool(old.release) and old.path.name != first.path.name)


def _append(submissions: list[Submission], new: Submission) -> None:
    submissions[:] = [*(s for s in submissions if s.content != new.content), new]
