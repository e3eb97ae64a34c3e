"""A warning about a server that candidates with older logs keep from starting an election.

Figure 2, Followers: only the current leader and "granting vote to candidate" postpone an election. Many correct Rafts
also restart their timer for each newer term. So the warning needs a long silence, and refusals that have brought no
newer term. The unit of time is the longest timeout that any server has shown, as a follower or as a candidate.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from labrun.labs.raft.model.cluster import ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.random_timeouts import Timeouts
from labwatch import journal as j
from labwatch.wording import time_of

MIN_TIMEOUTS = 20  # that the servers have shown, so that the longest one is near the end of their range
MIN_REFUSALS_IN_TERM = 5
MAX_SILENCE_IN_TERM = 2  # timeouts
MAX_SILENCE = 12  # timeouts, in any number of terms
MIN_REFUSALS_PER_TERM = 3  # on average. Candidates that hear each other cause about one
MAX_CHANCE = 1e-4  # that a timer which restarts in each newer term runs out in none of them


@dataclass(slots=True)
class _Refusals:
    """A series of requests that a server has refused, while it has done nothing else."""

    first: j.Began
    last: j.Began
    count: int = 1

    def add(self, began: j.Began) -> None:
        self.last = began
        self.count += 1


@dataclass(slots=True)
class _Silence:
    """The time since a server has refused a candidate, although its vote was free."""

    refusals: _Refusals
    term: int  # the newest one of these requests
    in_term: _Refusals
    term_lengths: list[float] = field(default_factory=list)  # s, of the earlier terms


class RefusedVotes:
    def __init__(self, cluster: ClusterModel, timeouts: Sequence[Timeouts], findings: Findings) -> None:
        self._cluster = cluster
        self._timeouts = timeouts
        self._findings = findings
        self._silences: dict[int, _Silence] = {}  # by server
        self._used_terms: dict[int, int] = defaultdict(int)  # by server: the last one in which it may have voted
        self._impatient: set[int] = set()  # servers that have begun an election during the Calls of an earlier one

    def see_start(self, e: j.Start) -> None:
        self._silences.pop(e.server, None)

    def see_sent(self, e: j.Sent) -> None:
        if silence := self._silences.pop(e.server, None):
            self._check(silence, e)

    def see_end_of_call(self, call: RaftCall, reply: RaftMessage | None, e: j.OfCall) -> None:
        """A reply may restart the timer. Some candidates also wait until their Calls have failed."""
        if reply is None and call.known_kind == "vote" and call.term < self._cluster.term_sent[e.server]:
            self._impatient.add(e.server)
        if reply is not None or e.server not in self._impatient:
            self._silences.pop(e.server, None)

    def see_handled(self, call: RaftCall, began: j.Began, reply: RaftMessage) -> None:
        server = began.server
        is_refusal = call.known_kind == "vote" and reply.votegranted is False and not reply.says_more
        if not is_refusal:
            self._used_terms[server] = max(self._used_terms[server], call.term)
            self._silences.pop(server, None)
        elif silence := self._silences.get(server):
            silence.refusals.add(began)
            if call.term > silence.term:
                silence.term_lengths.append(began.time - silence.in_term.first.time)
                silence.term = call.term
                silence.in_term = _Refusals(began, began)
            elif call.term == silence.term:
                silence.in_term.add(began)
            self._check(silence, began)
        elif reply.term == call.term > max(self._used_terms[server], self._cluster.term_sent[server]):
            self._silences[server] = _Silence(_Refusals(began, began), call.term, _Refusals(began, began))

    def _check(self, silence: _Silence, e: j.OfServer) -> None:
        if silence.refusals.count < MIN_REFUSALS_IN_TERM or not self._cluster.virtual:
            return
        timeouts = [time for instance in self._timeouts for time in (*instance.as_follower, *instance.as_candidate)]
        if len(timeouts) < MIN_TIMEOUTS or self._cluster.calls_other_methods or self._cluster.is_calling(e):
            return
        if silence.in_term.count >= MIN_REFUSALS_IN_TERM:
            self._check_length(silence.in_term, MAX_SILENCE_IN_TERM, max(timeouts), e)
        if silence.refusals.count >= MIN_REFUSALS_PER_TERM * (len(silence.term_lengths) + 1):
            chance = math.prod(_chance_to_outlast(length, timeouts) for length in silence.term_lengths)
            if chance <= MAX_CHANCE:
                self._check_length(silence.refusals, MAX_SILENCE, max(timeouts), e)

    def _check_length(self, refusals: _Refusals, max_timeouts: int, longest: float, e: j.OfServer) -> None:
        end = min(e.time, refusals.last.time + longest)  # the refusals cannot explain a later silence
        if end - refusals.first.time > max_timeouts * longest and refusals.count > max_timeouts:
            text = (
                f"server {e.server} refused {refusals.count} requests for its unused vote from "
                f"{time_of(refusals.first)} to {time_of(e)}, heard no leader, and started no election; the measured "
                f"timeouts took at most {longest:.1f} s, and a refused vote postpones no election (Figure 2, Followers)"
            )
            question = "does RequestVote reset the timer only if it grants the vote?"
            self._findings.warn("held back by refused votes", text, refusals.last, question=question)


def _chance_to_outlast(seconds: float, timeouts: Sequence[float]) -> float:
    """Estimate the probability that the next timeout is longer than `seconds`."""
    return (sum(timeout > seconds for timeout in timeouts) + 1) / (len(timeouts) + 1)
