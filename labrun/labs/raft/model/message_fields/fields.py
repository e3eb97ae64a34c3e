"""Read the paper's fields from the encoded messages of a solution's class.

Suppose that a solution has this reply to AppendEntries, and sends `Reply(3, True, 7)`:

    class Reply:
        CurrentTerm: int = 0
        Success: bool = False
        MatchIndex: int = 0

`Fields(Reply, "append reply")` finds the paper's `term` and `success` among the names. The paper has no MatchIndex, so
that is one of the solution's *own* fields. `read` then turns the bytes into a RaftMessage with `term=3`, `success=True`
and `own=(7,)`.

An own field can change what a message means: this success may acknowledge the log only up to index 7. So a RaftMessage
also says which own fields were set, and the rules draw no conclusion that such a field could make false.
"""

import contextlib
import functools
from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

import labgob
from labrun.labs.raft.model.message_fields.conventions import NO_CONVENTIONS, Conventions
from labrun.labs.raft.model.message_fields.names import FIGURE, UNUSED_FIELDS, meaning_of
from labwatch.messages import plainly, sent_fields

# The number of decoded messages that are cached for each class. Most messages are heartbeats, and equal. This size and
# the sizes of the other caches in this package are guesses.
MAX_CACHED = 200


class RaftMessage(msgspec.Struct, frozen=True, gc=False):
    """A decoded message. A field of the paper is None if the class does not have it, or has it with another type.

    Indices count as those of Start and applyCh do, as far as the solution's conventions are known.
    """

    sent: dict[str, Any] | None = None  # by the names in the class. Log entries stay encoded; None: not decodable
    own: tuple[Any, ...] = ()  # the values of the fields that the paper does not have, in the order of Fields.own
    says_more: bool = False  # whether one of these fields was set, and is not known to be redundant
    limits: tuple[int, ...] = ()  # of a success: the indices in these fields that may say how much is saved
    unexplained: str = ""  # of a success: the name of a field that was set, and may limit the success in another way
    term: int | None = None
    candidateid: int | None = None
    lastlogindex: int | None = None
    lastlogterm: int | None = None
    votegranted: bool | None = None
    prevlogindex: int | None = None
    prevlogterm: int | None = None
    entries: list[msgspec.Raw] | None = None
    leadercommit: int | None = None
    success: bool | None = None
    lastincludedindex: int | None = None
    lastincludedterm: int | None = None
    command: Any = None  # of a log entry
    last: int | None = None  # the index of the last entry in AppendEntries, or PrevLogIndex if it has none


TYPES = {"votegranted": bool, "success": bool, "entries": list, "command": None}  # None: any. Other fields are int
ANSWERS = ("votegranted", "success")  # the fields that accept or refuse a request

_COMPARABLE = (int, float, str, bytes, tuple, frozenset)  # comparing other defaults could run code of the solution


Key = str | int  # the name of a field, or a position in a log entry that is a tuple


class StatusField(NamedTuple):
    """A field with an enum, a string or a number in place of Success or VoteGranted."""

    key: str
    accepting: Any
    refusing: frozenset[Any]

    def read(self, value: Any) -> bool | None:
        """Return the bool for which a value stands, or None if the trial has not shown that."""
        if value == self.accepting:
            return True
        return False if any(value == refusal for refusal in self.refusing) else None


class Fields:
    """Finds the paper's fields in the messages of one class.

    kind    the paper's message for which the class stands: a key of FIGURE
    known   the fields that were recognised by their values, because their names are unusual. It maps each name in
            FIGURE to a key of the class. The fields of log entries are called "entry term" and "entry command"
    status  the meaning of the values, if a reply's Success or VoteGranted is not a bool
    """

    def __init__(
        self,
        cls: type,
        kind: str,
        known: Mapping[str, Key] | None = None,
        conventions: Conventions = NO_CONVENTIONS,
        status: StatusField | None = None,
    ) -> None:
        known = known or {}
        self.name = cls.__name__
        self.status = status
        self._conventions = conventions
        self._kind_in_figure = kind

        # All fields of the class.
        self.defaults: dict[Key, Any] = {}
        self._names: dict[Key, str] = {}
        for field in sent_fields(cls):
            key, default = field.key if kind == "entry" else field.name, field.plain_default
            self.defaults[key] = default if issubclass(type(default), _COMPARABLE) else None
            self._names[key] = field.name

        # The paper's fields. `keys` maps their names in FIGURE to their keys in the class.
        self.keys = _recognised_by_name(self._names, kind)
        self.keys |= {name: known[name] for name in FIGURE[kind] if name in known}
        self._readers = [
            (name, key, self.defaults.get(key), TYPES.get(name, int))
            for name, key in self.keys.items()
            if name in RaftMessage.__struct_fields__
        ]

        # The solution's own fields, with their defaults. A float, such as a time, cannot be an index or a flag.
        self._own_by_key = [
            (key, default)
            for key, default in self.defaults.items()
            if key not in self.keys.values() and type(default) is not float
        ]
        self.own = [(self._names[key], default) for key, default in self._own_by_key]
        self.kind = "other" if kind == "vote" and self.own else kind  # it may be another request, such as a PreVote
        # For `offset`: the values of each own field so far, by the indices of their messages.
        self._own_values: dict[str, dict[Any, str]] = defaultdict(dict)
        self._counters: set[str] = set()  # the own fields that have differed between messages with the same indices

        # The log entries in an AppendEntries. They stay encoded until a rule needs one.
        self.entry: Fields | None = None
        self._decode_except_entries: Callable[[Any], dict[Any, Any]] | None = None
        if "entries" in self.keys:
            entries = str(self.keys["entries"])
            self.entry = _fields_of_entries(labgob.record_in_field(cls, entries), known)
            self._decode_except_entries = _plain_decoder(entries, tuple(map(str, self.defaults)))

        self.read = functools.lru_cache(MAX_CACHED)(self.decode)

    def has(self, name: str) -> bool:
        return name in self.keys

    def as_sent(self, message: RaftMessage, name: str) -> int:
        """Return one of the paper's indices as the solution has sent it, or 0 if the message does not have it."""
        if getattr(message, name) is None or message.sent is None:
            return 0
        key = str(self.keys[name])
        value: int = message.sent.get(key, self.defaults[key])
        return value

    def set_in(self, own: tuple[Any, ...]) -> list[str]:
        """Return the names of the own fields that differ from their defaults. `own` is a RaftMessage.own."""
        names = []
        for (name, default), value in zip(self.own, own, strict=True):
            if value != default and (value or default):  # empty values, such as None and 0, count as equal
                names.append(name)
        return names

    @property
    def missing(self) -> list[str]:
        """The paper's fields that the rules need, and that are not known in this class."""
        known = self.keys.keys() - set(ANSWERS) if self.has_unread_status else self.keys.keys()
        return [name for name in FIGURE[self._kind_in_figure] if name not in known and name not in UNUSED_FIELDS]

    @property
    def has_unread_status(self) -> bool:
        """Whether a field is named like Success or VoteGranted, but is no bool, and its values are not known."""
        keys = [self.keys[name] for name in ANSWERS if name in self.keys]
        return self.status is None and any(type(self.defaults[key]) in (int, str) for key in keys)

    def offset(self, message: RaftMessage, has_snapshots: bool) -> str | None:
        """Return the name of an own field that may be the offset of the message's indices, or None.

        Some leaders count indices from the end of their snapshot, and send the offset, or the true index, in an own
        field. Unlike a counter, such a field is the same in all messages with the same indices, until the first
        snapshot. Call this for each message, in order.
        """
        if not self.has("prevlogindex"):
            return None
        for name, default in self.own:
            value = (message.sent or {}).get(name, default)
            if name in self._counters or type(value) in (bool, str, bytes):
                continue
            number = repr(value)  # the value may also be a dataclass that contains the number
            earlier = self._own_values[name]
            if has_snapshots and {number} != set(earlier.values()):  # only a constant cannot be the offset
                return name
            first_with_same_indices = earlier.setdefault((message.prevlogindex, message.last), number)
            if number != first_with_same_indices:
                self._counters.add(name)
        return None

    def decode(self, data: bytes | msgspec.Raw) -> RaftMessage:
        """Decode a message. `read` does the same, with a cache."""
        sent = self._decode_fields(data)
        if sent is None:
            return RaftMessage()
        values = self._values_of_paper(sent)
        if not self.own:
            return RaftMessage(sent, **values)

        own = tuple([sent.get(key, default) for key, default in self._own_by_key])
        set_names = self.set_in(own)
        if not values.get("success"):
            return RaftMessage(sent, own, says_more=bool(set_names), **values)

        # A success, which its own fields may limit.
        set_names = [name for name in set_names if name not in self._conventions.redundant]
        limits = self._limits(own)
        unexplained = (name for name in set_names if name not in limits and name not in self._conventions.ignored)
        return RaftMessage(
            sent,
            own,
            says_more=bool(set_names),
            limits=tuple(limits.values()),
            unexplained=next(unexplained, ""),
            **values,
        )

    def _values_of_paper(self, sent: dict[Any, Any]) -> dict[str, Any]:
        """Return the paper's fields by their names in RaftMessage, with the solution's conventions applied."""
        values: dict[str, Any] = {}
        for name, key, default, kind in self._readers:
            value = sent.get(key, default)  # a field with its zero value is not sent
            if kind is list and not value:
                values[name] = []  # a heartbeat may have an empty tuple or None there
            elif self.status and name in ANSWERS:
                values[name] = self.status.read(value)
            elif kind is None or type(value) is kind:
                values[name] = value
        for name, numbering in self._conventions.numberings.items():
            if name in values:
                values[name] = numbering.to_index(values[name])
        if "prevlogindex" in values and "entries" in values:
            values["last"] = values["prevlogindex"] + len(values["entries"])
        return values

    def _limits(self, own: tuple[Any, ...]) -> dict[str, int]:
        """Return the index up to which a success acknowledges the log, for each own field that is known to say so."""
        limits = {}
        for (name, _), value in zip(self.own, own, strict=True):
            if name in self._conventions.limits and type(value) is int:
                limits[name] = self._conventions.limits[name].to_index(value)
        return limits

    def _decode_fields(self, data: bytes | msgspec.Raw) -> dict[Any, Any] | None:
        if self._decode_except_entries is not None:
            with contextlib.suppress(Exception):  # from msgspec: the entries are not a list, or the data is damaged
                return self._decode_except_entries(data)
        try:
            sent = labgob.decode_plain(data)
        except labgob.LabgobError:
            return None
        if self.kind == "entry" and type(sent) in (tuple, list):
            return dict(enumerate(sent))
        return sent if type(sent) is dict else None


_plain_decoder = functools.lru_cache(maxsize=64)(labgob.plain_decoder)  # each trial in virtual time has new classes


def plain_entry(entry: Any) -> Any:
    """Decode a log entry without its class, unless it is decoded already."""
    if type(entry) is msgspec.Raw:
        with contextlib.suppress(labgob.LabgobError):
            return labgob.decode_plain(entry)
    return entry


def parts_of_entry(entry: Any) -> dict[Key, Any]:
    """Return the fields of a log entry by name, or the elements of a tuple by position."""
    entry = plain_entry(entry)
    if type(entry) in (tuple, list):
        return dict(enumerate(entry))
    return entry if type(entry) is dict else {}


def _fields_of_entries(cls: type | None, known: Mapping[str, Key]) -> Fields | None:
    """Return the Fields of a log's entries, or None if they are unknown. `cls` is their class in the annotation."""
    known_in_entry = {name: known[f"entry {name}"] for name in FIGURE["entry"] if f"entry {name}" in known}
    if cls is None and not known_in_entry:
        return None
    return Fields(cls or tuple, "entry", known_in_entry)


def _recognised_by_name(names: dict[Key, str], kind: str) -> dict[str, Key]:
    """Find the fields whose names tell their meaning. If several names have the same meaning, none of them counts."""
    meanings = {key: meaning_of(name, kind) for key, name in names.items()}
    taken = list(meanings.values())
    found: dict[str, Key] = {
        meaning: key for key, meaning in meanings.items() if meaning in FIGURE[kind] and taken.count(meaning) == 1
    }
    unknown = (names[key] for key, meaning in meanings.items() if not meaning)
    if kind == "append" and any(plainly(name).endswith("term") for name in unknown):
        found.pop("term", None)  # one of the two terms may be an entry's
    return found
