"""Tests of modules that a process executes once for all worlds."""

import gc
import time
import weakref
from pathlib import Path

import pytest

from labrun import LAB
from labrun.installation.lab_files import ATTACHED, harness_of
from labrun.installation.labs import DEFAULT_LAB
from labrun.run.simulated_world import STATELESS
from labsim import World
from labsim.modules import shared_modules

TOOLS = """
import threading, time
import counter

class Clock:
    def nap(self):
        thread = threading.Thread(target=time.sleep, args=(100,))
        thread.start()
        thread.join()
        counter.naps += 1
        return counter.naps

def full():
    import queue
    return queue.Full
"""


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "tools.py").write_text(TOOLS)
    (tmp_path / "counter.py").write_text("naps = 0\ndef count(): pass")
    return tmp_path


def new_world(folder: Path) -> World:
    return World("shared", fresh=[folder], stateless=["tools"])


def test_shared_module_uses_the_modules_of_the_open_world(folder: Path) -> None:
    modules = []
    for _ in range(3):
        with new_world(folder) as world:
            tools = world.import_module("tools")
            assert world.run(tools.Clock().nap) == 1
            assert world.now() == pytest.approx(100, abs=0.1)
            assert tools.full() is world.import_module("queue").Full
        assert tools.time is time
        modules.append(tools)
    assert modules[0] is modules[1] is modules[2]


@pytest.mark.parametrize("change", ["tools.full = 1", "tools.new = 1", "tools.Clock.new = 1", "del tools.Clock.nap"])
def test_change_of_a_shared_module_does_not_reach_the_next_world(folder: Path, change: str) -> None:
    with new_world(folder) as world:
        first = world.import_module("tools")
        exec(change, {"tools": first})
    with new_world(folder) as world:
        assert world.import_module("tools") is not first


@pytest.mark.parametrize("line", ["from counter import count", "class Worker(threading.Thread): pass"])
def test_module_with_a_part_of_its_world_is_executed_again(folder: Path, line: str) -> None:
    (folder / "tools.py").write_text(TOOLS + line)
    with new_world(folder) as world:
        first = world.import_module("tools")
    with new_world(folder) as world:
        assert world.import_module("tools") is not first


def test_harness_is_shared_and_keeps_nothing_of_its_first_world(monkeypatch: pytest.MonkeyPatch) -> None:
    """If this fails, HARNESS lacks a new module, or a module of the harness uses its world when it is imported."""
    monkeypatch.setattr(shared_modules, "_known", {})
    configs, schedulers = [], []
    for seed in "ab":
        with World(seed, fresh=LAB, subpackages=ATTACHED, keep=harness_of(DEFAULT_LAB), stateless=STATELESS) as world:
            configs.append(world.import_module(DEFAULT_LAB.harness))
            schedulers.append(weakref.ref(world.scheduler))
    del world
    gc.collect()
    assert configs[0] is configs[1]
    assert [scheduler() for scheduler in schedulers] == [None, None]
