"""The scheduler of a simulated world: its clock, and the choice of the thread that runs next.

All simulated threads share one OS thread. Each is a greenlet, and the main thread is the greenlet that entered the
world. Exactly one thread runs, until it blocks, sleeps, ends, or reaches a scheduling point where a random draw
preempts it. The thread that stops chooses its successor and switches to it directly.

Invariants:

- The same seed and the same program lead to the same choices. Nothing here depends on the order of a set, on `id` or on
  `hash`.
- The clock stands still while Python code computes. Each event (passing a scheduling point, choosing a thread) costs
  `event_cost`, so that a loop that polls a clock or a flag ends. When no thread can run, the clock jumps to the next
  timer.
- Scheduling is fair: each thread that can run has the same chance (or the highest priority runs: see Schedule), and no
  thread passes more than `MAX_STRETCH` scheduling points in a row, whatever `switch` is.
- Timers fire in the order of their deadlines; with equal deadlines, in the order in which they were set.
- A world is over when it has failed or has been closed. From then on, every call of the scheduler raises: the failure
  in the main thread, `ThreadEnded` in all others.

Scheduling points are frequent, so most of them only subtract one. Events are counted in stretches, which end at a drawn
preemption. `left` is the number of events left in the current stretch, and `stretch_end` the time at its end:

    now = stretch_end - left * event_cost

When a trace is kept, each stretch is one event long, so that each event is recorded. The choices stay the same.
"""

import gc
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from heapq import heappop, heappush
from random import Random
from threading import current_thread, get_ident
from types import FrameType
from typing import Any, Literal, NoReturn, Protocol, get_args

from greenlet import getcurrent, greenlet

from labsim.errors import Deadlock, Endless, SimulationError, Spin, Stuck, Unsupported
from labsim.scheduler.greenlet_pool import pool_of_current_greenlet
from labsim.scheduler.hang_detector import Patience
from labsim.scheduler.simulated_thread import SimThread, Waitable
from labsim.scheduler.thread_dump import ThreadState, frames_of_program, place_in_program, thread_states
from labsim.scheduler.thread_exit import QUIET, Interrupt, ThreadEnded, ends_the_run, interrupt_repeatedly, post
from labsim.trace import Event

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

Schedule = Literal["random", "pct"]
"""How the next thread is chosen.

random  each thread that can run has the same chance
pct     the thread with the highest priority runs. Each thread draws its priority when it starts, and a preemption makes
        the running thread's the lowest: Burckhardt and others, "A Randomized Scheduler with Probabilistic Guarantees of
        Finding Bugs" (ASPLOS 2010)
"""


@dataclass(frozen=True)
class WakeUpLatency:
    """The time that a woken thread takes to run, in ns: a minimum, and the mean of a random time that is added.

    On a real machine, threads start late and timers fire late. Many bugs need that: messages overtake each other, and
    two equal timers do not fire together. A thread that starts another one is held up, too.
    """

    start: tuple[int, int] = (0, 0)  # from the start of a thread to the first line of its function
    signal: tuple[int, int] = (0, 0)  # after another thread has woken it
    timer: tuple[int, int] = (0, 0)  # after a sleep, or a timeout
    starter: tuple[int, int] = (0, 0)  # until `Thread.start` returns to its caller
    slow_start: tuple[int, int] = (0, 0)  # replaces `start` for some threads
    slow_share: float = 0.0  # of the threads, 0 to 1


NO_LATENCY = WakeUpLatency()

MAIN_THREAD = 1  # its number and ident

SECOND = 1_000_000_000  # the clock counts whole nanoseconds: sums of floats would depend on their order

# The cost of one event. A processor needs less for acquiring or releasing a lock, and much more for starting a thread
# or switching to one. On average, starts, round trips and hand-overs take about as long as on real threads.
EVENT_COST_NS = 4_000

# A thread that polls without sleeping moves the clock by the cost of its events alone. The two minutes of a long trial
# would take minutes of real time. So the cost doubles after each BUSY_EVENTS events without an idle moment.
BUSY_EVENTS = 100_000
MAX_EVENT_COST_NS = 16 * EVENT_COST_NS

MAX_FREE_READS = 100  # of the clock without an event between them, as when a program prints a line for each peer

MAX_STRETCH = 1000  # events until a preemption even with switch=0: a polling loop must let others run

# Python collects garbage depending on allocations in the whole process. Finalizers (an executor's, for instance) may
# take locks. To have the same events in each run, a world disables the collector and collects after this many events.
# Few trials get there. A collection covers only the objects that are new since the last one: the others, such as logs
# and the journal, are many, and most of them live as long as the world.
COLLECT_EVENTS = 250_000

CHECK_INTERVAL = SECOND  # of virtual time, between two checks whether calls return

# A loop that starts threads for ever would take minutes of real time, and gigabytes.
MAX_THREADS = 10_000  # at one time
MAX_STARTS = 20_000  # by one thread, without a pause

MAX_REFUSALS = 16  # how often a thread is told that the world is over, say in `finally` blocks, before it is forced out


class Outside(Protocol):
    """Other processes that share this world's clock. The clock does not pass `until` without asking them.

    Both methods may wake threads, and move the clock with `Scheduler.advance` before they do so.
    """

    until: int  # ns of this world's clock

    def wait(self, deadline: int | None) -> None:
        """No thread of this world can run before `deadline`; None if no timer is set.

        Return when `until` has reached the deadline, or a thread has been woken. To return without either when there is
        no deadline means a deadlock.
        """

    def pass_by(self) -> None:
        """The clock has passed `until` while threads were running. They continue when this returns."""


class ThreadObserver(Protocol):
    """Receives everything that orders the steps of threads. labsim.race.detector.RaceDetector describes the methods."""

    def started(self, thread: SimThread) -> None: ...
    def ended(self, thread: SimThread) -> None: ...
    def made(self, lock: Any) -> None: ...
    def acquired(self, lock: Any) -> None: ...
    def released(self, lock: Any) -> None: ...
    def follows(self, lock: Any) -> None: ...


class Scheduler:
    """The clock and the threads of one world. Create it in the greenlet that becomes the main thread."""

    # Without slots, locks take 20 % longer: Python is slower with objects that have more than 30 attributes.
    __slots__ = (
        "__weakref__", "_by_priority", "_collect_at", "_draws", "_events", "_idle_at", "_last_read_at",
        "_latency_bits", "_limit", "_lowest_priority", "_next_check", "_patience", "_pool", "_reads_in_a_row",
        "_report", "_root", "_signal_latencies",
        "_start_latencies", "_starter_latencies", "_starters", "_stretches", "_timer_latencies", "_timers_set",
        "_until_switch", "_watched", "before_acquire", "closed", "current", "event_cost", "failure", "hashed",
        "is_examining", "left", "locks", "main", "observer", "on_busy", "on_sleeping_holder", "on_start", "os_thread",
        "outside", "over", "ready", "started", "stretch_end", "threads", "timers", "trace", "watched",
    )  # fmt: skip

    def __init__(
        self,
        seed: str,
        *,
        schedule: Schedule,
        switch: float,
        latency: WakeUpLatency,
        limit: float | None,
        patience: Patience | None,
        report: Callable[[Sequence[ThreadState]], str],
        trace: list[Event] | None,
    ) -> None:
        if schedule not in get_args(Schedule):
            raise ValueError(f"schedule is one of {get_args(Schedule)}, not {schedule!r}")
        self._by_priority = schedule == "pct"
        self._lowest_priority = 0.0
        self._start_latencies = start_delays(latency)
        self._starter_latencies = delays(*latency.starter)
        self._signal_latencies = delays(*latency.signal)
        self._timer_latencies = delays(*latency.timer)
        self._stretches = stretches(switch)
        self._limit = None if limit is None else int(limit * SECOND)
        self._patience = patience
        self._watched: dict[SimThread, Patience] = {}  # the threads whose calls were examined at the last check
        self._next_check = self._limit if patience is None else CHECK_INTERVAL
        self.trace = trace
        self._report = report
        self.observer: ThreadObserver | None = None
        self.outside: Outside | None = None
        self.on_busy: Callable[[FrameType], None] | None = None  # receives the frame of a thread that never waits
        self.on_start: Callable[[int], None] | None = None  # receives a new thread's number, in the starting thread
        self.before_acquire: Callable[[Any], None] | None = None  # receives a lock, in the thread that will take it
        # Receives a thread that begins to wait for a lock, the lock and its holder, if the holder waits for a timer.
        self.on_sleeping_holder: Callable[[SimThread, Any, SimThread], None] | None = None
        # Whether a frame examines the threads for a report. That takes seconds with thousands, and is no endless loop.
        self.is_examining: Callable[[FrameType], bool] = lambda frame: False

        self.main = SimThread(MAIN_THREAD)
        self.main.greenlet = self._root = getcurrent()
        self._pool = pool_of_current_greenlet()
        self.current = self.main
        self.threads: dict[int, SimThread] = {MAIN_THREAD: self.main}  # those that have started and have not ended
        self.started = 1
        self.ready: list[SimThread] = []  # the threads that can run, without the current one; the order has no meaning
        self.timers: list[tuple[int, int, SimThread]] = []  # a heap of (deadline, number, thread)
        self._timers_set = 0
        self._starters = 0  # threads in `wait_after_start`

        self.event_cost = EVENT_COST_NS
        self._collect_at = COLLECT_EVENTS

        self.failure: BaseException | None = None
        self.over = False
        self.closed = False
        self.watched = False  # whether labsim.scheduler.spin_watchdog catches what `interrupt_repeatedly` raises
        self.os_thread = get_ident()
        self.begin(seed)

    def begin(self, seed: str) -> None:
        """Reset the clock and the random draws: how many events it took to create the world depends on the Python."""
        self._draws = Random(f"{seed}:schedule")
        self._latency_bits = Random(f"{seed}:wakeups").getrandbits
        self.locks = 0  # created so far. Their numbers name them in traces and reports
        self.hashed = 0  # objects that have been given a number as their hash
        self.left = self.stretch_end = 0
        self._events = 0  # at the end of the stretch
        self._idle_at = 0  # the number of events when no thread could run the last time
        self._last_read_at = self._reads_in_a_row = 0  # of the clock: the number of events then, and reads since then
        self._until_switch = 0  # events from the end of this stretch to the next drawn preemption
        if self.trace is not None:
            self.trace.clear()
        self._new_stretch()

    # -- the clock ---------------------------------------------------------------------------------------------------

    def now(self) -> int:
        """Nanoseconds since the world began."""
        return self.stretch_end - self.left * self.event_cost

    def spend(self, duration: int) -> None:
        """Let the running thread compute for `duration` ns, in which no other thread can run."""
        self.stretch_end += duration

    def events(self) -> int:
        return self._events - self.left

    def note_clock_read(self) -> None:
        """Reading the clock is no event, so that a debugging line does not hide a failure.

        Only a loop that polls the clock, and does nothing else, passes scheduling points. It would never end otherwise.
        """
        if self._events - self.left != self._last_read_at:
            self._reads_in_a_row = 0
        self._reads_in_a_row += 1
        if self._reads_in_a_row > MAX_FREE_READS:
            self.point("clock")
        self._last_read_at = self._events - self.left

    def _new_stretch(self) -> bool:
        """Begin the next stretch of events. Return whether the last one ended in a drawn preemption."""
        due = not self._until_switch
        collect = due and self._events >= self._collect_at
        if due:
            self._until_switch = self._stretches[self._draws.getrandbits(8)]
            if self._events - self._idle_at > BUSY_EVENTS:
                self._idle_at = self._events
                self.event_cost = min(self.event_cost * 2, MAX_EVENT_COST_NS)
                if self.on_busy is not None and self._events - self.current.woke_at > BUSY_EVENTS // 2:
                    self.on_busy(sys._getframe(1))
            if self._next_check is not None and self.stretch_end > self._next_check:
                self._check_limits(self.stretch_end)
            if self.outside is not None and self.stretch_end > self.outside.until:
                self.outside.pass_by()
                if self.over:
                    self._leave(blocking=True)
        length = self._until_switch if self.trace is None else 1
        self._until_switch -= length
        self._events += length
        self.stretch_end += length * self.event_cost
        self.left = length
        if collect:  # after the rest, because finalizers may call the scheduler
            self._collect_at += COLLECT_EVENTS
            gc.collect(0)
        return due

    def _wait_for_timer(self) -> None:
        """No thread can run: move the clock to the next timer's deadline, or fail the world if there is none."""
        deadline = self._next_deadline()
        if self.outside is not None:
            deadline = self._wait_outside(self.outside, deadline)
        if not self.ready:
            if deadline is None:
                self._check_calls(sys.maxsize)  # a call that has not returned yet never will
                when = f"{self.now() / SECOND:.6f} s of virtual time"
                reason = "every thread is blocked, and there is no timer that would wake one."
                self._fail_with_threads(Deadlock(f"Deadlock at {when}: {reason}"))
            self.advance(deadline)

    def _next_deadline(self) -> int | None:
        """When the next timer fires, in ns; None if there is none."""
        timers = self.timers
        while timers and timers[0][2].timer != timers[0][1]:
            heappop(timers)
        return timers[0][0] if timers else None

    def _wait_outside(self, outside: Outside, deadline: int | None) -> int | None:
        """Wait until the clock may move to the next deadline, which is returned, or a thread is ready."""
        while deadline is None or deadline > outside.until:
            outside.wait(deadline)
            if self.over:
                self._leave(blocking=True)
            had_no_timer = deadline is None
            deadline = self._next_deadline()
            is_deadlock = had_no_timer and deadline is None  # unless a thread is ready
            if self.ready or is_deadlock:
                break
        return deadline

    def advance(self, to: int) -> None:
        """Move the clock to `to`, in ns, while no thread can run. A clock that is later already stays as it is."""
        if to > self.stretch_end - self.left * self.event_cost:
            if self._next_check is not None and to > self._next_check:
                self._check_limits(to)
            if not self._starters:
                self.event_cost = EVENT_COST_NS
                self._idle_at = self._events + self._until_switch  # the same with a trace, whose stretches are shorter
            self.stretch_end = to + self.left * self.event_cost

    def _fire_timers(self) -> None:
        """Make every thread ready whose deadline has come."""
        timers = self.timers
        now = self.stretch_end - self.left * self.event_cost
        while timers and timers[0][0] <= now:
            _, number, thread = heappop(timers)
            if thread.timer != number:
                continue
            thread.timer = thread.starts = 0
            thread.woke_at = self._events
            if thread.waits_for is not None:
                thread.waits_for.forget(thread)
                thread.waits_for = None
            self.ready.append(thread)

    def _set_timer(self, thread: SimThread, duration: int) -> None:
        thread.timer = self._timers_set = number = self._timers_set + 1
        heappush(self.timers, (self.stretch_end - self.left * self.event_cost + duration, number, thread))

    def shorten_waits(self, duration: int, selects: Callable[[SimThread], bool]) -> None:
        """Let the sleeps and timeouts of some threads end `duration` ns earlier, or at once."""
        now = self.now()
        for deadline, number, thread in sorted(self.timers):
            if thread.timer == number and not thread.woken and selects(thread):
                self._set_timer(thread, max(0, deadline - duration - now))

    # -- choosing and switching --------------------------------------------------------------------------------------

    def point(self, what: str, on: object = "") -> None:
        """A scheduling point: perhaps let another thread run first."""
        self.left -= 1
        if self.left <= 0:
            self.end_stretch(what, on)

    @contextmanager
    def unscheduled(self) -> Iterator[None]:
        """Run code that never waits without scheduling points and in no time, so that the run goes on as without it."""
        if self.over:
            yield
            return
        left, locks, before_acquire = self.left, self.locks, self.before_acquire
        self._lengthen_stretch(MAX_STRETCH)
        self.before_acquire = None
        try:
            yield
        finally:
            self.locks, self.before_acquire = locks, before_acquire
            if not self.over:
                self._lengthen_stretch(-MAX_STRETCH)
                self.left = left

    def _lengthen_stretch(self, events: int) -> None:
        self.left += events
        self._events += events
        self.stretch_end += events * self.event_cost

    def end_stretch(self, what: str, on: object) -> None:
        """The rest of `point`. Locks, which pass most scheduling points, count for themselves and then call this."""
        if get_ident() != self.os_thread:
            if self.closed:  # the garbage collector runs finalizers in any thread, such as the watchdog
                return
            self._refuse_real_thread(on)
        if self.over:
            self._leave()
            return
        due = self._new_stretch()
        if self.trace is not None:
            event = f"{what} {on}" if on != "" else what
            self.trace.append((self.events(), self.now(), self.current.name, event))
        if due:
            self._preempt()

    def preempt(self, what: str) -> None:
        """A scheduling point that preempts the current thread in any case."""
        self.point(what)
        self._preempt()

    def _preempt(self) -> None:
        """Let another thread run first, if one can. By priority, the current thread's becomes the lowest."""
        self._fire_timers()
        me = self.current
        if self._by_priority:
            self._lowest_priority -= 1
            me.priority = self._lowest_priority
        if self.ready:
            other = self._choose()
            self.ready.append(me)
            self._switch(other, me)

    def block(self, on: Waitable | None, timeout: int | None) -> bool:
        """Stop the current thread until `wake` (return True), or until `timeout` ns have passed (return False)."""
        if get_ident() != self.os_thread:
            self._refuse_real_thread(on)
        me = self.current
        me.waits_for = on
        me.woken = False
        if timeout is not None:
            latencies = self._timer_latencies
            self._set_timer(me, timeout + latencies[self._latency_bits(DELAY_BITS)] if latencies else timeout)
        self._switch(self._next(), me)
        return me.woken

    def wake(self, thread: SimThread, signalled: bool) -> None:
        """End the thread's waiting. If another thread has signalled it, it runs after its wake-up latency."""
        thread.timer = 0
        thread.waits_for = None
        thread.woken = True
        if signalled and self._signal_latencies:
            self._set_timer(thread, self._signal_latencies[self._latency_bits(DELAY_BITS)])
        else:
            self.ready.append(thread)

    def sleep(self, duration: int) -> None:
        """Stop the current thread for `duration` ns. With 0, any other thread that can run may go first."""
        if duration:
            self.block(None, duration)
        else:
            me = self.current
            self.ready.append(me)
            self._switch(self._next(), me)

    def _next(self) -> SimThread:
        """Choose the thread that runs now that the current one does not. If none can run, move the clock."""
        self.left -= 1
        if self.left <= 0:
            if self.over:
                self._leave(blocking=True)
            self._new_stretch()
        if not self.ready:
            self._wait_for_timer()
        self._fire_timers()
        chosen = self.ready.pop() if len(self.ready) == 1 else self._choose()
        if self.trace is not None:
            self.trace.append((self.events(), self.now(), chosen.name, "runs"))
        return chosen

    def _choose(self) -> SimThread:
        """Take one of the ready threads: each with the same chance, or the one with the highest priority."""
        ready = self.ready
        if self._by_priority:
            thread = max(ready, key=lambda t: t.priority)
            ready.remove(thread)
            return thread
        if len(ready) > 1:
            chosen = int(self._draws.random() * len(ready))
            ready[chosen], ready[-1] = ready[-1], ready[chosen]
        return ready.pop()

    def _switch(self, other: SimThread, me: SimThread) -> None:
        if other is not me:
            self.current = other
            # `switch` returns when another thread has switched back.
            if other.greenlet is not None:
                other.greenlet.switch()
            else:
                idle = self._pool.idle
                (idle.pop() if idle else self._pool.spawner).switch(self._run_threads)
            if self.over:
                self._leave(blocking=True)

    # -- threads -----------------------------------------------------------------------------------------------------

    def start(
        self,
        function: Callable[..., object],
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
        register: Callable[[SimThread], object] | None = None,
    ) -> SimThread:
        """Create a thread that will call the function. `register` is called with it before it can run."""
        if self.over:
            self._leave(blocking=True)
        self._count_start()
        self.started += 1
        thread = SimThread(self.started, (function, args, kwargs), getattr(function, "__self__", None))
        thread.clock_offset = self.current.clock_offset
        if self._by_priority:
            thread.priority = self._draws.random()
        self.threads[thread.number] = thread
        if self.observer is not None:
            self.observer.started(thread)
        if self.on_start is not None:
            self.on_start(thread.number)
        if register is not None:
            register(thread)
        if self._start_latencies:
            self._set_timer(thread, self._start_latencies[self._latency_bits(DELAY_BITS)])
        else:
            self.ready.append(thread)
        self.point("start", thread.name)
        return thread

    def _count_start(self) -> None:
        me = self.current
        me.starts += 1
        if len(self.threads) < MAX_THREADS and me.starts <= MAX_STARTS:
            return
        frame = sys._getframe(1)
        callers = (f for f in frames_of_program(frame) if "__tracebackhide__" not in f.f_globals)  # as with a Call
        place, source = place_in_program(next(callers, frame))
        amount = (
            f"{MAX_STARTS:,} threads without a pause" if me.starts > MAX_STARTS else f"{MAX_THREADS:,} threads at once"
        )
        error = Spin(f"{me.name} starts a thread at {place}, past the limit of {amount}\n    {source}")
        error.stack = tuple((f.f_code.co_filename, f.f_lineno, f.f_code.co_name) for f in frames_of_program(frame))
        del frame, callers
        self.fail(error)

    def wait_after_start(self) -> None:
        """Stop the current thread for as long as `Thread.start` takes. Other threads run meanwhile.

        This is no pause of the program: a loop that starts threads and never sleeps counts as busy.
        """
        if not self._starter_latencies:
            return
        me = self.current
        woke_at, starts = me.woke_at, me.starts
        self._set_timer(me, self._starter_latencies[self._latency_bits(DELAY_BITS)])
        self._starters += 1
        self.block(None, None)
        self._starters -= 1
        me.woke_at, me.starts = woke_at, starts
        if self.on_busy is not None and self._events - woke_at > BUSY_EVENTS:
            me.woke_at = self._events
            self.on_busy(sys._getframe(1))

    def _run_threads(self) -> greenlet:
        """Run the current thread in this greenlet, and then the next ones as long as they are new.

        Return the greenlet that runs afterwards.
        """
        me = getcurrent()
        while True:
            thread = self.current
            thread.greenlet = me
            self._run(thread)
            if self.over:
                break
            me.gr_context = None  # the context variables of a new thread are empty
            self.current = self._next()
            thread.greenlet = None
            if self.current.greenlet is not None:
                return self.current.greenlet
        thread.greenlet = None
        if not self.closed:
            self.current = self.main
        return self._root

    def _run(self, thread: SimThread) -> None:
        """The life of a thread."""
        assert thread.work is not None
        (function, args, kwargs), thread.work = thread.work, None
        try:
            function(*args, **kwargs)
        except BaseException as error:
            Interrupt.__init__ = QUIET  # type: ignore[method-assign]  # this must come first: see labsim.scheduler.thread_exit
            try:
                post(self.os_thread, Interrupt)
            except Interrupt:
                pass
            self.crashed(error)
        del function, args, kwargs  # the caller's objects end with the thread
        if not self.over:
            if self.observer is not None:
                self.observer.ended(thread)
            for lock in thread.on_end:
                lock.release()
        del self.threads[thread.number]

    def crashed(self, error: BaseException) -> None:
        """Report an exception that has escaped from a thread.

        An exception that ends the test (pytest's, or Ctrl-C) fails the world. Others arrive here only from threads that
        were started through `_thread`, because `threading.Thread` catches everything.
        """
        if self.over or isinstance(error, (ThreadEnded, SystemExit)):
            return  # once a world is over, "release unlocked lock" and the like are not the program's fault
        if ends_the_run(error):
            self.fail(error)
        sys.excepthook(type(error), error, error.__traceback__)

    # -- the end -----------------------------------------------------------------------------------------------------

    def end_world(self, failure: BaseException) -> None:
        """End the world. Its main thread raises `failure` when it next calls the scheduler, or returns."""
        if not self.over:
            self.failure = failure
            self._stop()

    def _stop(self) -> None:
        """Let every call of the scheduler notice that the world is over. The clock stays where it is."""
        self.over = True
        self.stretch_end -= self.left * self.event_cost
        self._events -= self.left
        self.left = 0

    def fail(self, failure: BaseException) -> NoReturn:
        """End the world, and leave the current thread at once."""
        self.end_world(failure)
        self._leave(blocking=True)
        raise AssertionError("a blocking call in a world that is over has returned")

    def _fail_with_threads(self, failure: SimulationError) -> NoReturn:
        """End the world, and add a report on its threads to the failure's message."""
        failure.args = (f"{failure}\n\n{self._report(thread_states(self.threads.values(), self.current))}",)
        self.fail(failure)

    def set_limit(self, seconds: float) -> None:
        """Change the virtual time after which the world fails with Endless."""
        self._limit = int(min(seconds * SECOND, 2**63))  # `seconds` may be infinite
        if self._next_check is None or self._next_check > self._limit:
            self._next_check = self._limit

    def _check_limits(self, now: int) -> None:
        """Fail the world if its time is over at `now`, or if a call takes too long."""
        self._check_calls(now)
        if self._limit is not None and now > self._limit:
            limit = f"{self._limit / SECOND:g} s of virtual time"
            self._fail_with_threads(Endless(f"the program has not ended within {limit}. Its threads:"))
        self._next_check = now + CHECK_INTERVAL

    def _check_calls(self, now: int) -> None:
        """Fail the world if a call takes too long, given that no thread runs until `now`."""
        patience = self._patience
        if patience is None:
            return
        watched = {}
        if patience.all_threads:
            for thread in self.threads.values():
                if thread.waits_for and not thread.timer:  # it waits without a timeout
                    watched[thread] = self._watched.get(thread) or patience.for_another_thread()
        watched[self.main] = patience
        self._watched = watched

        for thread, thread_patience in watched.items():
            frame = sys._getframe(1) if thread is self.current else thread.frame  # not this frame: it has `frame`
            call = thread_patience.look(frame, self.now() / SECOND, now / SECOND)
            if call is not None:
                limit = f"{patience.seconds:g} s of virtual time"
                stuck = Stuck(f"{call.f_code.co_qualname} has not returned for {limit}. The threads:")
                stuck.function, stuck.call, stuck.ident = call.f_code.co_name, call, thread.number
                self._fail_with_threads(stuck)

    def _leave(self, blocking: bool = False) -> None:
        """The world is over: raise the exception that ends the current thread."""
        me = self.current
        if me is self.main and self.closed:
            if blocking:
                raise SimulationError("a call that would block, or start a thread, in a world that has been left")
            return  # unlocking is harmless, for instance when objects are finalized
        if me is not self.main and not self.closed:
            self.threads[me.number] = me  # a thread that was about to end must still be ended by close()
            self.current = self.main
            self._root.switch()  # returns when the world is being closed
        me.refusals += 1
        if me.refusals > MAX_REFUSALS and self.watched:
            interrupt_repeatedly(self.os_thread)
        if me is self.main:
            assert self.failure is not None
            raise self.failure
        raise ThreadEnded

    def _refuse_real_thread(self, on: object) -> NoReturn:
        """Only threads that were started in the world may use its locks and sleep."""
        error = Unsupported(
            f"the real thread {current_thread().name!r}, which was not started in this world, uses {on or 'a sleep'} "
            "of the world's. A module that has threads of its own must lie in a `fresh` folder, to be executed in the "
            "world; or the program can run without virtual time, with real threads."
        )
        self.end_world(error)
        raise error

    def close(self) -> None:
        """End every thread, whatever it is doing. Called by the main thread."""
        self.closed = True
        if self._patience is not None:
            self._patience.look(None, 0.0)  # forget the last frame, which would keep the program in memory
        self._watched = {}
        self._stop()
        for thread in list(self.threads.values()):
            if thread is not self.main and thread.greenlet:  # has begun, and its greenlet has not ended
                self.current = thread
                thread.greenlet.switch()
        self.current = self.main
        self.threads.clear()
        self.ready.clear()
        self.timers.clear()


DELAY_BITS = 10  # random bits that choose from a table of delays


@lru_cache
def start_delays(latency: WakeUpLatency) -> list[int]:
    """A table of delays for new threads, which mixes the usual starts with the slow ones."""
    slow = round(latency.slow_share * 2**DELAY_BITS)
    if not slow:
        return delays(*latency.start)
    parts = (latency.start, 2**DELAY_BITS - slow), (latency.slow_start, slow)
    return [delay for times, size in parts for delay in delays(*times, size) or [0] * size]


@lru_cache
def delays(least: int, mean: int, size: int = 2**DELAY_BITS) -> list[int]:
    """`size` equally likely delays in ns: `least`, plus an exponentially distributed time with mean `mean`.

    The table is empty if there is no delay.
    """
    steps = 64  # per mean
    return [least + n * mean // steps for n in _geometric(1 / steps, size)] if least or mean else []


@lru_cache
def stretches(switch: float) -> list[int]:
    """256 equally likely numbers of events between two preemptions, which have the probability `switch`."""
    if not 0 <= switch <= 1:
        raise ValueError(f"switch is a probability, not {switch!r}")
    return _geometric(switch, 256)


def _geometric(probability: float, size: int) -> list[int]:
    """`size` equally likely numbers of events up to the first one that has this probability, at most MAX_STRETCH.

    A table makes draws cheap. It is made by multiplication, because logarithms differ in their last digit between
    machines.
    """
    table = []
    events, none_yet = 0, 1.0
    for quantile in range(size):
        while none_yet > 1 - (quantile + 0.5) / size and events < MAX_STRETCH:
            events += 1
            none_yet *= 1 - probability
        table.append(events)
    return table
