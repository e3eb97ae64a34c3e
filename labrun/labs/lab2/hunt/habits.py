"""A solution's habits: its heartbeats, its election timeouts, and the names in its messages.

A hunt measures them in one scenario, the probe. Its pauses then scale with the solution's timers, and it holds messages
by the solution's own names.
"""

from __future__ import annotations

import itertools
import statistics
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from labrun.hunt.steps import EVERY_ROLE, FOLLOWER, LEADER, Scenario, Step, all_but
from labrun.labs.lab2.model.message_fields import Recognised, Vocabulary, kind_of
from labrun.labs.lab2.model.recognition import recognise
from labwatch import journal as j

PROBE_SERVERS = 7  # each follower shows two election timeouts
MIN_BEAT, MAX_BEAT = 0.02, 0.5  # s
MIN_TIMEOUT, MAX_TIMEOUT = 0.2, 5.0  # s


@dataclass(frozen=True)
class Habits:
    """The defaults are the reference Raft's values. They apply where the probe has shown nothing."""

    beat: float = 0.12  # s between two heartbeats to a follower
    timeout: float = 0.8  # s, the longest election timeout
    methods: Mapping[str, Sequence[str]] = field(default_factory=dict)  # by kind of request: the solution's names
    recognised: Mapping[str, Recognised] = field(default_factory=dict)  # by method: what its names do not tell
    unchecked: Sequence[str] = ()  # the rules that did not apply to the probe, with the reasons

    @property
    def summary(self) -> str:
        return (
            f"pauses scaled to heartbeats every {1000 * self.beat:.0f} ms "
            f"and election timeouts of up to about {self.timeout:.1f} s"
        )

    def pause_of(self, step: Step) -> int:
        """Return the pause after a step, in ms."""
        return step.pause + round(1000 * (step.beats * self.beat + step.timeouts * self.timeout))

    def names_of(self, method: str) -> Sequence[str]:
        """Return the solution's names for a method of the paper. An empty name means all methods."""
        return self.methods.get(kind_of(method), [method]) if method else [""]


SLOWEST = Habits(beat=0.25, timeout=MAX_TIMEOUT / 2)
"""The habits with which the probe runs, so that its waits are long enough for any solution."""


WITH_A_COMMAND = (Step("burst"), Step("await_applied", roles=LEADER))
WITH_A_SNAPSHOT = (
    *(Step("crash", roles=FOLLOWER), Step("fill", at=9), Step("await_applied", roles=LEADER, beats=1)),
    *(Step("restart", roles=FOLLOWER), Step("await_applied", roles=FOLLOWER)),
)


def probe_for(part: str, requests: Sequence[Step]) -> Scenario:
    """Return a scenario in which the solution sends the part's `requests`, and each follower times out."""
    steps = [Step("await_leader"), Step("cast"), Step("look"), *requests]
    steps += [Step("wait", beats=6), Step("hold_requests", roles=EVERY_ROLE, receivers=EVERY_ROLE)]
    steps += [*[Step("await_timeout", roles=all_but(LEADER))] * 2, Step("stop_holding"), Step("lose")]
    return Scenario(part, PROBE_SERVERS, tuple(steps))


def measure(events: Sequence[j.Event]) -> Habits:
    """Return the habits that the events of a probe show."""
    vocabulary = Vocabulary(recognise(events))
    methods: dict[str, list[str]] = defaultdict(list)
    for e in events:
        if type(e) is j.Sent:
            names, name = methods[vocabulary.method_of(e.request).likely_kind], e.method_name
            if name not in names and name.isidentifier():
                names.append(name)
    habits = Habits(methods=dict(methods), recognised=vocabulary.recognised)
    held = next((i for i, e in enumerate(events) if type(e) is j.Noted and e.text.startswith("hold ")), None)
    if held is None:
        return habits
    if gaps := _gaps_between_heartbeats(events[:held]):
        habits = replace(habits, beat=_clamp(statistics.median(gaps), MIN_BEAT, MAX_BEAT))
    if timeouts := _timeouts(events, held):
        # The longest of n uniform values is expected one gap below the end of their range.
        longest = max(timeouts) + (max(timeouts) - min(timeouts)) / max(1, len(timeouts) - 1)
        habits = replace(habits, timeout=_clamp(longest, MIN_TIMEOUT, MAX_TIMEOUT))
    return habits


def _gaps_between_heartbeats(events: Sequence[j.Event]) -> list[float]:
    """Return the seconds between the requests that each server has received during the last second."""
    times: dict[int, list[float]] = defaultdict(list)
    for e in events:
        if type(e) is j.Began and e.time > events[-1].time - 1:
            times[e.server].append(e.time)
    gaps = (b - a for of_server in times.values() for a, b in itertools.pairwise(of_server))
    return [gap for gap in gaps if gap > MIN_BEAT / 2]


def _timeouts(events: Sequence[j.Event], held: int) -> list[float]:
    """Return the seconds that followers waited before their requests. No message arrives after the event `held`."""
    last = {e.server: e for e in events[:held] if type(e) is j.Began or type(e) is j.Sent}
    since = {server: e.time for server, e in last.items() if type(e) is j.Began}
    timeouts = []
    for e in events[held:]:
        if type(e) is j.Noted and e.text.startswith("lose "):
            break
        if type(e) is j.Sent and e.server in since:
            timeouts.append(e.time - since[e.server])
            since[e.server] = e.time
    return [seconds for seconds in timeouts if seconds > MIN_TIMEOUT / 2]  # not between the requests of one election


def _clamp(seconds: float, least: float, most: float) -> float:
    return round(max(least, min(most, seconds)), 2)
