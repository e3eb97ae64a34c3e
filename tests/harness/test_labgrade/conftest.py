"""Fixtures that save time in all tests of the grader."""

from collections.abc import Iterator
from unittest.mock import patch

import pytest

from labgrade import __main__ as command_line
from support.course.speedups.fixed_costs import low_fixed_costs as low_fixed_costs


@pytest.fixture(autouse=True, scope="session")
def _no_timing() -> Iterator[None]:
    """Let `gradescope` skip the timing of the solution, which takes long."""
    with patch.object(command_line, "check_fit"):
        yield
