"""Tests of the reports on threads and locks, which are the same on real threads and in virtual time."""

import re
import runpy
import sys
import threading
import time
from collections.abc import Sequence
from pathlib import Path

import pytest

from labrun.run.simulated_world import stacks_of
from labsim import Deadlock, World
from labsim.scheduler.thread_dump import ThreadState
from labwatch.stacks.thread_report import describe_hang, describe_thread, list_threads
from labwatch.stacks.threads import Stacks, ThreadFacts, held_at

pytestmark = [pytest.mark.quick, pytest.mark.platform]

PROGRAM = """import threading
class Server:
    __slots__ = ("me", "mu", "other", "cond", "rlock", "never", "both")
    def __init__(self, me):
        self.me, self.never, self.both = me, threading.Event(), threading.Barrier(2)
        self.mu, self.other, self.cond, self.rlock = threading.Lock(), threading.Lock(), threading.Condition(), threading.RLock()
    def get(self):
        with self.mu: pass
    def twice(self):
        with self.mu: self.get()
    def forward(self):
        with self.mu:
            self.both.wait()
            with self.other:
                pass
    def backward(self):
        with self.other:
            self.both.wait()
            self.get()
    def waits(self):
        with self.cond: self.cond.wait()
    def waits_with_lock(self):
        with self.mu, self.rlock:
            self.never.wait()
    def forgets(self):
        self.mu.acquire()
    def after_forgets(self):
        self.forgets()
        self.get()

def start():
    servers = [Server(me) for me in range(5)]
    work = [(0, "twice"), (1, "forward"), (1, "backward"), (2, "waits"), (3, "waits_with_lock"), (4, "after_forgets")]
    threads = [threading.Thread(target=getattr(servers[me], name), daemon=True) for me, name in work]
    for thread in threads:
        thread.start()
    return threads

def main():
    start()[0].join()
"""

EXPECTED = [
    "server 0 twice: in Server.get, program.py:8, waiting for Server.mu of server 0, which it holds itself",
    "server 1 forward: in Server.forward, program.py:14, holding Server.mu of server 1, waiting for Server.other of server 1, held by server 1 backward (in Server.get, program.py:8)",
    "server 1 backward: in Server.get, program.py:8, holding Server.other of server 1, waiting for Server.mu of server 1, held by server 1 forward (in Server.forward, program.py:14)",
    "server 2 waits: in Server.waits, program.py:21, inside Condition.wait",
    "server 3 waits_with_lock: in Server.waits_with_lock, program.py:24, holding Server.mu of server 3 and Server.rlock of server 3, inside Event.wait",
    "server 4 after_forgets: in Server.get, program.py:8, waiting for Server.mu of server 4, held by an unknown thread",
]


@pytest.fixture
def program(tmp_path: Path) -> Path:
    (tmp_path / "program.py").write_text(PROGRAM)
    return tmp_path / "program.py"


def short(text: str) -> str:
    return re.sub(r"\S*[/\\]", "", text)


def described(threads: Sequence[ThreadFacts]) -> list[str]:
    return [short(describe_thread(thread)) for thread in threads]


def simulated(program: Path, *, race: bool = False) -> list[ThreadFacts]:
    """Return the facts about the program's threads, without the main thread, when all of them wait."""
    facts: list[ThreadFacts] = []

    def report(threads: Sequence[ThreadState]) -> str:
        facts.extend(stacks_of(threads).busy())
        return ""

    world = World("1", fresh=[program.parent], report=report, watch=str(program).__eq__ if race else None)
    with world, pytest.raises(Deadlock):
        world.run(world.load("program", program).main)
    return facts[1:]


@pytest.mark.parametrize("race", [False, True], ids=["plain", "race"])
def test_report_in_virtual_time_names_locks_and_their_holders(program: Path, race: bool) -> None:
    assert described(simulated(program, race=race)) == EXPECTED


def test_report_on_real_threads_is_the_same(program: Path) -> None:
    threads = runpy.run_path(str(program))["start"]()
    deadline = time.monotonic() + 30
    while (report := described(Stacks(threads).busy())) != EXPECTED and time.monotonic() < deadline:
        time.sleep(0.001)
    assert report == EXPECTED


def test_hang_shows_each_thread_of_a_circle_once(program: Path) -> None:
    threads = simulated(program)
    assert short(describe_hang(threads[1].ident, threads)).splitlines() == EXPECTED[1:3]
    assert short(describe_hang(threads[0].ident, threads)).splitlines() == EXPECTED[:1]


def test_only_a_hang_suspects_a_missing_release(program: Path) -> None:
    threads = simulated(program)
    assert describe_hang(threads[-1].ident, threads).endswith("is it released after each acquire()?")


@pytest.mark.parametrize(
    ("body", "taken_at"),
    [
        ("with self.mu:\n            with self.mu: pass", [4]),
        ("self.mu.acquire()\n        self.mu.acquire()\n        self.mu.release()", [4]),
        ("self.mu.acquire()\n        self.mu.acquire()", []),
        ("self.mu.acquire()\n        threading.Thread(target=self.wait).start()\n        self.wait()", []),
    ],
    ids=["nested with", "second acquire", "signal", "signal for two waiters"],
)
def test_lock_taken_twice_in_one_function_is_told_from_a_signal(program: Path, body: str, taken_at: list[int]) -> None:
    program.write_text(f"""import threading
class Server:
    def run(self):
        {body}
    def wait(self):
        self.mu.acquire()
    def signal(self):
        self.mu.release()
def main():
    server = Server()
    server.mu = threading.Lock()
    server.run()
""")
    found = []

    def report(threads: Sequence[ThreadState]) -> str:
        found.extend(stacks_of(threads).self_deadlocks())
        return ""

    with World("1", fresh=[program.parent], report=report) as world, pytest.raises(Deadlock):
        world.run(world.load("program", program).main)
    assert [place.line for *_, place in found] == taken_at


def test_equal_threads_share_a_line() -> None:
    assert list_threads(["a", "b", "b"]) == ["    b (2 of them)", "    a"]


def test_report_runs_no_code_of_the_program(program: Path) -> None:
    program.write_text("""import threading
class Hostile:
    def __getattribute__(self, name): raise KeyboardInterrupt
    def __eq__(self, other): raise KeyboardInterrupt
    __hash__ = None
    def wait(self, lock):
        with lock: pass
def main():
    lock = threading.Lock()
    with lock:
        thread = threading.Thread(target=Hostile.wait, args=(Hostile(), lock), name="waiter")
        thread.start()
        thread.join()
""")
    assert described(simulated(program)) == [
        "waiter: in Hostile.wait, program.py:7, waiting for lock, held by MainThread (in main, program.py:13)"
    ]


HOLDS = """
class Server:
    def __init__(self, lock): self.mu = self.other = lock
    def calls(self, call):
        call("before")
        with self.mu:  # for the log
            for _ in range(1):
# a comment without indentation
                call("with")
            self.mu.release()
            call("released in with")
            self.mu.acquire()
        call("after with")
        self.mu.acquire()
        try:
            call(
                "acquire")
            self.mu.release()
            call("released")
            self.mu.acquire()
            call("acquired again")
        finally:
            self.mu.release()
        if self.mu.acquire(timeout=1): self.mu.release()
        call("after all")
        with self.mu:
            (lambda: call("in a function of its own"))()
"""


def test_held_locks_are_derived_from_the_source(tmp_path: Path) -> None:
    (tmp_path / "holds.py").write_text(HOLDS)
    held: dict[str, list[str]] = {}
    server = runpy.run_path(str(tmp_path / "holds.py"))["Server"](threading.Lock())
    server.calls(lambda name: held.update({name: held_at(sys._getframe(1))}))
    holding = {"with", "acquire", "acquired again", "in a function of its own"}
    assert held == {name: ["self.mu"] if name in holding else [] for name in held}
    assert len(held) == 9
