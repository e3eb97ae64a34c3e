"""Tests that a run reports each mistake once in full, and lists the other tests that it has failed."""

import json
from pathlib import Path

import pytest

from conftest import Lab
from labrun.record import Record, converted
from labrun.report.mistakes import failures_by_mistake
from labrun.report.trials_table import repeat_lines
from support.changes import INHERITED, changed

pytestmark = pytest.mark.quick

NEVER_APPLIES = "    def applier(self):\n        pass"
TESTS = """
import pytest

pytestmark = getattr(pytest.mark, "2B")

def TestOne2B(make_config):
    with make_config(3) as cfg:
        cfg.one(1, 3, False)

def TestOther2B(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        cfg.one(2, 2, False)

def TestRaises2B(make_config):
    with make_config(3) as cfg:
        cfg.checkOneLeader()
        cfg.rafts[0].Snapshot(99, None, None)
"""


def failure(test: str, message: str, seed: int = 1, **fields: object) -> Record:
    record = Record(nodeid=test, test=test, trial=seed, seed=seed, mode="virtual", outcome="failed", cause="lab")
    return converted(record.changed(**{"message": message, "rpcs": 9, "repeat": f"pytest {test}"} | fields))


def blaming(line: int) -> dict[str, str]:
    return {"mistake_kind": "two votes", "mistake_place": f"a.py:{line}", "code": f"a.py:{line} | vote = 1"}


@pytest.mark.parametrize(
    ("first", "second", "is_one"),
    [
        (blaming(1), blaming(1) | {"message": "another symptom"}, True),
        (blaming(1), blaming(2), False),
        (blaming(1), {}, False),
        ({"code": "a.py:1 | vote = 1"}, {"code": "a.py:9 | vote = 1"}, False),
        (blaming(1), blaming(2) | {"code": ""}, True),
        (blaming(1) | {"code": ""}, blaming(2) | {"code": ""}, False),
        (blaming(1) | {"code": ""}, blaming(1) | {"code": "", "message": "another symptom"}, True),
        (blaming(1), {"message": "another symptom"}, False),
        ({"mistake_kind": "no heartbeats"}, {"mistake_kind": "nothing applied"}, False),
        ({"message": "one(apple) failed"}, {"message": "one(7) failed"}, True),
        (blaming(1) | {"failure_kind": "wrong result"}, blaming(1) | {"failure_kind": "no return"}, False),
        (blaming(1) | {"failure_kind": "duty"}, blaming(1) | {"failure_kind": "wrong result"}, False),
        (blaming(1) | {"failure_kind": "duty"}, blaming(1) | {"failure_kind": "no return"}, True),
    ],
)
def test_failures_of_two_tests(first: dict, second: dict, is_one: bool) -> None:
    records = [
        failure("TestA", **{"message": "server 1 failed"} | first),
        failure("TestB", **{"message": "server 2 failed"} | second),
    ]
    assert len(failures_by_mistake(records)) == (1 if is_one else 2)


def test_trials_without_a_diagnosis_join_those_of_their_kind() -> None:
    records = [
        failure("TestA", "no agreement on 1"),
        failure("TestA", "no agreement on 2", seed=2, **blaming(1)),
        failure("TestB", "only 0 decided", **blaming(1)),
        failure("TestB", "too many RPCs", seed=2),
    ]
    assert repeat_lines(records) == [
        *("TestA: no agreement on 1", "    2 of 2 trials; seeds 1, 2", "    repeat with: pytest TestA"),
        *("    likely the same mistake:", "      TestB: 1 of 2 trials; seed 1"),
        *("TestB: too many RPCs", "    1 of 2 trials; seed 2", "    repeat with: pytest TestB"),
    ]


@pytest.mark.release
@pytest.mark.parametrize("options", [[], ["--trials=2"], ["--trials=2", "-n2"]], ids=" ".join)
def test_one_mistake_gets_one_report_but_scripts_get_all(lab: Lab, options: list[str]) -> None:
    raft = lab.solution(changed(INHERITED, methods=NEVER_APPLIES))
    files = "--report=out", "--junitxml=junit.xml"
    result = lab.run_quick("--sim", "--seed=1", f"--raft={raft}", *files, *options, source=TESTS)
    titles = [line.strip("_ ").partition("[")[0] for line in result.outlines if line.startswith("___")]
    assert titles == ["TestOne2B", "TestRaises2B"]
    result.stdout.fnmatch_lines(["*- likely the same mistake -*", "also in TestOther2B; *"], consecutive=True)
    trials = json.loads(Path("out/results.json").read_text())["trials"]
    assert all(trial["causes"] and trial["log"] for trial in trials if trial["test"] == "TestOther2B")
    assert "-k TestOther2B" in Path("junit.xml").read_text()
    assert sum(line.startswith("FAILED") for line in result.outlines) == 3


@pytest.mark.ci
def test_watched_fields_are_shown_for_each_failure(lab: Lab) -> None:
    raft = lab.solution(changed(INHERITED, methods=NEVER_APPLIES))
    result = lab.run_quick("--sim", f"--raft={raft}", "--watch=commitIndex", "-k", "One or Other", source=TESTS)
    assert result.stdout.str().count("- watched fields -") == 2
