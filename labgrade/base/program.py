"""The words with which the user starts the grader, for the commands that it prints."""

from __future__ import annotations

import shlex
import sys


def _program() -> str:
    """Repeat the user's own interpreter, such as .venv/bin/python: plain `python` may lack the lab."""
    words = sys.orig_argv
    has_started_grader = "-m" in words and words[words.index("-m") + 1 :][:1] == ["labgrade"]
    return f"{shlex.quote(words[0]) if has_started_grader else 'python'} -m labgrade"


PROGRAM = _program()
