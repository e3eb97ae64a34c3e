"""Decide whether a busy machine may have made a trial in real time fail. Then the failure gets the cause `load`.

    with blamed_on_busy_machine(run):    # turns such a failure into TooBusy
        ...                              # runs the test, and sets run.findings.standstills

Both must hold: the machine did not let the trial run shortly before the failure, and nothing shows that the solution
would fail on a quiet machine, too, or that it keeps the machine busy itself.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pytest

from labrpc.harness.failures import FailureKind, LabFailure, kind_of
from labrun.record import Cause, cause_of, message_of
from labrun.trials.evidence import shows
from labrun.trials.trial_run import TrialRun
from labrun.trials_table import LOAD_REMEDY
from labwatch.findings.finding import FLOOD
from labwatch.journal import Event, Failed, Sent

__tracebackhide__ = True

RECENT = 15.0  # s before a failure in which standstills count. The lab waits at most 10 s for an agreement.

MIN_LOST: dict[Cause, float] = {"lab": 0.25, "deadlock": 2.0, "timeout": 2.0}
"""The seconds of standstill that can explain a failure, by its cause. A quarter of a second can start an election."""

WRONG_RESULTS: tuple[FailureKind, ...] = ("wrong result", "served by a minority")  # no delay explains them


class TooBusy(LabFailure):
    """A test failed while the machine did not keep up: that says nothing about the solution."""

    cause = "load"


@contextmanager
def blamed_on_busy_machine(run: TrialRun) -> Iterator[None]:
    """Raise TooBusy in place of a failure that the machine may have caused, and set `run.findings.overload`."""
    try:
        yield
    except (AssertionError, pytest.fail.Exception) as e:  # a LabFailure, a world's copy of it, or pytest-timeout's
        if not _judge_overload(run, e):
            raise
        raise TooBusy(f"the machine was too busy to judge; the test ended with: {message_of(e)}") from e


def _judge_overload(run: TrialRun, error: BaseException) -> bool:
    """Return whether the machine may have caused the failure. The finding `overload` says why it stood still."""
    journal, cause = run.journal, cause_of(error)
    if journal is None or not run.findings.standstills or cause not in MIN_LOST:
        return False
    events = journal.events
    seconds = next((e for e in events if isinstance(e, Failed)), events[-1]).time if events else 0.0
    recent = min(RECENT, seconds)
    failed_at = journal.origin + seconds
    lost = sum(
        max(0.0, min(end, failed_at) - max(begin, failed_at - recent)) for begin, end in run.findings.standstills
    )
    if lost < MIN_LOST[cause]:
        return False
    if shows(run, FLOOD) or _is_wrong_on_any_machine(run, error, events):
        return False
    run.findings.overload = (
        f"the machine did not let the test run for {lost:.1f} of its last {recent:.1f} s, so this result says nothing "
        f"about the solution: {LOAD_REMEDY}"
    )
    return True


def _is_wrong_on_any_machine(run: TrialRun, error: BaseException, events: Sequence[Event]) -> bool:
    if run.findings.busy_loop or run.findings.self_deadlocks or kind_of(error) in WRONG_RESULTS:
        return True
    rules = run.check_rules()
    if rules and cause_of(error) == "lab" and not any(isinstance(e, Sent) and e.server >= 0 for e in events):
        return True  # the servers of a protocol with rules call each other unasked, and none has even tried
    return bool(rules and rules.failing)
