"""Run pytest in a real pseudo-terminal of 80 by 24, as a student does."""

import contextlib
import os
import subprocess
import sys
from typing import NamedTuple

from labrun.report.sentences import count_rows

COLUMNS, LINES = 80, 24
END_OF_INPUT = "\x04"  # ends a debugger that wants more than the test has typed


class Session(NamedTuple):
    status: int
    raw: str  # all that the program has written

    @property
    def lines(self):
        """The lines as they stay in the terminal, where text after a carriage return overwrites earlier text."""
        lines = []
        for line in self.raw.split("\r\n"):
            shown = ""
            for piece in line.split("\r"):
                shown = piece + shown[len(piece) :]
            lines.append(shown.rstrip())
        return lines

    @property
    def text(self):
        return "\n".join(self.lines)

    @property
    def screen(self):
        return visible(self.lines[:-1])


def visible(lines):
    """Return the lines that the terminal shows in full above its prompt."""
    first = next(n for n in range(len(lines)) if count_rows(lines[n:], COLUMNS) < LINES)
    return "\n".join(lines[first:])


def run_in_terminal(*args, cwd=None, typed=""):
    """Run pytest with these arguments. `typed` is the user's input, which is not echoed."""
    import termios  # not on Windows

    ours, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (LINES, COLUMNS))
    modes = termios.tcgetattr(theirs)
    modes[3] &= ~termios.ECHO
    termios.tcsetattr(theirs, termios.TCSANOW, modes)
    os.write(ours, (typed + END_OF_INPUT * 3).encode())

    environment = {name: value for name, value in os.environ.items() if name not in ("COLUMNS", "LINES")}
    environment |= {"TERM": "dumb", "NO_COLOR": "1", "BROWSER": f'"{sys.executable}" -c pass %s'}
    command = [sys.executable, "-m", "pytest", *map(str, args)]
    with subprocess.Popen(command, cwd=cwd, env=environment, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        output = b""
        with open(ours, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # Linux ends with an error
            while data := terminal.read(4096):
                output += data
    session = Session(process.returncode, output.decode())
    print(session.text)  # pytest shows it if the test fails
    return session
