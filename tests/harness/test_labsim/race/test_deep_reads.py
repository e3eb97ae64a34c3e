"""Tests of deep reads: with blocks, the race detector finds the same races as with a walk through every element."""

import sys
import weakref
from pathlib import Path
from typing import Any

import pytest

from labsim import World
from labsim.race import deep_reads
from labsim.race.access_history import Variable

pytestmark = pytest.mark.quick

PROGRAM = """
import operator, random, threading, time
from dataclasses import dataclass

@dataclass
class Entry:
    term: int
    command: object

@dataclass(frozen=True)
class FrozenEntry:
    term: int
    command: object

class Put:
    __slots__ = ("key", "values")

    def __init__(self):
        self.key = 0
        self.values = [{}]

def encode(value):
    read_everything(value)

def persist(value):
    read_everything(value)

def random_steps(seed, careless):
    draw, mu, shared, old = random.Random(seed), threading.Lock(), Put(), []

    def new_entry():
        command = draw.choice([1, Put(), Put(), Put(), shared])
        return draw.choice([Entry, Entry, Entry, FrozenEntry])(1, command)

    def step(logs, entry, put):
        log = logs[0]
        at = draw.randrange(len(log) + 1)
        match draw.randrange(24):
            case 0: log.append(new_entry())
            case 1: logs[0] = log[:at] + [new_entry() for _ in range(8)]
            case 2: logs[0] = log[1:]
            case 3: del log[-1:]
            case 4: log[at : at + 1] = [new_entry()]
            case 5 if type(entry) is Entry: entry.term = 1  # the same value
            case 6 if type(entry) is Entry: entry.command = new_entry().command
            case 7: put.key = 0
            case 8: put.values.append({})
            case 9: put.values[-1]["key"] = 1
            case 10: operator.setitem(put.values, -1, {})  # the detector does not see this change
            case 11: old.append(put.values[-1])
            case 12 if old: old[-1]["key"] = 2
            case 13: return entry.term
            case 14: return put.key
            case 15 | 16 | 17: return log[at:]
            case _: persist(log)

    def work(logs):
        for _ in range(40):
            time.sleep(draw.random())
            with mu:
                entry = draw.choice(logs[0] or [new_entry()])
                put = shared if entry.command == 1 else entry.command
            with threading.Lock() if draw.random() < careless else mu:
                result = step(logs, entry, put)
                if type(result) is list and not careless:
                    encode(result)
            if type(result) is list and careless:
                encode(result)

    logs = [[new_entry() for _ in range(14)]]
    threads = [threading.Thread(target=work, args=(logs,)) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()

def grow(length):
    mu, log = threading.Lock(), []
    for _ in range(length):
        with mu:
            log = log + [Entry(1, [])]
            persist(log)
"""


def run(folder: Path, function: str, *args: Any) -> list[Any]:
    """Call a function of PROGRAM. Return every race that the detector meets, also for lines that it has reported."""
    path = folder / "program.py"
    if not path.exists():
        path.write_text(PROGRAM)
    races: list[Any] = []
    with World(repr(args), fresh=[folder], watch=lambda file: file == str(path), limit=100) as world:
        detector: Any = world.detector
        detector._report = lambda variable, *accesses: races.append(
            (world.now(), variable.name, *(access.stack for access in accesses))
        )
        program: Any = world.load("program", path)
        program.read_everything = detector.read_everything
        world.run(getattr(program, function), *args)
    return races


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("careless", [0, 0.1, 0.6])  # the share of steps without the lock
def test_blocks_give_the_races_of_a_full_walk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, careless: float) -> None:
    monkeypatch.setattr(deep_reads, "FORGET_AT", 6)
    found = 0
    for seed in range(10):
        monkeypatch.setattr(deep_reads, "BLOCK_LENGTH", sys.maxsize)
        expected = run(tmp_path, "random_steps", seed, careless)
        monkeypatch.setattr(deep_reads, "BLOCK_LENGTH", 2 + seed % 3)
        assert run(tmp_path, "random_steps", seed, careless) == expected, f"seed {seed}"
        found += len(expected)
    assert bool(found) == bool(careless)


def test_unchanged_entries_are_not_recorded_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reads, record_read = [], Variable.record_read
    monkeypatch.setattr(Variable, "record_read", lambda *args: reads.append(1) or record_read(*args))
    run(tmp_path, "grow", 300)
    full_walks = 2 * sum(range(300))  # an entry and its command
    assert len(reads) < full_walks / 8


def test_unused_blocks_release_their_elements(monkeypatch: pytest.MonkeyPatch) -> None:
    class Entry:
        pass

    monkeypatch.setattr(deep_reads, "FORGET_AT", 2)
    alive: weakref.WeakSet[Entry] = weakref.WeakSet()
    with World("seed", fresh=[], watch=lambda _: False) as world:
        assert world.detector is not None
        for _ in range(50):
            log = [Entry() for _ in range(deep_reads.BLOCK_LENGTH)]
            alive.update(log)
            world.detector.read_everything(log)
            log.clear()
        assert len(alive) <= 4 * deep_reads.BLOCK_LENGTH
