"""Run pytest's items, and report them in the terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Callable

    from labrun.items.item_runner import ItemRunner
    from labrun.record import Record

RUNNER: pytest.StashKey[ItemRunner] = pytest.StashKey()
"""The key under which the pytest item of a lab test keeps its runner."""


RECORDED = pytest.StashKey[dict[str, tuple[str, str]]]()
"""The symptoms that a recording has explained, each with the test that showed it and its mistake."""

REPORT_SCENARIO: pytest.StashKey[Callable[[Record, str, int], None]] = pytest.StashKey()
"""In a job of --check: takes the record, the whole message and the number of each scenario with a new symptom."""
