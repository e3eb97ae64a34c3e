"""Submissions: what a student handed in, which file in it is the solution, and a clean copy to run.

labgrade.submissions.export_names finds the files of one student, labgrade.submissions.last_attempt leaves out those of
earlier attempts, and labgrade.submissions.submission_copy copies the others. `examine` looks for the solution in that
copy, and may keep the copy. `take` provides a copy to run.

A submission that cannot be graded has a `reason`: one sentence that says what is wrong, where, and what to do. After an
unexpected error the reason names the error, and `log` has the traceback. Only an OSError of the grader's machine is
raised: for a full or read-only disk, or for too many open files.
"""

import os
import traceback
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from labgrade.base.scratch import scratch_folder
from labgrade.platforms.common import NO_PLATFORM, ExportName, HandedInFile, Platform
from labgrade.platforms.gradescope import Receipt
from labgrade.submissions.export_names import group_files, parse_name, plain_name, readings, result_names
from labgrade.submissions.find_solution import Work, describe_choice, find_work
from labgrade.submissions.installed_packages import foreign_imports
from labgrade.submissions.kept_copy import copy_out, digests_in, is_intact, keep
from labgrade.submissions.last_attempt import last_attempt
from labgrade.submissions.safe_copy import Refused, SubmissionCopy
from labgrade.submissions.submission_copy import copy_submission
from labrun.installation.description import Piece
from labrun.installation.labs import DEFAULT_LAB
from labrun.run.isolated.protocol.machine_errors import is_machine_error
from labwatch.wording import one_line, shown_path, whole_path

DEFAULT_PIECE = DEFAULT_LAB.subject
DOCUMENTS = (".md", ".rst", ".html", ".pdf", ".png", ".jpg", ".svg")  # no trial reads these


@dataclass(frozen=True, slots=True)
class Submission:
    """The files of one student or group in one download."""

    path: Path  # the newest file if there are several, as far as their names tell
    name: str  # names its results: unique among the submissions of a class, and safe as a folder's name
    student: str = ""  # from the name that Moodle or Canvas gave the file
    id: str = ""  # from the same source: digits, "anon_..." or nothing
    late: bool = False  # whether Canvas has marked the newest file as LATE
    platform: Platform = NO_PLATFORM  # from which the file was exported
    files: tuple[Path, ...] = ()  # all files, the newest last, if there are several; otherwise empty
    piece: Piece = field(default=DEFAULT_PIECE, repr=False)  # that the grader looks for in it
    receipt: Receipt | None = None  # its students and its time, if it comes from Gradescope's export
    date: float = 0.0  # of the command that has passed the download, in seconds since 1970
    stamp: str = ""  # of its files on the disk (labgrade.submissions.file_stamps)
    has_punctual_solution: bool = False  # whether Canvas has not marked the solution's file as late, but a newer file
    objection: str = ""  # why these files count only if the staff confirms them
    former_score: float | None = None  # in a converted folder, if today's rules give another one

    # Found in the copy; these are the FACTS
    solution: str = ""  # the value of the piece's option in the copy's folder: a path such as "random.py", or a module
    called: str = ""  # the same in the student's folder of the lab
    how: str = ""  # the same for people
    label: str = ""  # what messages call the whole copy
    work: Mapping[str, Work] = field(default_factory=dict)  # on each piece, by its key
    digest: str = ""  # of the copy's names and contents; the same wherever the submission lies, packed or not
    content: str = ""  # the same, but for a single file regardless of its name. Decisions and results name this digest
    imports: tuple[str, ...] = ()  # the modules that it needs from installed packages
    skipped: tuple[str, ...] = ()  # files that the copy lacks, or that could not be unpacked
    renamed: Mapping[str, str] = field(default_factory=dict)  # the uploads' names for files of the copy, if they differ
    notes: tuple[str, ...] = ()  # files that were left out, and other facts for the student
    doubts: tuple[str, ...] = ()  # uncertain facts and choices, for a person to check
    reason: str = ""  # why it cannot be graded; "" if it can
    log: str = field(default="", repr=False)  # the traceback of an unexpected error
    kept_copy: Path | None = None  # the copy's only file or folder, if a grades folder keeps it

    # From the staff's decisions
    assigned: str = ""  # the ID, e-mail address or name of its author
    partners: tuple[tuple[str, str], ...] = ()  # unclear submitters (Submitter.key), each with a student

    @property
    def who(self) -> object:
        """Identify the student by the data from Moodle or Canvas, or else by the path."""
        return (self.platform, self.id, self.student) if self.platform else self.path

    @property
    def paths(self) -> tuple[Path, ...]:
        """All files, the newest last."""
        return self.files or (self.path,)

    @property
    def is_from_platform(self) -> bool:
        """Whether the student has handed it in on Moodle, Canvas or Gradescope."""
        return bool(self.platform or self.receipt)

    @property
    def upload(self) -> int:
        """Canvas's number for the newest file; 0 for other files."""
        return self.read_name(self.path.name).upload

    @property
    def handed_in(self) -> list[HandedInFile]:
        return [HandedInFile(path, self.read_name(path.name)) for path in self.paths]

    def is_same_attempt(self, other: Submission) -> bool:
        """Whether the platform's numbers show that the student has handed in nothing between two versions."""
        if self.receipt and other.receipt:
            return bool(self.receipt.number) and self.receipt.number == other.receipt.number
        return bool(self.upload) and self._uploads == other._uploads

    @property
    def _uploads(self) -> set[int]:
        return {file.name.upload for file in self.handed_in}

    def read_name(self, text: str) -> ExportName:
        """Read a file's name as that of this student's export, or else as a plain name."""
        return next((name for name in readings(text) if name.who == self.who), None) or plain_name(text)

    def work_on(self, pieces: Iterable[Piece]) -> dict[Piece, Work]:
        return {piece: self.work[piece.key] for piece in pieces if piece.key in self.work}

    def outlines_of(self, pieces: Iterable[Piece]) -> list[str]:
        return [outline for work in self.work_on(pieces).values() for outline in work.outlines]

    def with_files_of(self, other: Submission) -> Submission:
        """Return this submission, with other files to grade."""
        return replace(self, **{name: getattr(other, name) for name in FACTS})


FACTS = (
    *("solution", "called", "how", "label", "work", "digest", "content", "imports"),
    *("skipped", "renamed", "notes", "doubts", "reason", "log", "kept_copy"),
)


def look(paths: Iterable[str | os.PathLike[str]], piece: Piece = DEFAULT_PIECE) -> list[Submission]:
    """Name and examine submissions for which there is no class list, and keep no copies."""
    grouped = group_files([Path(os.path.abspath(path)) for path in paths], parse_name)
    names = result_names([files[-1] for files in grouped], ())
    return [examine(name, files, piece) for name, files in zip(names, grouped, strict=True)]


def unexamined(name: str, files: Sequence[HandedInFile]) -> Submission:
    """A submission with only the facts in the names of its files."""
    path, facts = files[-1]
    several = tuple(file.path for file in files) if len(files) > 1 else ()
    return Submission(path, name, facts.student, facts.id, facts.late, facts.platform, several)


def examine(
    name: str, files: Sequence[HandedInFile], piece: Piece, keep_in: Path | None = None, preferred: Path | None = None
) -> Submission:
    """Copy the files of a submission. Return it with the facts found in the copy, or with a `reason`.

    The folder `keep_in` gets the copy, below its digest. `last_attempt` describes `preferred`.
    """
    s = replace(unexamined(name, files), piece=piece)
    with scratch_folder() as scratch:
        copy = SubmissionCopy(scratch, piece)
        try:
            attempt = last_attempt(files, preferred)
            s = replace(s, doubts=tuple(attempt.notes))
            copy_submission(attempt.files, copy)
            if keep_in:
                s = replace(s, kept_copy=keep(scratch, keep_in / copy.digest()))
            s = _with_solution(replace(s, imports=foreign_imports(scratch)), copy, chosen=())
            s = replace(s, has_punctual_solution=s.late and not s.reason and not _has_late_work(s, copy))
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
        label=copy.label,
        digest=copy.digest(),
        content=copy.digest_of_only_file() or copy.digest(),
        skipped=tuple(one_line(name) for name in copy.skipped if not copy.folder.is_of_lab(name)),
        renamed=copy.renamed,
        notes=copy.notes(),
        doubts=(*s.doubts, *copy.unreadable),
    )


def _with_solution(s: Submission, copy: SubmissionCopy, chosen: Collection[str]) -> Submission:
    work = find_work(copy, chosen)
    try:
        choice = describe_choice(copy, work[s.piece.key])
    except Refused as e:
        return replace(s, work=work, reason=str(e))
    return replace(s, work=work, reason="", **choice._asdict())


def with_chosen(s: Submission, chosen: Collection[str]) -> Submission:
    """Search the kept copy again, and prefer the main files that the staff has chosen among its candidates."""
    graded = {work.files[0] for work in s.work.values() if work.files}
    if graded.issuperset(chosen):
        return s
    if not (s.kept_copy and s.kept_copy.is_dir()):  # there is no folder to search
        return s
    copy = SubmissionCopy(s.kept_copy, s.piece)
    copy.label = s.label
    copy.files = {path.relative_to(copy.root).as_posix(): b"" for path in copy.root.rglob("*") if path.is_file()}
    return _with_solution(s, copy, chosen)


def _has_late_work(s: Submission, copy: SubmissionCopy) -> bool:
    """Whether one of the graded files comes from an upload that the platform has marked as late."""
    origins = {copy.origins[name] for work in s.work.values() for name in work.files}
    late_uploads = [file.path for file in s.handed_in if file.name.late]
    return any(origin.is_relative_to(upload) for origin in origins for upload in late_uploads)


def has_same_solution(one: Submission, other: Submission) -> bool:
    """Whether the kept copies of two folders differ only in files on which no score can depend."""
    if not (one.kept_copy and other.kept_copy and one.kept_copy.is_dir()):  # there are no folders to compare
        return False
    if one.work != other.work:
        return False
    is_gradable = any(work.files for work in one.work.values())
    candidates = {name for work in one.work.values() for name in (*work.candidates, *work.files, *work.strays)}
    digests, other_digests = digests_in(one.kept_copy), digests_in(other.kept_copy)
    for name, _ in digests.items() ^ other_digests.items():
        is_unused_module = is_gradable and name.endswith(".py") and name not in candidates
        is_of_a_tool = any(part.startswith(".") for part in name.split("/"))
        if not (is_unused_module or is_of_a_tool or name.lower().endswith(DOCUMENTS)):
            return False
    return True


def check_kept_copy(s: Submission) -> None:
    """Raise Refused if somebody has changed or deleted the copy that a grades folder keeps."""
    if s.kept_copy and s.digest and not is_intact(s.kept_copy, s.digest):
        raise Refused(
            f"the kept copy of {s.name} is edited or missing: {whole_path(shown_path(s.kept_copy))}. To restore it, "
            "`grade` its download again. To grade a repaired copy, pass it to `regrade --file`"
        )


def take(submission: Submission, destination: Path) -> None:
    """Copy a submission into the empty folder `destination`, to run it there.

    A process that starts there finds the solution with its option and `submission.solution`. Raises Refused if the
    files have changed since they were examined.
    """
    if submission.kept_copy:
        check_kept_copy(submission)
        copy_out(submission.kept_copy, destination)
        return
    copy = SubmissionCopy(destination, submission.piece)
    copy_submission(last_attempt(submission.handed_in).files, copy)
    if submission.digest not in ("", copy.digest()):
        raise Refused(f"{one_line(submission.path.name)} has changed since it was examined: grade it again")
