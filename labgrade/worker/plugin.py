"""A pytest plugin for the grader's processes: run only the assigned trials, and note which one is running.

labgrade.running.launch starts pytest with `-p labgrade.worker.plugin --grading BOX`, where BOX is a run's folder `box`
(labgrade.worker.run_folder).
"""

from __future__ import annotations

from pathlib import Path

import pytest

from labgrade.worker.run_folder import Key, Run
from labrun.command_line.repeat_command import name_solution


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--grading", type=Path, metavar="BOX", help="(labgrade's own)")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Select the assigned trials in the task's order: each test's first trial runs before any second trial."""
    task = Run.task(config.getoption("--grading"))
    others = {Key.of(item.nodeid): item for item in items}
    items[:] = [others.pop(key) for key in task.todo if key in others]
    config.hook.pytest_deselected(items=list(others.values()))
    name_solution(config, task.called)  # the student's file, not our copy


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    Run.begins(item.config.getoption("--grading"), item.nodeid)
