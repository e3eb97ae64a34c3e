"""Decide which attempt counts if an export from Gradescope lacks the graded one.

Gradescope lets students activate an earlier attempt again. An export has no date, so an old export can look the same.
An export that is certainly the latest one decides. Otherwise both attempts are graded, and the staff removes one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from labgrade.platforms.gradescope import Receipt
from labgrade.store.grades_folder import GradesFolder, read_earlier_attempts
from labgrade.store.resubmissions import continued, is_older_attempt, is_overruled, submitters_key
from labgrade.submissions.submission import Submission


def name_attempt(s: Submission, unused_name: str, folder: GradesFolder, receipts: Mapping[Path, Receipt]) -> Submission:
    """Return an attempt under the name that gets its results. `s` has the name from `with_known_names`."""
    stored = folder.submissions.get(s.name)
    if stored is None or s.receipt is None:
        return s
    if stored.decisions.removed:
        # The staff may have preferred another attempt of these students, which a later export no longer has
        everybody = folder.submissions.values()
        for other in everybody:
            is_preferred = not other.decisions.removed and set(submitters_key(other)) & set(submitters_key(s))
            if is_preferred and is_withdrawn(other, receipts, everybody):
                return replace(s, name=other.name)
    elif _is_missing(stored, receipts):
        attempt = continued(s, stored)
        if _is_doubtful(attempt, stored, folder, receipts):
            decisions = attempt.decisions  # those about the students hold for both attempts
            rival = replace(s, name=unused_name)
            return rival.deciding(late=decisions.late, assigned=decisions.assigned, partners=decisions.partners)
    return s


def is_withdrawn(stored: Submission, receipts: Mapping[Path, Receipt], all_stored: Iterable[Submission]) -> bool:
    """Whether an export lacks a graded attempt, and has a submission that is newer than all graded ones."""
    if not _is_missing(stored, receipts):
        return False
    exported_times = [receipt.time for receipt in receipts.values() if receipt.time]
    stored_times = [s.receipt.time for s in all_stored if s.receipt and s.receipt.time]
    return bool(exported_times and stored_times) and max(exported_times) > max(stored_times)


def _is_doubtful(s: Submission, stored: Submission, folder: GradesFolder, receipts: Mapping[Path, Receipt]) -> bool:
    """Whether `s` is older than the graded attempt, and nothing tells which of the two is active."""
    if is_overruled(s, stored, folder.out) or not is_older_attempt(s, stored, folder.out):
        return False
    was_graded = any(old.path == s.path for old in read_earlier_attempts(folder.out, s.name))
    if was_graded and s.path.parent != stored.path.parent:  # an export in a different folder has followed this one
        return False
    return not is_withdrawn(stored, receipts, folder.submissions.values())


def _is_missing(stored: Submission, receipts: Mapping[Path, Receipt]) -> bool:
    """Whether a submission came from Gradescope, and the exports with these receipts lack it."""
    graded = stored.receipt
    return graded is not None and all(receipt.number != graded.number for receipt in receipts.values())
