"""Run pytest's items, and report them in the terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from labrun.items.item_runner import ItemRunner

RUNNER: pytest.StashKey[ItemRunner] = pytest.StashKey()
"""The key under which the pytest item of a lab test keeps its runner."""
