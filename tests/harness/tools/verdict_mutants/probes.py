"""Note which tests execute a line, with a call before it.

Unlike a tracer such as coverage.py, a probe costs no time in other code, and also works in the processes of a test.
"""

import ast
from collections.abc import Container, Iterator
from pathlib import Path

from support.code_changes import add_probes

TEST_VARIABLE = "REACHING_TEST"  # of the environment. A test's own pytest would overwrite PYTEST_CURRENT_TEST

# The probe imports nothing of this tool, because a handout has only the lab's packages.
PROBE = """
def _reached(line, noted=set(), os=__import__("os")):
    test = os.environ.get({variable!r})
    if test and (line, test) not in noted:
        noted.add((line, test))
        try:
            with open({notes!r}, "a", encoding="utf-8") as file:
                file.write(f"{file} {{line}} {{test}}\\n")
        except OSError:  # in a sandbox
            pass
"""


def with_probes(file: str, source: str, lines: Container[int], notes: Path) -> str:
    """Return the source of a file, with probes in some lines that write to the file `notes`."""
    probe = PROBE.format(variable=TEST_VARIABLE, notes=str(notes), file=file)
    code = add_probes(source, "_reached", lines)
    end_of_docstring = ast.parse(code).body[0].end_lineno
    rows = code.splitlines(keepends=True)
    return "".join([*rows[:end_of_docstring], probe, *rows[end_of_docstring:]])


def read_notes(notes: Path) -> Iterator[tuple[str, int, str]]:
    """Yield the file, the line and the test of each note."""
    for note in notes.read_text("utf-8").splitlines():
        file, line, test = note.split(" ", 2)
        yield file, int(line), test
