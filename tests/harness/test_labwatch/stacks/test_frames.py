"""Tests that the stacks of other threads are copied, and that copying cannot end the process."""

import gc
import subprocess
import sys
import threading
import traceback

import pytest

from conftest import REPOSITORY
from labwatch.stacks.frames import copy_frames

pytestmark = [pytest.mark.quick, pytest.mark.platform]


def test_copy_keeps_the_stack_and_the_locals_after_the_thread_has_gone_on() -> None:
    arrived, done = threading.Event(), threading.Event()

    def count(number: int) -> None:
        arrived.set()
        done.wait()
        number += 1

    thread = threading.Thread(target=count, args=(7,))
    thread.start()
    arrived.wait()
    (copy,) = copy_frames([thread.ident]).values()
    done.set()
    thread.join()
    frames = {frame.f_code.co_name: frame for frame, _ in traceback.walk_stack(copy)}
    assert frames["count"].f_locals["number"] == 7
    assert frames["count"].f_lineno <= count.__code__.co_firstlineno + 2
    assert copy_frames([thread.ident]) == {}


@pytest.mark.parametrize("collects", [True, False])
def test_frames_are_read_without_garbage_collection_and_only_if_wanted(
    monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest, collects: bool
) -> None:
    readings: list[bool] = []
    monkeypatch.setattr(sys, "_current_frames", lambda: readings.append(gc.isenabled()) or {})
    request.addfinalizer(gc.enable)
    (gc.enable if collects else gc.disable)()
    copy_frames([])
    copy_frames([threading.get_ident()])
    assert readings == [False]
    assert gc.isenabled() is collects


COPIES_RUNNING_THREADS = """
import gc, sys, threading, time
from labwatch.stacks.frames import copy_frames

class SlowGarbage:
    def __del__(self):
        time.sleep(0.0003)

def leave_garbage(depth):
    if depth:
        return leave_garbage(depth - 1)
    garbage = SlowGarbage()
    garbage.cycle = garbage
    del garbage
    time.sleep(0.0001)

def start_threads():
    while time.monotonic() < end:
        thread = threading.Thread(target=leave_garbage, args=(300,))
        thread.start()
        thread.join()

def replace_locals():
    while time.monotonic() < end:
        numbers = [1.5] * 3
        table = {1: numbers}
        text = str((numbers, table))

end = time.monotonic() + 3
gc.set_threshold(10)
sys.setswitchinterval(0.0001)
has_gil = sys._is_gil_enabled()
threads = [threading.Thread(target=target) for target in ([start_threads] * 2 if has_gil else [replace_locals])]
for thread in threads:
    thread.start()
while time.monotonic() < end:
    copies = copy_frames(thread.ident for thread in (threading.enumerate() if has_gil else threads))
    if not has_gil:
        repr([copy.f_locals for copy in copies.values()])
"""


@pytest.mark.ci
def test_python_survives_copies_of_threads_that_run_and_end() -> None:
    assert subprocess.run([sys.executable, "-c", COPIES_RUNNING_THREADS], cwd=REPOSITORY, timeout=60).returncode == 0
