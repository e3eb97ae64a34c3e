"""Turn the scheduler's samples of waiting threads into the waits of a recording (labwatch.state.recording)."""

import ast
import functools
import itertools
from collections import defaultdict
from collections.abc import Callable, Container, Mapping
from types import FrameType

from labsim.scheduler.wait_sampler import Blocked
from labwatch.source import Line, Source
from labwatch.stacks.threads import Stacks, function_of
from labwatch.state.recording import Blockage, Owner, Recording, Wait
from labwatch.state.visits import Visit

MIN_WAIT = 0.05  # s; shorter waits matter only if the thread keeps others waiting
MIN_TIMED_WAIT = 0.2  # s; a loop with a shorter timeout polls
LONG_SLEEP = 2.0  # s
MAX_BLOCKAGES = 20_000  # of a trial
AWAITS_SIGNAL = ("Condition.wait", "Condition.wait_for", "Event.wait", "Queue.get", "SimpleQueue.get")
TAKES_LOCK = ("", "Condition.__enter__", "Condition.wait", "Condition.wait_for")


class WaitRecorder:
    """`is_solution` tells from the path of a file whether its waits count. `owner_of` knows the recorded objects."""

    def __init__(
        self,
        recording: Recording,
        source: Source,
        is_solution: Callable[[str], bool],
        owner_of: Callable[[object], Owner | None],
        visit_of: Callable[[FrameType], Visit],
    ) -> None:
        self._waits = recording.waits
        self._source = source
        self._owner_of = owner_of
        self._visit_of = visit_of
        self._is_solution = functools.cache(is_solution)
        self._known: dict[Blocked, Wait | None] = {}  # None for a wait that does not matter
        self._blockages: dict[object, Blockage] = {}  # that last, by the oldest waiter, the holder and its lines
        self._sleeps: dict[Blocked, Wait | None] = {}  # the long ones that last
        self._origin = 0.0

    def sample(self, threads: Mapping[int, Blocked], now: float, until: float, origin: float) -> None:
        """Record that some threads wait from `now` to `until`. `origin` is the world's time when the journal began."""
        known, self._known, self._origin = self._known, {}, origin
        for blocked in threads.values():
            if blocked in known:
                self._known[blocked] = known[blocked]
            elif origin + until - blocked.since >= (MIN_TIMED_WAIT if blocked.is_timed else MIN_WAIT):
                self._known[blocked] = self._describe(blocked, () if blocked.awaited else AWAITS_SIGNAL)
        waits = {blocked: wait for blocked, wait in self._known.items() if wait is not None}
        for blocked, wait in waits.items():
            if not (blocked.awaited or blocked.is_timed):
                self._waits.for_signals[wait] = until
        self._note_blockages(waits, threads, until)
        self._note_long_sleeps(threads, until)

    def _note_long_sleeps(self, threads: Mapping[int, Blocked], until: float) -> None:
        before, self._sleeps = self._sleeps, {}
        for blocked in threads.values():
            if not blocked.is_timed or self._origin + until - blocked.since < LONG_SLEEP:
                continue
            wait = self._sleeps[blocked] = before[blocked] if blocked in before else self._describe(blocked)
            if wait is None:
                continue
            waits_for_others = blocked.awaited or wait.call.endswith(".Call")
            if not waits_for_others:
                self._waits.long_sleeps[wait] = until

    def _describe(self, blocked: Blocked, calls: Container[str] = ()) -> Wait | None:
        """Return None for a wait outside the solution, or outside the `calls` if any are given."""
        thread = blocked.state
        own, called = self._split(thread.frame)
        call = called.f_code.co_qualname if called else ""
        is_other_call = calls and call not in calls
        if not own or is_other_call:
            return None
        values = (value for frame in own for value in frame.f_locals.values())
        owner = next(filter(None, map(self._owner_of, values)), None)
        stack = tuple(self._source.line(f.f_code.co_filename, f.f_lineno, function_of(f).split(".")[-1]) for f in own)
        name = f"{owner} {stack[-1].function}" if owner else thread.name
        text = self._called_text(own[0], stack[0])
        visit = self._visit_of(own[0])
        return Wait(name, stack, call, text, owner, blocked.since - self._origin, blocked.is_timed, visit)

    def _split(self, frame: FrameType | None) -> tuple[list[FrameType], FrameType | None]:
        """Return the solution's frames of a stack, and the frame that the innermost one has called."""
        own: list[FrameType] = []
        called = None
        while frame is not None:
            if self._is_solution(frame.f_code.co_filename):
                own.append(frame)
            elif not own:
                called = frame
            frame = frame.f_back
        return own, called

    def _called_text(self, frame: FrameType, line: Line) -> str:
        """Return the function that a frame is calling, as its line writes it."""
        _, last_line, _, end = next(itertools.islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
        statement = self._source.statement(line)
        if isinstance(statement, ast.With):  # the position of its `__enter__` spans the body, too
            return ""
        for node in ast.walk(statement or ast.Pass()):
            if isinstance(node, ast.Call) and (node.end_lineno, node.end_col_offset) == (last_line, end):
                return ast.unparse(node.func).replace("self.", "")
        return ""

    # --- threads that wait for a lock, or for the end of a thread ---

    def _note_blockages(self, waits: Mapping[Blocked, Wait], threads: Mapping[int, Blocked], until: float) -> None:
        queues: dict[tuple[Blocked, object], list[Blocked]] = defaultdict(list)  # by the holder and its lock
        for blocked, wait in waits.items():
            holder = threads.get(blocked.awaited or 0)
            if holder is not None and (blocked.is_join or wait.call in TAKES_LOCK):
                queues[holder, id(blocked.thread.waits_for)].append(blocked)
        before, self._blockages = self._blockages, {}
        for (holder, _), queue in queues.items():
            own, _ = self._split(holder.state.frame)
            key = waits[queue[0]], holder.thread.number, *(frame.f_lineno for frame in own)
            if blockage := before.get(key) or self._begin_blockage(holder, queue[0], waits[queue[0]]):
                blockage.waiters, blockage.until = [waits[blocked] for blocked in queue], until
                self._blockages[key] = blockage

    def _begin_blockage(self, awaited: Blocked, blocked: Blocked, waiter: Wait) -> Blockage | None:
        holder = self._known[awaited] = self._known.get(awaited) or self._describe(awaited)
        if holder is None or len(self._waits.blockages) >= MAX_BLOCKAGES:
            return None
        lock = "" if blocked.is_join else _name_of_lock(awaited, blocked)
        if lock is None:
            return None
        since = max(holder.since or 0.0, waiter.since or 0.0)
        self._waits.blockages.append(blockage := Blockage(holder, lock, [waiter], since, since))
        return blockage


def _name_of_lock(holder: Blocked, waiter: Blocked) -> str | None:
    """Return None if the source shows no holder of the lock: one thread may acquire it for another to release."""
    threads = [holder.state, waiter.state]
    stacks = Stacks(threads, {thread.ident: thread.frame for thread in threads})
    holds, awaits = stacks.facts(threads[0]).holds, stacks.facts(threads[1]).awaits
    if awaits is None:
        return holds[0] if holds else None
    may_be_handed_over = not holds and awaits.is_acquired_by_hand
    return None if may_be_handed_over else awaits.name
