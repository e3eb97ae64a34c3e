"""Tests of labsim.World: virtual time, schedules, deadlocks and other errors, and the end of a world."""

import contextlib
import gc
import itertools
import json
import math
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import uuid
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from textwrap import dedent
from types import FrameType
from typing import Any

import pytest

import labgob
from conftest import REPOSITORY
from labsim import Deadlock, Endless, Patience, SimulationError, Spin, Stuck, Unsupported, World
from labsim.scheduler import spin_watchdog
from labsim.scheduler.core import EVENT_COST_NS, SECOND, Scheduler, WakeUpLatency
from labsim.trace import compare

pytestmark = [pytest.mark.quick, pytest.mark.platform]

HEADER = "import contextlib, queue, random, sys, threading, time\nfrom concurrent.futures import *\n"

Open = Callable[..., Any]

needs_posix = pytest.mark.skipif(sys.platform == "win32", reason="Windows has no fork and no SIGALRM")


@pytest.fixture
def program(tmp_path: Path) -> Open:
    """`with program(source, seed=..., ...) as (world, module)` loads a program into its own world."""

    @contextmanager
    def open_world(source: str, *, seed: str = "seed", **options: Any) -> Iterator[tuple[World, Any]]:
        (tmp_path / "program.py").write_text(HEADER + dedent(source))
        with World(seed, fresh=[tmp_path], **{"limit": 1000.0, **options}) as world:
            yield world, world.load("program", tmp_path / "program.py")

    return open_world


# -- time ------------------------------------------------------------------------------------------------------------


def test_sleep_takes_no_real_time_and_code_no_virtual_time(program: Open) -> None:
    """A real sleep would exceed the test's time limit."""
    with program("def main():\n    time.sleep(9000)\n    sum(range(100_000))", limit=None) as (world, module):
        world.run(module.main)
        assert world.now() == pytest.approx(9000, abs=0.001)


def test_start_holds_up_its_caller_and_some_threads_start_late(program: Open) -> None:
    source = """
        def main():
            begun, late = set(), 0
            for number in range(400):
                threading.Thread(target=begun.add, args=(number,)).start()
                late += number not in begun
            return late
    """
    ms = SECOND // 1000
    wakeups = WakeUpLatency(starter=(ms, 0), slow_start=(5 * ms, 0), slow_share=0.25)
    with program(source, wakeups=wakeups) as (world, module):
        assert world.run(module.main) == pytest.approx(100, abs=30)
        assert world.now() == pytest.approx(0.4, abs=0.02)


@pytest.mark.parametrize(("pause", "is_busy"), [("pass", True), ("time.sleep(0.001)", False)])
def test_loop_that_starts_threads_is_busy_unless_it_sleeps(
    program: Open, monkeypatch: pytest.MonkeyPatch, pause: str, is_busy: bool
) -> None:
    monkeypatch.setattr("labsim.scheduler.core.BUSY_EVENTS", 500)
    source = f"def main():\n    for _ in range(300):\n        threading.Thread(target=int).start()\n        {pause}"
    frames: list[object] = []
    with program(source, wakeups=WakeUpLatency(starter=(100_000, 0))) as (world, module):
        world.scheduler.on_busy = frames.append
        world.run(module.main)
        assert bool(frames) == (world.scheduler.event_cost > EVENT_COST_NS) == is_busy


def test_select_without_files_sleeps(program: Open) -> None:
    source = "import select\ndef main():\n    return select.select([], [], [], 9000)"
    with program(source, limit=None) as (world, module):
        assert world.run(module.main) == ([], [], [])
        assert world.now() == pytest.approx(9000, abs=0.001)


def test_virtual_clocks_start_at_fixed_values(program: Open) -> None:
    with program("import datetime\nnow = datetime.datetime.now(), time.time(), time.monotonic()") as (_, module):
        assert module.now[0].year == 2001
        assert module.now[1] == pytest.approx(1_000_000_007.137, abs=0.01)
        assert module.now[2] == pytest.approx(86_413.137, abs=0.01)


def test_timeouts_expire_in_order_of_their_deadlines(program: Open) -> None:
    source = """
        def main():
            woken, lock, began = [], threading.Lock(), time.monotonic()
            lock.acquire()
            condition = threading.Condition()
            def give_up(seconds):
                ways = [
                    lambda: time.sleep(seconds),
                    lambda: lock.acquire(timeout=seconds),
                    lambda: queue.Queue().get(timeout=seconds),
                    lambda: threading.Event().wait(seconds),
                ]
                with contextlib.suppress(queue.Empty):
                    ways[round(seconds * 1000) % 4]()
                woken.append((seconds, time.monotonic() - began))
            threads = [threading.Thread(target=give_up, args=(n / 1000,)) for n in random.sample(range(1, 100), 40)]
            for thread in threads: thread.start()
            for thread in threads: thread.join()
            return woken
    """
    with program(source) as (world, module):
        woken = world.run(module.main)
    assert woken == sorted(woken)
    assert all(seconds <= at < seconds + 0.005 for seconds, at in woken)


def test_polling_advances_virtual_time(program: Open) -> None:
    source = """
        def main():
            deadline = time.monotonic() + 0.01
            while time.monotonic() < deadline: pass
            deadline = time.time() + 0.01
            while time.time() < deadline: time.sleep(0)
            lock, done = threading.Lock(), []
            lock.acquire()
            threading.Timer(0.01, lock.release).start()
            while not lock.acquire(False): pass
            thread = threading.Timer(0.01, lambda: done.append(1))
            thread.start()
            while thread.is_alive(): pass
            future = ThreadPoolExecutor(1).submit(time.sleep, 0.01)
            while not future.done(): pass
    """
    with program(source, switch=0) as (world, module):
        world.run(module.main)
        assert 0.05 <= world.now() < 0.1


# -- a clock that is shared with other processes ----------------------------------------------------------------------


class Peer:
    """Another process that sends a message at each of the given times, in seconds."""

    def __init__(self, scheduler: Scheduler, *times: float) -> None:
        self.until = 0
        self.scheduler = scheduler
        self.times = [int(t * SECOND) for t in times]
        self.passed: list[int] = []

    def receive(self) -> float:
        """Called by a thread of the world."""
        self.receiver = self.scheduler.current
        self.scheduler.block(None, None)
        return self.scheduler.now() / SECOND

    def wait(self, deadline: int | None) -> None:
        if self.times and (deadline is None or self.times[0] <= deadline):
            self.scheduler.advance(self.times.pop(0))
            self.scheduler.wake(self.receiver, False)
        elif deadline is not None:
            self.until = deadline

    def pass_by(self) -> None:
        self.passed.append(self.scheduler.now())
        self.until = self.scheduler.now() + SECOND // 1000


def test_external_messages_are_ordered_with_timers(program: Open) -> None:
    source = """
        def main(receive):
            events = []
            def tick():
                for _ in range(3):
                    time.sleep(1)
                    events.append(("tick", time.monotonic() - began))
            began = time.monotonic()
            threading.Thread(target=tick).start()
            for _ in range(3): events.append(("message", receive()))
            return [(what, round(at, 2)) for what, at in events]
    """
    with program(source) as (world, module):
        peer = world.scheduler.outside = Peer(world.scheduler, 0.5, 2.25, 7)
        events = world.run(module.main, peer.receive)
    assert events == [("message", 0.5), ("tick", 1), ("tick", 2), ("message", 2.25), ("tick", 3), ("message", 7)]


def test_external_processes_are_asked_while_threads_poll(program: Open) -> None:
    with program("def main():\n    while time.monotonic() < 86413.147: pass", switch=0.5) as (world, module):
        peer = world.scheduler.outside = Peer(world.scheduler)
        world.run(module.main)
    assert len(peer.passed) == pytest.approx(10, abs=1)


def test_deadlock_is_detected_without_external_messages(program: Open) -> None:
    with program("def main(receive):\n    receive(), receive()") as (world, module):
        peer = world.scheduler.outside = Peer(world.scheduler, 0.5)
        with pytest.raises(Deadlock):
            world.run(module.main, peer.receive)
        assert world.now() == pytest.approx(0.5, abs=0.01)


@pytest.mark.parametrize(("question", "program_waits"), [("wait", True), ("pass_by", False)])
def test_external_process_can_fail_the_world(program: Open, question: str, program_waits: bool) -> None:
    source = """
        def main(waits):
            while True:
                time.sleep(1) if waits else time.monotonic()
    """
    with program(source) as (world, module):
        peer = world.scheduler.outside = Peer(world.scheduler)
        setattr(peer, question, lambda *_: world.scheduler.end_world(SimulationError("server 2 has ended")))
        with pytest.raises(SimulationError, match="server 2 has ended"):
            world.run(module.main, program_waits)


# -- the schedule ----------------------------------------------------------------------------------------------------

RACE = """
    def main():
        order = []
        def work(me):
            for _ in range(20):
                with threading.Lock(): order.append(me)
        threads = [threading.Thread(target=work, args=(i,)) for i in range(4)]
        for t in threads: t.start()
        for t in threads: t.join()
        return order
"""


def test_seed_determines_the_schedule(program: Open) -> None:
    def order(seed: str, **options: Any) -> tuple[object, ...]:
        with program(RACE, seed=seed, **options) as (world, module):
            return world.run(module.main), world.now(), world.events

    assert len({str(order(str(seed))) for seed in range(10)}) == 10
    assert order("x") == order("x") == order("x", trace=True)


def test_higher_switch_rate_interleaves_threads_more(program: Open) -> None:
    def changes(switch: float) -> int:
        with program(RACE, switch=switch) as (world, module):
            order = world.run(module.main)
        return sum(a != b for a, b in itertools.pairwise(order))

    assert changes(0) < changes(0.1) < changes(0.9)
    with pytest.raises(ValueError, match="switch is a probability"), program(RACE, switch=1.5):
        pass


def test_no_runnable_thread_starves(program: Open) -> None:
    source = """
        def main(poll):
            counts, stop = [0] * 6, threading.Event()
            def work(me):
                while not stop.is_set():
                    counts[me] += 1
                    poll()
            for i in range(6): threading.Thread(target=work, args=(i,)).start()
            time.sleep(2)  # about 30 turns for each thread, which the scheduler draws
            stop.set()
            return counts
        lock = threading.Lock()
        def hold():
            with lock: pass
        polls = [time.monotonic, hold, lambda: time.sleep(0)]
    """
    for switch in (0, 0.1):
        with program(source, switch=switch) as (world, module):
            for poll in module.polls:
                counts = world.run(module.main, poll)
                assert min(counts) > max(counts) / 20


def test_lock_goes_to_the_longest_waiting_thread(program: Open) -> None:
    source = """
        def main():
            lock, got = threading.Lock(), []
            def take(me):
                time.sleep(me)
                with lock:
                    got.append(me)
                    time.sleep(0.1)
            with lock:
                for i in range(10): threading.Thread(target=take, args=(i,)).start()
                time.sleep(20)
            with lock: return got
    """
    with program(source) as (world, module):
        assert world.run(module.main) == list(range(10))


def test_unseeded_random_numbers_depend_on_the_worlds_seed(program: Open) -> None:
    source = """
    drawn = random.random(), random.Random().random(), random.seed(), random.random(), random.Random(1).random()
    """

    def drawn(seed: str) -> Any:
        with program(source, seed=seed) as (_, module):
            return module.drawn

    assert drawn("x") == drawn("x")
    assert drawn("x")[:4] != drawn("y")[:4]
    assert drawn("x")[4] == drawn("y")[4]


@pytest.mark.parametrize(
    "number", ["os.urandom(8)", "random.SystemRandom().random()", "secrets.randbelow(2**40)", "uuid.uuid4()"]
)
def test_numbers_of_the_operating_system_depend_on_the_worlds_seed(program: Open, number: str) -> None:
    def drawn(seed: str) -> Any:
        with program(f"import os, secrets, uuid\ndrawn = {number}, {number}", seed=seed) as (_, module):
            return module.drawn

    first, second = drawn("x")
    assert (first, second) == drawn("x") != drawn("y")
    assert first != second


def test_unique_ids_can_be_sent(program: Open) -> None:
    with program("import uuid\nunique = uuid.uuid4()") as (_, module):
        assert labgob.decode(labgob.encode(module.unique), uuid.UUID) == module.unique


def test_reopened_world_behaves_like_a_new_one(tmp_path: Path) -> None:
    file = tmp_path / "program.py"
    file.write_text(HEADER + dedent(RACE) + "drawn = random.random(), random.Random().random()\n")

    def run(world: World) -> object:
        module = world.load("program", file)
        return module.drawn, world.run(module.main), world.trace

    how: Any = {"keep": ["random"], "share": 0.5, "wakeups": WakeUpLatency(signal=(0, 1000)), "trace": True}
    with World("x", fresh=[tmp_path], watch=str(file).__eq__, **how) as world:
        expected = run(world)
    with World("y", fresh=[], watch=lambda path: False, **how) as world:
        world.begin_again("x", fresh=[tmp_path], watch=str(file).__eq__)
        assert run(world) == expected


def test_code_of_a_folder_is_used_for_its_copy(tmp_path: Path) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    (old / "program.py").write_text("def place(): return 1, place.__code__.co_filename")
    shutil.copytree(old, new)  # with the times of the files
    with World("x", fresh=[old]) as world:
        world.compile(old / "program.py")
        times = (new / "program.py").stat()
        (new / "program.py").write_text("def place(): return 2, place.__code__.co_filename")
        os.utime(new / "program.py", ns=(times.st_atime_ns, times.st_mtime_ns))
        world.begin_again("x", fresh=[new], watch=None)
        assert world.load("program", new / "program.py").place() == (1, str(new / "program.py"))


def test_background_threads_pause_between_runs(program: Open) -> None:
    source = """
        ticks = []
        def tick():
            while True:
                time.sleep(1)
                ticks.append(1)
        def main(seconds):
            if not ticks: threading.Thread(target=tick, daemon=True).start()
            time.sleep(seconds)
            return len(ticks)
    """
    with program(source) as (world, module):
        assert [world.run(module.main, 2.5), world.run(module.main, 2.0)] == [2, 4]
        assert world.run(lambda: world.run(module.main, 1)) == 5


@pytest.mark.ci
def test_garbage_collection_is_deterministic(program: Open) -> None:
    source = """
        gone = []
        class Node:
            def __init__(self): self.me = self
            def __del__(self): gone.append(time.monotonic())
        def main():
            lock = threading.Lock()
            for i in range(300_000):
                if i % 1000 == 0: Node()
                with lock: pass
            return list(gone)
    """

    def run(**options: Any) -> Any:
        with program(source, limit=None, **options) as (world, module):
            return world.run(module.main)

    assert len(first := run()) > 200
    assert first == run() == run(trace=True)


# -- equal traces in every process -----------------------------------------------------------------------------------

DETERMINISM = '''
import hashlib, json, sys
from pathlib import Path
from labsim import World

PROGRAM = """
import concurrent.futures as cf, queue, random, threading, time, weakref

def main():
    q, futures, locks = queue.Queue(), set(), {threading.Lock() for _ in range(20)}
    words = sorted({"alpha", "beta", "gamma", "delta"})
    def work(n):
        time.sleep(random.uniform(0, 0.1))
        for lock in locks:
            with lock: q.put(n)
        return n
    with cf.ThreadPoolExecutor(5) as pool:
        futures = {pool.submit(work, n) for n in range(20)}
        done, pending = cf.wait(futures, return_when=cf.FIRST_COMPLETED)
        order = [f.result() for f in done] + [f.result() for f in cf.as_completed(futures)]
    threads = {threading.Thread(target=work, args=(random.random(),)) for _ in words}
    for t in threads: t.start()
    for t in threads: t.join(timeout=1)
    class Node:
        def __del__(self): q.put("gone")
    for _ in range(50):
        node = Node(); node.me = node
        with random.choice(sorted(locks, key=hash)): time.sleep(0.001)
    return order
SETS
"""

folder = Path(sys.argv[1])
(folder / "program.py").write_text(PROGRAM.replace("SETS", sys.argv[2]))
with World("process", fresh=[folder], trace=True) as world:
    result = world.run(world.load("program", folder / "program.py").main)
print(json.dumps(world.trace))
'''


def traces(tmp_path: Path, extra: str) -> list[Any]:
    runs = []
    for hash_seed in ("0", "1", "random"):
        folder = tmp_path / hash_seed
        folder.mkdir()
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(REPOSITORY)}
        command = [sys.executable, "-c", DETERMINISM, str(folder), extra]
        runs.append(subprocess.run(command, env=environment, check=True, capture_output=True).stdout)
    return [json.loads(run) for run in runs]


@pytest.mark.ci
def test_trace_is_the_same_in_every_process(tmp_path: Path) -> None:
    first, second, third = traces(tmp_path, "")
    assert len(first) > 1000
    assert compare(first, second) is None
    assert compare(first, third) is None


@pytest.mark.ci
def test_compare_reports_dependence_on_hash_seed(tmp_path: Path) -> None:
    first, second, _ = traces(
        tmp_path, "for w in {'ab', 'cd', 'ef', 'gh', 'ij'}: threading.Thread(target=len, args=(w,), name=w).start()"
    )
    report = compare(first, second)
    assert report is not None
    assert "two runs with the same seed differ from event" in report
    assert "PYTHONHASHSEED" in report


def test_compare_reports_traces_of_different_length(program: Open) -> None:
    with program("def main():\n    for _ in range(9): time.sleep(0.25)", trace=True) as (world, module):
        world.run(module.main)
    whole = world.trace
    assert compare(whole, json.loads(json.dumps(whole))) is None
    report = compare(whole, whole[:-1])
    assert report is not None
    assert f"differ from event {len(whole)} on ({len(whole)} and {len(whole) - 1} events in all)" in report
    assert "sleep 0.25" in report
    assert "(has ended)" in report


def test_compare_shows_a_difference_of_nanoseconds() -> None:
    """Encoding a message takes time in proportion to its size, so random contents can cause such a difference."""
    first, second = ([(1, 0, "main", "runs"), (2, time, "main", "sleep 1")] for time in (1_000_001, 1_000_002))
    report = compare(first, second)
    assert report is not None
    assert "differ from event 2 on" in report
    assert "0.001000001 s  main: sleep 1" in report
    assert "0.001000002 s  main: sleep 1" in report


# -- deadlocks and other errors --------------------------------------------------------------------------------------


def test_deadlock_report_lists_threads_and_lines(program: Open) -> None:
    source = """
        def hold(first, second):
            with first:
                time.sleep(1)
                with second: pass  # never
        def main():
            a, b = threading.Lock(), threading.RLock()
            thread = threading.Thread(target=hold, args=(a, b), name="one")
            thread.start()
            threading.Thread(target=hold, args=(b, a), name="two", daemon=True).start()
            threading.Thread(target=queue.Queue().get, name="getter").start()
            thread.join()
    """
    with program(source) as (world, module):
        with pytest.raises(Deadlock) as caught:
            world.run(module.main)
        assert world.failure is caught.value
        with pytest.raises(Deadlock):
            world.run(print, "a failed world runs nothing")
    message = str(caught.value)
    assert message.startswith("Deadlock at 1.0")
    assert re.search(r"  one, two\n +\S*program.py:7 in hold\n", message)
    assert "  getter\n      (nowhere in the program)" in message
    assert "program.py:7 in hold\n        with second: pass  # never" in message
    assert "threading.py" not in message
    assert caught.traceback[-1].path.parts[-3] == "labsim"
    assert any(entry.name == "main" for entry in caught.traceback)


IMPATIENT = """
    lock = threading.Lock()
    def call(seconds):
        if seconds is None: lock.acquire()
        else: time.sleep(seconds)
    def main(seconds, times):
        lock.acquire()
        threading.Thread(target=call, args=(1000,), daemon=True).start()
        for _ in range(times): call(seconds)
"""


def is_call(frame: Any) -> bool:
    return bool(frame.f_code.co_name == "call")


@pytest.mark.parametrize("seconds", [None, 11.5], ids=["waits", "sleeps"])
def test_hanging_call_of_main_thread_raises_stuck(program: Open, seconds: float | None) -> None:
    with program(IMPATIENT, patience=Patience(10.0, is_call)) as (world, module):
        with pytest.raises(Stuck, match="call has not returned for 10 s of virtual time") as caught:
            world.run(module.main, seconds, 1)
        assert caught.value.function == "call"
        assert world.now() < 13


def test_call_that_nothing_can_end_raises_stuck_instead_of_deadlock(program: Open) -> None:
    source = "def call(): threading.Event().wait()\ndef main(): call()"
    with program(source, patience=Patience(10.0, is_call)) as (world, module), pytest.raises(Stuck):
        world.run(module.main)


@pytest.mark.parametrize("timeout", [None, 20])
def test_hanging_call_of_another_thread_raises_stuck_unless_it_has_a_timeout(program: Open, timeout: Any) -> None:
    source = """
        def call(timeout): threading.Event().wait(timeout)
        def main(timeout):
            threading.Thread(target=call, args=(timeout,)).start()
            for _ in range(30): time.sleep(1)
    """
    with program(source, patience=Patience(10.0, is_call, all_threads=True)) as (world, module):
        with contextlib.suppress(Stuck):
            world.run(module.main, timeout)
        assert getattr(world.failure, "ident", None) == (None if timeout else 2)


def test_many_short_calls_do_not_raise_stuck(program: Open) -> None:
    with program(IMPATIENT, patience=Patience(10.0, is_call)) as (world, module):
        world.run(module.main, 8.5, 20)


def test_deadlock_report_groups_threads_at_the_same_line(program: Open) -> None:
    source = """
        def wait(): threading.Event().wait()
        def main():
            for name in "aabcdef": threading.Thread(target=wait, name=name).start()
            wait()
    """
    with program(source) as (world, module), pytest.raises(Deadlock) as caught:
        world.run(module.main)
    assert "  a, a, b, c, d, e, f\n" in str(caught.value)
    assert str(caught.value).count("in wait\n") == 2


def test_deadlock_is_raised_although_the_program_swallows_it(program: Open) -> None:
    source = """
        def once():
            with contextlib.suppress(Exception): threading.Event().wait()
        def stubborn():
            while True:
                try: threading.Event().wait()
                except: pass
        def replaced():
            try: threading.Event().wait()
            except Exception: raise KeyError
        def in_cleanup():
            with threading.Lock():
                try: threading.Event().wait()
                finally: time.sleep(1)
    """
    for name in ("once", "stubborn", "replaced", "in_cleanup"):
        with program(source) as (world, module), pytest.raises(Deadlock):
            world.run(getattr(module, name))


SPINS = """
    def spin():
        count = 0
        while True:
            try: count += len("x")
            except BaseException: pass
    def main(): spin()
    def thread():
        threading.Thread(target=spin, name="spinner").start()
        time.sleep(1)
"""


@pytest.mark.ci
def test_many_short_worlds_do_not_raise_spin() -> None:
    for _ in range(150):
        with World("seed", fresh=[], spin=0.1) as world:
            world.run(lambda: sum(range(200_000)))  # some ms each
        del world
        gc.collect()  # so that the next world gets the same address


@pytest.mark.parametrize(("function", "name"), [("main", "MainThread"), ("thread", "spinner")])
def test_spinning_thread_is_stopped_and_named(program: Open, function: str, name: str) -> None:
    with program(SPINS, spin=0.1) as (world, module):
        with pytest.raises(Spin) as caught:
            world.run(getattr(module, function))
        assert str(caught.value).startswith(f"{name} has run for 0.1 s of CPU time at {module.__file__}:")
        assert " in spin\n" in str(caught.value)
    sum(len("x") for _ in range(100_000))  # the exception must not reach this code


def test_slow_import_does_not_raise_spin(program: Open) -> None:
    source = """
        import os
        import sys
        end = sys.modules["time"].process_time() + 0.2
        while sys.modules["time"].process_time() < end: pass
        def main(): return "loaded"
    """
    with program(source, spin=0.1) as (world, module):
        assert world.run(module.main) == "loaded"


def test_thread_that_ends_just_before_spin_does_no_harm(program: Open, monkeypatch: pytest.MonkeyPatch) -> None:
    """The thread ends after the watchdog has decided to stop it, and before the watchdog acts."""
    has_decided, has_ended, has_acted = (threading.Event() for _ in range(3))
    stop = spin_watchdog._Watchdog._stop
    interrupted: list[int] = []

    def stop_late(*args: Any) -> None:
        has_decided.set()
        has_ended.wait(30)
        stop(*args)
        has_acted.set()

    with program("def main(may_end):\n    while not may_end(): pass", spin=0.1) as (world, module):
        monkeypatch.setattr(spin_watchdog._Watchdog, "_stop", stop_late)
        monkeypatch.setattr(spin_watchdog, "interrupt_repeatedly", interrupted.append)
        world.run(module.main, has_decided.is_set)
        has_ended.set()
        assert has_acted.wait(30)
        assert interrupted == []
        assert world.run(lambda: "alive") == "alive"


@pytest.mark.ci
def test_no_interrupt_leaves_a_world_on_either_side_of_the_spin_limit(program: Open) -> None:
    source = """
        def main(seconds, now):
            end = now() + seconds
            while now() < end: pass
            time.sleep(1)
    """
    outcomes = []
    near_the_limit = [0.008 + i * 0.0003 for i in range(40)]
    for seconds in (0, 0.001, 0.002, *near_the_limit, math.inf):
        try:
            with program(source, spin=0.008) as (world, module):
                world.run(module.main, seconds, time.perf_counter)
            outcomes.append("ended")
        except Spin:
            outcomes.append("spin")
        sum(len("x") for _ in range(1000))  # a stray Interrupt would be raised here
    assert set(outcomes) == {"ended", "spin"}


@pytest.mark.ci
def test_computing_at_a_debugger_prompt_does_not_raise_spin(tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(
        HEADER
        + dedent("""
            import pdb, sys
            def compute(seconds):
                cpu_time = sys.modules["time"].process_time
                end = cpu_time() + seconds
                while cpu_time() < end: pass
            def work():
                secret = 42
                breakpoint()
                time.sleep(7)
                print("worked")
            def main():
                thread = threading.Thread(target=work)
                thread.start()
                thread.join()
        """)
    )
    script = dedent("""
        import sys
        from pathlib import Path
        from labsim import World
        folder = Path(sys.argv[1])
        with World("debugger", fresh=[folder], spin=0.5) as world:
            world.run(world.load("program", folder / "program.py").main)
            print("took", round(world.now(), 2))
    """)
    command = [sys.executable, "-c", script, str(tmp_path)]
    environment = {**os.environ, "PYTHONPATH": str(REPOSITORY)}
    typed = "p compute(0.8), secret\nc\n"
    result = subprocess.run(command, env=environment, input=typed, text=True, capture_output=True, check=False)
    output = result.stdout + result.stderr
    assert "> " + os.path.normcase(tmp_path / "program.py") in output
    assert "42" in output
    assert "worked\ntook 7.0" in output


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("wait", ["time.sleep(1)", "time.monotonic()", "threading.Event().is_set()", "time.sleep(0)"])
def test_endless_program_is_stopped_at_the_time_limit(program: Open, wait: str) -> None:
    with program(f"def main():\n    while True: {wait}", limit=5) as (world, module):
        with pytest.raises(Endless, match=r"not ended within 5 s of virtual time(.|\n)*program.py:4 in main"):
            world.run(module.main)
        assert 4 <= world.now() < 6


@pytest.mark.parametrize(
    ("call", "named"),
    [
        ("asyncio.run(None)", "asyncio.run()"),
        ("asyncio.get_event_loop()", "asyncio.get_event_loop()"),
        ("concurrent.futures.ProcessPoolExecutor()", "concurrent.futures.process.ProcessPoolExecutor()"),
        ("importlib.import_module('socket').socket()", "opening a socket"),
        ("logging.handlers.SocketHandler('localhost', 1).createSocket()", "looking up an address"),
        ("multiprocessing.Lock()", "multiprocessing.Lock()"),
        ("multiprocessing.Process(target=print).start()", "multiprocessing.Process()"),
        ("multiprocessing.get_context('spawn').Queue()", "multiprocessing.Queue()"),
        (
            "multiprocessing.managers.SyncManager().start()",
            "opening a socket" if sys.platform == "linux" else "starting a process",  # Linux has a fork server
        ),
        ("multiprocessing.pool.Pool()", "multiprocessing.pool.Pool()"),
        ("os.execv('true', [])", "os.execv()"),
        pytest.param("os.fork()", "os.fork()", marks=needs_posix),
        ("os.system('true')", "os.system()"),
        ("select.select([0], [], [], 1)", "select.select()"),
        ("selectors.DefaultSelector()", "selectors.DefaultSelector()"),
        pytest.param("signal.alarm(1)", "signal.alarm()", marks=needs_posix),
        ("socket.create_connection(('localhost', 1))", "looking up an address"),
        ("socketserver.TCPServer(('', 0), None)", "opening a socket"),
        ("subprocess.run(['true'])", "starting a process"),
        ("urllib.request.urlopen('http://localhost:1')", "looking up an address"),
    ],
)
def test_unsupported_function_raises_where_it_is_called(program: Open, call: str, named: str) -> None:
    source = f"""
        import asyncio, concurrent.futures, importlib, logging.handlers, multiprocessing.managers, multiprocessing.pool
        import os, select, selectors, signal, socket, socketserver, subprocess, urllib.request
        def main():
            {call}
    """
    with program(source) as (world, module):
        with pytest.raises(Unsupported) as caught:
            world.run(module.main)
        assert str(caught.value).startswith(f"{named} at {module.__file__}:7 in main\n    {call}\n")
        assert "without --sim" in str(caught.value)


def test_signal_handlers_of_a_program_have_no_effect(program: Open) -> None:
    before = signal.getsignal(signal.SIGINT)
    source = """
        import signal
        signal.signal(signal.SIGINT, print)
        def main():
            return signal.getsignal(signal.SIGINT) is print
    """
    with program(source) as (world, module):
        assert world.run(module.main) is False
    assert signal.getsignal(signal.SIGINT) is before


@pytest.mark.parametrize("watch", [None, lambda path: True], ids=["sim", "race"])
def test_lazy_imports_allow_cycles_and_find_simulated_modules(program: Open, tmp_path: Path, watch: Any) -> None:
    (tmp_path / "helper.py").write_text("from program import SIZE\nimport threading\ndef twice(): return 2 * SIZE\n")
    source = """
        lazy import helper, not_installed
        lazy from helper import twice
        lazy from concurrent.futures import ThreadPoolExecutor
        lazy from threading import Lock
        SIZE = 3
        def main():
            with ThreadPoolExecutor(1) as pool:
                pool.submit(time.sleep, 9000).result()
            assert Lock is threading.Lock is helper.threading.Lock
            return twice(), helper.twice()
    """
    with program(source, limit=None, watch=watch) as (world, module):
        assert world.run(module.main) == (6, 6)
        assert world.now() == pytest.approx(9000, abs=0.1)


def test_unsupported_modules_can_be_imported(program: Open) -> None:
    source = """
        import asyncio as aio
        import http.server, platform, select, selectors, signal, ssl, subprocess, urllib.request
        import multiprocessing as mp
        import multiprocessing.managers
        from asyncio import TimeoutError as AsyncTimeout, Queue as AsyncQueue
        from asyncio.subprocess import PIPE
        from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
        from concurrent.futures.process import BrokenProcessPool
        from multiprocessing import Process, Queue, shared_memory
        from signal import SIGTERM, Signals
        from socket import socket as Socket

        class Connection(Socket): pass
        class Worker(Process): pass
        class Handler(http.server.BaseHTTPRequestHandler): pass

        def annotated(a: mp.Process | None, b: subprocess.Popen[str] | None, c: ProcessPoolExecutor | None): pass

        async def never_run(): await aio.sleep(1)

        def main():
            try:
                with ThreadPoolExecutor(1) as pool:
                    pool.submit(time.sleep, 2).result(timeout=1)
            except (AsyncTimeout, BrokenProcessPool, select.error, subprocess.CalledProcessError):
                pass
            assert not isinstance(pool, (ProcessPoolExecutor, Socket, subprocess.Popen, selectors.BaseSelector, Worker))
            assert Signals.SIGTERM is SIGTERM and signal.getsignal(SIGTERM) is not None
            assert not aio.iscoroutine(never_run) and PIPE == subprocess.PIPE
            assert mp.cpu_count() == 4 and mp.current_process().name == "MainProcess"
            return platform.platform()
    """
    with program(source) as (world, module):
        assert world.run(module.main)


def test_code_outside_the_world_can_use_sockets_and_processes(program: Open) -> None:
    def outside() -> bytes:
        a, b = socket.socketpair()
        with a, b:
            a.send(subprocess.run("echo 42", shell=True, check=True, capture_output=True).stdout.strip())
            return b.recv(9)

    with program("def main(outside):\n    return outside()") as (world, module):
        assert world.run(module.main, outside) == b"42"


def test_swallowed_unsupported_error_still_ends_the_world(program: Open) -> None:
    source = """
        import os
        def work():
            try: os.system('')
            except Exception: pass
            time.sleep(1)
        def main():
            threading.Thread(target=work).start()
            time.sleep(5)
    """
    with program(source) as (world, module):
        with pytest.raises(Unsupported):
            world.run(module.main)
        assert isinstance(world.failure, Unsupported)
        assert world.now() < 2


def test_real_thread_that_uses_a_simulated_lock_is_named(program: Open) -> None:
    source = """
        def main(Thread):
            lock = threading.Lock()
            lock.acquire()
            thread = Thread(target=lock.acquire, name="outsider")
            thread.start()
            Thread.join(thread)
            lock.acquire(timeout=1)
    """
    seen = []
    hook, threading.excepthook = threading.excepthook, lambda args: seen.append(args.exc_type)
    try:
        with program(source) as (world, module), pytest.raises(Unsupported) as caught:
            world.run(module.main, threading.Thread)
    finally:
        threading.excepthook = hook
    assert str(caught.value).startswith("the real thread 'outsider', which was not started in this world, uses Lock#")
    assert seen == [Unsupported]


def test_any_real_thread_may_finalize_the_objects_of_a_closed_world(
    program: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = """
        import queue

        class Pool:  # like ThreadPoolExecutor, it wakes its workers when it is collected
            def __init__(self):
                self.work = queue.Queue()

            def __del__(self):
                self.work.put(None)
    """
    with program(source) as (world, module):
        pools = [world.run(module.Pool)]
    work = pools[0].work
    errors = []
    monkeypatch.setattr(sys, "unraisablehook", lambda args: errors.append(args.exc_value))
    collector = threading.Thread(target=pools.clear)
    collector.start()
    collector.join()
    assert errors == []
    assert work.qsize() == 1


# -- exceptions ------------------------------------------------------------------------------------------------------


def test_exception_of_the_program_keeps_its_traceback(program: Open) -> None:
    with program("def main():\n    time.sleep(1)\n    raise LookupError('this one')") as (world, module):
        with pytest.raises(LookupError, match="this one") as caught:
            world.run(module.main)
        assert caught.traceback[-1].name == "main"
        assert world.run(lambda: "and the world goes on") is not None


def test_thread_exception_reaches_excepthook_of_the_world(program: Open, capsys: pytest.CaptureFixture[str]) -> None:
    source = """
        crashed = []
        def work(): raise LookupError("mine")
        def main(hook):
            if hook: threading.excepthook = lambda args: crashed.append((args.thread.name, args.exc_value.args))
            thread = threading.Thread(target=work, name="crasher")
            thread.start()
            thread.join()
            return crashed
    """
    with program(source) as (world, module):
        assert world.run(module.main, False) == []
    printed = capsys.readouterr().err
    assert "Exception in thread crasher" in printed
    assert printed.count("LookupError: mine") == 1
    with program(source) as (world, module):
        assert world.run(module.main, True) == [("crasher", ("mine",))]


def test_exception_in_a_low_level_thread_is_printed(program: Open, capsys: pytest.CaptureFixture[str]) -> None:
    source = """
        import _thread
        def main():
            _thread.start_new_thread(divmod, (1, 0))
            time.sleep(1)
    """
    with program(source) as (world, module):
        world.run(module.main)
    assert "ZeroDivisionError" in capsys.readouterr().err


class Stop(BaseException):
    """Not a subclass of Exception, like the exceptions of pytest."""


def test_base_exception_in_any_thread_ends_the_world(program: Open) -> None:
    source = """
        def main(function):
            threading.Thread(target=function, name="victim").start()
            with contextlib.suppress(Exception):
                time.sleep(5)
    """

    def stop() -> None:
        raise Stop("here")

    with program(source) as (world, module):
        with pytest.raises(Stop, match="here") as caught:
            world.run(module.main, stop)
        assert world.failure is caught.value
        assert {"main", "stop"} <= {entry.name for entry in caught.traceback}


@needs_posix
def test_exception_from_a_signal_handler_ends_the_world(program: Open) -> None:
    source = """
        def poll():
            while True: time.monotonic()
        def main():
            for _ in range(3): threading.Thread(target=poll).start()
            time.sleep(1e6)
    """

    def handler(number: int, frame: FrameType | None) -> None:
        raise Stop

    before = signal.signal(signal.SIGALRM, handler)
    try:
        for _ in range(5):
            with program(source, limit=None) as (world, module):
                signal.setitimer(signal.ITIMER_REAL, 0.02)
                with pytest.raises(Stop):
                    world.run(module.main)
    finally:
        signal.signal(signal.SIGALRM, before)


# -- the end of a world ----------------------------------------------------------------------------------------------

THREADS = """
    ended = []
    def ordinary():
        try: time.sleep(1e9)
        finally: ended.append("ordinary")
    def blocks_again():
        try: threading.Event().wait()
        finally:
            ended.append("blocks again")
            time.sleep(1)
            ended.append("never")
    def swallows():
        for _ in range(3):
            try: queue.Queue().get()
            except BaseException: ended.append("swallows")
    def stubborn():
        while True:
            try: time.sleep(1)
            except: pass
    def starts_another():
        try: time.sleep(1e9)
        finally: threading.Thread(target=ended.append, args=("never",)).start()
    def holds():
        condition = threading.Condition()
        with condition: condition.wait()
    def spins():
        try: time.sleep(1e9)
        except BaseException:
            while True:
                try: len("x")
                except: pass
    def never_begins(): ended.append("never")
    def main():
        functions = ordinary, blocks_again, swallows, stubborn, starts_another, holds, spins
        for function in functions: threading.Thread(target=function).start()
        pool = ThreadPoolExecutor(2)
        pool.submit(len, "x")
        time.sleep(1)
        import _thread
        _thread.start_new_thread(never_begins, ())
        return [threading.current_thread(), pool, *threading.enumerate()]
"""


def test_closing_a_world_ends_every_thread(program: Open, capfd: pytest.CaptureFixture[str]) -> None:
    with program(THREADS, spin=0.1, switch=0) as (world, module):
        things = [weakref.ref(thing) for thing in world.run(module.main)]
        ended = module.ended
    assert sorted(ended) == ["blocks again", "ordinary", "swallows", "swallows", "swallows"]
    things += weakref.ref(world), weakref.ref(module)
    del world, module
    gc.collect()
    assert [ref for ref in things if ref() is not None] == []
    assert capfd.readouterr() == ("", "")


def test_world_is_freed_after_the_variables_of_its_threads_were_read(program: Open) -> None:
    """A thread's outermost frame outlives the world."""
    source = """
        names = []
        def read_stack():
            frame = sys._getframe()
            while frame is not None:
                names.extend(frame.f_locals)
                frame = frame.f_back
        def main():
            for _ in range(2):  # the second thread reuses a greenlet
                thread = threading.Thread(target=read_stack)
                thread.start()
                thread.join()
    """
    with program(source) as (world, module):
        world.run(module.main)
        assert "works" in module.names  # a variable of GreenletPool._serve
    scheduler = weakref.ref(world.scheduler)
    del world, module
    gc.collect()
    assert scheduler() is None


PRESSES = """
    class Raft:
        def __init__(self, work, press):
            self.pool = ThreadPoolExecutor(2)
            self.pool.submit(work, press)
    ended = []
    def while_it_runs(press):
        press()
        time.sleep(1)
        ended.append("never")
    def before_a_loop(press):
        press()
        while True: pass
    def as_it_is_left(press):
        try: time.sleep(1e9)
        finally: press()
    def main(work, press):
        raft = Raft(globals()[work], press)
        time.sleep(2)
"""


@pytest.mark.parametrize("work", ["while_it_runs", "before_a_loop", "as_it_is_left"])
def test_ctrl_c_in_a_pool_thread_ends_the_world(program: Open, work: str, capfd: pytest.CaptureFixture[str]) -> None:
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), program(PRESSES) as (world, module):
            world.run(module.main, work, lambda: signal.raise_signal(signal.SIGINT))
        assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    finally:
        signal.signal(signal.SIGINT, before)
    assert module.ended == []
    assert capfd.readouterr() == ("", "")  # no messages of late finalisers


def test_lock_of_a_closed_world_can_only_be_released(program: Open) -> None:
    with program("lock, event, sleep, Thread = threading.Lock(), threading.Event(), time.sleep, threading.Thread") as (
        _,
        module,
    ):
        module.lock.acquire()
    module.lock.release()
    with module.lock:
        assert not module.event.is_set()
        module.event.set()
        for blocking in (module.lock.acquire, lambda: module.sleep(1), module.Thread(target=print).start):
            with pytest.raises(SimulationError, match="in a world that has been left"):
                blocking()


@pytest.mark.ci
def test_closed_worlds_leave_no_objects_in_memory(program: Open) -> None:
    source = """
        class Node:
            def __init__(self): self.me, self.data = self, bytearray(100_000)
        node = Node()
        def work():
            node = Node()
            while True: time.sleep(0.1)
        def main():
            for _ in range(3): threading.Thread(target=work).start()
            time.sleep(1)
    """

    def objects() -> int:
        gc.collect()
        return len(gc.get_objects())

    def rounds(count: int) -> None:
        for _ in range(count):
            with program(source) as (world, module):
                world.run(module.main)

    rounds(20)
    before = objects()
    rounds(200)
    assert objects() - before < 200


def test_long_chains_of_threads_do_not_exhaust_the_stack(program: Open) -> None:
    """A greenlet starts at the recursion depth of the greenlet that first switches to it."""
    source = """
    count = 0
    def again():
        global count
        count += 1
        if count < 3000:
            threading.Timer(0.01, again).start()
    def chain(length):
        if length:
            threading.Thread(target=chain, args=(length - 1,)).start()
    def main():
        again()
        chain(3000)
        time.sleep(60)
        return count
    """
    with program(source) as (world, module):
        assert world.run(module.main) == 3000
