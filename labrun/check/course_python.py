"""Tell a student whose Python is newer than the course's which version grades, and which lines it cannot parse."""

import json
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from labrun.installation.lab_files import HOME, MANIFEST
from labrun.installation.version import running_python, version_numbers
from labwatch.stacks.source_files import no_syntax_warnings


class NoRuff(Exception):
    """ruff is not installed, or cannot run on this machine."""


class _Problem(msgspec.Struct, frozen=True):
    """An item of ruff's output."""

    filename: str
    location: dict[str, int]
    message: str


def _older_python() -> str:
    """Return the handout's version of Python, as in "3.15"; "" unless it is older than the running one."""
    try:
        python = str(json.loads((HOME / MANIFEST).read_bytes())["grading"]["python"])
        major, minor = version_numbers(python)
    except OSError, ValueError, KeyError, TypeError:  # there is no handout, or an earlier release has made it
        return ""
    return python if (major, minor) < version_numbers(running_python()) else ""


def note_on_python() -> str:
    """Return a line for the summary of --check; "" unless the handout names an older Python than the running one."""
    python = _older_python()
    if not python:
        return ""
    program = f"py -{python}" if sys.platform == "win32" else f"python{python}"
    return f"graded with Python {python}: to try it, delete .venv and reinstall with {program}"


def syntax_errors_in_grading(modules: Iterable[Path]) -> list[str]:
    """Return a message for each module that loads in the running Python, but not in the course's. Raises NoRuff."""
    python = _older_python()
    files = sorted(filter(_compiles, modules)) if python else []
    if not files:
        return []
    try:
        problems = _ask_ruff(files, python)
    except OSError, ValueError:
        raise NoRuff(f"not checked: whether Python {python} can load your code, because ruff does not run") from None
    messages: dict[Path, str] = {}
    for problem in problems:
        file = Path(problem.filename)
        place = f"{file.relative_to(HOME) if file.is_relative_to(HOME) else file}:{problem.location['row']}"
        messages.setdefault(file, f"the grader's Python {python} cannot parse {place}: {problem.message}")
    return list(messages.values())


def _compiles(file: Path) -> bool:
    """The trials report a file that the running Python cannot read either."""
    try:
        with no_syntax_warnings():
            compile(file.read_bytes(), file, "exec", dont_inherit=True)
    except OSError, SyntaxError, ValueError, RecursionError:
        return False
    return True


def _ask_ruff(files: Sequence[Path], python: str) -> list[_Problem]:
    """Return the syntax errors in a version of Python. Raises OSError and ValueError."""
    options = ["--isolated", "--no-cache", "--ignore-noqa", "--output-format=json"]
    options += [f"--target-version=py{python.replace('.', '')}", "--select=E902"]  # a file that cannot be read
    command = [sys.executable, "-P", "-m", "ruff", "check", *options, "--", *map(str, files)]
    output = subprocess.run(command, capture_output=True, stdin=subprocess.DEVNULL, check=False).stdout
    return msgspec.json.decode(output, type=list[_Problem])
