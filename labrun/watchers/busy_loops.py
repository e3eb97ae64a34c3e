"""Find a loop of the solution that never waits, and so uses all processor time and keeps other threads from running.

On real threads, `BusyLoopSampler` looks at the threads' stacks. A correct thread is nearly always found in a call that
waits, because another thread can only interrupt it after it has computed for 5 ms.
"""

from __future__ import annotations

import ast
import functools
import linecache
import re
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType
from typing import NamedTuple, Self

from labsim.scheduler.spin_watchdog import in_debugger

INTERVAL = 0.05  # s between two samples
MIN_SHARE = 0.1  # of a core that the process must have used since the last sample; others may use most of the machine
MIN_SAMPLES = 10  # that have found a thread in the same loop, and never waiting in between
MIN_COMPUTING = 3  # of these samples that have found it computing; the others found it at a lock

_WAITS = re.compile(r"\bsleep\((?!0\))|\b(wait\w*|get|join|select|input|result)\(")
_LOCKS = re.compile(r"^\s*with\b|\bacquire\(")

Place = tuple[str, int]  # a file and a line


class BusyLoop(NamedTuple):
    """The `while` of a loop that never waits."""

    file: str  # without its folder
    line: int
    function: str

    @property
    def message(self) -> str:
        return (
            f"the loop at {self.file}:{self.line}, in {self.function}, never waits: it uses all processor time, and "
            "other threads hardly get to run. Add time.sleep(0.01) outside the lock, or wait for a Condition"
        )


class _Loop(NamedTuple):
    start: BusyLoop
    last_line: int
    may_sleep: bool


def loop_around(places: Iterable[Place]) -> BusyLoop | None:
    """The `while` loop in which a thread spins, from the places of its frames in the solution, innermost first.

    Of nested loops it is the outermost one without a sleep, or else the outermost one that may skip its sleep.
    """
    loops = [loop for file, line in places for loop in _loops_in(file) if loop.start.line <= line <= loop.last_line]
    return min(reversed(loops), key=lambda loop: loop.may_sleep).start if loops else None


@functools.cache
def _loops_in(file: str) -> list[_Loop]:
    """The `while` loops in the functions of a file, inner ones first, except those that sleep in every round."""
    try:
        tree = ast.parse(Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError, RecursionError):
        return []
    functions = (node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef))  # outer ones first
    names = {node: f.name for f in functions for node in ast.walk(f) if isinstance(node, ast.While)}
    return [
        _Loop(BusyLoop(Path(file).name, node.lineno, name), node.end_lineno or 0, any(map(_is_sleep, ast.walk(node))))
        for node, name in sorted(names.items(), key=lambda item: -item[0].lineno)
        if not _always_sleeps(node)
    ]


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


class BusyLoopSampler:
    """Samples all threads during a `with` block. `owns` tells whether a file belongs to the solution."""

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
        now, used = time.monotonic(), time.process_time()
        while self.found is None and not self._over.wait(INTERVAL):
            before, used_before = now, used
            now, used = time.monotonic(), time.process_time()
            if used - used_before >= MIN_SHARE * (now - before):
                self.sample(sys._current_frames())

    def sample(self, frames: dict[int, FrameType]) -> None:
        """Count one sample of the innermost frames of all threads."""
        streaks, self._streaks = self._streaks, {}
        for thread, frame in frames.items():
            text = linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0)
            if _waits(frame, text):
                continue
            stack = ((f.f_code.co_filename, line or 0) for f, line in traceback.walk_stack(frame))
            loop = loop_around(place for place in stack if self._owns(place[0]))
            if loop is None or in_debugger(frame):
                continue
            streak = self._streaks[thread] = streaks.get(thread) or _Streak()
            streak.loops[loop] += 1
            streak.computing += self._is_computing(frame, text)
            if streak.loops[loop] >= MIN_SAMPLES and streak.computing >= MIN_COMPUTING:
                self.found = loop

    def _is_computing(self, frame: FrameType, text: str) -> bool:
        """Whether a thread runs a line of the solution, or a short function of `threading` such as Event.is_set."""
        is_known = self._owns(frame.f_code.co_filename) or frame.f_globals is vars(threading)
        return is_known and not _LOCKS.search(text)


def _waits(frame: FrameType, text: str) -> bool:
    """Whether a thread sleeps or waits, in the line `text` of its innermost frame."""
    return frame.f_code.co_name in ("wait", "join", "_wait_for_tstate_lock") or _WAITS.search(text) is not None
