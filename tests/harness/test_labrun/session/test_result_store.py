"""Tests of the store of results."""

from pathlib import Path

import pytest

from labrun import HOME
from labrun.session.result_store import LastRun, ResultStore, name_solution
from labrun.trial_id import portable
from test_labrun.check.fake_check import problem, stored_problems

pytestmark = [pytest.mark.quick, pytest.mark.platform]


@pytest.fixture
def file(tmp_path):
    return tmp_path / "results"


def test_compaction_keeps_what_a_later_run_needs(file):
    store = ResultStore(file)
    rare = problem("TestX2A", 7, version="old", kind="two leaders")
    usual = [problem("TestX2A", seed, version="old", kind="no leader") for seed in range(100, 200)]
    passes = [
        problem("TestY2A", 1, version=each, verdict="passed", is_problem=False, context="c") for each in ("old", "now")
    ]
    current = [problem("TestZ2A", seed) for seed in (1, 2)]
    for line in [rare, *usual, *passes, *current, LastRun("name", 5)]:
        store.add(line)
    for seed in range(200):
        store.add(problem("TestY2A", seed, version="older", verdict="passed", is_problem=False, context="c"))
    store.add(current[-1])
    store.compact()
    store = ResultStore(file)
    assert set(store.problems_of("mine", "old", "c")) == {rare, *usual, *current}
    assert (list(store), store.last_run) == ([rare, usual[-1], passes[-1], *current], LastRun("name", 5))


def test_check_does_not_remove_what_another_run_has_added_meanwhile(file):
    ResultStore(file).add(problem("TestX2A", 1))
    of_check = ResultStore(file)
    ResultStore(file).add(problem("TestX2A", 2))
    of_check.retire(of_check.problems_of("mine"), "fixed")
    of_check.compact()
    assert list(ResultStore(file)) == [problem("TestX2A", 2)]


def test_half_a_line_hides_no_other_result(file):
    file.write_bytes(b"\n{\xff")
    ResultStore(file).add(problem("TestX2A", 1))
    assert len(ResultStore(file).problems_of("mine")) == 1


def test_solution_keeps_its_name_when_the_project_moves():
    here, there = Path("here"), Path("there")
    assert name_solution([here / "a.py"], here) == name_solution([there / "a.py"], there)
    assert name_solution([here / "a.py"], here) != name_solution([here / "b.py"], here)


@pytest.mark.parametrize("home", ["/opt/lab", "/project/.venv/lib/python3.15/site-packages"])
def test_service_on_the_reference_raft_keeps_its_name_in_a_new_installation(home, monkeypatch):
    root = Path("/project")
    before = name_solution([HOME / "raft/raft.py", root / "server.py"], root)
    monkeypatch.setattr("labrun.session.result_store.HOME", Path(home))
    assert name_solution([Path(home, "raft/raft.py"), root / "server.py"], root) == before
    assert name_solution([root / "raft/raft.py", root / "server.py"], root) != before


@pytest.mark.parametrize("folder", ["tests", "C:/lab/tests", ".venv/lib/python3.11/site-packages/labrun/lab"])
def test_lab_test_has_one_address_in_all_installations(folder):
    assert portable(f"{folder}/test_4b.py::TestJoinLeave") == "tests/test_4b.py::TestJoinLeave"
    assert portable(f"{folder}/test_mine.py::TestMine") == f"{folder}/test_mine.py::TestMine"


@pytest.mark.ci
def test_solution_that_is_not_deterministic_has_no_stored_problem(lab):
    source = "def test_differs(make_config):\n    make_config(1).fail('not deterministic', cause='repeat')\n"
    lab.run_quick("--sim", source=source).assert_outcomes(failed=1)
    assert stored_problems() == []
