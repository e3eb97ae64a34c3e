"""A sweep (labrun.hunt.fixed) that gives each line at which a solution's threads can stall a scenario of its own.

A mistake between two critical sections shows only if a thread stalls at one line while one event happens. Random stalls
rarely meet that event, but a solution has few such lines, so a hunt can try them all (labrun.trials.stalls).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from labrun.hunt.plan import FixedScenario, Sweep
from labrun.trials.stalls import NO_LINE, StallLine


def stall_sweep(function: FixedScenario, *, learn: Callable[[Any], Sequence[object]]) -> Sweep:
    """Return the sweep of a scenario with the further arguments `function`, `code` and `nth`.

    `learn` must run the same steps without stalls, and return `cfg.stalls.lines()`.
    """
    unchecked = "not checked: a stall at each line, because no thread of yours took a lock or made a Call"
    return Sweep((function,), learn, _cases_of, unchecked)


def sweep_of_holds(function: FixedScenario) -> Sweep:
    """Return the sweep of a scenario that passes its further argument `line` to `cfg.stalls.holding`.

    A first run holds no thread, and shows which lines the scenario can hold.
    """
    unchecked = (
        f"not checked: a stall at each line in the scenario {function.__name__}, which never reached its situation"
    )
    return Sweep((function,), function, _cases_of_holds, unchecked, learn_arguments=(NO_LINE,))


def _cases_of_holds(function: FixedScenario, lines: Sequence[StallLine]) -> Iterator[tuple[str, ...]]:
    for line in lines:
        yield (str(line),)


def _cases_of(function: FixedScenario, lines: Sequence[StallLine]) -> Iterator[tuple[str, ...]]:
    for line in lines:
        yield line.function, line.code, str(line.nth)
