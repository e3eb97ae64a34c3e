"""Diagnoses about the heartbeats of leaders."""

from __future__ import annotations

import itertools
import statistics
from collections.abc import Iterable, Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.diagnoses.common import REACTION_TIME, by_link, unsent
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch.findings.finding import SYMPTOM, TIMING, Finding, detects


@detects("no heartbeats", SYMPTOM)
def no_heartbeats(trial: TrialIndex) -> Iterator[Finding]:
    """A server said for long that it leads a term, and sent no AppendEntries in it."""
    if trial.has_other_methods or not trial.has_field("append", "term"):
        return
    sent = {(c.sent.server, c.term) for kind in ("append", "install") for c in trial.calls_of(kind)}
    for server, known in trial.servers.items():
        led: dict[int | None, float] = {}
        for state in known.states:
            term, time = state.term, state.time
            if state.leads and (server, term) not in sent and time > led.setdefault(term, time) + REACTION_TIME:
                said = f"server {server} said from {led[term]:.3f} s to {time:.3f} s that it leads term {term}"
                yield unsent(trial, "append", f"{said}, and sent no AppendEntries in that term")


@detects("rare heartbeats", TIMING)
def rare_heartbeats(trial: TrialIndex) -> Iterator[Finding]:
    """A leader sent a follower AppendEntries at long intervals, while both were connected."""
    for calls, interval in intervals(trial.calls_of("append")):
        first = calls[0]
        since, until = first.sent.time, calls[-1].sent.time
        connected = all(trial.servers[s].was_connected(since, until) for s in (first.sent.server, first.sent.to))
        if interval > 0.4 and connected:
            yield Finding(
                f"server {first.sent.server}, leader of term {first.term}, sent server {first.sent.to} AppendEntries "
                f"only every {interval:.2f} s, from {since:.3f} s on: election timeouts must be several times longer "
                "than that, and the lab expects a new leader within 5 s"
            )


def intervals(calls: Iterable[RaftCall]) -> Iterator[tuple[list[RaftCall], float]]:
    """The Calls of each leader to each follower in one term, and the median time between them (s)."""
    for of in by_link(calls):
        if len(of) > 3:
            yield of, statistics.median(b.sent.time - a.sent.time for a, b in itertools.pairwise(of))


@detects("heartbeats to itself", SYMPTOM)
def heartbeats_to_itself(trial: TrialIndex) -> Iterator[Finding]:
    """A leader called its own AppendEntries, and then said in the same term that it does not lead."""
    for call in trial.calls_of("append"):
        server = call.sent.server
        if call.sent.to == server and call.began:
            later = trial.servers[server].state_after(call.began.time, call.sent.incarnation)
            if later and later.term == call.term and not later.leads:
                yield Finding(
                    f"server {server} sent AppendEntries of term {call.term} to itself, at {time_of(call.sent)}, and "
                    f"said at {time_of(later)} that it does not lead that term",
                    places=[trial.places.call_site("append")],
                )
