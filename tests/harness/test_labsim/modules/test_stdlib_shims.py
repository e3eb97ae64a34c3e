"""Run CPython's own tests of threads, locks, queues and pools, each method in its own world.

They show what a program may rely on. DIFFERENCES lists the intended differences, with their reasons.
"""

import gc
import importlib.util
import unittest
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

import pytest

from labsim import SimulationError, World

pytestmark = pytest.mark.quick

MODULES = [
    "test_queue",
    "test_sched",
    "test_thread",
    "test_threading",
    "test_threading_local",
    "test_concurrent_futures.test_as_completed",
    "test_concurrent_futures.test_future",
    "test_concurrent_futures.test_init",
    "test_concurrent_futures.test_shutdown",
    "test_concurrent_futures.test_thread_pool",
    "test_concurrent_futures.test_wait",
]

_NAMES = "A lock is shown by its number, not by its address, so that a run prints the same in every process."

DIFFERENCES = {
    "test_thread.LockTests.test_locked_repr": _NAMES,
    "test_thread.LockTests.test_repr": _NAMES,
    "test_thread.ThreadRunningTests.test_nt_and_posix_stack_size": "The size of stacks has no effect.",
    "test_thread.ThreadRunningTests.test_unraisable_exception": "The exception goes to sys.excepthook.",
    "test_threading.ThreadTests.test_PyThreadState_SetAsyncExc": "A world's idents are not those of OS threads.",
    "test_threading.ThreadTests.test_disallow_instantiation": "What makes a lock is the type of locks itself.",
    "test_threading.ThreadTests.test_limbo_cleanup": "It replaces a private function by which the library starts threads.",
    "test_threading.ThreadingExceptionTests.test_recursion_limit": "It starts a process.",
    "test_threading.CRLockTests.test_locked_repr": _NAMES,
    "test_threading.CRLockTests.test_repr": _NAMES,
    "test_threading.ConditionAsRLockTests.test_locked_repr": _NAMES,
    "test_threading.ConditionAsRLockTests.test_repr": _NAMES,
    "test_threading.LockTests.test_locked_repr": _NAMES,
    "test_threading.LockTests.test_repr": _NAMES,
}

# Test classes about several processes, several interpreters or signals.
NOT_RUN = ("Interpreter", "InterruptMain", "Process", "Subinterp")


@pytest.fixture(autouse=True)
def small_heap() -> None:
    """Exclude existing objects from the many garbage collections of CPython's tests."""
    gc.collect()
    gc.freeze()


@pytest.mark.parametrize("name", MODULES)
def test_cpython_tests_pass_in_a_world(name: str) -> None:
    if not _exists(f"test.{name}"):
        pytest.skip(f"this Python comes without test.{name}")
    with _world("collecting", name) as (_, module):
        ids = [case.id() for case in _cases(module)]
    failures = {}
    for method in ids:
        failure = _run(name, method)
        if failure is not None:
            failures[method.removeprefix("test.")] = failure
    meant = {method for method in DIFFERENCES if f"test.{method}" in ids}
    assert ids
    assert meant <= {*failures}, "these are no differences any more"
    unexpected = [f"{method}: {failure}" for method, failure in failures.items() if method not in meant]
    assert not unexpected, "\n".join(unexpected)


def _exists(name: str) -> bool:
    try:
        return importlib.util.find_spec(name) is not None
    except ModuleNotFoundError:
        return False


@contextmanager
def _world(seed: str, name: str) -> Iterator[tuple[World, ModuleType]]:
    import test

    with World(seed, fresh=[Path(test.__path__[0])], limit=3600, spin=1) as world:
        support: Any = world.import_module("test.support")
        support.has_fork_support = False
        script_helper: Any = world.import_module("test.support.script_helper")
        script_helper.assert_python_ok = script_helper.assert_python_failure = _skip
        script_helper.run_python_until_end = script_helper.spawn_python = _skip
        # The tests of pools import modules that only processes need.
        processes: Any = ModuleType("concurrent.futures.process")
        processes._check_system_limits = _skip
        processes.BrokenProcessPool = type("BrokenProcessPool", (Exception,), {})
        futures: Any = world.import_module("concurrent.futures")
        futures.ProcessPoolExecutor = None
        world._importer.modules["concurrent.futures.process"] = processes
        yield world, world.import_module(f"test.{name}")


def _skip(*args: object, **kwargs: object) -> NoReturn:
    raise unittest.SkipTest("needs a process of its own")


def _cases(module: ModuleType) -> Iterator[unittest.TestCase]:
    def flat(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
        for part in suite:
            if isinstance(part, unittest.TestSuite):
                yield from flat(part)
            else:
                yield part

    for case in flat(unittest.defaultTestLoader.loadTestsFromModule(module)):
        if not any(name in type(case).__name__ for name in NOT_RUN):
            yield case


def _run(name: str, method: str) -> str | None:
    """Run a test method. Return its error, or None."""
    result = unittest.TestResult()
    try:
        with _world(method, name) as (world, module):
            suite = unittest.TestSuite(case for case in _cases(module) if case.id() == method)
            world.run(suite.run, result)
    except (SimulationError, KeyboardInterrupt) as error:
        return f"{type(error).__name__}: {error}"
    wrong = result.errors + result.failures
    return wrong[0][1] if wrong else None
