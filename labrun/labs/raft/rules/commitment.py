"""The rules of commitment (section 5.4): which entries a leader may commit, and which votes would endanger them."""

from collections import defaultdict

from labrpc.harness.wording import named_servers
from labrun.labs.raft.model.cluster import ClusterModel, Leader, RaftCall
from labrun.labs.raft.model.message_fields import RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labrun.labs.raft.rules.logs import Logs
from labwatch import journal as j
from labwatch.wording import time_of

COMMIT_RULES = "commitment and saved entries"  # only a commit shows that a success is an acknowledgement
ADVICE = "send the index of the last committed entry"


class Commitment:
    """The entries that followers have acknowledged, and the indices that each instance may consider committed."""

    def __init__(self, cluster: ClusterModel, logs: Logs, findings: Findings) -> None:
        self._cluster = cluster
        self._logs = logs
        self._findings = findings
        self.trusts_successes = False  # whether a commit has shown that a success is an acknowledgement
        self.unexplained = ""  # a field of successes that may limit what they acknowledge
        self.successes_say_more = False
        self._trusts_leader_commit: bool | None = None  # whether LeaderCommit counts as the lab does
        self._sends_whole_commit = False  # whether a LeaderCommit has been above min(commitIndex, matchIndex)
        self._last_led: dict[int, Leader] = {}  # by server: the last term that it has led since its start
        self._last_applied: dict[int, int] = defaultdict(int)  # by server
        self._anticipated: dict[tuple[Leader, int], j.Sent] = {}  # by LeaderCommit: see `_counts_the_receiver`
        # By server and incarnation: the highest index that it may know to be committed.
        self._committed: dict[int, dict[int, int]] = defaultdict(lambda: defaultdict(int))

    def see_start(self, e: j.Start) -> None:
        self._last_led.pop(e.server, None)

    def see_new_leader(self, leader: Leader) -> None:
        self._last_led[leader.server] = leader

    def see_applied(self, e: j.Applied) -> None:
        self._last_applied[e.server] = e.index
        leader = self._last_led.get(e.server)
        # A LeaderCommit that counts its receiver holds only for that receiver. The leader must wait for the reply.
        if leader and e.index > leader.may_commit and (request := self._anticipated.get((leader, e.index))):
            has_been_deposed = max(self._cluster.first_seen) > leader.term
            if not has_been_deposed:
                self._check_uncounted_commit(leader, e.index, request)
        if leader is None or not leader.acknowledged:
            self.may_know(e, e.index)  # a Raft may save its commitIndex, and apply up to there after a restart

    def see_began(self, call: RaftCall, leader: Leader) -> None:
        """Note the entries that a request of a leader may have brought to a peer."""
        last = leader.last if call.is_unreadable else call.args.last or call.args.lastincludedindex or 0
        if last > leader.arrived.get(call.sent.to, 0):
            leader.arrived[call.sent.to] = last

    def see_reply(self, call: RaftCall, leader: Leader, reply: RaftMessage, e: j.Delivered) -> None:
        """Note the entries that a reply to a leader may acknowledge."""
        args = call.args
        last = 0 if reply.success is False else args.last or args.lastincludedindex or 0
        is_detailed_refusal = reply.says_more and reply.success is False
        are_successes_plain = self.trusts_successes and not self.unexplained
        if is_detailed_refusal and are_successes_plain:
            last = (args.prevlogindex or 0) - 1  # a refusal may name an entry that the leader finds in its own log
        elif reply.says_more:  # it may tell of older entries, and of those from any request that has arrived
            last_of_older_terms = int(min(leader.first_of_term - 1, leader.last))
            last = max(last_of_older_terms, leader.arrived.get(call.sent.to, 0))
        self._acknowledge(leader, e, call.sent.to, last)

    def see_success(self, call: RaftCall, index: int, leader: Leader, reply: RaftMessage, e: j.Delivered) -> bool:
        """Note a successful reply to AppendEntries. Return whether it seems to acknowledge entries up to `index`."""
        peer = call.sent.to
        self.successes_say_more |= reply.says_more
        self.unexplained = self.unexplained or reply.unexplained
        if not call.args.entries or self._cluster.calls_other_methods:
            return False  # a handler may answer a heartbeat without checking the log
        leader.stored_at.setdefault((peer, index), e.time)
        if index > leader.stored.get(peer, 0):
            leader.stored[peer] = index
            majority = _majority(leader.stored, self._cluster.n, leader.server)
            if majority >= leader.first_entry:
                leader.surely_committed = majority
        return True

    def _acknowledge(self, leader: Leader, e: j.Delivered, peer: int, index: int) -> None:
        """Note that a peer may have acknowledged the entries up to this index."""
        if index <= leader.acknowledged.get(peer, 0):
            return
        leader.acknowledged[peer] = index
        majority = _majority(leader.acknowledged, self._cluster.n, leader.server)
        if majority > (leader.majorities[-1][0] if leader.majorities else 0):
            leader.majorities.append((majority, e))
        if majority >= leader.first_of_term:
            leader.may_commit = majority
        elif len(leader.acknowledged.keys() - {leader.server}) == self._cluster.n - 1:
            # 5.4.2: an older entry is safe if it "is stored on every server".
            leader.may_commit = min(index for peer, index in leader.acknowledged.items() if peer != leader.server)
        self.may_know(e, leader.may_commit)

    def may_know(self, e: j.OfServer, index: int) -> None:
        """Note that the instance of an event may consider this index committed from now on."""
        known = self._committed[e.server]
        if index > known[e.incarnation]:
            known[e.incarnation] = index

    def check_vote(self, call: RaftCall, e: j.Delivered) -> None:
        """5.4.1: "the voter denies its vote if its own log is more up-to-date than that of the candidate".

        A voter keeps a committed entry if it acknowledged it in the term of the commit or later.
        """
        voter, term, last_index, last_term = call.sent.to, call.term, call.args.lastlogindex, call.args.lastlogterm
        if not self._logs.trusts_last_log_index or last_index is None or last_term is None:
            return
        for leader in self._cluster.leader_of.values():
            index = leader.surely_committed
            if not index or leader.term >= term or (last_term, last_index) >= (leader.term, index):
                continue
            for later in self._cluster.leader_of.values():
                if leader.term <= later.term < term and later.stored.get(voter, 0) >= index:
                    message = (
                        f"server {voter} voted for {call.sent.server} in term {term} at {time_of(e)}, whose log ends "
                        f"with entry {last_index} of term {last_term}; it had acknowledged the committed "
                        f"entry {index} of term {leader.term} (section 5.4.1; Figure 2, RequestVote, rule 2)"
                    )
                    self._logs.report("vote for an older log", message, call.sent, e)

    def check_commit(self, leader: Leader, commit: int, last: int, e: j.Sent) -> None:
        """5.4.2: "only log entries from the leader's current term are committed by counting replicas"; Figure 2,
        Leaders, rule 4.

        A leader also knows what was committed in earlier terms: from a LeaderCommit that reached it, from a snapshot,
        from fields that Figure 2 does not have, or from a saved commitIndex. Its first message may contain that index.
        A leader that sends min(commitIndex, matchIndex) may send it later. `last` is the request's last index.
        """
        if self._trusts_leader_commit is None:
            self._trusts_leader_commit = commit == 0
            if not self._trusts_leader_commit:
                self._findings.skip_logs(
                    f"{COMMIT_RULES}, because LeaderCommit is {commit} before anything is committed; {ADVICE}"
                )
        if not self._trusts_leader_commit or self._cluster.calls_other_methods:
            return
        if commit > self._logs.highest_index:
            self._trusts_leader_commit = False
            self._findings.skip_logs(f"{COMMIT_RULES}, because LeaderCommit is beyond the end of every log; {ADVICE}")
            return
        self._sends_whole_commit |= commit > leader.acknowledged.get(e.to, 0)
        has_applied_it = self._last_applied[e.server] >= commit
        if not has_applied_it and self._counts_the_receiver(leader, commit, last, e.to):
            self._anticipated.setdefault((leader, commit), e)
            return
        if leader.first_commit is None:
            leader.first_commit = commit
        elif commit > leader.first_commit and commit > leader.may_commit:
            self._check_uncounted_commit(leader, commit, e)
        self.may_know(e, commit)
        if leader.surely_committed and commit >= leader.first_entry:
            self.trusts_successes = True

    def _counts_the_receiver(self, leader: Leader, commit: int, last: int, receiver: int) -> bool:
        """Whether LeaderCommit is not true yet, but becomes true when the receiver accepts the request."""
        if commit <= leader.may_commit or commit < leader.first_of_term:
            return False
        with_receiver = leader.acknowledged | {receiver: max(last, leader.acknowledged.get(receiver, 0))}
        return commit <= _majority(with_receiver, self._cluster.n, leader.server)

    def _check_uncounted_commit(self, leader: Leader, commit: int, e: j.Sent) -> None:
        """Check a new LeaderCommit that the leader may not conclude from the replies in its term.

        If it knew this index before a restart, the entry is committed, and safety holds. But it may still have counted
        the replicas of an older term's entry.
        """
        counted = next((event for index, event in leader.majorities if index >= commit), None)
        was_known = commit <= self.may_be_known_to(e.server)
        if was_known and (counted is None or self._may_remember(commit, e)):
            return
        said = f"server {e.server}, leader of term {leader.term},"
        sent = f"{self._cluster.conventions.quote('leadercommit', commit)} at {time_of(e)}"
        entry = leader.log.get(commit)
        entry_term = entry.term if entry else leader.previous_terms.get(commit)
        if counted is not None and entry_term is not None and entry_term < leader.term:
            message = (
                f"{said} committed index {commit}, an entry of term {entry_term}, when a majority had it "
                f"({sent}); only entries of its own term may be committed by counting replicas "
                "(section 5.4.2, Figure 8)"
            )
            self._logs.report("commits an older term", message, counted, e)
            return
        of = f"an entry of term {entry_term}, " if entry_term is not None else ""
        holders = [peer for peer, index in sorted(leader.acknowledged.items()) if index >= commit and peer != e.server]
        who = f"{'' if counted else 'only '}{named_servers(holders)}" if holders else "no follower"
        message = (
            f"{said} sent {sent}, {of}when {who} had acknowledged that entry (section 5.4.2; Figure 2, Leaders, rule 4)"
        )
        if counted is None:
            self._logs.report("commits too early", message, entry.sent if entry else e, e)
        else:  # a majority has the entry, so only its term can be at fault
            self._logs.report("commits an older term", message, entry.sent if entry else e, e)

    def _may_remember(self, commit: int, e: j.Sent) -> bool:
        """Whether the running instance of a leader may know a commit index that an earlier instance knew."""
        if not (self._cluster.virtual and self._sends_whole_commit):
            return True  # a saved commitIndex may show late, both in its messages and on applyCh
        return commit <= max(self._cluster.snapshot_of[e.server], self._committed[e.server][e.incarnation])

    def may_be_known_to(self, server: int) -> int:
        """Return the highest index that any incarnation of a server may know to be committed."""
        return max(self._cluster.snapshot_of[server], *self._committed[server].values(), 0)


def _majority(acknowledged: dict[int, int], n: int, leader: int) -> int:
    """Return the highest index that a majority of n servers has, the leader included, or 0."""
    others = sorted(index for peer, index in acknowledged.items() if peer != leader)
    needed = n // 2
    return others[-needed] if 0 < needed <= len(others) else 0  # 0 if n is 1
