"""Diagnoses of Python pitfalls: patterns (labwatch.source.code_patterns) that had an effect in the trial."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from labrpc.harness.wording import named_servers as named
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses.common import ELECTION_TIMEOUT
from labrun.labs.lab2.diagnoses.leaders import intervals
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labrun.labs.lab2.model.message_fields import kind_of
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch.source import code_patterns

MIN_LONG_WAIT = 5.0  # s


def lost_reply(trial: TrialIndex) -> Iterator[str]:
    """All replies of a method arrived empty, and its handler returns its reply or assigns a new one."""
    for kind, name in HANDLERS.items():
        calls = (call for call in trial.calls.values() if kind_of(call.sent.request.method) == kind)  # PreVotes, too
        replies = [call.reply.sent for call in calls if call.delivered]
        if not replies or any(replies) or not trial.has_field(f"{kind} reply", "term"):
            continue
        for line, action in code_patterns.lost_replies(trial.source, name):
            yield (
                f"{name} {action} at {line}, which the caller never sees, and its {len(replies)} replies arrived "
                "empty: set the fields of the reply that the handler receives"
            )


def untyped_field(trial: TrialIndex) -> Iterator[str]:
    """A dataclass has an assignment without annotation, and an object was given that attribute, or not constructed."""
    for line, cls, name, default in code_patterns.untyped_fields(trial.source):
        undeclared = any((c.cls, c.field) == (cls, name) for c in trial.evidence.complaints)
        if undeclared or any(f"{cls}() " in e or f"{cls}.__init__() " in e for e in trial.errors):
            yield (
                f"{cls}.{name} has no type at {line}, so it is no field of the dataclass and is not sent: write "
                f"`{name}: {type(default).__name__} = {default!r}`"
            )


def decoded_dicts(trial: TrialIndex) -> Iterator[str]:
    """The solution decoded a bare `list` and then used its elements as objects."""
    if any("'dict' object has no attribute" in error for error in trial.errors):
        entries = (fields.entry for fields in trial.classes.values())
        entry = next((fields.name for fields in entries if fields and fields.defaults), "LogEntry")
        for line in code_patterns.bare_decodes(trial.source):
            yield f"Decode(list) at {line} returns a list of dicts: write `Decode(list[{entry}])`"


def late_binding(trial: TrialIndex) -> Iterator[str]:
    """A server sent the same request to one peer several times and never to others, from a function in a loop."""
    bindings = list(code_patterns.late_bindings(trial.source))
    if not bindings:
        return
    rounds: dict[tuple[str, int, int, int | None], list[RaftCall]] = {}
    for call in trial.calls.values():
        rounds.setdefault((call.kind, call.sent.server, call.sent.incarnation, call.term), []).append(call)
    for (kind, server, *_), calls in rounds.items():
        burst = [call for call in calls if call.sent.time < calls[0].sent.time + 0.02]
        (to, _), times = Counter((call.sent.to, call.sent.request.args) for call in burst).most_common(1)[0]
        missing = set(range(trial.n)) - {server} - {call.sent.to for call in calls}
        if kind in HANDLERS and times > 1 and missing:
            line, variable = bindings[0]
            yield (
                f"at {at(burst[0].sent)} server {server} sent {times} of {len(burst)} {HANDLERS[kind]} requests to "
                f"server {to} and none to {named(missing)}: the function at {line} reads "
                f"`{variable}` when it runs, after the loop has changed it; pass it as an argument"
            )


def milliseconds_for_seconds(trial: TrialIndex) -> Iterator[str]:
    """No server asked for votes, or no leader sent regular heartbeats, and a wait in the source takes many seconds."""
    if trial.end < ELECTION_TIMEOUT or not _was_too_slow(trial):
        return
    for line, seconds in code_patterns.long_waits(trial.source, MIN_LONG_WAIT):
        yield (
            f"{line} waits for {seconds:g} s, longer than the lab allows for an election: Python counts "
            "seconds, not milliseconds"
        )


def _was_too_slow(trial: TrialIndex) -> bool:
    if not any(trial.calls_of("vote")):
        return not trial.has_other_methods
    first_led = min((time for time, _ in trial.leaders().values()), default=trial.end)
    return first_led + ELECTION_TIMEOUT < trial.end and not any(intervals(trial.heartbeats()))


def called_target(trial: TrialIndex) -> Iterator[str]:
    """A function made a Call with a lock held, because the solution called it instead of passing it to a thread."""
    call = trial.evidence.call
    for line, function in code_patterns.called_targets(trial.source) if call else ():
        if call and call.line.function.rpartition(".")[2] == function:
            yield (
                f"the thread at {line} does not run {function}: `target={function}(...)` calls it at once, with "
                f"{' and '.join(call.held)} held. Write `target={function}, args=(...)`"
            )


def unreleased_lock(trial: TrialIndex) -> Iterator[str]:
    """From some time on the handlers of a server did not return, and a function returns without releasing a lock."""
    received = trial.received(*HANDLERS, "other")
    stuck = [(call, began) for call, began in received if not call.handled and trial.end - began.time > 1.0]
    for lock, acquired, left in code_patterns.unreleased_locks(trial.source) if stuck else ():
        first, began = stuck[0]
        yield (
            f"{left.function} returns at {left} without releasing {lock}, which it acquired at {acquired}; from "
            f"{at(began)} on, handlers of server {first.sent.to} did not return"
        )
