"""The rules of elections (section 5.2): one leader and one vote in a term, and a majority for each leader."""

from __future__ import annotations

from collections import defaultdict

from labrpc.harness.wording import time_of
from labrun.labs.lab2.model.cluster import Cluster, RaftCall
from labrun.labs.lab2.model.message_fields import Message
from labrun.labs.lab2.rules.findings import Findings
from labrun.labs.lab2.rules.newer_terms import REACTION_TIME
from labwatch import journal as j


class Elections:
    def __init__(self, cluster: Cluster, findings: Findings) -> None:
        self._cluster = cluster
        self._findings = findings
        self._first_leaders: dict[tuple[str, int], j.OfServer] = {}  # by rule and term: the first sign of a leader
        self._votes: dict[tuple[int, int], j.Delivered] = {}  # by voter and term: its first vote, as it was delivered
        # By candidate and term:
        self._candidacies: dict[tuple[int, int], j.Event] = {}  # its RequestVote to the last peer
        self._electors: dict[tuple[int, int], set[int]] = defaultdict(set)  # the servers that it has asked
        self._supporters: dict[tuple[int, int], set[int]] = defaultdict(set)  # those whose reply may be a vote

    def see_new_leader(self, term: int, e: j.Sent) -> None:
        """Check the first message of a leader."""
        self._check_one_leader("two leaders", f"sent as leader of term {term}", term, e)
        self._check_majority(term, e)

    def see_claim(self, term: int, e: j.Said) -> None:
        """Check an answer of GetState that says that the server leads."""
        self._check_one_leader("two leaders in GetState", f"said that they lead term {term}", term, e)

    def _check_one_leader(self, rule: str, claim: str, term: int, e: j.OfServer) -> None:
        """5.2, Figure 3, Election Safety: "at most one leader can be elected in a given term"."""
        first = self._first_leaders.setdefault((rule, term), e)
        if first.server != e.server:
            message = (
                f"servers {first.server} and {e.server} both {claim}, at {time_of(first)} and {time_of(e)} "
                "(section 5.2, Figure 3, Election Safety)"
            )
            self._findings.report(rule, message, first, e)

    def _check_majority(self, term: int, e: j.Sent) -> None:
        """5.2: a candidate wins "if it receives votes from a majority of the servers in the full cluster for the same
        term".

        The rule applies only to a leader that has asked for votes, and only if no other method can bring them.
        """
        asked = self._candidacies.get((e.server, term))
        voters = sorted(self._supporters[e.server, term] | {e.server})
        if asked is not None and len(voters) <= self._cluster.n // 2 and not self._cluster.calls_other_methods:
            message = (
                f"server {e.server} sent as leader of term {term} at {time_of(e)}, when it had {len(voters)} of "
                f"{self._cluster.n} votes for this term, from {voters} (section 5.2; Figure 2, Candidates)"
            )
            self._findings.report("leader without a majority", message, asked, e)

    def see_request(self, term: int, e: j.Sent) -> None:
        """Note a RequestVote."""
        asked = self._electors[e.server, term]
        asked.add(e.to)
        if len(asked) >= self._cluster.n - 1 and e.server not in asked and (e.server, term) not in self._candidacies:
            self._candidacies[e.server, term] = e
            vote = self._votes.get((e.server, term))
            if vote is not None and self._cluster.virtual and e.time >= vote.time + REACTION_TIME:
                self._check_own_vote(e.server, term, vote.server, vote, e)

    def see_reply(self, call: RaftCall, reply: Message) -> None:
        """Note any reply to RequestVote. It may be a vote unless it is a plain refusal."""
        if reply.votegranted is not False or reply.says_more:
            self._supporters[call.sent.server, call.term].add(call.sent.to)

    def see_vote(self, call: RaftCall, began: j.Began, e: j.Delivered) -> None:
        voter, candidate, term = call.sent.to, call.sent.server, call.term
        self._check_one_vote(voter, candidate, term, e)
        candidacy = self._candidacies.get((voter, term))
        if candidacy is not None and candidacy.number < began.number:
            self._check_own_vote(voter, term, candidate, candidacy, e)

    def _check_one_vote(self, voter: int, candidate: int, term: int, e: j.Delivered) -> None:
        """5.2: "Each server will vote for at most one candidate in a given term"; Figure 2, RequestVote, rule 2."""
        first = self._votes.setdefault((voter, term), e)
        if first.server != candidate:
            message = (
                f"server {voter} voted for {first.server} at {time_of(first)} and for {candidate} at {time_of(e)}, "
                f"both in term {term} (Figure 2, RequestVote, rule 2)"
            )
            self._findings.report("two votes", message, first, e)

    def _check_own_vote(self, voter: int, term: int, candidate: int, first: j.Event, second: j.Event) -> None:
        """Figure 2, Candidates: "Vote for self"; and 5.2: "at most one candidate in a given term".

        In some Rafts a candidate also asks itself for its vote, and may have voted for another server by then. So this
        rule applies only if the candidate had asked all others before the vote or long after it, and if an earlier
        election has shown that candidates do not send RPCs to themselves.
        """
        earlier = any(known < term for _, known in self._candidacies)
        if candidate != voter and earlier and not any(server in asked for (server, _), asked in self._electors.items()):
            message = (
                f"server {voter} was a candidate and voted for {candidate}, both in term {term}, "
                f"at {time_of(first)} and {time_of(second)} (Figure 2, Candidates: vote for self; RequestVote, rule 2)"
            )
            self._findings.report("two votes", message, first, second)
