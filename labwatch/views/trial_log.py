"""Shorten a trial's log (`Trial.events` of the harness), so that it fits on a screen with the failure."""

import itertools
from collections.abc import Iterable, Iterator, Sequence

from labrpc.harness.trial import LogLine

MAX_LINES = 6

_INDENT = " " * 12  # the width of a line's time


def shorten_log(log: Sequence[LogLine]) -> list[str]:
    """Return the last lines before the first failure, with similar lines merged."""
    after_setup = itertools.dropwhile(lambda line: line.kind in ("start", "connect", "begin"), log)
    lines = list(_merge(itertools.takewhile(lambda line: line.kind not in ("failure", "end"), after_setup)))
    if len(lines) > MAX_LINES:
        left_out = len(lines) - MAX_LINES + 1
        lines[:left_out] = [f"{_INDENT}({left_out} earlier lines; --columns and --picture show these steps)"]
    return lines


def _merge(log: Iterable[LogLine]) -> Iterator[str]:
    """Merge the lines for several servers, and keep the first and the last of many consecutive agreements."""
    for kind, group in itertools.groupby(log, lambda line: line.kind):
        run = list(group)
        if run[0].server is not None:
            yield from _merge_servers(run)
        elif kind == "agreement" and len(run) > 3:
            yield from (run[0], f"{_INDENT}({len(run) - 2} more agreements)", run[-1])
        else:
            yield from run


def _merge_servers(run: list[LogLine]) -> list[str]:
    """Merge the lines of what the test does to several servers at once, as in "connect 0, 1, 2"."""
    merged: list[list[LogLine]] = []
    for line in run:
        if merged and line.seconds - merged[-1][0].seconds < 0.01:
            merged[-1].append(line)
        else:
            merged.append([line])
    return [", ".join([first, *(str(line.server) for line in others)]) for first, *others in merged]
