"""Tests of TestCount2B: virtual time gives one verdict with and without isolation, and names the surplus RPCs."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from labgrade.base.paths import GALLERY
from labrun.run.isolated.judge import run as isolated
from support.changes import PLAIN, changed, write_raft
from support.diagnosis import diagnose
from support.virtual_trials import run_or_raise, trial_of

SEEDS = range(1, 4)


@pytest.fixture(autouse=True, scope="module")
def close_fork_servers() -> Iterator[None]:
    yield
    isolated.close()


def run(raft: Path, seed: int, *, isolate: bool) -> None:
    run_or_raise(trial_of(raft, "TestCount2B", seed, isolate=isolate), out=print)


NEEDS_FORK = pytest.mark.skipif(os.name != "posix", reason="isolated servers need fork")


@pytest.mark.slow
@pytest.mark.parametrize("isolate", [False, pytest.param(True, marks=NEEDS_FORK)])
def test_raft_passes_unless_each_commit_sends_rpcs(tmp_path: Path, isolate: bool) -> None:
    """Both Rafts start a thread for each RPC, so each command is committed before the test gets far with the next."""
    run(write_raft(tmp_path, changed(PLAIN, methods="pass")), 1, isolate=isolate)
    for seed in SEEDS:
        with pytest.raises(AssertionError, match=r"too many RPCs \(\d+\) for 10 entries"):
            run(GALLERY / "announces_each_commit.py", seed, isolate=isolate)


SURPLUS = {
    "announcements": (
        """
        def advanceCommitIndex(self):
            before = self.commitIndex
            super().advanceCommitIndex()
            if self.commitIndex > before:
                self.broadcast()
        """,
        r"^2\d of the [45]\d RPCs .* carried only a new LeaderCommit.*; see sendEntries \(myraft.py:\d+\) "
        r"and advanceCommitIndex \(myraft.py:\d+\)$",
    ),
    "repetitions": (
        """
        def Start(self, command):
            answer = super().Start(command)
            with self.mu:
                self.nextIndex = [1] * len(self.peers)
                self.broadcast()
            return answer

        def advanceCommitIndex(self):
            if len(self.log) > 12:
                super().advanceCommitIndex()
        """,
        r"were AppendEntries from server \d with entries that were all sent before.* see sendEntries",
    ),
    "another method": (
        """
        def Ping(self, args, reply):
            pass

        def Start(self, command):
            for peer in self.peers[: self.me] + self.peers[self.me + 1 :]:
                self.go(peer.Call, "Raft.Ping", RequestVoteArgs(), RequestVoteReply())
            return super().Start(command)
        """,
        r"^24 of the \d+ RPCs since \S+ s were Ping from server \d; see Start \(myraft.py:\d+\)$",
    ),
    "calls to itself": (
        """
        def broadcast(self):
            super().broadcast()
            for _ in range(2):
                args = RequestVoteArgs(self.currentTerm, self.me)
                self.go(self.peers[self.me].Call, "Raft.RequestVote", args, RequestVoteReply())
        """,
        r"were RequestVote from server \d to itself",
    ),
    "heartbeats": (
        """
        def broadcast(self):
            for _ in range(4 if self.commitIndex == 12 else 1):
                super().broadcast()
        """,
        r"AppendEntries from server \d that carried nothing new.* see sendEntries",
    ),
    "empty messages among the entries": (
        """
        def Start(self, command):
            answer = super().Start(command)
            with self.mu:
                for peer in {0, 1, 2} - {self.me}:
                    self.go(self.sendEntries, peer, AppendEntriesArgs(self.currentTerm, self.me))
            return answer
        """,
        r"AppendEntries from server \d that carried nothing new.* see sendEntries",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("methods", "said"), SURPLUS.values(), ids=SURPLUS)
def test_surplus_rpcs_are_named_once(tmp_path: Path, methods: str, said: str) -> None:
    found = diagnose(write_raft(tmp_path, changed(PLAIN, methods=methods)), "TestCount2B", seed=1)
    assert found.message.startswith("too many")
    (cause,) = found.causes
    assert re.search(said, cause), cause
