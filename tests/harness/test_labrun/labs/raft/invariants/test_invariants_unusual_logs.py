"""A log that the lab cannot read gets a note instead of a wrong step, and a wrong log is still found."""

import pytest

from labrun.hunt.execute import execute
from labrun.hunt.scenario import Scenario
from support.paths import SOLUTIONS
from support.raft_hunts import run_function
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding

CACHED_END = {"RequestVoteArgs(term, self.me, self.last_index(),": "RequestVoteArgs(term, self.me, self.end,"}
CONFLICT = ("installs_a_snapshot_in_any_state", "entries of an older term", 2, 5, 13, "idle")


def symptoms_of(folder, variations, name, *arguments):
    target = finding.target_for("2D", write_raft(folder, variations))
    return execute(target, Scenario(name=name, arguments=arguments), 1, depth="steps").symptoms


@pytest.mark.parametrize(
    ("design", "scenario", "remedy"),
    [
        ("log-with-its-end", "refuses_a_longer_but_older_log", "delete them after a conflict"),
        ("log-with-an-overlap", "votes_by_the_last_discarded_entry 9", "no items before the snapshot's last index"),
        ("heartbeat-placeholder", "keeps_entries_after_a_late_request after", "send an empty list"),
    ],
)
def test_correct_design_gets_only_a_remedy(design, scenario, remedy, tmp_path):
    (note,) = symptoms_of(tmp_path, named([design]), *scenario.split())
    assert note.startswith("not checked")
    assert note.endswith(remedy)


@pytest.mark.release
@pytest.mark.parametrize(
    ("design", "scenario"),
    [("heartbeat-placeholder", "votes_once_in_a_term"), ("heartbeat-rpc", "votes_by_the_last_discarded_entry 9")],
)
def test_unreadable_messages_are_not_blamed_on_the_log(design, scenario, tmp_path):
    symptoms = symptoms_of(tmp_path, named([design, "own-words-in-messages"]), *scenario.split())
    assert not any("your field log" in symptom for symptom in symptoms)


@pytest.mark.parametrize(
    "scenario",
    [["keeps_entries_after_a_late_request", "after"], ["ignores_a_success_of_an_earlier_term", "after"]],
    ids=str,
)
def test_placeholders_in_heartbeats_do_not_make_a_length_look_like_an_index(scenario, tmp_path):
    symptoms = symptoms_of(tmp_path, named(["heartbeat-placeholder", "matched-is-a-length"]), *scenario)
    assert [symptom for symptom in symptoms if not symptom.startswith("not checked")] == []


def vote_falls_after_one_entry(make_config):
    """Server 1 gets all votes, and commits entry 1. Then a heartbeat of a newer term lowers its own vote to -1."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        cfg.delays.drop_requests([0, 2], [0, 1, 2])
        scenario.wait_until("server 1 leads", lambda: scenario.leads(1))
        scenario.commit([1, 0, 2], "apple")
        cfg.delays.stop_holding()
        cfg.disconnect(1)
        successor, _ = scenario.wait_for_leader([0, 2])
        cfg.delays.drop_requests([1], [0, 2])
        cfg.connect(1)
        scenario.wait_for_replies([1], successor, 2)


# Server 2 refuses its vote, and notes the leader as its vote with the first entry. So the vote rises with the log.
VOTE_WITH_AN_ENTRY = Variation(
    "vote-with-an-entry",
    first={"__init__": "self.leader = NOBODY", "consider": "if (self.me, args.CandidateId) == (2, 1):\n    return"},
    last={
        "follow": "self.leader = leader",
        "put_entries": "if self.votedFor == NOBODY:\n    self.votedFor = self.leader",
    },
)


@pytest.mark.parametrize("variations", [[], [VOTE_WITH_AN_ENTRY], named(["votedFor-as-choice"])], ids=str)
def test_vote_is_not_taken_for_the_end_of_a_short_log(variations, tmp_path):
    target = finding.target_for("2B", write_raft(tmp_path, variations))
    outcome = run_function(target, vote_falls_after_one_entry, depth="steps")
    assert (outcome.kind, outcome.has_missed_a_state) == (None, False)
    assert [symptom for symptom in outcome.symptoms if "no usual name" not in symptom] == []


@pytest.mark.parametrize(
    "mistake",
    [
        Variation(
            "last-index-misses-a-snapshot",
            edits=CACHED_END,
            last={"__init__": "self.end = self.last_index()", "put_entries": "self.end = self.last_index()"},
        ),
        Variation("current-term-as-last-term", edits={"self.term_at(self.last_index()))\n": "term)\n"}),
    ],
    ids=str,
)
def test_wrong_description_of_the_log_is_still_found(mistake, tmp_path):
    assert any("proved: wrong last entry" in symptom for symptom in symptoms_of(tmp_path, [mistake], *CONFLICT))


def test_snapshot_that_keeps_an_item_too_many_is_still_found(tmp_path):
    edits = {"self.term_at(index), self.entries_from(index + 1))": "self.term_at(index), self.entries_from(index))"}
    symptoms = symptoms_of(tmp_path, [Variation("keeps-one-more", edits=edits)], "passes_on_an_installed_snapshot", 2)
    assert any("proved: snapshot moves entries" in symptom for symptom in symptoms)


def test_entries_with_their_own_index_are_checked_after_a_snapshot(tmp_path):
    source = (SOLUTIONS / "trap_designs/outbox.py").read_text()
    assert source.count("self.entries_after(index) if") == 1
    raft = tmp_path / "myraft.py"
    raft.write_text(
        source.replace("self.entries_after(index) if", "self.entries_after(index)[:-1] if").replace(
            "snap_index", "floor"
        )
    )
    case = Scenario(name="installs_a_snapshot_in_any_state", arguments=("the leader's entries", 2, 8, 13, "idle"))
    symptoms = execute(finding.target_for("2D", raft), case, 1, depth="steps").symptoms
    assert any("proved: removes an entry" in symptom for symptom in symptoms)


@pytest.mark.release
@pytest.mark.parametrize(
    "names",
    [
        ["batches", "saved-progress-as-a-pair"],
        ["heartbeat-placeholder", "attrs"],
        ["heartbeat-rpc", "heartbeat-placeholder", "status-zero-is-success"],
    ],
    ids=str,
)
def test_trial_that_is_too_short_to_show_a_design_accuses_nobody(names, tmp_path):
    assert not finding.run(
        finding.target_for("2D", write_raft(tmp_path, named(names))), "steps_down_when_entries_are_refused", 3
    ).finding
