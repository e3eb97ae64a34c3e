"""Choose the files that a student handed in last, among those that one download has of her.

A download has one attempt of each student. But if it was unpacked over another one, Canvas's `raft-1.py` replaces
`raft.py`. All other files count as one attempt, and labgrade.submissions.find_solution chooses among their solutions.
"""

import filecmp
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from labgrade.platforms.common import HandedInFile
from labgrade.submissions.submission_copy import can_hold_solution
from labwatch.wording import listed, one_line


class Attempt(NamedTuple):
    files: list[HandedInFile]  # the newest last
    notes: list[str]  # about the files that newer ones replace


def last_attempt(files: Sequence[HandedInFile], preferred: Path | None = None) -> Attempt:
    """Of the modules and archives that were uploaded under one name, keep the last one, or else the `preferred` one."""
    platform = files[-1].name.platform
    if not platform.numbers_uploads:
        return Attempt(list(files), [])
    by_number = {file.name.upload: file for file in files}  # after an extension, a file comes again without LATE
    namesakes = defaultdict(list)
    for file in by_number.values():
        if can_hold_solution(file.path):
            namesakes[file.own_name].append(file)
    attempt = Attempt(list(by_number.values()), [])
    for uploads in namesakes.values():
        repetitions = [platform.repetition(file.name.file) for file in uploads]
        if repetitions != sorted(repetitions):  # the numbers are the student's own
            continue
        winner = next((file for file in uploads if file.path == preferred), uploads[-1])
        losers = [file for file in uploads if file != winner]
        for file in losers:
            attempt.files.remove(file)
        different = [file.name.file for file in losers if not _are_equal(file.path, winner.path)]
        if different and winner.path != preferred:
            attempt.notes.append(f"{one_line(winner.name.file)} counts, because it came after {listed(different)}")
    return attempt


def _are_equal(one: Path, other: Path) -> bool:
    try:
        return filecmp.cmp(one, other, shallow=False)
    except OSError:
        return False
