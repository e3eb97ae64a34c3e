"""A grades folder: begin a grading in it, or go on with one.

`grading.json` has the settings that must not change (Grading.fixed_settings), the tests and the policy.
`NAME/submission.json` describes the submission with that name. When a grading goes on, each submission keeps its
results, even if the command does not name it. If a submission, its packages or the course's own tests have changed, its
results move to `NAME/earlier-K`, and it is graded again.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import random
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file
from labgrade.platforms import PLATFORMS
from labgrade.sandbox.process import SandboxError
from labgrade.store import old_releases
from labgrade.store.class_list_changes import BACK, brought_back, is_handed_in_now, reread
from labgrade.store.outdated_results import changed_own_tests, changed_packages, describe_own_tests, why_outdated
from labgrade.store.trial_results import Graded
from labgrade.students.readings import NameReader
from labgrade.students.roster import Roster
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.stored_form import as_fields, from_fields
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import shown_path
from labrun.catalog import with_parts

ROSTER, GROUPS, MEANINGS = "roster.csv", "groups.csv", "meanings.json"
SCORES = "scores.csv"
PLATFORM_CSV = {platform: f"{platform.name}.csv" for platform in PLATFORMS}
FEEDBACK, FEEDBACK_ZIP = "feedback", "feedback.zip"
RESERVED = (
    *("grading.json", "grades.csv", "grades.json", "index.html", "anonymous", "lock"),
    *(ROSTER, GROUPS, MEANINGS, SCORES, *PLATFORM_CSV.values(), FEEDBACK, FEEDBACK_ZIP),
)
"""The names of files and folders that no submission can have."""


def own_file(out: Path, name: str) -> Path:
    """The path of one of the grader's files. It yields to a submission that an earlier release has given its name."""
    is_taken = any((out / name / file).exists() for file in ("submission.json", "results.json"))
    return out / (f"labgrade-{name}" if is_taken else name)


@contextlib.contextmanager
def disk_errors(out: Path) -> Iterator[None]:
    """Turn an error of the grader's own disk or sandbox, or a refused submission, into a GradingError."""
    try:
        yield
    except BrokenPipeError:  # of the terminal, not of the disk
        raise
    except OSError as e:
        raise GradingError(
            f"{e.filename or out}: {e.strerror or e}. Nothing is lost: mend that, and the same command goes on"
        ) from e
    except (SandboxError, Refused) as e:
        raise GradingError(str(e)) from e


def read_settings(out: Path) -> dict[str, Any]:
    """Read `grading.json`. Raises GradingError if `out` has no grading."""
    file = out / "grading.json"
    try:
        return dict(json.loads(file.read_text()))
    except OSError as e:
        raise GradingError(f"{file}: {e.strerror}: is there a grading in {out}?") from None
    except (ValueError, TypeError):
        raise GradingError(f"{file} is damaged: give another --out, or restore the file from a backup") from None


def seed_of(out: Path) -> int:
    """The seed of the grading that has been started in `out`, or else a new one."""
    with contextlib.suppress(GradingError, KeyError):
        return old_releases.stored_seed(read_settings(out))
    return draw_seed()


def draw_seed() -> int:
    """A seed for a grading whose policy has none."""
    return random.SystemRandom().randrange(1, 2**31)


def with_stored_rules(grading: Grading, out: Path) -> Grading:
    """Return the settings with which a grading that has been started in `out` keeps its rules."""
    with contextlib.suppress(GradingError):
        return old_releases.with_its_rules(grading, read_settings(out))
    return grading


def read_grading(out: Path) -> tuple[Grading, dict[str, str]]:
    """The policy of a grading, and the part of each test by its name. Raises GradingError."""
    known = read_settings(out)
    try:
        grading = old_releases.with_its_rules(msgspec.convert(known["policy"], Grading), known)
        return grading, with_parts(known["tests"], known.get("parts_of_tests", {}))
    except (KeyError, TypeError, msgspec.ValidationError):
        raise GradingError(f"{out} has a grading of another release: start the grading again") from None


def read_submissions(out: Path) -> dict[str, Submission]:
    """The submissions that have results, by name. One with a damaged description is left out, and so graded again."""
    found = _read_descriptions(out, out.glob("*/submission.json"))
    return {s.name: old_releases.with_replaced_upload(s, read_earlier_attempts(out, s.name)) for s in found}


def read_earlier_attempts(out: Path, name: str) -> Iterator[Submission]:
    """The submissions that have been graded under a name before the current one."""
    return _read_descriptions(out, (out / name).glob("earlier-*/submission.json"))


def _read_descriptions(out: Path, files: Iterable[Path]) -> Iterator[Submission]:
    for file in sorted(files):
        with contextlib.suppress(OSError, msgspec.MsgspecError, TypeError, KeyError, AttributeError, ValueError):
            yield _from_fields(out, msgspec.json.decode(file.read_bytes()))


def _from_fields(out: Path, fields: dict[str, Any]) -> Submission:
    paths = [fields.pop("path"), *fields.pop("files", ())]
    paths.append(fields.pop("from_out", paths[0]))
    path, *files, from_out = (Path(os.fsdecode(p)) for p in msgspec.convert(paths, list[bytes], strict=False))
    moved = Path(os.path.abspath(out / from_out))
    if moved.exists():  # the course's folder may have been moved or copied as a whole
        path, files = moved, [moved.with_name(file.name) if file.parent == path.parent else file for file in files]
    return from_fields(path, tuple(files), fields)


def store_submission(out: Path, submission: Submission) -> None:
    """Write `NAME/submission.json`."""
    stored = as_fields(submission)
    stored["from_out"] = os.fsencode(os.path.relpath(submission.path, out))
    replace_file(out / submission.name / "submission.json", msgspec.json.encode(stored))


def read_results(out: Path, submission: Submission, settings: dict[str, Any]) -> Graded:
    """Count the trials that `out` has of a submission. `settings` is the result of `read_settings`."""
    graded = old_releases.results_of(submission, out / submission.name, settings)
    graded.trouble = submission.reason
    graded.read_runs()
    return graded


class GradesFolder:
    """The folder `out` while a grading runs in it. With `anew`, the results of the graded submissions are set aside."""

    def __init__(self, out: Path, anew: bool = False) -> None:
        self.out = out
        self.anew = anew
        self.news: list[str] = []  # changes that a person should know about
        self._held = contextlib.ExitStack()

    def begin(
        self,
        submissions: Sequence[Submission],
        grading: Grading,
        tests: Mapping[str, str],
        roster: Roster | None = None,
    ) -> list[Graded]:
        """Begin a grading, or go on with one. Returns `submissions` and the others that have results here.

        Raises GradingError if the folder is in use, or has the results of another grading.
        """
        file = self.out / "grading.json"
        if not file.exists() and self.out.exists() and {path.name for path in self.out.iterdir()} - {"lock"}:
            raise GradingError(f"{self.out} is not empty, and has no grading to go on with: give another --out")
        self.out.mkdir(parents=True, exist_ok=True)
        self.hold()
        before = self._check(grading) if file.exists() else {}
        requested = {"tests": list(tests), "parts_of_tests": dict(tests), "policy": asdict(grading)}
        settings = grading.fixed_settings() | requested | old_releases.settings_to_keep(before)
        replace_file(file, json.dumps(settings, indent=1).encode())
        not_graded_now = read_submissions(self.out)
        own_tests = describe_own_tests(grading)
        submissions = [replace(s, own_tests=own_tests) for s in submissions]
        graded = [self._begin_one(s, not_graded_now.pop(s.name, None), settings) for s in submissions]
        read = NameReader(roster, [*submissions, *not_graded_now.values()])
        current = [self._follow_class_list(s, roster, read) for s in not_graded_now.values()]
        others = [read_results(self.out, s, settings) for s in current if not s.decisions.removed]
        for other in others:
            other.outdated = why_outdated(other, read) or changed_own_tests(other.submission.own_tests, own_tests)
        return graded + others

    def close(self) -> None:
        """Let another grading begin here."""
        self._held.close()

    def hold(self) -> None:
        """Lock the folder. The lock ends with this process, however it ends."""
        lock = self._held.enter_context((self.out / "lock").open("a"))
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise GradingError(f"another grading runs in {self.out}: wait for its end, or give another --out") from None

    def _check(self, grading: Grading) -> dict[str, Any]:
        """Read `grading.json`, or move the first release's files aside. Raises GradingError for another grading."""
        known = read_settings(self.out)
        if old_releases.is_first_release(known):
            aside = _move_aside(self.out, old_releases.first_release_files(self.out, known))
            self.news.append(f"the results of an older release are in {aside}; all submissions are graded again")
            return {}
        known = old_releases.fixed_settings(known, grading)
        for name, value in grading.fixed_settings().items():
            if known.get(name) != value:
                raise GradingError(
                    f"{self.out} has the results of another grading ({name} was {known.get(name)!r}, not {value!r}): "
                    "give another --out, or remove that folder"
                )
        return known

    def _follow_class_list(self, stored: Submission, roster: Roster | None, read: NameReader) -> Submission:
        s = stored
        if is_handed_in_now(s, roster):
            s = brought_back(s)
            self.news.append(BACK.format(s.name))
        if (s := reread(s, read)) != stored:
            store_submission(self.out, s)
        return s

    def _begin_one(self, submission: Submission, before: Submission | None, settings: dict[str, Any]) -> Graded:
        name, folder = submission.name, self.out / submission.name
        folder.mkdir(exist_ok=True)
        graded = read_results(self.out, submission, settings)
        results = [path for path in folder.iterdir() if not path.name.startswith("earlier-")]
        if results and (why := self._why_again(graded, before)):
            self.news.append(f"{why}; its earlier results are in {shown_path(_move_aside(folder, results))}")
            graded = read_results(self.out, submission, settings)
        if before and before.late != submission.late:
            now = "late" if submission.late else "in time"
            self.news.append(f"{name} counts as {now} from now on (--late and --on-time change it)")
        store_submission(self.out, submission)
        if submission.log:
            graded.log_trouble(submission.log)
        return graded

    def _why_again(self, graded: Graded, before: Submission | None) -> str:
        """Why the results that the folder has of a submission do not count; "" if they do."""
        s = graded.submission
        if before is None or not s.has_same_files(before):
            where = f" (now {shown_path(s.path)})" if before and before.path != s.path else ""
            is_decided = s.decisions.late is not None
            kept = f", and still counts as {'late' if s.late else 'in time'} by your decision" if is_decided else ""
            return f"{s.name} has changed{where}{kept}"
        change = changed_packages(graded, before.packages, s.packages)
        if change := change or changed_own_tests(before.own_tests, s.own_tests):
            return f"{s.name} is graded again, because {change}"
        return f"{s.name} is graded again" if self.anew else ""


def _move_aside(folder: Path, paths: Iterable[Path]) -> Path:
    """Move earlier results to a new folder in `folder`, and return the new folder."""
    aside = folder / f"earlier-{1 + len(list(folder.glob('earlier-*')))}"
    aside.mkdir()
    for path in paths:
        path.rename(aside / path.name)
    return aside
