"""Read the paper's fields from the encoded messages of a solution's class."""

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

    known   the keys of fields whose names do not tell, by their names in FIGURE. Those of log entries are called
            "entry term" and "entry command"
    status  the meaning of the values, if a reply's Success or VoteGranted is no bool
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
        self.status = status
        self._conventions = conventions
        self.name = cls.__name__
        self._figure = kind
        self.entry: Fields | None = None  # the fields of log entries
        self.defaults: dict[Key, Any] = {}
        self._names: dict[Key, str] = {}
        for field in sent_fields(cls):
            key, default = field.key if kind == "entry" else field.name, field.plain_default
            self.defaults[key] = default if issubclass(type(default), _COMPARABLE) else None
            self._names[key] = field.name
        # By name in FIGURE:
        self.keys = _named(self._names, kind)
        self.keys |= {n: known[n] for n in FIGURE[kind] if n in known}
        self._readers = [
            (name, key, self.defaults.get(key), TYPES.get(name, int))
            for name, key in self.keys.items()
            if name in RaftMessage.__struct_fields__
        ]
        # The fields that the paper does not have, with their defaults. A float, such as a time, is no index or flag.
        self._own = [
            (key, default)
            for key, default in self.defaults.items()
            if key not in self.keys.values() and type(default) is not float
        ]
        self.own = [(self._names[key], default) for key, default in self._own]
        self._numbers: dict[str, dict[Any, str] | None] = defaultdict(dict)  # for `offset`; None: a counter
        self.kind = "other" if kind == "vote" and self.own else kind  # it may be another request, such as a PreVote
        self._keeping_entries: Callable[[Any], dict[Any, Any]] | None = None
        if "entries" in self.keys:
            entries = str(self.keys["entries"])
            of_entries = {name: known[f"entry {name}"] for name in FIGURE["entry"] if f"entry {name}" in known}
            if entry := labgob.record_in_field(cls, entries) or (tuple if of_entries else None):
                self.entry = Fields(entry, "entry", of_entries)
            self._keeping_entries = _plain_decoder(entries, tuple(map(str, self.defaults)))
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
        """Return the names of the fields in RaftMessage.own that lack their defaults, which may be unknown."""
        names = []
        for (name, default), value in zip(self.own, own, strict=True):
            if value != default and (value or default):  # empty values, such as None and 0, count as equal
                names.append(name)
        return names

    @property
    def missing(self) -> list[str]:
        """The paper's fields that the rules need, and that are not known in this class."""
        known = self.keys.keys() - set(ANSWERS) if self.has_unread_status else self.keys.keys()
        return [name for name in FIGURE[self._figure] if name not in known and name not in UNUSED_FIELDS]

    @property
    def has_unread_status(self) -> bool:
        """Whether a field is named like Success or VoteGranted, but is no bool, and its values are not known."""
        keys = [self.keys[name] for name in ANSWERS if name in self.keys]
        return self.status is None and any(type(self.defaults[key]) in (int, str) for key in keys)

    def offset(self, message: RaftMessage, has_snapshots: bool) -> str | None:
        """Return the name of a field that may say from where the message's indices count, or None.

        Some leaders count from the end of their snapshot, and send this end, or an index that counts from the beginning
        of the log, in a field that the paper does not have. Before the first snapshot, this number is the same in all
        messages with the same indices; a counter is not. This needs all messages in their order.
        """
        if not self.has("prevlogindex"):
            return None
        for name, default in self.own:
            value, known = (message.sent or {}).get(name, default), self._numbers[name]
            if known is not None and type(value) not in (bool, str, bytes):
                number = repr(value)  # or a dataclass that contains it
                if has_snapshots and {number} != set(known.values()):
                    return name
                if known.setdefault((message.prevlogindex, message.last), number) != number:
                    self._numbers[name] = None
        return None

    def decode(self, data: bytes | msgspec.Raw) -> RaftMessage:
        sent = self._decode_fields(data)
        if sent is None:
            return RaftMessage()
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
        if not self.own:
            return RaftMessage(sent, **values)
        own = tuple([sent.get(key, default) for key, default in self._own])
        more = self.set_in(own)
        if not values.get("success"):
            return RaftMessage(sent, own, bool(more), **values)
        more = [name for name in more if name not in self._conventions.redundant]
        limits = self._limits(own)
        unexplained = next((name for name in more if name not in limits and name not in self._conventions.ignored), "")
        return RaftMessage(sent, own, bool(more), tuple(limits.values()), unexplained, **values)

    def _limits(self, own: tuple[Any, ...]) -> dict[str, int]:
        numberings = self._conventions.limits
        pairs = zip(self.own, own, strict=True)
        return {name: numberings[name].to_index(n) for (name, _), n in pairs if name in numberings and type(n) is int}

    def _decode_fields(self, data: bytes | msgspec.Raw) -> dict[Any, Any] | None:
        if self._keeping_entries is not None:
            with contextlib.suppress(Exception):  # of msgspec: the entries are no list, or the data is damaged
                return self._keeping_entries(data)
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


def _named(names: dict[Key, str], kind: str) -> dict[str, Key]:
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
