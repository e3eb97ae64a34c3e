"""A trial with very many threads names the line that starts them, and is not taken for an endless loop."""

import re
from pathlib import Path

import pytest

from conftest import needs_fork
from support.changes import INHERITED, changed
from test_labrun.session.pseudo_terminal import run_in_terminal

SLEEPER = "threading.Thread(target=time.sleep, args=(60,))"
STORM = """
    def GetState(self):
        for _ in range(30):
            START.start()  # the storm
            for _ in range(3):
                EFFECT.start()
        time.sleep(0.1)
        eager.wait_until_drawn()
        return super().GetState()
"""

# The trial waits in real time until the line of progress has been drawn. A world would replace a queue with its own.
EAGER = """
import os
from labrun.session.debugging import progress
from labrun.run.watchers import thread_storms

progress.DELAY, progress.INTERVAL, thread_storms.MIN_THREADS = 0, 0.001, 20
reader, writer = os.pipe()
write = progress.ProgressLine._write

def write_and_tell(self, text):
    write(self, text)
    if "threads" in text:
        os.write(writer, b".")

progress.ProgressLine._write = write_and_tell

def wait_until_drawn():
    for _ in range(3):  # the lines so far, one that may still describe an earlier moment, and a new one
        os.read(reader, 1 << 16)
"""

SLOW_EXAMINATION = """
import functools, time
from labrun.run import virtual_time

virtual_time.World = functools.partial(virtual_time.World, spin=0.2)

def compute():
    print("a slow examination")
    end = time.thread_time() + 0.6
    while time.thread_time() < end:
        pass
"""

FAILS_SLOWLY = """
import slow

def TestFails2A(make_config):
    with make_config(1) as cfg:
        cfg._trial.describe_threads = lambda threads: slow.compute() or []
        FAILURE
"""


@needs_fork
@pytest.mark.parametrize(
    ("start", "effect", "kind"),
    [("threading.Timer(60, print)", SLEEPER, "Timers"), (SLEEPER, "threading.Thread(target=int)", "them")],
)
def test_terminal_names_the_line_that_starts_the_storm(lab, start, effect, kind):
    methods = STORM.replace("START", start).replace("EFFECT", effect)
    source = changed(INHERITED, methods=methods, top="import eager, threading, time")
    Path("solution").mkdir()
    Path("solution/mine.py").write_text(source)
    Path("eager.py").write_text(EAGER)
    line = source[: source.index("# the storm")].count("\n") + 1
    session = run_in_terminal("-m2A", "-kInitial", "--raft=solution/mine.py", "--sim", "--seed=1", "-peager")
    assert re.search(rf"\r  running, \d+ s so far: \d+ threads; mine.py:{line} keeps starting {kind}", session.raw)
    assert "s so far" not in session.text
    assert "Unsupported" not in session.text


@pytest.mark.parametrize(
    ("failure", "message"), [('cfg.fail("on purpose")', "on purpose"), ("__import__('time').sleep(200)", "took longer")]
)
def test_slow_examination_of_the_threads_is_no_endless_loop(lab, failure, message):
    Path("slow.py").write_text(SLOW_EXAMINATION)
    Path("tests").mkdir()
    Path("tests/test_fails.py").write_text(FAILS_SLOWLY.replace("FAILURE", failure))
    output = lab.run_as_given("tests/test_fails.py", "--sim", "--seed=1", "-pslow").stdout.str()
    assert message in output.partition("lab: first failure")[2]
    assert "a slow examination" in output
    assert "of CPU time" not in output
