"""Fail a test whose solution makes a call that would end or stop the whole run."""

import contextlib
import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any, NoReturn

from labrpc.harness.failures import LabFailure
from labrun.guards.debugger_calls import debugger_replaced
from labrun.harness.trial import SupervisedTrial

__tracebackhide__ = True

_exit = os._exit


def _fail(trial: SupervisedTrial | None, failure: LabFailure) -> NoReturn:
    if trial is not None:
        trial.fail_later(failure)  # also if the solution catches what is raised here
    raise failure


@contextlib.contextmanager
def replaced(owner: Any, name: str, value: object) -> Iterator[None]:
    """Give an attribute another value for a while."""
    before = getattr(owner, name)
    setattr(owner, name, value)
    try:
        yield
    finally:
        setattr(owner, name, before)


@contextlib.contextmanager
def exit_refused(current: Callable[[], SupervisedTrial | None]) -> Iterator[None]:
    """Let `os._exit` fail the test. It would end the process, and the results of all tests would be lost.

    pytest-timeout may still call it, and so may a process that the solution has forked.
    """
    process = os.getpid()

    def refuse(status: int) -> NoReturn:
        if os.getpid() != process or sys._getframe(1).f_globals.get("__name__") == "pytest_timeout":
            _exit(status)
        message = f"the solution called os._exit({status}), which would end the whole run"
        _fail(current(), LabFailure(message, cause="exit"))

    with replaced(os, "_exit", refuse), replaced(sys.modules[os.name], "_exit", refuse):  # os takes it from posix or nt
        yield


def debugger_refused(
    current: Callable[[], SupervisedTrial | None], option: str
) -> contextlib.AbstractContextManager[None]:
    """Let a call that starts a debugger fail the test. `option` has started this process, which has no terminal."""

    def refuse(call: str, caller: FrameType) -> NoReturn:
        place = f"{Path(caller.f_code.co_filename).name}, line {caller.f_lineno}"
        message = f"{call} at {place}: the debugger needs a run without {option}; otherwise remove the call"
        _fail(current(), LabFailure(message, cause="forbidden"))

    return debugger_replaced(refuse)
