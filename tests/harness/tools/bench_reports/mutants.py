"""Run a solution with a planted mistake, and score its final screen."""

import difflib
import re
import signal
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from screens import Failure, Hunk
from screens.summary import Summary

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


def score(failure: Failure) -> Score:
    """Score how well the screen leads to the failure's change."""
    summary = Summary.of(failure)
    return Score(bool(summary.functions), bool(summary.lines))


def first_failure(change: Failure) -> Failure | None:
    """Return a change with the command for its first failing test alone, or None if the tests pass."""
    command = re.search(r"^pytest .*", run_briefly(change).screen, re.MULTILINE)
    return replace(change, command=command[0]) if command else None
