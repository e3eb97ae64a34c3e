"""Choose the files that a student handed in last, among all that Moodle or Canvas has exported for the student.

A download has only each student's last attempt. But a second download may lie beside the first one, or be unpacked over
it, and a student may hand in two Rafts at once. Canvas's numbers tell which file is newer, and for Moodle the files'
times do. Files whose numbers or times are close together may belong to one attempt, so a person must choose
(`regrade NAME --file FILE`). Until then the usual rules choose the Raft (labgrade.submissions.find_raft), and the score
is not uploaded.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labgrade.base.scratch import scratch_folder
from labgrade.base.wording import listed, shown, shown_path
from labgrade.submissions.export_names import own_name, parse_name
from labgrade.submissions.find_raft import LAB, Source
from labgrade.submissions.safe_copy import Copy, Refused, is_folder, is_ignored, open_file, without_python_suffix
from labgrade.submissions.submission_copy import can_hold_raft, choose_solution, copy_submission

MAX_NUMBERS_APART = 20  # between two files of one attempt; Canvas numbers the files of all its users in one sequence
MAX_SECONDS_APART = 60  # between two files of one download


@dataclass(frozen=True)
class Candidate:
    """A file with a Raft, or a student's files in one download."""

    path: Path  # the file, or the folder of the download
    files: tuple[Path, ...]
    digest: str  # equal for candidates that would get the same score
    label: str  # for messages, and for `--file`

    def came_after(self, other: Candidate) -> bool:
        """Whether the platform's numbers or times show that this candidate is from a later attempt."""
        mine, theirs = parse_name(self.path.name), parse_name(other.path.name)
        if not mine.upload:
            return self.time - other.time > MAX_SECONDS_APART
        are_two_attempts = (
            mine.late != theirs.late
            or self.path.parent != other.path.parent
            or own_name(self.path) == own_name(other.path)
        )
        return mine.upload - theirs.upload > (0 if are_two_attempts else MAX_NUMBERS_APART)

    @property
    def key(self) -> str:
        """Identify the candidate in a decision. The same Raft under another name is a new attempt."""
        return f"{self.digest} {parse_name(self.path.name).file}"

    @property
    def time(self) -> float:
        return time_of(self.files)


@dataclass
class Attempt:
    """The files of a submission that count."""

    files: list[Path]  # the newest last
    doubts: list[str] = field(default_factory=list)  # which candidates were left out
    undecided: list[str] = field(default_factory=list)  # labels of the candidates among which a person must choose
    contests: list[list[Candidate]] = field(default_factory=list)  # the candidates that competed with each other
    rafts: list[Path] = field(default_factory=list)  # of several uploads, those that hold the Raft which counts

    def rivals_of(self, file: str) -> tuple[str, set[str]] | None:
        """The key of the candidate that a person calls `file`, and its rivals' keys. None if there is none."""
        for contest in self.contests:
            for candidate in contest:
                if file == candidate.label or Path(file).resolve() == candidate.path.resolve():
                    return candidate.key, {rival.key for rival in contest if rival.digest != candidate.digest}
        return None


def last_attempt(files: Sequence[Path], rejected: Collection[str] = ()) -> Attempt:
    """Choose among the files of one submission. `rejected` are keys of candidates that a person has ruled out."""
    platform = parse_name(files[-1].name).platform
    attempt = Attempt(list(files))
    if platform == "canvas":  # two downloads have the same file under the same number
        attempt.files = list({parse_name(file.name).upload: file for file in files}.values())
    elif len({file.parent for file in files}) > 1:
        newest = max(_contest(attempt, _downloads(files), rejected), key=lambda download: download.time)
        attempt.files = list(newest.files)
    uploads = list(filter(can_hold_raft, _uploads(attempt.files))) if platform else []
    if len(uploads) > 1:
        rafts = _rafts(uploads)
        left = _contest(attempt, rafts, rejected)
        attempt.rafts = [raft.path for raft in left]
        if left_out := {raft.path for raft in rafts if raft not in left}:
            attempt.files = [file for file in _uploads(attempt.files) if file not in left_out]
    return attempt


def time_of(files: Sequence[Path]) -> float:
    """The time of the newest of a student's files."""
    return max(file.lstat().st_mtime for file in _uploads(files) or files)


def _contest(attempt: Attempt, candidates: list[Candidate], rejected: Collection[str]) -> list[Candidate]:
    """Return the candidates that may be the last one, and describe the decision in `attempt`."""
    if len({candidate.digest for candidate in candidates}) < 2:
        return candidates
    attempt.contests.append(candidates)
    allowed = [candidate for candidate in candidates if candidate.key not in rejected] or candidates
    last = [candidate for candidate in allowed if not any(other.came_after(candidate) for other in allowed)]
    if len({candidate.digest for candidate in last}) > 1:
        attempt.undecided += [candidate.label for candidate in last]
    elif any(other.key in rejected and not last[-1].came_after(other) for other in candidates if other not in last):
        others = listed([candidate.label for candidate in candidates if candidate not in last])
        attempt.doubts.append(f"{shown(last[-1].label)} is graded, as the staff has decided, and not {others}")
    else:
        others = listed([candidate.label for candidate in candidates if candidate not in last])
        attempt.doubts.append(f"{shown(last[-1].label)} is graded, because it came after {others}")
    return last


def _uploads(files: Sequence[Path]) -> list[Path]:
    """The files as the student uploaded them. Moodle exports them one by one, or in a folder."""
    found = []
    for file in files:
        name = parse_name(file.name)
        if name.platform == "moodle" and not name.text and is_folder(file):
            with contextlib.suppress(PermissionError):  # copying the folder fails too, and gives the reason
                found += sorted(path for path in file.iterdir() if not is_ignored(path.name))
        elif not name.text:
            found.append(file)
    return found


def _downloads(files: Sequence[Path]) -> list[Candidate]:
    found = []
    for folder in dict.fromkeys(file.parent for file in files):
        own = tuple(file for file in files if file.parent == folder)
        with scratch_folder() as scratch, contextlib.suppress(Refused):
            copy = Copy(scratch)
            copy_submission(own, copy)
        found.append(Candidate(folder, own, copy.digest(), shown_path(folder)))
    return found


def _rafts(uploads: Sequence[Path]) -> list[Candidate]:
    """The uploads that hold a Raft of the student's own, except modules that another one of them imports."""
    found: dict[Candidate, Collection[str]] = {}
    for path in uploads:
        label = parse_name(path.name).file
        try:
            code = _read_raft(path)
        except Refused:  # it may be the last attempt, so an older one must not be graded in its place
            found[Candidate(path, (path,), f"unreadable {path.name}", label)] = ()
            continue
        source = Source.of(code, "raft.py")
        is_module = without_python_suffix(path.name) is not None and own_name(path) not in ("raft.py", "myraft.py")
        has_make = source.defines or (b"Make" in code and (source.problem or not is_module))
        if has_make and not source.shipped and not own_name(path).startswith("test_"):
            found[Candidate(path, (path,), hashlib.sha256(code).hexdigest(), label)] = source.imports
    imported = set(itertools.chain(*found.values())) - LAB
    return [raft for raft in found if without_python_suffix(own_name(raft.path)) not in imported]


def _read_raft(path: Path) -> bytes:
    """The code of a Python file, or of the Raft in an archive or a folder; empty if these hold no Raft.

    Raises Refused if the upload cannot be read, or holds a Raft that cannot be graded.
    """
    if without_python_suffix(path.name) is not None:
        with open_file(path, shown(path.name)) as file:
            return file.read(Copy.limits.source)
    with scratch_folder() as scratch:
        copy = Copy(scratch)
        layout = copy_submission([path], copy)
        try:
            solution = scratch / choose_solution(copy, layout).solution
        except Refused:
            if any(b"def Make" in file.read_bytes() for file in scratch.rglob("*.py") if file.is_file()):
                raise
            return b""
        return (solution / "__init__.py" if solution.is_dir() else solution).read_bytes()
