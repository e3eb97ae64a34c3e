"""Find a run with the situation that a test needs, because any change of the lab may give each seed another run."""

from collections.abc import Callable

import pytest


def first_run[Run](run: Callable[[int], Run], has_situation: Callable[[Run], object], *, seeds: int = 60) -> Run:
    """Call `run` with the seed 1, then with 2, and so on, and return the first result that has the situation.

    The default bound misses a situation that arises in one of five runs about once in a million searches.
    """
    for seed in range(1, seeds + 1):
        result = run(seed)
        if has_situation(result):
            return result
    pytest.fail(f"none of {seeds} seeds leads to the situation; the last one gives {result!r:.1000}")
