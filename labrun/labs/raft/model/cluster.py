"""The known facts about the Rafts of one group: their Calls, and the terms and leaders that these show.

The rules read a ClusterModel while it grows, so it has only what is certain and cheap. `history` adds the events of a
whole trial for diagnoses and views, and `likely` adds guesses for hunts.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec

from labrun.labs.raft.model.message_fields import METHODS, Method, RaftMessage, Vocabulary
from labwatch import journal as j
from labwatch.trial_model import Call, ServerEvents, TrialModel

# The seconds in which a server must act on a message, such as a newer term or an acknowledgement. The value is a guess.
# No rule of safety depends on it.
REACTION_TIME = 0.3

NO_MESSAGE = RaftMessage()
PAPER_KINDS = frozenset(METHODS.values())  # the kinds of messages in the paper


class SentEntry(NamedTuple):
    term: int
    command: Any
    sent: j.Sent  # the first message with it
    encoded: msgspec.Raw


class VoteReply(NamedTuple):
    """A delivered reply to RequestVote. It may be a vote unless it is a plain refusal."""

    voter: int
    event: int  # the number of its delivery


@dataclass(slots=True, eq=False)
class Leader:
    """The messages of a leader in one term, and the entries that its followers have."""

    server: int
    term: int
    first: j.Sent  # its first message
    log: dict[int, SentEntry] = field(default_factory=dict)  # the entries that it has sent, by index
    last: int = 0  # the highest index that it has sent
    previous_terms: dict[int, int | None] = field(default_factory=dict)  # by PrevLogIndex: PrevLogTerm
    first_of_term: float = math.inf  # the lowest index with an entry of the leader's own term, as far as known
    first_entry: float = math.inf  # the same, among the entries that it has sent
    last_requests: dict[int, RaftMessage] = field(default_factory=dict)  # by peer, of AppendEntries
    first_commit: int | None = None  # LeaderCommit in the first message of the term
    arrived: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that has reached its handler
    acknowledged: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that may be acknowledged
    stored: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that is certainly stored
    stored_at: dict[tuple[int, int], float] = field(default_factory=dict)  # by peer and index: when the leader knew
    majorities: list[tuple[int, j.Event]] = field(default_factory=list)  # (index, event when a majority may have it)
    may_commit: int = 0  # the highest index of its term that a majority may have, or that all servers may have
    surely_committed: int = 0  # the highest index of its term that a majority certainly has


class RaftCall(Call, kw_only=True):
    """A Call between two Rafts. A field of `args` or `reply` is None if the message does not have it."""

    method: Method
    kind: str  # a value of METHODS, or "other", which includes a RequestVote with fields that may mark a PreVote
    known_kind: str  # for rules: also "other" for a RequestVote whose CandidateId is not its sender
    args: RaftMessage
    term: int  # of the request; 0 if it has no positive one
    reply: RaftMessage = NO_MESSAGE  # from the end of the handler on, even if the reply is lost
    leader: Leader | None = None  # of AppendEntries and InstallSnapshot from a live instance
    field_for_entries: str = ""  # a further field of AppendEntries that is set, and can hold entries, even compressed
    opens_term: bool = False  # whether a live sender has sent no request of this term or a later one before
    newer_term: int = 0  # the receiver's term when the handler began, if it had sent requests of a newer one
    snapshot: int = 0  # the highest index that the receiver's snapshot may have had when it answered
    commit_bound: int = 0  # the highest index that the receiver may consider committed because of it; set by the rules

    @property
    def previous(self) -> int | None:
        """PrevLogIndex."""
        return self.args.prevlogindex

    @property
    def entries(self) -> Sequence[msgspec.Raw]:
        return self.args.entries or ()

    @property
    def commit(self) -> int:
        """LeaderCommit, or 0."""
        return self.args.leadercommit or 0

    @property
    def last(self) -> int:
        """The index of the last entry in AppendEntries, or PrevLogIndex if it has none."""
        return self.args.last or (self.previous or 0) + len(self.entries)

    def term_of_entry(self, index: int) -> int | None:
        """Return the term that AppendEntries gives for an index, or None if the request does not tell."""
        if self.previous is None or index == self.previous:
            return self.args.prevlogterm
        entry = self.method.args.entry
        if entry is None or not self.previous < index <= self.last:
            return None
        return entry.decode(self.entries[index - self.previous - 1]).term

    @property
    def acknowledged(self) -> int:
        """The last index that a success acknowledges: the request's, unless the reply says that less is saved."""
        if self.reply.says_more and (self.previous or 0) < self.snapshot:
            return min(self.last, self.snapshot, *self.reply.limits)  # the reply may only point to the snapshot's end
        return min(self.last, *self.reply.limits) if self.reply.limits else self.last

    @property
    def asks_for_vote(self) -> bool:
        """Whether this is likely to be a real RequestVote: it sets no field that may mark a PreVote."""
        if self.kind == "vote":
            return True
        return self.method.kind == "vote" and not self.args.says_more

    @property
    def is_unreadable(self) -> bool:
        """Whether a request of a leader may bring entries or a snapshot in fields that the rules do not know."""
        return self.args.says_more or (self.args.last is None and self.args.lastincludedindex is None)

    @property
    def reply_term(self) -> int:
        """The term in the delivered reply, or 0."""
        return (self.reply.term or 0) if self.delivered else 0

    @property
    def yes(self) -> bool | None:
        """VoteGranted or Success in the delivered reply. A newer term is a refusal, because the sender steps down."""
        if not self.delivered:
            return None
        agrees = self.reply.votegranted if self.kind == "vote" else self.reply.success
        return agrees and not self.reply_term > self.term > 0


@dataclass
class RaftServer(ServerEvents):
    """A server, with the answers and messages that its Raft gave to the service. Only a History fills them in."""

    states: list[j.Said] = field(default_factory=list)  # the answers of GetState that have the right types
    messages: list[j.Applied | j.AppliedSnapshot] = field(default_factory=list)  # on applyCh
    ignored: list[j.Ignored] = field(default_factory=list)  # other messages on applyCh
    applied: list[j.Applied] = field(default_factory=list)  # the commands in `messages` whose index is an int
    applied_snapshots: list[j.AppliedSnapshot] = field(default_factory=list)  # the snapshots in `messages`
    made_snapshots: list[j.MadeSnapshot] = field(default_factory=list)  # by its service

    @property
    def snapshots(self) -> list[j.MadeSnapshot | j.AppliedSnapshot]:
        return [*self.made_snapshots, *self.applied_snapshots]

    def applied_in(self, incarnation: int) -> list[j.Applied]:
        return [put for put in self.applied if put.incarnation == incarnation]


class ClusterModel(TrialModel[RaftCall, RaftServer]):
    """The Rafts of one group, and their messages. It leaves out the Calls of clients.

    durable   whether servers must survive crashes with their state
    virtual   whether the trial runs in virtual time
    """

    def __init__(
        self, vocabulary: Vocabulary, *, keeps_calls: bool, durable: bool = False, virtual: bool = False
    ) -> None:
        super().__init__(RaftServer, keeps_calls=keeps_calls)
        self.vocabulary = vocabulary
        self.conventions = vocabulary.conventions
        self.durable = durable
        self.virtual = virtual
        self.calls_other_methods = False  # whether servers call methods that are not in the paper, except for PreVote
        self.first_seen: dict[int, int] = {0: 0}  # by term: the number of the first event with it
        self.term_sent: dict[int, int] = defaultdict(int)  # by server: the highest term in its requests
        self.leader_of: dict[tuple[int, int], Leader] = {}  # by term and server
        self.votes: dict[tuple[int, int], list[VoteReply]] = defaultdict(list)  # by candidate and term
        self.snapshot_of: dict[int, int] = defaultdict(int)  # by server: the last index that its snapshots may cover
        self._made_snapshots: set[tuple[int, int]] = set()  # the index and the size of each, by any service
        self._marks_of_others: set[tuple[str, Any]] = set()  # see `_is_from_a_leader`
        self._campaigns: set[tuple[int, int]] = set()  # each term and server with a request for a vote
        self._unknown_requests: dict[tuple[int, int], j.Sent] = {}  # by the sender's term and number: the first one

    def voters(self, act: j.OfServer, term: int) -> list[int]:
        """Return the servers whose votes for a term a server may have had before one of its acts, including itself."""
        others = {vote.voter for vote in self.votes[act.server, term] if vote.event < act.number}
        return sorted({act.server, *others})

    def may_have_won(self, server: int, term: int, before: j.Event) -> bool:
        """Whether a server may have acted as a term's leader before an event. An unknown method may be a heartbeat.

        From then on, a vote for this server decides nothing. So a follower may note its leader in votedFor.
        """
        leader = self.leader_of.get((term, server))
        requests = leader.first if leader else None, self._unknown_requests.get((term, server))
        return any(request.number <= before.number for request in requests if request)

    def may_have_led(self, server: int, term: int) -> bool:
        """Whether a server may have made the entries of a term. A leader may crash before its first message."""
        return (term, server) in self.leader_of or all((term, other) not in self.leader_of for other in self.numbers)

    def is_calling(self, e: j.OfServer) -> bool:
        """Whether the live instance of the event's server has Calls in progress that began before the event."""
        others = (call.sent for call in self.open_calls.values() if call.sent is not e)
        return any(sent.server == e.server and self.is_live(sent) for sent in others)

    def accepting_status(self, call: RaftCall) -> str:
        status = call.method.reply.status
        return status.key if status and (call.reply.success or call.reply.votegranted) else ""

    def new_call(self, e: j.Sent) -> RaftCall | None:
        if e.server < 0:
            return None
        method = self.vocabulary.method_of(e.request)
        kind, args = method.args.kind, method.args.read(e.request.args)
        term = args.term if args.term and args.term > 0 else 0  # a field with other values has another meaning
        if method.kind == "vote":
            self._campaigns.add((term, e.server))
        elif kind == "append" and args.says_more and not self._is_from_a_leader(e.server, term, method, args):
            kind = "other"
        known_kind = "other" if kind == "vote" and args.candidateid != e.server - self.numbers.start else kind
        call = RaftCall(e, method=method, kind=kind, known_kind=known_kind, args=args, term=term)
        if kind == "append" and args.says_more:
            call.field_for_entries = self._field_for_entries(method, args)
        if method.is_unknown:
            self.calls_other_methods = True
            self._unknown_requests.setdefault((self.term_sent[e.server], e.server), e)
        if term not in self.first_seen:
            self.first_seen[term] = e.number
        if term and known_kind != "other" and self.is_live(e):
            if kind != "vote":
                key = term, e.server
                call.leader = self.leader_of.get(key) or self.leader_of.setdefault(key, Leader(e.server, term, e))
            if term > self.term_sent[e.server]:
                self.term_sent[e.server], call.opens_term = term, True
        return call

    def _field_for_entries(self, method: Method, args: RaftMessage) -> str:
        for (name, _), value in zip(method.args.own, args.own, strict=True):
            is_snapshot = isinstance(value, bytes) and (args.prevlogindex, len(value)) in self._made_snapshots
            if value and isinstance(value, bytes | list | tuple | dict) and not is_snapshot:
                return name
        return ""

    def _is_from_a_leader(self, server: int, term: int, method: Method, args: RaftMessage) -> bool:
        """Whether an AppendEntries that sets further fields is meant as a leader's.

        Some designs let any server send one with a flag, for example as a ping. The first sender that has not even
        asked for votes in its term shows the flag.
        """
        further = dict(zip((name for name, _ in method.args.own), args.own, strict=True))
        marks = {(name, further[name]) for name in method.args.set_in(args.own) if isinstance(further[name], int | str)}
        has_unreadable_campaign = self.calls_other_methods or (0, server) in self._campaigns
        if args.term == 0:  # no server leads yet, so even a number may be the flag
            self._marks_of_others |= marks
        elif term and (term, server) not in self._campaigns and not has_unreadable_campaign:
            self._marks_of_others |= {(name, value) for name, value in marks if type(value) is not int}
        return marks.isdisjoint(self._marks_of_others)

    def see_began(self, e: j.Began) -> RaftCall | None:
        if call := super().see_began(e):
            if self.term_sent[e.server] > call.term > 0 and call.known_kind != "other":
                call.newer_term = self.term_sent[e.server]
            if call.args.lastincludedindex is not None:
                self.note_snapshot(e.server, call.args.lastincludedindex)
        return call

    def see_ended(self, e: j.Ended) -> RaftCall | None:
        call = super().see_ended(e)
        if call and e.reply is not None:
            call.reply = call.method.reply.read(e.reply)
            if call.reply.says_more:
                call.snapshot = self.snapshot_of[call.sent.to]
        return call

    def see_delivered(self, e: j.Delivered) -> RaftCall | None:
        call = super().see_delivered(e)
        if not call:
            return call
        term = call.reply.term
        if term and term > 0:
            self.first_seen.setdefault(term, e.number)
        if call.known_kind == "vote":
            is_plain_refusal = call.reply.votegranted is False and not call.reply.says_more
            if not is_plain_refusal:
                self.votes[call.sent.server, call.term].append(VoteReply(call.sent.to, e.number))
        return call

    def see_said(self, e: j.Said) -> None:
        if e.term is not None and self.is_live(e):
            self.first_seen.setdefault(e.term, e.number)

    def see_took(self, e: j.Took) -> None:
        if e.leads and e.term is not None and self.is_live(e):
            self.first_seen.setdefault(e.term, e.number)

    def see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        if type(e.index) is int:
            self._made_snapshots.add((e.index, e.size))
        self.note_snapshot(e.server, e.index)

    def see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self.note_snapshot(e.server, e.index)

    def note_snapshot(self, server: int, index: int) -> None:
        if type(index) is int:
            self.snapshot_of[server] = max(self.snapshot_of[server], index)
