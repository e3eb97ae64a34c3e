"""Tests that a correct Raft of any style passes if it has no Kill, and that its crashed instances are silent."""

from pathlib import Path

import pytest

from labwatch.journal import Crash, End, Saved, Sent
from support.observed_trial import observe_trial
from support.paths import SOLUTIONS

pytestmark = pytest.mark.quick

STYLES = sorted(SOLUTIONS.glob("styles/*.py"))


@pytest.mark.filterwarnings("error")  # such as a LeakWarning
@pytest.mark.parametrize("test", ["TestPersist32C", pytest.param("TestFigure82C", marks=pytest.mark.release)])
@pytest.mark.parametrize("style", STYLES, ids=lambda path: path.stem)
def test_crashed_raft_without_kill_neither_sends_nor_saves(style: Path, test: str, tmp_path: Path) -> None:
    raft = tmp_path / style.name
    raft.write_text(style.read_text().replace("def Kill(", "def unused("))
    run = observe_trial(raft, test, seed=1)
    assert run.failure is None
    crashes = {}
    for event in run.journal.events:
        if isinstance(event, End):
            break
        if isinstance(event, Crash):
            crashes[event.server, event.incarnation] = event.time
        elif isinstance(event, (Sent, Saved)):
            # The thread that crashes a Raft needs a moment to start.
            assert event.time < crashes.get((event.server, event.incarnation), event.time) + 0.02
    assert crashes
