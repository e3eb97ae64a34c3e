"""Shorten the log of a test's steps (raft.config.Trial.events), so that it fits on a screen with the failure."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Sequence

MAX_STEPS = 20  # lines before the first failure
MAX_LATER = 3  # lines after it

_SERVER = re.compile(r" *([\d.]+) s  (start|crash|connect|disconnect) (\d+)")
_AGREEMENT = re.compile(r" *[\d.]+ s  one\(")
_FAILURE = re.compile(r" *[\d.]+ s  FAILED")
_INDENT = " " * 12  # the width of a line's time


def shorten_log(lines: Sequence[str]) -> list[str]:
    """Return a short log as it is. In a long one, merge similar steps, and keep the last ones before the failure."""
    failure = next((n for n, line in enumerate(lines) if _FAILURE.match(line)), len(lines))
    steps, later = list(lines[:failure]), list(lines[failure:])
    if len(steps) > MAX_STEPS:
        steps = list(_merge_agreements(list(_merge_servers(steps))))
    if len(steps) > MAX_STEPS:
        left_out = len(steps) - MAX_STEPS + 1
        steps[:left_out] = [f"{_INDENT}({left_out} earlier lines; --columns and --picture show these steps)"]
    if len(later) > MAX_LATER + 2:
        later[MAX_LATER:-1] = [f"{_INDENT}({len(later) - MAX_LATER - 1} more lines)"]
    return [*steps, *later]


def _merge_servers(lines: list[str]) -> Iterator[str]:
    """Merge a step that the test takes for several servers at once, as in "connect 0, 1, 2"."""
    merged, first = "", None
    for line in lines:
        step = _SERVER.fullmatch(line)
        if step and first and step[2] == first[2] and float(step[1]) - float(first[1]) < 0.01:
            merged += f", {step[3]}"
            continue
        if merged:
            yield merged
        merged, first = line, step
    if merged:
        yield merged


def _merge_agreements(lines: list[str]) -> Iterator[str]:
    """Keep the first and the last of many consecutive agreements."""
    for is_agreement, group in itertools.groupby(lines, lambda line: bool(_AGREEMENT.match(line))):
        run = list(group)
        if is_agreement and len(run) > 3:
            run[1:-1] = [f"{_INDENT}({len(run) - 2} more agreements)"]
        yield from run
