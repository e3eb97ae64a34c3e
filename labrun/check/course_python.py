"""Tell a student whose Python is newer than the course's which version grades, and which lines it cannot load."""

from __future__ import annotations

import importlib.util
import json
import sys
from collections.abc import Iterable
from pathlib import Path

from labrun.check.lazy_annotations import PEP_649, find_lazy_annotation
from labrun.check.newer_syntax import find_newer_syntax
from labrun.lab_files import HOME, MANIFEST
from labrun.version import running_python, version_numbers


def _older_python() -> str:
    """Return the handout's version of Python, as in "3.11"; "" unless it is older than the running one."""
    try:
        python = str(json.loads((HOME / MANIFEST).read_bytes())["grading"]["python"])
        major, minor = version_numbers(python)
    except (OSError, ValueError, KeyError, TypeError):  # there is no handout, or an earlier release has made it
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
    """Return a message for each module that the running Python can load and the course's Python cannot."""
    python = _older_python()
    if not python:
        return []
    major, minor = version_numbers(python)
    has_lazy_annotations = (major, minor) < PEP_649 <= version_numbers(running_python())
    messages = []
    for module in sorted(modules):
        try:
            source = importlib.util.decode_source(module.read_bytes())
        except (OSError, SyntaxError, ValueError):  # the trials report an unreadable file
            continue
        name = module.relative_to(HOME) if module.is_relative_to(HOME) else module
        if found := find_newer_syntax(source, (major, minor)):
            messages.append(f"the grader's Python {python} cannot parse {name}:{found.line}: {found.reason}")
        elif has_lazy_annotations and (found := find_lazy_annotation(source, (major, minor))):
            messages.append(f"the grader's Python {python} cannot load {name}:{found.line}: {found.reason}")
    return messages
