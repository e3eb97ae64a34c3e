"""Read the lines of a journal file of any release, and give back its events (schema: labwatch.journal).

A submission may have written the file, so unknown and invalid lines are ignored. The file has no classes, and has
shortened long values. So the messages get classes that list the fields which the file shows.
"""

import contextlib
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated, Any

import msgspec

import labgob
from labrpc import Request
from labrpc.harness.observer import Detention
from labwatch import journal as j
from labwatch.messages import stored_class

MAX_SERVERS = 99
MAX_TIME = 1e6  # s

Unsent = Mapping[str, tuple[dict[str, Any], dict[str, Any]]]  # by method: the zero values of args and reply
Server = Annotated[int, msgspec.Meta(ge=0, lt=MAX_SERVERS)]
Count = Annotated[int, msgspec.Meta(ge=0, le=MAX_SERVERS)]

_CLASSES = {name: kind for kind, name in j.KINDS.items()}
# Up to version 1.9, a note had no topic. These were the beginnings of the notes on each topic.
_OLD_NOTE = re.compile(
    r"(?P<begin>begin )|(?P<start>start \d)|(?P<crash>crash \d)|(?P<connect>connect \d)|(?P<disconnect>disconnect \d)|"
    r"(?P<agreement>one\()|(?P<result>wait:|check\w+:)|(?P<detail>add .*: servers |\d+: log )|"
    r"(?P<failure>FAILED)|(?P<end>the test ends here)|(?P<thread>    )"
)


class _Line(msgspec.Struct):
    """An event of any kind, as in the file."""

    n: int
    t: float
    kind: str
    server: Annotated[int, msgspec.Meta(lt=MAX_SERVERS)] | None = None
    incarnation: int = 0
    client: int = -1
    first: Server = 0
    servers: Count = 0
    yes: bool = False
    one: list[Server] = []
    other: list[Server] = []
    mode: str = ""
    call: int = 0
    to: Server = 0
    method: str = ""
    args: Any = None
    reply: Any = None
    ms: int = 0
    seconds: float = 0.0
    why: str = ""
    is_reply: bool = False
    how: Detention = "held"
    state: int = 0
    snapshot: int = 0
    digest: int = 0
    state_digest: int = 0
    base: int = 0
    ends: list[tuple[int, int]] = []
    index: int | None = None
    command: Any = None
    size: int = 0
    term: int | None = None
    leads: bool | None = None
    check: int = 0
    step: str = ""
    text: str = ""
    topic: str | None = None
    background: bool = False
    thread: str = ""
    what: str = ""
    where: str = ""


def decode_line(line: str) -> Any:
    """Decode a line. Return None if it is not JSON."""
    try:
        try:
            return msgspec.json.decode(line)
        except msgspec.DecodeError:  # possibly an unpaired surrogate, which Python's JSON allows
            whole = json.dumps(json.loads(line), ensure_ascii=False).encode(errors="replace")
            return msgspec.json.decode(whole)
    except ValueError, RecursionError:
        return None


def converted[Struct](line: Any, struct: type[Struct]) -> Struct | None:
    """Return a decoded line as a struct, or None if it has other fields or values."""
    try:
        return msgspec.convert(line, struct)
    except msgspec.ValidationError:
        return None


def read_events(decoded_lines: Iterable[Any], unsent: Unsent) -> list[j.Event]:
    """Return the events in the lines after the header. Their times never decrease."""
    lines = []
    for decoded_line in decoded_lines:
        line = converted(decoded_line, _Line)
        if line and _is_event(line):
            lines.append(line)

    classes = _message_classes(lines, unsent)
    events: list[j.Event] = []
    time = 0.0
    for line in lines:
        kind = _CLASSES[line.kind]
        time = max(time, min(line.t, MAX_TIME))
        if line.reply is not None or kind is j.Delivered:
            line.reply = _encoded(line.reply)
        if kind is j.Noted and line.topic is None:
            old_note = _OLD_NOTE.match(line.text)
            line.topic = old_note.lastgroup if old_note else ""
        if kind is j.Sent:
            args_class, reply_class = classes[line.method]
            request = Request("", line.method, args_class, _encoded(line.args), reply_class, line.call)
            events.append(j.Sent(line.n, time, line.server or 0, line.incarnation, line.call, line.to, request))
        else:
            field_names = kind.__struct_fields__[2:]  # after the number and the time
            values = [getattr(line, name) for name in field_names]
            events.append(kind(line.n, time, *values))
    return events


def _is_event(line: _Line) -> bool:
    """Whether the kind is known, and has the server that it needs. Only the sender of a Call may be a client."""
    kind = _CLASSES.get(line.kind)
    if kind is None:
        return False
    if line.server is None:
        return not issubclass(kind, j.OfServer)
    return line.server >= 0 or kind in (j.Sent, j.HeldBack, j.Delivered, j.Lost)


def _message_classes(lines: Sequence[_Line], unsent: Unsent) -> dict[str, tuple[type, type]]:
    """Return the classes of args and reply for each method."""
    methods = {line.call: line.method for line in lines if line.kind == "sent"}
    names: dict[str, tuple[dict[str, Any], dict[str, Any]]] = defaultdict(lambda: ({}, {}))
    for line in lines:
        if line.kind == "sent":
            names[line.method][0].update(line.args if type(line.args) is dict else {})
        elif type(line.reply) is dict and line.call in methods:
            names[methods[line.call]][1].update(line.reply)
    classes = {}
    for method, (of_args, of_reply) in names.items():
        zero_args, zero_reply = unsent.get(method, ({}, {}))
        classes[method] = stored_class(of_args, zero_args), stored_class(of_reply, zero_reply)
    return classes


def _encoded(message: Any) -> bytes:
    """Encode a value from JSON as labgob does. For plain values that is MessagePack, which msgspec writes faster."""
    try:
        return msgspec.msgpack.encode(message)
    except OverflowError, RecursionError:
        with contextlib.suppress(labgob.LabgobError):  # nested too deeply
            return labgob.encode(message)
    return b""
