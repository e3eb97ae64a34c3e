"""Get the last screen that a student sees of a planted mistake, and judge whether it leads there.

A screen leads to a mistake if it has FILE:LINE of a function that the mistake has changed, or if it says what is missing
(`Planted.missing`). It must not have an internal error, or a line of a reference solution.
"""

from __future__ import annotations

import ast
import difflib
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from labrun.catalog import lab_of_part
from labrun.hunt.execute import Target
from screens import last_screen
from support.fork_server import run_module

from .finding import Sighting
from .trap import Planted

SCREEN_SIZE = {"COLUMNS": "80", "LINES": "24"}
PLACE = re.compile(r"\b(\w+\.py):(\d+)")


def screen_of(target: Target, solution: Path, finder: str, sighting: Sighting, python: str | None = None) -> str:
    """Repeat a finding with the student's command, and return the end of its output.

    `python` belongs to an environment with another version of the lab.
    """
    lab = lab_of_part(target.part)
    arguments = [f"{lab.subject.option}={solution}", "-p", "no:hypothesispytest"]
    if (solution / "raft.py").exists():
        arguments.append(f"--raft={solution / 'raft.py'}")
    if not sighting.has_failed:
        arguments.append("--inspect")
    with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, SCREEN_SIZE):
        if finder.startswith("Test"):
            arguments += ["-m", target.part, "-k", finder, "--sim", "--paper", f"--seed={sighting.seed}", "-x"]
        else:
            test = target.plan.as_test(sighting.scenario, [], f"seed={sighting.seed}")
            Path(folder, "test_scenario.py").write_text(test)
            arguments.append("test_scenario.py")
        if python:
            done = subprocess.run([python, "-m", "pytest", *arguments], cwd=folder, capture_output=True, text=True)
        else:
            done = run_module("pytest", *arguments, cwd=Path(folder))
    return "".join(last_screen(done.stdout, title="= lab: "))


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
