"""The rules of elections (section 5.2): one leader and one vote in a term, and a majority for each leader."""

from collections import Counter, defaultdict
from typing import NamedTuple

from labrun.labs.raft.model.cluster import REACTION_TIME, ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.table import TWO_CLAIMS, TWO_LEADERS
from labwatch import journal as j
from labwatch.wording import time_of


class _Withdrawal(NamedTuple):
    """A candidate's vote for another candidate of its term."""

    message: str
    events: tuple[j.Event, j.Event]


class Elections:
    def __init__(self, cluster: ClusterModel, findings: Findings) -> None:
        self._cluster = cluster
        self._findings = findings
        self._first_leaders: dict[tuple[str, int], j.OfServer] = {}  # by rule and term: the first sign of a leader
        self._votes: dict[tuple[int, int], j.Delivered] = {}  # by voter and term: its first vote, as it was delivered
        # By candidate and term:
        self._candidacies: dict[tuple[int, int], j.Event] = {}  # its RequestVote to the last peer
        self._electors: dict[tuple[int, int], set[int]] = defaultdict(set)  # the servers that it has asked
        self._late_votes: dict[tuple[int, int], RaftCall] = {}  # a vote for an older term that has arrived in this one
        self._withdrawals: dict[tuple[int, int], _Withdrawal] = {}

    def see_new_leader(self, term: int, e: j.Sent) -> None:
        """Check the first message of a leader."""
        self._check_one_leader(TWO_LEADERS, f"acted as leader of term {term}", term, e)
        self._check_majority(f"acted as leader of term {term}", term, e)
        self._check_withdrawal(e.server, term)

    def see_claim(self, term: int, e: j.Said) -> None:
        """Check an answer of GetState that says that the server leads."""
        self._check_one_leader(TWO_CLAIMS, f"said that they lead term {term}", term, e)
        if (term, e.server) not in self._cluster.leader_of:
            self._check_majority(f"said in GetState that it leads term {term}", term, e)

    def _check_one_leader(self, rule: str, claim: str, term: int, e: j.OfServer) -> None:
        """5.2, Figure 3, Election Safety: "at most one leader can be elected in a given term"."""
        first = self._first_leaders.setdefault((rule, term), e)
        if first.server != e.server:
            message = (
                f"servers {first.server} and {e.server} both {claim}, at {time_of(first)} and {time_of(e)} "
                "(section 5.2, Figure 3, Election Safety)"
            )
            self._findings.report(rule, message, first, e)

    def _check_majority(self, claim: str, term: int, e: j.Sent | j.Said) -> None:
        """5.2: a candidate wins "if it receives votes from a majority of the servers in the full cluster for the same
        term".

        The rule applies only to a leader that has asked for votes, and only if no other method can bring them. It is
        only suspected unless the server has asked all others, and sends as a leader.
        """
        candidacy = e.server, term
        voters = self._cluster.voters(e, term)
        if candidacy not in self._electors or len(voters) > self._cluster.n // 2 or self._cluster.calls_other_methods:
            return
        asked = self._candidacies.get(candidacy)
        self._findings.report(
            "leader without a majority",
            f"server {e.server} {claim} at {time_of(e)}, when it had {len(voters)} of {self._cluster.n} votes for this "
            f"term, from {voters} (section 5.2; Figure 2, Candidates)",
            asked or e,
            e,
            question=self._ask_about_counting(term, e),
            is_certain=asked is not None and type(e) is j.Sent,
        )

    def _ask_about_counting(self, term: int, e: j.Sent | j.Said) -> str:
        supporters = Counter(vote.voter for vote in self._cluster.votes[e.server, term])
        if late := self._late_votes.get((e.server, term)):
            return f"did it count the vote for term {late.term} that arrived at {time_of(late.delivered)}?"
        if e.server in supporters:
            return "it had sent RequestVote to itself; did it count its own vote twice?"
        if repeated := [voter for voter, votes in supporters.items() if votes > 1]:
            return f"server {repeated[0]} had granted several of its requests; does it count each voter once?"
        if type(e) is j.Said:
            return "does GetState say so only when a majority has voted?"
        return "does it count only granted votes, anew in each election, and wait for a majority?"

    def see_request(self, term: int, e: j.Sent) -> None:
        """Note a RequestVote."""
        asked = self._electors[e.server, term]
        asked.add(e.to)
        if len(asked) >= self._cluster.n - 1 and e.server not in asked and (e.server, term) not in self._candidacies:
            self._candidacies[e.server, term] = e
            vote = self._votes.get((e.server, term))
            if vote is not None and self._cluster.virtual and e.time >= vote.time + REACTION_TIME:
                self._check_own_vote(e.server, term, vote.server, vote, e)

    def see_reply(self, call: RaftCall, reply: RaftMessage) -> None:
        """Note a vote that arrives in a later term."""
        candidate, newest = call.sent.server, self._cluster.term_sent[call.sent.server]
        if reply.votegranted and call.term < newest:
            self._late_votes[candidate, newest] = call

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
            self._withdrawals.setdefault((voter, term), _Withdrawal(message, (first, second)))
            self._check_withdrawal(voter, term)

    def _check_withdrawal(self, server: int, term: int) -> None:
        """Only a candidate counts its own vote. So it may give the vote to a rival, unless it leads the term."""
        if withdrawal := self._withdrawals.get((server, term)):
            leads = (term, server) in self._cluster.leader_of
            question = "" if leads else "does it vote for itself, or else give up its own election?"
            self._findings.report(
                "two votes", withdrawal.message, *withdrawal.events, question=question, is_certain=leads
            )
