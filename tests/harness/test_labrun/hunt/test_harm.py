"""Tests that a hunt leads a mistake on to its harm, and that the report tells how it came about."""

import json
import re
import shlex

import pytest

from conftest import Lab
from labrun import HOME
from labrun.explain import explain
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target, execute, run_scenario
from labrun.hunt.harm import harmful_variant, on_topic_wrong_step
from labrun.hunt.plan import hunts_of
from labrun.hunt.search import Hunt
from labrun.installation.labs import lab_of_part
from labrun.labs.raft.requirements import REQUIREMENTS
from labrun.run.trial_settings import Window
from support.changes import changed
from support.raft_hunts import outcomes_of, walk
from support.solutions import solutions
from support.unsafe_rafts import CORRECT, UNSAFE

# As in the TLA+ specification, a follower acknowledges entries with a request of its own.
ACKNOWLEDGES_BY_REQUEST = {
    "self.take_entries(args, reply)\n": (
        "self.take_entries(args, reply)\n"
        "                if reply.Success:\n"
        "                    last = InstallSnapshotArgs(args.Term, self.me, args.PrevLogIndex + len(args.Entries))\n"
        "                    self.spawn(self.peers[args.LeaderId].Call, 'Raft.Stored', last, InstallSnapshotReply())\n"
    ),
    "self.acknowledge(peer, args.PrevLogIndex + len(args.Entries))": "pass",
    "    def applier(self):": (
        "    def Stored(self, args, reply):\n"
        "        with self.mu:\n"
        "            if self.role == LEADER and self.currentTerm == args.Term:\n"
        "                self.acknowledge(args.LeaderId, args.LastIncludedIndex)\n\n"
        "    def applier(self):"
    ),
}


def target_for(tmp_path, source, part):
    (tmp_path / "myraft.py").write_text(source)
    return Target(solutions(tmp_path / "myraft.py"), part)


@pytest.mark.slow
@pytest.mark.parametrize("name", UNSAFE)
def test_scenario_goes_on_to_the_harm_and_its_report_names_the_rule(tmp_path, name):
    unsafe = UNSAFE[name]
    target = target_for(tmp_path, unsafe.source, unsafe.part)
    written = target.plan.written[unsafe.scenario]
    hunt = Hunt(target, 1, Amount(scenarios=1))
    hunt.try_written(written, lambda: not hunt.found)
    outcome = hunt.found.first
    assert outcome.is_harm

    failure = explain(run_scenario(target.settings_for(outcome.scenario, outcome.seed, window=Window()))).failure
    assert failure.requirement in {REQUIREMENTS[mistake] for mistake in written.about}
    assert sum("leads term" in row for row in failure.history) >= 2


@pytest.mark.quick
def test_each_demand_of_safety_has_a_scenario_and_names_only_real_mistakes():
    plan = hunts_of(lab_of_part("2D"))["2D"]
    assert [name for name in REQUIREMENTS if not plan.scenarios_about(name)] == []
    files = [file for file in (HOME / "labrun/labs/raft").rglob("*.py") if file.name != "requirements.py"]
    source = "".join(file.read_text() for file in files)
    assert [name for name in REQUIREMENTS if f'"{name}"' not in source] == []


def test_figure_8_is_listed_under_its_own_rule_and_its_picture_opens_on_the_history(lab: Lab):
    lab.solution(UNSAFE["figure-8"].source, "myraft.py")
    selection = "-m2B", "--hunt=1x", "-x", "-k", "up-to-date or commits"
    result = lab.run_as_given(*selection, "--raft=myraft.py", "--seed=1", "--report=out")
    result.stdout.re_match_lines(
        [
            r"  2B  up-to-date logs +(\d passed, )?\d not reached$",
            r"  2B  commits +1 FAILED",
            r"-+ how it came about",
            r".* s [ .]* 1\* [ .]*server \d leads term 1",
            r".* applies 'apple'",
            r".* applies 'banana'",
            r"=+ lab: first failure, replaces_uncommitted_entries_of_a_majority",
            r"apply error: commit index=1 ",
            r"the rule that prevents this: a leader counts replicas only",
            r"-+ myraft.py:\d+ in commit_up_to",
            r'lab: .* Next: fix the mistake "commits an older entry"',
        ]
    )

    *_, trial = json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]
    header = json.loads((lab.pytester.path / "out" / trial["journal"]).read_text().partition("\n")[0])
    (failure,) = (finding for finding in trial["all_findings"] if finding["history"])
    times = [float(time) for row in failure["history"] for time in re.findall(r"^([\d.]+) s", row)]
    begin, end = header["cause_period"]
    assert begin <= times[0]
    assert end == pytest.approx(times[-1], abs=0.001)


def test_scenario_that_is_named_keeps_its_own_failure(lab: Lab):
    lab.solution(UNSAFE["figure-8"].source, "myraft.py")
    result = lab.run_as_given("-m2B", "-k", "refuses_a_candidate_with_a_shorter_log", "--raft=myraft.py", "--seed=1")
    result.assert_outcomes(failed=1)


def test_check_shows_the_harm_of_a_wrong_step_first_and_its_command_repeats_it(lab: Lab):
    lab.solution(UNSAFE["matches-its-own-last-index"].source, "myraft.py")
    result = lab.run_as_given("-m2B", "--check", "-x", "-n1", "--raft=myraft.py", "--seed=1")
    result.stdout.re_match_lines([r"-+ how it came about", r"=+ 1\. 2B, failure in a hunt", "apply error"])
    (command,) = (line for line in result.outlines if line.startswith("pytest "))
    lab.run_as_given(*shlex.split(command)[1:]).stdout.re_match_lines([r"=+ lab: first failure", "apply error"])


def test_wrong_step_is_shown_in_a_scenario_that_is_about_it(tmp_path):
    edits = {"            return False\n        self.follow(": "            self.follow(args.LeaderId)\n            return False\n        self.follow("}  # fmt: skip
    target = target_for(tmp_path, changed(CORRECT, edits), "2A")
    (case,) = target.cases_of(target.plan.written["elects_no_leader_without_a_majority"])
    runs = (execute(target, case, seed, depth="steps") for seed in range(1, 10))
    aside = next(run for run in runs if run.wrong_steps and not run.kind)

    better = on_topic_wrong_step(target, aside)
    assert (better.scenario.name, better.wrong_steps) == ("stays_leader_despite_an_old_heartbeat", aside.wrong_steps)
    assert on_topic_wrong_step(target, better) is None


def test_walk_gets_an_ending_that_does_harm(tmp_path):
    edits = {
        "            self.announce()\n": "            self.announce()\n            self.commit_up_to(self.last_index())\n"
    }
    target = target_for(tmp_path, changed(CORRECT, edits), "2B")
    drawn = walk("walk.elect(0)", "walk.submit(0, 1)", "sleep(0.3)", "walk.cut_off(0)", "walk.submit(0, 1)", "sleep(5)")
    outcome = execute(target, drawn, 1)
    assert (outcome.kind[0], outcome.is_harm) == ("paper", False)

    harm = harmful_variant(target, drawn, outcome)
    assert harm.message.startswith("apply error")
    assert execute(target, harm.scenario, harm.seed).message == harm.message


def test_scenario_that_cuts_what_the_design_needs_is_not_reached(tmp_path):
    target = target_for(tmp_path, changed(CORRECT, ACKNOWLEDGES_BY_REQUEST), "2B")
    (outcome,) = outcomes_of(target, "commits_again_after_stepping_down", seeds=1)
    assert (outcome.kind, outcome.has_missed_a_state) == (None, True)


def test_cut_excuses_no_leader_whose_followers_only_reply(tmp_path):
    edits = {"elif self.nextIndex[peer] == args.PrevLogIndex + 1:": "elif False:"}
    target = target_for(tmp_path, changed(CORRECT, edits), "2B")
    (outcome,) = outcomes_of(target, "backs_up_for_a_follower_that_is_behind", seeds=1)
    assert outcome.message.endswith("does not apply a committed entry")
