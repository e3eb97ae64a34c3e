"""Submissions: what a student handed in, which file in it is the solution, and a clean copy to run.

`look` examines each submission once, before anything runs. `take` makes the copy that is run, by the same steps:
labgrade.submissions.export_names finds the files of one student, labgrade.submissions.last_attempt leaves out those of
earlier attempts, and labgrade.submissions.submission_copy copies the others.

A submission that cannot be graded has a `reason`: one sentence that says what is wrong, where, and what to do. After an
unexpected error the reason names the error, and `log` has the traceback. Only an OSError of the grader's machine is
raised: for a full or read-only disk, or for too many open files.
"""

from __future__ import annotations

import os
import traceback
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from labgrade.base.delay import UNKNOWN_DELAY, Delay
from labgrade.base.scratch import scratch_folder
from labgrade.platforms.common import NO_PLATFORM, ExportName, HandedInFile, Platform
from labgrade.platforms.gradescope import Receipt
from labgrade.submissions.decisions import Decisions
from labgrade.submissions.export_names import (
    ReadName,
    forget_downloads,
    group_files,
    parse_name,
    plain_name,
    readings,
    result_names,
)
from labgrade.submissions.file_stamps import stamp_of
from labgrade.submissions.find_solution import Work, describe_choice, find_work
from labgrade.submissions.installed_packages import foreign_imports, packages_for
from labgrade.submissions.last_attempt import Attempt, last_attempt, newest_upload, split_downloads
from labgrade.submissions.old_copies import OldCopy
from labgrade.submissions.safe_copy import Copy, Refused
from labgrade.submissions.submission_copy import copy_submission
from labrpc.harness.wording import one_line
from labrun.catalog import DEFAULT_LAB
from labrun.catalog.description import Piece
from labrun.isolated.protocol.machine_errors import is_machine_error

DEFAULT_PIECE = DEFAULT_LAB.subject


@dataclass(frozen=True, slots=True)
class Timing:
    """The lateness of a submission's files, usually according to a class list."""

    late: bool
    time: str  # of the attempt, as the list writes it; "" if the list lacks it
    students: tuple[str, ...]  # whose rows have told it: their names in a form that ignores the order of the words
    is_decided: bool = False  # whether the staff has told it, because the attempt was reopened
    delay: Delay = UNKNOWN_DELAY  # if the files are late
    time_of_delay: str = ""  # of these files, if a list has shown a later attempt since, which `time` then has
    deadline: str = ""  # from which the delay is measured, in words; "" if it is unknown
    is_by_policy: bool = False  # whether that deadline is the policy's, and not one of the student's own
    ids: tuple[str, ...] = ()  # of `students`, whose names another list may spell differently; none up to version 1.9


@dataclass(frozen=True, slots=True)
class LeftOut:
    """Files of a student that the grader has seen, and in whose place other files count."""

    path: str  # of the newest one; "" if a repair has changed it
    content: str  # as in Submission
    why: Literal["repair", "choice", "question"]  # the graded files were edited, or chosen, or the grader asks
    is_original: bool = True  # false if nothing tells whether these files or the graded ones are the student's upload
    time: str = ""  # of their attempt, as in Timing

    def lies_in(self, paths: Collection[Path]) -> bool:
        return Path(self.path) in paths


@dataclass(frozen=True, slots=True)
class Submission:
    """A submission, as it was handed in."""

    path: Path  # the newest file if there are several, as far as their names tell
    name: str  # names its results: unique among the submissions of a call, and safe as a folder's name
    student: str = ""  # from the name that Moodle or Canvas gave the file, or else from the class list
    id: str = ""  # from the same source; an exported file has digits, "anon_..." or none
    late: bool = False  # labgrade.students.lateness decides it
    platform: Platform = NO_PLATFORM  # from which the file was exported
    files: tuple[Path, ...] = ()  # all files, the newest last, if there are several; otherwise empty
    piece: Piece = field(default=DEFAULT_PIECE, repr=False)  # that the grader looks for in it
    receipt: Receipt | None = None  # its students and its time, if it comes from Gradescope's export

    # Found in the copy
    solution: str = ""  # the value of the piece's option in the copy's folder: a path such as "random.py", or a module
    called: str = ""  # the same in the student's folder of the lab
    how: str = ""  # the same for people
    work: Mapping[str, Work] = field(default_factory=dict)  # on each piece, by its key
    digest: str = ""  # of the copy's names and contents; the same wherever the submission lies, packed or not
    only_file: str = ""  # a digest of the copy's only file, whatever its name and folder; "" if there are several
    content: str = ""  # `only_file`, or else `digest`; of today's copy, even if an earlier release's copy is graded
    stamp: str = ""  # of its files on the disk (labgrade.submissions.file_stamps); earlier releases stored none
    imports: tuple[str, ...] = ()  # the modules that it needs from installed packages
    packages: tuple[str, ...] | None = None  # installed ones that it imports; None if an earlier release examined it
    skipped: tuple[str, ...] = ()  # files that the copy lacks, or that could not be unpacked
    renamed: Mapping[str, str] = field(default_factory=dict)  # the uploads' names for files of the copy, if they differ
    notes: tuple[str, ...] = ()  # files that were left out, and other facts for the student
    doubts: tuple[str, ...] = ()  # uncertain facts and choices, for a person to check
    undecided: tuple[str, ...] = ()  # downloads among which a person must choose (labgrade.submissions.last_attempt)
    has_punctual_solution: bool = False  # whether Canvas has not marked the solution's file as late, but a newer file
    reason: str = ""  # why it cannot be graded; "" if it can
    log: str = field(default="", repr=False)  # the traceback of an unexpected error

    # For a submission that an earlier release has examined (labgrade.submissions.old_choices)
    release: Literal["", "1.2", "1.3"] = ""  # whose copy and choice count; "1.2" also stands for the releases before it
    old_digest: str = ""  # of the same files, if that release gave them no score
    outlines: tuple[str, ...] = field(default=(), repr=False)  # before 1.3, in place of Work.outlines
    first_judges: Mapping[str, str] = field(default_factory=dict)  # before 1.3: the lab that first ran each piece

    # Kept by the grades folder
    own_tests: tuple[str, ...] = ()  # the course's own tests when its trials ran (labgrade.store.outdated_results)
    known_timing: Timing | None = None  # of these files, whatever later class lists say about later attempts
    is_newer_than_list: bool = False  # whether it came after the class list, which tells who was late
    has_newer_rival: bool = False  # whether another solution has come into its folder after the graded one
    left_out: LeftOut | None = None  # usually the student's upload, after a correction (labgrade.store.resubmissions)
    has_ignored_mark: bool = False  # whether a further download has marked the same upload as LATE
    replaced_by: str = ""  # a submission of the same student or team that was there when this one's file was gone
    decisions: Decisions = field(default_factory=Decisions)

    @property
    def who(self) -> object:
        """Identify the student by the data from Moodle or Canvas, or else by the path."""
        return (self.platform, self.id, self.student) if self.platform else self.path

    @property
    def paths(self) -> tuple[Path, ...]:
        """All files, the newest last."""
        return self.files or (self.path,)

    @property
    def export_name(self) -> ExportName:
        """The facts in the name of the newest file."""
        return self.read_name(self.path.name)

    @property
    def is_from_platform(self) -> bool:
        """Whether the student has handed it in on Moodle, Canvas or Gradescope."""
        return bool(self.platform or self.receipt)

    @property
    def has_substitute(self) -> bool:
        """Whether `regrade --file` has replaced the files from a platform with a file from elsewhere."""
        return bool(self.platform) and not self.export_name.platform

    @property
    def is_from_staff(self) -> bool:
        """Whether `regrade --file` has put this file in the place of those that `grade` finds."""
        return self.has_substitute or (bool(self.decisions.overruled) and not self.platform)

    @property
    def upload(self) -> int:
        """Canvas's number for the student's newest file, even if the staff has replaced it; 0 for other files."""
        return max(self.export_name.upload, self.decisions.replaced_upload) if self.platform.numbers_uploads else 0

    @property
    def number(self) -> str | int:
        """Gradescope's or Canvas's number for these files; 0 for all others."""
        return self.receipt.number if self.receipt else self.export_name.upload

    @property
    def late_mark(self) -> tuple[int, bool]:
        """Canvas's number for the graded attempt, and whether it says LATE. A corrected file's name may not tell."""
        name, kept = self.export_name, self.decisions.late_mark
        return kept if kept and (self.has_substitute or kept[0] == name.upload) else (name.upload, name.late)

    @property
    def handed_in(self) -> list[HandedInFile]:
        return [HandedInFile(path, self.read_name(path.name)) for path in self.paths]

    @property
    def attempt(self) -> Attempt:
        return last_attempt(self.handed_in, self.piece, self.decisions.rejected)

    def is_chosen(self, work: Work) -> bool:
        """Whether the staff has chosen or accepted the graded files of a piece."""
        if self.release and self.decisions.rejected:  # that release has stored a choice among uploads in this way
            return True
        return bool(work.files) and (work.files[0], self.digest) in self.decisions.chosen

    def choosing(self, work: Work, main: str) -> Submission:
        """A copy with the decision that `main` counts among the candidates for one piece."""
        others = [(name, digest) for name, digest in self.decisions.chosen if name not in work.candidates]
        return self.deciding(chosen=(*others, (main, self.digest)))

    def work_on(self, pieces: Iterable[Piece]) -> dict[Piece, Work]:
        return {piece: self.work[piece.key] for piece in pieces if piece.key in self.work}

    def outlines_of(self, pieces: Iterable[Piece]) -> list[str]:
        return [*self.outlines, *(outline for work in self.work_on(pieces).values() for outline in work.outlines)]

    def as_left_out(self, why: Literal["repair", "choice", "question"], *, is_original: bool = True) -> LeftOut:
        """Describe these files for the submission that counts in their place."""
        time = self.known_timing.time if self.known_timing else ""
        return LeftOut(str(self.path), self.content, why, is_original, time)

    def read_name(self, text: str) -> ExportName:
        """Read a file's name as that of this student's export, or else as a plain name."""
        return next((name for name in readings(text) if name.who == self.who), None) or plain_name(text)

    def files_on_disk(self, read: ReadName | None = None) -> list[HandedInFile]:
        """The files that exist now, the newest last. They include the student's newer files from the same platform.

        With `read`, the names get other readings than before, and files that are now another student's are left out.
        """
        groups = group_files(self.paths, read if read and not self.has_substitute else self.read_name)
        own = next(files for files in groups if any(file.path == self.path for file in files))
        return [file for file in own if os.path.lexists(file.path)]

    def deciding(self, **changes: Any) -> Submission:
        """A copy with changes to the fields of its `Decisions`."""
        return replace(self, decisions=replace(self.decisions, **changes))

    def came_after(self, other: Submission) -> bool:
        """Whether the platform's numbers or times show that these files are from a later attempt than the other's."""
        if self.has_substitute or other.has_substitute or self.platform is not other.platform:
            return False  # the time of a mailed file says nothing
        if self.platform.numbers_uploads:
            return self.export_name.upload > other.export_name.upload
        mine, others = ([file for file in s.handed_in if file.path.exists()] for s in (self, other))
        return bool(mine and others) and self.platform.came_after(newest_upload(mine), newest_upload(others))

    def has_same_files(self, other: Submission) -> bool:
        """Whether the student has handed in the same files for another submission."""
        if self.content and self.content == other.content:
            return True
        if not (self.digest and other.digest):  # earlier releases stored no digest of the files that they refused
            are_refused = bool(self.reason and other.reason)
            return are_refused or self.upload == other.upload != 0
        return other.digest in (self.digest, self.old_digest)

    def has_same_solution(self, other: Submission) -> bool:
        """Whether the trials of another submission are valid for this one."""
        if not self.has_same_files(other):
            return False
        if self.only_file and self.only_file == other.only_file:
            return True
        if self.reason and other.reason:
            return True
        if any(work.files[:1] != self.work.get(key, work).files[:1] for key, work in other.work.items()):
            return False
        # The name of the copy's folder matters only if the solution is this folder: a package may import itself
        mine, others = (s.solution.partition("/")[2] or s.solution for s in (self, other))
        return (self.digest, mine) == (other.digest, others)


def look(
    paths: Iterable[str | os.PathLike[str]],
    reserved: Iterable[str] = (),
    read: ReadName = parse_name,
    piece: Piece = DEFAULT_PIECE,
    receipts: Mapping[Path, Receipt] | None = None,
) -> list[Submission]:
    """Examine each submission and name it. `reserved` are names that no submission may get, such as "index.html"."""
    forget_downloads()
    grouped = group_files([Path(os.path.abspath(path)) for path in paths], read)
    receipts = receipts or {}
    names = result_names([_named_by_receipt(files[-1], receipts) for files in grouped], reserved)
    found = [examine(name, files, Decisions(), piece) for name, files in zip(names, grouped, strict=True)]
    return [replace(s, receipt=receipts.get(s.path)) for s in found]


def _named_by_receipt(file: HandedInFile, receipts: Mapping[Path, Receipt]) -> HandedInFile:
    if file.path not in receipts:
        return file
    students = "_".join(submitter.label for submitter in receipts[file.path].submitters)
    return HandedInFile(file.path, file.name._replace(student=students))


def unexamined(name: str, files: Sequence[HandedInFile]) -> Submission:
    """A submission with only the facts in the names of its files."""
    path, facts = files[-1]
    several = tuple(file.path for file in files) if len(files) > 1 else ()
    return Submission(path, name, facts.student, facts.id, facts.late, facts.platform, several)


def examine(name: str, files: Sequence[HandedInFile], decisions: Decisions, piece: Piece) -> Submission:
    """Copy the files of a submission. Return it with the facts found in the copy, or with a `reason`."""
    s = replace(unexamined(name, files), decisions=decisions, piece=piece)
    s = replace(s, stamp=stamp_of(s.paths))  # before the files are read, in case they change meanwhile
    with scratch_folder() as scratch:
        copy = Copy(scratch, piece)
        try:
            attempt = s.attempt
            s = replace(s, undecided=tuple(attempt.undecided), doubts=tuple(attempt.doubts))
            copy_submission(attempt.files, copy)
            chosen = [name for name, digest in decisions.chosen if digest == copy.digest()]
            s = replace(s, work=find_work(copy, chosen), imports=foreign_imports(scratch))
            choice = describe_choice(copy, s.work[piece.key])
            s = replace(s, **choice._asdict(), packages=packages_for(s.imports))
            s = replace(s, has_punctual_solution=s.late and not _has_late_work(s, copy))
        except Refused as e:
            s = replace(s, reason=str(e))
        except Exception as e:
            if is_machine_error(e):
                raise
            what = f"{type(e).__name__}: {one_line(str(e))}"
            log = traceback.format_exc(limit=20).encode(errors="backslashreplace").decode()[-20_000:]
            s = replace(
                s, reason=f"{one_line(s.path.name)} cannot be examined ({what}): its log has the details", log=log
            )
    return replace(
        s,
        digest=copy.digest(),
        only_file=copy.digest_of_only_file(),
        content=copy.digest_of_only_file() or copy.digest(),
        skipped=tuple(one_line(name) for name in copy.skipped if not copy.folder.is_of_lab(name)),
        renamed=copy.renamed,
        notes=copy.notes(),
        doubts=(*s.doubts, *copy.unreadable),
    )


def _has_late_work(s: Submission, copy: Copy) -> bool:
    """Whether one of the graded files comes from an upload that the platform has marked as late."""
    origins = {copy.origins[name] for work in s.work.values() for name in work.files}
    late_uploads = [file.path for file in s.handed_in if file.name.late]
    return any(origin.is_relative_to(upload) for origin in origins for upload in late_uploads)


def take(submission: Submission, destination: Path) -> None:
    """Copy a submission into the empty folder `destination`, to run it there.

    A process that starts there finds the solution with its option and `submission.solution`. Raises Refused if
    the submission has changed since `look`.
    """
    if submission.release and submission.digest:
        is_unchanged = rebuild_old_copy(submission, submission.handed_in, destination) is not None
    else:
        copy = Copy(destination, submission.piece)
        copy_submission(submission.attempt.files, copy)
        is_unchanged = submission.digest in ("", copy.digest())
    if not is_unchanged:
        raise Refused(f"{one_line(submission.path.name)} was changed while it was graded: grade it again")


def rebuild_old_copy(stored: Submission, files: Sequence[HandedInFile], destination: Path) -> Copy | None:
    """Make the copy that an earlier release has graded, from all files or from one download. None if they differ."""
    notes = "\n".join(stored.doubts)
    old_copy = OldCopy(stored.piece, stored.release == "1.2", stored.digest, stored.only_file, stored.solution, notes)
    downloads = split_downloads(files)
    if len(downloads) > 1:
        downloads.append(list(files))
    copies = (old_copy.rebuild(download, destination) for download in downloads)
    return next(filter(None, copies), None)
