"""Tests of lab 3 with isolated servers: the judge learns what a server and its Raft tell each other."""

import warnings
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.run.isolated.judge import run
from labrun.run.trial_settings import TrialSettings
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from labwatch import journal
from support.solutions import find_service, solutions
from support.virtual_trials import run_or_raise

SHORT_TEST = """
def TestShort3B(make_config):
    with make_config(3, maxraftstate=200) as cfg:
        cfg.begin("short")
        clerk = cfg.makeClient(cfg.All())
        for number in range(6):
            clerk.Append("k", str(number))
        cfg.ShutdownServer(0)
        cfg.StartServer(0)
        cfg.ConnectAll()
        assert clerk.Get("k") == "012345"
        cfg.sleep(1)
        cfg.end()
"""


@pytest.fixture(autouse=True, scope="module")
def fork_server() -> Iterator[None]:
    yield
    run.close()


DELETING_TEST = """
def TestDelete3A(make_config):
    with make_config(3) as cfg:
        first, second = cfg.makeClient(cfg.All()), cfg.makeClient(cfg.All())
        first.Put("k", "v")
        running = len(cfg._trial.host.clock.connections)
        cfg.deleteClient(first)
        assert len(cfg._trial.host.clock.connections) == running - 1
        assert second.Get("k") == "v"
        cfg.end()
"""


@pytest.mark.parametrize("sim", [True, False])
def test_deleted_client_frees_its_process(tmp_path: Path, sim: bool) -> None:
    (tmp_path / "test_delete.py").write_text(DELETING_TEST)
    file = tmp_path / "test_delete.py"
    run_or_raise(TrialSettings(solutions(service="kvraft"), file, "TestDelete3A", 1, sim=sim, isolate=True))


@pytest.mark.slow
@pytest.mark.parametrize("sim", [True, False])
def test_service_runs_on_a_raft_without_kill_and_is_observed(tmp_path: Path, sim: bool) -> None:
    (tmp_path / "test_short.py").write_text(SHORT_TEST)
    raft = locate.find("tests/harness/staff/solutions/styles/without_kill.py", REPOSITORY)
    service = find_service("kvraft", REPOSITORY)
    test = tmp_path / "test_short.py", "TestShort3B"
    settings = TrialSettings(Solutions.of(raft, service), *test, 1, sim=sim, isolate=True, keep_journal=True)
    with warnings.catch_warnings(action="error"):  # the Raft's threads are no leaks
        result = run_or_raise(settings)
    assert result.journal is not None
    events = list(result.journal.events)
    started = {event.index: event.command for event in events if isinstance(event, journal.Took)}
    applied = [event for event in events if isinstance(event, journal.Applied)]
    assert {event.index for event in applied} == set(started)
    assert all(event.command.fields == started[event.index].fields != {} for event in applied)
    assert {(event.server, event.incarnation) for event in applied} == {(0, 1), (0, 2), (1, 1), (2, 1)}
    assert any(isinstance(event, journal.MadeSnapshot) and event.size for event in events)
