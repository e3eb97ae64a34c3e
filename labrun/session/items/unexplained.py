"""Keep a failure safe while hidden runs explain it.

That can take many seconds, and pytest knows nothing of the failure until then. If Ctrl-C ends the run meanwhile, the
controlling process reports the failure without its explanation. A worker leaves it for --check or the grader.
"""

import os
from collections.abc import Iterator

import pytest

from labrun.record import Cause, Record, from_line, to_line
from labrun.report.sections import REPEAT_WITH
from labrun.session.command_line.repeat_command import repeat_command
from labrun.session.command_line.settings import Settings
from labrun.session.items import WORKER
from labrun.session.items.identities import TRIAL
from labrun.session.items.shared_folder import share, shared_folder
from labrun.session.result_store import SavedScenario


def plain_failure(item: pytest.Item, settings: Settings, cause: Cause, message: str) -> Record:
    """Return the record of a failure without figures and without an explanation."""
    trial = item.stash[TRIAL]
    return Record(
        nodeid=item.nodeid,
        test=trial.test,
        trial=trial.trial,
        seed=settings.seeds.of(trial.trial),
        mode=settings.mode,
        isolated=settings.isolate,
        outcome="failed",
        cause=cause,
        message=message,
        repeat=repeat_command(item.config, settings, trial),
    )


def keep_unexplained(config: pytest.Config, record: Record, scenario: SavedScenario | None = None) -> None:
    """Keep the failure of this process's running item, in place of an earlier one."""
    if WORKER in config.stash:
        config.stash[WORKER].keep_unexplained(record, scenario)
    else:
        share(config, f"{os.getpid()}.unexplained", to_line(record).decode())


def unexplained_reports(config: pytest.Config) -> Iterator[pytest.TestReport]:
    """Yield a report of each process's last failure. pytest may have a better one already."""
    for file in sorted(shared_folder(config).glob("*.unexplained")):
        record = from_line(file.read_bytes())
        location = record.nodeid.partition("::")[0], None, record.test
        sections = [(REPEAT_WITH, record.repeat)]
        yield pytest.TestReport(record.nodeid, location, {}, "failed", record.message, "call", sections, lab=record)
