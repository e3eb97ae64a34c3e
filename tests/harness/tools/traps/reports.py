"""Get the last screen that a student sees of a planted mistake, and judge whether it leads there.

A screen leads to a mistake if it has FILE:LINE of a function that the mistake has changed, or if it says what is missing
(`Planted.missing`). It must not have an internal error, or a line of a reference solution.
"""

import ast
import difflib
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from labrun.installation.labs import lab_of_part
from labrun.session.terminal.run_summary import INSPECTION_TITLE
from screens import last_screen
from support.fork_server import run_module

from .trap import Planted

SCREEN_SIZE = {"COLUMNS": "80", "LINES": "24"}
PLACE = re.compile(r"\b(\w+\.py):(\d+)")


class Seen(NamedTuple):
    """The result of one command."""

    has_found: bool  # a failure, a wrong step or a warning
    screen: str


def run_finder(part: str, solution: Path, finder: str, seed: int, python: str | None = None) -> Seen:
    """Run a test, a written scenario or with "" all of these scenarios, as a student does. Inspect them if they pass.

    `python` belongs to an environment with another version of the lab.
    """
    arguments = [f"{lab_of_part(part).subject.option}={solution}", "-m", part, "-k", finder, f"--seed={seed}", "-x"]
    arguments += ["--sim", "--paper"] if finder.startswith("Test") else ["--hunt=1x"]
    if (solution / "raft.py").exists():
        arguments.append(f"--raft={solution / 'raft.py'}")
    failure = _run_pytest(arguments, python)
    if failure.returncode == 1:
        return Seen(True, "".join(last_screen(failure.stdout)))
    inspection = _run_pytest([*arguments, "--inspect"], python).stdout
    screen = "".join(last_screen(inspection, title=f"= {INSPECTION_TITLE}"))
    return Seen(bool(screen) and "no wrong step and no warning" not in screen, screen)


def _run_pytest(arguments: list[str], python: str | None) -> subprocess.CompletedProcess[str]:
    arguments = ["-p", "no:hypothesispytest", *arguments]
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, SCREEN_SIZE):
        if python:
            return subprocess.run([python, "-m", "pytest", *arguments], cwd=folder, capture_output=True, text=True)
        return run_module("pytest", *arguments, cwd=Path(folder))


def fault_of(screen: str, planted: Planted, design: str, solution: Path) -> str:
    """Return what is wrong with the screen of a mistake that has been written to `solution`, or ""."""
    text = " ".join(screen.split())
    if "internal error" in text:
        return "has an internal error"
    if "NameError" in text:
        return "has a NameError, so the edit has planted another mistake"
    own_files = _sources(solution)
    places = [(file, int(number)) for file, number in PLACE.findall(text) if not file.startswith("test_")]
    if foreign := sorted({file for file, _ in places} - own_files.keys()):
        return f"accuses {foreign[0]} of a reference solution"
    if planted.missing and re.search(planted.missing, text):
        return ""
    with tempfile.TemporaryDirectory() as folder:
        correct_files = _sources(planted.correct[design](Path(folder)))
    for file, number in places:
        if any(number in lines for lines in _changed_functions(correct_files[file], own_files[file])):
            return ""
    return "does not name the function"


def _sources(solution: Path) -> dict[str, str]:
    files = solution.glob("*.py") if solution.is_dir() else [solution]
    return {file.name: file.read_text() for file in files}


def _changed_functions(correct: str, broken: str) -> Iterator[range]:
    """Yield the line numbers of each function in `broken` that differs from the one in `correct`."""
    changed = set()
    matcher = difflib.SequenceMatcher(None, correct.splitlines(), broken.splitlines(), autojunk=False)
    for action, _, _, first, end in matcher.get_opcodes():
        if action == "delete":
            changed.update((first, first + 1))  # the lines around the gap, counted from 1
        elif action != "equal":
            changed.update(range(first + 1, end + 1))
    for node in ast.walk(ast.parse(broken)):
        if isinstance(node, ast.FunctionDef):
            lines = range(node.lineno, node.end_lineno + 1)
            if not changed.isdisjoint(lines):
                yield lines
