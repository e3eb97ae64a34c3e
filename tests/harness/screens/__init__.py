"""Failures of changed solutions, each with the last screen that a student sees of it at 80 by 24.

    verbatim/         one failure for each layout of a report, with its screen word for word
    summaries/        the other failures, each with a summary of where its screen leads (summary.py)
    slow_summaries/   the same for failures that take a second or more, and so run before a release

A file has the solution's path, the changes, the command, and the screen or its summary:

    tools/correct_rafts/plain_raft.py
    @@ plain_raft.py
             if self.role != LEADER:
    -            return
    +            pass
    $ pytest -m 2B -k TestBasicAgree2B --raft plain_raft.py --sim --seed 1
    ================= lab: first failure, TestBasicAgree2B =================
    ...

The path is relative to tests/harness. The old lines of a change, with their context, must occur once in their file.
A change without old lines makes a new file. A solution in one file gets the files beside it that begin with `_`.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from support.fork_server import run_module

HARNESS = Path(__file__).parents[1]
STORED = Path(__file__).parent
VERBATIM = STORED / "verbatim"
ENVIRONMENT = {"COLUMNS": "80", "LINES": "24", "PYTEST_PLUGINS": "keep_kind"}

KEEP_KIND = """
import json, pathlib

def pytest_runtest_logreport(report):
    if report.failed and hasattr(report, "lab") and not pathlib.Path("kind.json").exists():
        causes = [each.kind for each in getattr(report.lab, "all_findings", ()) if each.found_by == "diagnosis"]
        kinds = filter(None, [*causes, report.lab.failure_kind, report.lab.cause])
        pathlib.Path("kind.json").write_text(json.dumps(next(kinds)))
"""
"""A plugin that keeps the kind of the first likely cause, or else of the failure. The screen does not name it."""


class Hunk(NamedTuple):
    """A change in one file. Each of its `rows` begins with " ", "-" or "+", as in a diff."""

    file: str
    rows: tuple[str, ...]

    def without(self, sign: str) -> str:
        """Return the old lines for "+", and the new ones for "-"."""
        return "".join(f"{row[1:]}\n" for row in self.rows if not row.startswith(sign))


@dataclass(frozen=True)
class Failure:
    solution: str  # a file or a folder
    hunks: tuple[Hunk, ...]
    command: str
    screen: str = ""  # empty if no test has failed
    kind: str = ""  # see KEEP_KIND

    @classmethod
    def read(cls, file: Path) -> Failure:
        head, command, screen = re.split(r"^\$ (.*)\n", file.read_text("utf-8"), maxsplit=1, flags=re.MULTILINE)
        solution, *hunks = (part.splitlines() for part in re.split(r"^@@ ", head, flags=re.MULTILINE))
        return cls(solution[0], tuple(Hunk(name, tuple(rows)) for name, *rows in hunks), command, screen)

    def write(self, file: Path) -> None:
        rows = [row for hunk in self.hunks for row in (f"@@ {hunk.file}", *hunk.rows)]
        file.write_text("\n".join([self.solution, *rows, f"$ {self.command}", self.screen]), "utf-8", newline="\n")

    def changed_files(self) -> dict[str, str]:
        """Return all files of the changed solution, by their paths beside the command."""
        place = HARNESS / self.solution
        files = sorted(place.glob("*.py")) if place.is_dir() else [place, *place.parent.glob("_[!_]*.py")]
        sources = {file.relative_to(place.parent).as_posix(): file.read_text("utf-8") for file in files}
        for hunk in self.hunks:
            if not hunk.without("+"):
                sources[hunk.file] = hunk.without("-")
                continue
            old = f"\n{hunk.without('+')}"
            assert sources[hunk.file].count(old) == 1, f"{hunk.file} must have these lines once:{old}"
            sources[hunk.file] = sources[hunk.file].replace(old, f"\n{hunk.without('-')}")
        return sources

    def with_seed(self, seed: int) -> Failure:
        """Return the failure with another seed, in its command and in the marker of a saved scenario."""
        hunks = []
        for hunk in self.hunks:
            rows = (re.sub(r"(?<=mark\.hunt\(seed=)\d+", str(seed), row) for row in hunk.rows)
            hunks.append(Hunk(hunk.file, tuple(rows)))
        return replace(self, hunks=tuple(hunks), command=f"{self.command} --seed={seed}")  # the last value counts

    def run(self, python: str | None = None, plugin: str = "") -> Failure:
        """Return the failure with today's screen.

        `python` belongs to an environment with another version. `plugin` is the source of further hooks for pytest.
        """
        arguments = [*shlex.split(self.command)[1:], "-p", "no:hypothesispytest"]
        with tempfile.TemporaryDirectory() as name, mock.patch.dict(os.environ, ENVIRONMENT):
            folder = Path(name)
            for path, source in {**self.changed_files(), "keep_kind.py": KEEP_KIND + plugin}.items():
                (folder / path).parent.mkdir(exist_ok=True)
                (folder / path).write_text(source, "utf-8")
            if python:
                command = [shutil.which(python) or python, "-m", "pytest", *arguments]
                output = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stdout
            else:
                output = run_module("pytest", *arguments, cwd=folder).stdout
                assert_no_internal_error(output)
            kind = json.loads((folder / "kind.json").read_text()) if (folder / "kind.json").exists() else ""
        return replace(self, screen="".join(last_screen(output)), kind=kind)


def assert_no_internal_error(output: str) -> None:
    """Fail at an internal error of a diagnosis. The lab only prints it, so that a student gets the rest of the report."""
    error = re.search(r"please report this internal error: .{0,200}", " ".join(output.split()))
    assert error is None, error[0]


def last_screen(output: str, title: str = "lab: first failure") -> Iterator[str]:
    """Yield the lines from a title up to pytest's own last lines, which have a duration."""
    lines = output.splitlines(keepends=True)
    first = next((n for n, line in enumerate(lines) if title in line), len(lines))
    for line in lines[first:]:
        if line.startswith("!!!") or re.search(r"\d+ (failed|passed).* in \d+\.\d+s", line):
            return
        yield line
