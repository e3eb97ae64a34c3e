"""The kinds and fields of all messages in a trial."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from labrpc import Request
from labrun.labs.lab2.model.message_fields.fields import Fields, Key, Meaning
from labrun.labs.lab2.model.message_fields.names import METHODS, is_prevote, kind_of, meaning_of, words_of


@dataclass
class Recognised:
    """The facts about a method that its names do not tell. `args` and `reply` have keys by their names in FIGURE."""

    kind: str
    args: dict[str, Key] = field(default_factory=dict)
    reply: dict[str, Key] = field(default_factory=dict)
    is_real_vote: bool = False  # whether no additional field of RequestVote marks a PreVote


class Vocabulary:
    """Finds kinds and fields by their names, and by `recognised`, which is the result of `recognition`."""

    def __init__(self, recognised: Mapping[str, Recognised] | None = None, meaning: Meaning = meaning_of) -> None:
        self.recognised = recognised or {}  # by method
        self._meaning = meaning
        self._args: dict[tuple[str, type], Fields] = {}
        self._replies: dict[tuple[str, type], Fields] = {}

    def kind_of(self, method: str) -> str:
        """The kind of a method: a value of METHODS, or "other"."""
        if method in self.recognised:
            return self.recognised[method].kind
        return METHODS.get(self._meaning(method.rpartition(".")[2], ""), "other")

    def args_of(self, request: Request) -> Fields:
        """The fields of a request. Their `kind` is "other" for a RequestVote that may be a PreVote."""
        key = request.method, request.args_type
        if key not in self._args:
            known = self._known(request.method)
            fields = self._args[key] = Fields(request.args_type, known.kind, known.args, self._meaning)
            if known.is_real_vote:
                fields.kind = "vote"
        return self._args[key]

    def reply_of(self, request: Request) -> Fields:
        """The fields of the reply to a request."""
        key = request.method, request.reply_type
        if key not in self._replies:
            known = self._known(request.method)
            kind = "other" if known.kind == "other" else f"{known.kind} reply"
            self._replies[key] = Fields(request.reply_type, kind, known.reply, self._meaning)
        return self._replies[key]

    def has_unknown_names(self, request: Request) -> bool:
        """Whether the values in a trial may tell more about the method of a request."""
        kind, args, reply = self.kind_of(request.method), self.args_of(request), self.reply_of(request)
        if kind == "other":
            return not is_prevote(request.method)
        if args.kind != kind or (args.has("entries") and (args.entry is None or args.entry.missing)):
            return True
        return any(fields.own and fields.missing for fields in (args, reply))

    def _known(self, method: str) -> Recognised:
        return self.recognised.get(method) or Recognised(self.kind_of(method))


# By class and method. A cache that kept a solution's class would keep its whole world.
_likely_kinds: WeakKeyDictionary[type, dict[str, str]] = WeakKeyDictionary()


def likely_kind(request: Request) -> str:
    """Guess the kind of a request from its method and its class, for callers to which a wrong guess does no harm."""
    kinds = _likely_kinds.setdefault(request.args_type, {})
    if request.method not in kinds:
        kinds[request.method] = _likely_kind(request.method, request.args_type)
    return kinds[request.method]


def _likely_kind(method: str, cls: type) -> str:
    if kind_of(method) != "other" or is_prevote(method):
        return kind_of(method)
    fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    meanings = {meaning_of(f.name) for f in fields}
    types = " ".join(f"{f.type} {f.default_factory}" for f in fields if not _is_number(f)).lower()
    for words in (words_of(method.rpartition(".")[2]), words_of(cls.__name__)):
        for word, kind in (("vote", "vote"), ("snapshot", "install"), ("append", "append"), ("log", "append")):
            if word in words:
                return kind
    if meanings & {"entries", "prevlogindex"} or "list" in types or "tuple" in types or "sequence" in types:
        return "append"
    if "lastincludedindex" in meanings or "bytes" in types:
        return "install"
    return "vote" if "candidateid" in meanings or (len(fields) == 4 and not types) else "other"


def _is_number(f: dataclasses.Field[object]) -> bool:
    return f.type in (int, "int")
