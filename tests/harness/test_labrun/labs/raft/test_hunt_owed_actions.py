"""Tests of the written scenarios in which a server owes an action, is away for long, or has a slow service."""

import pytest

from labrun.hunt.execute import execute
from labrun.hunt.scenario import Scenario
from support.paths import SOLUTIONS
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding, lab2

PLANTED = {planted.name: planted for planted in lab2.PLANTED}
ONE_RETRYING_SENDER = Variation(
    "one-retrying-sender",
    methods="""
        def insist(self, peer, args):
            while not self.peers[peer].Call("Raft.AppendEntries", args, AppendEntriesReply()):
                if self.killed() or self.GetState() != (args.Term, True):
                    return
    """,
    last={
        "become_leader": """
            for peer in self.others:
                self.spawn(self.insist, peer, AppendEntriesArgs(self.currentTerm, self.me))
        """
    },
    edits={"HEARTBEAT = 0.1": "HEARTBEAT = 0.04"},
)


@pytest.mark.parametrize(
    ("mistake", "scenario", "words"),
    [
        ("deposed-leader-has-no-timer", "times_out_after_stepping_down", "starts no election"),
        ("deposed-leader-has-no-timer", "refuses_a_longer_but_older_log", "starts no election"),  # after a wait in vain
        ("heartbeat-commits-nothing", "applies_without_a_further_command", "leads, but gets no agreement"),
        ("retries-pile-up", "sends_few_snapshots_in_an_outage", "too many idle RPCs"),
        ("election-at-restart", "waits_for_its_timeout_after_a_restart", "election at restart"),
        ("bounded-backlog", "lets_a_slow_service_catch_up", "out of order"),
    ],
)
def test_scenario_shows_the_mistake(mistake, scenario, words, tmp_path):
    target = finding.target_for("2D", PLANTED[mistake].designs["at-once"](tmp_path))
    assert words in finding.run(target, scenario, 1).finding


@pytest.mark.parametrize(
    ("scenario", "is_reached"),
    [
        ("times_out_after_stepping_down", True),
        ("waits_for_its_timeout_after_a_restart", True),
        ("ignores_votes_of_an_earlier_term", False),
    ],
)
def test_prevote_owes_no_new_term(scenario, is_reached, tmp_path):
    target = finding.target_for("2D", write_raft(tmp_path, named(["prevote-method"])))
    assert finding.run(target, scenario, 1) == ("", is_reached)


def test_election_that_a_leader_refuses_asks_no_crashed_server(tmp_path):
    target = finding.target_for("2C", write_raft(tmp_path, named(["prevote-refused-by-leader"])))
    outcome = execute(target, Scenario(name="keeps_its_progress_after_late_refusals"), 1)
    assert (outcome.message, outcome.has_missed_a_state) == ("", True)


def test_wait_in_vain_for_a_commit_fails_although_a_server_is_down(tmp_path):
    needs_all = Variation("needs-all", edits={"matches[len(matches) // 2]": "matches[0]"})
    target = finding.target_for("2C", write_raft(tmp_path, [needs_all]))
    assert "leads, but gets no agreement" in finding.run(target, "keeps_its_progress_after_a_late_success", 1).finding


def test_crash_that_never_came_does_not_block_the_liveness_check():
    target = finding.target_for("2C", SOLUTIONS / "right/leases.py")
    assert finding.run(target, "saves_a_new_term_in_one_step", 1) == ("", False)


@pytest.mark.release
def test_one_sender_for_each_peer_may_retry_at_once(tmp_path):
    target = finding.target_for("2A", write_raft(tmp_path, [ONE_RETRYING_SENDER]))
    assert finding.run(target, "sends_few_heartbeats_in_an_outage", 1) == ("", True)


@pytest.mark.release
def test_warning_of_idle_traffic_quotes_the_call(lab):
    PLANTED["retries-pile-up"].designs["at-once"](lab.pytester.path)
    result = lab.run_as_given("-m2A", "--raft=myraft.py", "-k", "sends_few_heartbeats_in_an_outage", "--seed=1")
    result.stdout.fnmatch_lines(["too many idle RPCs: * myraft.py:* `while not self.peers*", "*1 with a lab warning*"])
