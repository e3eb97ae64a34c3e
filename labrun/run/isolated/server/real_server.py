"""The process of one server in real time.

It loads the solution, calls its Make, and answers the judge's questions (labrun.run.isolated.server.solution_server)
until it is killed or the judge closes the connection. After Kill it waits for the solution's threads to end, reports
those that do not, and exits.

The main thread loads the solution and calls Make. One thread reads from the connection, and never runs a line of the
solution. Other threads answer all other questions.
"""

import contextlib
import importlib
import queue
import random
import signal
import socket
import threading
import traceback
from os import _exit  # the solution's os._exit is another function
from typing import Any, NoReturn

from labrpc.harness.wording import MAX_TEXT
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.connection import Connection
from labrun.run.isolated.protocol.turns import LoadSolution
from labrun.run.isolated.server import fork_server
from labrun.run.isolated.server.solution_server import SolutionServer, maker_class
from labrun.run.watchers.busy_loops import BusyLoopSampler
from labrun.solution import load, locate
from labwatch.stacks.threads import Stacks
from labwatch.wording import shown

__tracebackhide__ = True


class ServerProcess:
    """The connection to the judge, for the threads of this process."""

    def __init__(self, connection: socket.socket) -> None:
        self.idle: list[threading.Thread] = []
        self._connection = Connection(connection, wire.ToServer, sends=wire.MAX_FRAME)
        self._sending = threading.Lock()
        self._waiting: dict[int, queue.SimpleQueue[Any]] = {}  # by a question's id: receives the answer
        self._questions: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def run(self) -> NoReturn:
        question = self._connection.receive()
        if question is None:
            _exit(0)
        random.seed(question.seed)
        self._server = SolutionServer(importlib.import_module, self, question.me)
        solutions = question.solutions()
        self._sampler = BusyLoopSampler(lambda file: any(one.owns(file) for one in solutions))
        threading.Thread(target=self._read, name="connection", daemon=True).start()
        with contextlib.ExitStack() as context:
            context.enter_context(self._sampler)
            try:
                self._server.load(question, lambda what: context.enter_context(load.loaded(what)))
            except locate.SolutionError as e:
                self._server.end_line()
                self.send(wire.Mistake(question.id, shown(str(e), 5 * MAX_TEXT)))
            else:
                self.send(wire.Done(question.id, b""))
                self._server.serve()
            while True:
                signal.pause()

    def send(self, frame: wire.Frame) -> None:
        data = self._connection.encode(frame)
        try:
            with self._sending:
                self._connection.socket.sendall(data)
        except OSError:  # the judge has closed its end
            _exit(0)

    def ask(self, question: wire.Carry | wire.LabRequest) -> Any:
        answer = self._waiting[question.id] = queue.SimpleQueue()
        self.send(question)
        return answer.get()

    def next_question(self) -> Any:
        self.idle.append(threading.current_thread())
        question = self._questions.get()
        self.idle.remove(threading.current_thread())
        return question

    def reply(self, question: Any, answer: wire.Frame) -> None:
        try:
            self.send(answer)
        except wire.FrameError as e:  # the answer is too long, and has not been sent
            self._server.handler_died(question.svc_meth, e)
            self.send(wire.Done(question.id, None))

    def retire(self) -> None:
        """The solution may go on to send messages, which the judge ignores."""

    def end(self, *last: wire.Frame) -> NoReturn:
        for frame in last:
            self.send(frame)
        _exit(0)

    def _read(self) -> None:
        try:
            while (frame := self._connection.receive()) is not None:
                match frame:
                    case wire.Done() | wire.Mistake():
                        self._waiting.pop(frame.id).put(frame)
                    case wire.Where():  # the judge asks this after each failure
                        if loop := self._sampler.found:
                            self.send(wire.BusyLoop((shown(loop.file), loop.line, shown(loop.function))))
                        self.send(self._server.describe_threads(frame, Stacks(self._server.busy())))
                    case _:
                        self._questions.put(frame)
        except BaseException:
            traceback.print_exc()
            _exit(70)  # EX_SOFTWARE of <sysexits.h>
        _exit(0)


def _import_modules(begin: LoadSolution) -> None:
    """Import what the server processes of a lab need, so that they do not each import it."""
    for name in ("labrpc.harness.persister", *maker_class(begin.load).modules):
        importlib.import_module(name)


def main(sandbox: fork_server.Forked | None = None) -> NoReturn:
    """Run the fork server of these processes."""
    fork_server.serve(_import_modules, lambda connection: ServerProcess(connection).run(), sandbox)
