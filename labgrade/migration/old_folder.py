"""Read the files of an old grades folder. The classes have only the keys that the conversion needs."""

import contextlib
import json
import os
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Struct

from labgrade.base.delay import UNKNOWN_DELAY, Delay
from labgrade.base.errors import GradingError
from labgrade.platforms.gradescope import Receipt
from labgrade.store.folder_lock import are_results_behind
from labgrade.store.grades_folder import SETTINGS
from labgrade.submissions.find_solution import Work

WAY_BACK = "before-further-parts"  # a copy of the folder, while the staff has not confirmed an added part
OWN_FILES = ("meanings.json", "exports.json", "sources.json", "uploads.json", WAY_BACK)  # unknown since version 2.0
DESCRIPTION = "submission.json"


class Timing(Struct):
    """The lateness that a class list has told about some files."""

    late: bool
    time: str  # of their attempt, as the list wrote it
    is_decided: bool = False  # by the staff, while the attempt was reopened
    is_by_policy: bool = False  # whether the deadline was the policy's
    delay: Delay = UNKNOWN_DELAY
    time_of_delay: str = ""  # of these files, if `time` is of a later attempt


class LeftOut(Struct):
    """The files in whose place the graded ones count."""

    path: str  # "" after a repair in place
    content: str
    why: str  # "repair", "choice" or "question"
    is_original: bool = True


class OldAttempt(Struct):
    """`NAME/submission.json`, or `NAME/earlier-K/submission.json`. labgrade.submissions.submission has most fields."""

    path: Path
    folder: Path | None = None  # that has this file, and the runs
    files: tuple[Path, ...] = ()
    platform: str = ""
    receipt: Receipt | None = None
    export: int = 0  # the receipt's rank in exports.json, from 1; lower for an export that is older than these
    release: str = ""  # "1.0", "1.2" or "1.3" if the copy was made by other rules than today's
    solution: str = ""
    called: str = ""
    how: str = ""
    work: dict[str, Work] = {}
    digest: str = ""
    only_file: str = ""
    content: str = ""
    imports: tuple[str, ...] = ()
    skipped: tuple[str, ...] = ()
    renamed: dict[str, str] = {}
    notes: tuple[str, ...] = ()
    doubts: tuple[str, ...] = ()
    reason: str = ""
    has_punctual_raft: bool = False
    packages: tuple[str, ...] | None = None
    own_tests: tuple[str, ...] = ()

    late: bool = False
    known_timing: Timing | None = None
    is_newer_than_list: bool = False
    has_newer_rival: bool = False  # another solution has come into the folder
    undecided: tuple[str, ...] = ()  # downloads or files among which the staff must choose
    left_out: LeftOut | None = None
    replaced_by: str = ""  # another submission

    # The staff's decisions
    decided: bool | None = None  # `late`; the first releases did not store this
    delay: Delay | None = None
    assigned: str = ""
    partners: tuple[tuple[str, str], ...] = ()  # "" for a submitter who has left
    senders: tuple[tuple[str, str], ...] = ()
    rejected: tuple[str, ...] = ()  # uploads
    chosen: tuple[tuple[str, str], ...] = ()  # main files, each with `digest`
    overruled: tuple[str, ...] = ()  # the `content` of the attempts that `regrade --file` has replaced
    removed: bool = False
    answered_status: str = ""

    @property
    def paths(self) -> tuple[Path, ...]:
        return self.files or (self.path,)


class OldFailure(Struct):
    message: str
    seeds: list[int]
    repeat: str = ""
    cause: str = ""
    log: str = ""


class OldTest(Struct):
    test: str
    passed: int
    max_score: float
    failures: list[OldFailure]


class OldGrade(Struct):
    name: str
    path: str
    score: float
    max_score: float
    tests: list[OldTest] = []
    digest: str = ""
    reason: str = ""
    withheld: str = ""

    @property
    def is_final(self) -> bool:
        failures = [failure for test in self.tests for failure in test.failures]
        return not (self.withheld or self.reason) and all(failure.seeds for failure in failures)


class OldGrades(Struct):
    settings: dict[str, Any] = {}
    submissions: list[OldGrade] = []


class NamedFile(Struct):
    """A file that an option has named."""

    path: str
    from_out: str
    digests: dict[str, str]  # of the JSON of each key of a policy; of a whole table under ""


class Sources(Struct):
    files: dict[str, NamedFile] = {}  # by option
    options: dict[str, list[str]] = {}


class OldFolder:
    """Raises GradingError if a file is damaged, and OSError."""

    def __init__(self, out: Path) -> None:
        self.out = self.root = out
        # A stopped command may have been restoring the copy, so that only the copy is whole
        is_waiting = self.read(SETTINGS, dict[str, Any]).get("unconfirmed_parts")
        if is_waiting and (out / WAY_BACK / SETTINGS).is_file() and are_results_behind(out):
            self.root = out / WAY_BACK
        self.settings = self.read(SETTINGS, dict[str, Any])
        self.sources = self.read("sources.json", Sources)
        self.written = OldGrades()
        with contextlib.suppress(GradingError):  # early releases could leave half of it
            self.written = self.read("grades.json", OldGrades)
        self.grades = {grade.name: grade for grade in self.written.submissions}
        self.former_path: str = self.settings.get("folder", "")
        self.damaged: list[str] = []  # submissions
        self.attempts: dict[str, list[OldAttempt]] = {}  # by the submission's name; the current one is the last
        for file in sorted(self.root.glob(f"*/{DESCRIPTION}")):
            earlier = sorted(file.parent.glob(f"earlier-*/{DESCRIPTION}"), key=lambda path: (len(str(path)), path))
            if current := self._read_attempt(file):
                self.attempts[file.parent.name] = [*filter(None, map(self._read_attempt, earlier)), current]
            else:
                self.damaged.append(file.parent.name)

    def file(self, name: str) -> Path:
        """Return the path of one of the grader's files, which had a prefix if a submission had its name."""
        return self.root / (f"labgrade-{name}" if has_results(self.root / name) else name)

    def read[T](self, name: str, kind: type[T]) -> T:
        file = self.file(name)
        try:
            return msgspec.convert(json.loads(file.read_bytes()) if file.exists() else {}, kind)
        except ValueError, msgspec.ValidationError:
            raise GradingError(f"{file} is damaged: restore it from a backup. Nothing has changed") from None

    def source(self, option: str) -> Path | None:
        """Return today's path of the file that an option has named. The file may be gone."""
        source = self.sources.files.get(option)
        return self.located(source.path, source.from_out) if source else None

    def located(self, path: str, from_out: str) -> Path:
        """Follow a course that was moved or copied as a whole. The first releases stored only the absolute path."""
        parts = Path(path).parts
        beside = [os.path.join("..", *parts[k:]) for k in range(1, len(parts))] if from_out == path else []
        places = (Path(os.path.abspath(self.out / each)) for each in (from_out, *beside))
        return next(filter(os.path.exists, places), Path(path))

    def _read_attempt(self, file: Path) -> OldAttempt | None:
        try:
            fields = json.loads(file.read_bytes())
            encoded = [fields["path"], fields.get("from_out", fields["path"]), *fields.get("files", ())]
            path, from_out, *files = map(os.fsdecode, msgspec.convert(encoded, list[bytes], strict=False))
            now = self.located(path, from_out)
            fields |= {"path": now, "folder": file.parent, "files": [_moved_along(x, path, now) for x in files]}
            fields["export"] = (fields.get("receipt") or {}).get("export", 0)
            fields.setdefault("release", "1.2" if fields.get("by_old_rules", True) else "1.3")
            attempt = msgspec.convert(fields, OldAttempt)
        except ValueError, TypeError, KeyError, AttributeError, msgspec.ValidationError:
            return None
        if attempt.left_out and attempt.left_out.path:
            attempt.left_out.path = str(_moved_along(attempt.left_out.path, path, now))
        if str(now) != path and not self.former_path:
            self.former_path = os.path.abspath(os.path.join(path, os.path.relpath(self.out, now)))
        return attempt


def has_results(folder: Path) -> bool:
    """Whether a path is the folder of a submission."""
    return any(os.path.exists(folder / name) for name in (DESCRIPTION, "results.json", "runs"))


def _moved_along(file: str, old_neighbour: str, new_neighbour: Path) -> Path:
    moved = Path(os.path.abspath(new_neighbour / os.path.relpath(file, old_neighbour)))
    return moved if Path(file).parent == Path(old_neighbour).parent or moved.exists() else Path(file)
