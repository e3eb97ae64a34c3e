"""The messages on applyCh in a recording, each with the thread and the line that passed it on."""

from __future__ import annotations

import functools
from dataclasses import dataclass
from typing import Any

from labwatch.state.recorder import Recorder
from labwatch.state.recording import Origin, Owner, Recording
from labwatch.state.values import Object, Value

__tracebackhide__ = True  # a thread that waits in applyCh is at the solution's line, not in here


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
