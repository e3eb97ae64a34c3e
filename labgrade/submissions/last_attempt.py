"""Choose the files that a student handed in last, among all that Moodle or Canvas has exported for the student.

A download has only each student's last attempt. But a second download may lie beside the first one, or be unpacked over
it, and a student may hand in two solutions at once. Canvas's numbers tell which file is newer, and for Moodle the
files' times do. Files whose numbers or times are close together may belong to one attempt, so a person must choose
(`regrade NAME --file FILE`). Until then the score is not uploaded. Files with different pieces do not compete.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labgrade.base.scratch import scratch_folder
from labgrade.platforms.common import HandedInFile, Platform
from labgrade.submissions.export_names import plain_name
from labgrade.submissions.find_solution import RESERVED
from labgrade.submissions.safe_copy import Copy, Refused, is_folder, is_ignored, without_python_suffix
from labgrade.submissions.submission_copy import can_hold_solution, copy_submission
from labrpc.harness.wording import listed, one_line, shown_path
from labrun.catalog import pieces_from
from labrun.catalog.record import Piece
from labrun.solution.in_folder import TooMuchSource
from labrun.solution.needed_files import imported_by


@dataclass(frozen=True)
class Candidate:
    """A file with a solution, or a student's files in one download."""

    path: Path  # the file, or the folder of the download
    files: tuple[HandedInFile, ...]
    digest: str  # equal for candidates that would get the same score; it begins with the digest of the main file
    label: str  # for messages, and for `--file`

    @property
    def key(self) -> str:
        """Identify the candidate in a decision. The same solution under another name is a new attempt."""
        name = self.files[0].name if self.path == self.files[0].path else plain_name(self.path.name)
        return f"{self.digest.partition('+')[0]} {name.file}"

    @property
    def newest(self) -> HandedInFile:
        return newest_upload(self.files)


@dataclass
class Attempt:
    """The files of a submission that count."""

    platform: Platform
    files: list[HandedInFile]  # the newest last
    doubts: list[str] = field(default_factory=list)  # which candidates were left out
    undecided: list[str] = field(default_factory=list)  # labels of the candidates among which a person must choose
    contests: list[list[Candidate]] = field(default_factory=list)  # the candidates that competed with each other
    solutions: list[HandedInFile] = field(default_factory=list)  # of several uploads, those whose solution counts

    def came_after(self, new: Candidate, old: Candidate) -> bool:
        """Whether the platform's numbers or times show that `new` is from a later attempt."""
        return self.platform.came_after(new.newest, old.newest)

    def rivals_of(self, file: str) -> tuple[str, set[str]] | None:
        """The key of the candidate that a person calls `file`, and its rivals' keys. None if there is none."""
        for contest in self.contests:
            for candidate in contest:
                if file == candidate.label or Path(file).resolve() == candidate.path.resolve():
                    return candidate.key, {rival.key for rival in contest if rival.digest != candidate.digest}
        return None


def last_attempt(
    files: Sequence[HandedInFile], piece: Piece, rejected: Collection[str] = (), by_old_rules: bool = False
) -> Attempt:
    """Choose among the files of one submission. `rejected` are keys of candidates that a person has ruled out."""
    platform = files[-1].name.platform
    attempt = Attempt(platform, list(files))
    if platform.numbers_uploads:  # two downloads have the same file under the same number
        attempt.files = list({file.name.upload: file for file in files}.values())
    elif len({file.path.parent for file in files}) > 1:
        downloads = _contest(attempt, _downloads(files, piece, by_old_rules), rejected)
        newest = max(downloads, key=lambda download: download.newest.time)
        attempt.files = list(newest.files)
    uploads = [file for file in _uploads(attempt.files) if can_hold_solution(file.path)] if platform else []
    if len(uploads) > 1:
        left_out: set[Path] = set()
        for solutions in _solutions(uploads, piece, by_old_rules):
            rivals = [one for one in solutions if one.path not in left_out]
            left = _contest(attempt, rivals, rejected)
            left_out |= {one.path for one in rivals if one not in left}
            attempt.solutions += [one.files[0] for one in left]
        attempt.solutions = [file for file in attempt.solutions if file.path not in left_out]
        if left_out:
            attempt.files = [file for file in _uploads(attempt.files) if file.path not in left_out]
    return attempt


def newest_upload(files: Sequence[HandedInFile]) -> HandedInFile:
    """Among a student's files, or the files in these folders, the one with the latest time."""
    return max(_uploads(files) or files, key=lambda file: file.time)


def _contest(attempt: Attempt, candidates: list[Candidate], rejected: Collection[str]) -> list[Candidate]:
    """Return the candidates that may be the last one, and describe the decision in `attempt`."""
    if len({candidate.digest for candidate in candidates}) < 2:
        return candidates
    attempt.contests.append(candidates)
    allowed = [candidate for candidate in candidates if candidate.key not in rejected] or candidates
    last = [candidate for candidate in allowed if not any(attempt.came_after(other, candidate) for other in allowed)]
    if len({candidate.digest for candidate in last}) > 1:
        attempt.undecided += [candidate.label for candidate in last]
    elif any(x.key in rejected and not attempt.came_after(last[-1], x) for x in candidates if x not in last):
        others = listed([candidate.label for candidate in candidates if candidate not in last])
        attempt.doubts.append(f"{one_line(last[-1].label)} is graded, as the staff has decided, and not {others}")
    else:
        others = listed([candidate.label for candidate in candidates if candidate not in last])
        attempt.doubts.append(f"{one_line(last[-1].label)} is graded, because it came after {others}")
    return last


def _uploads(files: Sequence[HandedInFile]) -> list[HandedInFile]:
    """The files as the student uploaded them. Moodle exports them one by one, or in a folder."""
    found = []
    for file in (file for file in files if not file.name.text):
        if file.name.platform.exports_folders and is_folder(file.path):
            with contextlib.suppress(PermissionError):  # copying the folder fails too, and gives the reason
                inside = sorted(path for path in file.path.iterdir() if not is_ignored(path.name))
                found += [HandedInFile(path, plain_name(path.name)) for path in inside]
        else:
            found.append(file)
    return found


def _downloads(files: Sequence[HandedInFile], piece: Piece, by_old_rules: bool) -> list[Candidate]:
    found = []
    for folder in dict.fromkeys(file.path.parent for file in files):
        own = tuple(file for file in files if file.path.parent == folder)
        with scratch_folder() as scratch, contextlib.suppress(Refused):
            copy = Copy(scratch, piece, by_old_rules)
            copy_submission(own, copy)
        found.append(Candidate(folder, own, copy.digest(), shown_path(folder)))
    return found


def _solutions(uploads: Sequence[HandedInFile], first: Piece, by_old_rules: bool) -> list[list[Candidate]]:
    """For each piece, the uploads that hold the student's own work, except modules that another one imports."""
    found: dict[Piece, list[Candidate]] = {piece: [] for piece in ([first] if by_old_rules else pieces_from(first))}
    imported: set[str] = set()
    for file in (file for file in uploads if not file.own_name.startswith("test_")):
        path, label = file.path, file.name.file
        with scratch_folder() as scratch:
            copy = Copy(scratch, first, by_old_rules)
            try:
                copy_submission([HandedInFile(path, file.name._replace(file=file.own_name))], copy)
                held = {piece: copy.folder.find(piece) for piece in found}
                named = [piece for piece in found if not piece.is_one_file and piece.entry_files[0] == copy.only_file]
                loose = [piece for piece in named if piece in copy.folder.pieces_in(copy.only_file)]
            except (Refused, TooMuchSource):  # it may be the last attempt, so an older one must not be graded instead
                found[first].append(Candidate(path, (file,), f"unreadable {path.name}", label))
                continue
            for piece in loose:  # its main file stands for a piece that was uploaded file by file
                found[piece].append(Candidate(path, (file,), copy.digest(), label))
            for piece in (piece for piece in found if held[piece].is_own):
                main = held[piece].candidates[0]
                digest = hashlib.sha256((copy.root / main).read_bytes()).hexdigest()
                if not by_old_rules:
                    digest += f"+{copy.folder.digest(piece, main)}"
                found[piece].append(Candidate(path, (file,), digest, label))
                imported |= {module.lstrip(".") for module in imported_by(copy.root / main) - RESERVED}
    return [
        [one for one in candidates if without_python_suffix(one.files[0].own_name) not in imported]
        for candidates in found.values()
    ]
