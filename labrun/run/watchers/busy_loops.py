"""Find a loop of the solution that never waits, and so uses all CPU time and keeps other threads from running.

On real threads, `BusyLoopSampler` reads how much CPU time each thread uses. It looks at stacks only while the
same threads keep using much of the process's time; a correct server waits, or spreads its work over many threads.
A correct thread that is sampled is nearly always found in a call that waits, because another thread can only interrupt
it after it has computed for 5 ms.
"""

import ast
import functools
import linecache
import os
import re
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass, field
from types import FrameType
from typing import NamedTuple, Self

from labrun.run.watchers.waiting import waits
from labsim.scheduler.spin_watchdog import in_debugger
from labwatch.stacks.frames import copy_frames
from labwatch.stacks.source_files import read_source
lazy from labwatch.source import Source

INTERVAL = 0.05  # s of a pause between two samples
PERIOD = 6  # pauses between two readings of the threads' CPU times
# The share of a core from which a thread counts as computing. It is small, as other programs may use most of the
# machine. Only Linux tells the time of each thread; elsewhere, each is charged with the time of the whole process.
MIN_SHARE = 0.01 if sys.platform == "linux" else 0.25
MIN_PRINTING_SHARE = 0.05  # of a core, from which a thread that is found printing does not just wait for its reader
MIN_SAMPLES = 10  # that have found a thread in the same loop, and never waiting in between
MIN_COMPUTING = 3  # of these samples that have found it computing; the others found it at a lock
# Samples that have found a thread in Thread.start, and never waiting in between. More are needed, because beside a busy
# loop a correct ticker spends most of its time there.
MIN_STARTING = 40

_LOCKS = re.compile(r"^\s*with\b|\bacquire\(")

Place = tuple[str, int]  # a file and a line


class BusyLoop(NamedTuple):
    """The `while` of a loop that never waits."""

    file: str
    line: int
    function: str

    def message(self, source: Source) -> str:
        return (
            f"the loop at {source.line(*self)}, in {self.function}, never waits: it uses all CPU time, and "
            "other threads hardly get to run; can it sleep outside the lock, or wait for a Condition?"
        )


def loop_around(places: Iterable[Place]) -> BusyLoop | None:
    """The `while` loop in which a thread spins, from the places of its frames in the solution, innermost first.

    Of nested loops it is the outermost one without a sleep, or else the outermost one that may skip its sleep.
    """
    loops = []
    for path, line in places:
        file = read_source(path)
        statement = file.statement_at(line)
        if statement is None:
            continue
        for node in file.around(statement):
            if isinstance(node, ast.While) and file.nodes[node] and not _always_sleeps(node):
                loops.append((any(map(_is_sleep, ast.walk(node))), BusyLoop(path, node.lineno, file.nodes[node])))
    return min(reversed(loops), key=lambda loop: loop[0])[1] if loops else None


def loop_of_thread(frame: FrameType, owns: Callable[[str], bool]) -> BusyLoop | None:
    """The `loop_around` a thread's innermost frame. `owns` tells whether a file belongs to the solution."""
    stack = ((f.f_code.co_filename, line or 0) for f, line in traceback.walk_stack(frame))
    return loop_around(place for place in stack if owns(place[0]))


def _is_sleep(node: ast.AST) -> bool:
    """Whether a node is a statement such as `time.sleep(0.01)`."""
    call = node.value if isinstance(node, ast.Expr) else None
    return isinstance(call, ast.Call) and re.fullmatch(r"(time\.)?sleep\((?!0\)).*\)", ast.unparse(call)) is not None


def _always_sleeps(loop: ast.While) -> bool:
    for statement in loop.body:
        if _is_sleep(statement):
            return True
        if any(isinstance(node, ast.Continue) for node in ast.walk(statement)):
            break
    return False


@dataclass
class _Streak:
    """The samples that have found one thread in a loop since it last waited."""

    loops: Counter[BusyLoop] = field(default_factory=Counter)
    computing: int = 0
    starting: int = 0  # further samples, in Thread.start


class _Usage:
    """The CPU time of the process and of its threads, from period to period."""

    def __init__(self) -> None:
        self._total = time.process_time()  # s until the last period ended
        self._used: dict[threading.Thread, float] = {}  # in the same way
        self._computing: set[threading.Thread] = set()  # in the last period

    def computing_threads(self) -> list[int | None]:
        """End a period. Return the idents of the threads that have computed in it and in the one before.

        Return none if they have used less than a third of the process's time in this period. A loop that starts
        threads shares the time about equally with them.
        """
        total = time.process_time()
        used = {t: _processor_time(t) for t in threading.enumerate() if t is not threading.current_thread()}
        spent = {t: used[t] - (self._used or used).get(t, 0.0) for t in used}
        computing = {t for t in spent if spent[t] >= MIN_SHARE * PERIOD * INTERVAL}
        steady = computing & self._computing
        dominate = sum(spent[t] for t in steady) >= (total - self._total) / 3
        self._total, self._used, self._computing = total, used, computing
        return [thread.ident for thread in steady] if dominate else []


def _processor_time(thread: threading.Thread) -> float:
    """The seconds for which a thread has computed."""
    if sys.platform != "linux":
        return time.process_time()
    number = os.getpid() if thread is threading.main_thread() else thread.native_id  # a fork outdates `native_id`
    try:
        # Linux's id for the clock of a thread. time.pthread_getcpuclockid can crash if the thread has just ended.
        return time.clock_gettime(~number << 3 | 6) if number else 0.0
    except OSError:  # the thread has ended
        return 0.0


class BusyLoopSampler:
    """Samples computing threads during a `with` block. `owns` tells whether a file belongs to the solution."""

    def __init__(self, owns: Callable[[str], bool]) -> None:
        self.found: BusyLoop | None = None
        self._owns = functools.cache(owns)
        self._streaks: dict[int, _Streak] = {}  # by thread
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="lab busy loops", daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._over.set()
        self._thread.join()

    def _watch(self) -> None:
        usage = _Usage()
        while True:
            suspects = usage.computing_threads()
            for _ in range(PERIOD):
                idents = {*suspects, *self._streaks}
                threads = [thread for thread in threading.enumerate() if thread.ident in idents]
                began, used = time.monotonic(), list(map(_processor_time, threads))
                if self.found or self._over.wait(INTERVAL):
                    return
                enough = MIN_PRINTING_SHARE * (time.monotonic() - began)
                idle = {
                    t.ident for t, before in zip(threads, used, strict=True) if _processor_time(t) < before + enough
                }
                self.sample(copy_frames(list(idents)), idle)

    def sample(self, frames: dict[int, FrameType], idle: Container[int | None] = ()) -> None:
        """Count one sample of the innermost frames of some threads. The `idle` ones have hardly computed lately."""
        streaks, self._streaks = self._streaks, {}
        for thread, frame in frames.items():
            is_starting = _starts_thread(frame)
            text = linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0)
            if waits(frame) and not is_starting:
                continue
            if thread in idle and _prints(frame):
                continue  # it waits for the reader of its output, as on a starved machine
            loop = loop_of_thread(frame, self._owns)
            if loop is None or in_debugger(frame):
                continue
            streak = self._streaks[thread] = streaks.get(thread) or _Streak()
            if is_starting:
                streak.starting += 1
            else:
                streak.loops[loop] += 1
                streak.computing += self._is_computing(frame, text)
            computes = streak.loops[loop] >= MIN_SAMPLES and streak.computing >= MIN_COMPUTING
            if computes or streak.starting >= MIN_STARTING:
                self.found = loop

    def _is_computing(self, frame: FrameType, text: str) -> bool:
        """Whether a thread runs a line of the solution, prints, or is in a short function such as Event.is_set."""
        is_known = self._owns(frame.f_code.co_filename) or frame.f_globals is vars(threading) or _prints(frame)
        may_wait_for_lock = _LOCKS.search(text) is not None and not _leaves_with_block(frame)
        return is_known and not may_wait_for_lock


def _prints(frame: FrameType) -> bool:
    """Whether a thread is in a stream's `write` or in `logging`."""
    stack = (f for f, _ in traceback.walk_stack(frame))
    return any(f.f_code.co_name == "write" or f.f_globals.get("__name__") == "logging" for f in stack)


def _leaves_with_block(frame: FrameType) -> bool:
    """Whether a thread is at the end of a `with` block, for which Python shows the line of the `with` again.

    A short loop is hardly ever interrupted anywhere else.
    """
    positions = list(frame.f_code.co_positions())[: frame.f_lasti // 2 + 1]  # each instruction has two bytes
    *earlier, current = [(line or 0, column or 0) for line, _, column, _ in positions]
    statement = read_source(frame.f_code.co_filename).statement_at(*current)
    if not isinstance(statement, ast.With):
        return False
    body_start = statement.body[0].lineno, statement.body[0].col_offset
    body_end = statement.end_lineno or 0, statement.end_col_offset or 0
    return any(body_start <= position < body_end for position in earlier)


def _starts_thread(frame: FrameType) -> bool:
    """Whether a thread is in Thread.start, which waits until the new thread runs."""
    return any(f.f_code is threading.Thread.start.__code__ for f, _ in traceback.walk_stack(frame))
