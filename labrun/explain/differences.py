"""Tell whether a rerun has repeated a run, and if not, where the two went apart."""

import itertools
import re
from collections.abc import Iterator

from labrun.record import cause_of, message_of
from labrun.run.trial_result import TrialResult
from labwatch.journal import Printed, as_json
from labwatch.wording import one_line, shown

MAX_EVENT, MAX_SENTENCE = 110, 500  # characters


def ending_of(result: TrialResult) -> str:
    """Describe how a run ended. Equal runs have equal descriptions, without the addresses of objects."""
    figures = f", after {result.trial.figures}" if result.trial else ""
    if result.error is None:
        return f"a pass{figures}"
    message = re.sub(r"0x[0-9a-f]+|\b[0-9a-f]{5,}\b", "...", message_of(result.error))
    return f"{cause_of(result.error)}: {message}{figures}"


def first_difference(result: TrialResult, again: TrialResult) -> str:
    """Return a sentence about two runs with different endings. It names the first event that only one of them has."""
    has_journals = all(each.journal is not None and not each.journal.dropped for each in (result, again))
    events = _journal_of if has_journals else _steps_of
    pairs = itertools.zip_longest(events(result), events(again), fillvalue="nothing more")
    endings = ending_of(result), ending_of(again)
    return describe_difference(*next((pair for pair in pairs if pair[0] != pair[1]), endings))


def describe_difference(first: str, second: str) -> str:
    first, second = _from_difference(first, second), _from_difference(second, first)
    return shown(
        f"a rerun with the same seed went differently. First difference: this run had `{first}`, the rerun `{second}`. "
        "Does your code depend on a file, on id(), or on a library's clock? --sim-check compares each step",
        MAX_SENTENCE,
    )


def _from_difference(event: str, other: str) -> str:
    """Shorten the text of an event, but keep its beginning and the part in which it differs from another."""
    same = next((n for n, (a, b) in enumerate(zip(event, other, strict=False)) if a != b), 0)
    half = MAX_EVENT // 2
    if same > MAX_EVENT - 20:
        event = f"{event[:half]}...{event[same - 20 :]}"
    return one_line(event, MAX_EVENT)


def _journal_of(result: TrialResult) -> Iterator[str]:
    """Prints do not count, because a debugger prints, too."""
    assert result.journal is not None
    for event in result.journal.events:
        if type(event) is not Printed:
            fields = as_json(event)
            del fields["n"]
            time, kind = fields.pop("t"), fields.pop("kind")
            yield " ".join([f"{time:.6f} s {kind}", *(f"{name}={value}" for name, value in fields.items())])


def _steps_of(result: TrialResult) -> Iterator[str]:
    """The test's own log, which a run without a journal has, too."""
    lines = result.trial.events if result.trial else ()
    return (" ".join(line.split()) for line in lines if line.kind != "thread")
