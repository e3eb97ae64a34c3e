"""Tell a student if the course grades with another version of Python."""

import json
import sys

from labrun.installation.lab_files import HOME, MANIFEST
from labrun.installation.version import running_python


def note_on_python() -> str:
    """Return a line for the summary of --check; "" unless the handout names another Python than the running one."""
    python = _python_of_course()
    if not python or python == running_python():
        return ""
    program = f"py -{python}" if sys.platform == "win32" else f"python{python}"
    return f"graded with Python {python}, not {running_python()}: delete .venv and reinstall with {program}"


def _python_of_course() -> str:
    """Return the handout's version of Python, as in "3.15"; "" if it is unknown."""
    try:
        return str(json.loads((HOME / MANIFEST).read_bytes())["grading"]["python"])
    except OSError, ValueError, KeyError, TypeError:  # there is no handout, or an earlier release has made it
        return ""
