"""Recognise a status: an enum, a string or a number that a reply has in place of Success or VoteGranted.

This is a part of `recognition`. An enum travels as its value, so it looks like a string or a number.

The search begins with one reply that must accept its request, as the search for a bool of an unknown name does. A field
is the status if its value in that reply has these properties:

1. No reply with a newer term has the value.
2. All replies with the value are alike in their other unknown fields. So their receiver cannot tell them from the first
   acceptance, even if the real status is another field.
3. The value has had its effect: a leader has gone on to later entries, or a candidate has won.
4. The trial shows that each other value is a refusal. A Raft may have several values for success, such as APPENDED and
   DUPLICATE. If the rules took one of them for a refusal, they would accuse the leader that counts it.

For votes, property 4 applies to each value separately: a candidate may count an ambiguous value as a vote.
If a property does not hold, the field stays unknown, and the rules and stages that need it are left out.
"""

import enum
import math
from bisect import bisect
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labrun.labs.raft.model.message_fields import Fields, RaftMessage, StatusField
from labwatch.messages import sent_fields
from labwatch.trial_model import Call

STATUS_TYPES = (int, str, type(None))

Leaders = Collection[tuple[int, int]]  # each a server and its term


class RequestAndReply(NamedTuple):
    """A request, and the reply of its handler if it has one."""

    call: Call
    args: RaftMessage
    reply_term: int
    unknown: Mapping[str, Any] | None  # the reply's fields that may be its status; None without a reply

    @property
    def sender(self) -> tuple[int, int]:
        """The server that has sent the request, and its term."""
        return self.call.sent.server, self.args.term or 0

    @property
    def has_newer_term(self) -> bool:
        return self.reply_term > (self.args.term or 0)

    def value(self, key: str) -> Any:
        assert self.unknown is not None
        return self.unknown[key]


class Exchanges:
    """All Calls of one method. `name` is "success" or "votegranted", and `servers` has the numbers of the group."""

    def __init__(self, calls: Sequence[Call], args: Fields, reply: Fields, name: str, servers: range) -> None:
        self.servers = servers
        keys = [reply.keys[name]] if reply.has(name) else [key for key, _ in reply.own]
        self.defaults = {str(key): reply.defaults[key] for key in keys}
        self.all = [self._read(call, args, reply) for call in calls]
        self.answered = [exchange for exchange in self.all if exchange.unknown is not None]
        self.answered.sort(key=lambda exchange: exchange.call.handled or 0.0)

    def _read(self, call: Call, args: Fields, reply: Fields) -> RequestAndReply:
        request = args.read(call.sent.request.args)
        if call.ended is None or call.ended.reply is None:
            return RequestAndReply(call, request, 0, None)
        answer = reply.read(call.ended.reply)
        sent = answer.sent or {}
        unknown = {key: sent.get(key, default) for key, default in self.defaults.items()}
        return RequestAndReply(call, request, answer.term or 0, unknown)

    def candidates(self, acceptance: RequestAndReply) -> Iterator[StatusField]:
        """Yield the fields that have the properties 1 and 2, each with all its other values as refusals.

        The field that accepts the most requests comes first. Among equal ones, a field that handlers set comes first.
        """
        ranked = []
        for key, default in self.defaults.items():
            values = [exchange.value(key) for exchange in self.answered]
            if any(type(value) not in STATUS_TYPES for value in values) or self._names_the_receiver(key, self.answered):
                continue
            accepting = acceptance.value(key)
            accepted = [exchange for exchange in self.answered if exchange.value(key) == accepting]
            if any(exchange.has_newer_term for exchange in accepted):
                continue
            if all(self._says_nothing_new(other, accepted) for other in self.defaults):
                status = StatusField(key, accepting, frozenset(values) - {accepting})
                ranked.append(((len(accepted), accepting != default), status))
        for _, status in sorted(ranked, key=lambda pair: pair[0], reverse=True):
            yield status

    def _says_nothing_new(self, key: str, exchanges: Sequence[RequestAndReply]) -> bool:
        """Whether a field of some replies is constant, or only repeats what the sender of each request knows."""
        values = [exchange.value(key) for exchange in exchanges]
        last_indices = [exchange.args.last or 0 for exchange in exchanges]
        return self._names_the_receiver(key, exchanges) or values in (
            [values[0]] * len(values),
            [exchange.args.term for exchange in exchanges],
            last_indices,
            [index + 1 for index in last_indices],
        )

    def _names_the_receiver(self, key: str, exchanges: Sequence[RequestAndReply]) -> bool:
        return all(exchange.value(key) == exchange.call.sent.to - self.servers.start for exchange in exchanges)

    def accepted(self, status: StatusField) -> list[RequestAndReply]:
        return [exchange for exchange in self.answered if exchange.value(status.key) == status.accepting]


# --- AppendEntries ---


def find_success(appends: Exchanges, snapshots: Sequence[Call], leaders: Leaders) -> StatusField | None:
    """Return the status in the replies to AppendEntries. `snapshots` has the Calls of InstallSnapshot."""
    # The first request that is not outdated meets an empty log.
    acceptance = next((exchange for exchange in appends.answered if not exchange.has_newer_term), None)
    if acceptance is None:
        return None
    for status in appends.candidates(acceptance):
        if not _has_let_leaders_go_on(status, appends):
            continue
        if all(_is_refusal_of_entries(value, status, appends, snapshots, leaders) for value in status.refusing):
            return status
    return None


def _has_let_leaders_go_on(status: StatusField, appends: Exchanges) -> bool:
    """Whether a leader has gone on after the acceptance of entries, and none has committed without an acceptance."""
    if not any(exchange.args.entries for exchange in appends.answered):
        return True  # as in part 2A, where no rule depends on a success
    highest_previous: dict[tuple[int, int], int] = defaultdict(int)  # by leader
    commits: dict[tuple[int, int], set[int | None]] = defaultdict(set)  # by leader: its values of LeaderCommit
    for exchange in appends.all:
        highest_previous[exchange.sender] = max(highest_previous[exchange.sender], exchange.args.prevlogindex or 0)
        commits[exchange.sender].add(exchange.args.leadercommit)

    accepted = appends.accepted(status)
    committing_leaders = {leader for leader, values in commits.items() if len(values) > 1}
    if not committing_leaders <= {exchange.sender for exchange in accepted}:
        return False
    with_entries = [exchange for exchange in accepted if exchange.args.entries and exchange.args.last]
    return any(highest_previous[exchange.sender] >= (exchange.args.last or 0) for exchange in with_entries)


def _is_refusal_of_entries(
    value: Any, status: StatusField, appends: Exchanges, snapshots: Sequence[Call], leaders: Leaders
) -> bool:
    """Whether a value has answered a request that no follower may accept, or is a default that no leader counts."""
    with_value = [exchange for exchange in appends.answered if exchange.value(status.key) == value]
    if any(exchange.has_newer_term for exchange in with_value):
        return True
    if value == appends.defaults[status.key] and not _has_moved_a_leader_on(with_value, appends):
        return True
    # Only before the value's first use is it certain which entries the follower may have accepted.
    first = with_value[0]
    follower = first.call.sent.to
    if (follower, first.args.prevlogterm) in leaders:
        return False  # it may have made the entry at PrevLogIndex itself
    if any(call.sent.to == follower and _has_begun_before(call, first) for call in snapshots):
        return False
    return _lacks_previous_entry(first, status, appends)


def _has_moved_a_leader_on(replies: Sequence[RequestAndReply], appends: Exchanges) -> bool:
    """Whether, after one of these replies to entries, the leader's next request to that follower began behind them."""
    requests: dict[tuple[tuple[int, int], int], list[RequestAndReply]] = defaultdict(list)  # by leader and follower
    for exchange in appends.all:
        requests[exchange.sender, exchange.call.sent.to].append(exchange)
    for reply in replies:
        if not (reply.args.entries and reply.call.delivered):
            continue
        of_link = requests[reply.sender, reply.call.sent.to]
        position = bisect(of_link, reply.call.delivered.number, key=lambda exchange: exchange.call.sent.number)
        if position < len(of_link) and (of_link[position].args.prevlogindex or 0) >= (reply.args.last or 0):
            return True
    return False


def _lacks_previous_entry(request: RequestAndReply, status: StatusField, appends: Exchanges) -> bool:
    """Whether no accepted request can have brought a follower the entry at the PrevLogIndex of `request`."""
    previous, previous_term = request.args.prevlogindex, request.args.prevlogterm
    if previous is None or previous_term is None or previous_term <= 0:
        return False
    for other in appends.all:
        if other is request or other.call.sent.to != request.call.sent.to:
            continue
        may_be_accepted = other.unknown is None or other.value(status.key) == status.accepting
        if not (may_be_accepted and _has_begun_before(other.call, request)):
            continue
        last = math.inf if other.args.last is None or other.args.says_more else other.args.last
        if last >= previous and (other.args.term or 0) >= previous_term:
            return False
    return True


def _has_begun_before(call: Call, answered: RequestAndReply) -> bool:
    """Whether the handler of a Call has begun before the handler of another request ended."""
    ended = answered.call.ended
    return call.began is not None and ended is not None and call.began.number < ended.number


# --- RequestVote ---


def find_vote(votes: Exchanges, first_request: Call | None, leaders: Leaders) -> StatusField | None:
    """Return the status in the replies to RequestVote. `first_request` is one that its voter had to grant."""
    replies: dict[tuple[int, int], list[RequestAndReply]] = {leader: [] for leader in leaders}  # that have arrived
    for exchange in votes.answered:
        sent = exchange.call.sent
        if exchange.sender in replies and exchange.call.delivered and sent.to != sent.server:
            replies[exchange.sender].append(exchange)

    grant = next((exchange for exchange in votes.answered if exchange.call is first_request), None)
    grant = grant or _reply_of_a_unanimous_election(replies)
    if grant is None:
        return None
    for status in votes.candidates(grant):
        if not (_is_final(status, votes) and _has_elected(status, votes, replies)):
            continue
        if not _may_name_a_candidate(status, grant, votes, replies):
            return status._replace(refusing=frozenset(_refusals_of_votes(status, votes, leaders)) - {status.accepting})
    return None


def _reply_of_a_unanimous_election(replies: Mapping[tuple[int, int], list[RequestAndReply]]) -> RequestAndReply | None:
    for of_leader in replies.values():
        if len(of_leader) > 1 and all(exchange.unknown == of_leader[0].unknown for exchange in of_leader):
            return of_leader[0]
    return None


def _is_final(status: StatusField, votes: Exchanges) -> bool:
    """Whether a voter repeats the accepting value if it is asked again. Otherwise that value may only mean "later"."""
    grants = set()
    for exchange in votes.answered:
        request = exchange.sender, exchange.call.sent.to
        if exchange.value(status.key) == status.accepting:
            grants.add(request)
        elif request in grants and not exchange.has_newer_term:
            return False
    return True


def _has_elected(
    status: StatusField, votes: Exchanges, replies: Mapping[tuple[int, int], list[RequestAndReply]]
) -> bool:
    """Whether some leader has got the accepting value from a majority, and other values from too few voters to win.

    The first reply alone proves nothing, because a voter that has just started may ignore candidates.
    """
    needed = len(votes.servers) // 2
    for of_leader in replies.values():
        with_value = {each.call.sent.to for each in of_leader if each.value(status.key) == status.accepting}
        with_another = {each.call.sent.to for each in of_leader if each.value(status.key) != status.accepting}
        if len(with_value) >= needed > len(with_another):
            return True
    return False


def _refusals_of_votes(status: StatusField, votes: Exchanges, leaders: Leaders) -> Iterator[Any]:
    """Yield the values with which a voter has answered an outdated request, or two candidates of one term.

    A candidate counts as its own first voter. The term's leader is left out: anybody may grant its late request.
    """
    candidates = {exchange.sender for exchange in votes.all}
    first_answered: dict[tuple[int, int, Any], int] = {}  # by voter, term and value: a candidate
    for exchange in votes.answered:
        voter, (candidate, term), value = exchange.call.sent.to, exchange.sender, exchange.value(status.key)
        if exchange.has_newer_term:
            yield value
        elif exchange.sender not in leaders:
            is_rival = voter != candidate and (voter, term) in candidates
            if is_rival or first_answered.setdefault((voter, term, value), candidate) != candidate:
                yield value


def _may_name_a_candidate(
    status: StatusField,
    grant: RequestAndReply,
    votes: Exchanges,
    replies: Mapping[tuple[int, int], list[RequestAndReply]],
) -> bool:
    """Whether the field may instead be the number of the server that has got the vote, and would then say otherwise.

    The number may count from 0 or from 1. A member of an enum is no such number, although it travels as one.
    """
    defaults = {field.name: field.default for field in sent_fields(grant.call.sent.request.reply_type)}
    if type(status.accepting) is not int or isinstance(defaults.get(status.key), enum.Enum):
        return False
    offset = status.accepting - grant.call.sent.server
    if offset + votes.servers.start not in (0, 1):
        return False

    def names_sender(exchange: RequestAndReply) -> bool:
        return bool(exchange.value(status.key) == exchange.call.sent.server + offset)

    if not all(any(map(names_sender, of_leader)) for of_leader in replies.values() if of_leader):
        return False  # a server has won without its number in any reply
    return any(names_sender(each) != (each.value(status.key) == status.accepting) for each in votes.answered)
