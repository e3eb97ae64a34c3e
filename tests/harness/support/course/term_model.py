"""The model of a term for test_grade_term.py: what students hand in, and the score that each of them has earned.

It uses nothing of the grader.
"""

import gzip
import io
import tarfile
from dataclasses import dataclass, replace

from support.course.instant_judge import SKELETON
from support.course.submissions import zipped

TESTS = {"TestOne2A": 1, "TestTwo2A": 2, "TestFour2A": 4}  # with their points
ALL_POINTS = 7
PENALTY = 0.1
EXTENSION, UNREADABLE = "2026-12-05", "Friday"  # cells of the class list
MAX_BYTES = 100_000  # stands for the grader's limit


def raft(points, comment):
    """A Raft for the instant judge, which passes the tests that it names."""
    passed = [test for test, worth in TESTS.items() if points & worth]
    return f"def Make(*arguments):\n    return {passed}  # {comment}\n"


def pack(form, files):
    """Return the uploads for some files."""
    if form == "loose":
        return files
    if form == "zip":
        return {"lab.zip": zipped(io.BytesIO(), {"/": "", **files}).getvalue()}
    if form == "zip in a tar":
        files = pack("zip", files)
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        for name, text in files.items():
            content = text.encode() if isinstance(text, str) else text
            info = tarfile.TarInfo(name)
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return {"lab.tar.gz": data.getvalue()}


FORMS = ["loose", "zip", "tar", "zip in a tar"]
CLEAR_LAYOUTS = {  # the grader has nothing to ask. The work is the first file
    "alone": lambda work, backup: {"raft.py": work},
    "with data": lambda work, backup: {"raft.py": f"{work}# reads settings.json", "settings.json": "{}"},
    "with a log": lambda work, backup: {"raft.py": work, "run.log.gz": gzip.compress(b"term 1", mtime=0)},
    "with a copy": lambda work, backup: {"raft.py": work, "copy.py": work},
    "saved as text": lambda work, backup: {"raft.py.txt": work, "skeleton.py": SKELETON},
}
LAYOUTS = CLEAR_LAYOUTS | {
    "with a backup": lambda work, backup: {"raft.py": work, "raft_old.py": backup},
    "with a packed backup": lambda work, backup: {
        "raft.py": work,
        "old.zip": pack("zip", {"raft.py": backup})["lab.zip"],
    },
    "with a huge log": lambda work, backup: {"raft.py": work, "debug.log": bytes(MAX_BYTES + 1)},
    "backup in its place": lambda work, backup: {"final.py": work, "raft.py": backup},
    "packed beside a backup": lambda work, backup: {
        "final.zip": pack("zip", {"final.py": work})["lab.zip"],
        "raft.py": backup,
    },
    "no usual name": lambda work, backup: {"two.py": work, "one.py": backup},
    "unreadable": lambda work, backup: {"work.rar": work, "raft.py": backup},
    "beside the skeleton": lambda work, backup: {"work.pdf": work, "raft.py": SKELETON},
}


@dataclass(frozen=True)
class Attempt:
    number: int
    points: int
    layout: str
    form: str
    is_first: bool  # the class list has only the time of a student's first attempt
    is_mixed: bool = False  # whether its download was unpacked over an earlier attempt

    @property
    def files(self):
        return LAYOUTS[self.layout](raft(self.points, self.number), raft(self.points // 2, f"old {self.number}"))

    @property
    def work(self):
        return next(iter(self.files))


@dataclass(frozen=True)
class Standing:
    """What the staff has told the grader about a student."""

    attempt: Attempt | None = None
    sent_points: int | None = None  # of a file that counts in its place
    is_answered: bool = False
    is_removed: bool = False
    is_late: bool | None = None
    extension: str = ""  # the last cell that was not empty

    @property
    def score(self):
        """The true score; None if the student must have none."""
        if self.attempt is None or self.is_removed:
            return None
        points = self.attempt.points if self.sent_points is None else self.sent_points
        is_late = not self.extension if self.is_late is None else self.is_late
        return round(points * (1 - PENALTY), 2) if is_late else points

    def needs_no_answer(self):
        if self.extension == UNREADABLE:
            return False
        may_have_missed_extension = self.extension and self.is_late is None and not self.attempt.is_first
        if may_have_missed_extension:
            return False
        if self.is_answered or self.sent_points is not None:
            return True
        has_all_points = self.attempt.work == "raft.py" and self.attempt.points == ALL_POINTS
        return not self.attempt.is_mixed and (self.attempt.layout in CLEAR_LAYOUTS or has_all_points)

    def after_reading(self, attempt):
        """The possible standings after the grader has seen an attempt. Decisions hold until the files change."""
        if attempt == self.attempt:
            return {self}
        changed = Standing(attempt, extension=self.extension)
        has_only_lost_old_files = self.attempt and attempt.number == self.attempt.number
        return {replace(self, attempt=attempt), self, changed} if has_only_lost_old_files else {changed}

    def after_list(self, cell):
        """An extension holds if a later list lacks it, and a new one ends `--late`."""
        if cell in ("", self.extension):
            return self
        return replace(self, extension=cell, is_late=None if self.is_late and cell == EXTENSION else self.is_late)
