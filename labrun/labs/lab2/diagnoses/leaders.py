"""Diagnoses about leaders: their heartbeats, and whether they and their followers respect newer terms."""

from __future__ import annotations

import bisect
import itertools
import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator

from labrpc.harness.wording import time_of
from labrun.labs.lab2.diagnoses.common import REACTION_TIME, by_link, unsent
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labwatch import journal as j
from labwatch.findings.finding import SYMPTOM, TIMING, WRONG_STEP, Finding, detects
from labwatch.source import Line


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


@detects("ignores a newer term", SYMPTOM)
def newer_term_ignored(trial: TrialIndex) -> Iterator[Finding]:
    """A server received a newer term in a request or reply, and later said that its term is older."""
    for call in trial.calls.values():
        if call.kind not in HANDLERS or call.args.term is None or not call.began or not call.delivered:
            continue
        in_reply = call.reply_term > call.term
        if call.kind == "vote" and not (in_reply or call.yes):
            continue  # a server that hears from a leader may ignore candidates (section 6)
        term, patience = (call.reply_term, 1.0) if in_reply else (call.term, REACTION_TIME)
        receiver: j.OfServer = call.delivered if in_reply else call.began
        later = trial.servers[receiver.server].state_after(call.delivered.time + patience, receiver.incarnation)
        if later and (later.term or 0) < term:
            message = "a reply" if in_reply else call.sent.request.method
            yield Finding(
                f"server {receiver.server} received {message} with term {term} at {time_of(receiver)}, and said at "
                f"{time_of(later)} that its term is {later.term}",
                f"does it adopt the newer term of every {'reply' if in_reply else 'request'}?",
                places=_adopters(trial, call, in_reply=in_reply),
            )


def _adopters(trial: TrialIndex, call: RaftCall, *, in_reply: bool) -> list[Line | None]:
    """The functions that see the term in a request or in its reply, and those that adopt a term."""
    readers = trial.places.after_call(call.kind) if in_reply else [trial.places.handler(call.kind)]
    return [*readers, *trial.places.term_adopters()]


@detects("leads on in a newer term", WRONG_STEP)
def kept_leading(trial: TrialIndex) -> Iterator[Finding]:
    """A server acted as leader of a term in which it was no candidate, after it had been one in an older term."""
    if trial.has_other_methods:
        return
    for (server, incarnation, term), act in trial.leaders.items():
        candidacies = [t for s, i, t in trial.elections if (s, i) == (server, incarnation) and t <= term]
        if not candidacies or term in candidacies:
            continue
        was = "led" if (server, incarnation, max(candidacies)) in trial.leaders else "was a candidate in"
        for call in trial.calls.values():
            in_reply = call.sent.server == server and call.reply_term == term
            in_request = call.sent.to == server != call.sent.server and call.term == term
            arrival = call.delivered if in_reply else call.began if in_request else None
            if call.kind not in HANDLERS or arrival is None or arrival.number > act.number:
                continue
            yield Finding(
                f"server {server} {was} term {max(candidacies)}, and at {time_of(act)} it acted as leader of term "
                f"{term}, which it had only learned from a {'reply' if in_reply else 'request'} at {time_of(arrival)} "
                "(Figure 2, All Servers, rule 2)",
                "does it become a follower when it adopts a newer term, and check its role before each request?",
                events=[call.began or call.sent, act],
                variables=("role", "term"),
                places=[*_adopters(trial, call, in_reply=in_reply), *trial.places.way_to_call("append")],
            )


@detects("accepts an older term", WRONG_STEP)
def obeyed_older_leader(trial: TrialIndex) -> Iterator[Finding]:
    """A server accepted AppendEntries of a term below one that it had already been in.

    A success with a newer term is a refusal, unless the server saved a state of another size meanwhile.
    """
    rises: dict[tuple[int, int], list[tuple[int, float]]] = defaultdict(list)  # new terms of each server incarnation
    for server in {call.sent.to for call in trial.calls_of("append")}:
        for time, term, incarnation in trial.terms[server]:
            known = rises[server, incarnation]
            if not known or term > known[-1][0]:
                known.append((term, time))
    for call in trial.calls_of("append"):
        if call.began is None or call.args.term is None or not call.reply.success:
            continue
        began, ended = call.began.number, call.handled or 0
        saves = itertools.pairwise(trial.servers[call.sent.to].saves)
        if call.yes or any(began < new.number and new.time <= ended and new.state != old.state for old, new in saves):
            known = rises[call.sent.to, call.began.incarnation]
            newer = bisect.bisect_right(known, call.term, key=lambda rise: rise[0])
            term, time = known[newer] if newer < len(known) else (0, trial.end)
            if time < call.began.time:
                yield Finding(
                    f"server {call.sent.to} accepted AppendEntries of term {call.term} from server {call.sent.server} "
                    f"at {time_of(call.began)}, but was in term {term} at {time:.3f} s",
                    "does AppendEntries refuse older leaders?",
                    events=[call.began],
                    variables=("term", "log"),
                    places=[trial.places.handler("append")],
                )
