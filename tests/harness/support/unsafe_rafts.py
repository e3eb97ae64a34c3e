"""Rafts with one textbook mistake each, which can lose a committed entry or elect two leaders."""

from pathlib import Path
from typing import NamedTuple

from support.changes import changed

CORRECT = (Path(__file__).parents[1] / "tools/correct_rafts/plain_raft.py").read_text()


class Unsafe(NamedTuple):
    part: str  # the first one in which it does harm
    scenario: str  # that shows the harm
    edits: dict[str, str]

    @property
    def source(self) -> str:
        return changed(CORRECT, self.edits)


COUNTS_VOTE = "self.role == CANDIDATE and self.currentTerm == args.Term and reply.VoteGranted"
COMPARES_LOGS = "(args.LastLogTerm, args.LastLogIndex) >= (self.term_at(self.last_index()), self.last_index())"
APPENDS = "        for position, entry in enumerate(args.Entries):\n"
SAVES_VOTE = "self.votedFor = args.CandidateId\n            self.persist()"

UNSAFE = {
    "half-of-the-votes": Unsafe(
        "2A", "elects_no_leader_without_a_majority", {"count > len(self.peers) // 2": "count >= len(self.peers) / 2"}
    ),
    "stale-vote": Unsafe(
        "2A", "ignores_votes_of_an_earlier_term", {COUNTS_VOTE: "self.role == CANDIDATE and reply.VoteGranted"}
    ),
    "accumulated-voters": Unsafe(
        "2A", "counts_votes_anew_in_each_election", {"self.votes = {self.me}": "self.votes.add(self.me)"}
    ),
    "accumulated-count": Unsafe(
        "2A",
        "counts_votes_anew_in_each_election",
        {
            "self.votes = set()": "self.votes = []",
            "self.votes = {self.me}": "self.votes.append(self.me)",
            "self.votes.add(peer)": "self.votes.append(peer)",
        },
    ),
    "heartbeat-clears-the-vote": Unsafe(
        "2A",
        "votes_once_in_a_term",
        {"def follow(self, leader):\n": "def follow(self, leader):\n        self.votedFor = NOBODY\n"},
    ),
    "votes-twice": Unsafe("2A", "votes_once_in_a_term", {"if self.votedFor in (NOBODY, args.CandidateId)": "if True"}),
    "leads-on-after-a-reply": Unsafe(
        "2A",
        "steps_down_for_a_newer_leader",
        {
            "self.observe(reply.Term)\n        return": "self.currentTerm = max(self.currentTerm, reply.Term)\n        return"
        },
    ),
    "ignores-the-length": Unsafe(
        "2B",
        "refuses_a_candidate_with_a_shorter_log",
        {COMPARES_LOGS: "args.LastLogTerm >= self.term_at(self.last_index())"},
    ),
    "ignores-the-last-term": Unsafe(
        "2B", "refuses_a_longer_but_older_log", {COMPARES_LOGS: "args.LastLogIndex >= self.last_index()"}
    ),
    "compares-with-the-commit-index": Unsafe(
        "2B",
        "refuses_a_candidate_with_a_shorter_log",
        {"(self.term_at(self.last_index()), self.last_index())": "(self.term_at(self.commitIndex), self.commitIndex)"},
    ),
    "matches-its-own-last-index": Unsafe(
        "2B",
        "counts_only_the_entries_that_it_sent",
        {"self.acknowledge(peer, args.PrevLogIndex + len(args.Entries))": "self.acknowledge(peer, self.last_index())"},
    ),
    "stale-success": Unsafe(
        "2B",
        "ignores_a_success_of_an_earlier_term",
        {"return self.role == LEADER and self.currentTerm == args.Term": "return self.role == LEADER"},
    ),
    "keeps-the-match-index": Unsafe(
        "2B",
        "ignores_a_success_of_an_earlier_term",
        {
            "self.matchIndex = [0] * len(self.peers)": "self.matchIndex = getattr(self, 'matchIndex', [0] * len(self.peers))"
        },
    ),
    "truncates-at-a-heartbeat": Unsafe(
        "2B",
        "keeps_entries_after_a_late_heartbeat",
        {APPENDS: f"        self.put_entries(max(args.PrevLogIndex, self.commitIndex) + 1, [])\n{APPENDS}"},
    ),
    "keeps-only-committed-entries": Unsafe(
        "2B",
        "keeps_entries_after_a_late_request",
        {
            APPENDS: "        if args.Entries and args.PrevLogIndex + len(args.Entries) >= self.commitIndex:\n"
            f"            self.put_entries(args.PrevLogIndex + 1, args.Entries)\n{APPENDS}"
        },
    ),
    "obeys-an-old-leader": Unsafe(
        "2B",
        "refuses_entries_of_an_older_term",
        {"        if args.Term < self.currentTerm:\n            return False\n": ""},
    ),
    "figure-8": Unsafe(
        "2B", "replaces_uncommitted_entries_of_a_majority", {" and self.term_at(replicated) == self.currentTerm": ""}
    ),
    "figure-8-by-the-last-entry": Unsafe(
        "2C",
        "counts_replicas_only_of_its_own_entry",
        {"self.term_at(replicated) ==": "self.term_at(self.last_index()) =="},
    ),
    "does-not-save-in-start": Unsafe(
        "2C", "saves_a_command_in_start", {"command)])\n            self.persist()": "command)])"}
    ),
    "saves-only-a-longer-log": Unsafe(
        "2C",
        "saves_an_entry_that_replaces_another",
        {
            "self.put_entries(index, args.Entries[position:])\n                self.persist()": (
                "last = self.last_index()\n                self.put_entries(index, args.Entries[position:])\n"
                "                if self.last_index() > last:\n                    self.persist()"
            )
        },
    ),
    "does-not-save-its-vote": Unsafe(
        "2C", "remembers_its_vote_after_a_restart", {SAVES_VOTE: "self.votedFor = args.CandidateId"}
    ),
    "saves-its-vote-only-in-a-new-term": Unsafe(
        "2C",
        "saves_a_vote_in_a_known_term",
        {
            "def consider(self, args, reply):\n": "def consider(self, args, reply):\n        is_new = args.Term > self.currentTerm\n",
            SAVES_VOTE: "self.votedFor = args.CandidateId\n            if is_new:\n                self.persist()",
        },
    ),
    "does-not-restore-its-vote": Unsafe(
        "2C",
        "remembers_its_vote_after_a_restart",
        {"self.currentTerm, self.votedFor, base,": "self.currentTerm, _, base,"},
    ),
    "skips-a-request-that-begins-in-its-snapshot": Unsafe(
        "2D",
        "stores_the_entries_that_follow_discarded_ones",
        {
            "if args.PrevLogIndex < self.base or ": "if args.PrevLogIndex < self.base:\n            reply.Success = True\n            return\n        if "
        },
    ),
    "snapshot-drops-later-entries": Unsafe(
        "2D", "keeps_the_entries_after_a_snapshot", {"self.entries_from(index + 1) if has_entry else []": "[]"}
    ),
}
