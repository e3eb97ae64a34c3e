"""Limits and phrases that several diagnoses share."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

from labrun.labs.lab2.model.cluster import RaftCall

REACTION_TIME = 0.3  # s that a server may need to act on a message
ELECTION_TIMEOUT = 1.5  # s without a leader after which every Raft that passes the lab has started an election
MANY_REFUSALS = 10  # consecutive refusals that are too many for a coincidence

GUESS = "\0"
"""Marks the place in a message from which on it only guesses, with a question or a list of functions to look at."""

Index = TypeVar("Index")


def first_message(diagnoses: Iterable[Callable[[Index], Iterator[str]]], index: Index) -> list[str]:
    """The first message of these diagnoses, or an empty list."""
    return list(itertools.islice((message for diagnose in diagnoses for message in diagnose(index)), 1))


def finish(message: str, *, with_guess: bool) -> str:
    """Return a message without its marks, and without `with_guess` only its observation."""
    return message.replace(GUESS, "") if with_guess else message.partition(GUESS)[0]


def answered_at(call: RaftCall) -> float:
    """The time (s) when the reply arrived, or when the request was sent if no reply arrived."""
    return call.delivered.time if call.delivered else call.sent.time


def by_link(calls: Iterable[RaftCall]) -> list[list[RaftCall]]:
    """Group Calls by sender, term and receiver."""
    found: dict[tuple[int, int | None, int], list[RaftCall]] = defaultdict(list)
    for call in calls:
        found[call.sent.server, call.term, call.sent.to].append(call)
    return list(found.values())


def where(line: object) -> str:
    """A line of the solution in parentheses, to append to a name; "" if the line is unknown."""
    return f" ({line})" if line else ""
