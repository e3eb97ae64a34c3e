"""Phrases that point to the functions of a solution in which a mistake may be (labrun.labs.lab2.places).

If a place is not found, its part of the phrase is left out.
"""

from __future__ import annotations

from collections.abc import Iterable

from labrun.labs.lab2.diagnoses.common import GUESS
from labrun.labs.lab2.model.history import HANDLERS
from labrun.labs.lab2.model.trial_index import TrialIndex
from labrun.labs.lab2.variables import Name
from labwatch.source.lines import Line, describe, distinct

MAX_FUNCTIONS = 4  # more of them would point nowhere


def leader_setters(trial: TrialIndex, *variables: Name) -> list[Line]:
    """The functions with which a leader assigns some of the paper's variables, as far as this trial needs them."""
    left_out = set(HANDLERS.values())
    if not any(trial.calls_of("install")):
        left_out |= {trial.places.enclosed(line).function for line in trial.source.calls("InstallSnapshot")}
    return [line for variable in variables for line in trial.places.setters(variable, left_out)]


def committing(trial: TrialIndex) -> list[Line]:
    """The functions with which a leader begins to count replicas, counts them, and commits."""
    return [*trial.places.initialisers("next"), *leader_setters(trial, "match", "commit")]


def see(lines: Iterable[Line | None], words: str = "; see") -> str:
    """Continue a sentence with some words and the functions of these lines."""
    known = distinct(lines)
    return f"{GUESS}{words} {describe(known)}" if 0 < len(known) <= MAX_FUNCTIONS else ""


def election(trial: TrialIndex) -> Line | None:
    """A line in the function that begins an election: it increments the term, or else it creates the requests."""
    first = next(trial.calls_of("vote"), None)
    return trial.places.incrementer("term") or (
        trial.places.builder(first.sent.request.args_type.__name__) if first else None
    )


def election_timer(trial: TrialIndex) -> str:
    """The loop that decides to begin an election, or else "the thread that starts elections"."""
    line = election(trial)
    loops = filter(trial.places.has_loop, [line, *trial.places.uses(line)] if line else [])
    return describe([next(loops, None)]) or "the thread that starts elections"


def term_adopters(trial: TrialIndex) -> list[Line]:
    """The functions that assign currentTerm, without RPC handlers and the function that begins an election."""
    left_out = {*HANDLERS.values(), *(line.function for line in [election(trial)] if line)}
    return [line for line in trial.places.setters("term") if line.function not in left_out]


def saves(trial: TrialIndex) -> list[Line]:
    """The functions that pass data to the persister, or that have the usual names for this."""
    methods = "Save", "SaveRaftState", "SaveStateAndSnapshot"
    lines = [line for method in methods for line in trial.places.readers(method)]
    return [*lines, *(head for _, head in trial.source.functions("persist", "save"))]


def after_call(trial: TrialIndex, kind: str, *more: Line) -> str:
    """The code that handles the reply of an RPC, and the functions of `more`."""
    readers = [reader for line in trial.places.calls(HANDLERS[kind])[:1] for reader in trial.places.reply_readers(line)]
    return f"what follows {trial.call_site(kind)}{see([*readers, *more], ', in') or see(more, ', in')}"


def puts(trial: TrialIndex) -> list[Line]:
    """The lines of the Raft that put messages on applyCh."""
    channels = {line[:2] for line in trial.source.reads("applyCh")}
    return [line for line in trial.places.readers("put") if line[:2] in channels]


def way_to_call(trial: TrialIndex, kind: str) -> str:
    """The Call of an RPC with its line, and the functions that lead there."""
    lines = trial.places.calls(HANDLERS[kind])
    way = trial.places.way_to(lines[0])[:-1] if lines else []
    return trial.call_site(kind) + see(way, ", and the way there through")


def unsent(trial: TrialIndex, method: str, first: str = "") -> str:
    """Name the line that should send an RPC, to end a sentence which says that no server sent it.

    `first` is a question to ask before.
    """
    lines = trial.places.calls(method)
    if not lines:
        return f'; no line has "Raft.{method}"'
    if reason := never_runs(trial, lines):
        return f": the Call at {lines[0]} is not reached, because {reason}"
    way = trial.places.way_to(lines[0])[:-1]
    return (
        f"{GUESS}: {first}is the Call at {lines[0]} reached?{hidden_errors(trial)}"
        f"{see(way, ' The way there is through')}"
    )


def never_runs(trial: TrialIndex, lines: list[Line]) -> str:
    """A reason in the source why no thread gets to these lines, or ""."""
    threads = [trial.places.unstarted_before(line) for line in lines]
    unstarted = f"no line starts the Thread that {describe(threads[:1])} creates" if all(threads) else ""
    return never_called(trial, lines) or unstarted


def never_called(trial: TrialIndex, lines: list[Line]) -> str:
    """The same, if the reason is an unused function."""
    unused = [trial.places.unused_before(line) for line in lines]
    return f"no line calls or starts {describe(unused)}" if all(unused) else ""


def hidden_errors(trial: TrialIndex) -> str:
    """Remind users of a thread pool that it hides exceptions."""
    return " (A pool keeps exceptions until result() is called.)" if trial.source.reads("submit") else ""
