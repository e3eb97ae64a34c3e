"""The interface through which columns and pictures learn what the events of a trial mean.

A Narrator knows no protocol: it names methods and lists fields. A lab that knows more derives from it, and names its
class in its `Lab` record.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar, NamedTuple

from labwatch import journal as j
from labwatch.declared_fields import as_declared
from labwatch.messages import decoded
from labwatch.state.recording import Change
from labwatch.state.values import Key, Path, Value
from labwatch.trial_model import Call, CallModel
from labwatch.wording import describe_fields, one_line

MAX_METHOD, MAX_FIELDS = 40, 60  # characters
METHOD_STYLES = ("method0", "method1", "method2", "method3")  # of arrows; all later methods share the style "other"


class Arrow(NamedTuple):
    """A request in a picture."""

    style: str  # one of KINDS in picture/model.js
    label: str
    term: int = 0  # by which the reader can filter; 0: none
    entries: tuple[str, int] | None = None  # the field of the args that has log entries, and the index of the first one


class EntryFate(NamedTuple):
    """Start has accepted a command at an index. These events show which command each server applied at that index."""

    applied: list[j.Applied]  # of the servers that applied the accepted entry
    replaced: list[j.Applied]  # of the servers that applied another entry


class LogLayout(NamedTuple):
    """The place of a replicated log among the fields of a server."""

    path: Path  # from the server to the list or dict
    term: str | Key  # from an entry to its term
    command: str | Key | None  # from an entry to its command; None if no part is known to be it
    has_placeholder: bool  # whether the log begins with an item that stands for index 0 or for the snapshot
    indices: list[tuple[Value, int]]  # entries as they were made, with their indices


class Narrator[CallType: Call](ABC):
    """Describes the events of one finished trial, or of one of its groups. Callers escape its texts."""

    protocol: ClassVar[str] = ""  # for the header of a journal
    delivered: ClassVar[str] = "answered"  # the result of a Call that columns only count, if it got a reply
    late: float = 0.005  # s after which columns show the delay of a reply, which later rows may precede
    calls: dict[int, CallType]  # those that views show, by number

    @abstractmethod
    def __init__(self, events: Sequence[j.Event]) -> None: ...

    @abstractmethod
    def arrow(self, call: CallType) -> Arrow: ...

    @abstractmethod
    def counted_as(self, call: CallType) -> str:
        """Return the name under which columns only count a Call that tells nothing new, or "" to give it a row."""

    def request(self, call: CallType) -> str:
        """Describe a request for columns."""
        request = call.sent.request
        return f"{method_name(call)}{_in_brackets(decoded(request.args, request.args_type))}"

    def answer(self, call: CallType) -> str:
        """Describe a reply in a few words. "" means that its meaning is unknown."""
        return fields_of_reply(call)

    def news(self, event: j.Event) -> str:
        """Say what an event shows about its server, or return "". A request's news is printed before it."""
        return ""

    def role(self, server: int, time: float) -> str:
        """Describe the role of a running server at a time (s), or return ""."""
        return ""

    def picture_data(self) -> dict[str, Any]:
        """Return the roles and elections for the scripts of a picture."""
        return {"stretches": [], "elections": []}

    def fate_of_entry(self, took: j.Took) -> EntryFate:
        """Say which servers have applied the entry that Start accepted, and which have applied another one."""
        return EntryFate([], [])

    def find_log(self, changes: Sequence[Change]) -> LogLayout | None:
        """Find the servers' log among the recorded changes of their fields."""
        return None


class PlainNarrator(Narrator[Call]):
    """The narrator for any protocol. It shows all Calls, also those of clients."""

    def __init__(self, events: Sequence[j.Event]) -> None:
        self.calls = CallModel(events).calls
        methods = dict.fromkeys(call.sent.request.method for call in self.calls.values())
        self._styles = dict(zip(methods, METHOD_STYLES, strict=False))
        self._repeated: set[Call] = set()  # equal to the last Call of the method between the same two, with its result
        last: dict[tuple[int, int, str], tuple[bytes, bytes | None]] = {}
        for call in self.calls.values():
            sent = call.sent
            key = sent.server, sent.to, sent.request.method
            contents = sent.request.args, call.delivered.reply if call.delivered else None
            if last.get(key) == contents:
                self._repeated.add(call)
            last[key] = contents

    def arrow(self, call: Call) -> Arrow:
        return Arrow(self._styles.get(call.sent.request.method, "other"), self.request(call))

    def counted_as(self, call: Call) -> str:
        return f"{method_name(call)} as before" if call in self._repeated else ""


def method_name(call: Call) -> str:
    """Return the name of a Call's method without its service, such as "Put"."""
    return call.sent.method_name[:MAX_METHOD]


def fields_of_reply(call: Call) -> str:
    """List the fields of the reply, as in "(Ok=True)". Return "" if the handler has not returned one."""
    if call.ended is None or call.ended.reply is None:
        return ""
    cls = call.sent.request.reply_type
    reply = decoded(call.ended.reply, cls)
    return _in_brackets(as_declared(reply, cls) if type(reply) is dict else reply)


def microseconds(seconds: float) -> int:
    """Convert a time for a picture."""
    return round(seconds * 1e6)


def _in_brackets(message: Any) -> str:
    if message == {}:
        return "()"
    return f"({one_line(describe_fields(message) if type(message) is dict else repr(message), MAX_FIELDS)})"
