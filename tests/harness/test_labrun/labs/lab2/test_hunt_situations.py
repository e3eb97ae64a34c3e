"""Tests that a hunt follows the solution's timers and names, and that it reaches and reports its situations."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from conftest import Lab
from labrun.command_line.options import Amount
from labrun.hunt import search
from labrun.hunt.execute import Target, execute
from labrun.hunt.plan import Outcome, Pattern
from labrun.hunt.rounds import MAX_FIRST_TRIES, Rounds, Tries
from labrun.hunt.search import Hunt
from labrun.hunt.steps import FOLLOWER, LEADER, Scenario, Step
from labrun.labs.lab2.hunt.boundaries import pattern_for
from labrun.labs.lab2.hunt.parts import PLANS
from labrun.labs.lab2.hunt.phrases import requests, stored
from labrun.labs.lab2.hunt.profile import LONE_TERMS, OVERTAKING, PIPELINING
from labrun.labs.lab2.hunt.situations import Boundary
from support.changes import INHERITED, REFERENCE, changed, write_raft
from support.fork_server import run_module
from support.paths import SOLUTIONS
from support.solutions import solutions
from tools.correct_rafts.generator import VARIATIONS, named
from tools.correct_rafts.variation import MAIN_FILE, files_of

SLOW_ELECTIONS = {"ELECTION_TIMEOUT = (0.4, 0.8)": "ELECTION_TIMEOUT = (1.0, 2.0)"}
FAST_HEARTBEATS = {"HEARTBEAT = 0.12": "HEARTBEAT = 0.05"}
OTHER_NAMES = {"RequestVote": "Elect", "AppendEntries": "Push", "InstallSnapshot": "Transfer"}
NEVER_GIVES_UP = {"MAX_WAIT = 0.3": "MAX_WAIT = 100"}  # in the variation one-call
ALL_PATTERNS = [*PLANS["2D"].patterns, *PLANS["2D"].boundaries, *PLANS["2D"].ungraded]
BEGINNING = (Step("await_leader"), Step("assign_roles"))


def target_with(folder: Path, changes: dict[str, str], part: str = "2D", *, source: str = REFERENCE) -> Target:
    return Target(solutions(write_raft(folder, changed(source, changes))), part)


def redesigned(folder: Path, design: str, changes: dict[str, str] | None = None) -> Target:
    """Return a sample Raft, or the plain Raft with a variation and some replacements in its source."""
    if design not in VARIATIONS:
        return Target(solutions(SOLUTIONS / f"{design}.py"), "2D")
    source = files_of(named([design]))[MAIN_FILE]
    return target_with(folder, changes or {}, source=source)


def runs_of(target: Target, pattern: Pattern, count: int) -> Iterator[Outcome]:
    return (execute(target, target.plan.from_pattern(Random(k), pattern), k) for k in range(count))


def assert_reached_without_an_alarm(target: Target, pattern: Pattern) -> None:
    for outcome in runs_of(target, pattern, 12):
        assert (outcome.message, outcome.warnings) == ("", {}), pattern.situation
        if pattern.has_reached(outcome):
            return
    pytest.fail(f"never reached: {pattern.situation}")


# --- timers and names ---


@pytest.mark.parametrize(
    ("changes", "beat", "timeout"), [({}, 0.12, 0.8), (SLOW_ELECTIONS, 0.12, 2.0), (FAST_HEARTBEATS, 0.05, 0.8)]
)
def test_pauses_scale_with_the_timers(tmp_path: Path, changes: dict[str, str], beat: float, timeout: float) -> None:
    scenario = Scenario("2A", 3, (Step("wait", beats=2), Step("wait", timeouts=2), Step("wait", pause=7)))
    lines = execute(target_with(tmp_path, changes, "2A"), scenario, 1).lines
    pauses = [float(line.removeprefix("cfg.sleep(").removesuffix(")")) for line in lines[:3]]
    assert pauses == [2 * beat, pytest.approx(2 * timeout, rel=0.2), 0.007]


def test_messages_are_held_by_the_names_of_the_solution(tmp_path: Path) -> None:
    holds = [requests(LEADER, FOLLOWER, method) for method in OTHER_NAMES]
    lines = execute(target_with(tmp_path, OTHER_NAMES), Scenario("2D", 3, (*BEGINNING, *holds)), 1).lines
    assert [line.split('"')[1] for line in lines if "hold_requests" in line] == list(OTHER_NAMES.values())


def test_step_waits_for_a_slow_election(tmp_path: Path) -> None:
    outcome = execute(
        target_with(tmp_path, SLOW_ELECTIONS, "2B"), Scenario("2B", 3, (*BEGINNING, Step("start_commands"))), 1
    )
    assert outcome.lines[0].endswith("# wait until there is a leader\n    cfg.sleep(0.02)")
    assert sum(step.pause for step in outcome.timed_steps) > 1000
    assert not outcome.has_missed_a_state


@pytest.mark.parametrize("is_held", [False, True])
def test_step_knows_whether_a_follower_got_an_entry(tmp_path: Path, is_held: bool) -> None:
    holds = [requests(LEADER, FOLLOWER), requests(FOLLOWER)] if is_held else []
    scenario = Scenario("2B", 3, (*BEGINNING, *holds, Step("start_commands"), stored(FOLLOWER)))
    outcome = execute(target_with(tmp_path, {}, "2B"), scenario, 1)
    assert (outcome.message, outcome.has_missed_a_state) == ("", is_held)


def test_long_scenario_of_a_slow_raft_ends_within_the_time_limit(tmp_path: Path) -> None:
    scenario = Scenario("2A", 3, (Step("wait", timeouts=10),) * 10)
    assert execute(target_with(tmp_path, SLOW_ELECTIONS, "2A"), scenario, 1).message == ""


def test_stored_scenario_keeps_its_pauses(tmp_path: Path) -> None:
    stored_steps = [["wait", 0, 1, 1000], ["hold_requests", 0, 1, 300, 1, 2, "AppendEntries"]]
    scenario = Scenario("2A", 3, tuple(itertools.starmap(Step, stored_steps)))
    lines = execute(target_with(tmp_path, SLOW_ELECTIONS, "2A"), scenario, 1).lines
    assert lines[:3] == ["cfg.sleep(1)", 'cfg.delays.hold_requests([0], [1], "AppendEntries")', "cfg.sleep(0.3)"]


# --- situations ---


@pytest.mark.slow
@pytest.mark.parametrize("changes", [SLOW_ELECTIONS, FAST_HEARTBEATS | OTHER_NAMES], ids=["slow", "fast, renamed"])
def test_each_pattern_reaches_its_situation_without_an_alarm(tmp_path: Path, changes: dict[str, str]) -> None:
    target = target_with(tmp_path, changes)
    for pattern in ALL_PATTERNS:
        assert_reached_without_an_alarm(target, pattern)


def test_pattern_that_misses_its_situation_is_repeated_at_once() -> None:
    patterns = [Pattern(lambda rng, ms=ms: [Step("wait", pause=ms)], (3,), text=str(ms)) for ms in (1, 2)]
    rounds = Rounds(Random(1), PLANS["2A"], patterns, plain_rounds=1)
    for _ in range(1 + MAX_FIRST_TRIES):
        scenario = rounds.draw()
        is_missed = scenario.steps[-1].pause == 2
        rounds.note(Outcome(scenario, 0, False, situations=[Boundary("applier", 0)], has_missed_a_state=is_missed))
    assert rounds.tries == {"1": Tries(1, is_reached=True), "2": Tries(MAX_FIRST_TRIES, is_reached=False)}


def test_first_round_begins_with_the_patterns_that_are_new_in_its_part() -> None:
    patterns = [Pattern(lambda rng, ms=ms: [Step("wait", pause=ms)], (3,), is_late=ms >= 5) for ms in range(10)]
    rounds = Rounds(Random(1), PLANS["2A"], patterns, plain_rounds=1)
    assert {rounds.draw().steps[-1].pause for _ in range(5)} == set(range(5))
    is_late = {pattern.steps.__name__: pattern.is_late for pattern in PLANS["2D"].patterns}
    assert (is_late["late_votes"], is_late["older_snapshot"]) == (True, False)


@pytest.mark.release
def test_hunt_names_the_situations_that_it_never_reached(lab: Lab) -> None:
    """This Raft ignores Snapshot, which only the lab's tests notice."""
    lab.solution(changed(INHERITED, methods="    def Snapshot(self, index, snapshot):\n        pass\n"))
    done = run_module("pytest", "-m", "2D", "--hunt", "12x", "--raft", "raft.py", "--seed", 1, cwd=lab.pytester.path)
    pytest.LineMatcher(done.stdout.splitlines()).re_match_lines(
        [
            r"  the scenarios are timed for your heartbeats every 120 ms and election timeouts of up to about 0\.\d s",
            r"  the hunt aims at \d+ tricky situations, and has tested \d+; hunt longer to try \d+ more",
            r"  never reached in \d scenarios?: .*snapshot",
            r".* 1 passed",
        ]
    )


# --- other designs ---


@pytest.mark.parametrize(
    ("design", "changes", "lacks"),
    [
        ("entries-with-heartbeats", {}, set()),
        ("one-call", {}, {PIPELINING}),
        ("one-call", NEVER_GIVES_UP, {PIPELINING, OVERTAKING}),
        ("right/prevote_by_method", {}, {LONE_TERMS}),
    ],
)
def test_probe_shows_the_traits(tmp_path: Path, design: str, changes: dict[str, str], lacks: set[str]) -> None:
    assert redesigned(tmp_path, design, changes).profile.lacks == lacks


@pytest.mark.release
def test_situation_that_the_design_rules_out_is_not_missed(lab: Lab) -> None:
    raft = SOLUTIONS / "right/prevote_by_flag.py"
    done = run_module("pytest", "-m", "2A", "--hunt", "1x", "--raft", raft, "--seed", 1, cwd=lab.pytester.path)
    pytest.LineMatcher(done.stdout.splitlines()).re_match_lines(
        [r"  the hunt aims at 16 tricky situations, and has tested \d+", r"  this design rules out 2 other situations"]
    )


@pytest.mark.release
@pytest.mark.parametrize(
    ("design", "changes"),
    [("snapshot-after-refusal", {}), ("one-call", NEVER_GIVES_UP), ("styles/events", {}), ("styles/pool", {})],
)
def test_snapshots_reach_a_follower_in_any_design(tmp_path: Path, design: str, changes: dict[str, str]) -> None:
    situations = re.compile(r"^a snapshot (reaches|arrives)|gets (a|an old|the) snapshot")
    target = redesigned(tmp_path, design, changes)
    patterns = {p.situation: p for p in target.possible(ALL_PATTERNS) if situations.search(p.situation)}
    assert len(patterns) >= 18
    for pattern in patterns.values():
        assert_reached_without_an_alarm(target, pattern)


def test_mistake_shows_if_the_leader_sends_snapshots_only_after_a_refusal(tmp_path: Path) -> None:
    keeps_old_term = {
        "self.reset_log(index, term,": "self.reset_log(index, self.log[0].Term if self.log[1:] else term,"
    }
    target = redesigned(tmp_path, "snapshot-after-refusal", keeps_old_term)
    assert any(outcome.kind for outcome in runs_of(target, pattern_for(Boundary("log end", 0)), 10))


def test_losses_that_a_wait_has_needed_are_kept_when_pauses_replace_it(tmp_path: Path) -> None:
    target = redesigned(tmp_path, "one-call", NEVER_GIVES_UP)
    steps = (
        *BEGINNING,
        requests(LEADER, FOLLOWER),
        Step("start_commands", pause=10),
        Step("stop_holding"),
        stored(FOLLOWER),
    )
    waited = execute(target, Scenario("2D", 3, steps), 1)
    paused = execute(target, Scenario("2D", 3, waited.timed_steps), 1)
    assert not waited.has_missed_a_state
    for outcome in (waited, paused):  # the two runs may elect different leaders
        (leader,) = re.findall(r"cfg.rafts\[(\d)\].Start", "\n".join(outcome.lines))
        assert [line for line in outcome.lines if "lose" in line] == [f'cfg.delays.lose([{leader}], "AppendEntries")']


# --- mistakes at the boundaries of snapshots ---

PUT = "self.applyCh.put(ApplyMsg(SnapshotValid=True, Snapshot=args.Data, SnapshotIndex=index))"
MISTAKES = [
    (Boundary("log end", -1), "if index > self.lastIndex() or", "if index > self.lastIndex() + 1 or"),
    (Boundary("log end", 1, conflicts=True), " or self.term(index) != term:", ":"),
    (Boundary("PrevLogIndex", -1), "self.lastIncludedIndex - prev :]", "self.lastIncludedIndex - prev - 1 :]"),
    (Boundary("PrevLogIndex", 1, conflicts=True), "reply.XIndex - 1 > self.lastIncludedIndex", "reply.XIndex > 1"),
    (
        Boundary("nextIndex", 0, is_installed=True),
        "[peer] <= self.lastIncludedIndex",
        "[peer] < self.lastIncludedIndex",
    ),
    (Boundary("applier", 1), "if index <= self.commitIndex:", "if index < self.lastIncludedIndex:"),
    (
        Boundary("lagging applier", 0, is_busy=True),
        "self.snapshotToApply = ApplyMsg(",
        f"self.lastApplied = index; {PUT}; ApplyMsg(",
    ),
]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("boundary", "right", "wrong"), MISTAKES, ids=[f"{b.position} {b.offset}" for b, *_ in MISTAKES]
)
def test_boundary_shows_a_mistake(tmp_path: Path, boundary: Boundary, right: str, wrong: str) -> None:
    assert any(outcome.kind for outcome in runs_of(target_with(tmp_path, {right: wrong}), pattern_for(boundary), 20))


def test_forgotten_term_is_shown_by_two_votes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_SHRINK_RUNS", 0)
    right = "self.currentTerm = term\n            self.votedFor = None\n            self.persist()"
    wrong = "self.votedFor = None\n            self.persist()\n            self.currentTerm = term"
    hunt = Hunt(target_with(tmp_path, {right: wrong}, "2C"), 1, Amount(scenarios=0))
    (pattern,) = (pattern for pattern in PLANS["2C"].patterns if pattern.steps.__name__ == "forgotten_term")
    forgets = next(run for run in runs_of(hunt.target, pattern, 30) if run.kind == ("paper", "older term"))
    hunt.try_scenario(forgets.scenario, forgets.seed, number=1)
    found = hunt.run()
    assert found is not None
    assert (found.outcome.kind, found.origin) == (("paper", "two votes"), forgets.message)


# --- shrinking ---


@pytest.mark.parametrize(("amount", "end"), [(Amount(seconds=60), 65), (Amount(scenarios=100), 59 + 50)])
def test_shrinking_ends_by_the_clock_only_in_a_hunt_for_a_time(
    monkeypatch: pytest.MonkeyPatch, amount: Amount, end: int
) -> None:
    """Each run takes a second and a fiftieth of the allowed work. Only the scenario that ends after 59 s fails."""
    runs = []

    def run(target: Target, scenario: Scenario, seed: int, **options: object) -> Outcome:
        runs.append(scenario)
        long = Scenario("2A", 3, tuple(Step("disconnect", target) for target in range(30)))
        return Outcome(
            long, seed, False, kind=("lab", "failed") if len(runs) == 59 else None, work=search.MAX_SHRINK_WORK // 50
        )

    monkeypatch.setattr(search, "execute", run)
    monkeypatch.setattr(Hunt, "seconds", property(lambda hunt: len(runs)))
    found = Hunt(Target(solutions(SOLUTIONS / "plain/unchanged.py"), "2A"), 1, amount).run()
    assert found is not None
    assert (len(runs), found.is_out_of_time) == (end, amount.seconds is not None)


@pytest.mark.parametrize(("amount", "runs"), [(Amount(seconds=600), 3), (Amount(scenarios=100), 50)])
def test_costly_events_end_shrinking_early_only_in_a_hunt_for_a_time(
    monkeypatch: pytest.MonkeyPatch, amount: Amount, runs: int
) -> None:
    failures = [("lab", "failed")]

    def run(target: Target, scenario: Scenario, seed: int, **options: object) -> Outcome:
        long = Scenario("2A", 3, tuple(Step("disconnect", target) for target in range(30)))
        kind = failures.pop() if failures else None
        return Outcome(long, seed, False, kind=kind, seconds=10, work=search.MAX_SHRINK_WORK // 50)

    monkeypatch.setattr(search, "execute", run)
    found = Hunt(Target(solutions(SOLUTIONS / "plain/unchanged.py"), "2A"), 1, amount).run()
    assert (found.runs, found.is_cut_short) == (runs, True)


@pytest.mark.release
def test_printed_waits_repeat_the_failure_exactly(lab: Lab) -> None:
    target = target_with(lab.pytester.path, {"if index > self.lastIndex() or": "if index > self.lastIndex() + 1 or"})
    failed = next(run for run in runs_of(target, pattern_for(Boundary("log end", -1)), 20) if run.kind)
    assert any("# wait until" in line for line in failed.lines)
    (lab.pytester.path / "test_scenario.py").write_text(
        target.plan.as_test(failed.scenario, failed.lines, f"seed={failed.seed}")
    )
    done = run_module("pytest", "test_scenario.py", "--raft", "myraft.py", cwd=lab.pytester.path)
    trial = target.new_run(failed.scenario, failed.seed, target.profile)
    with pytest.raises(Exception, match=r"at \d+\.\d+ s") as raised:
        trial.run()
    assert str(raised.value) in done.stdout
