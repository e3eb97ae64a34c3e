"""The rule that a follower keeps the entries that it has acknowledged (section 5.3), because its leader counts them.

Only a leader of a later term may remove them. A log shows its end in two ways: in RequestVote, and by refusing a
PrevLogIndex. A single refusal proves nothing, because a handler may refuse any request, for example while it installs a
snapshot. The loss is suspected earlier, if the saved state shrinks while a follower handles an overtaken request.
"""

from collections import defaultdict
from dataclasses import dataclass, field

from labrun.labs.raft.model.cluster import REACTION_TIME, ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import Logs
from labwatch import journal as j
from labwatch.wording import time_of

RULE = "loses acknowledged entries"
MAX_REFUSALS = 3  # of acknowledged entries, within more than REACTION_TIME
MIN_ENTRY = 3  # bytes that a log entry needs at least when it is saved


@dataclass(slots=True)
class _Acknowledgement:
    """The highest index that a follower has acknowledged to its newest leader."""

    term: int
    index: int
    handled: j.OfCall  # the end of its handler
    event: j.Delivered
    refusals: list[j.Delivered] = field(default_factory=list)  # since the follower has last shown that it has the entry


class Acknowledged:
    def __init__(self, cluster: ClusterModel, logs: Logs, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._findings = findings
        # By server:
        self._acknowledged: dict[int, _Acknowledgement] = {}
        self._accepted: dict[int, RaftCall] = {}  # the request that reaches furthest, even if its reply is lost
        self._last_snapshot: dict[int, j.Began] = {}  # of InstallSnapshot
        self._leader_term: dict[int, int] = defaultdict(int)  # the highest term of a leader that has reached it
        self._newest_call: dict[int, int] = defaultdict(int)  # the number of the newest request of a leader
        self._newest_commit: dict[int, tuple[int, int]] = {}  # the highest term and LeaderCommit in such a request
        self._may_have_snapshot: set[int] = set()  # of which the rules do not know the index
        self._sizes: dict[int, int] = defaultdict(int)  # of its saved state, in bytes
        self._losses: dict[int, j.Start | j.Saved] = {}  # its last restart, or the last time that its state shrank
        self._shrunk: dict[int, j.Saved] = {}  # the last time that its state shrank, unless a restart caused that

    def see_start(self, e: j.Start) -> None:
        self._losses[e.server] = e
        self._accepted.pop(e.server, None)

    def see_saved(self, e: j.Saved) -> None:
        known, loss = self._acknowledged.get(e.server), self._losses[e.server]
        is_first = known is None or loss.number < known.handled.number or type(loss) is j.Saved
        if e.state < self._sizes[e.server] and is_first:  # after a restart, the state shrinks as a consequence
            self._losses[e.server] = self._shrunk[e.server] = e
        if e.state + MIN_ENTRY <= self._sizes[e.server]:
            self._check_removal(e)
        self._sizes[e.server] = e.state

    def see_success(self, call: RaftCall, e: j.Began) -> None:
        """Note that a follower has accepted entries."""
        known = self._accepted.get(e.server)
        if call.args.last is not None and (known is None or (call.term, call.last) > (known.term, known.last)):
            self._accepted[e.server] = call

    def _check_removal(self, e: j.Saved) -> None:
        """Figure 2, AppendEntries, rule 3: only a conflict removes entries. A snapshot also shortens a log."""
        accepted = self._accepted.get(e.server)
        if not (accepted and accepted.began) or accepted.term < self._leader_term[e.server]:
            return
        if e.snapshot or self._cluster.snapshot_of[e.server] or e.server in self._may_have_snapshot:
            return
        running = [c for c in self._cluster.open_calls.values() if c.began and not c.ended and c.sent.to == e.server]
        are_overtaken = all(call.leader is accepted.leader and call.last < accepted.last for call in running)
        if running and are_overtaken and (began := running[0].began):
            message = (
                f"server {e.server} accepted entries up to {accepted.last} at {time_of(accepted.began)}, and saved a "
                f"shorter log at {time_of(e)}, while it handled a request that ends at index {running[0].last}"
            )
            question = "does it remove only entries that conflict with new ones?"
            self._logs.report(RULE, message, accepted.began, began, question=question, is_certain=False)

    def see_began(self, call: RaftCall, e: j.Began) -> None:
        """Note a request of a leader."""
        if call.term > self._leader_term[e.server]:
            self._leader_term[e.server] = call.term
        if e.call > self._newest_call[e.server]:
            self._newest_call[e.server] = e.call
        self._newest_commit[e.server] = max(self._newest_commit.get(e.server, (0, 0)), (call.term, call.commit))
        if call.kind == "install":
            self._last_snapshot[e.server] = e
        if call.is_unreadable:
            self._may_have_snapshot.add(e.server)

    def see_acknowledgement(self, call: RaftCall, index: int, e: j.Delivered) -> None:
        known = self._acknowledged.get(call.sent.to)
        if known is None or (call.term, index) > (known.term, known.index):
            self._acknowledged[call.sent.to] = _Acknowledgement(call.term, index, call.ended or e, e)

    def see_reply(self, call: RaftCall, began: j.Began, reply: RaftMessage, e: j.Delivered) -> None:
        """Figure 2, AppendEntries, rule 2: a follower refuses only if its log lacks the entry at PrevLogIndex.

        A follower may also refuse an overtaken request, or a PrevLogIndex that it has committed.
        """
        server, previous = began.server, call.args.prevlogindex
        known = self._acknowledged.get(server)
        if known is None or previous is None or not known.term == call.term == self._leader_term[server]:
            return
        if reply.success:
            if previous >= known.index:
                known.refusals.clear()
            return
        is_fresh = known.event.number < call.sent.number and not self._may_be_overtaken(call)
        if reply.success is None or reply.term != call.term or not is_fresh:
            return
        if server in self._may_have_snapshot or self._cluster.calls_other_methods:
            return
        if self._cluster.snapshot_of[server] < previous == known.index and self._cluster.term_sent[server] <= call.term:
            known.refusals.append(e)
            is_lasting = len(known.refusals) >= MAX_REFUSALS and e.time > known.refusals[0].time + REACTION_TIME
            follows_a_loss = known.handled.number < self._losses[server].number < began.number
            # A further field, such as a sequence number, may tell the follower that a request is outdated.
            if (follows_a_loss and not call.args.says_more) or (is_lasting and not self._findings.has_stalls):
                refused = self._cluster.conventions.quote("prevlogindex", previous)
                self._report(server, known, f"refused {refused} from the same leader", e)

    def _may_be_overtaken(self, call: RaftCall) -> bool:
        """Whether the follower has got a request that the leader may have built later.

        A retry is a new Call with old contents, so the order of the Calls alone does not tell.
        """
        server = call.sent.to
        if call.sent.call != self._newest_call[server]:
            return True
        furthest_index = call.leader.arrived.get(server, 0) if call.leader else 0
        return call.last < furthest_index or (call.term, call.commit) < self._newest_commit.get(server, (0, 0))

    def see_election(self, term: int, args: RaftMessage, e: j.Sent) -> None:
        known, last = self._acknowledged.get(e.server), args.lastlogindex
        if known is None or last is None or not self._logs.trusts_last_log_index:
            return
        if (
            last < known.index
            and not self._cluster.calls_other_methods
            and self._leader_term[e.server] == known.term < term
        ):
            self._report(
                e.server, known, f"asked for votes with {self._cluster.conventions.quote('lastlogindex', last)}", e
            )

    def _report(self, server: int, known: _Acknowledgement, action: str, e: j.OfCall) -> None:
        loss = self._losses[server]
        shrunk = self._shrunk.get(server)
        question = ""
        if loss.number < known.handled.number:
            why = "a follower keeps the entries that it has acknowledged (section 5.3)"
            if isinstance(e, j.Sent):
                question = "is LastLogIndex the index of its last entry, and had it stored the entries?"
            else:
                question = "had it stored the entries, and does it find an entry by its index?"
        elif type(loss) is j.Start and shrunk and shrunk.number > known.handled.number:
            why = f"its saved state shrank at {time_of(shrunk)}, and it was restarted at {time_of(loss)} (section 5.3)"
            question = "which of the two lost the entry?"
        elif type(loss) is j.Start:
            why = f"it was restarted at {time_of(loss)} (Figure 2, State: the log is persistent)"
        elif self._cluster.snapshot_of[server]:
            why = (
                f"its saved state shrank at {time_of(loss)}: keep the entries after a snapshot, and remove only "
                "entries that conflict (Figure 13, rule 6; Figure 2, AppendEntries, rule 3)"
            )
        else:
            why = (
                f"its saved state shrank at {time_of(loss)}: remove only entries that conflict (Figure 2, "
                "AppendEntries, rule 3)"
            )
        message = (
            f"server {server} acknowledged entry {known.index} in term {known.term} at {time_of(known.handled)}, and "
            f"{action} at {time_of(e)}; {why}"
        )
        snapshot = self._last_snapshot.get(server)
        in_between = [snapshot] if snapshot and snapshot.number > known.handled.number else []
        self._logs.report(RULE, message, known.handled, *in_between, e, question=question)
