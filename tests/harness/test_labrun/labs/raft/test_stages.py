"""Tests of Raft's stages: a Raft that lacks one step is told so, with and without a recording."""

import re

import pytest

from support.changes import INHERITED, changed, write_raft
from support.diagnosis import diagnose

pytestmark = pytest.mark.filterwarnings("ignore")

ELECTION, AGREEMENT = "TestInitialElection2A", "TestBasicAgree2B"
WITHOUT_ENTRIES = """self.entriesFrom = lambda index: []
        send = super().entriesSender(*args)
        return lambda: send() and False"""

UNWRITTEN = {
    "no candidate": ("ticker", "pass", ELECTION, "no server ever sent RequestVote"),
    "no vote granted": (
        "RequestVote",
        "with self.mu: self.followNewerTerm(args[0].Term)",
        ELECTION,
        r"server \d refused RequestVote",
    ),
    "winner does not lead": (
        "becomeLeaderIfElected",
        "pass",
        ELECTION,
        r"had \d of 3 votes in term \d+ .* sent no heartbeat",
    ),
    "Start refuses": (
        "Start",
        "return -1, -1, False",
        AGREEMENT,
        r"Start returned \(-1, -1, False\).* \(myraft.py:9\)",
    ),
    "no entries sent": ("entriesSender", WITHOUT_ENTRIES, AGREEMENT, "had no entries, nor had any other"),
    "majority not committed": ("advanceCommitIndex", "pass", AGREEMENT, "a majority, but LeaderCommit was still 0"),
    "nothing applied": ("applier", "pass", AGREEMENT, r"entry 1 is committed, but server \d put nothing on applyCh"),
    "log not trimmed": (
        "Snapshot",
        "with self.mu: self.persist(args[1])",
        "TestSnapshotBasic2D",
        r"See Snapshot \(myraft.py:9\)",
    ),
}
"""By the kind of the cause: a method of the reference Raft, its new body, the test that fails, and what the lab says."""


@pytest.mark.parametrize("recorded", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("kind", UNWRITTEN)
def test_first_missing_stage_is_the_only_cause(tmp_path, kind, recorded):
    method, body, test, said = UNWRITTEN[kind]
    raft = write_raft(tmp_path, changed(INHERITED, methods=f"    def {method}(self, *args):\n        {body}\n"))
    found = diagnose(raft, test, seed=1, recorded=recorded)
    assert found.kinds == (kind,), found
    assert re.search(said, found.causes[0])
