"""The kinds and fields of all messages in a trial."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import labgob
from labrpc import Request
from labrun.labs.raft.model.message_fields.conventions import NO_CONVENTIONS, Conventions
from labrun.labs.raft.model.message_fields.fields import Fields, Key, StatusField
from labrun.labs.raft.model.message_fields.names import is_prevote, kind_of, meaning_of, words_of
from labwatch.messages import class_of_args, sent_fields


@dataclass
class Recognised:
    """The facts about a method that its names do not tell. `args` and `reply` have keys by their names in FIGURE."""

    kind: str
    args: dict[str, Key] = field(default_factory=dict)
    reply: dict[str, Key] = field(default_factory=dict)
    is_real_vote: bool = False  # whether no additional field of RequestVote marks a PreVote
    status: StatusField | None = None  # if Success or VoteGranted in `reply` is no bool


@dataclass(eq=False)
class Method:
    """A method that servers call, with the fields of the classes that they pass."""

    name: str  # such as "Raft.AppendEntries"
    kind: str  # a value of METHODS, or "other"
    likely_kind: str  # the same, with a guess in place of "other", for callers to which a wrong guess does no harm
    args: Fields  # their `kind` is "other" for a RequestVote that may be a PreVote
    reply: Fields
    is_unknown: bool  # whether it is neither in the paper nor a PreVote

    @property
    def has_unknown_names(self) -> bool:
        """Whether the values in a trial may tell more about this method."""
        args = self.args
        if self.kind == "other":
            return self.is_unknown
        if args.kind != self.kind:
            return True
        if args.has("entries") and (args.entry is None or args.entry.missing):  # the lab cannot read an entry
            return True
        if self.reply.has_unread_status:
            return True
        return any(fields.own and fields.missing for fields in (args, self.reply))


class Vocabulary:
    """Finds kinds and fields by their names, and by `recognised`, which is the result of `recognition`."""

    def __init__(
        self,
        recognised: Mapping[str, Recognised] | None = None,
        conventions: Conventions = NO_CONVENTIONS,
    ) -> None:
        self.conventions = conventions
        self.recognised = recognised or {}  # by method
        self.methods: dict[tuple[str, type, type], Method] = {}  # so far, by name and classes of args and reply

    def method_of(self, request: Request) -> Method:
        key = request.method, request.args_type, request.reply_type
        return self.methods.get(key) or self.methods.setdefault(key, self._describe(request))

    def _describe(self, request: Request) -> Method:
        name, args_type, reply_type = request.method, class_of_args(request), request.reply_type
        known = self.recognised.get(name) or Recognised(kind_of(name))
        kind = known.kind
        args = Fields(args_type, kind, known.args, self.conventions)
        if known.is_real_vote:
            args.kind = "vote"
        if kind == "other":
            reply = Fields(reply_type, kind, known.reply)
            return Method(name, kind, likely_kind(name, args_type), args, reply, is_unknown=not is_prevote(name))
        reply = Fields(reply_type, f"{kind} reply", known.reply, self.conventions, known.status)
        return Method(name, kind, kind, args, reply, is_unknown=False)


def likely_kind(method: str, cls: type) -> str:
    """Guess the kind of a request from its method and the class of its args."""
    if kind_of(method) != "other" or is_prevote(method):
        return kind_of(method)
    fields = sent_fields(cls)
    meanings = {meaning_of(f.name) for f in fields}
    texts = [(labgob.type_as_text(cls, field.name), field.factory) for field in fields]
    types = " ".join(f"{text} {factory}" for text, factory in texts if text != "int").lower()
    for words in (words_of(method.rpartition(".")[2]), words_of(cls.__name__)):
        for word, kind in (("vote", "vote"), ("snapshot", "install"), ("append", "append"), ("log", "append")):
            if word in words:
                return kind
    has_sequence = any(name in types for name in ("list", "tuple", "sequence"))
    if meanings & {"entries", "prevlogindex"} or has_sequence:
        return "append"
    if "lastincludedindex" in meanings or "bytes" in types:
        return "install"
    has_four_integers = len(fields) == 4 and not types  # as the paper's RequestVote has
    return "vote" if "candidateid" in meanings or has_four_integers else "other"
