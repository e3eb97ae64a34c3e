"""Tests of the samples of a world's waiting threads."""

import math

import pytest

from labsim import Deadlock, World

pytestmark = pytest.mark.quick

PROGRAM = """
import threading, time

def hold(lock, seconds):
    with lock:
        time.sleep(seconds)

def main():
    lock = threading.Lock()
    threads = [threading.Thread(target=hold, args=(lock, 1)) for _ in range(2)]
    for thread in threads:
        thread.start()
        time.sleep(0.25)
    threads[1].join()

def deadlock():
    threading.Event().wait()
"""


def run(folder, function, on_waits):
    (folder / "program.py").write_text(PROGRAM)
    with World("1", fresh=[folder], trace=True, on_waits=on_waits) as world:
        world.run(getattr(world.load("program", folder / "program.py"), function))
    return world.trace


def test_samples_show_who_waits_for_whom_and_do_not_change_the_run(tmp_path):
    samples = {}

    def note(waits, until):
        samples[round(until, 2)] = {n: (round(w.since, 2), w.is_timed, w.awaited, w.is_join) for n, w in waits.items()}

    assert run(tmp_path, "main", note) == run(tmp_path, "main", None)
    assert samples[1.0] == {1: (0.5, False, 3, True), 2: (0.0, True, None, False), 3: (0.25, False, 2, False)}
    assert samples[2.0] == {1: (0.5, False, 3, True), 3: (1.0, True, None, False)}


def test_waits_of_a_deadlock_last_for_ever(tmp_path):
    samples = []
    with pytest.raises(Deadlock):
        run(tmp_path, "deadlock", lambda waits, until: samples.append((list(waits), until)))
    assert samples == [([1], math.inf)]
