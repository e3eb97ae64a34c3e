"""Tests of the warning about a sleep with a server's lock held."""

import json

import pytest

from support.changes import INHERITED, changed, write_raft
from support.virtual_trials import run_or_raise, trial_of

pytestmark = pytest.mark.quick

SLEEPER = """
def boot(self):
    super().boot()
    self.own_lock = threading.Lock()
    for _ in range(2):
        threading.Thread(target=self.doze, daemon=True).start()

def doze(self):
    while not self.killed():
        with self.{}:
            time.sleep(0.05)
        time.sleep(0.05)
"""


def run_with_sleep_under(lock, folder):
    source = changed(INHERITED, methods=SLEEPER.format(lock))
    result = run_or_raise(trial_of(write_raft(folder, source), "TestInitialElection2A"))
    return result, source.splitlines()


def test_sleep_that_keeps_handlers_waiting_is_named(tmp_path):
    result, lines = run_with_sleep_under("mu", tmp_path)
    line = lines.index("                time.sleep(0.05)") + 1
    assert f"doze sleeps at myraft.py:{line} while it holds Raft.mu" in result.seen.locked_sleep.message(result.source)


def test_pause_of_the_starter_code_counts_as_a_sleep(tmp_path):
    source = changed(INHERITED, methods=SLEEPER.format("mu").replace("time.sleep", "threading.Event().wait", 1))
    result = run_or_raise(trial_of(write_raft(tmp_path, source), "TestInitialElection2A"))
    assert result.seen.locked_sleep.function == "doze"


def test_lock_that_only_the_solutions_own_threads_need_may_be_held(tmp_path):
    result, _ = run_with_sleep_under("own_lock", tmp_path)
    assert result.seen.locked_sleep is None


@pytest.mark.ci
def test_warning_costs_no_points(lab):
    lab.solution(changed(INHERITED, methods=SLEEPER.format("mu")))
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--sim", "--report", "out")
    result.assert_outcomes(passed=1)
    (record,) = map(json.loads, (lab.pytester.path / "out/records.jsonl").read_text().splitlines())
    assert record["warnings"] == []
    assert "doze sleeps at raft.py" in record["remarks"][0]
