"""Correct designs whose fields have misled the lab get no wrong step, and a misreading says so."""

import pytest

from labrun.labs.raft.invariants import confirmation, entries
from support.raft_hunts import outcomes_of
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding

LEADER_WITH_STATE = [
    *named(["role-objects"]),
    Variation("leader-with-state", last={"become_leader": "self.role.first_index = self.last_index() + 1"}),
]
VOTE_REQUEST_AS_A_TUPLE = Variation(
    "vote-request-as-a-tuple",
    imports="import typing",
    edits={"@dataclass\nclass RequestVoteArgs": "class RequestVoteArgs(typing.NamedTuple)"},
)


def symptoms_of(file, scenario):
    outcomes = outcomes_of(finding.target_for("2B", file), scenario, seeds=1, depth="steps")
    return [symptom for outcome in outcomes for symptom in outcome.symptoms]


def first_symptoms_of(file, scenario):
    outcomes = outcomes_of(finding.target_for("2B", file), scenario, seeds=60, depth="steps")
    return next(outcome.symptoms for outcome in outcomes if outcome.symptoms)


@pytest.mark.parametrize("design", [LEADER_WITH_STATE, [VOTE_REQUEST_AS_A_TUPLE]], ids=str)
def test_correct_design_gets_no_wrong_step(tmp_path, design):
    symptoms = symptoms_of(write_raft(tmp_path, design), "repeats_entries_after_lost_replies")
    assert [symptom for symptom in symptoms if "not checked" not in symptom] == []


def test_misread_role_is_not_checked(tmp_path, monkeypatch):
    monkeypatch.setattr(
        confirmation, "_to_role", lambda value: value
    )  # each change of the Leader looks like a new role
    (symptom,) = first_symptoms_of(write_raft(tmp_path, LEADER_WITH_STATE), "repeats_entries_after_lost_replies")
    assert symptom.startswith('not checked: the wrong step "creates an entry without leading", because the lab has')


def test_removal_that_a_request_explains_is_not_checked(tmp_path, monkeypatch):
    find_leader = entries.find_leader
    monkeypatch.setattr(entries, "find_leader", lambda server, term, change: find_leader(server, 1, change))
    (symptom,) = first_symptoms_of(write_raft(tmp_path, []), "replaces_conflicting_entries")
    assert symptom.startswith('not checked: the wrong step "removes an entry"')
    assert "had sent entry" in symptom
