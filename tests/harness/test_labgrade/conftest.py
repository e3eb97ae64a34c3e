"""Fixtures that save time in all tests of the grader."""

import functools
from collections.abc import Iterator
from unittest.mock import patch

import pytest

from labgrade import __main__ as command_line
from labgrade.base import selection
from labgrade.base.policy import Grading
from labgrade.commands import options
from labrun.check.worker.exchange import CollectedTests


@pytest.fixture(autouse=True, scope="session")
def _shared_listings() -> Iterator[None]:
    """Let the grader list each selection of the lab's own tests only once, because it starts pytest to do so."""
    list_tests, listings = selection._list_tests, {}

    def list_once(grading: Grading) -> CollectedTests:
        if grading.tests or grading.lab:
            return list_tests(grading)
        key = grading.parts, *selection.files_of_lab(grading)
        listings[key] = listings.get(key) or list_tests(grading)
        return listings[key]

    with patch.object(selection, "_list_tests", list_once):
        yield


@pytest.fixture(autouse=True, scope="session")
def _shared_parser() -> Iterator[None]:
    """Build the parser of the command line only once. It takes a sixth of a command that runs no trial."""
    with patch.object(options, "make_parser", functools.cache(options.make_parser)):
        yield


@pytest.fixture(autouse=True, scope="session")
def _no_timing() -> Iterator[None]:
    """Let `gradescope` skip the timing of the solution, which takes long."""
    with patch.object(command_line, "check_fit"):
        yield
