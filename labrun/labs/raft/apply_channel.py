"""The messages on applyCh in a recording, and the lines that use this channel, whatever a solution calls it."""

import ast
import functools
from dataclasses import dataclass
from typing import Any

from labwatch.findings.examined_model import CallResult
from labwatch.source import Line, Source
from labwatch.source.data_flow import argument_for, names_of_object, parameters_of
from labwatch.stacks.source_files import name_of
from labwatch.state.recorder import Recorder
from labwatch.state.recording import Origin, Owner, Recording
from labwatch.state.values import Object, Value, value_text

__tracebackhide__ = True  # a thread that waits in applyCh is at the solution's line, not in here
MAKE = ("peers", "me", "persister", "applyCh")  # the parameters of Make


@dataclass(frozen=True, slots=True)
class Put:
    """A message on applyCh: a Raft's call of `put`, or the return of its service's `get`."""

    owner: Owner
    origin: Origin
    index: Value  # CommandIndex, or SnapshotIndex
    is_snapshot: bool
    message: Value


def follow_channel(recorder: Recorder, owner: Owner, arguments: tuple[Any, ...]) -> None:
    """Record the messages on the applyCh of a call of Make. Under a service, it passes them on to `of_service`."""
    channel = arguments[3]
    of_service = getattr(channel, "of_service", channel)
    put, get = channel.put, of_service.get

    @functools.wraps(put)  # a thread is named after its target
    def record_and_put(*arguments: Any, **named: Any) -> Any:
        recorder.note_message(owner, arguments[0] if arguments else named.get("msg"))
        return put(*arguments, **named)

    def get_and_record(*arguments: Any, **named: Any) -> Any:
        message = get(*arguments, **named)
        recorder.note_message(owner._replace(part="service"), message)
        recorder.note_borrowed(message)  # its command is still in the Raft's log
        return message

    channel.put = record_and_put
    if of_service is not channel and hasattr(of_service, "__dict__"):  # a SimpleQueue takes no attributes
        of_service.get = get_and_record


def puts_in(recording: Recording) -> list[Put]:
    return _messages(recording, "server")


def receipts_in(recording: Recording) -> list[Put]:
    return _messages(recording, "service")


def _messages(recording: Recording, part: str) -> list[Put]:
    found = []
    for owner, origin, message, _ in recording.messages:
        if owner.part == part:
            fields = message.fields if isinstance(message, Object) else {}
            is_snapshot = bool(fields.get("SnapshotValid"))
            index = fields.get("SnapshotIndex" if is_snapshot else "CommandIndex")
            found.append(Put(owner, origin, index, is_snapshot, message))
    return found


def lines_that_use_channel(method: str, source: Source) -> list[Line]:
    """Return the lines of a Raft or a service that use a method of the object which Make gets as applyCh."""
    names = [name for make, _ in source.functions("Make") for name in parameters_of(make)[3:4]]
    for call in source.nodes(ast.Call):
        if name_of(call.func) == "Make" and (argument := argument_for("applyCh", MAKE, call)):
            names.append(name_of(argument))
    channel = names_of_object(filter(None, names) if any(names) else MAKE[3:], source)
    return source.lines_of(node for node in source.attributes(method) if name_of(node.value) in channel)


def explain_message(result: CallResult, recording: Recording | None) -> str:
    """If a service has used a result of `applyCh.get()` as another kind, say which kind it was."""
    got = f"applyCh.get() at {result.origin.line} returned"
    if not result.attributes:
        return f"{got} None, as it does once its server has been killed: end the loop then" if result.is_none else ""

    origin = result.origin
    receipts = [each for each in receipts_in(recording) if each.origin.ident == origin.ident] if recording else []
    if not receipts or not isinstance(receipts[-1].message, Object):
        return ""
    fields, name = receipts[-1].message.fields, result.attributes[0]
    flag = "SnapshotValid" if name.startswith("Snapshot") else "CommandValid"
    if fields.get(flag) or name not in fields:
        return ""
    if receipts[-1].is_snapshot:
        kind = "a snapshot"
    else:
        kind = "a command" if fields.get("CommandValid") else "neither a command nor a snapshot"
    value = "empty" if fields[name] == b"" else value_text(fields[name])
    return f"{got} {kind}, so {name} was {value}: read {name} only if {flag} is set"
