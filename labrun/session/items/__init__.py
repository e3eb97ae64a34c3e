"""Run the trials of pytest's items. `lab_test_runner` has the stages in the life of a trial."""

from collections.abc import Mapping, Sequence
from typing import Protocol

import pytest

lazy from labrun.hunt.scenario import Tried
lazy from labrun.record import Record
lazy from labrun.session.items.item_runner import ItemRunner
lazy from labrun.session.result_store import SavedScenario

RUNNER: pytest.StashKey[ItemRunner] = pytest.StashKey()
"""The key under which the pytest item of a lab test keeps its runner."""


class WorkerConnection(Protocol):
    """The connection to --check or the grader, if one of them has started this process (labrun.check.worker)."""

    is_of_check: bool
    scenarios: Sequence[SavedScenario]  # that a hunt runs in place of a search
    written: Mapping[str, Sequence[str]]  # the same for written scenarios; see Task
    seeks_harm: bool  # as in Task

    def report_scenario(self, record: Record, text: str, scenario: SavedScenario) -> None:
        """Report a scenario with a new symptom, while its hunt goes on. `text` is the whole message."""

    def report_tried(self, tried: Tried) -> None:
        """Report the end of a scenario, so that it counts even if the hunt is stopped."""

    def keep_unexplained(self, record: Record, scenario: SavedScenario | None) -> None:
        """Leave a failure for the case that this process ends before it has explained the failure."""


WORKER = pytest.StashKey[WorkerConnection]()
