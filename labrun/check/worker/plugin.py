"""The pytest plugin of a worker: run the trials of its task, note which one is running, and write their outcomes."""

import os
import sys
from collections.abc import Generator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec
import pytest

from labrun.check.worker.exchange import (
    CURRENT,
    OPTION,
    OUTCOMES,
    UNEXPLAINED,
    CollectedTests,
    Skip,
    Task,
    WorkerOutcome,
)
from labrun.check.worker.file_observer import observe_files
from labrun.hunt.scenario import Tried
from labrun.installation import pytest_internals
from labrun.record import Record, to_line
from labrun.session.command_line.seeds import Seeds
from labrun.session.command_line.settings import get_settings, report_folder
from labrun.session.items import RUNNER, WORKER
from labrun.session.items.claims import claims_of
from labrun.session.items.identities import TRIAL, WITHOUT_FIXTURE, has_lab_fixture, trial_of
from labrun.session.items.outcomes import substitute_record
from labrun.session.result_store import SavedScenario
from labrun.session.terminal.terminal_details import details_of
from labrun.trial_id import TrialKey
from labwatch.wording import shown

EXPECTS_FAILURE = "is marked with xfail, so it cannot give a verdict"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(OPTION, type=Path, metavar="FOLDER", help="(used by --check and the grader)")


@pytest.hookimpl(trylast=True)
def pytest_configure(config: pytest.Config) -> None:
    folder = config.getoption(OPTION)
    config.pluginmanager.register(_Lister(folder) if config.option.collectonly else _WorkerPlugin(config, folder))


class _Lister:
    """Writes the CollectedTests."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._listing = CollectedTests()

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        for item in items:
            if isinstance(item, pytest.Function) and has_lab_fixture(item):
                trial = trial_of(item)
                self._listing.deselected.extend(trial.possible_names)
                if not trial.is_marked and trial.part:
                    self._listing.unmarked[trial.function] = trial.part

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        for item in session.items:
            if TRIAL not in item.stash:
                self._listing.obstacles[item.name] = WITHOUT_FIXTURE
                continue
            self._listing.tests.append(item.stash[TRIAL])
            if obstacle := _obstacle_to_grading(item):
                self._listing.obstacles[item.stash[TRIAL].test] = obstacle
        self._listing.write(self._folder)


def _obstacle_to_grading(item: pytest.Item) -> str:
    if (reason := pytest_internals.reason_to_skip(item)) is not None:
        return f"is skipped: {reason}"
    if pytest_internals.expects_failure(item):
        return EXPECTS_FAILURE
    if item.get_closest_marker("hunt"):
        return "is a scenario with @pytest.mark.hunt, which cannot run with isolated servers"
    return ""


class _WorkerPlugin:
    """Runs the Task."""

    def __init__(self, config: pytest.Config, folder: Path) -> None:
        self._folder = folder
        self._task = Task.read(folder)
        self._has_report = report_folder(config) is not None
        self._modules: set[str] = set()  # of the collected tests
        self._keys: dict[pytest.Item, TrialKey] = {}
        self._test = ""  # the task's name for the running test
        self._warnings: list[str] = []  # of the running trial
        self._ending: WorkerOutcome | Skip | None = None
        only: dict[str, list[int]] = {}
        for test, trial in self._task.todo:
            only.setdefault(test, []).append(trial)
        s = get_settings(config)
        s.seeds = Seeds(s.seeds.first, only)
        self._recorded = claims_of(config).answers = dict(self._task.recorded or {})
        s.reported_rules = self._task.reported_rules
        self.is_of_check = self._task.recorded is not None
        s.honours_dismissals = self.is_of_check
        if self.is_of_check:
            observe_files(folder.parent)
        self.scenarios: Sequence[SavedScenario] = self._task.scenarios
        self.written: Mapping[str, Sequence[str]] = self._task.written
        self.seeks_harm = self._task.seeks_harm
        config.stash[WORKER] = self
        solution = [s.solution.piece.option, self._task.called] if self._task.called else s.solutions.words()
        s.repeatable = [*solution, *self._task.settings]

    def report_scenario(self, record: Record, text: str, scenario: SavedScenario) -> None:
        reported = scenario.reported_rules
        self._write(WorkerOutcome(record, text, recorded=self._recorded, scenario=scenario, reported_rules=reported))
        (self._folder / UNEXPLAINED).unlink(missing_ok=True)

    def report_tried(self, tried: Tried) -> None:
        self._write(tried)

    def keep_unexplained(self, record: Record, scenario: SavedScenario | None) -> None:
        self._replace(
            UNEXPLAINED, msgspec.json.encode(WorkerOutcome(record.changed(test=self._test), scenario=scenario))
        )

    def _write(self, line: WorkerOutcome | Tried | Skip) -> None:
        with (self._folder / OUTCOMES).open("ab") as file:
            file.write(msgspec.json.encode(line) + b"\n")

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        self._modules.add(metafunc.module.__name__)

    def pytest_unconfigure(self) -> None:
        """Let the next job import the tests again. Their markers keep their ids, which pytest would escape twice."""
        for name in self._modules:
            sys.modules.pop(name, None)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Keep only the task's trials, in the task's order."""
        yield
        places = {key: place for place, key in enumerate(self._task.todo)}
        for item in items:
            if trial := item.stash.get(TRIAL, None):
                self._keys[item] = trial.key if trial.key in places else TrialKey(trial.address, trial.trial)
        items[:] = sorted(self._keys, key=lambda item: places[self._keys[item]])

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        if not session.testsfailed:  # pytest reports an error in the collection itself
            for key in sorted(set(self._task.todo) - set(self._keys.values())):
                self._write(Skip(key, "was not collected again: are its parameters the same in every run?"))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Write the outcome after all other plugins, when pytest has passed on the trial's warnings."""
        self._warnings, self._ending = [], None
        self._begin(item)
        result = yield
        self._end()
        return result

    def _begin(self, item: pytest.Item) -> None:
        record = substitute_record(item.config, item.nodeid, item.stash[TRIAL]).changed(test=self._keys[item].test)
        self._test = record.test
        self._replace(CURRENT, to_line(record))

    def _replace(self, name: str, data: bytes) -> None:
        new = self._folder / f"{name}.{os.getpid()}"
        new.write_bytes(data)
        new.replace(self._folder / name)  # atomic, because processes that the solution forked may write it, too

    def _end(self) -> None:
        if isinstance(self._ending, Skip):
            self._write(self._ending)
        elif self._ending and not self._has_report:
            self._write(msgspec.structs.replace(self._ending, warnings=tuple(self._warnings), recorded=self._recorded))

    def _after_failed_teardown(self, key: TrialKey, record: Record) -> WorkerOutcome | Skip:
        reason = f"has an error in its teardown: {record.message}"
        if self.is_of_check:
            return WorkerOutcome(record.changed(test=key.test, message=f"the test {reason}"))
        return Skip(key, reason)

    def _has_passed(self) -> bool:
        return isinstance(self._ending, WorkerOutcome) and self._ending.record.passed

    def pytest_warning_recorded(self, warning_message: Any) -> None:
        if warning_message.category is pytest.PytestWarning:  # such as "graders will refuse this solution"
            self._warnings.append(shown(str(warning_message.message)))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        key = self._keys[item]
        if report.when == "teardown":
            record = vars(report).pop("lab", None)  # in the grader's report, a fixture's error would cost points
            if record and self._has_passed():
                self._ending = self._after_failed_teardown(key, record)
        elif hasattr(report, "wasxfail"):
            self._ending = Skip(key, EXPECTS_FAILURE)
        elif report.passed and self._ending == Skip(key, EXPECTS_FAILURE):
            pass  # a subtest has failed as expected
        elif report.skipped:
            reason = str(call.excinfo.value) if call.excinfo else report.longreprtext
            self._ending = self._ending or Skip(key, f"is skipped: {shown(reason)}")
        elif hasattr(report, "lab"):
            self._ending = _outcome_of(report.lab.changed(test=key.test), details_of(report).whole_message, item)
        return report


def _outcome_of(record: Record, text: str, item: pytest.Item) -> WorkerOutcome:
    runner = item.stash.get(RUNNER, None)
    if runner is None:
        return WorkerOutcome(record, text)
    outcome = WorkerOutcome(
        record, text, polling=runner.explained.polling, reported_rules=runner.broken_reported_rules()
    )
    if item.stash[TRIAL].is_hunt:
        return outcome
    if runner.result.rules and record.passed and not record.commands:  # commands may cause bursts of requests
        return msgspec.structs.replace(outcome, hint=runner.result.rules.mentioned_hint)
    return outcome
