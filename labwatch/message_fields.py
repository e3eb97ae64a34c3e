"""The fields of the paper's messages (Figures 2 and 13) in a solution's classes.

Case and underscores do not matter (`PrevLogIndex`, `prev_log_index`), and some other names are known (`PrevIndex`). The
methods are RequestVote, AppendEntries and InstallSnapshot; the paper has no others.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import typing
from collections import defaultdict
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any

import msgspec

import labgob

MAX_CACHED = 200  # decoded messages of a class

FIGURE = {
    "vote": ("term", "candidateid", "lastlogindex", "lastlogterm"),
    "vote reply": ("term", "votegranted"),
    "append": ("term", "leaderid", "prevlogindex", "prevlogterm", "entries", "leadercommit"),
    "append reply": ("term", "success"),
    "install": ("term", "leaderid", "lastincludedindex", "lastincludedterm", "offset", "data", "done"),
    "install reply": ("term",),
    "entry": ("term", "command"),
    "other": ("term",),
}
"""The fields of each kind of message."""

ALIASES = {
    "term": ("currentterm",),
    "candidateid": ("candidate", "candidateindex"),
    "lastlogindex": ("lastindex", "lastlogidx", "lastidx"),
    "lastlogterm": ("lastterm",),
    "votegranted": ("granted", "grantvote", "grantedvote"),
    "leaderid": ("leader", "leaderindex"),
    "prevlogindex": ("previndex", "prevlogidx", "previdx", "previouslogindex", "previousindex"),
    "prevlogterm": ("prevterm", "previouslogterm", "previousterm"),
    "entries": ("logentries", "newentries"),
    "leadercommit": ("commit", "commitindex", "leadercommitindex", "leadercommitidx"),
    "success": ("succeeded", "successful"),
    "lastincludedindex": ("snapshotindex", "lastincludedidx"),
    "lastincludedterm": ("snapshotterm",),
    "command": ("cmd",),
}
"""Other names of fields. If a class has several names of one field, none is taken for it."""

_PAPER_NAMES = {alias: name for name, aliases in ALIASES.items() for alias in aliases}

METHODS = {"requestvote": "vote", "appendentries": "append", "installsnapshot": "install"}

_WORDS = "CandidateId LastLogIndex LastLogTerm VoteGranted PrevLogIndex PrevLogTerm LeaderCommit LastIncludedIndex"
SPELT = {name.lower(): name for name in _WORDS.split()}
"""The paper's spelling of fields with several words."""


@functools.lru_cache(maxsize=256)  # columns and pictures look for fields in every log entry of every message
def plainly(name: str) -> str:
    """A name without case and underscores, for comparisons."""
    return name.replace("_", "").lower()


@functools.lru_cache(maxsize=256)
def kind_of(method: str) -> str:
    """The kind of a request, by its method as in "Raft.AppendEntries": a value of METHODS, or "other"."""
    return METHODS.get(plainly(method.rpartition(".")[2]), "other")


class Message(msgspec.Struct, frozen=True, gc=False):
    """A decoded message. A field of the paper is None if the class does not have it, or has it with another type."""

    sent: dict[str, Any] | None = None  # by the names in the class. Log entries stay encoded; None: not decodable
    says_more: bool = False  # whether a field that the paper does not have was set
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
    command: Any = None  # of a log entry

    @property
    def last(self) -> int | None:
        """The index of the last entry in AppendEntries, or PrevLogIndex if it has none."""
        return None if self.prevlogindex is None or self.entries is None else self.prevlogindex + len(self.entries)


TYPES = {"votegranted": bool, "success": bool, "entries": list, "command": None}  # None: any. Other fields are int

_COMPARABLE = (int, float, str, bytes, tuple, frozenset)  # comparing other defaults could run code of the solution


class Fields:
    """Finds the paper's fields in the messages of one class."""

    def __init__(self, cls: type, kind: str) -> None:
        self.name = cls.__name__
        self.entry: Fields | None = None  # the fields of log entries
        self._places: dict[str, tuple[str, Any]] = {}  # by name in FIGURE: the name in the class, and the default
        self.own: list[tuple[str, Any]] = []  # the fields that the paper does not have, with their defaults
        self._numbers: dict[str, dict[Any, str] | None] = defaultdict(dict)  # for `offset`; None: a counter
        fields = _fields(cls)
        meanings = [_paper_name(f.name) for f in fields]
        for f, name in zip(fields, meanings, strict=True):
            default = f.default if issubclass(type(f.default), _COMPARABLE) else None
            if name in FIGURE[kind] and meanings.count(name) == 1:
                self._places[name] = f.name, default
            else:
                self.own.append((f.name, default))
        if kind == "append" and any(plainly(name).endswith("term") for name, _ in self.own):
            self._places.pop("term", None)  # one of the two terms may be an entry's
        self.kind = "other" if kind == "vote" and self.own else kind  # it may be another request, such as a PreVote
        self._keeping_entries: Callable[[Any], Any] | None = None
        if "entries" in self._places:
            entries = self._places["entries"][0]
            if entry := _class_of_entries(cls, entries):
                self.entry = Fields(entry, "entry")
            names = tuple(name for name, _ in (*self._places.values(), *self.own))
            self._keeping_entries = labgob.plain_decoder(entries, names)
        self.read = functools.lru_cache(MAX_CACHED)(self.decode)  # most messages are heartbeats, and equal

    def has(self, name: str) -> bool:
        return name in self._places

    def offset(self, message: Message, has_snapshots: bool) -> str | None:
        """Return the name of a field that may say from where the message's indices count, or None.

        Some leaders count from the end of their snapshot, and send this end, or an index that counts from the beginning
        of the log, in a field that the paper does not have. Before the first snapshot, this number is the same in all
        messages with the same indices; a counter is not. This needs all messages in their order.
        """
        for name, default in self.own if self.has("prevlogindex") else ():
            value, known = (message.sent or {}).get(name, default), self._numbers[name]
            if known is not None and type(value) not in (bool, str, bytes):
                number = repr(value)  # or a dataclass that contains it
                if has_snapshots and {number} != set(known.values()):
                    return name
                if known.setdefault((message.prevlogindex, message.last), number) != number:
                    self._numbers[name] = None
        return None

    def decode(self, data: bytes | msgspec.Raw) -> Message:
        sent: Any = None
        if self._keeping_entries is not None:
            with contextlib.suppress(Exception):  # of msgspec: the entries are no list, or the data is damaged
                sent = self._keeping_entries(data)
        if sent is None:
            with contextlib.suppress(labgob.LabgobError):
                sent = labgob.decode_plain(data)
        if type(sent) is not dict:
            return Message()
        more = ((sent.get(name, default), default) for name, default in self.own)
        says_more = any(value != default and (value or default) for value, default in more)  # a default may be unknown
        return Message(sent, says_more, *(self._value(sent, name) for name in Message.__struct_fields__[2:]))

    def _value(self, sent: dict[str, Any], name: str) -> Any:
        """The value of a field, or its default if it was not sent."""
        if name not in self._places:
            return None
        value, kind = sent.get(*self._places[name]), TYPES.get(name, int)
        if name == "entries" and not value:
            return []  # a heartbeat may have an empty tuple or None there
        return value if kind is None or type(value) is kind else None


def unsent(cls: type) -> dict[str, Any]:
    """The fields of a message that are not sent while they hold their zero value, with that value as in JSON."""
    empty: dict[Any, Any] = {list: [], tuple: [], set: [], frozenset: [], dict: {}, bytes: ""}  # as JSON
    found: dict[str, Any] = {}
    for f in _fields(cls):
        if f.default_factory in empty:
            found[f.name] = empty[f.default_factory]
        elif type(f.default) in (bool, int, float, str, type(None), bytes, tuple, frozenset) and not f.default:
            found[f.name] = empty.get(type(f.default), f.default)
    return found


def _fields(cls: type) -> list[dataclasses.Field[Any]]:
    """The fields of a message that are sent."""
    return [f for f in dataclasses.fields(cls) if not f.name.startswith("_")] if dataclasses.is_dataclass(cls) else []


def _class_of_entries(cls: type, name: str) -> type | None:
    """The dataclass of the log entries in a field of AppendEntries, according to its annotation."""
    # Resolve this annotation only, which is fast, with a method's globals: a world's modules may be gone.
    fields = {c: vars(c).get("__dataclass_fields__", {}).get(name) for c in cls.__mro__}
    owner = [c for c, field in fields.items() if field is fields[cls]][-1]  # other classes inherit the field
    alone = SimpleNamespace(__annotations__={name: fields[cls].type})
    made_in = getattr(vars(owner).get("__init__"), "__globals__", None)
    try:
        return labgob.dataclass_in(typing.get_type_hints(alone, made_in)[name])
    except Exception:  # the solution can write anything there
        return None


# --- fields of decoded messages, for showing them ------------------------------------------------------------------


def field_of(message: Any, name: str, default: Any = None) -> Any:
    """Return a field by its name in Figure 2, or `default` if the message does not have exactly one such field."""
    if not isinstance(message, dict):
        return default
    values = [value for own, value in message.items() if _paper_name(own) == name]
    return values[0] if len(values) == 1 else default


@functools.lru_cache(maxsize=256)
def _paper_name(name: object) -> str:
    plain = plainly(str(name))
    return _PAPER_NAMES.get(plain, plain)


def number_of(message: Any, name: str) -> int:
    """Return a positive number in a field, or 0 if there is none that a browser can represent."""
    value = field_of(message, name)
    return value if type(value) is int and 0 < value < 2**53 else 0


def may_be_prevote(args: Any) -> bool:
    """Return whether the args of a RequestVote set fields that Figure 2 does not have."""
    if not isinstance(args, dict):
        return True
    return any(value and _paper_name(name) not in FIGURE["vote"] for name, value in args.items())


def shown_length(values: Sequence[Any]) -> int:
    """Return the length that a list had before the journal shortened it."""
    last = values[-1] if values else None
    if type(last) is str and last.startswith("... of ") and last[7:].isdigit():
        return int(last[7:])
    return len(values)
