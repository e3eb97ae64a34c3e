"""Repeat a finished trial in hidden runs, to get what its explanation needs: a journal, a recording, the needed stalls.

Recording takes time, so a rerun records only the seconds and the pieces of the solution that can explain the failure.
"""

import traceback
from dataclasses import replace
from typing import Any

from labrpc.harness.failures import kind_of
from labrun.explain.differences import ending_of, first_difference
from labrun.record import cause_of, message_of, without_numbers
from labrun.run.evidence import has_facts
from labrun.run.floods import first_flood
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, Window
from labwatch import Journal

__tracebackhide__ = True

MAX_LINES_WITHOUT_STALLS = 5  # that get a hidden run each
SEEDS_WITHOUT_STALLS = 3  # a guess: enough for a slip of the last edit, and a long scenario takes a second
BEFORE_FLOOD = 10.0  # s that are recorded. Few events happen in them, however many the flood has
AFTER_STUCK = 3.0  # s that are recorded after an operation got stuck. Its retries in this time show what it lacks
JOURNAL_TELLS_PIECE = ("wrong result", "served by a minority", "no return", "no progress", "duty")  # kinds of failures
MAX_RECORDED_EVENTS = 200_000  # of the scheduler. Recording and examining their changes takes up to about 15 s


def rerun(result: TrialResult, test: LabTest, *, all_pieces: bool = True) -> TrialResult:
    """Return a trial's result with its journal and its recording, as far as the trial can be repeated.

    Without `all_pieces`, the first of several pieces is recorded only if it may be at fault.
    """
    if not (result.settings.can_record and has_facts(result.error)):
        lacks_journal = result.error is not None and result.journal is None
        return repeat(result, test) if lacks_journal and result.settings.sim else result
    if result.recording is not None:
        return result
    if not all_pieces and _may_omit_base(result):
        above_base = _record_above_base(result, test)
        if above_base.omits_base and not _points_to_base(above_base):
            return try_without_stalls(above_base, test)
    window = _window_that_matters(result, result.trial.stuck_since if result.trial else None)
    return try_without_stalls(repeat(result, test, window=window), test)


def repeat(result: TrialResult, test: LabTest, **changes: Any) -> TrialResult:
    """Repeat a trial with other settings. If it ends in the same way, take its journal and its recording."""
    again = _run_again(result, test, keep_journal=True, **changes)
    if ending_of(result) == ending_of(again):
        seen = replace(result.seen, locked_call=again.seen.locked_call, wake_ups=again.seen.wake_ups)
        # The rules refer to events by their numbers, so they come from the same run as the journal.
        return replace(result, journal=again.journal, rules=again.rules, recording=again.recording, seen=seen)
    return replace(result, difference=first_difference(result, again))


def _run_again(result: TrialResult, test: LabTest, **changes: Any) -> TrialResult:
    return run_trial(replace(result.settings, is_hidden=True, sim_check=False, **changes), test)


def _window_that_matters(result: TrialResult, stuck_since: float | None) -> Window:
    """Return the whole trial, or in a long one the time before its first broken rule, hang or flood, or its end."""
    length, journal = result.length, result.journal
    if length.events <= MAX_RECORDED_EVENTS:
        return Window()
    seconds = length.seconds * MAX_RECORDED_EVENTS / length.events
    if journal is not None and journal.dropped:  # a flood of messages: its beginning says most
        return Window(0.0, min(seconds, journal.events[0].time) or seconds)
    if result.rules and result.rules.broken:
        until = result.rules.broken[0].events[-1].time
        return Window(max(0.0, until - seconds), until)
    has_only_the_end = stuck_since is None and seconds < length.seconds / 4
    if has_only_the_end and journal is not None and (flood := first_flood(journal.events)):
        began, until = flood
        return Window(max(0.0, began - BEFORE_FLOOD), until)
    if stuck_since is None:
        return Window(max(0.0, length.seconds - seconds))
    # The mistake lies before the operation's retries. They get as much time again, because they show what it lacks.
    is_cut = stuck_since + seconds < length.seconds
    return Window(max(0.0, stuck_since - seconds), stuck_since + seconds if is_cut else None)


# --- a service without its Raft ---


def _may_omit_base(result: TrialResult) -> bool:
    """Whether the trial has several pieces, and nothing points to the first one before the trial is examined."""
    solutions, failure, rules = result.settings.solutions, result.error, result.checked_rules
    if failure is None or len(solutions.pieces) == 1 or result.uses_stand_in:
        return False
    has_broken_rule = rules and rules.broken
    is_journal_incomplete = result.journal and result.journal.dropped
    if has_broken_rule or result.seen.busy_loop or is_journal_incomplete:
        return False
    if cause_of(failure) != "died":
        return kind_of(failure) in JOURNAL_TELLS_PIECE
    frames = traceback.walk_tb((failure.__cause__ or failure).__traceback__)
    return not any(frame.f_code.co_filename in solutions.files_of_base for frame, _ in frames)


def _record_above_base(result: TrialResult, test: LabTest) -> TrialResult:
    """Record all pieces except the first one, and end soon after an operation got stuck."""
    stuck_since = result.stuck_since
    window = _window_that_matters(result, stuck_since)._replace(omits_base=True)
    if stuck_since is not None and stuck_since + AFTER_STUCK < (window.until or result.length.seconds):
        window = window._replace(until=stuck_since + AFTER_STUCK)
    recorded = _record_beginning(result, test, window) or repeat(result, test, window=window)
    return replace(recorded, omits_base=recorded.recording is not None)


def _record_beginning(result: TrialResult, test: LabTest, window: Window) -> TrialResult | None:
    """Repeat the trial only up to the end of a window, and put that recording beside the trial's own journal.

    Return None if the recording would not fit this journal, for example because a debugger has printed lines.
    """
    if window.until is None or result.journal is None:
        return None
    again = _run_again(result, test, paper="off", window=window, ends_at=window.until)
    if again.journal is None or _last_event(again.journal, window.until) != _last_event(result.journal, window.until):
        return None
    return replace(result, recording=again.recording, rules=result.checked_rules)


def _last_event(journal: Journal, until: float) -> tuple[int, float] | None:
    """Return the number and the time of a journal's last event up to a time (s)."""
    return next(((event.number, event.time) for event in reversed(journal.events) if event.time <= until), None)


def _points_to_base(result: TrialResult) -> bool:
    """Whether the first of several pieces may be at fault, or another piece has changed its data."""
    if result.recording and result.recording.has_changed_borrowed:
        return True
    if result.journal is None or result.settings.solutions.trusts_base:
        return False
    return result.settings.tools.diagnostics().suspects_base(result.model)


# --- stalls ---


def try_without_stalls(result: TrialResult, test: LabTest) -> TrialResult:
    """Find out whether a failure needs the trial's stalls, and at which lines it does not."""
    if result.error is None or result.stalls is None or not result.has_stalls:
        return result
    message = without_numbers(message_of(result.error))

    def fails_alike(**changes: Any) -> bool:
        error = _run_again(result, test, window=None, **changes).error
        return error is not None and without_numbers(message_of(error)) == message

    seeds = range(result.settings.seed, result.settings.seed + SEEDS_WITHOUT_STALLS)
    if any(fails_alike(seed=seed, ignores_stalls=True) for seed in seeds):
        return replace(result, needs_stalls=False)

    places = sorted(result.stalls.places)
    needless: tuple[str, ...] = ()
    for place in places[:MAX_LINES_WITHOUT_STALLS]:
        if len(needless) + 1 == len(places):
            break  # that run has passed above
        if fails_alike(ignored_stalls=(*needless, place)):
            needless += (place,)
    return replace(result, needs_stalls=True, needless_stalls=needless)
