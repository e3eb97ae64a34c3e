"""The functions of a Raft in which a mistake may be, for the `places` of findings (labrun.labs.lab2.places)."""

from __future__ import annotations

from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.history import HANDLERS
from labrun.labs.lab2.variables import Name
from labwatch.findings.finding import Finding
from labwatch.source.lines import Line, describe


def leader_setters(trial: TrialIndex, *variables: Name) -> list[Line]:
    """The functions with which a leader assigns some of the paper's variables, as far as this trial needs them."""
    left_out = {trial.method(kind) for kind in HANDLERS}
    if not any(trial.calls_of("install")):
        left_out |= {trial.places.enclosed(line).function for line in trial.call_sites("install")}
    return [line for variable in variables for line in trial.places.setters(variable, left_out)]


def committing(trial: TrialIndex) -> list[Line]:
    """The functions with which a leader begins to count replicas, counts them, and commits."""
    return [*trial.places.initialisers("next"), *leader_setters(trial, "match", "commit")]


def election(trial: TrialIndex) -> Line | None:
    """A line in the function that begins an election: it increments the term, or else it creates the requests."""
    first = next(trial.calls_of("vote"), None)
    return trial.places.incrementer("term") or (
        trial.places.builder(first.sent.request.args_type.__name__) if first else None
    )


def term_adopters(trial: TrialIndex) -> list[Line]:
    """The functions that assign currentTerm, without RPC handlers and the function that begins an election."""
    left_out = {*map(trial.method, HANDLERS), *(line.function for line in [election(trial)] if line)}
    return [line for line in trial.places.setters("term") if line.function not in left_out]


def saves(trial: TrialIndex) -> list[Line]:
    """The functions that pass data to the persister, or that have the usual names for this."""
    methods = "Save", "SaveRaftState", "SaveStateAndSnapshot"
    lines = [line for method in methods for line in trial.places.readers(method)]
    return [*lines, *(head for _, head in trial.source.functions("persist", "save"))]


def after_call(trial: TrialIndex, kind: str) -> list[Line]:
    """The functions that handle the reply of an RPC."""
    line = trial.call_site(kind)
    return [line, *trial.places.reply_readers(line)] if line else []


def puts(trial: TrialIndex) -> list[Line]:
    """The lines of the Raft that put messages on applyCh."""
    channels = {line[:2] for line in trial.source.reads("applyCh")}
    return [line for line in trial.places.readers("put") if line[:2] in channels]


def way_to_call(trial: TrialIndex, kind: str) -> list[Line]:
    """The Call of an RPC, and the functions that lead there."""
    line = trial.call_site(kind)
    return [line, *reversed(trial.places.way_to(line)[:-1])] if line else []


def unsent(trial: TrialIndex, kind: str, observation: str) -> Finding:
    """Complete the observation that no server has sent an RPC with the line that should send it."""
    lines = trial.call_sites(kind)
    if not lines:
        return Finding(observation, "which line makes that Call, and is it reached?")
    if reason := never_runs(trial, lines):
        return Finding(f"{observation}: the Call at {lines[0]} is not reached, because {reason}")
    question = f"is the Call at {lines[0]} reached?{hidden_errors(trial)}"
    return Finding(observation, question, places=way_to_call(trial, kind)[1:])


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
    """A further question for users of a thread pool."""
    return " Does the pool hide an exception, until result() is called?" if trial.source.reads("submit") else ""
