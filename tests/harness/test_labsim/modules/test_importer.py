"""Tests of imports in a world: what they find, and that they change nothing outside."""

import builtins
import contextlib
import dataclasses
import gc
import importlib
import inspect
import json
import logging
import os
import pickle
import random
import re
import subprocess
import sys
import threading
import time
import typing
from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest

import labsim
from labsim import SimulationError, World
from labsim.modules import dataclass_cache

pytestmark = [pytest.mark.quick, pytest.mark.platform]


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder on sys.path whose modules are executed for each world."""
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


@pytest.fixture
def world(folder: Path) -> Iterator[World]:
    with World("loading", fresh=[folder], limit=100) as world:
        yield world


def write(folder: Path, files: dict[str, str]) -> None:
    """Write modules, named by their paths without `.py`."""
    for name, source in files.items():
        path = folder / f"{name}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(dedent(source))


def load(world: World, folder: Path, source: str) -> Any:
    write(folder, {"program": source})
    return world.load("program", folder / "program.py")


# -- what imports find -----------------------------------------------------------------------------------------------


@pytest.fixture
def modules_of_process() -> Iterator[None]:
    """Forget the modules that a test has imported outside a world."""
    yield
    for name in [name for name in sys.modules if name.startswith(("guarded", "outer"))]:
        del sys.modules[name]


def test_lazy_import_does_not_take_the_copy_of_the_process(folder: Path, modules_of_process: None) -> None:
    write(folder, {"guarded": "import threading\nLOCK = threading.Lock()"})
    real = importlib.import_module("guarded")
    with World("lazy", fresh=[folder]) as world:
        lock = load(world, folder, "lazy from guarded import LOCK\ndef get(): return LOCK").get()
        assert lock is world.import_module("guarded").LOCK
    assert lock is not real.LOCK


def test_subpackage_is_executed_without_the_package_around_it(folder: Path, modules_of_process: None) -> None:
    files = {"outer/__init__": "", "outer/plain": "import time", "outer/inner/__init__": ""}
    write(folder, files | {"outer/inner/clock": "import time\nfrom outer import plain"})
    with World("subpackage", fresh=[], subpackages=["outer.inner"]) as world:
        clock = world.import_module("outer.inner.clock")
        assert (clock.time, clock.plain.time) == (world.import_module("time"), time)
    assert not hasattr(sys.modules["outer"], "inner")
    assert importlib.import_module("outer.inner.clock").time is time


def test_fresh_folder_can_be_a_namespace_package(folder: Path) -> None:
    write(folder, {"bare/one": "from .other import threading", "bare/other": "import threading"})
    with World("bare", fresh=[folder / "bare"], limit=100) as world:
        assert world.import_module("bare.one").threading is not threading


def test_world_replaces_only_modules_for_threads_time_and_random(world: World, folder: Path) -> None:
    program = load(world, folder, "import threading, time, queue, random, json, pickle, collections.abc, os.path, sys")
    assert program.threading is not threading
    assert program.time.sleep is not time.sleep
    assert program.random.Random is not random.Random
    assert program.queue.threading is program.threading
    assert program.json is json
    assert program.pickle is pickle
    assert program.os.path is os.path
    assert program.sys.path is sys.path
    assert dir(program.sys) == dir(sys)


def test_imports_inside_functions_find_simulated_modules(world: World, folder: Path) -> None:
    program = load(
        world,
        folder,
        """
        def main():
            import time
            from threading import Lock, Thread
            from concurrent.futures import ThreadPoolExecutor
            from concurrent.futures.thread import ThreadPoolExecutor as same
            import concurrent.futures as cf
            import importlib, importlib.util
            assert importlib.import_module("time") is time
            assert importlib.import_module("concurrent.futures") is cf and same is ThreadPoolExecutor
            assert importlib.util.find_spec("json")
            assert __import__("time") is time
            exec("import time", names := {})
            assert names["time"] is time
            time.sleep(50)
            return Lock, Thread
        """,
    )
    lock, thread = world.run(program.main)
    assert 50 <= world.now() < 51
    assert thread is not threading.Thread
    assert lock is not threading.Lock


def test_modules_in_fresh_folder_are_executed_for_each_world(folder: Path) -> None:
    write(folder, {"counted": "ran = []", "program": "import counted\ncounted.ran.append(1)"})
    for _ in range(2):
        with World("fresh", fresh=[folder]) as world:
            assert world.load("program", folder / "program.py").counted.ran == [1]


SHARED = {
    "shared": """
        import functools, threading
        count, names, lock = 0, ["first"], threading.Lock()
        class Server: limit = 5
        @functools.cache
        def seen(thing): return len(names)
    """,
    "program": """
        import random, shared, threading, time
        from concurrent.futures import ThreadPoolExecutor
        def main():
            with ThreadPoolExecutor(3) as pool:
                list(pool.map(time.sleep, [0.5, 0.25, 0.125]))
            state = shared.count, [*shared.names], shared.seen(1), shared.lock.locked(), shared.Server.limit
            return *state, vars(shared).get("more"), random.random(), threading.Thread().name, threading.active_count()
        def change_variables():
            threading.Thread(target=time.sleep, args=(1e9,)).start()
            threading.excepthook, shared.count, shared.more = print, 7, 8
            shared.names.append("second")
            shared.seen(1)
            shared.lock.acquire()
        def change_a_class(): shared.Server.limit = 6
        def change_the_library(): threading.Thread.start = print
        def fail(): 1 / 0
    """,
}


@pytest.mark.parametrize("what", ["change_variables", "change_a_class", "change_the_library", "fail"])
def test_changes_of_modules_end_with_their_world(folder: Path, what: str) -> None:
    write(folder, SHARED)

    def run(function: str) -> object:
        with World("seed", fresh=[folder], keep=["shared"], trace=True) as world:
            program = world.load("program", folder / "program.py")
            return world.run(getattr(program, function)), world.trace

    first = run("main")
    with contextlib.suppress(ZeroDivisionError):
        run(what)
    assert run("main") == first


def test_failed_world_entry_leaves_no_modules(folder: Path) -> None:
    write(folder, {"shared": "import threading\n1 / 0"})
    with pytest.raises(ZeroDivisionError), World("seed", fresh=[folder], keep=["shared"]):
        pass
    assert "shared" not in sys.modules
    with World("seed", fresh=[folder]):
        pass


def test_changed_source_file_is_loaded_again(folder: Path) -> None:
    for version in ("first", "second"):
        write(folder, {"changing": f"version = {version!r}"})
        with World("changed", fresh=[folder]) as world:
            assert world.import_module("changing").version == version


def test_all_forms_of_package_imports_work(world: World, folder: Path) -> None:
    write(
        folder,
        {
            "pack/__init__": "from . import first\nfrom .first import one\n__all__ = ['second', 'one']",
            "pack/first": "from . import second\none = 1",
            "pack/second": "from pack import first\nimport pack.deep.er",
            "pack/deep/__init__": "",
            "pack/deep/er": "from .. import first as f\nfrom ..second import __name__ as n",
            "bare/part": "from . import other",
            "bare/other": "",
        },
    )
    program = load(
        world,
        folder,
        """
        import pack.deep.er
        import pack.deep.er as er
        from pack import second
        from pack.deep import er as again
        from pack import *
        from bare import part
        import bare.other
        assert er is again is pack.deep.er and er.f is pack.first and one == 1 and er.n == "pack.second"
        assert part.other is bare.other
        try:
            from pack import third
        except ImportError as error:
            message = str(error)
        """,
    )
    assert "third" in program.message
    assert sys.modules["pack"] is program.pack


def test_package_can_be_loaded_under_another_name(world: World, folder: Path) -> None:
    home = folder / "student" / "raft"
    write(folder, {"raft/__init__": "place = 'shared'", "raft/api": ""})
    write(home, {"__init__": "from .log import Log\nfrom raft import place", "log": "class Log: pass"})
    solution = world.load("solution", home / "__init__.py")
    assert (solution.place, solution.Log.__module__) == ("shared", "solution.log")
    assert world.import_module("raft.api").__file__ == str(folder / "raft" / "api.py")


def test_file_can_import_neighbours_and_package_of_same_name(world: World, folder: Path) -> None:
    write(folder, {"raft/__init__": "place = 'shared'"})
    write(
        folder / "student",
        {
            "raft": "import helper, mine\nfrom raft import place\nback = helper.back",
            "helper": "import mine\nback = mine",
            "mine": "import helper",
            "alone": "import asks",
            "asks": "def ask():\n import alone\n return alone",
        },
    )
    solution = world.load("solution", folder / "student" / "raft.py")
    assert (solution.place, solution.back) == ("shared", solution.mine)
    alone = world.load("loaded", folder / "student" / "alone.py")
    assert alone.asks.ask() is alone


def test_failed_import_leaves_no_modules(world: World, folder: Path) -> None:
    write(folder, {"whole": "import half", "half": "import part\nraise ZeroDivisionError", "part": ""})
    for _ in range(2):
        with pytest.raises(ZeroDivisionError):
            world.import_module("whole")
        assert "half" not in sys.modules
        assert "whole" not in sys.modules
    with pytest.raises(ModuleNotFoundError, match="No module named 'nowhere'"):
        world.import_module("nowhere")
    with pytest.raises(ModuleNotFoundError, match=r"No module named 'part.nowhere'.*not a package"):
        world.import_module("part.nowhere")


DATACLASSES = """
    from __future__ import annotations
    import dataclasses
    from dataclasses import dataclass, field
    from typing import Any, ClassVar

    @dataclass
    class Entry:
        Term: int = 0
        Next: Entry | None = None
        Log: list[Entry] = field(default_factory=list, repr=False)

    @dataclass(frozen=True, order=True)
    class Ordered:
        "With a docstring, without defaults, and with a hash of its own."
        a: int
        b: str
        def __hash__(self): return 5

    @dataclass
    class Same:
        a: bool = False
        def __eq__(self, other): return True

    @dataclass
    class Other(Entry):
        kind: ClassVar[int] = 3
        made: object = Entry

    CLASSES = Entry, Ordered, Same, Other
"""


def test_cached_dataclass_equals_an_uncached_one(folder: Path) -> None:
    """The cache saves the time for creating the class again."""

    def looked_at(module: Any) -> list[Any]:
        seen: list[Any] = []
        for cls in module.CLASSES:
            assert cls.__init__.__globals__ is vars(module)
            seen.append(str(inspect.signature(cls)))
            for name, value in vars(cls).items():
                if name == "__doc__":
                    continue  # describes the parameters only outside of worlds, which saves time
                seen.append((name, repr(value) if isinstance(value, (str, tuple, int)) else type(value)))
                seen.append([getattr(value, kind, None) for kind in ("__qualname__", "__code__")])
            seen += [(f.name, f.type, f.repr, f.default_factory) for f in dataclasses.fields(cls)]
        first = module.Entry(1, module.Entry())
        assert first == module.Entry(1, module.Entry()) != module.Entry()
        assert first.Log is not first.Next.Log
        assert module.Ordered(1, "a") < module.Ordered(1, "b")
        assert hash(module.Ordered(1, "a")) == 5
        with pytest.raises(dataclasses.FrozenInstanceError):
            module.Ordered(1, "a").undeclared = 1
        assert module.Same(True) == module.Same(False)
        return [*seen, repr(first), typing.get_type_hints(module.Entry)["Term"]]

    write(folder, {"classes": DATACLASSES})
    outside = looked_at(importlib.import_module("classes"))
    worlds = []
    for seed in ("first", "second", "third"):
        with World(seed, fresh=[folder]) as world:
            worlds.append((loaded := world.import_module("classes"), looked_at(loaded)))
    del sys.modules["classes"]
    assert worlds[0][1] == worlds[1][1] == worlds[2][1] == outside
    assert len({id(module.Entry.__init__) for module, _ in worlds}) == len(worlds)


def test_classes_work_with_pickle_copy_and_type_hints(world: World, folder: Path) -> None:
    program = load(
        world,
        folder,
        """
        from __future__ import annotations
        import copy, dataclasses, pickle, typing
        if __name__ == "__main__":
            raise AssertionError

        @dataclasses.dataclass
        class Entry:
            term: int
            next: Entry | None = None
            shared: typing.ClassVar[int] = 3

        def main():
            entry = Entry(1, Entry(2))
            assert [f.name for f in dataclasses.fields(Entry)] == ["term", "next"]
            assert typing.get_type_hints(Entry)["next"] == Entry | None
            assert pickle.loads(pickle.dumps(entry)) == entry == copy.deepcopy(entry)
        """,
    )
    world.run(program.main)


def test_star_import_of_concurrent_futures_works(world: World, folder: Path) -> None:
    program = load(world, folder, "from concurrent.futures import *")
    assert world.run(lambda: program.ThreadPoolExecutor(1).submit(lambda: 7).result()) == 7


def test_each_world_configures_its_own_logging(
    folder: Path, caplog: pytest.LogCaptureFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    source = """
        import logging, sys, threading, time
        logging.basicConfig(
            level=logging.INFO,
            format="%(asctime)s %(threadName)s: %(message)s",
            handlers=[logging.FileHandler("program.log"), logging.StreamHandler()],
        )
        def main():
            thread = threading.Thread(target=logging.info, args=("started",), name="server 1")
            time.sleep(3)
            thread.start()
            thread.join()
        """
    before = logging.root.handlers[:]
    for _ in range(2):
        with contextlib.chdir(folder), World("logging", fresh=[folder]) as world:
            program = load(world, folder, source)
            world.run(program.main)
        assert program.logging.root.handlers[0].stream is None  # closed
    written = (folder / "program.log").read_text()
    assert re.fullmatch(r"(2001-09-09 ..:46:50,1\d\d server 1: started\n){2}", written)
    assert capsys.readouterr().err == written
    assert caplog.messages == ["started"] * 2
    assert logging.root.handlers == before


# -- isolation from the rest of the process --------------------------------------------------------------------------


def test_leaving_a_world_restores_all_modules(folder: Path) -> None:
    write(folder, {"before": "", "within": "import before", "failing": "import before\n1 / 0"})
    importlib.import_module("before")
    importlib.import_module("dataclasses")
    patched = (builtins, threading, time, random, os, sys, gc, sys.modules["dataclasses"], importlib)
    random.Random("seed")  # imports a module, the first time

    def state() -> list[object]:
        return [dict(sys.modules), list(sys.modules), gc.isenabled(), *[dict(vars(module)) for module in patched]]

    untouched = state()
    with World("isolation", fresh=[folder]) as world:
        world.import_module("within")
        assert sys.modules["before"] is not untouched[0]["before"]  # type: ignore[index]
        with pytest.raises(ZeroDivisionError):
            world.import_module("failing")
    assert state() == untouched
    del sys.modules["before"]


def test_real_threads_keep_importing_real_modules(world: World, folder: Path) -> None:
    program = load(world, folder, "import time\ndef main():\n    for _ in range(2000): time.sleep(0.01)")
    seen: list[object] = []
    stop = threading.Event()

    def real() -> None:
        while not stop.is_set():
            import time

            time.sleep(0.001)
            seen.append(importlib.import_module("time") is time and time is sys.modules["time"])

    thread = threading.Thread(target=real)
    thread.start()
    while not seen:
        time.sleep(0.001)
    world.run(program.main)
    stop.set()
    thread.join()
    assert all(seen)
    assert world.now() == pytest.approx(20, rel=0.01)


def test_only_one_world_can_be_open_and_only_once(folder: Path) -> None:
    first, second = World("first", fresh=[folder]), World("second", fresh=[folder])
    with pytest.raises(SimulationError, match="not open"):
        first.run(print)
    with first, pytest.raises(SimulationError, match="another world is open"):
        second.__enter__()
    with pytest.raises(SimulationError, match="not open"):
        first.run(print)
    with pytest.raises(SimulationError, match="entered once"), first:
        pass
    with second:
        pass


def test_race_detector_is_loaded_only_when_needed(tmp_path: Path) -> None:
    script = """
import sys
from pathlib import Path
from labsim import World
for watch in (None, lambda path: True):
    with World("seed", fresh=[Path(".")], watch=watch) as world:
        world.import_module("queue")
    print(sorted(name for name in ("labsim.race.detector", "labsim.race.report", "labsim.race.instrument") if name in sys.modules))
"""
    environment = {**os.environ, "PYTHONPATH": str(Path(labsim.__file__).parents[1])}
    command = [sys.executable, "-c", script]
    result = subprocess.run(command, cwd=tmp_path, env=environment, check=True, capture_output=True, text=True)
    assert result.stdout.splitlines() == [
        "[]",
        "['labsim.race.detector', 'labsim.race.report']",
    ]


@pytest.mark.ci
def test_world_works_without_posix_modules(tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(
        dedent("""
            import concurrent.futures, datetime, os, queue, threading, time
            from multiprocessing.pool import ThreadPool
            def main():
                assert not hasattr(os, "fork") and not hasattr(time, "clock_gettime")
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    pool.submit(time.sleep, 1).result()
                with ThreadPool() as pool:
                    pool.map(abs, range(9))
                threading.Timer(1, print, ["done", datetime.datetime.now().year, threading.stack_size()]).start()
                time.sleep(2)
            def spin():
                while True: pass
        """)
    )
    script = """
import os, signal, sys, time
for name in ("fcntl", "grp", "pty", "pwd", "resource", "syslog", "termios", "tty"):
    sys.modules[name] = None
for module, names in (
    (os, "fork forkpty getuid kill killpg posix_spawn posix_spawnp register_at_fork sched_getaffinity"),
    (signal, "SIGALRM SIGUSR1 alarm pthread_kill pthread_sigmask setitimer sigwait"),
    (time, "CLOCK_MONOTONIC CLOCK_REALTIME CLOCK_PROCESS_CPUTIME_ID CLOCK_THREAD_CPUTIME_ID clock_getres clock_gettime"),
    (time, "clock_gettime_ns clock_settime clock_settime_ns pthread_getcpuclockid tzset"),
):
    for name in names.split():
        vars(module).pop(name, None)
from pathlib import Path
from labsim import Spin, World
folder = Path(sys.argv[1])
for watch in (None, lambda path: True):
    with World("windows", fresh=[folder], watch=watch, spin=0.2) as world:
        program = world.load("program", folder / "program.py")
        world.run(program.main)
        try:
            world.run(program.spin)
        except Spin:
            print("stopped")
"""
    environment = {**os.environ, "PYTHONPATH": str(Path(labsim.__file__).parents[1])}
    command = [sys.executable, "-c", script, str(tmp_path)]
    result = subprocess.run(command, env=environment, check=False, capture_output=True, text=True, timeout=60)
    assert (result.stdout, result.stderr) == ("done 2001 0\nstopped\n" * 2, "")


PREPARED = """
import dataclasses
from dataclasses import dataclass, field

@dataclass
class Entry:
    Term: int = 0
    Log: list["Entry"] = field(default_factory=list)

@dataclasses.dataclass(frozen=True, order=True)
class Args:
    Term: int
    Name: str = print("executed") or ""
    Hidden: int = field(default=1, repr=False)
"""


def test_compiling_a_file_prepares_its_dataclasses_without_executing_it(
    folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write(folder, {"prepared": PREPARED})
    with World("", fresh=[folder]) as world:
        world.compile(folder / "prepared.py")
        before = dataclass_cache._compile.cache_info()
        assert capsys.readouterr().out == ""
        world.import_module("prepared")
        assert capsys.readouterr().out == "executed\n"
        after = dataclass_cache._compile.cache_info()
    assert after.hits > before.hits
    assert after.misses == before.misses
