"""The objects that a solution gets in a server process. They have the usual classes, each with one change.

- A ClientEnd encodes and decodes here, and lets the judge transmit the bytes.
- A Persister sends each save to the judge, in the order of the saves.
"""

import itertools
import threading
from collections.abc import Callable
from typing import Any, NoReturn, Protocol

import msgspec

import labrpc
from labrpc.harness.persister import contents_of
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.frames import unbox
from labrun.run.isolated.protocol.message_schema import declare

__tracebackhide__ = True


class JudgeConnection(Protocol):
    """The connection to the judge."""

    idle: list[threading.Thread]  # the threads that wait for a question

    def send(self, frame: wire.Frame) -> None: ...

    def ask(self, question: wire.Carry | wire.LabRequest) -> Any:
        """Send a question, and return the answer."""

    def next_question(self) -> Any: ...

    def reply(self, question: Any, answer: wire.Frame) -> None: ...

    def retire(self) -> None:
        """Kill has returned: the judge has no further questions."""

    def end(self, *last: wire.Frame) -> NoReturn:
        """Send the last messages, and exit."""


class Stubs:
    """The objects through which the solution and its Maker talk to the judge. `number` is that of the process."""

    def __init__(
        self,
        import_module: Callable[[str], Any],
        judge: JudgeConnection,
        number: int,
        see_call: Callable[[labrpc.Request], None] | None,
    ) -> None:
        self.number = number
        self._labrpc = import_module("labrpc")
        self._judge = judge
        self._see_call = see_call
        self._ids = itertools.count()
        self._declared: set[type] = set()
        self.end = _end_class(self._labrpc.ClientEnd, self._carry)
        self.persister = _persister_class(import_module("labrpc.harness.persister").Persister, judge.send)
        if number >= 0:  # see labwatch.stacks.threads.number_of
            for given in (self.end, self.persister):
                given._server_number = number  # type: ignore[attr-defined]

    def unbox(self, arguments: bytes) -> Any:
        """Return the arguments in a box, with working ends. Raises FrameError."""
        return wire.replace_each(wire.End, unbox(arguments), lambda end: self.end(end.Number))

    def tell(self, message: wire.LabMessage) -> None:
        self._judge.send(wire.LabEvent(msgspec.msgpack.encode(message)))

    def request(self, message: wire.LabMessage) -> bytes | None:
        answer: wire.Done = self._judge.ask(wire.LabRequest(next(self._ids), msgspec.msgpack.encode(message)))
        return answer.value

    def _carry(self, end: int, request: labrpc.Request) -> Any:
        wire.check_size(f"the request of {request.method}", request.args)
        if self._see_call is not None:
            self._see_call(request)
        args_type, reply_type = self._name_of(request.args_type), self._name_of(request.reply_type)
        answer = self._judge.ask(wire.Carry(next(self._ids), end, request.method, args_type, request.args, reply_type))
        if isinstance(answer, wire.Mistake):
            raise self._labrpc.LabrpcError(answer.text)
        return answer.value

    def _name_of(self, cls: type) -> wire.Class:
        """The name of a message's class. Declare the class to the judge before its first message."""
        name = cls.__module__, cls.__qualname__
        if cls not in self._declared:
            self._judge.send(declare(name, cls))
            self._declared.add(cls)  # only now, because another thread may send such a message at once
        return name


def _end_class(base: Any, carry: Callable[[int, labrpc.Request], Any]) -> type:
    """Return a subclass of ClientEnd, as the solution's world has it, whose instances only have a number."""

    class ClientEnd(base):  # type: ignore[misc]
        def __init__(self, number: int) -> None:
            self.endname = number

        def __repr__(self) -> str:
            return f"<ClientEnd {self.endname}>"

        def carry(self, request: labrpc.Request) -> Any:
            return carry(self.endname, request)

    return ClientEnd


def _persister_class(base: Any, send: Callable[[wire.Frame], None]) -> type:
    """Return a subclass of Persister, as the solution's world has it, that sends its saves."""

    class Persister(base):  # type: ignore[misc]
        def __init__(self, state: bytes, snapshot: bytes) -> None:
            super().__init__()
            self._raftstate, self._snapshot = state, snapshot

        def SaveRaftState(self, state: Any) -> None:
            with self._mu:
                self._raftstate = contents_of(state)
                wire.check_size("the saved state", self._raftstate)
                send(wire.Save(self._raftstate, None))

        def SaveStateAndSnapshot(self, state: Any, snapshot: Any) -> None:
            with self._mu:
                self._raftstate, self._snapshot = contents_of(state), contents_of(snapshot or b"")
                wire.check_size("the saved state with its snapshot", self._raftstate, self._snapshot)
                send(wire.Save(self._raftstate, self._snapshot))

    return Persister
