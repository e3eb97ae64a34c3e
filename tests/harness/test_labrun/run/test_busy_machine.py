"""Tests that a failure gets the cause `load` if a busy machine may have caused it, and only then."""

import sys
from pathlib import Path

import pytest

from conftest import ISOLATE, Lab
from labrpc import Request
from labrun.explain import explain
from labrun.record import Record, cause_of, from_line
from labrun.report.trials_table import repeat_lines, trials_table
from labrun.run.busy_machine import blamed_on_busy_machine
from labrun.run.trial_run import TrialRun, new_run
from labrun.run.trial_settings import TrialSettings
from labrun.run.watchers import standstills
from labrun.run.watchers.busy_loops import BusyLoop
from labwatch import Journal
from raft.config import LabFailure
from support.solutions import solutions

pytestmark = [pytest.mark.quick, pytest.mark.platform]

NO_LEADER = LabFailure("expected one leader, got none", kind="no election")
TERMS = LabFailure("servers disagree on term")
HANG = LabFailure("Kill has not returned for 10 s", cause="deadlock")


def failed_trial(*periods: tuple[float, float], rpcs: int = 200, gap: float = 0.1, commands: int = 0) -> TrialRun:
    """A trial that failed after 20 s, in which server 0 sent an RPC each `gap` s, and accepted some commands."""
    now = 0.0
    run = new_run(TrialSettings(solutions(), Path("test_x.py"), "TestX2A", 1, sim=False))
    run.seen.standstills = periods
    run.journal = journal = Journal(lambda: now)
    journal.began_trial(2)
    for server in range(2):
        journal.started(server, 1, [f"{server} to 0", f"{server} to 1"])
    for number in range(1, rpcs + 1):
        now += gap
        journal.sent(Request("0 to 1", "Raft.Ping", int, b"\x01", int, number))
    for index in range(1, commands + 1):
        journal.took(0, 1, index, (index, 1, True))
    now = 20.0
    journal.failed("it failed", False)
    return run


def cause_after(run: TrialRun, error: Exception = NO_LEADER) -> str:
    with pytest.raises(AssertionError) as raised, blamed_on_busy_machine(run):
        raise error
    return cause_of(raised.value)


@pytest.mark.parametrize(
    ("periods", "error", "cause"),
    [
        ([], NO_LEADER, "lab"),
        ([(19.0, 19.1)], TERMS, "lab"),
        ([(19.0, 19.3)], TERMS, "load"),
        ([(n, n + 0.1) for n in range(15, 20)], TERMS, "load"),
        ([(1.0, 4.0), (20.0, 25.0)], TERMS, "lab"),
        ([(15.0, 15.3), (19.0, 19.3)], NO_LEADER, "lab"),
        ([(8.0, 13.0)], NO_LEADER, "lab"),
        ([(17.0, 19.0)], NO_LEADER, "load"),
        ([(19.0, 19.3)], HANG, "deadlock"),
        ([(12.0, 19.0)], HANG, "load"),
        ([(12.0, 19.0)], LabFailure("thread 'ticker' died: KeyError", cause="died"), "died"),
        ([(12.0, 19.0)], LabFailure("term 2 has 2 (>1) leaders", kind="wrong result"), "lab"),
        ([(12.0, 19.0)], LabFailure("apply error: server 1 apply out of order 3", kind="wrong result"), "lab"),
    ],
    ids=[
        "quiet",
        "brief",
        "once",
        "often",
        "long before and in clean-up",
        "brief in a wait",
        "before a wait",
        "long in a wait",
        "hang",
        "slow hang",
        "died",
        "two",
        "order",
    ],
)
def test_only_a_failure_that_standstills_explain_is_excused(
    periods: list[tuple[float, float]], error: Exception, cause: str
) -> None:
    assert cause_after(failed_trial(*periods), error) == cause


def test_early_standstill_explains_a_low_mean_speed() -> None:
    assert cause_after(failed_trial((1.0, 4.0)), LabFailure("too slowly", kind="too slow")) == "load"


def test_busy_loop_is_not_excused() -> None:
    run = failed_trial((12.0, 19.0))
    run.seen.busy_loop = BusyLoop("raft.py", 10, "ticker")
    assert cause_after(run) == "lab"


def test_raft_that_sends_nothing_is_not_excused() -> None:
    assert cause_after(failed_trial((12.0, 19.0), rpcs=0)) == "lab"


def test_harm_is_not_excused() -> None:
    run = failed_trial((12.0, 19.0))
    assert run.journal is not None
    for server in range(2):
        run.journal.asked(server, 1)
        run.journal.said(server, 1, (1, True))
    assert cause_after(run) == "lab"


def test_flood_is_named_unless_commands_explain_it() -> None:
    run = failed_trial((12.0, 19.0), gap=0.01)
    assert cause_after(run) == "lab"
    assert explain(run.result()).causes[0].text.startswith("server 0 sent 199 RPCs to server 1, each within 30 ms")
    assert cause_after(failed_trial((12.0, 19.0), gap=0.01, commands=50)) == "load"


def test_switch_interval_is_longer_only_while_the_process_is_starved() -> None:
    usual, interval = sys.getswitchinterval(), standstills._SwitchInterval()
    seen = []
    for is_starved in (False, True, True, *[False] * standstills.CALM_STEPS):
        interval.adapt(is_starved=is_starved)
        seen.append(sys.getswitchinterval())
    assert [seen[0], seen[-1]] == pytest.approx([usual, usual], abs=2e-6)  # Python rounds down to microseconds
    assert min(seen[1:-1]) > usual


def test_table_counts_unjudged_trials_apart_from_failures() -> None:
    passed = Record(nodeid="t.py::TestX2A", test="TestX2A", trial=0, seed=1, mode="real", outcome="passed")
    failed = passed.changed(seed=2, outcome="failed", cause="lab", message="no leader", repeat="pytest --seed 2")
    records = [passed, failed, *(failed.changed(seed=seed, cause="load") for seed in (3, 4))]
    assert trials_table(records) == [
        "test     failed  total  time (s)  RPCs  bytes  too busy",
        "TestX2A       1      4         -     -      -         2",
    ]
    assert repeat_lines(records) == [
        "TestX2A: no leader",
        "    1 of 4 trials; seed 2",
        "    repeat with: pytest --seed 2",
        "the machine was too busy to judge 2 of 4 trials: use a smaller -n, close other programs, or add --sim",
    ]


PINGS = """
from dataclasses import dataclass

@dataclass
class Reply:
    pass

class Raft:
    def __init__(self, peers, me, persister, applyCh): self.peers = peers
    def Ping(self, args, reply): pass
    def GetState(self): return 0, not self.peers[0].Call("Raft.Ping", 1, Reply())
    def Start(self, command): return -1, 0, False
    def Kill(self): pass

Make = Raft
"""
FAILS_WHILE_STANDING_STILL = """
import pytest
pytestmark = getattr(pytest.mark, "2A")

@pytest.fixture(scope="session")
def real_runs():
    # The machine stands still all the time. The list has a number for each run in real time, and None for the others.
    from labrun.run import busy_machine, trial_run
    runs, run, judge = [], trial_run.TrialRun.run, busy_machine._judge_overload
    def counted(trial, test):
        runs.append(None if trial.settings.sim else sum(map(bool, runs)) + 1)
        run(trial, test)
    def stalled(trial, error):
        trial.seen.standstills = [(0.0, float("inf"))]
        return judge(trial, error)
    trial_run.TrialRun.run, busy_machine._judge_overload = counted, stalled
    busy_machine.TOLERANCE_BY_CAUSE["lab"] = busy_machine.Tolerance(0.0, 15.0)
    return runs

def TestFails2A(make_config, real_runs):
    with make_config(1) as cfg:
        cfg.GetState(0)
        if real_runs[-1]:
            cfg.fail("no leader")
"""


@pytest.mark.ci
def test_single_trial_names_the_machine_and_the_remedy(lab: Lab) -> None:
    lab.solution(PINGS, "mine.py")
    result = lab.run_quick("--raft=mine.py", source=FAILS_WHILE_STANDING_STILL)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    assert result.outlines.count("  the machine was too busy to judge, so the test runs again") == 3
    assert "contextlib" not in result.stdout.str()
    result.stdout.fnmatch_lines(
        [
            "    the machine was too busy to judge; the test ended with: no leader",
            "*- likely causes -*",
            "the machine did not let the test run for *: use a smaller -n, *--sim",
        ]
    )


def test_trial_runs_again_after_a_busy_moment(lab: Lab) -> None:
    lab.solution(PINGS, "mine.py")
    source = FAILS_WHILE_STANDING_STILL.replace("real_runs[-1]", "real_runs[-1] == 1")
    result = lab.run_quick(
        "--raft=mine.py", "--trials=2", "--timeout=100", "--seed=7", "--report=out", "--junitxml=out.xml", source=source
    )
    result.assert_outcomes(passed=2)
    assert "1 of 2 trials ran again, because the machine was too busy to judge them" in result.outlines
    assert "not counted, because the machine was busy: TestFails2A, seed 7: no leader" in result.outlines
    records = map(from_line, Path("out/records.jsonl").read_bytes().splitlines())
    assert [record.excused for record in records] == [("no leader",), ()]
    assert "no leader" in Path("out.xml").read_text()


@pytest.mark.parametrize("option", ["-q", ISOLATE])
def test_failure_stands_if_virtual_time_shows_it_too(lab: Lab, option: str) -> None:
    refuses_the_judge = "import sys\nassert '--isolate' not in sys.argv\n"
    lab.solution(refuses_the_judge + PINGS, "mine.py")
    source = FAILS_WHILE_STANDING_STILL.replace("real_runs[-1]", "len(real_runs) in (1, 4)")
    lab.run_quick("--raft=mine.py", "--report=out", option, source=source).assert_outcomes(failed=1)
    record = from_line(Path("out/records.jsonl").read_bytes())
    assert (record.cause, record.message, record.excused) == ("lab", "no leader", ())


@pytest.mark.ci
def test_virtual_time_confirms_a_failed_subtest(lab: Lab) -> None:
    lab.solution(PINGS, "mine.py")
    source = FAILS_WHILE_STANDING_STILL.replace("if real_runs[-1]", "with subtests.test()")
    lab.run_quick("--raft=mine.py", "--report=out", source=source.replace("config, real", "config, subtests, real"))
    assert from_line(Path("out/records.jsonl").read_bytes()).cause == "lab"
