"""Run a solution with a planted mistake, and score its final screen."""

import ast
import difflib
import re
import signal
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from screens import Failure, Hunk
from support.code_changes import functions

MAX_SECONDS = 25  # for one run. A few changes flood the network, and take minutes


class Score(NamedTuple):
    names_function: bool
    shows_line: bool


def hunk_of(file: str, before: str, after: str) -> Hunk:
    """Return a single change with as much context as it needs to be unique."""
    context = 2
    while True:
        diff = difflib.unified_diff(before.splitlines(), after.splitlines(), n=context, lineterm="")
        hunk = Hunk(file, tuple(diff)[3:])
        if before.count(f"\n{hunk.without('+')}") == 1:
            return hunk
        context += 1


def run_briefly(failure: Failure, python: str | None = None) -> Failure:
    """Run a failure. After MAX_SECONDS, return it without a screen."""

    def give_up(*_: object) -> None:
        raise TimeoutError

    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(MAX_SECONDS)
    try:
        return failure.run(python)
    except TimeoutError:
        return replace(failure, screen="")
    finally:
        signal.alarm(0)


def repeat(file: Path, python: str | None) -> Failure:
    failure = run_briefly(Failure.read(file), python)
    if python is None and failure.screen:
        failure.write(file)
    return failure


def changed_lines(hunk: Hunk, source: str) -> dict[int, str]:
    """Return the lines that a hunk adds, by their numbers in the changed source."""
    first = source[: source.index(f"\n{hunk.without('-')}")].count("\n") + 2
    new_rows = (row for row in hunk.rows if not row.startswith("-"))
    return {number: row[1:].strip() for number, row in enumerate(new_rows, first) if row.startswith("+")}


def changed_function(hunk: Hunk, source: str) -> range:
    """Return the line numbers of the function that a hunk changes, in the changed source."""
    first = source[: source.index(f"\n{hunk.without('-')}")].count("\n") + 2
    line = first + next(n for n, row in enumerate(hunk.rows) if not row.startswith(" "))
    spans = [range(node.lineno, (node.end_lineno or 0) + 1) for _, node in functions(ast.parse(source))]
    # A deleted line may have been the last one of its function.
    return next((span for near in (line, line - 1) for span in spans if near in span), range(line, line + 1))


def score(failure: Failure) -> Score:
    """Score how well the screen leads to the failure's first hunk."""
    hunk = failure.hunks[0]
    source = failure.changed_files()[hunk.file]
    span = changed_function(hunk, source)
    named = re.findall(rf"\b{re.escape(Path(hunk.file).name)}:(\d+)", failure.screen)
    quoted = (rf"\b{number} \| +{re.escape(code[:12])}" for number, code in changed_lines(hunk, source).items())
    shows_line = any(re.search(row, failure.screen) for row in quoted)
    return Score(shows_line or any(int(number) in span for number in named), shows_line)


def first_failure(change: Failure) -> Failure | None:
    """Return a change with the command for its first failing test alone, or None if the tests pass."""
    command = re.search(r"^pytest .*", run_briefly(change).screen, re.MULTILINE)
    return replace(change, command=command[0]) if command else None
