"""Measure the overhead of the journal, which records the events of a trial.

    python -m tests.harness.tools.bench_journal [PAIRS]

The benchmark runs part 2A on real threads, alternately without and with a journal, and prints the median CPU times.
It also compares the time of a single Call. One run of part 2A takes 15 s.
"""

from __future__ import annotations

import argparse
import gc
import importlib.util
import random
import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from labrpc import MakeNetwork, MakeServer, MakeService
from labrun import HOME
from labwatch import RING, Journal
from raft.config import Trial
from raft.raft import Make

TESTS = ("TestInitialElection2A", "TestReElection2A", "TestManyElections2A")
CALLS = 3000


def suite(tests: ModuleType, seed: int, journal: Callable[[], Journal | None]) -> float:
    """Run part 2A, and return the CPU time in s."""
    gc.collect()
    begun = time.process_time()
    for test in TESTS:
        getattr(tests, test)(Trial(Make, f"{seed}:{test}", lambda line: None, journal()).make_config)
    return time.process_time() - begun


@dataclass
class Message:
    X: int = 0


class Raft:
    def Hello(self, args: Message, reply: Message) -> None:
        reply.X = args.X


def calls(_: Any, seed: int, journal: Callable[[], Journal | None]) -> float:
    """Return the CPU time of one Call, in us."""
    observer = journal()
    if observer:
        observer.started(0, 1, ["to itself", "end"])
        observer.started(1, 1, ["back", "and to itself"])
    net = MakeNetwork(random.Random(seed), observer)
    end, server = net.MakeEnd("end"), MakeServer()
    net.Connect("end", 1)
    net.Enable("end", True)
    server.AddService(MakeService(Raft()))
    net.AddServer(1, server)
    begun = time.process_time()
    for _ in range(CALLS):
        end.Call("Raft.Hello", Message(1), Message())
    spent = time.process_time() - begun
    net.Cleanup()
    return spent / CALLS * 1e6


def ring() -> Journal:
    return Journal(time.monotonic, RING)


def compare(what: str, unit: str, measure: Callable[..., float], tests: ModuleType, pairs: int) -> None:
    measured = [(measure(tests, seed, lambda: None), measure(tests, seed, ring)) for seed in range(pairs)]
    without, kept = (statistics.median(column) for column in zip(*measured, strict=True))
    more = statistics.median(b / a - 1 for a, b in measured)
    print(f"{what:24} {without:8.3f} {unit}   with a ring {kept:8.3f} {unit}   {more:+.1%}  (medians of {pairs} pairs)")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pairs", nargs="?", type=int, default=5, metavar="PAIRS", help="pairs of runs (default: 5)")
    pairs = parser.parse_args().pairs
    spec = importlib.util.spec_from_file_location("test_2a", HOME / "tests/test_2a.py")
    assert spec is not None
    assert spec.loader is not None
    tests = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(tests)
    compare("a Call", "us", calls, tests, 4 * pairs + 1)
    compare("part 2A, real threads", "s", suite, tests, pairs)


if __name__ == "__main__":
    main()
