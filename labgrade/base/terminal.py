"""Print the grader's sentences, wrapped between words if the output is a terminal."""

import re
import shutil
import sys
from typing import TextIO

from labgrade.base.program import PROGRAM
from labrun.report.sentences import wrap

# The texts that people copy: a command in backticks or on a line of its own, and the line for a policy
PASTED = re.compile(rf'`[^`\n]*`|{re.escape(PROGRAM)} [^`\n]*|due = "[^"\n]*"')
GLUE = "\x01"  # replaces a space at which no line may end


def show(*paragraphs: str, file: TextIO | None = None) -> None:
    """Print each paragraph. A pipe gets them unchanged, because scripts expect one line for each message."""
    file = file or sys.stdout
    width = shutil.get_terminal_size().columns
    for paragraph in paragraphs:
        print(wrap_around_commands(paragraph, width) if file.isatty() else paragraph, file=file)
    file.flush()


def width_for_tables() -> int:
    """Return the terminal's width, or 0 if the output goes to a pipe."""
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else 0


def wrap_around_commands(text: str, width: int) -> str:
    """Wrap a text between words. A command stays on one line, even if that line is too long."""
    rows = []
    for line in text.split("\n"):
        glued = PASTED.sub(lambda pasted: pasted[0].replace(" ", GLUE), line)
        rows += wrap(glued, width) if " " in glued.strip() else [line]  # `wrap` would drop a long word's indentation
    return "\n".join(rows).replace(GLUE, " ")
