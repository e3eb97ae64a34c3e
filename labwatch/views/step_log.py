"""Shorten the log of a test's steps (`Trial.events` of the harness), so that it fits on a screen with the failure."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence

from labrpc.harness.trial import Step

MAX_STEPS = 6  # lines

_INDENT = " " * 12  # the width of a line's time


def shorten_log(log: Sequence[Step]) -> list[str]:
    """Return the last steps before the first failure, with similar steps merged."""
    after_setup = itertools.dropwhile(lambda step: step.kind in ("start", "connect", "begin"), log)
    steps = list(_merge(itertools.takewhile(lambda step: step.kind not in ("failure", "end"), after_setup)))
    if len(steps) > MAX_STEPS:
        left_out = len(steps) - MAX_STEPS + 1
        steps[:left_out] = [f"{_INDENT}({left_out} earlier lines; --columns and --picture show these steps)"]
    return steps


def _merge(log: Iterable[Step]) -> Iterator[str]:
    """Merge steps for several servers, and keep the first and the last of many consecutive agreements."""
    for kind, group in itertools.groupby(log, lambda step: step.kind):
        run = list(group)
        if run[0].server is not None:
            yield from _merge_servers(run)
        elif kind == "agreement" and len(run) > 3:
            yield from (run[0], f"{_INDENT}({len(run) - 2} more agreements)", run[-1])
        else:
            yield from run


def _merge_servers(run: list[Step]) -> list[str]:
    """Merge a step that the test takes for several servers at once, as in "connect 0, 1, 2"."""
    merged: list[list[Step]] = []
    for step in run:
        if merged and step.seconds - merged[-1][0].seconds < 0.01:
            merged[-1].append(step)
        else:
            merged.append([step])
    return [", ".join([first, *(str(step.server) for step in others)]) for first, *others in merged]
