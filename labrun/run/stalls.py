"""Stall the solution's threads at chosen lines, as `cfg.stalls` does in virtual time.

The scheduler switches threads often, but a preempted thread runs again within microseconds. A real thread can lose its
processor for much longer, and meanwhile a whole election may pass. A solution that checks its state in one critical
section and acts in the next one is wrong only then.

A thread can stall where its line takes a lock, puts a message, saves or makes a Call, and only while it holds no lock:
a stall with the lock held would stop the whole server, and nothing could change meanwhile. The test's own thread never
stalls, because the scenario's pauses would grow.

`before` stalls random threads for random times. `holding` needs no luck: it stalls all threads of one server until the
scenario releases them, for example after an election.

Random stalls add up: an event loop with a backlog, or an applier for which Kill waits, may stall once for each item.
So no thread is stalled during the end of each CYCLE. Computing takes no virtual time, so a backlog clears then, unless
the service is slow, too.

A line is named by its function and its text, so a saved test still finds it after an edit has moved it. Looking at a
line is no scheduling point, so counting the lines does not change a run. A recording must repeat the same stalls.
"""

import contextlib
import inspect
import linecache
import re
import sys
from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from types import CodeType, FrameType
from typing import NamedTuple

from labrun.solution import pinned_files
from labsim import World
from labsim.scheduler.core import SECOND
from labsim.scheduler.primitives import Lock, is_held_by
from labwatch import Journal
from labwatch.journal import Stalled
from labwatch.stacks.threads import server_at

__tracebackhide__ = True

STALLED_SHARE = 0.5  # of the threads at a chosen line. The others overtake them
CYCLE = 4 * SECOND  # well below the 10 s after which the harness fails a call
PAUSE = SECOND // 2  # at the end of a cycle
MAX_STALL = 1.9  # s. After 2 s, a report would take the wait for a sleep of the solution's own
MAX_HOLD = 3 * SECOND  # enough for an election. The scenario may wait for the very thread that it holds
HOLD_POLL = SECOND // 100  # a report would take one long wait for a sleep of the solution's own
NO_LINE = "no line"  # for `holding`, which then only notes the lines that it could hold

_ON_THE_WAY = frozenset(
    {
        *("acquire", "__enter__"),  # of a lock, a Condition or a Semaphore
        *("_acquire_restore", "wait", "wait_for"),  # a woken thread takes its Condition's lock again
        *("put", "put_nowait", "record_and_put"),  # a recording wraps `put`, and must repeat the same stalls
        *("Save", "SaveRaftState", "SaveStateAndSnapshot"),
        *("Start", "GetState", "Snapshot"),  # of the reference Raft below a service
        "Call",  # before its args are encoded, because another thread may change them
    }
)
"""The functions of libraries and of the lab through which a line gets to a place where its thread can stall."""


class StallLine(NamedTuple):
    """A line of a solution, named in a way that survives most edits."""

    function: str  # its qualified name
    code: str  # without indentation and comment
    nth: int = 1  # among the function's lines with this code

    @classmethod
    def of(cls, frame: FrameType) -> StallLine:
        texts = _texts_of(frame.f_code, frame.f_lineno) or [""]
        return cls(frame.f_code.co_qualname, texts[-1], texts.count(texts[-1]))

    @classmethod
    def from_text(cls, text: str) -> StallLine:
        """The inverse of `str`. Raises ValueError for another text."""
        pattern = r"(occurrence (?P<nth>\d+) of )?`(?P<code>.*)` in (?P<function>\S+)"
        match = re.fullmatch(pattern, text)
        if match is None:
            raise ValueError(f"{text!r} names no line; write it like 'occurrence 2 of `with self.mu:` in Raft.Start'")
        return cls(match["function"], match["code"], int(match["nth"] or 1))

    def exists_in(self, files: Iterable[Path]) -> bool:
        """Return whether one of the files has this line, whether or not a thread reaches it."""
        codes = []
        for file in files:
            linecache.checkcache(str(file))
            with contextlib.suppress(OSError, SyntaxError, ValueError):  # no trial has loaded such a file
                codes.append(compile(pinned_files.read(file), file, "exec", dont_inherit=True))
        for code in codes:  # which grows by the functions and classes inside
            codes += [constant for constant in code.co_consts if isinstance(constant, CodeType)]
            if code.co_qualname == self.function:
                last = max(number or 0 for _, _, number in code.co_lines())
                if _texts_of(code, last).count(self.code) >= self.nth:
                    return True
        return False

    def __str__(self) -> str:
        occurrence = f"occurrence {self.nth} of " if self.nth > 1 else ""
        return f"{occurrence}`{self.code}` in {self.function}"


def _texts_of(code: CodeType, last: int) -> list[str]:
    """Return a function's lines up to the number `last`, without indentation and comments."""
    lines = linecache.getlines(code.co_filename)[code.co_firstlineno - 1 : last]
    return [line.partition(" #")[0].strip() for line in lines]


@dataclass
class _Stall:
    seconds: float
    rng: Random  # one for each line, so that shrinking can remove a stall without changing the others


class _Hold(NamedTuple):
    server: int
    line: StallLine | None


class SimulatedStalls:
    """The stalls of one trial. `is_solution` tells from the path of a file whether its lines can stall.

    `seed` names the random streams, and `out` prints a line of the test.
    """

    def __init__(
        self,
        world: World,
        journal: Journal | None,
        is_solution: Callable[[str], bool],
        seed: str,
        out: Callable[[str], None],
    ) -> None:
        self.places: set[str] = set()  # each "PATH:LINE" at which a thread has stalled
        self.ignored: Container[str] = ()  # the places at which no thread is to stall
        self.visits: Counter[StallLine] = Counter()  # by threads without a lock, since `watch`
        self.unreached: list[StallLine] = []  # the chosen lines that no thread had reached at a `stop`
        self.holdable: set[StallLine] = set()  # the lines that the server's threads have reached within `holding`
        self.has_held_in_vain = False
        self.note: Callable[[str], None] = lambda line: None  # adds a line to the trial's log
        self._world = world
        self._scheduler = world.scheduler
        self._journal = journal
        self._is_solution = is_solution
        self._seed = seed
        self._out = out
        self._stalls: dict[StallLine, _Stall] = {}
        self._hold: _Hold | None = None
        self._held_threads = 0
        self._held_until = 0  # ns
        self._until = 0  # ns, when the last random stall ends
        self._files: dict[str, bool] = {}  # by path: whether it is the solution's
        self._lines: dict[tuple[int, int], StallLine] = {}  # by the id of the code, and the instruction
        self._taken: dict[int, list[Lock]] = {}  # by thread: the locks that it may hold

    @property
    def has_stalled(self) -> bool:
        return bool(self.places)

    @property
    def is_stalling(self) -> bool:
        """Whether a thread is stalled at this moment."""
        return self._held_threads > 0 or self._until > self._scheduler.now()

    def before(self, function: str, code: str, seconds: float, *, nth: int = 1) -> None:
        """From now on, stall half of the threads that reach the line `code` in a function, for up to `seconds` each.

        If the function has this line several times, `nth` selects one.
        """
        line = StallLine(function, code, nth)
        self.note(f"threads stall before {line}")
        self._taken.clear()  # so that a run stalls in the same way whether or not `watch` was called earlier
        self._stalls[line] = _Stall(seconds, Random(f"{self._seed}:stall {function} {nth}"))
        self.watch()

    @contextlib.contextmanager
    def holding(self, server: int, line: str) -> Iterator[None]:
        """In a `with` block, stall each thread of a server that reaches a line without holding a lock.

        The threads resume on `stop`, or 3 s after the block began. `line` is a text such as ``"occurrence 2 of `with
        self.mu:` in Raft.Start"``.
        """
        chosen = None if line == NO_LINE else StallLine.from_text(line)
        if chosen:
            self.note(f"threads of server {server} stall before {line}")
        self._hold = _Hold(server, chosen)
        self._held_until = self._scheduler.now() + MAX_HOLD
        self.watch()
        try:
            yield
        finally:
            self._hold = None
        if chosen and chosen not in self.holdable:
            self.has_held_in_vain = True
            self._note_unreached(chosen)

    def stop(self) -> None:
        """Stop stalling threads, and wait until all stalled threads have resumed."""
        for line in self._stalls:
            if not self.visits[line]:
                self._note_unreached(line)
        had_stalls = bool(self._stalls or self._held_threads)
        self._stalls = {}
        self._held_until = 0
        while self._held_threads:
            self._scheduler.sleep(HOLD_POLL)
        if (left := self._until - self._scheduler.now()) > 0:
            self._scheduler.sleep(left)
        if had_stalls:
            self.note("stop stalling threads")

    def watch(self) -> None:
        """Count the `visits` from now on. Until then, the trial pays nothing for stalls."""
        self._scheduler.before_acquire = self._visit
        vars(self._world.import_module("labgob"))["before_encode"] = self._visit

    def lines(self) -> list[StallLine]:
        """Return the lines that threads have reached without a lock since `watch`."""
        return sorted(self.visits)

    def _note_unreached(self, line: StallLine) -> None:
        self.unreached.append(line)
        self._out(f"  nothing has stalled before {line}: no thread has reached such a line without a lock")

    def _visit(self, lock: Lock | None = None) -> None:
        """Count the line of a thread that is about to take a lock or to make a Call, and perhaps stall it."""
        thread = self._scheduler.current
        frame = None if thread is self._scheduler.main else self._frame_of_solution(sys._getframe(2))
        if frame is None or self._scheduler.over:
            return
        held = [each for each in self._taken.get(thread.number, ()) if is_held_by(each, thread)]
        self._taken[thread.number] = [*held, lock] if lock else held
        frame = self._outside_helpers(frame)
        if held or frame.f_code.co_name == "Kill":  # the test waits for Kill
            return
        line = self._line_of(frame)
        self.visits[line] += 1
        if self.ignored and _place_of(frame) in self.ignored:
            return
        if self._hold:
            self._hold_if_chosen(self._hold, frame, line)
        stall = self._stalls.get(line)
        if stall and stall.rng.random() < STALLED_SHARE:
            self._wait(frame, min(stall.seconds, MAX_STALL) * stall.rng.random())

    def _frame_of_solution(self, frame: FrameType | None) -> FrameType | None:
        """Return the solution's frame that has led to `frame`, or None if its thread cannot stall here."""
        if frame is None or frame.f_code.co_name == "wait":  # the library blocks on a lock of its own
            return None
        while frame is not None and not self._is_in_solution(frame):
            frame = frame.f_back if frame.f_code.co_name in _ON_THE_WAY else None
        return frame

    def _outside_helpers(self, frame: FrameType) -> FrameType:
        """Leave the solution's own context managers and decorators, whose line all critical sections share."""
        while _is_lock_helper(frame.f_code) and (caller := self._frame_of_solution(frame.f_back)):
            frame = caller
        return frame

    def _is_in_solution(self, frame: FrameType) -> bool:
        path = frame.f_code.co_filename
        if path not in self._files:
            self._files[path] = self._is_solution(path)
            if self._files[path]:
                linecache.checkcache(path)
        return self._files[path]

    def _line_of(self, frame: FrameType) -> StallLine:
        key = id(frame.f_code), frame.f_lasti
        if key not in self._lines:
            self._lines[key] = StallLine.of(frame)
        return self._lines[key]

    def _wait(self, frame: FrameType, seconds: float) -> None:
        now = self._scheduler.now()
        duration = min(int(seconds * SECOND), CYCLE - PAUSE - now % CYCLE)
        if duration <= 0:
            return
        self._record(frame, duration)
        self._until = max(self._until, now + duration)
        self._scheduler.sleep(duration)

    def _hold_if_chosen(self, hold: _Hold, frame: FrameType, line: StallLine) -> None:
        server = server_at(frame)
        if server not in (hold.server, None):  # a Raft without a field `me` does not show its number
            return
        self.holdable.add(line)
        began = self._scheduler.now()
        if line != hold.line or began >= self._held_until:
            return
        event = self._record(frame, self._held_until - began)
        self._held_threads += 1
        while self._scheduler.now() < self._held_until:
            self._scheduler.sleep(HOLD_POLL)
        self._held_threads -= 1
        if event is not None:
            event.seconds = (self._scheduler.now() - began) // 1000 / 1e6  # never after the thread's next step

    def _record(self, frame: FrameType, duration: int) -> Stalled | None:
        """Note that the current thread stalls for `duration` ns."""
        self.places.add(_place_of(frame))
        if self._journal is None:
            return None
        return self._journal.stalled(server_at(frame), duration / SECOND, _place_of(frame))


def _place_of(frame: FrameType) -> str:
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


def _is_lock_helper(code: CodeType) -> bool:
    is_wrapper = code.co_flags & inspect.CO_NESTED and code.co_flags & inspect.CO_VARARGS
    return bool(is_wrapper or code.co_flags & inspect.CO_GENERATOR or code.co_name in ("__enter__", "acquire"))
