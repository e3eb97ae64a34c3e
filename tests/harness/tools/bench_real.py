"""Benchmark the lab on real threads.

    python -m tests.harness.tools.bench_real

A Call has to wake another thread and then be woken by it, so its wall-clock time is printed relative to a bare
handoff between two threads. The two are measured alternately: first with both threads on one core, then on separate
cores, which is much slower. All figures are medians.

The tests of part 2A are measured in CPU time, excluding test collection. As a baseline, the benchmark starts as many
threads as the tests do (one per RPC). Each of these threads only hands control to another thread, gets it back, and
exits.
"""

from __future__ import annotations

import argparse
import os
import random
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import labrpc

PACE = ((3.0, 46, 2), (5.0, 108, 2), (6.5, 515, 6))  # the tests of 2A: seconds, RPCs, and how many of these at once
ROUNDS = 15
CALLS = 500  # in a round
SUITES = 5

HOME = Path(__file__).parents[3]
SUITE = """
import sys, time, pytest

class Start:
    def pytest_collection_finish(self):
        self.end = time.process_time()

start = Start()
assert pytest.main(["-q", "-p", "no:cacheprovider", "-m", "2A", "tests"], plugins=[start]) == 0
print(time.process_time() - start.end, file=sys.stderr)
"""


@dataclass
class Question:
    Number: int = 0


@dataclass
class Answer:
    Text: str = ""


class Server:
    def Ask(self, args: Question, reply: Answer) -> None:
        reply.Text = f"answer {args.Number}"


def calls_and_handoffs(here: int, there: int) -> tuple[float, float]:
    """Return the median times of one Call on a reliable network, and of one handoff to a thread and back, in s."""
    os.sched_setaffinity(0, {there})  # which new threads take over
    net = labrpc.MakeNetwork(random.Random(1))
    server = labrpc.MakeServer()
    server.AddService(labrpc.MakeService(Server()))
    net.AddServer("server", server)
    end = net.MakeEnd("end")
    net.Connect("end", "server")
    net.Enable("end", True)

    asked, answered = threading.Lock(), threading.Lock()
    asked.acquire()
    answered.acquire()

    def answer() -> None:
        for _ in range(ROUNDS * CALLS):
            asked.acquire()
            answered.release()

    def hand_over() -> None:
        asked.release()
        answered.acquire()

    threading.Thread(target=answer, daemon=True).start()
    end.Call("Server.Ask", Question(), Answer())  # makes the network's thread
    os.sched_setaffinity(0, {here})
    rounds = [(_time(lambda: end.Call("Server.Ask", Question(7), Answer())), _time(hand_over)) for _ in range(ROUNDS)]
    net.Cleanup()
    calls, handoffs = zip(*rounds, strict=True)
    return statistics.median(calls), statistics.median(handoffs)


def _time(do: Callable[[], object]) -> float:
    began = time.perf_counter()
    for _ in range(CALLS):
        do()
    return (time.perf_counter() - began) / CALLS


def suite() -> float:
    """Return the CPU time of the tests of 2A, in s."""
    done = subprocess.run([sys.executable, "-c", SUITE], cwd=HOME, check=True, capture_output=True, text=True)
    return float(done.stderr.split()[-1])


def threads_alone() -> float:
    """Return the CPU time of as many threads as 2A starts, which only hand over once and end, in s."""
    idle: list[tuple[threading.Lock, threading.Lock]] = []

    def answer(asked: threading.Lock, answered: threading.Lock) -> None:
        while True:
            asked.acquire()
            answered.release()

    def ask() -> None:
        if idle:
            asked, answered = idle.pop()
        else:
            asked, answered = threading.Lock(), threading.Lock()
            asked.acquire()
            answered.acquire()
            threading.Thread(target=answer, args=(asked, answered), daemon=True).start()
        asked.release()
        answered.acquire()
        idle.append((asked, answered))

    began = time.process_time()
    for seconds, calls, at_once in PACE:
        for _ in range(calls // at_once):
            for _ in range(at_once):
                threading.Thread(target=ask, daemon=True).start()
            time.sleep(seconds * at_once / calls)
    return time.process_time() - began


def main() -> None:
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    cores = os.sched_getaffinity(0)
    for where, there in (("on one core", min(cores)), ("between two cores", max(cores))):
        call, handoff = calls_and_handoffs(min(cores), there)
        print(f"{where}: a Call {call * 1e6:.0f} us, a handoff {handoff * 1e6:.0f}: {call / handoff:.1f} times")
    for where, there in (("on one core", {min(cores)}), ("wherever the system puts its threads", cores)):
        os.sched_setaffinity(0, there)
        taken = statistics.median(suite() for _ in range(SUITES))
        alone = statistics.median(threads_alone() for _ in range(SUITES))
        print(f"{where}: the three tests of 2A take {taken:.2f} s beyond start-up, their threads alone {alone:.2f}")


if __name__ == "__main__":
    main()
