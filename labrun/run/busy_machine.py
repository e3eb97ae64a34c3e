"""Decide whether a busy machine may have made a trial in real time fail. Then the failure gets the cause `load`.

    with blamed_on_busy_machine(run):    # turns such a failure into TooBusy
        ...                              # runs the test, and sets run.seen.standstills

Both must hold: the standstills before the failure are long and recent enough to make a correct solution fail in this
way, and nothing shows that the solution would fail on a quiet machine, too, or that it keeps the machine busy itself.
Even then, the item's runner lets the failure stand if the test fails in the same way in virtual time.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

import pytest

from labrpc.harness.config import TIME_LIMIT
from labrpc.harness.failures import FailureKind, LabFailure, kind_of
from labrun.record import LOAD_REMEDY, Cause, cause_of, is_harm, message_of
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import TrialRun
from labwatch.findings.finding import FLOOD
from labwatch.journal import Event, Failed, Sent

__tracebackhide__ = True


class Tolerance(NamedTuple):
    """Standstills explain a failure only if they take `lost` of the `recent` seconds before it."""

    lost: float
    recent: float


TOLERANCE_BY_CAUSE: dict[Cause, Tolerance] = {
    "lab": Tolerance(0.25, 15.0),  # that can start an election, and many steps of the tests expect the leader to stay
    "deadlock": Tolerance(2.0, 15.0),
    "timeout": Tolerance(2.0, 15.0),
}
TOLERANCE_BY_KIND: dict[FailureKind, Tolerance] = {
    "no election": Tolerance(1.0, 6.0),
    "no agreement": Tolerance(1.5, 12.0),
    "too slow": Tolerance(0.25, TIME_LIMIT),  # a mean over the whole test
}
"""The first two checks try again for seconds, and so outlast an election."""


class TooBusy(LabFailure):
    """A test failed while the machine did not keep up: that says nothing about the solution."""

    cause = "load"


@contextmanager
def blamed_on_busy_machine(run: TrialRun) -> Iterator[None]:
    """Raise TooBusy in place of a failure that the machine may have caused, and set `run.seen.overload`."""
    try:
        yield
    except (AssertionError, pytest.fail.Exception) as e:  # a LabFailure, a world's copy of it, or pytest-timeout's
        if not _judge_overload(run, e):
            raise
        raise TooBusy(f"the machine was too busy to judge; the test ended with: {message_of(e)}") from e


def _judge_overload(run: TrialRun, error: BaseException) -> bool:
    """Return whether the machine may have caused the failure. `run.seen.overload` says why it stood still."""
    journal, cause = run.journal, cause_of(error)
    if journal is None or not run.seen.standstills or cause not in TOLERANCE_BY_CAUSE:
        return False
    tolerance = TOLERANCE_BY_KIND.get(kind_of(error), TOLERANCE_BY_CAUSE[cause])
    events = journal.events
    seconds = next((e for e in events if isinstance(e, Failed)), events[-1]).time if events else 0.0
    recent = min(tolerance.recent, seconds)
    failed_at = journal.origin + seconds
    lost = sum(max(0.0, min(end, failed_at) - max(begin, failed_at - recent)) for begin, end in run.seen.standstills)
    if lost < tolerance.lost:
        return False
    result = run.result()
    if _floods(result) or _is_wrong_on_any_machine(result, error, events):
        return False
    run.seen.overload = (
        f"the machine did not let the test run for {lost:.1f} of its last {recent:.1f} s, so this result says nothing "
        f"about the solution: {LOAD_REMEDY}"
    )
    return True


def _floods(result: TrialResult) -> bool:
    detectors = result.settings.tools.diagnostics().detectors
    return any(any(detector(result.model)) for detector in detectors if detector.kind == FLOOD)


def _is_wrong_on_any_machine(result: TrialResult, error: BaseException, events: Sequence[Event]) -> bool:
    if result.seen.busy_loop or result.seen.self_deadlocks or is_harm(error):
        return True
    rules = result.checked_rules
    if rules and cause_of(error) == "lab" and not any(isinstance(e, Sent) and e.server >= 0 for e in events):
        return True  # the servers of a protocol with rules call each other unasked, and none has even tried
    return bool(rules and rules.breaks_safety)
