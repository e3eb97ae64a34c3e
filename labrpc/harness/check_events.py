"""Report each check of a test to the observer: when it begins, why it tries again, and how it ends.

    with checks.begin("one(7) on 3 servers") as check:
        check.retry("no leader accepted it")
        check.result = "index 2"

An exception in the block is the check's failure.
"""

import itertools
import threading
from collections.abc import Callable
from typing import Self

from labrpc.harness.observer import CheckProgress, TrialObserver

__tracebackhide__ = True

Report = Callable[[int, CheckProgress, str], None]


class Checks:
    """The checks of one test. Create it in the test's thread."""

    def __init__(self, observer: TrialObserver) -> None:
        self._report = observer.checked
        self._numbers = itertools.count(1)
        self._test = threading.get_ident()
        self._latest = RunningCheck(None, 0, "", "ended")  # of the test's own thread

    def begin(self, name: str, success: CheckProgress = "passed") -> RunningCheck:
        """Return a check, in any thread. `success` is its last step if it does not fail."""
        check = RunningCheck(self._report, next(self._numbers), name, success)
        if threading.get_ident() == self._test:
            self._latest = check
        return check

    def step(self, name: str) -> RunningCheck:
        """Return a check without a verdict, such as a pause. It is not reported in other checks or other threads."""
        if threading.get_ident() == self._test and not self._latest.is_running:
            return self.begin(name, "ended")
        return RunningCheck(None, 0, name, "ended")


class RunningCheck:
    """One call of a method such as checkOneLeader."""

    def __init__(self, report: Report | None, number: int, name: str, success: CheckProgress) -> None:
        self._report = report
        self._number = number
        self._name = name
        self.success = success
        self.result = ""
        self.is_running = False

    def __enter__(self) -> Self:
        self.is_running = True
        self._tell("began", self._name)
        return self

    def __exit__(self, kind: type[BaseException] | None, e: BaseException | None, tb: object) -> None:
        self.is_running = False
        if e is None:
            self._tell(self.success, self.result)
        elif isinstance(e, AssertionError):
            self._tell("failed", str(e))
        elif isinstance(e, Exception):  # others, such as Ctrl-C, leave the check unfinished
            self._tell("failed", type(e).__name__)

    def retry(self, reason: str) -> None:
        """Report that an attempt has ended without success."""
        self._tell("retry", reason)

    def _tell(self, step: CheckProgress, text: str) -> None:
        if self._report is not None:
            self._report(self._number, step, text)
