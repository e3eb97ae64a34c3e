"""Tell a student whose Python is newer than the course's which version grades."""

from __future__ import annotations

import json
import sys

from labrun.lab_files import HOME, MANIFEST
from labrun.version import running_python, version_numbers


def note_on_python() -> str:
    """Return a line for the summary of --check; "" unless the handout names an older Python than the running one."""
    try:
        python = str(json.loads((HOME / MANIFEST).read_bytes())["grading"]["python"])
        is_older = version_numbers(python) < version_numbers(running_python())
    except (OSError, ValueError, KeyError, TypeError):  # there is no handout, or an earlier release has made it
        return ""
    if not is_older:
        return ""
    program = f"py -{python}" if sys.platform == "win32" else f"python{python}"
    return f"graded with Python {python}: to try it, delete .venv and reinstall with {program}"
