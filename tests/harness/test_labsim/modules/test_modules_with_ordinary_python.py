"""Ordinary Python means the same in a world: imports in threads, builtins, dates, pickle, libraries and `atexit`."""

import atexit
import builtins
import datetime
import sys
import threading
from pathlib import Path
from textwrap import dedent
from types import ModuleType

import pytest

from labrun.run.hiding import no_output
from labsim import World

pytestmark = pytest.mark.platform

TOP = """
import os, sys, threading, time
from concurrent.futures import ThreadPoolExecutor

def together(*functions):
    with ThreadPoolExecutor(len(functions)) as pool:
        return [future.result() for future in list(map(pool.submit, functions))]
"""

SLOW_MODULE = """
import time
time.sleep(1)
{}
class Settings:
    def __init__(self):
        self.level = 1
settings = Settings()
"""

LIBRARY = """
import threading
from threading import {} as Lock

for _ in range(20):  # Python specializes a lookup that it repeats
    lock, state = Lock(), threading.local()

def emit(sink):
    assert not getattr(state, "is_busy", False)
    state.is_busy = True
    assert lock.acquire(timeout=5)
    try:
        sink()
    finally:
        lock.release()
        state.is_busy = False
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs a program's main() under the race detector, and returns its result."""
    (tmp_path / "site-packages").mkdir()
    monkeypatch.syspath_prepend(tmp_path / "site-packages")

    def run(source, others=None, *, has_race=False):
        for name, text in {"program": TOP + dedent(source), **(others or {})}.items():
            path = tmp_path / f"{name}.py"
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)
        with World("1", fresh=[tmp_path], limit=100, watch=lambda path: Path(path).parent == tmp_path) as world:
            result = world.run(world.load("program", tmp_path / "program.py").main)
        assert bool(world.detector.races) == has_race
        return result

    yield run
    sys.modules.pop("tinylog", None)


@pytest.mark.parametrize("statement", ["import helper", "from . import helper"])
def test_import_waits_for_the_thread_that_executes_the_module(run, statement):
    source = f"""
        def use():
            {statement}
            return helper.settings.level
        def main():
            return together(use, use, lambda: time.sleep(2) or use())
    """
    assert run(source, {"helper": SLOW_MODULE.format("")}) == [1, 1, 1]


def test_circular_imports_in_two_threads_do_not_deadlock(run):
    source = """
        from importlib import import_module
        def main():
            return together(lambda: import_module("one").settings.level, lambda: import_module("two").settings.level)
    """
    assert run(source, {"one": SLOW_MODULE.format("import two"), "two": SLOW_MODULE.format("import one")}) == [1, 1]


def test_failed_import_fails_in_each_waiting_thread(run):
    source = """
        def use():
            try:
                import helper
            except KeyError:
                return "failed"
        def main():
            return together(use, use, use)
    """
    assert run(source, {"helper": SLOW_MODULE.format("raise KeyError")}) == ["failed"] * 3


def test_unusual_imports_find_modules_of_the_world(run):
    source = """
        import importlib.util
        folder = os.path.join(os.path.dirname(__file__), "more")
        spec = importlib.util.spec_from_file_location("by_path", os.path.join(folder, "late.py"))
        by_path = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(by_path)
        try:
            import late
        except ImportError:
            sys.path.append(folder)
            import late
        import replaced
        def main():
            assert by_path.time is late.time is replaced is time
    """
    run(source, {"more/late": "import time", "replaced": "import sys, time; sys.modules[__name__] = time"})


def test_modules_share_builtins_that_end_with_their_world(run):
    source = """
        import builtins, helper
        def main():
            builtins.dprint = builtins.print = str
            return helper.use()
    """
    assert run(source, {"helper": "def use(): return dprint(1), print(2)"}) == ("1", "2")
    assert not hasattr(builtins, "dprint")


def test_dates_have_the_ordinary_classes_and_the_virtual_time(run):
    source = """
        from datetime import date, datetime
        import tinylog
        def main():
            assert datetime.now().year == getattr(date, "today")().year == 2001 < tinylog.now.year
            assert abs(os.times().elapsed - time.monotonic()) < 0.001
            return datetime, type(datetime.now())
    """
    before = dict(vars(datetime.datetime))
    library = "import datetime; now = datetime.datetime.now()"
    assert run(source, {"site-packages/tinylog": library}) == (datetime.datetime, datetime.datetime)
    assert vars(datetime.datetime) == before


def test_loggers_and_generators_can_be_pickled(run):
    run("""
        import copy, logging, pickle, random
        def main():
            for clone in (copy.deepcopy, lambda value: pickle.loads(pickle.dumps(value))):
                generator, logger = random.Random(), logging.getLogger("raft")
                assert clone(generator).random() == generator.random()
                assert clone(logging.LoggerAdapter(logger)).logger is logger
    """)


@pytest.mark.parametrize("lock", ["Lock", "RLock"])
def test_library_can_call_the_program_under_its_lock(run, lock):
    source = """
        import tinylog
        steps = []
        def sink():
            steps.append("in")
            time.sleep(1)
            steps.append("out")
        def main():
            together(*[lambda: tinylog.emit(sink)] * 3)
            assert steps == ["in", "out"] * 3
            for _ in range(2):  # the world ends with a holder and a waiter
                threading.Thread(target=tinylog.emit, args=[sink]).start()
            time.sleep(0.5)
    """
    run(source, {"site-packages/tinylog": LIBRARY.format(lock)})
    assert not sys.modules["tinylog"].lock.locked()
    assert type(threading) is ModuleType


def test_lock_of_a_library_hides_no_race_outside_it(run):
    source = """
        import tinylog
        steps = []
        def step():
            tinylog.emit(int)
            steps.append(1)
            tinylog.emit(int)
        def main():
            together(lambda: (step(), time.sleep(2)), lambda: time.sleep(1) or step())
    """
    run(source, {"site-packages/tinylog": LIBRARY.format("Lock")}, has_race=True)


def test_exit_functions_can_join_and_end_quietly_at_other_waits(run, monkeypatch):
    source = """
        import atexit, weakref
        steps = []
        thread = threading.Thread(target=threading.Event().wait)
        def stop():
            thread.join()
            steps.append(thread.is_alive())
            time.sleep(1)
        def main():
            thread.start()
            atexit.register(stop)
            return steps, stop, weakref.finalize(thread, stop)
    """
    registered = []
    run(source.replace("atexit.register(stop)", ""))[2].detach()  # weakref registers its own function once
    monkeypatch.setattr(atexit, "register", registered.append)
    steps, stop, finalizer = run(source)
    registered[registered.index(stop)]()
    finalizer()
    assert steps == [False, False]
    with no_output():
        _, stop, finalizer = run(source)
    assert stop not in registered
    assert not finalizer.atexit
    finalizer.detach()
