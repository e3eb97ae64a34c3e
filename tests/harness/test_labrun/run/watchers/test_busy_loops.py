"""Tests that a loop which never waits is named with its line, and that loops which wait are not."""

import contextlib
import logging
import runpy
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from conftest import Lab
from labrun.run.watchers import busy_loops
from labrun.run.watchers.busy_loops import MIN_SAMPLES, MIN_STARTING, BusyLoop, BusyLoopSampler, loop_around
from labwatch.stacks.frames import copy_frames

pytestmark = [pytest.mark.quick, pytest.mark.platform]

PROGRAM = """\
import contextlib, queue, time
from time import sleep as nap; TABLE, INBOX = dict(), queue.SimpleQueue()
def ticker(started, done, lock, items):
    started.set()
    while not done.is_set():
        step(done, lock, items)

def step(done, lock, items):
    {}
"""


@contextlib.contextmanager
def running(file: Path, step: str) -> Iterator[threading.Lock]:
    """Run PROGRAM with this body of `step` in a thread, while the caller holds the lock."""
    file.write_text(PROGRAM.format(step))
    started, done, lock = threading.Event(), threading.Event(), threading.Lock()
    thread = threading.Thread(target=runpy.run_path(str(file))["ticker"], args=(started, done, lock, []))
    with lock:
        thread.start()
        started.wait()
        try:
            yield lock
        finally:
            done.set()
    thread.join()


@pytest.mark.parametrize(
    ("step", "is_busy"),
    [
        ("pass", True),
        ("time.sleep(0)", True),
        ("while items: items.pop()", True),
        ("TABLE.get(1); ''.join(items)", True),
        ("nap(0.05)", False),
        ("with contextlib.suppress(queue.Empty): INBOX.get(timeout=0.05)", False),
        ("time.sleep(0.05)", False),
        ("done.wait(0.05)", False),
        ("with lock: pass", False),
    ],
)
def test_only_a_loop_that_never_waits_is_found(tmp_path: Path, step: str, is_busy: bool) -> None:
    file = tmp_path / "mine.py"
    sampler = BusyLoopSampler(lambda path: path == str(file))
    with running(file, step):
        for _ in range(2 * MIN_SAMPLES):
            threading.Event().wait(0.001)
            sampler.sample(copy_frames(thread.ident for thread in threading.enumerate()))
    assert sampler.found == (BusyLoop(str(file), 5, "ticker") if is_busy else None)


LOCKING_LOOP = """\
def ticker(lock, rounds):
    while rounds:
        with lock:
            rounds -= 1
"""


@pytest.mark.parametrize(("sampled_in", "is_busy"), [("__enter__", False), ("__exit__", True)])
def test_thread_at_a_with_computes_only_at_the_blocks_end(tmp_path: Path, sampled_in: str, is_busy: bool) -> None:
    file = tmp_path / "mine.py"
    file.write_text(LOCKING_LOOP)
    sampler = BusyLoopSampler(lambda path: path == str(file))

    class Lock(contextlib.nullcontext):
        pass

    setattr(Lock, sampled_in, lambda *_: sampler.sample({1: sys._getframe(1)}))
    runpy.run_path(str(file))["ticker"](Lock(), MIN_SAMPLES)
    assert sampler.found == (BusyLoop(str(file), 2, "ticker") if is_busy else None)


@pytest.mark.parametrize(
    ("samples", "is_busy"),
    [
        ("cs" * MIN_SAMPLES, True),
        ("s" * MIN_STARTING, True),
        ("p" * MIN_SAMPLES, True),
        ("ssssw" * MIN_STARTING, False),
        ("P" * MIN_STARTING, False),  # prints, but uses no CPU time
    ],
)
def test_loop_that_starts_threads_or_prints_is_found_unless_it_waits(tmp_path: Path, samples, is_busy) -> None:
    file = tmp_path / "mine.py"
    sampler = BusyLoopSampler(lambda path: path == str(file))
    file.write_text("def ticker():\n    while True:\n        tick()\n")
    computing = SimpleNamespace(f_code=compile("", file, "exec"), f_lineno=3, f_lasti=0, f_globals={}, f_back=None)
    start = SimpleNamespace(f_code=threading.Thread.start.__code__, f_lineno=1, f_globals={}, f_back=computing)
    starting = SimpleNamespace(
        f_code=threading.Event.wait.__code__, f_lineno=1, f_globals=vars(threading), f_back=start
    )
    waiting = SimpleNamespace(**vars(starting) | {"f_back": computing})
    printing = SimpleNamespace(
        f_code=logging.debug.__code__, f_lineno=1, f_lasti=0, f_globals=vars(logging), f_back=computing
    )
    for letter in samples:
        frame = {"c": computing, "s": starting, "w": waiting, "p": printing}[letter.lower()]
        sampler.sample({1: frame}, idle=[1] if letter.isupper() else [])
    assert sampler.found == (BusyLoop(str(file), 2, "ticker") if is_busy else None)


def test_only_a_thread_that_keeps_using_much_of_the_time_is_sampled(monkeypatch: pytest.MonkeyPatch) -> None:
    me, period = threading.current_thread(), busy_loops.PERIOD * busy_loops.INTERVAL
    used = total = 100.0  # before the trial
    monkeypatch.setattr(busy_loops, "_processor_time", lambda thread: used if thread is me else 0.0)
    monkeypatch.setattr(busy_loops, "time", SimpleNamespace(process_time=lambda: total))
    usage, sampled = busy_loops._Usage(), []
    for mine, others in [(0, 0), (1, 0), (0.005, 0), (0.3, 0.1), (0.3, 0.1), (0.3, 0.9)]:  # shares of a core
        used, total = used + mine * period, total + (mine + others) * period
        with ThreadPoolExecutor() as sampler:
            sampled.append(sampler.submit(usage.computing_threads).result())
    assert sampled == [[], [], [], [], [me.ident], []]


@pytest.mark.parametrize(
    ("body", "line"),
    [
        ("while a:\n  time.sleep(1)\n  work()", None),
        ("while a:\n  if b: continue\n  work()\n  time.sleep(1)", 2),
        ("while a:\n  while b:\n   work()\n  time.sleep(1)", 3),
        ("while a:\n  while b:\n   work()\n  if c: time.sleep(1)", 3),
        ("while a:\n  while b:\n   work()", 2),
    ],
)
def test_loop_that_sleeps_in_every_round_is_not_blamed(tmp_path: Path, body: str, line: int | None) -> None:
    (tmp_path / "mine.py").write_text(f"def run():\n {body}\n")
    assert loop_around([(str(tmp_path / "mine.py"), 4)]) == (line and BusyLoop(str(tmp_path / "mine.py"), line, "run"))


def test_lines_outside_of_loops_have_no_loop(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(PROGRAM.format("pass"))
    assert loop_around([(str(tmp_path / "mine.py"), 4), (str(tmp_path / "missing.py"), 5)]) is None


SPINS = """
import threading

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.mu, self.dead = threading.Lock(), False
        threading.Thread(target=self.ticker, daemon=True).start()

    def ticker(self):
        while not self.dead:
            with self.mu:
                self.due = not self.dead

    def GetState(self): return 0, False
    def Start(self, command): return -1, 0, False
    def Kill(self): self.dead = True

Make = Raft
"""
UNTIL_FOUND = """
import threading, pytest
pytestmark = getattr(pytest.mark, "2A")

def wait_for_sampler():
    next(thread for thread in threading.enumerate() if thread.name == "lab busy loops").join()

def TestPasses2A(make_config):
    with make_config(1):
        wait_for_sampler()

def TestFails2A(make_config):
    with make_config(1) as cfg:
        wait_for_sampler()
        cfg.fail("no leader")
"""
STANDS_STILL = """
import contextlib, time
from labrun.run import real_time
from labrun.run.watchers import busy_loops
busy_loops.INTERVAL = 0.01
real_time.noted_standstills = lambda: contextlib.nullcontext([(time.monotonic() + 0.2, time.monotonic() + 20)])
"""


@pytest.mark.ci
def test_busy_loop_is_blamed_instead_of_the_machine(lab: Lab) -> None:
    lab.solution(SPINS, "mine.py")
    result = lab.run_quick("--raft=mine.py", source=STANDS_STILL + UNTIL_FOUND)
    loop = "the loop at mine.py:10, in ticker, never waits: *"
    result.stdout.fnmatch_lines([f"  warning: {loop}", "    no leader", "*- likely causes -*", loop])
    assert "too busy" not in result.stdout.str()


@pytest.mark.ci
@pytest.mark.skipif(sys.platform == "win32", reason="--isolate needs fork")
def test_isolated_server_reports_its_loop_in_virtual_time_and_the_failure_is_costly(lab: Lab) -> None:
    lab.solution(SPINS, "mine.py")
    source = UNTIL_FOUND.replace("wait_for_sampler()\n        cfg.fail", "cfg.sleep(2)\n        cfg.fail")
    result = lab.run_quick("--raft=mine.py", "--sim", "--isolate", "-k", "Fails", "--report=report", source=source)
    result.stdout.fnmatch_lines(["*- likely causes -*", "the loop at mine.py:10, in ticker, never waits: *"])
    assert '"costly":true' in "".join(file.read_text() for file in Path("report").glob("*.jsonl")).replace(" ", "")


READS_NO_FRAMES = """
import sys, pytest
pytestmark = getattr(pytest.mark, "2A")
readings = []
sys.addaudithook(lambda event, arguments: event == "sys._current_frames" and readings.append(event))

def TestWaits2A(make_config):
    with make_config(3) as cfg:
        cfg.sleep(1.5)
    assert not readings
"""


@pytest.mark.ci
def test_no_stack_is_read_in_a_healthy_trial(lab: Lab) -> None:
    lab.solution(SPINS.replace("self.due = not self.dead", "threading.Event().wait(0.05)"), "mine.py")
    lab.run_quick("--raft=mine.py", source=READS_NO_FRAMES).assert_outcomes(passed=1)
