"""Walks: random scenarios, as lines of test code. Each lab has one generator for them.

The first line of a walk calls make_config, and `cfg.walk.finish()` follows the last one. Each other line must be legal
in any state, because shrinking removes lines without understanding them.

A walk knows no mistake. To find more, add a general kind of step, never a step for one mistake, and measure the gain on
mistakes that you have not seen.
"""

import json
import re
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import Any, ClassVar

from labrun.hunt.activity import Activity

Lines = tuple[str, ...]

FINISH = "cfg.walk.finish()"
_SLEEP = re.compile(r"cfg\.sleep\(([\d.]+)\)")


class Walks(ABC):
    """The generator of one part's walks."""

    first_lines: ClassVar[int] = 1  # that every walk needs

    @abstractmethod
    def generate(self, rng: Random, activity: Activity) -> Iterable[str]:
        """Draw the lines of a walk."""

    @abstractmethod
    def survey(self) -> Iterable[str]:
        """Return a walk in which the solution does each of its jobs. The hunt learns the `Activity` from it."""

    @abstractmethod
    def simpler(self, lines: Lines) -> Iterator[Lines]:
        """Yield the walk with one simpler argument each, such as fewer servers."""

    def endings(self, lines: Lines) -> Iterator[Lines]:
        """Yield steps that may turn a rule which these lines have just broken into harm."""
        yield from ()

    def adapt(self, line: str, cfg: Any) -> str:
        """Return the line to execute and to print in place of a drawn one, or "" for none. Do not change the run."""
        return line

    def explain_numbers(self, lines: Sequence[str]) -> list[str]:
        """Return the lines of a comment that says what the numbers in a printed walk stand for."""
        return []


def call(function: str, *arguments: object) -> str:
    """Return the line that calls a function of `cfg`. A string among the arguments is an expression."""
    return f"cfg.{function}({', '.join(map(str, arguments))})"


def step(method: str, *arguments: object) -> str:
    """Like `call`, for a method of `cfg.walk`."""
    return call(f"walk.{method}", *arguments)


def literal(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def sleep(seconds: float) -> str:
    return f"cfg.sleep({round(seconds, 3):g})"


def pause_in(line: str) -> float | None:
    """Return the seconds of a line that `sleep` has made, or None for another line."""
    found = _SLEEP.fullmatch(line)
    return float(found[1]) if found else None


def tidy(lines: Iterable[str]) -> Lines:
    """Join the pauses that follow each other, and remove empty lines and pauses."""
    kept: list[str] = []
    for line in filter(None, lines):
        pause = pause_in(line)
        if pause and kept and (earlier := pause_in(kept[-1])):
            kept[-1] = sleep(earlier + pause)
        elif pause != 0:
            kept.append(line)
    return tuple(kept)
