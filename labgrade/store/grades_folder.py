"""A grades folder, and the inputs that it keeps:

    grading.json        the policy and its tests
    inputs/             a file for each command that has passed submissions or class lists, with their descriptions
    files/DIGEST/       the files of these submissions
    class-lists/        the contents of these lists
    trials/NAME/KEY/    the results of one version of a submission (labgrade.store.trial_results)
    decisions.toml      the staff's decisions
    uploads/            each upload, as a command has written it

All other files are outputs, which no command reads. A command reads the inputs, adds its own in memory, and calls
`save` only when it has found no mistake. It may be stopped at any point: no file is ever half written, and `save`
writes a file only after those to which it refers.
"""

import contextlib
import functools
import hashlib
import json
import os
import random
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file
from labgrade.platforms import platform_called
from labgrade.platforms.common import Platform
from labgrade.sandbox.process import SandboxError
from labgrade.store.class_lists import ClassLists, KeptList
from labgrade.store.decisions import Decisions
from labgrade.store.folder_lock import LOCK, holding_lock, mark_results_behind
from labgrade.store.places import ID_DIGITS, date_after, download_id
from labgrade.store.uploads import Upload, read_uploads
from labgrade.store.version_control import write_git_files
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission

FORMAT = 3
SETTINGS, DECISIONS = "grading.json", "decisions.toml"
INPUTS, FILES, LISTS, TRIALS, UPLOADS = "inputs", "files", "class-lists", "trials", "uploads"
BACKUP, BACKUP_OF_2_0 = "before-2.0", "before-2.1"
ROSTER, GROUPS, SCORES, FEEDBACK, FEEDBACK_ZIP = "roster.csv", "groups.csv", "scores.csv", "feedback", "feedback.zip"
RESERVED = (
    *(LOCK, SETTINGS, DECISIONS, INPUTS, FILES, LISTS, TRIALS, UPLOADS, BACKUP, BACKUP_OF_2_0),
    *("grades.csv", "grades.json", "index.html", "anonymous"),
    *(ROSTER, GROUPS, SCORES, FEEDBACK, FEEDBACK_ZIP),
)
"""The names that no submission can have."""

PRIVATE = 0o770
PRIVATE_GRADES = 0o771 if os.geteuid() == 0 else PRIVATE
"""The mode of a new grades folder. Only root runs submissions as other users, who must reach their own runs in it."""


@dataclass(frozen=True)
class PolicyFile:
    """The origin of a folder's policy, so that the grader can point out an edit that no command has applied."""

    path: str
    values: dict[str, str]  # of its keys, as JSON
    options: dict[str, list[str]]  # the arguments that override it, by its keys


@dataclass(frozen=True)
class FolderSettings:
    """The contents of `grading.json`."""

    policy: Grading
    tests: dict[str, str]  # the part of each test by its name, in pytest's order
    policy_file: PolicyFile | None = None
    folder: str = ""  # the path that the grades folder had, in case the course is moved
    format: int = FORMAT
    built_in: str | None = None  # the name of the built-in policy, or "" for none; None if the folder does not tell
    built_in_table: dict[str, Any] | None = None  # that policy as the folder began with it, without any options


@dataclass
class Inputs:
    """The contents of a file in `inputs/`, or of all of them."""

    submissions: list[Submission] = field(default_factory=list)
    corrections: list[Submission] = field(default_factory=list)
    class_lists: list[KeptList] = field(default_factory=list)


class GradesFolder:
    """The inputs in the folder `out`, as one command sees them. Raises GradingError if one is damaged, and OSError.

    A conversion passes `inputs` in place of those in the folder.
    """

    def __init__(self, out: Path, settings: FolderSettings, inputs: Inputs | None = None) -> None:
        self.out = out
        self.settings = settings
        self.all_versions: list[Submission] = []  # of all submissions, also those that the staff has taken back
        self.corrections: list[Submission] = []  # files that count only by a decision
        self.all_uploads = read_uploads(out / UPLOADS)
        self.decisions = Decisions(out / DECISIONS)
        self.lists = ClassLists(out / LISTS, [], self.decisions)
        if inputs is None:
            for file in sorted((out / INPUTS).glob("[0-9]*.json")):
                self._add(read_json(file, Inputs))
        self._saved = self._counts()
        if inputs is not None:
            self._add(inputs)
            self.date = datetime.fromtimestamp(0, UTC)  # so that their file is the first one
        self.decisions.check([*self.corrections, *self.all_versions])

    def _add(self, inputs: Inputs) -> None:
        self.all_versions += map(self._located, inputs.submissions)
        self.corrections += map(self._located, inputs.corrections)
        self.lists.kept += inputs.class_lists

    @property
    def versions(self) -> list[Submission]:
        return [s for s in self.all_versions if download_id(s.date) not in self.decisions.undone]

    @property
    def uploads(self) -> list[Upload]:
        return [upload for upload in self.all_uploads if upload.id not in self.decisions.undone]

    @functools.cached_property
    def date(self) -> datetime:
        """The date of all that this command adds."""
        dates = [datetime.fromtimestamp(s.date, UTC) for s in self.all_versions]
        return date_after([*dates, *(x.date for x in self.lists.kept), *(x.date for x in self.all_uploads)])

    @property
    def digest(self) -> str:
        """A value that changes with each edit of the decisions, and with each input that git has brought."""
        return hashlib.sha256(ascii([self.decisions.text, self._counts(), len(self.all_uploads)]).encode()).hexdigest()

    @property
    def grading(self) -> Grading:
        return self.settings.policy

    def folder_for_copies(self) -> Path:
        """Raises OSError."""
        (self.out / FILES).mkdir(PRIVATE, exist_ok=True)
        return self.out / FILES

    def originals(self) -> list[Path]:
        """The files and folders from which the submissions came, as far as they still exist."""
        paths = {path for s in (*self.all_versions, *self.corrections) for path in s.paths}
        return sorted(filter(os.path.lexists, paths))

    def save(self) -> None:
        """Write the new inputs. They may change a score, so no file looks ready to upload any more. Raises OSError."""
        mark_results_behind(self.out)
        for name in SCORES, FEEDBACK_ZIP:
            (self.out / name).unlink(missing_ok=True)
        self._save_settings()
        write_git_files(self.out)
        self.lists.save_contents()
        if self._saved != self._counts():
            versions, corrections, lists = self._saved
            self._save_inputs(
                Inputs(self.all_versions[versions:], self.corrections[corrections:], self.lists.kept[lists:])
            )
            self._saved = self._counts()
        self.decisions.save()

    def _counts(self) -> tuple[int, int, int]:
        return len(self.all_versions), len(self.corrections), len(self.lists.kept)

    def _save_settings(self) -> None:
        """Leave the file alone if only the whole course has moved. Otherwise each clone would change it."""
        file = self.out / SETTINGS
        if file.exists():
            stored = read_json(file, FolderSettings)
            moved = follow_move(stored, self.out, is_whole_course=True)
            if moved == replace(self.settings, folder=stored.folder):
                return
        settings = msgspec.to_builtins(replace(self.settings, folder=os.path.abspath(self.out)))
        replace_file(file, json.dumps(settings, indent=1).encode())

    def _save_inputs(self, new: Inputs) -> None:
        inputs = msgspec.to_builtins(new, enc_hook=_encode)
        for fields in (*inputs["submissions"], *inputs["corrections"]):
            del fields["piece"]
            fields["kept_copy"] = fields["kept_copy"] and os.path.basename(fields["kept_copy"])
        data = json.dumps(inputs).encode()  # unlike msgspec, json can write the names of files that are no UTF-8
        name = f"{self.date:%Y-%m-%d-%H%M%S.%f}-{hashlib.sha256(data).hexdigest()[:ID_DIGITS]}.json"
        (self.out / INPUTS).mkdir(PRIVATE, exist_ok=True)
        replace_file(self.out / INPUTS / name, data)

    def _located(self, s: Submission) -> Submission:
        kept_copy = self.out.joinpath(FILES, s.digest, s.kept_copy) if s.kept_copy else None
        return replace(s, kept_copy=kept_copy, piece=self.grading.syllabus.piece)


def _encode(value: object) -> str:
    return value.name if isinstance(value, Platform) else str(value)


def _decode(kind: type, value: Any) -> object:
    return platform_called(value) if kind is Platform else Path(value)


def read_json[T](file: Path, kind: type[T]) -> T:
    try:
        return msgspec.convert(json.loads(file.read_bytes()), kind, dec_hook=_decode)
    except ValueError, TypeError:
        raise GradingError(f"{file} is damaged: use a different --out, or restore the file from a backup") from None


def read_format(out: Path) -> int:
    """Return the format of a folder: 1 before version 2.0, and 2 for that version. Raises GradingError."""
    try:
        number = read_json(out / SETTINGS, dict[str, Any]).get("format", 1)
    except OSError as e:
        raise GradingError(f"{out / SETTINGS}: {e.strerror}: is {out} a grades folder?") from None
    if number not in (1, 2, FORMAT):
        raise GradingError(f"a later version of the lab has written {out}: install that version")
    return int(number)


def read_settings(out: Path) -> FolderSettings:
    """Read `grading.json`, with today's paths of the course's files. Raises GradingError and OSError."""
    settings = read_json(out / SETTINGS, FolderSettings)
    return follow_move(settings, out)


def follow_move(settings: FolderSettings, out: Path, *, is_whole_course: bool = False) -> FolderSettings:
    """Find the course's own files after they were moved or copied together with the grades folder."""

    def moved(path: str) -> str:
        if not (path and settings.folder):
            return path
        candidate = os.path.abspath(out / os.path.relpath(path, settings.folder))
        has_moved_too = is_whole_course or os.path.exists(candidate)
        return candidate if has_moved_too else path

    g, file = settings.policy, settings.policy_file
    solutions = {key: moved(path) for key, path in g.solutions.items()}
    policy = replace(g, tests=list(map(moved, g.tests)), lab=moved(g.lab), solutions=solutions, broken=moved(g.broken))
    return replace(settings, policy=policy, policy_file=replace(file, path=moved(file.path)) if file else None)


def draw_seed() -> int:
    """A seed for a grading whose policy has none."""
    return random.SystemRandom().randrange(1, 2**31)


@contextlib.contextmanager
def disk_errors(out: Path) -> Iterator[None]:
    """Turn an error of the grader's own disk or sandbox, or a refused submission, into a GradingError."""
    try:
        yield
    except BrokenPipeError:  # of the terminal, not of the disk
        raise
    except OSError as e:
        place = e.filename or f"{out} or the temporary folder"  # a failed write has no name
        raise GradingError(
            f"{place}: {e.strerror or e}. Nothing is lost: fix this, and rerun the command to resume"
        ) from e
    except (SandboxError, Refused) as e:
        raise GradingError(str(e)) from e


@contextlib.contextmanager
def locked(out: Path, *, may_be_new: bool = False) -> Iterator[None]:
    """Lock a grades folder for a whole command. Raises GradingError, also for errors of the disk during the command."""
    with disk_errors(out):
        is_new = not out.exists()
        if not may_be_new:
            read_format(out)
        out.mkdir(PRIVATE_GRADES, parents=True, exist_ok=True)
        names = set(os.listdir(out))
        is_begun = LOCK in names and names <= {LOCK, FILES, f"{SETTINGS}.part"}
        if names and SETTINGS not in names and not is_begun:
            raise GradingError(f"{out} is not empty, and is not a grades folder: use a different --out")
        with holding_lock(out):
            try:
                yield
            finally:
                if is_new and not (out / SETTINGS).exists():  # a mistake in the first command leaves no folder
                    shutil.rmtree(out)
