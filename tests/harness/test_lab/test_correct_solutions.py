"""Tests that correct Rafts pass the lab, however they are written.

Each Raft runs the tests of lab 2 once, and all checks look at that run: the lab's verdict, warnings, the paper's rules
and, in some tests, the race detector, the diagnoses and the invariants. Other tests run with isolated servers.
"""

import itertools
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.explain import explain
from labrun.labs.raft.diagnoses.wrong_steps import every_wrong_step
from labrun.run.isolated.judge import run as isolated
from labrun.run.trial_settings import TrialSettings, Window
from labrun.session.command_line.options import RACE_SHARE
from support.paths import SOLUTIONS
from support.solutions import solutions
from support.virtual_trials import run_or_raise

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("error")]

RAFTS = [REPOSITORY / "raft/raft.py", *sorted(SOLUTIONS.glob("styles/*.py"))]
FILES = {
    test: file
    for file in sorted(REPOSITORY.glob("tests/test_2?.py"))
    for test in re.findall(r"^def (Test\w+)", file.read_text(), re.MULTILINE)
}

ISOLATED = {"TestInitialElection2A", "TestBasicAgree2B", "TestPersist32C", "TestSnapshotInit2D"}
WITH_RACES = {"TestManyElections2A", "TestRejoin2B", "TestUnreliableChurn2C", "TestSnapshotInstallUnCrash2D"}
DIAGNOSED = {"TestReElection2A", "TestBackup2B", "TestUnreliableAgree2C", "TestSnapshotInstallCrash2D"}
INSPECTED = {"TestPersist12C", "TestSnapshotAllCrash2D"}
REFERENCE_ONLY = "TestReliableChurn2C"  # takes other Rafts up to 30 s, and has the steps of TestUnreliableChurn2C


@pytest.fixture(autouse=True, scope="module")
def close_fork_servers() -> Iterator[None]:
    yield
    isolated.close()


def runs() -> Iterator[object]:
    for raft, test in itertools.product(RAFTS, FILES):
        if test != REFERENCE_ONLY or raft == RAFTS[0]:
            is_slowest = (raft.stem, test) == ("without_kill", "TestUnreliableChurn2C")
            yield pytest.param(raft, test, id=f"{raft.stem}-{test}", marks=pytest.mark.release if is_slowest else ())


@pytest.mark.slow
@pytest.mark.parametrize(("raft", "test"), list(runs()))
def test_correct_raft_passes_without_any_complaint(raft: Path, test: str) -> None:
    lines: list[str] = []
    share = RACE_SHARE if test in WITH_RACES else None
    options = {"window": Window()} if test in INSPECTED else {"race_share": share, "keep_journal": test in DIAGNOSED}
    settings = TrialSettings(solutions(raft), FILES[test], test, 1, isolate=test in ISOLATED, paper="fail", **options)
    result = run_or_raise(settings, out=lines.append)  # raises for a failure, a race or a broken rule

    assert lines[-1].startswith("  ... Passed --")
    assert result.seen.busy_loop is None
    assert result.rules is not None
    assert result.rules.warnings == {}
    assert result.rules.monitor.unchecked == []
    if test in DIAGNOSED:  # a diagnosis that is also true of a correct Raft would mislead after a failure
        assert result.journal is not None
        assert explain(result).causes == ()
    if test in INSPECTED:
        assert result.recording.changes
        assert not list(every_wrong_step(result.model))
