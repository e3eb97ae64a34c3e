"""Warnings about election timers (Figure 2, Followers): elections that a server starts without need, or puts off.

None of this endangers safety, but each needless election interrupts the service. The solution's timeouts are unknown,
so the warnings rely on the paper's shortest timeout, 150 ms, or on the timeouts that the server has shown. On real
threads, a delay can look like some of these mistakes, which are then only suspected.
"""

from collections import defaultdict
from dataclasses import dataclass, field

from labrun.labs.raft.model.cluster import ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.newer_terms import MAX_REPLY_TIME
from labrun.labs.raft.rules.random_timeouts import Timeouts, check_timeouts
from labrun.labs.raft.rules.refused_votes import RefusedVotes
from labwatch import journal as j
from labwatch.wording import time_of

MIN_TIMEOUT = 0.14  # s; no election timeout is shorter
MAX_DECISION_TIME = 0.03  # s from a timeout to its election, in which a vote may still be granted
STEADY = 0.35  # s of undisturbed heartbeats. A Raft may notice a timeout, and then wait for up to 0.3 s.
MIN_TIMEOUTS, MAX_GROWTH = 3, 4  # after so many timeouts, the next one is at most so many times the longest
MAX_HASTY = 20  # elections in a row without a timeout. A thread pool may send the requests of several at once.
MIN_SILENCE = 2.0  # s without an election


@dataclass(slots=True)
class _Timer:
    """The events that concern the election timer of an instance."""

    term: int = 0  # the highest term in its requests
    newest_term: int = 0  # the highest term in any message that it has sent or received
    has_prevotes: bool = False  # then its RequestVote may come long after the timeout

    # As a follower: a series of heartbeats without a pause, and its last vote.
    first_heartbeat: j.Began | None = None
    last_heartbeat: tuple[RaftCall, j.Began] | None = None
    last_vote: tuple[RaftCall, j.Began] | None = None
    reset: float | None = None  # s, of its start or its last heartbeat, until something else may have reset the timer
    first_timeouts: list[float] = field(default_factory=list)  # s, from there to an election

    # As a candidate.
    restart: j.Start | None = None  # unless this is the server's first instance
    election: j.Sent | None = None  # the last one, until a request or a reply may have reset the timer
    timeouts: list[float] = field(default_factory=list)  # s, between such elections
    hasty: int = 0  # how many of them in a row were too short for a timeout
    quiet_since: float = 0.0  # since then, nothing but outdated requests has happened
    outdated: int = 0  # the number of these requests

    # As a leader.
    last_sent: j.Sent | None = None
    untroubled_since: float = 0.0  # since then, all its Calls have succeeded at once
    successes: dict[int, float] = field(default_factory=dict)  # by follower: the time (s) of its last success


class Timers:
    def __init__(self, cluster: ClusterModel, findings: Findings) -> None:
        self._cluster = cluster
        self._findings = findings
        self._timers: dict[int, _Timer] = defaultdict(_Timer)  # of the running servers
        self._challenges: set[int] = set()  # the RequestVotes that have brought a newer term to a healthy leader
        self._timeouts: list[Timeouts] = []  # of all instances
        self._refused_votes = RefusedVotes(cluster, self._timeouts, findings)

    def see_start(self, e: j.Start) -> None:
        self._refused_votes.see_start(e)
        self._timers[e.server] = timer = _Timer(reset=e.time, restart=e if e.incarnation > 1 else None)
        self._timeouts.append(Timeouts(e.server, timer.first_timeouts, timer.timeouts))

    def see_end(self) -> None:
        check_timeouts(self._timeouts, self._findings)

    def see_sent(self, kind: str, term: int, e: j.Sent) -> None:
        """Note a request of a live instance."""
        self._refused_votes.see_sent(e)
        timer = self._timers[e.server]
        if kind == "other":
            timer.has_prevotes = True
        elif kind != "vote":
            if timer.last_sent is None:
                timer.untroubled_since = e.time
            timer.last_sent, timer.election = e, None
        elif term > timer.term:
            self._see_election(timer, term, e)
        if term > timer.term and kind != "other":
            timer.term = term
        if term > timer.newest_term:
            timer.newest_term = term
        timer.quiet_since, timer.outdated = e.time, 0

    def see_began(self, call: RaftCall, e: j.Began) -> None:
        timer = self._timers[e.server]
        timer.reset = None
        if call.term > timer.newest_term:
            if call.known_kind == "vote" and self._is_healthy_leader(timer, e):
                self._challenges.add(e.call)
            timer.newest_term = call.term
        if 0 < call.term < timer.term:
            timer.outdated += 1
            self._check_silence(timer, call, e)
        else:
            timer.election, timer.quiet_since, timer.outdated = None, e.time, 0

    def see_handled(self, call: RaftCall, began: j.Began, reply: RaftMessage) -> None:
        """Note a request that a live instance has answered."""
        self._refused_votes.see_handled(call, began, reply)
        timer = self._timers[began.server]
        if reply.term is None or reply.term > call.term or call.term < timer.newest_term:
            return
        if began.call in self._challenges and reply.term == call.term:
            self._check_restart(call.sent)
        if reply.votegranted and call.known_kind == "vote" and call.sent.server != began.server:
            timer.last_vote = call, began
        elif call.leader is not None and call.sent.server != began.server:
            if timer.last_heartbeat is None or abs(began.time - timer.last_heartbeat[1].time) > MIN_TIMEOUT:
                timer.first_heartbeat = began
            timer.last_heartbeat, timer.reset = (call, began), began.time

    def see_end_of_call(self, call: RaftCall, reply: RaftMessage | None, e: j.OfCall) -> None:
        """Note that a Call of a live instance has ended, with a reply or without one."""
        self._refused_votes.see_end_of_call(call, reply, e)
        timer = self._timers[e.server]
        timer.quiet_since, timer.outdated = e.time, 0
        if reply is not None:
            timer.election = timer.reset = None
            if reply.term and reply.term > timer.newest_term:
                peer = self._timers[call.sent.to]  # its requests for votes may have been lost
                if peer.election and peer.term == reply.term and self._is_healthy_leader(timer, e):
                    self._check_restart(peer.election)
                timer.newest_term = reply.term
            if reply.success:
                timer.successes[call.sent.to] = e.time
        if reply is None or not reply.success or e.time > call.sent.time + MAX_REPLY_TIME:
            timer.untroubled_since = e.time

    def see_not_leading(self, term: int, e: j.Said) -> None:
        """Note that GetState of a live instance has said that it does not lead."""
        if term == self._timers[e.server].term and not self._cluster.calls_other_methods:
            self._check_leader(self._timers[e.server], "said that it does not lead", e)

    def _see_election(self, timer: _Timer, term: int, e: j.Sent) -> None:
        if not (timer.has_prevotes or self._cluster.calls_other_methods):
            self._check_heartbeats(timer, term, e)
            self._check_vote(timer, term, e)
            self._check_leader(timer, "started an election", e)
        if timer.election is not None:
            timer.timeouts.append(e.time - timer.election.time)
        elif timer.reset is not None:
            timer.first_timeouts.append(e.time - timer.reset)
        is_hasty = timer.election is not None and timer.timeouts[-1] < MIN_TIMEOUT
        timer.hasty = timer.hasty + 1 if is_hasty and self._cluster.is_calling(e) else 0
        if timer.hasty == MAX_HASTY:
            text = (
                f"server {e.server} started {MAX_HASTY} elections in a row until {time_of(e)}, each less than "
                f"{MIN_TIMEOUT} s after the last; a candidate resets its election timer (Figure 2, Candidates)"
            )
            self._findings.warn("needless election", text, e, variables=("term", "timer"))
        timer.election = e
        timer.last_heartbeat = timer.last_vote = timer.last_sent = timer.reset = None

    def _check_heartbeats(self, timer: _Timer, term: int, e: j.Sent) -> None:
        """A follower starts no election while it is "receiving AppendEntries RPC from current leader"."""
        if timer.first_heartbeat is None or timer.last_heartbeat is None:
            return
        call, last = timer.last_heartbeat
        if call.term < term and e.time - last.time <= MIN_TIMEOUT and last.time - timer.first_heartbeat.time >= STEADY:
            delay = max(1, round(1000 * (e.time - last.time)))
            text = (
                f"server {e.server} started an election at {time_of(e)}, only {delay} ms "
                f"after a {call.sent.request.method} of its leader, which had reached it steadily since "
                f"{time_of(timer.first_heartbeat)}; each such request postpones an election by at least 150 ms "
                "(Figure 2, Followers; section 5.2)"
            )
            question = "does each such request restart the wait for an election, or is the timeout too short?"
            self._findings.warn("needless election", text, last, e, question=question)

    def _check_vote(self, timer: _Timer, term: int, e: j.Sent) -> None:
        """A follower starts no election right after "granting vote to candidate"."""
        if timer.last_vote is None:
            return
        call, vote = timer.last_vote
        if call.term < term and MAX_DECISION_TIME <= e.time - vote.time <= MIN_TIMEOUT:
            text = (
                f"server {e.server} voted for {call.sent.server} at {time_of(vote)}, and started an election of its "
                f"own at {time_of(e)}; a granted vote postpones an election (Figure 2, Followers)"
            )
            question = "does a vote reset the timer, and does an election wait for the newest timeout?"
            self._findings.warn("needless election", text, vote, e, question=question, is_certain=self._cluster.virtual)

    def _is_healthy_leader(self, timer: _Timer, e: j.Event) -> bool:
        """Whether a server leads the newest term that it knows, and a majority has just accepted its requests."""
        followers = sum(time > e.time - STEADY for time in timer.successes.values())
        return timer.last_sent is not None and timer.term == timer.newest_term and followers >= self._cluster.n // 2

    def _check_restart(self, sent: j.Sent) -> None:
        """A server starts as a follower (section 5.2), and so waits for an election timeout."""
        restart = self._timers[sent.server].restart
        if restart is not None and restart.time <= sent.time < restart.time + MIN_TIMEOUT:
            text = (
                f"server {sent.server} restarted at {time_of(restart)}, started an election "
                f"{1000 * (sent.time - restart.time):.0f} ms later, and so deposed a healthy leader; "
                "a server begins as a follower, with a whole election timeout (section 5.2)"
            )
            question = "does Make start the election timer before a thread first looks at it?"
            self._findings.warn("election at restart", text, sent, question=question)

    def _check_leader(self, timer: _Timer, action: str, e: j.OfServer) -> None:
        """A leader goes on until it sees a newer term (section 5.2, Figure 4), or loses contact with its followers."""
        if timer.last_sent is None or timer.newest_term > timer.term:
            return
        if timer.last_sent.time - timer.untroubled_since >= STEADY and not self._cluster.is_calling(e):
            text = (
                f"server {e.server} sent as leader of term {timer.term} at {time_of(timer.last_sent)}, and {action} at "
                f"{time_of(e)}, though its followers had answered and it had seen no newer term; a leader steps down "
                "only for a newer term (Figure 4)"
            )
            question = "does a leader ignore its election timer, and keep its role for a message of its own term?"
            if isinstance(e, j.Said):
                question = "is GetState right, and does a leader keep its role for a message of its own term?"
            self._findings.warn(
                "needless election", text, e, question=question, is_certain=self._cluster.virtual, variables=("role",)
            )

    def _check_silence(self, timer: _Timer, call: RaftCall, e: j.Began) -> None:
        """Only the current leader and a granted vote reset the timer. A server may also wait for its own Calls."""
        if timer.election is None or len(timer.timeouts) < MIN_TIMEOUTS or not self._cluster.virtual:
            return
        usual, silence = max(timer.timeouts), e.time - timer.quiet_since
        is_pestered = timer.outdated > silence / usual
        if silence > max(MIN_SILENCE, MAX_GROWTH * usual) and is_pestered and not self._cluster.is_calling(e):
            text = (
                f"server {e.server} had no leader and started no election in the {silence:.1f} s before {time_of(e)}, "
                f"while it got {timer.outdated} requests of older terms, such as a {call.sent.request.method}; its "
                f"earlier timeouts took at most {usual:.1f} s, and only the current leader and a granted vote "
                "postpone an election (Figure 2, Followers)"
            )
            self._findings.warn("postponed election", text, e)
