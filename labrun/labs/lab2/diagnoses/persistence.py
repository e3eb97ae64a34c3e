"""Diagnoses about state that was lost in a crash (parts 2C and 2D)."""

from __future__ import annotations

import re
from collections.abc import Iterator

from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.common import GUESS, where
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch.source.lines import describe

MAX_START_TIME = 0.02  # s from a save to the return of Start, or to the first request of an election
END_OF_DATA = ("labgob: no more data", "EOFError: Ran out of input", "Expecting value: line 1 column 1 (char 0)")
"""Parts of the errors that labgob, pickle and json raise for empty data."""


def decoded_empty_state(trial: TrialIndex) -> Iterator[str]:
    """A decoder found no data before any server had saved or sent anything."""
    error = trial.evidence.error
    if error is None or trial.calls or any(known.saves for known in trial.servers.values()):
        return
    if any(text in error.text for text in END_OF_DATA):
        yield (
            f"{error.line or 'the solution'} decodes saved data at the first start of a server, when the saved state "
            "and the snapshot are empty: decode them only if they are not empty"
        )


def decoded_none(trial: TrialIndex) -> Iterator[str]:
    """labgob found None where the solution had asked for another type."""
    error = trial.evidence.error
    found = re.search(r"labgob: cannot decode (.+?): Expected .*, got `null` - at `\$`$", error.text) if error else None
    if error and found:
        yield (
            f"the value that {error.line or 'the solution'} decodes was saved as None: write `Decode({found[1]} | "
            "None)`"
        )


def nothing_saved(trial: TrialIndex) -> Iterator[str]:
    """A server was restarted, and no server has ever saved anything, though one has asked for votes."""
    never = bool(trial.elections) and not any(known.saves for known in trial.servers.values())
    for server, known in sorted(trial.servers.items()):
        if never and len(known.starts) > 1:
            yield (
                f"server {server} was restarted at {known.starts[1]:.3f} s, and no server has ever saved anything"
                f"{pointers.see(pointers.saves(trial))}"
            )


def forgot_in_a_crash(trial: TrialIndex) -> Iterator[str]:
    """After a restart, a server was in a lower term, or asked for votes without an entry that it had applied."""
    for server, known in sorted(trial.servers.items()):
        for incarnation, start in enumerate(known.starts[1:], 2):
            lost = _lost_term(trial, server, incarnation, start) or _lost_entry(trial, server, incarnation)
            if lost:
                yield _describe(trial, server, start, *lost)


def _describe(trial: TrialIndex, server: int, start: float, before: str, after: str) -> str:
    saves = [saved.time for saved in trial.servers[server].saves if saved.time < start]
    said = f"server {server} {before} before it was restarted at {start:.3f} s, and {after} afterwards"
    if not saves:
        return f"{said}; it had saved nothing"
    lines = trial.source.reads("ReadRaftState")
    if not lines:
        return (
            f"{said}; no line reads the saved state: call ReadRaftState of the persister that "
            f"Make{where(trial.source.head('Make'))} receives"
        )
    said += f"; it had saved before, last at {max(saves):.3f} s"
    if reason := pointers.never_called(trial, lines):
        return f"{said}: Make does not reach {lines[0]}, which reads the saved state, because {reason}"
    if function := _last_change(trial, server, max(saves), start):
        return f"{said}{GUESS}: does it save after every change, also in {function}?"
    return (
        f"{said}{GUESS}: does it save after every change, and does Make reach {lines[0]}, which reads the saved state?"
    )


def _last_change(trial: TrialIndex, server: int, saved: float, until: float) -> str:
    """The function that has changed the server's state after its last save, or "". Both times are in seconds."""
    if any(took.server == server and saved + MAX_START_TIME < took.time < until for took in trial.accepted):
        return f"Start{where(trial.source.head('Start'))}"
    for call, began in trial.received("append"):
        if began.server == server and call.entries and call.reply.success and saved < began.time < until:
            earlier = (c for c, b in trial.received("append") if b.server == server and b.time <= saved)
            if not any(c.last >= call.last for c in earlier):
                return trial.handler("append")
    elections = (requests[0].sent for (candidate, _, _), requests in trial.elections.items() if candidate == server)
    has_stood = any(saved + MAX_START_TIME < sent.time < until for sent in elections)
    return describe([pointers.election(trial)]) if has_stood else ""


def _lost_term(trial: TrialIndex, server: int, incarnation: int, start: float) -> tuple[str, str] | None:
    terms = trial.terms[server]
    crashes = trial.servers[server].crashes  # an instance that was not killed goes on, and cannot save any more
    before = max((term for time, term, i in terms if i < incarnation and time < crashes.get(i, start)), default=0)
    after = next((term for _, term, i in terms if i == incarnation), before)
    return (f"was in term {before}", f"in term {after}") if after < before else None


def _lost_entry(trial: TrialIndex, server: int, incarnation: int) -> tuple[str, str] | None:
    """Describe what the server had applied, and its request for votes."""
    first = next(trial.calls_of("vote"), None)
    known = trial.servers[server]
    if first is None or first.args.lastlogindex != 0 or known.applied_snapshots:
        return None  # LastLogIndex has another meaning, or a snapshot may have replaced the log
    before = ((index, time) for i, applied in known.applied.items() if i < incarnation for time, index in applied)
    last, since = max(before, default=(0, 0.0))
    requests = (c for c in trial.calls_of("vote") if (c.sent.server, c.sent.incarnation) == (server, incarnation))
    call = next(requests, None)
    end = call.args.lastlogindex if call else None
    if call is None or end is None or end >= last:
        return None
    received = (c for c, b in trial.received("append") if c.sent.to == server and since < b.time < call.sent.time)
    if any(c.entries and (c.previous or 0) < last for c in received):
        return None  # a leader has replaced that entry, or earlier ones
    return f"had applied index {last}", f"asked for votes with LastLogIndex {end}"
