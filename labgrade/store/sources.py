"""The files from which a grades folder has its policy, its class list and its submissions.

The folder works with its own copies of the policy and of the class list, so that a half-finished edit changes no score.
It remembers where they came from, and so the grader can say that a file has changed, and how to apply the change.
"""

from __future__ import annotations

import hashlib
import json
import os
import shlex
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labgrade.base import policy
from labgrade.base.course_files import read_course_file
from labgrade.base.errors import GradingError
from labgrade.base.paths import READY_POLICIES
from labgrade.students.roster import MAX_MEGABYTES
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed, shown_path, whole_path

# A folder with a smaller share of the class has late or mailed files. The value is a guess.
MIN_DOWNLOAD_SHARE = 0.25
FIXED_KEYS = {"seed", "mode", "timeout", "memory", "give_up", "paper", "extended_rules"}  # Grading.fixed_settings


@dataclass(frozen=True)
class SourceFile:
    """A file that an option has named."""

    path: str
    from_out: str  # relative to the grades folder, in case the course is moved or copied
    digests: dict[str, str]  # of each key of a policy; a table has one for its whole content

    def find(self, out: Path) -> Path | None:
        """Return today's path of the file; None if it is gone."""
        return next(filter(Path.is_file, (Path(os.path.abspath(out / self.from_out)), Path(self.path))), None)


@dataclass
class Sources:
    """The contents of `sources.json`."""

    files: dict[str, SourceFile] = field(default_factory=dict)  # by option: "--policy", "--roster" and "--groups"
    options: dict[str, list[str]] = field(default_factory=dict)  # the arguments that override the policy, by its keys
    # The number of submissions in each download, by its folder relative to the grades folder. The last graded is last.
    downloads: dict[str, int] = field(default_factory=dict)

    def note_file(self, option: str, file: Path | None, out: Path) -> None:
        """Remember the file that a command has applied, if it names one."""
        if file is None:
            return
        self.files.pop(option, None)
        if file.is_file() and file.parent != READY_POLICIES:  # a pipe cannot be read again
            self.files[option] = SourceFile(os.path.abspath(file), os.path.relpath(file, out), _digests(option, file))

    def note_policy(self, file: Path | None, arguments: Mapping[str, list[str]], out: Path) -> None:
        """Remember the policy and the options of `grade`. As in the settings, a policy drops the earlier options."""
        self.note_file("--policy", file, out)
        earlier = {} if file else self.options
        self.options = {**earlier, **arguments}
        for key in earlier.keys() & arguments.keys() & {"points", "tests"}:  # these add up
            self.options[key] = list(dict.fromkeys([*earlier[key], *arguments[key]]))

    def note_download(self, found: Sequence[Submission], class_size: int, out: Path) -> None:
        """Remember the folder that has most of a command's submissions, unless these are only a few of the class."""
        if not found:
            return
        ((folder, count),) = Counter(s.path.parent for s in found).most_common(1)
        is_folder_of_class = count > 1 or found[0].is_from_platform
        if is_folder_of_class and 2 * count >= len(found) and count > MIN_DOWNLOAD_SHARE * class_size:
            name = os.path.relpath(folder, out)
            self.downloads[name] = max(count, self.downloads.pop(name, 0))

    def download_folders(self, out: Path) -> dict[Path, int]:
        return {Path(os.path.abspath(out / name)): count for name, count in self.downloads.items()}

    def outside_of_downloads(self, submissions: Collection[Submission], out: Path) -> list[Submission]:
        """Return the submissions whose graded files the newest download lacks.

        A class may come in several downloads, such as one for each section. So a download counts as replaced only if
        most of its submissions have moved on to another one.
        """
        downloads = self.download_folders(out)
        remaining = Counter(s.path.parent for s in submissions)
        newest = list(downloads)[-1:]
        replaced = {folder for folder, count in downloads.items() if 2 * remaining[folder] <= count} - set(newest)
        has_platform = any(s.is_from_platform for s in submissions)

        def is_loose(s: Submission) -> bool:
            return not s.is_from_platform and (has_platform or bool(downloads and s.path.parent not in downloads))

        return [s for s in submissions if s.path.parent in replaced or is_loose(s)]

    def changes(self, out: Path) -> list[str]:
        """Return a sentence for each file that has changed since a command applied it."""
        lines = []
        for option, source in self.files.items():
            if not (file := source.find(out)):
                continue
            now = _digests(option, file)
            changed = {key for key in now | source.digests if now.get(key) != source.digests.get(key)}
            changed -= self.options.keys() - {"points", "tests"}
            if changed:
                keys = f" ({listed(sorted(changed))})" if "" not in changed else ""
                command = self._command(option, file, out, is_new_grading=not changed.isdisjoint(FIXED_KEYS))
                lines.append(
                    f"{whole_path(shown_path(file))} has changed{keys}, and the scores still follow its earlier "
                    f"version. Apply the change with `{command}`"
                )
        return lines

    def _command(self, option: str, file: Path, out: Path, *, is_new_grading: bool) -> str:
        if option != "--policy":
            return shlex.join(["return", shown_path(out), option, shown_path(file)])
        arguments = [argument for of_key in self.options.values() for argument in of_key]
        rest = shlex.join(
            ["--out", "NEW_FOLDER" if is_new_grading else shown_path(out), option, shown_path(file), *arguments]
        )
        return f"grade {self._newest_download(out)} {rest}"

    def _newest_download(self, out: Path) -> str:
        """The arguments for a shell that name its files; a placeholder if its folder may have other things, too."""
        folder = next(reversed(self.download_folders(out)), None)
        if folder is None or not folder.is_dir() or Path(os.path.abspath(out)).is_relative_to(folder):
            return "SUBMISSIONS"
        return f"{shlex.quote(shown_path(folder))}/*"


def _digests(option: str, file: Path) -> dict[str, str]:
    """Comments and layout of a policy do not count. A file that cannot be read differs from every other."""
    try:
        if option != "--policy":
            return {"": _digest(read_course_file(file, "a list of students", MAX_MEGABYTES))}
        table = policy.read_table(file)
    except (OSError, GradingError):
        return {"": "unreadable"}
    return {key: _digest(json.dumps(value, sort_keys=True, default=str).encode()) for key, value in table.items()}


def _digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
