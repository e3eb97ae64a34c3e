"""Tests of the explanation of "can't start new thread". A mock refuses the threads, so the machine never lacks any."""

import re
import runpy
from pathlib import Path

import pytest

from conftest import Lab, needs_fork
from labwatch.stacks.thread_shortage import MESSAGE, explain_thread_shortage, is_thread_shortage

PROGRAM = """\
from functools import partial
from threading import Thread, Timer

class Sender(Thread):
    def run(self): pass

class Raft:
    def ticker(self): pass
    def send(self): pass

rf = Raft()
threads = [Thread(target=rf.ticker)]
threads += [{} for _ in range(3)]
"""


@pytest.mark.quick
@pytest.mark.parametrize(
    ("thread", "facts"),
    [
        ("Thread(target=rf.send)", "4 threads, 3 of them for Raft.send (started at mine.py:13)"),
        ("Thread(target=partial(rf.send))", "4 threads, 3 of them for Raft.send (started at mine.py:13)"),
        ("Timer(1, rf.send)", "4 threads, 3 of them for Raft.send (started at mine.py:13)"),
        ("Sender()", "4 threads, 3 of them for Sender.run (started at mine.py:13)"),
        ("Thread(target=lambda: rf.send())", "<lambda> (started at mine.py:13)"),
        ("Thread(target=rf.ticker)", "4 of them for Raft.ticker (started at mine.py:12 or mine.py:13)"),
        ("Thread(target=getattr(rf, 'send'))", "4 threads, 3 of them for Raft.send"),
        ("Thread(target=print)", "4 threads, 1 of them for Raft.ticker (started at mine.py:12)"),
        ("Thread(name='labrpc handler')", "(started at mine.py:12), and 3 more for its RPC handlers"),
    ],
)
def test_error_names_the_line_that_starts_most_threads(tmp_path: Path, thread: str, facts: str) -> None:
    file = tmp_path / "mine.py"
    file.write_text(PROGRAM.format(thread))
    error = RuntimeError(MESSAGE)
    assert is_thread_shortage(error)
    explain_thread_shortage(error, runpy.run_path(str(file))["threads"], "the solution")
    assert str(error).endswith(facts)
    assert not is_thread_shortage(error)


GREEDY = """\
import threading

def start_if_few(thread, start=threading.Thread.start):
    if sum("send" in other.name for other in threading.enumerate()) >= 20:
        raise RuntimeError("can't start new thread")
    start(thread)

class Raft:
    def __init__(self, peers, me, persister, applyCh):
        threading.Thread.start = start_if_few
        self.dead = threading.Event()
        {in_make}

    def flood(self, count=21):
        for _ in range(count):
            threading.Thread(target=self.send, daemon=True).start()

    def send(self): self.dead.wait()
    def GetState(self): return 0, False
    def Kill(self): self.dead.set()

    def Start(self, command):
        {in_start}
        return -1, 0, False

Make = Raft
"""
TEST = """
import threading, pytest
pytestmark = getattr(pytest.mark, "2A")

def TestFloods2A(make_config):
    with make_config(1) as cfg:
        cfg.rafts[0].Start(1)

def test_threads_have_ended():
    assert not [thread for thread in threading.enumerate() if "send" in thread.name]
"""
IN_THREAD = "thread = threading.Thread(target=self.flood); thread.start(); thread.join()"


@pytest.mark.parametrize(
    ("in_make", "in_start", "options"),
    [
        pytest.param("", IN_THREAD, [], id="thread"),
        pytest.param("", "self.flood()", [], id="Start"),
        pytest.param("self.flood()", "", [], id="Make"),
        pytest.param("", "self.flood(20)", [], id="Kill"),
        pytest.param("", IN_THREAD, ["--isolate"], id="isolated", marks=needs_fork),
    ],
)
def test_failure_counts_the_threads_and_they_end(lab: Lab, in_make: str, in_start: str, options: list[str]) -> None:
    lab.solution(GREEDY.format(in_make=in_make, in_start=in_start), "mine.py")
    result = lab.run_quick("--raft=mine.py", *options, source=TEST)
    result.assert_outcomes(failed=1, passed=1, warnings=0)
    last_screen = " ".join(result.stdout.str().partition("lab: first failure")[2].split())
    assert re.search(r"has 2[01] threads, 20 of them for Raft.send \(started at mine.py:16\)", last_screen)
