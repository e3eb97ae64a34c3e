"""Choose the files that a student handed in last, among all that Moodle or Canvas has exported for the student.

A download has one attempt of each student. So of several downloads in folders of their own, the latest one counts, as
a whole: Canvas's numbers tell which one that is, and for Moodle the files' times do. If nothing tells, a person must
choose (`regrade NAME --file FOLDER`).

If a download was unpacked over another one, Canvas's `raft-1.py` replaces `raft.py`. All other files in one folder
count as one attempt, and labgrade.submissions.find_solution chooses among their solutions.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labgrade.base.scratch import scratch_folder
from labgrade.platforms.common import HandedInFile, Platform
from labgrade.submissions.export_names import plain_name
from labgrade.submissions.safe_copy import Copy, Refused, is_folder, is_ignored, open_file
from labgrade.submissions.submission_copy import can_hold_solution, copy_submission
from labrpc.harness.wording import listed, one_line, shown_path
from labrun.catalog.description import Piece


@dataclass(frozen=True)
class Version:
    """One of several uploads of the same name, or a student's files in one of several downloads."""

    path: Path  # the file, or the folder of the download
    files: Sequence[HandedInFile]
    digest: str
    label: str  # for messages, and for `--file`

    @property
    def key(self) -> str:
        """Identify the version in a decision. The same content under another name is a new attempt."""
        return f"{self.digest} {Path(self.label).name}"

    def is_called(self, text: str) -> bool:
        paths = [self.path, *(file.path for file in self.files)]
        return text == self.label or Path(text).resolve() in map(Path.resolve, paths)


@dataclass
class Attempt:
    """The files of a submission that count."""

    platform: Platform
    rejected: Collection[str]  # the keys of the versions that a person has ruled out
    files: list[HandedInFile] = field(default_factory=list)  # the newest last
    doubts: list[str] = field(default_factory=list)  # which versions were left out
    undecided: list[str] = field(default_factory=list)  # labels of the versions among which a person must choose
    contests: list[list[Version]] = field(default_factory=list)  # the versions that competed with each other

    def choose(self, versions: list[Version]) -> Version:
        """Return the version that counts, and describe the decision."""
        allowed = [version for version in versions if version.key not in self.rejected] or versions
        latest = [version for version in allowed if not self._is_older(version, allowed)]
        winner = latest[-1]
        losers = [version for version in versions if version.digest != winner.digest]
        if not losers:
            return winner
        self.contests.append(versions)
        others = listed([version.label for version in losers])
        if any(version in latest for version in losers):
            self.undecided += [version.label for version in latest]
        elif all(self._is_older(version, [winner]) for version in losers):
            self.doubts.append(f"{one_line(winner.label)} counts, because it came after {others}")
        else:
            self.doubts.append(f"{one_line(winner.label)} counts, as the staff has decided, and not {others}")
        return winner

    def _is_older(self, version: Version, rivals: Sequence[Version]) -> bool:
        upload = newest_upload(version.files)
        return any(self.platform.came_after(newest_upload(rival.files), upload) for rival in rivals)

    def rejected_for(self, text: str) -> set[str] | None:
        """The keys to reject, so that the version counts that a person calls `text`. None if there is no such one."""
        for versions in reversed(self.contests):  # a file before the download in which it lies
            for version in versions:
                if version.is_called(text):
                    rivals = {rival.key for rival in versions if rival.digest != version.digest}
                    return rivals.union(self.rejected) - {version.key}
        return None


def last_attempt(files: Sequence[HandedInFile], piece: Piece, rejected: Collection[str] = ()) -> Attempt:
    """Choose among the files of one submission. `rejected` are keys of versions that a person has ruled out."""
    attempt = Attempt(files[-1].name.platform, rejected)
    downloads = split_downloads(files)
    if len(downloads) > 1:
        files = attempt.choose([_describe_download(download, piece) for download in downloads]).files
    attempt.files = _without_replaced(files, attempt) if attempt.platform.numbers_uploads else list(files)
    return attempt


def split_downloads(files: Sequence[HandedInFile]) -> list[list[HandedInFile]]:
    downloads = defaultdict(list)
    for file in files:
        downloads[file.path.parent].append(file)
    return list(downloads.values())


def _describe_download(files: Sequence[HandedInFile], piece: Piece) -> Version:
    with scratch_folder() as scratch:
        copy = Copy(scratch, piece)
        with contextlib.suppress(Refused):
            copy_submission(last_attempt(files, piece).files, copy)
    folder = files[0].path.parent
    return Version(folder, files, copy.digest(), shown_path(folder))


def _without_replaced(files: Sequence[HandedInFile], attempt: Attempt) -> list[HandedInFile]:
    """Of the modules and archives that the student has uploaded under one name, keep the version that counts."""
    by_number = {file.name.upload: file for file in files}  # after an extension, a file comes again without LATE
    namesakes = defaultdict(list)
    for file in by_number.values():
        if can_hold_solution(file.path):
            namesakes[file.own_name].append(file)
    replaced: set[HandedInFile] = set()
    for uploads in namesakes.values():
        repetitions = [attempt.platform.repetition(file.name.file) for file in uploads]
        if len(uploads) > 1 and repetitions == sorted(repetitions):  # otherwise the numbers are the student's own
            winner = attempt.choose(list(map(_describe_upload, uploads)))
            replaced |= set(uploads) - set(winner.files)
    return [file for file in by_number.values() if file not in replaced]


def _describe_upload(upload: HandedInFile) -> Version:
    digest = f"unreadable {upload.path.name}"
    with contextlib.suppress(Refused), open_file(upload.path, "") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[call-overload]  # it has readinto
    return Version(upload.path, [upload], digest, upload.name.file)


def newest_upload(files: Sequence[HandedInFile]) -> HandedInFile:
    """Among a student's files, or the files in these folders, the one with the highest number or the latest time."""
    return max(list_uploads(files) or files, key=lambda file: (file.name.upload, file.time))


def list_uploads(files: Sequence[HandedInFile]) -> list[HandedInFile]:
    """The files as the student uploaded them. Moodle exports them one by one, or in a folder."""
    uploads = []
    for file in files:
        if file.name.text:
            continue
        if file.name.platform.exports_folders and is_folder(file.path):
            with contextlib.suppress(PermissionError):  # copying the folder fails too, and gives the reason
                inside = sorted(path for path in file.path.iterdir() if not is_ignored(path.name))
                uploads += [HandedInFile(path, plain_name(path.name)) for path in inside]
        else:
            uploads.append(file)
    return uploads
