"""One server or client of the solution, in its own process: it runs what the judge asks for, and reports errors.

Both sides of a call run the same solution, so a message's class is found by its module and name. If a function of the
caller has defined it, its statement is executed again (labrun.run.isolated.server.local_classes).
"""

import contextlib
import functools
import io
import os
import pkgutil
import sys
import threading
import traceback
import types
import warnings
from collections.abc import Callable
from typing import Any, NoReturn

import msgspec

import labrpc
from labrpc.harness.failures import describe_exception
from labrpc.harness.wording import MAX_TEXT
from labrun.guards.debugger_calls import debugger_replaced
from labrun.installation.code_origin import is_users
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol import machine_errors as preparation
from labrun.run.isolated.protocol.attributes import copy_of
from labrun.run.isolated.protocol.frames import box, look
from labrun.run.isolated.server.local_classes import describe_missing_class, find_class
from labrun.run.isolated.server.maker import Maker
from labrun.run.isolated.server.stubs import JudgeConnection, Stubs
from labrun.solution.locate import Solution
from labwatch.stacks.thread_report import ThreadSummary, describe_hang, list_threads
from labwatch.stacks.thread_shortage import explain_thread_shortage, is_thread_shortage
from labwatch.stacks.threads import Stacks, innermost_line
from labwatch.wording import shown

__tracebackhide__ = True

LEAK_PATIENCE, LEAK_LIMIT = 1.0, 5.0  # s, as in labrpc.harness.config


class _Lines(io.RawIOBase):
    """Sends each line that is written, up to the limits. No amount of output may fail a trial."""

    name = "<stdout>"  # as Python's own has

    def __init__(self, send: Callable[[wire.Frame], None]) -> None:
        self.rest = b""  # the beginning of a line
        self._send = send
        self._lines = self._bytes = 0  # that were sent
        self._mu = threading.RLock()  # a finalizer may print, too

    def writable(self) -> bool:
        return True

    def close(self) -> None:
        """Stay open. A solution may wrap this buffer anew, and Python then closes the discarded wrapper."""

    def fileno(self) -> int:
        """The process's own stderr, which is /dev/null. faulthandler.enable() needs a file."""
        return 2

    def write(self, data: Any) -> int:
        with self._mu:
            *lines, self.rest = (self.rest + data).split(b"\n")
            self.rest = self.rest[: 4 * MAX_TEXT]  # the rest of a longer line is left out
            for line in lines:
                if not self._is_full():
                    text = shown(line[: 4 * MAX_TEXT].decode(errors="backslashreplace"))
                    self._lines += 1
                    self._bytes += len(text.encode())
                    self._send(wire.Printed("(the rest of its output is left out)" if self._is_full() else text))
        return len(data)

    def _is_full(self) -> bool:
        return self._lines >= wire.MAX_LINES or self._bytes >= wire.MAX_OUTPUT


class SolutionServer:
    """Answers the judge's questions about one server.

    import_module  returns a module that the solution uses: the process's own, or a simulated world's copy
    verdicts       exceptions that end the process: they are not caught, and not reported
    see_call       called with each request that the solution sends
    """

    def __init__(
        self,
        import_module: Callable[[str], Any],
        judge: JudgeConnection,
        me: int,
        verdicts: tuple[type[Exception], ...] = (),
        see_call: Callable[[labrpc.Request], None] | None = None,
    ) -> None:
        self._import = import_module
        self._labrpc, self._threading = import_module("labrpc"), import_module("threading")
        self._judge = judge
        self._me = me
        self._verdicts = verdicts
        self._stubs = Stubs(import_module, judge, me, see_call)
        self._lines: Any = _Lines(judge.send)
        self._maker: Maker
        self._functions: dict[str, Callable[..., Any]] = {}  # of the solution, by role
        self._methods_of_harness: tuple[str, ...] = ()
        self._parts: list[Any] = []  # the objects with RPC handlers
        self._handlers: Any = None  # a labrpc.Server
        self._class = functools.cache(self._find_class)
        self._answering: dict[int, int] = {}  # by the id of an open question: the ident of the thread that answers it
        self._until_exit = contextlib.ExitStack()
        self._reported: BaseException | None = None
        self._others: list[threading.Thread] = []  # do not run the solution, or were started by its import
        self._idle_main: int | None = None  # the ident of the main thread, when it has made the server

    def load(self, question: wire.Load, load: Callable[[Solution], types.ModuleType]) -> None:
        """Load the solution. From now on, the judge receives its output, its warnings and its exceptions.

        `load` executes a solution, and may raise SolutionError.
        """
        preparation.finish()
        for name in ("stdout", "stderr"):
            setattr(sys, name, io.TextIOWrapper(self._lines, "utf-8", "backslashreplace", line_buffering=True))
        warnings.simplefilter("default")
        warnings.showwarning = self.show_warning
        self._threading.excepthook = self.thread_died
        for module in (self._import("os"), self._import(os.name)):  # os takes _exit from posix
            module._exit = functools.partial(self._exit, module._exit, os.getpid())
        self._until_exit.enter_context(debugger_replaced(self._refuse_debugger))
        self._answering[question.id] = self._threading.get_ident()
        self._methods_of_harness = question.methods
        self._maker = maker_class(question)(self._import, self._stubs)
        for solution in question.solutions():
            module = load(solution)
            self._functions |= {entry.role: getattr(module, entry.name) for entry in solution.piece.entry_points}

    def serve(self) -> None:
        """Make the server when the judge asks for it. Other threads answer all later questions."""
        threading = self._threading
        main = threading.current_thread()
        self._others = [thread for thread in threading.enumerate() if thread is not main]
        question = self._judge.next_question()
        answer = self._answer(question)
        self._others.append(main)
        self._idle_main = main.ident
        self._judge.reply(question, answer)
        self._start_worker()

    def _start_worker(self) -> None:
        self._threading.Thread(target=self._work, name=self._labrpc.IDLE_NAME, daemon=True).start()

    def _work(self) -> None:
        """Answer questions. One thread always waits for the next question."""
        while True:
            question = self._judge.next_question()
            if not self._judge.idle:
                self._start_worker()
            answer = self._answer(question)
            if isinstance(question, wire.Ask) and question.method == "Kill":
                self._end_after_kill(answer)
            self._judge.reply(question, answer)

    def busy(self) -> list[threading.Thread]:
        """The threads that run the solution, without the current one and those that were started by its import."""
        threading = self._threading
        others = [threading.current_thread(), *self._others, *self._judge.idle]
        return [thread for thread in threading.enumerate() if thread not in others]

    def describe_threads(self, question: wire.Where, stacks: Stacks) -> wire.Threads:
        """Answer where the threads are, given their stacks."""
        busy = [thread for thread in stacks.busy() if thread.ident != self._idle_main]
        threads = [ThreadSummary.of(thread) for thread in busy]
        places = [(shown(thread.name), shown(thread.place), thread.uses_lock) for thread in threads]
        hanging = self._answering.get(question.unanswered, 0)
        text = describe_hang(hanging, busy) or "\n".join(list_threads([shown(str(t)) for t in threads]))
        own_locks: list[Any] = [
            (shown(thread), shown(lock), *((shown(at.file), at.line, shown(at.function)) for at in waits_and_holds))
            for thread, lock, *waits_and_holds in stacks.self_deadlocks()
        ]
        return wire.Threads(question.id, shown(text, wire.MAX_REPORT), places[: wire.MAX_THREADS], own_locks[:20])

    def _end_after_kill(self, answer: wire.Frame) -> NoReturn:
        """Let the solution's threads end after Kill, report those that do not, and exit."""
        self._judge.retire()
        leaks = self._import("labwatch.stacks.leaks")
        left = leaks.wait_for_threads(self.busy, LEAK_PATIENCE, LEAK_LIMIT)
        excused = self._maker.threads_without_kill()
        with warnings.catch_warnings(record=True) as found:
            warnings.simplefilter("always")
            list(leaks.warn_of_leaks([thread for thread in left if thread not in excused]))
        complaints = [wire.Complaint("LeakWarning", shown(str(warning.message)), "", 0) for warning in found]
        self.end(*complaints, answer)

    def end(self, *last: wire.Frame) -> NoReturn:
        """Send the rest of the output and the last messages, and exit."""
        self.end_line()
        self._judge.end(*last)

    def end_line(self) -> None:
        """Send the last line of the output, which may have no newline."""
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(Exception):  # the solution may have replaced or closed it
                stream.flush()
        if self._lines.rest:
            self._lines.write(b"\n")

    def _answer(self, question: wire.Create | wire.Ask | wire.Read | wire.Handle) -> wire.Frame:
        """Let the solution do what the judge asks for."""
        value: bytes | None
        self._answering[question.id] = self._threading.get_ident()
        try:
            match question:
                case wire.Handle():
                    args_type = self._class(question.svc_meth, *question.args_type)
                    reply_type = self._class(question.svc_meth, *question.reply_type)
                    request = self._labrpc.Request(None, question.svc_meth, args_type, question.request, reply_type)
                    value = self._handlers.dispatch(request)
                    wire.check_size("the reply", value)
                case wire.Ask():
                    value = self._call_method(question)
                case wire.Read():
                    return self._read_attribute(question)
                case wire.Create():
                    value = self._make_server(question)
            return wire.Done(question.id, value)
        except self._verdicts:
            raise
        except (Exception, SystemExit) as e:
            if not isinstance(question, wire.Handle):
                what, tb = self._describe(e), e.__traceback__
                return wire.Raised(question.id, shown(what), shown(innermost_line(tb)), _traceback(e, tb))
            if isinstance(e, self._labrpc.LabrpcError):
                return wire.Mistake(question.id, shown(str(e), 5 * MAX_TEXT))
            self.handler_died(question.svc_meth, e)
            return wire.Done(question.id, None)
        finally:
            del self._answering[question.id]

    def _call_method(self, question: wire.Ask) -> bytes:
        if question.method == "Kill":
            self._maker.before_kill()
        keywords = self._stubs.unbox(question.keywords) if question.keywords else {}
        result = getattr(self._parts[question.part], question.method)(*self._stubs.unbox(question.args), **keywords)
        if question.method not in self._methods_of_harness:
            result = copy_of(result)
        return box(tuple(result) if isinstance(result, tuple) else result)  # labgob encodes no named tuple

    def _read_attribute(self, question: wire.Read) -> wire.Frame:
        try:
            value = getattr(self._parts[question.part], question.name)
        except AttributeError as e:
            return wire.Mistake(question.id, shown(str(e)))
        return wire.Done(question.id, None if callable(value) else box(copy_of(value), wire.MAX_ATTRIBUTE))

    def _make_server(self, question: wire.Create) -> bytes:
        args: list[Any] = [[self._stubs.end(number) for number in range(question.n)]]
        if question.me is not None:
            args += question.me, self._stubs.persister(question.state, question.snapshot)
        self._handlers = self._labrpc.MakeServer()
        parts = self._maker.make(self._functions, question.role, *args, *self._stubs.unbox(question.args))
        self._parts = [] if parts[0] is None else parts
        made = []
        for part in self._parts:
            service = self._labrpc.MakeService(part)
            self._handlers.AddService(service)
            methods = [name for name in self._methods_of_harness if callable(getattr(part, name, None))]
            # The solution's own __repr__ would read fields without the lock, while the server's threads run.
            text = look(part) if type(part).__module__ == "builtins" else shown(object.__repr__(part))
            made.append(wire.Made(service.name[:200], methods, text))
        return msgspec.msgpack.encode(made)

    def handler_died(self, svc_meth: str, e: BaseException) -> None:
        thread = self._threading.current_thread()
        name, thread.name = thread.name, f"RPC handler {svc_meth}"
        self._labrpc._report(e)
        thread.name = name

    def _find_class(self, svc_meth: str, module: str, qualname: str) -> type:
        found = find_class(self._import, module, qualname)
        if found is None:
            raise self._labrpc.LabrpcError(describe_missing_class(svc_meth, module, qualname, self._me))
        return found

    # --- what the judge reports for the solution ---

    def thread_died(self, args: threading.ExceptHookArgs) -> None:
        """threading.excepthook."""
        e = args.exc_value
        # labrpc reports a mistake, and raises it in the caller's thread, too. SystemExit ends only its thread.
        if e is None or e is self._reported or isinstance(e, (*self._verdicts, SystemExit)):
            return
        self._reported = e
        name, what, tb = args.thread.name if args.thread else "unknown", self._describe(e), args.exc_traceback
        self._judge.send(wire.Died(shown(name), shown(what), shown(innermost_line(tb)), _traceback(e, tb)))

    def _describe(self, e: BaseException) -> str:
        if is_thread_shortage(e):
            threads = [thread for thread in self._threading.enumerate() if thread not in self._others]
            explain_thread_shortage(e, threads, "this server")
        return describe_exception(e)

    def _exit(self, exit_process: Callable[[int], NoReturn], server: int, status: int) -> NoReturn:
        """Replaces os._exit. A process that the solution has forked ends without a report."""
        if os.getpid() == server:
            self._end_at_call(
                f"os._exit({status}) was called, which ends the whole program in the lab", sys._getframe(1)
            )
        exit_process(status)

    def _refuse_debugger(self, call: str, caller: types.FrameType) -> NoReturn:
        advice = "the debugger needs a run without --isolate; otherwise remove the call"
        self._end_at_call(f"{call} was called: {advice}", caller)

    def _end_at_call(self, problem: str, caller: types.FrameType) -> NoReturn:
        """End the process because of a call of the solution, and tell the judge its line."""
        threads = self._import("labwatch.stacks.threads")
        place = threads.Place(caller.f_code.co_name, caller.f_code.co_filename, caller.f_lineno)
        self.end(wire.Verdict("exit", f"{problem}\n{shown(str(place))}"))

    def show_warning(
        self, message: Warning | str, category: type[Warning], filename: str, lineno: int, *_: Any, **__: Any
    ) -> None:
        """warnings.showwarning."""
        if not is_users(filename) or lineno < 0:  # some instructions have no line, such as those that clean up
            filename, lineno = "", 0
        about = [str(getattr(message, name, ""))[:200] for name in ("kind", "cls", "field")]
        self._judge.send(
            wire.Complaint(shown(category.__name__, 200), shown(str(message)), shown(filename), lineno, *about)
        )


def maker_class(load: wire.Load) -> type[Maker]:
    """Import the class that makes the objects of a process."""
    found: type[Maker] = pkgutil.resolve_name(load.maker)
    return found


# --- exceptions and places -----------------------------------------------------------------------------------------


def _traceback(e: BaseException, tb: types.TracebackType | None) -> str:
    """The traceback, reduced to the submission's lines where it has some."""
    whole = traceback.TracebackException(type(e), e, tb)
    part: traceback.TracebackException | None = whole
    while part:
        students = [line for line in part.stack if is_users(line.filename)]
        part.stack = traceback.StackSummary.from_list(students or part.stack)
        part = part.__cause__ or part.__context__
    return shown("".join(whole.format()), 5 * MAX_TEXT)
