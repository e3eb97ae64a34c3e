"""Limits and phrases that several diagnoses share."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.detectors.premises import has_pool
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.handlers import accepting_lines
from labwatch.source import Line

ELECTION_TIMEOUT = 1.5  # s without a leader after which every Raft that passes the lab has started an election
MAX_START_TIME = 0.02  # s from a change or a save to the return of Start, or to the first request of an election


def answered_at(call: RaftCall) -> float:
    """The time (s) when the reply arrived, or when the request was sent if no reply arrived."""
    return call.delivered.time if call.delivered else call.sent.time


def by_link(calls: Iterable[RaftCall]) -> list[list[RaftCall]]:
    """Group Calls by sender, term and receiver."""
    found: dict[tuple[int, int | None, int], list[RaftCall]] = defaultdict(list)
    for call in calls:
        found[call.sent.server, call.term, call.sent.to].append(call)
    return list(found.values())


def unsent(trial: RaftModel, kind: str, observation: str, facts: Sequence[Fact]) -> Finding:
    """Complete the observation that no server has sent an RPC with the line that should send it."""
    lines = trial.places.call_sites(kind)
    if not lines:
        return Finding(observation, "which line makes that Call, and is it reached?", facts=facts)
    if reason := trial.places.why_uncalled(lines):
        return Finding(
            f"{observation}: the Call at {lines[0]} is not reached, because {reason}", lines=[lines[0], *reason.lines]
        )
    way = trial.places.way_to_call(kind)
    finding = Finding(observation, f"is the Call at {lines[0]} reached?", places=way[1:], facts=facts, lines=lines[:1])
    return with_hidden_errors(finding, trial)


def never_accepting(trial: RaftModel, refused: RaftCall) -> list[Line]:
    """Return a line that would accept a request, if a recording shows that no such line has ever run."""
    lines = accepting_lines(trial.state, refused) if trial.state else []
    return [] if any(map(trial.source.has_run, lines)) else lines[-1:]


def with_hidden_errors(finding: Finding, trial: RaftModel) -> Finding:
    """Extend a finding's question for users of a thread pool."""
    if not has_pool(trial):
        return finding
    question = f"{finding.question.removesuffix('?')}, or does the pool hide an exception until result() is called?"
    return replace(finding, question=question)


def where(line: object) -> str:
    """A line of the solution in parentheses, to append to a name; "" if the line is unknown."""
    return f" ({line})" if line else ""


def are_equal(one: object, other: object) -> bool:
    """Whether two commands are equal as far as the journal knows; it does not keep mutable ones."""
    return type(one) is type(other) and (type(one) is j.Unread or one == other)
