"""The pytest plugin in the process of a job: select its trials, and write their outcomes to a file."""

from __future__ import annotations

from pathlib import Path
from typing import Any, NamedTuple

import msgspec
import pytest

from labrpc.harness.wording import shown
from labrun.check.results import Outcome
from labrun.command_line.seeds import Seeds
from labrun.command_line.settings import get_settings
from labrun.items import RUNNER
from labrun.items.identities import TRIAL
from labrun.items.substitute_record import substitute_record
from labrun.record import Record

TRIALS, OUTCOMES = "trials.json", "outcomes.jsonl"  # files in the job's folder
UNWANTED_PLUGINS = ("lab terminal", "lfplugin", "nfplugin")  # they would replace what the user's last run has saved


class Line(NamedTuple):
    """A line of OUTCOMES. Each trial writes one when it begins, and one when it ends."""

    crash: Record | None = None  # the trial's record if the process ends before the next line
    outcome: Outcome | None = None  # None if the test was skipped


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--lab-job", help="the folder of a job of --check")


@pytest.hookimpl(trylast=True)
def pytest_configure(config: pytest.Config) -> None:
    folder, s = Path(config.option.lab_job), get_settings(config)
    if not s.hunt:
        only: dict[str, list[int]] = {}
        for test, seed in msgspec.json.decode((folder / TRIALS).read_bytes()):
            only.setdefault(test, []).append(seed - s.seeds.first)
        s.seeds, s.trials = Seeds(s.seeds.first, only), max(map(len, only.values()))
    for plugin in filter(None, map(config.pluginmanager.getplugin, UNWANTED_PLUGINS)):
        config.pluginmanager.unregister(plugin)
    config.pluginmanager.register(_Reporter(folder / OUTCOMES))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep one item for each trial of the job, and let the tests take turns, because the job may be stopped."""
    only = get_settings(config).seeds.only
    if only is not None:
        chosen = {}
        for item in items:
            if TRIAL in item.stash and (node := item.stash[TRIAL]).trial in only.get(node.test, ()):
                chosen[only[node.test].index(node.trial), node.test] = item
        items[:] = [item for _, item in sorted(chosen.items(), key=lambda pair: pair[0][0])]


class _Reporter:
    def __init__(self, file: Path) -> None:
        self._file = file
        self._warnings: list[str] = []  # of the running trial
        self._outcome: Outcome | None = None

    def _write(self, line: Line) -> None:
        with self._file.open("ab") as file:
            file.write(msgspec.json.encode(line) + b"\n")

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Any:
        """Write the outcome after all other plugins, when pytest has passed on the trial's warnings."""
        self._warnings, self._outcome = [], None
        self._write(Line(crash=substitute_record(item.config, item.nodeid, item.stash[TRIAL])))
        result = yield
        outcome = self._outcome and Outcome(**vars(self._outcome) | {"warnings": tuple(self._warnings)})
        self._write(Line(outcome=outcome))
        return result

    def pytest_warning_recorded(self, warning_message: Any) -> None:
        if warning_message.category is pytest.PytestWarning:  # such as "graders will refuse this solution"
            self._warnings.append(shown(str(warning_message.message)))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Any:
        report = yield
        if hasattr(report, "lab") and not report.skipped:
            hunt = getattr(item.stash[RUNNER], "hunt", None)
            self._outcome = Outcome(report.lab, getattr(report, "lab_message", ""), (), hunt.scenarios if hunt else 0)
        return report
