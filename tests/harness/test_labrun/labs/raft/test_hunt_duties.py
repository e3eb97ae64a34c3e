"""Tests that a walk's checks of duties find a server that neglects one, and accuse no correct design."""

from pathlib import Path

import pytest

from conftest import Lab
from labrun.explain import explain
from labrun.hunt import search
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt
from labrun.run.trial_settings import Window
from support.changes import INHERITED, changed, write_raft
from support.diagnosis import kinds_of, texts_of
from support.paths import SOLUTIONS
from support.raft_hunts import outcomes_of, run_function, walk
from support.solutions import solutions
from support.virtual_trials import run_failing

BEGINNING = "walk.elect(0)", "sleep(0.3)"
DEPOSED = walk(
    *BEGINNING, "walk.cut_off(0)", "walk.wait_for_leader()", "walk.reconnect()", "sleep(0.4)", "walk.check_leader(0)"
)
RESTARTED = walk(*BEGINNING, "walk.submit(0, 1)", "sleep(0.4)", "walk.restart(1)", "sleep(0.4)", "walk.check_leader(1)")
BUSY = walk(
    *(*BEGINNING, "delays.hold_service(1, 1)", "walk.submit(0, 2)", "sleep(0.3)"),
    *("walk.submit(0, 1)", "sleep(0.3)", "walk.check_applied()"),
    snapshot=True,
)


def broken(name: str) -> Path:
    return SOLUTIONS / f"broken/{name}.py"


# --- mistakes ---

MISTAKES = {
    "former_leader_has_no_timer": ("2A", DEPOSED, "server N starts no election"),
    "wins_only_once": ("2A", DEPOSED, "server N wins no election"),
    "replicators_end_at_step_down": ("2A", DEPOSED, "server N leads, but sends no heartbeats"),
    "commits_nothing_after_a_restart": ("2C", RESTARTED, "server N leads, but gets no agreement"),
    "applier_waits_before_it_looks": ("2D", BUSY, "server N does not apply a committed entry"),
}


def first_failure(name: str) -> tuple[Target, Outcome]:
    part, scenario, _ = MISTAKES[name]
    target = Target(solutions(broken(name)), part)
    return target, next(outcome for seed in range(1, 20) if (outcome := execute(target, scenario, seed)).kind)


@pytest.mark.slow
@pytest.mark.parametrize("name", MISTAKES)
def test_only_a_duty_shows_the_mistake(name: str) -> None:
    target, failed = first_failure(name)
    assert failed.kind == ("duty", MISTAKES[name][2])
    if "check_leader" in failed.scenario.lines[-1]:  # each walk ends with `check_applied`
        assert execute(target, Scenario(failed.scenario.lines[:-1]), failed.seed).kind is None


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "cause", "word"),
    [
        ("former_leader_has_no_timer", "no candidate", "hasTimer"),
        ("wins_only_once", "winner does not lead", "hasWon"),
        ("replicators_end_at_step_down", "no heartbeats", "stopped"),
        ("commits_nothing_after_a_restart", "majority not committed", "recovering"),
        ("applier_waits_before_it_looks", "nothing applied", "wait"),
    ],
)
def test_explanation_of_a_neglected_duty_names_the_line(name: str, cause: str, word: str) -> None:
    target, failed = first_failure(name)
    explanation = explain(run_failing(target.settings_for(failed.scenario, failed.seed, window=Window())))
    assert kinds_of(explanation)[0] == cause
    assert any(word in fact and f"({name}.py:" in fact for fact in explanation.failure.facts)


def test_hunt_shrinks_a_neglected_duty_and_writes_a_test_for_it(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_SHRINK_RUNS", 15)
    raft = broken("replicators_end_at_step_down")
    target = Target(solutions(raft), "2A")
    hunt = Hunt(target, 1, Amount(scenarios=1))
    hunt.try_stored(Scenario((DEPOSED.lines[0], "cfg.walk.cut_off(5)", *DEPOSED.lines[1:])), 1)
    found = hunt.run_walks()
    assert found is not None
    assert len(found.outcome.lines) < len(found.first.lines)
    lab.solution(as_test(target, found.outcome), "test_scenario.py")
    assert found.outcome.message in lab.run_as_given("test_scenario.py", "--raft", raft).stdout.str()
    lab.run_as_given("test_scenario.py").assert_outcomes(passed=1)


SLOW_FORMER_LEADER = """
    def stepDown(self):
        has_led = self.role == LEADER
        super().stepDown()
        if has_led:
            self.patience = 12

    patience = 0

    def resetElectionTimer(self):
        super().resetElectionTimer()
        self.electionDue += self.patience
"""


def test_slow_duty_is_only_a_warning(tmp_path: Path) -> None:
    outcome = execute(
        Target(solutions(write_raft(tmp_path, changed(INHERITED, methods=SLOW_FORMER_LEADER))), "2A"),
        DEPOSED,
        1,
    )
    assert (outcome.kind, list(outcome.warnings)) == (None, ["slow duty"])
    assert "starts no election" in outcome.warnings["slow duty"]


# --- correct designs ---

NO_OP = """
    def becomeLeaderIfElected(self):
        super().becomeLeaderIfElected()
        if self.role == LEADER:
            self.setFrom(self.lastIndex() + 1, [LogEntry(self.currentTerm, None)])
            self.persist()
"""
STICKY_WITH_UNEQUAL_TIMERS = """
    heard = float("-inf")

    def resetElectionTimer(self):
        super().resetElectionTimer()
        self.electionDue += 0.3 * self.me

    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        self.heard = time.monotonic()

    def RequestVote(self, args, reply):
        if time.monotonic() > self.heard + 1.0:
            return super().RequestVote(args, reply)
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "design",
    ["leases", "prevote_by_flag", "prevote_by_method", NO_OP, STICKY_WITH_UNEQUAL_TIMERS + NO_OP],
    ids=["leases", "prevote by flag", "prevote by method", "no-op", "sticky, unequal timers, no-op"],
)
def test_correct_design_does_its_duties(lab: Lab, design: str) -> None:
    target = Target(
        solutions(
            SOLUTIONS / f"right/{design}.py"
            if design.isidentifier()
            else lab.solution(changed(INHERITED, methods=design))
        ),
        "2C",
    )
    outcomes = [execute(target, scenario, seed) for scenario in (DEPOSED, RESTARTED) for seed in range(2)]
    assert [(outcome.message, outcome.warnings) for outcome in outcomes] == [("", {})] * len(outcomes)


def test_entries_of_older_terms_need_not_be_applied_without_a_command() -> None:
    """Only the first leader has applied the entry. Its successor may commit it only with an entry of its own term."""

    def leaves_an_entry_behind(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            leader, *others = scenario.wait_for_leader()
            cfg.delays.hold_replies(others, [leader])
            scenario.start(leader, "apple")
            scenario.wait_until_received(others, "apple")
            cfg.delays.drop_requests([leader], others)  # no follower learns of the commit
            cfg.delays.release()
            scenario.wait_until("the leader has applied its entry", lambda: cfg.nCommitted(1)[0] == 1)
            scenario.wait_for_leader(others)
            scenario.heal()
            cfg.duties.check_applied()
            assert cfg.nCommitted(1)[0] == 1

    outcome = run_function(Target(solutions(), "2C"), leaves_an_entry_behind)
    assert (outcome.message, outcome.has_missed_a_state) == ("", False)


# --- services ---


@pytest.mark.release
@pytest.mark.filterwarnings("ignore:a thread still runs after Kill")
@pytest.mark.parametrize(
    ("name", "kind", "place"),
    [
        ("clerk_stays_after_a_timeout", "clerk misses the leader", "in PutAppend ("),
        ("waits_for_ever", "handler waits", "has waited at "),
    ],
)
def test_operation_that_stays_with_a_cut_off_leader_is_explained(name: str, kind: str, place: str) -> None:
    target = Target(solutions(service=SOLUTIONS / f"broken_services/{name}.py"), "3A")
    failed = next(outcome for outcome in outcomes_of(target, "leaves_a_leader_that_is_cut_off") if outcome.kind)
    settings = target.settings_for(failed.scenario, failed.seed, window=Window())
    explanation = explain(run_failing(settings, match="has not returned"))
    assert kinds_of(explanation)[0] == kind
    assert any(f"{place}{name}.py:" in text for text in (*explanation.failure.facts, *texts_of(explanation)))
