"""A grades folder, and the inputs that it keeps:

    grading.json        the policy and its tests
    inputs.json         each version of each submission, and the names and dates of the class lists
    files/DIGEST/       the files of these versions
    class-lists/        the contents of the lists
    trials/NAME/KEY/    the results of one version (labgrade.store.trial_results)
    decisions.toml      the staff's decisions
    offered.csv         each score that has been in a file to upload

All other files are outputs, which no command reads. A command reads the inputs, adds its own in memory, and calls
`save` only when it has found no mistake. It may be stopped at any point: no file is ever half written, and `save`
writes a file only after those to which it refers.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file, update_file
from labgrade.platforms import PLATFORMS, platform_called
from labgrade.platforms.common import Platform
from labgrade.sandbox.process import SandboxError
from labgrade.store.class_lists import ClassLists, KeptList
from labgrade.store.decisions import Decisions
from labgrade.store.folder_lock import LOCK, holding_lock, mark_results_behind
from labgrade.store.offers import read_offers
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission

FORMAT = 2
SETTINGS, INPUTS, DECISIONS, OFFERED = "grading.json", "inputs.json", "decisions.toml", "offered.csv"
FILES, LISTS, TRIALS, BACKUP = "files", "class-lists", "trials", "before-2.0"
ROSTER, GROUPS, SCORES, FEEDBACK, FEEDBACK_ZIP = "roster.csv", "groups.csv", "scores.csv", "feedback", "feedback.zip"
PLATFORM_CSV = {platform: f"{platform.name}.csv" for platform in PLATFORMS}
RESERVED = (
    *(LOCK, SETTINGS, INPUTS, DECISIONS, OFFERED, FILES, LISTS, TRIALS, BACKUP),
    *("grades.csv", "grades.json", "index.html", "anonymous"),
    *(ROSTER, GROUPS, SCORES, *PLATFORM_CSV.values(), FEEDBACK, FEEDBACK_ZIP),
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
class _Inputs:
    submissions: list[Submission] = field(default_factory=list)
    corrections: list[Submission] = field(default_factory=list)
    class_lists: list[KeptList] = field(default_factory=list)


class GradesFolder:
    """The inputs in the folder `out`. Raises GradingError if one is damaged, and OSError."""

    def __init__(self, out: Path, settings: FolderSettings) -> None:
        self.out = out
        self.settings = settings
        inputs = _read_json(out / INPUTS, _Inputs) if (out / INPUTS).exists() else _Inputs()
        self.versions = list(map(self._located, inputs.submissions))  # of all submissions, in the order of arrival
        self.corrections = list(map(self._located, inputs.corrections))  # files that count only by a decision
        self._saved = list(self.versions), list(self.corrections), list(inputs.class_lists)
        self.lists = ClassLists(out / LISTS, inputs.class_lists)
        self.offers = read_offers(out / OFFERED)
        self.decisions = Decisions(out / DECISIONS)
        contents: dict[str, list[str]] = {}
        for s in (*self.corrections, *self.versions):
            contents.setdefault(s.name, []).append(s.content)
        self.decisions.check(contents)

    @property
    def grading(self) -> Grading:
        return self.settings.policy

    def folder_for_copies(self) -> Path:
        """Raises OSError."""
        (self.out / FILES).mkdir(PRIVATE, exist_ok=True)
        return self.out / FILES

    def originals(self) -> list[Path]:
        """The files and folders from which the submissions came, as far as they still exist."""
        paths = {path for s in (*self.versions, *self.corrections) for path in s.paths}
        return sorted(filter(os.path.lexists, paths))

    def save(self) -> None:
        """Write the inputs that have changed. Raises OSError."""
        mark_results_behind(self.out)
        settings = msgspec.to_builtins(replace(self.settings, folder=os.path.abspath(self.out)))
        update_file(self.out / SETTINGS, json.dumps(settings, indent=1).encode())
        self.lists.save_contents()
        if self._saved != (self.versions, self.corrections, self.lists.kept):
            inputs = msgspec.to_builtins(_Inputs(self.versions, self.corrections, self.lists.kept), enc_hook=_encode)
            for fields in (*inputs["submissions"], *inputs["corrections"]):
                del fields["piece"]
                fields["kept_copy"] = fields["kept_copy"] and os.path.basename(fields["kept_copy"])
            # Unlike msgspec, json can write the names of files whose bytes are no UTF-8
            replace_file(self.out / INPUTS, json.dumps(inputs).encode())
            self._saved = list(self.versions), list(self.corrections), list(self.lists.kept)
        self.decisions.save()

    def _located(self, s: Submission) -> Submission:
        kept_copy = self.out.joinpath(FILES, s.digest, s.kept_copy) if s.kept_copy else None
        return replace(s, kept_copy=kept_copy, piece=self.grading.syllabus.piece)


def _encode(value: object) -> str:
    return value.name if isinstance(value, Platform) else str(value)


def _decode(kind: type, value: Any) -> object:
    return platform_called(value) if kind is Platform else Path(value)


def _read_json[T](file: Path, kind: type[T]) -> T:
    try:
        return msgspec.convert(json.loads(file.read_bytes()), kind, dec_hook=_decode)
    except ValueError, TypeError:
        raise GradingError(f"{file} is damaged: use a different --out, or restore the file from a backup") from None


def read_format(out: Path) -> int:
    """Return the format of a folder: 1 for all releases before 2.0. Raises GradingError if `out` has no grading."""
    try:
        number = _read_json(out / SETTINGS, dict[str, Any]).get("format", 1)
    except OSError as e:
        raise GradingError(f"{out / SETTINGS}: {e.strerror}: is {out} a grades folder?") from None
    if number not in (1, FORMAT):
        raise GradingError(f"a later version of the lab has written {out}: install that version")
    return int(number)


def read_settings(out: Path) -> FolderSettings:
    """Read `grading.json`, with today's paths of the course's files. Raises GradingError and OSError."""
    settings = _read_json(out / SETTINGS, FolderSettings)
    return follow_move(settings, out)


def follow_move(settings: FolderSettings, out: Path) -> FolderSettings:
    """Find the course's own files after they were moved or copied together with the grades folder."""

    def moved(path: str) -> str:
        if not (path and settings.folder):
            return path
        candidate = os.path.abspath(out / os.path.relpath(path, settings.folder))
        return candidate if os.path.exists(candidate) else path  # otherwise the grades folder has moved alone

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
