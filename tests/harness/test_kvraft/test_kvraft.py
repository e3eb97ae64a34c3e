"""Tests of lab 3: correct services pass, also on other Rafts. test_gallery.py runs the broken services."""

import functools
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from conftest import Lab
from labgrade.base.paths import GALLERY
from labrun import HOME, TESTS
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target
from labrun.hunt.search import Hunt
from labrun.run.isolated.judge import run as isolated_run
from labrun.run.trial_result import RaceFound
from labrun.run.trial_settings import TrialSettings
from labrun.solution import load, locate
from support.paths import STYLES
from support.solutions import find_service, solutions
from support.virtual_trials import run_or_raise

SERVICES = GALLERY.with_name("broken_services")
NAMES = [name for file in sorted(TESTS.glob("test_3?.py")) for name in re.findall(r"def (Test\w+)", file.read_text())]


@pytest.fixture(autouse=True, scope="module")
def fork_server() -> Iterator[None]:
    yield
    isolated_run.close()


def run(
    test: str,
    seed: int = 1,
    service: str = "kvraft",
    raft: str = "raft/raft.py",
    **options: Any,
) -> list[str]:
    """Run a test of lab 3, and return what it printed. Raises what the test raises."""
    lines: list[str] = []
    file = TESTS / f"test_{test[-2:].lower()}.py"
    run_or_raise(TrialSettings(solutions(raft, service), file, test, seed, **options), out=lines.append)
    return lines


@pytest.mark.quick
@pytest.mark.slow
@pytest.mark.parametrize(
    "test",
    NAMES,
)
def test_reference_service_passes(test: str) -> None:
    lines = run(test)
    assert lines[-1].startswith("  ... Passed --")
    assert len(lines) == (6 if test == "TestOnePartition3A" else 2)


@pytest.mark.slow
@pytest.mark.parametrize("style", ["conditions", "pool"])
def test_reference_service_passes_on_other_rafts(style: str) -> None:
    run("TestPersistPartitionUnreliable3A", raft=str(STYLES / f"{style}.py"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "service", sorted(GALLERY.with_name("service_styles").glob("*.py")), ids=lambda file: file.stem
)
@pytest.mark.parametrize(
    "test",
    [
        "TestOnePartition3A",
        "TestPersistPartitionUnreliable3A",
        "TestSnapshotUnreliableRecoverConcurrentPartition3B",
    ],
)
@pytest.mark.filterwarnings("error")
def test_services_in_other_styles_pass(service: Path, test: str) -> None:
    run(test, service=str(service))


@pytest.mark.release
def test_history_of_a_finished_trial_is_drawn(lab: Lab) -> None:
    """Its operations overlap so much that the search for an order takes long. By then, the simulated world is closed."""
    result = lab.run("-m", "3A", "-k", "TestUnreliableOneKey3A", "--sim", "--seed", 1, "--picture")
    (line,) = (line for line in result.outlines if line.startswith("picture: "))
    assert Path(line.split()[1]).exists()


# --- isolated servers and clerks ---


@pytest.mark.slow
@pytest.mark.parametrize("test", ["TestOnePartition3A", "TestPersistOneClient3A", "TestSnapshotRPC3B"])
def test_reference_service_passes_in_processes(test: str) -> None:
    """In TestPersistOneClient3A, all servers crash at the same time."""
    assert run(test, isolate=True)[-1].startswith("  ... Passed --")


SHARED = """
from kvraft.server import StartKVServer

data = {}

class MakeClerk:
    def __init__(self, servers):
        pass

    def Get(self, key):
        return data.get(key, "")

    def Put(self, key, value):
        data[key] = value

    def Append(self, key, value):
        data[key] = data.get(key, "") + value
"""


def test_isolated_clerks_do_not_share_globals(tmp_path: Path) -> None:
    """In one process, clerks that keep the data in a global variable pass without asking a server."""
    (tmp_path / "shared.py").write_text(SHARED)
    service = str(tmp_path / "shared.py")
    run("TestUnreliableOneKey3A", service=service)
    with pytest.raises(AssertionError, match="missing element"):
        run("TestUnreliableOneKey3A", service=service, isolate=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("return 1", "Get must return a string, not 1"),
        ("raise KeyError(key)", "Get of a clerk raised KeyError"),
        ("os._exit(3)", r"a clerk: os._exit\(3\) was called"),
    ],
)
def test_failure_in_a_clerk_names_the_clerk(tmp_path: Path, code: str, message: str) -> None:
    (tmp_path / "shared.py").write_text(SHARED.replace('return data.get(key, "")', f"import os; {code}"))
    with pytest.raises(AssertionError, match=message):
        run("TestUnreliableOneKey3A", service=str(tmp_path / "shared.py"), isolate=True)


# --- mistakes ---


HANGS = """
import time
import kvraft.client as base
from kvraft.server import StartKVServer

class MakeClerk(base.Clerk):
    def Append(self, key, value):
        if value == "x 0 5 y":
            time.sleep(1000)
        super().Append(key, value)
"""


def load_on_real_threads(test: str, service: str) -> None:
    with load.loaded(find_service(service, HOME)):
        pass


@pytest.mark.quick
@pytest.mark.parametrize("start", [load_on_real_threads, run, functools.partial(run, isolate=True)])
@pytest.mark.parametrize(
    ("client", "message"),
    [
        ("def makeClerk(servers): pass", r"the service .* defines no MakeClerk\(servers\); "),
        ("import nowhere", r"(?s)at import: No module named 'nowhere'\n.*client.py\", line 1"),
    ],
)
def test_clerk_that_cannot_be_loaded_is_reported(
    tmp_path: Path, start: Callable[..., object], client: str, message: str
) -> None:
    (tmp_path / "server.py").write_text("def StartKVServer(*args): pass\n")
    (tmp_path / "client.py").write_text(f"{client}\n")
    with pytest.raises(locate.SolutionError, match=message):
        start("TestUnreliableOneKey3A", service=str(tmp_path))


@pytest.mark.quick
def test_hanging_operation_of_the_speed_test_is_named(tmp_path: Path) -> None:
    (tmp_path / "hangs.py").write_text(HANGS)
    with pytest.raises(AssertionError, match=r"Append\('x', 'x 0 5 y'\) has not returned"):
        run("TestSpeed3A", service=str(tmp_path / "hangs.py"))


@pytest.mark.release
def test_hanging_operation_shows_where_its_handler_waits(lab: Lab) -> None:
    service = SERVICES / "waits_for_ever.py"
    result = lab.run(
        "-m", "3A", "-k", "TestManyPartitionsOneClient3A", "--sim", "--seed", 1, "--service", service, "-v"
    )
    result.stdout.fnmatch_lines(["*has not returned", "*the threads at the end:*", "*server * in KVServer.commit, *"])


def test_isolated_service_gets_a_cause_that_names_the_operation(lab: Lab) -> None:
    service = SERVICES / "executes_repeated_operations.py"
    args = "-m", "3A", "-k", "TestUnreliableOneKey3A", "--sim", "--isolate", "--seed", 1, "--service", service
    lab.run(*args).stdout.fnmatch_lines(["*likely causes*", "*client ?'s Append('k', *executed twice*"])


def test_walks_find_a_broken_service(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labrun.hunt.search.MAX_SHRINK_WORK", 0)
    service = SERVICES / "starts_without_its_snapshot.py"
    found = Hunt(Target(solutions(service=service), "3B"), 1, Amount(scenarios=20)).run_walks()
    assert found is not None
    assert found.outcome.message.startswith("history is not linearizable")


RACY = """
import kvraft.server as base
from kvraft.client import MakeClerk

class KVServer(base.KVServer):
    requests = 0

    def commit(self, op):
        self.requests += 1
        return super().commit(op)

def StartKVServer(*args):
    kv = KVServer(*args)
    kv.start()
    return kv
"""


@pytest.mark.quick
def test_only_races_of_the_service_are_reported(tmp_path: Path) -> None:
    (tmp_path / "racy.py").write_text(RACY)
    run("TestUnreliableOneKey3A", race_share=0.02)
    with pytest.raises(RaceFound, match="KVServer.requests"):
        run("TestUnreliableOneKey3A", service=str(tmp_path / "racy.py"), race_share=0.02)
