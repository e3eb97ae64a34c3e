"""Tests of --hunt, which finds scenarios that break a solution, shrinks them, and prints them as a lab test."""

import gc
import json
import shlex
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from conftest import QUICK_TEST, REPOSITORY, Lab
from labgrade.__main__ import main
from labrun.hunt import search, shrink
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Outcome, Target
from labrun.hunt.scenario import MAX_TRIES, Scenario, Tries
from labrun.hunt.search import Hunt, HuntFinding
from labrun.hunt.walks import tidy
from labrun.labs.raft.hunt.parts import PLANS
from support.changes import INHERITED, REFERENCE, changed, write_service
from support.fork_server import run_module
from support.paths import BROKEN, SOLUTIONS
from support.raft_hunts import ONLY_WALKS, walk, with_scenario
from support.solutions import solutions
from support.virtual_trials import run_or_raise


def target(part: str, file: Path = REPOSITORY / "raft/raft.py") -> Target:
    return Target(solutions(file, "kvraft" if part.startswith("3") else None), part)


def run_pytest(lab: Lab, *args: object, cwd: Path | None = None) -> pytest.RunResult:
    """Run pytest outside the lab's folder, without the path of a test."""
    done = run_module("pytest", *args, cwd=cwd or lab.pytester.path)
    return pytest.RunResult(done.returncode, done.stdout.splitlines(), done.stderr.splitlines(), 0.0)


def run_hunt(lab: Lab, *args: object) -> tuple[pytest.RunResult, dict[str, Any]]:
    """Run a hunt up to its first failure. Return the result and its last record."""
    result = run_pytest(lab, *args, "-x", "--report", "out")
    (*_, line) = (lab.pytester.path / "out/records.jsonl").read_text().splitlines()
    return result, json.loads(line)


# --- findings ---


@pytest.mark.quick
def test_hunt_finds_hidden_bug_and_writes_a_failing_test(lab: Lab) -> None:
    bug = BROKEN / "forgets_its_vote_in_a_crash.py"
    _, record = run_hunt(
        lab, "-m", "2C", "--hunt", "1x", "-k", "remembers_its_vote_after_a_restart", "--raft", bug, "--seed", 2
    )
    assert (record["outcome"], record["cause"]) == ("failed", "paper")
    empty = lab.pytester.mkdir("empty")
    (empty / "test_scenario.py").write_text(record["story"])
    again = run_pytest(lab, "test_scenario.py", "--raft", bug, "--report", "out", cwd=empty)
    pasted = json.loads((empty / "out/records.jsonl").read_text())
    assert again.ret == pytest.ExitCode.TESTS_FAILED
    assert (pasted["cause"], pasted["message"]) == ("paper", record["message"])


@pytest.mark.release
def test_found_walk_is_shown_and_tried_first_next_time(lab: Lab) -> None:
    raft = lab.solution((BROKEN / "half_the_votes_are_enough.py").read_text(), "my.py")
    lab.solution(ONLY_WALKS, "only_walks.py")
    command = ("-m", "2A", "--raft", "my.py", "-p", "only_walks", "--hunt")
    result, record = run_hunt(lab, *command, "500x", "--seed", "1")
    result.assert_outcomes(failed=1)
    result.stdout.re_match_lines(
        [
            r"Hunt \(2A\): leader election \.\.\.",
            r"  found a failure: ",
            r"in walk \d+, after \d+\.\d s of CPU time; shrunk from \d+ lines to \d+ in \d+ runs",
            r".*save this as test_scenario.py, and run: pytest test_scenario.py --raft my.py",
            r'@getattr\(pytest.mark, "2A"\)',
            r"@pytest.mark.hunt\(seed=\d+\)",
            r"def TestHunt2A\(make_config\):",
            r"    with make_config\(\d\) as cfg:",
            r".*the test so far",
            r".*repeat with",
            r"pytest lab-scenarios.walk_2A_\w+\.py --raft my.py -p only_walks$",
        ],
        consecutive=False,
    )
    assert record["story"].count("cfg.") <= 12

    raft.write_text(raft.read_text() + "\n")
    run_pytest(lab, *command, "500x").stdout.fnmatch_lines(["in the walk that failed in an earlier hunt*"])

    raft.write_text(REFERENCE)
    for options in (("--schedule", "pct"), ("--race",)):
        run_pytest(lab, *command, "3x", *options).stdout.no_fnmatch_line("*the last hunt*")
    mended = run_pytest(lab, *command, "3x")
    mended.assert_outcomes(passed=1)
    mended.stdout.fnmatch_lines(["*the walk that the last hunt reported passes now"])


@pytest.mark.release
def test_walk_of_lab_3_is_not_tried_with_another_raft(lab: Lab) -> None:
    write_service(lab.pytester.mkdir("kv"), "kvraft", {"self.rf.Start(op)": "[][0]"})
    for name in ("first.py", "second.py"):
        lab.solution(changed(INHERITED, methods="    pass\n"), name)

    def fails_as_before(raft: str) -> bool:
        result = run_pytest(lab, "-m3A", "-kTestHunt", "--hunt=20x", "--service=kv", f"--raft={raft}")
        result.assert_outcomes(failed=1)
        return "in the walk that failed in an earlier hunt" in result.stdout.str()

    assert [fails_as_before(raft) for raft in ("first.py", "second.py", "first.py")] == [False, False, True]


@pytest.mark.slow
@pytest.mark.parametrize("method", ["GetState", "startElection"], ids=["in the scenario", "in a thread"])
def test_hunt_shows_where_the_solution_raised(lab: Lab, method: str) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods=f"    def {method}(self):\n        self.look_up()\n    def look_up(self):\n        [][0]\n",
        )
    )
    result, record = run_hunt(lab, "-m", "2A", "--hunt", "5x", "--raft", "raft.py", "--seed", 1)
    assert record["message"].endswith("IndexError: list index out of range")
    result.stdout.re_match_lines([r"  in look_up, .*raft\.py:12$", rf"  in {method}, .*raft\.py:10$"], consecutive=True)


@pytest.mark.release
def test_each_xdist_worker_hunts_with_its_own_seed(lab: Lab) -> None:
    result = run_pytest(lab, "-m", "2A", "--hunt", "2x", "-k", "TestHunt", "--seed", "5", "-n", "2", "--report", "out")
    result.assert_outcomes(passed=2)
    lines = map(json.loads, (lab.pytester.path / "out/records.jsonl").read_text().splitlines())
    assert sorted((line["test"], line["trial"], line["seed"]) for line in lines) == [
        ("TestHunt2A", 0, 5),
        ("TestHunt2A", 1, 6),
    ]


@pytest.mark.release
def test_worker_that_finds_nothing_keeps_the_walk_that_another_one_found(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)  # of this test
    fails_in_first_worker = "assert os.environ.get('PYTEST_XDIST_WORKER') != 'gw0'"
    lab.solution(
        changed(
            INHERITED,
            methods=f"    def GetState(self):\n        {fails_in_first_worker}\n        return super().GetState()\n",
        )
    )
    command = ["-m", "2A", "-k", "TestHunt", "--raft", "raft.py", "--hunt"]
    run_pytest(lab, *command, "4x", "-n", "2").assert_outcomes(passed=1, failed=1)
    run_pytest(lab, *command, "1x").stdout.fnmatch_lines(["*the walk that the last hunt reported passes now"])


def test_hunt_finds_a_race_and_writes_a_failing_test(lab: Lab) -> None:
    lab.solution(
        changed(INHERITED, methods="    def GetState(self):\n        return self.currentTerm, self.role == LEADER\n")
    )
    _, record = run_hunt(lab, "-m", "2A", "--hunt", "100x", "--race", "--raft", "raft.py", "--seed", 1)
    assert record["cause"] == "race"
    assert ", race=0.02)" in record["story"]
    empty = lab.pytester.mkdir("empty")
    (empty / "test_scenario.py").write_text(record["story"])
    again = run_pytest(lab, "empty/test_scenario.py", "--raft", "raft.py")
    again.assert_outcomes(failed=1)
    assert record["message"] in again.stdout.str()


def test_hunt_passes_with_a_warning_and_prints_a_command_for_it(lab: Lab) -> None:
    lab.solution(
        changed(
            INHERITED,
            methods="    def RequestVote(self, args, reply):\n        super().RequestVote(args, reply)\n        reply.Term = 0\n",
        )
    )
    result, record = run_hunt(
        lab, "-m", "2A", "-k", "adopts_a_newer_term_from_a_reply", "--raft", "raft.py", "--seed", 1
    )
    result.assert_outcomes(passed=1)
    (warning,) = record["warnings"]
    assert warning.startswith("no term in replies: ")
    run_pytest(lab, *shlex.split(record["repeat"])[1:]).stdout.fnmatch_lines([f"  warning: {warning}"])


def test_hunt_reports_a_solution_that_cannot_be_loaded(lab: Lab) -> None:
    lab.solution("import nothing_like_this\n")
    result, record = run_hunt(lab, "-m", "2A", "--hunt", "--raft", "raft.py")
    assert record["cause"] == "import"
    result.stdout.fnmatch_lines(["*No module named 'nothing_like_this'*"])


def test_hunt_for_a_lab_test_explains_the_correct_usage(lab: Lab) -> None:
    result = lab.run("--hunt", "1x", "-k", "TestBackup2B")
    result.stdout.fnmatch_lines(["-k 'TestBackup2B' selects no scenario of the hunt. To see their names, *"])


def test_hunt_marker_rejects_invalid_arguments_and_options(lab: Lab) -> None:
    scenario = "import pytest\n\n@pytest.mark.hunt(seed={})\ndef TestHunt2A(make_config):\n    make_config(3)\n"
    for seed, option, message in (
        ("7", "--isolate", "a test with @pytest.mark.hunt repeats a failure in virtual time: remove --isolate"),
        ("'7'", "--sim", "@pytest.mark.hunt takes seed=7, and optionally race=0.02 and schedule=*"),
    ):
        lab.run_quick(option, source=scenario.format(seed)).stdout.fnmatch_lines([f"*{message}"])


# --- grading ---


def test_hunt_in_grading_costs_points_only_if_policy_says_so(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    right = (SOLUTIONS / "styles/ticker.py").read_text()
    votes_twice = changed(
        right, {"self.votedFor, reply.VoteGranted = args.CandidateId, True": "reply.VoteGranted = True"}
    )
    assert votes_twice != right
    (tmp_path / "votes_twice.py").write_text(votes_twice)
    # The lab's tests would find the second vote with some seeds.
    (tmp_path / "test_quick.py").write_text(QUICK_TEST)
    monkeypatch.setattr("labgrade.commands.settings.collect", lambda grading: {"TestOther2A": "2A"})
    policy, out = tmp_path / "policy.toml", tmp_path / "out"
    grading = ["--policy", str(policy), "--sim", "--trials", "1", "--seed", "1", "--sandbox", "none"]
    grading += ["--with", str(tmp_path / "test_quick.py")]
    for cost, score in ((0.1, 9.0), (0.0, 10.0)):
        policy.write_text(f"[tool.labgrade]\nhunt = 150\nhunt_cost = {cost}\n")
        assert main(["grade", str(tmp_path / "votes_twice.py"), "--out", str(out), *grading]) == 0
        (grade,) = json.loads((out / "grades.json").read_text())["submissions"]
        (found,) = grade["hunted"]
        assert (grade["score"], found["part"], found["cause"], found["cost"]) == (score, "2A", "paper", 10 * cost)
        assert [line for line in grade["look"] if line.startswith("2A: a scenario fails: servers ")]
    assert "def TestHunt2A(make_config):" in found["story"]
    assert found["story"].splitlines()[-1] in (out / "votes_twice/feedback.txt").read_text()
    capfd.readouterr()
    assert main(["repeat", str(out), "votes_twice"]) == 0
    assert "lab: first failure, TestHunt2A" in capfd.readouterr().out


# --- repeatability ---


def test_same_seed_gives_same_walks_and_result(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_SHRINK_RUNS", 20)
    bug = BROKEN / "half_the_votes_are_enough.py"
    first, second = (Hunt(target("2A", bug), 3, Amount(scenarios=500)) for _ in range(2))
    found, again = first.run_walks(), second.run_walks()
    assert found is not None
    assert again is not None
    assert found.outcome == again.outcome
    assert (first.walks, found.shrinking.runs) == (second.walks, again.shrinking.runs)


def test_earlier_scenario_does_not_change_the_next_walks() -> None:
    """Otherwise the printed command would not repeat a failure."""
    fresh, continued = (Hunt(target("2A"), 1, Amount(scenarios=3)) for _ in range(2))
    continued.try_stored(walk("walk.elect(1)"), seed=0)
    for _ in range(3):
        fresh.try_walk()
        continued.try_walk()
        assert fresh.last == continued.last

    alone = Hunt(target("2A"), fresh.target.seed_for(fresh.last), Amount(scenarios=1))
    alone.try_walk()
    assert alone.last == fresh.last


def test_scenario_that_misses_its_situation_gets_further_seeds() -> None:
    def waits_in_vain(make_config):
        """Pigs fly."""
        with make_config(3) as cfg, cfg.scenario as scenario:
            scenario.wait_until("pigs fly", lambda: False, 0.1)

    hunt = Hunt(with_scenario(target("2A"), waits_in_vain), 7, Amount(scenarios=0))
    assert hunt.run() is None
    assert (hunt.written, hunt.last.seed) == ({"pigs fly": Tries(MAX_TRIES, is_reached=False)}, 6 + MAX_TRIES)


def test_scenario_frees_its_rules_and_its_world() -> None:
    result = run_or_raise(target("2A").settings_for(walk("walk.elect(0)", "walk.cut_off(0)", "sleep(0.2)"), 1))
    assert result.rules is not None
    monitor = weakref.ref(result.rules.monitor)
    del result
    gc.collect()
    assert monitor() is None


# --- shrinking ---

LONG_WALK = walk(*(f"walk.cut_off({server})" for server in range(30)))


def test_each_candidate_of_shrinking_is_smaller() -> None:
    lines = walk("walk.elect(0)", "sleep(3)", "walk.submit(0, 8)", "walk.crash(1)", servers=5).lines
    tried = set(shrink.smaller(lines, PLANS["2C"].walks))
    assert {
        walk("walk.elect(0)", "sleep(3)", "walk.submit(0, 8)", servers=5).lines,
        walk("walk.elect(0)", "sleep(0.2)", "walk.submit(0, 8)", "walk.crash(1)", servers=5).lines,
        walk("walk.elect(0)", "sleep(3)", "walk.submit(0, 1)", "walk.crash(1)", servers=5).lines,
        ("make_config(3)", *lines[1:]),
    } <= tried
    assert lines not in tried
    assert all(len(other) <= len(lines) and other[0].startswith("make_config(") for other in tried)


def test_neighbouring_pauses_are_joined() -> None:
    pauses = walk("sleep(0.1)", "sleep(0.2)", "walk.elect(0)", "sleep(0)")
    assert tidy(pauses.lines) == walk("sleep(0.3)", "walk.elect(0)").lines


def shrunk(monkeypatch: pytest.MonkeyPatch, amount: Amount, run: Callable[..., Outcome], **first: Any) -> HuntFinding:
    """Shrink LONG_WALK as the second walk of a hunt, with `run` in place of each run."""
    monkeypatch.setattr(shrink, "execute", lambda target, scenario, seed, **options: run(scenario, seed, **options))
    found = HuntFinding(Outcome(LONG_WALK, 1, kind=("lab", "failed"), **first), number=2, cpu=0)
    Hunt(target("2A"), 1, amount).shrink(found)
    return found


def test_shrinking_keeps_the_lines_that_the_same_failure_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    needed = walk("walk.cut_off(3)", "walk.cut_off(17)")

    def run(scenario: Scenario, seed: int, **options: bool) -> Outcome:
        return Outcome(scenario, seed, kind=("lab", "failed" if {*needed.lines} <= {*scenario.lines} else "another"))

    found = shrunk(monkeypatch, Amount(scenarios=2), run)
    assert (found.outcome.scenario, found.shrinking.is_cut_short) == (needed, False)


def test_shrunk_hang_must_fail_in_a_patient_run(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each walk seems to hang, but only those with at least ten lines do."""

    def run(scenario: Scenario, seed: int, *, is_patient: bool = True) -> Outcome:
        fails = not is_patient or len(scenario.lines) >= 10
        return Outcome(scenario, seed, kind=("lab", "failed") if fails else None, is_hang=fails)

    assert len(shrunk(monkeypatch, Amount(scenarios=2), run, is_hang=True).outcome.scenario.lines) >= 10


@pytest.mark.parametrize(
    ("amount", "elapsed", "runs"),
    [(Amount(scenarios=100), 1000, 50), (Amount(seconds=600), 0, 3), (Amount(seconds=60), 1000, 0)],
    ids=["work", "time of the runs", "time of the hunt"],
)
def test_clock_ends_shrinking_only_in_a_hunt_for_a_time(
    monkeypatch: pytest.MonkeyPatch, amount: Amount, elapsed: float, runs: int
) -> None:
    """Each run passes, and takes a third of the allowed time and a fiftieth of the allowed work."""

    def run(scenario: Scenario, seed: int, **options: bool) -> Outcome:
        return Outcome(scenario, seed, seconds=search.MAX_SHRINK_TIME / 3, work=search.MAX_SHRINK_WORK // 50)

    monkeypatch.setattr(Hunt, "seconds", elapsed)
    shrinking = shrunk(monkeypatch, amount, run).shrinking
    assert (shrinking.runs, shrinking.is_cut_short) == (runs, True)


# --- the hunt's time ---


@pytest.mark.release
def test_failure_after_the_hunts_time_is_explained_by_its_command(lab: Lab) -> None:
    lab.solution(
        "from labrun.hunt.search import Hunt\nHunt.seconds = property(lambda hunt: 1000 * bool(hunt.found))", "late.py"
    )
    result, record = run_hunt(lab, "-m2A", "--hunt=60", "--raft", BROKEN / "forgets_vote.py", "--seed=1", "-p", "late")
    assert "the hunt had no time left to explain this failure" in result.stdout.str()
    assert "| " not in result.stdout.str()  # an excerpt
    explained = run_pytest(lab, *shlex.split(record["repeat"])[1:])
    assert record["message"] in explained.stdout.str()
    assert "| " in explained.stdout.str()


@pytest.mark.parametrize(("run_time", "has_time"), [(1.0, True), (10.0, False)])
def test_explanation_begins_only_if_it_can_end_in_time(
    monkeypatch: pytest.MonkeyPatch, run_time: float, has_time: bool
) -> None:
    monkeypatch.setattr(Hunt, "seconds", 30)
    hunt = Hunt(target("2A"), 1, Amount(seconds=30))
    assert hunt.has_time_to_explain(Outcome(walk(), 1, seconds=run_time)) == has_time
