"""Give the messages in a recorded trial other methods, classes and names, without changing their values."""

import dataclasses
import functools
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, make_dataclass
from typing import Any

import msgspec

import labgob
from labwatch import journal as j
from labwatch.messages import unsent

PAPER = {
    "RequestVote": "Term CandidateId LastLogIndex LastLogTerm",
    "RequestVote reply": "Term VoteGranted",
    "AppendEntries": "Term LeaderId PrevLogIndex PrevLogTerm Entries LeaderCommit",
    "AppendEntries reply": "Term Success",
    "InstallSnapshot": "Term LeaderId LastIncludedIndex LastIncludedTerm Data",
    "InstallSnapshot reply": "Term",
    "entry": "Term Command",
}
ZEROS: dict[str, Any] = {"VoteGranted": False, "Success": False, "Data": b"", "Command": None, "Entries": None}


@dataclass(eq=False)
class Naming:
    """`fields` has new names for those in PAPER, in the same order. Other fields keep their names.

    `extra` adds fields: for each, a function of the message's old fields and of the event that sends the request.
    """

    fields: Mapping[str, str] = field(default_factory=dict)
    methods: Mapping[str, str] = field(default_factory=dict)
    extra: Mapping[str, Mapping[str, Callable[[dict[str, Any], j.Sent], Any]]] = field(default_factory=dict)
    order: Callable[[list[Any]], Iterable[Any]] = list  # of the fields in a class
    has_tuples: bool = False  # as log entries

    def __post_init__(self) -> None:
        self._class = functools.cache(self._make_class)

    def names(self, message: str) -> dict[str, str]:
        return dict(zip(PAPER[message].split(), self.fields.get(message, PAPER[message]).split(), strict=True))

    def rename(self, events: Iterable[j.Event]) -> list[j.Event]:
        sent: dict[int, j.Sent] = {}
        renamed: list[j.Event] = []
        for e in events:
            if type(e) is j.Sent:
                sent[e.call] = e
                method = e.request.method.rpartition(".")[2]
                args = self._message(method, e.request.args_type, e.request.args, e)
                request = dataclasses.replace(
                    e.request,
                    method=f"Raft.{self.methods.get(method, method)}",
                    args=labgob.encode(args),
                    args_type=type(args),
                    reply_type=self._class(f"{method} reply", e.request.reply_type),
                )
                e = msgspec.structs.replace(e, request=request)
            elif isinstance(e, (j.Ended, j.Delivered)) and e.reply is not None:
                request = sent[e.call].request
                name = f"{request.method.rpartition('.')[2]} reply"
                reply = self._message(name, request.reply_type, e.reply, sent[e.call])
                e = msgspec.structs.replace(e, reply=labgob.encode(reply))
            renamed.append(e)
        return renamed

    def _make_class(self, message: str, old: type | None) -> type:
        names = self.names(message)
        zeros = {f.name: f.default for f in dataclasses.fields(old)} if old else {}
        zeros |= {name: ZEROS.get(name, 0) for name in names} | dict.fromkeys(self.extra.get(message, ()), 0)
        entry: Any = Any if self.has_tuples or message != "AppendEntries" else self._class("entry", None)
        fields = [(names.get(n, n), list[entry] if n == "Entries" else Any, zero) for n, zero in zeros.items()]
        return make_dataclass(message.title().replace(" ", ""), self.order(fields))

    def _message(self, message: str, old: type, data: bytes, sent: j.Sent) -> Any:
        values = labgob.decode_plain(data)
        extra = {name: value(unsent(old) | values, sent) for name, value in self.extra.get(message, {}).items()}
        if "Entries" in values:
            values["Entries"] = [self._entry(entry.get("Term", 0), entry.get("Command")) for entry in values["Entries"]]
        names = self.names(message)
        return self._class(message, old)(**{names.get(name, name): value for name, value in values.items()}, **extra)

    def _entry(self, *values: Any) -> Any:
        if self.has_tuples:
            return values[::-1]
        return self._class("entry", None)(**dict(zip(self.names("entry").values(), values, strict=True)))
