"""A solution's profile: its heartbeats, its election timeouts, the names in its messages, and the traits of its design.

A hunt measures it in one scenario, the probe. The hunt's pauses then scale with the solution's timers, and it holds
messages by the solution's own names. It leaves out the steps and patterns that need a trait which the solution lacks.
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from labrun.hunt.steps import EVERY_ROLE, FOLLOWER, LEADER, Scenario, Step, all_but
from labrun.labs.lab2.model.learning import vocabulary_of
from labrun.labs.lab2.model.likely import snapshot_field
from labrun.labs.lab2.model.message_fields import Conventions, Recognised, Vocabulary, kind_of
from labwatch import journal as j

PROBE_SERVERS = 7  # each follower shows two election timeouts
MIN_BEAT, MAX_BEAT = 0.02, 0.5  # s
MIN_TIMEOUT, MAX_TIMEOUT = 0.2, 5.0  # s
MAX_PIPELINE_BEATS = 2.5

# The traits:
PIPELINING = "pipelining"  # a leader's heartbeats go on while it waits for a reply
OVERTAKING = "overtaking"  # a leader that gets no reply sends again before its follower's election timeout
LONE_TERMS = "lone terms"  # the term of a server rises even if it hears no other server: it has no PreVote


@dataclass(frozen=True)
class Profile:
    """The defaults are the reference Raft's values. They apply where the probe has shown nothing."""

    beat: float = 0.12  # s between two heartbeats to a follower
    timeout: float = 0.8  # s, the longest election timeout
    methods: Mapping[str, Sequence[str]] = field(default_factory=dict)  # by kind of request: the solution's names
    recognised: Mapping[str, Recognised] = field(default_factory=dict)  # by method: what its names do not tell
    conventions: Conventions = field(default_factory=Conventions)  # such as indices from 0
    unchecked: Sequence[str] = ()  # the rules that did not apply to the probe, with the reasons
    lacks: frozenset[str] = frozenset()  # traits

    @property
    def summary(self) -> str:
        return (
            f"the scenarios are timed for your heartbeats every {1000 * self.beat:.0f} ms "
            f"and election timeouts of up to about {self.timeout:.1f} s"
        )

    def pause_of(self, step: Step) -> int:
        """Return the pause after a step, in ms."""
        return step.pause + round(1000 * (step.beats * self.beat + step.timeouts * self.timeout))

    def length_of(self, step: Step) -> float:
        """Return the seconds for which a step stalls a thread or delays a message at most."""
        return round(step.length * self.timeout, 2)

    def names_of(self, method: str) -> Sequence[str]:
        """Return the solution's names for a method of the paper. An empty name means all methods."""
        return self.methods.get(kind_of(method), [method]) if method else [""]


SLOWEST = Profile(beat=0.25, timeout=MAX_TIMEOUT / 2)
"""The profile with which the probe runs, so that its waits are long enough for any solution."""


WITH_A_COMMAND = (Step("start_commands"), Step("await_applied", roles=LEADER))
WITH_A_SNAPSHOT = (
    Step("crash", roles=FOLLOWER),
    Step("fill", at=9),
    Step("await_applied", roles=LEADER, beats=1),
    Step("restart", roles=FOLLOWER),
    Step("await_applied", roles=FOLLOWER),
)


def probe_for(part: str, requests: Sequence[Step]) -> Scenario:
    """Return a scenario in which the solution sends the part's `requests`, and each follower times out."""
    steps = [Step("await_leader"), Step("assign_roles"), Step("get_state"), *requests]
    steps += [Step("wait", beats=6), Step("hold_requests", roles=EVERY_ROLE, receivers=EVERY_ROLE)]
    steps += [*[Step("await_timeout", roles=all_but(LEADER))] * 2, Step("stop_holding"), Step("lose")]
    return Scenario(part, PROBE_SERVERS, tuple(steps))


def measure(events: Sequence[j.Event]) -> Profile:
    """Return the profile that the events of a probe show."""
    vocabulary = vocabulary_of(events)
    profile = Profile(
        methods=_methods(events, vocabulary), recognised=vocabulary.recognised, conventions=vocabulary.conventions
    )
    held = _first_note(events, "hold ")
    if held == len(events):
        return profile
    before, unheard = events[:held], [e for e in events[held : _first_note(events, "lose ")] if type(e) is j.Sent]
    if gaps := _gaps_between_heartbeats(before):
        profile = replace(profile, beat=_clamp(statistics.median(gaps), MIN_BEAT, MAX_BEAT))
    if timeouts := _timeouts(before, unheard):
        # The longest of n uniform values is expected one gap below the end of their range.
        longest = max(timeouts) + (max(timeouts) - min(timeouts)) / max(1, len(timeouts) - 1)
        lacks = _lacking_traits(unheard, vocabulary, profile.beat, min(timeouts))
        profile = replace(profile, timeout=_clamp(longest, MIN_TIMEOUT, MAX_TIMEOUT), lacks=frozenset(lacks))
    return profile


def _first_note(events: Sequence[j.Event], beginning: str) -> int:
    return next((i for i, e in enumerate(events) if type(e) is j.Noted and e.text.startswith(beginning)), len(events))


def _methods(events: Sequence[j.Event], vocabulary: Vocabulary) -> dict[str, list[str]]:
    """Return the solution's methods by kind. If AppendEntries brings the snapshots, they get conditions."""
    methods: dict[str, list[str]] = defaultdict(list)
    with_snapshot = None
    for e in events:
        if type(e) is j.Sent and e.method_name.isidentifier():
            method = vocabulary.method_of(e.request)
            if e.method_name not in methods[method.likely_kind]:
                methods[method.likely_kind].append(e.method_name)
            with_snapshot = with_snapshot or snapshot_field(method.args.read(e.request.args))
    if with_snapshot and with_snapshot.isidentifier() and "install" not in methods:
        methods["install"] = [f"{name} with {with_snapshot}" for name in methods["append"]]
        methods["append"] = [f"{name} without {with_snapshot}" for name in methods["append"]]
    return dict(methods)


def _lacking_traits(unheard: Sequence[j.Sent], vocabulary: Vocabulary, beat: float, timeout: float) -> Iterator[str]:
    """Judge by the requests that got no reply. `timeout` is the shortest election timeout."""
    of_leader: dict[int, list[float]] = defaultdict(list)  # by receiver: the times
    terms: dict[tuple[int, int], list[int]] = defaultdict(list)  # of the other requests, by sender and receiver
    for e in unheard:
        method = vocabulary.method_of(e.request)
        if method.likely_kind in ("append", "install"):
            of_leader[e.to].append(e.time)
        elif term := method.args.read(e.request.args).term:
            terms[e.server, e.to].append(term)
    gap = min((times[1] - times[0] if times[1:] else math.inf for times in of_leader.values()), default=0)
    if gap > min(timeout, MAX_PIPELINE_BEATS * beat):
        yield PIPELINING
    if gap > timeout:
        yield OVERTAKING
    repeated = [asked for asked in terms.values() if len(asked) > 1]
    if repeated and all(len(set(asked)) == 1 for asked in repeated):
        yield LONE_TERMS


def _gaps_between_heartbeats(events: Sequence[j.Event]) -> list[float]:
    """Return the seconds between the requests that each server has received during the last second."""
    times: dict[int, list[float]] = defaultdict(list)
    for e in events:
        if type(e) is j.Began and e.time > events[-1].time - 1:
            times[e.server].append(e.time)
    gaps = (b - a for of_server in times.values() for a, b in itertools.pairwise(of_server))
    return [gap for gap in gaps if gap > MIN_BEAT / 2]


def _timeouts(before: Sequence[j.Event], unheard: Sequence[j.Sent]) -> list[float]:
    """Return the seconds that followers waited before their requests. No message arrives after the events `before`."""
    last = {e.server: e for e in before if type(e) is j.Began or type(e) is j.Sent}
    since = {server: e.time for server, e in last.items() if type(e) is j.Began}
    timeouts = []
    for e in unheard:
        if e.server in since:
            timeouts.append(e.time - since[e.server])
            since[e.server] = e.time
    return [seconds for seconds in timeouts if seconds > MIN_TIMEOUT / 2]  # not between the requests of one election


def _clamp(seconds: float, least: float, most: float) -> float:
    return round(max(least, min(most, seconds)), 2)
