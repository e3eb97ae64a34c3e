"""The path of every student: from the skeleton to part 2B, each report names the next thing to write."""

import re

import pytest

from labrun import HOME
from support.changes import write_raft
from support.course.unfinished_raft import without
from support.diagnosis import diagnose

pytestmark = [pytest.mark.filterwarnings("ignore"), pytest.mark.slow]

SEEDS = range(1, 11)
TESTS_2A = ["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"]
TESTS_2B = ["TestBasicAgree2B", "TestFailAgree2B", "TestRejoin2B", "TestBackup2B"]

STEPS_2A = {
    "elections": "no server ever sent RequestVote",
    "voting": "RequestVote .* has no code yet",
    "GetState": "does GetState return the current term",
    "counting": "votes in term .* does it become leader",
    "heartbeats": "no server ever sent AppendEntries",
    "following": "AppendEntries .* has no code yet|restart the wait for an election.* See AppendEntries",
}
STEPS_2B = {
    "Start": "does Start append the command",
    "sending": "does the leader send all entries",
    "committing": "advance commitIndex",
    "applying": "which thread calls applyCh.put",
    "storing": "does AppendEntries store",
    "learning": "LeaderCommit|does AppendEntries .* update commitIndex",
    "retrying": "go back after a refusal|lower nextIndex",
    "restriction": "how does a voter compare logs",
}
"""The steps in the order in which the lab misses them, each with the words that name it."""

ORDERS = [
    "GetState elections voting counting heartbeats following",
    "voting elections counting following heartbeats GetState",
    "elections counting voting GetState following heartbeats",
    "Start sending storing committing applying learning retrying restriction",
    "restriction Start sending storing retrying committing learning applying",
    "applying Start sending committing storing learning restriction retrying",
]
STATES = sorted({" ".join(sorted(order.split()[done:])) for order in ORDERS for done in range(len(order.split()))})
"""The steps that are still unwritten."""


def first_cause(raft, tests, seed):
    """The first likely cause of the first test that fails or warns; None if all pass."""
    for test in tests:
        found = diagnose(raft, test, seed, if_passed=test in TESTS_2A)
        if found.message or found.causes:
            return found.causes[0] if found.causes else f"no cause for {found.message}"
    return None


def test_skeleton_is_asked_for_elections():
    for seed in SEEDS:
        assert STEPS_2A["elections"] in first_cause(HOME / "raft/skeleton.py", TESTS_2A, seed)


@pytest.mark.release
@pytest.mark.parametrize("state", STATES)
def test_report_names_the_next_step(tmp_path, state):
    unwritten = state.split()
    steps, tests = STEPS_2B, TESTS_2B
    if unwritten[0] in STEPS_2A:
        steps, tests = STEPS_2A, TESTS_2A
        unwritten += STEPS_2B
    raft = write_raft(tmp_path, without(unwritten))
    words = next(words for step, words in steps.items() if step in unwritten)
    if state == "restriction retrying":  # the seed decides which of the two a test misses first
        words += f"|{steps['restriction']}"
    for seed in SEEDS:
        cause = first_cause(raft, tests, seed)
        assert re.search(words, cause or ""), f"seed {seed}: {cause}"


@pytest.mark.release
def test_finished_raft_passes(tmp_path):
    assert first_cause(write_raft(tmp_path, without([])), TESTS_2A + TESTS_2B, seed=1) is None
