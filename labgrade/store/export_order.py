"""Put Gradescope's exports in order, because for each student the newest one counts.

A student can activate an earlier attempt again, so the times of one student's attempts decide nothing. An export has no
date either. `_is_newer` has the signs that date it as a whole; without any, the staff decides with `grade --newest`.

Each export gets a rank when it is first graded, and each receipt keeps the rank of its export.
"""

from __future__ import annotations

import hashlib
import os
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from labgrade.platforms.gradescope import METADATA, Receipt
from labgrade.submissions.file_stamps import have_original_times
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import shown_path, whole_path

OLDER = -1  # the rank of an export that replaces nothing. The receipts of earlier releases have the rank 0


@dataclass(frozen=True)
class Export:
    """The signs of an export's age. Times are in seconds since 1970."""

    digest: str  # of its METADATA
    folder: str  # relative to the grades folder
    file_time: float  # of its METADATA; the export is not newer than this
    is_dated: bool  # whether that time comes from the zip, and not from a copy
    last_submission: float  # in this export or in one that it has replaced


@dataclass
class ExportOrder:
    """The exports that a grades folder has accepted. The first one has the rank 1."""

    exports: list[Export] = field(default_factory=list)
    undecided: list[str] = field(default_factory=list)  # the folder of an export of unknown age, and that of its rival

    def rank(
        self, receipts: Mapping[Path, Receipt], stored: Sequence[Submission], out: Path, *, is_newest: bool
    ) -> dict[Path, Receipt]:
        """Return the receipts of a command with their ranks. `is_newest` is the staff's answer."""
        by_folder: dict[Path, dict[Path, Receipt]] = defaultdict(dict)
        for path, receipt in receipts.items():
            by_folder[path.parent][path] = receipt
        found = {_read_export(folder, own.values(), out): own for folder, own in by_folder.items()}
        removed = {s.receipt.number for s in stored if s.receipt and s.decisions.removed}
        graded = [s.receipt for s in stored if s.receipt]
        ranked: dict[Path, Receipt] = {}
        if found:
            self.undecided = []
        for export in sorted(found, key=lambda export: (export.last_submission, export.file_time)):
            own = [receipt for receipt in found[export].values() if receipt.number not in removed]
            rival = self._export_of_rank(_contradicted_rank(own, [*graded, *ranked.values()], removed), stored, out)
            rank = self._rank_of(export, rival, is_newest=is_newest)
            ranked |= {path: replace(receipt, export=rank) for path, receipt in found[export].items()}
        return ranked

    def _rank_of(self, export: Export, rival: Export | None, *, is_newest: bool) -> int:
        """Return the rank of an export. `rival` is the newest one that says something else about a student."""
        copies = {rank: known for rank, known in enumerate(self.exports, 1) if known.digest == export.digest}
        if is_newest:
            is_newer: bool | None = True
        elif not copies:
            is_newer = rival is None or _is_newer(export, rival)
        elif rival and rival in self.exports[max(copies) :] and export.file_time > rival.file_time:
            is_newer = None  # a fresh copy of a replaced export, unless the students have undone their changes
        else:
            return max(copies)
        if rival and is_newer is None:
            self.undecided = [export.folder, rival.folder]
        if not is_newer:
            return OLDER
        last_submission = max(export.last_submission, rival.last_submission if rival else 0.0)
        self.exports.append(replace(export, last_submission=last_submission))
        return len(self.exports)

    def _export_of_rank(self, rank: int | None, stored: Sequence[Submission], out: Path) -> Export | None:
        """Earlier releases stored no export. Theirs is not newer than the folder's last command."""
        if rank is None or rank == OLDER:
            return None
        if 0 < rank <= len(self.exports):
            return self.exports[rank - 1]
        receipts = {s.path: s.receipt for s in stored if s.receipt}
        newest = max(receipts, key=lambda path: _last_time([receipts[path]]))
        last_command = (out / "grading.json").stat().st_mtime
        return Export("", os.path.relpath(newest.parent, out), last_command, False, _last_time(receipts.values()))

    def question(self, out: Path) -> str:
        """The question about an export of unknown age; "" if there is none."""
        if not self.undecided:
            return ""
        new, graded = (whole_path(shown_path(Path(os.path.abspath(out / folder)))) for folder in self.undecided)
        return (
            f"the export in {new} differs from the one that was graded in {graded}, and the grader cannot tell which "
            "is newer, so the graded one still counts. `grade` the newer one with --newest"
        )


def _is_newer(export: Export, rival: Export) -> bool | None:
    """Whether an export was made after another one; None if nothing tells."""
    if export.last_submission > rival.last_submission:
        return True
    if export.folder == rival.folder and export.file_time >= rival.file_time:  # unpacked over it
        return True
    if export.file_time > rival.file_time and export.is_dated:
        return True
    if export.file_time < rival.file_time and rival.is_dated:
        return False
    return None


def _read_export(folder: Path, receipts: Iterable[Receipt], out: Path) -> Export:
    file = folder / METADATA
    with file.open("rb") as opened:
        digest = hashlib.file_digest(opened, "sha256").hexdigest()
    return Export(
        digest, os.path.relpath(folder, out), file.stat().st_mtime, have_original_times([file]), _last_time(receipts)
    )


def _last_time(receipts: Iterable[Receipt]) -> float:
    return max((receipt.time.timestamp() for receipt in receipts if receipt.time), default=0.0)


def _contradicted_rank(receipts: Iterable[Receipt], known: Sequence[Receipt], removed: set[str]) -> int | None:
    """The highest rank at which a student of `receipts` has another attempt or group; None if there is none."""
    new = {student: receipt for receipt in receipts for student in receipt.students}
    current = newest_ranks(known)
    with_work = {student for old in known if old.number not in removed for student in old.students}
    ranks = []
    for old in known:
        for student in old.students & new.keys():
            is_ruled_out = old.export < current[student] or (old.number in removed and student in with_work)
            if not is_ruled_out and (old.number, old.students) != (new[student].number, new[student].students):
                ranks.append(old.export)
    return max(ranks, default=None)


def newest_ranks(receipts: Iterable[Receipt]) -> dict[object, int]:
    """Return the rank of each student's newest export, by the keys of `Receipt.students`."""
    in_order = sorted(receipts, key=lambda receipt: receipt.export)
    return {student: receipt.export for receipt in in_order for student in receipt.students}
