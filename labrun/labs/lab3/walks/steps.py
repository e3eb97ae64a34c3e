"""Draw the steps of a walk over one group of servers.

Each walk has only a few kinds of faults, so that these meet again and again, and it has a pace of its own. A fault
lasts for a random time. In half of the walks, it also begins at a random time, whatever else happens then.
All shares and lengths are guesses.
"""

from __future__ import annotations

import itertools
import re
import textwrap
from collections.abc import Callable, Iterator, Sequence
from random import Random

from kvraft._harness.scenarios.walk import KEYS
from labrpc.harness.wording import joined
from labrun.hunt.activity import STALL_LENGTHS, Activity
from labrun.hunt.steps import WAIT, Step
from labrun.labs.lab2.hunt.interpreter import stall_line
from labrun.labs.lab2.hunt.profile import Profile
from labrun.labs.lab3.walks.lines import (
    SERVERS,
    config_step,
    disturbance,
    literal,
    operation_step,
    start_step,
    walk_step,
)

MESSAGES = ("requests", "replies")
# The calls of `cfg.walk` that take a group, in a service with only one.
CALL_WITH_GROUP = re.compile(
    r"cfg\.walk\.((?:leader|former_leader|pause_replication|pause_commits|resume|reconnect|restart_crashed)\(0\))"
)

COMMIT_TIMES = (0, 0, 0.005, 0.02, 0.05)  # s
FAULTS = (5, 15, 40)  # in a walk. Many faults meet more often, but some mistakes need progress in between
CLIENTS = (2, 2, 4, 4, 4, 8, 8, 16)
EQUAL_SHARE = 0.1  # of the walks write only two values, one of which is empty
ODD_SHARE = 0.2  # of the walks add one of ODD_ENDINGS to some values
ODD_ENDINGS = ('"x" * 2000', r'" =,;:|/\\\t\n\u00e9"')  # as expressions
HIDDEN_COMMITS = (1, 2, 3)  # the entries of one transfer
MAX_LONG_FAULT = 1.5  # s, which outlasts the timeouts of most handlers
LONG_SHARE = 0.2  # of the faults
CLOSE_SHARE = 0.5  # of the operations begin just after another step
QUIET_SHARE = 0.2  # of the walks: their operations stop early, because any request may repair a stuck group
STALL_SHARE = 0.3  # of the walks
MINORITY_SHARE = 0.2  # of the walks end with a server that is still cut off
PROGRESS_SHARE = 0.1  # of the walks demand progress during a fault at some earlier time
CALM_LIMIT = 1000  # of maxraftstate
SILENCE = 60  # s
OUTAGE = 10_000  # ms
COMMENT_WIDTH = 72  # characters, so that an indented comment fits into 80 columns

Fault = Callable[[float], None]
"""Adds the steps of a fault that begins at a time (s)."""


class WalkSteps:
    """Draws one walk. `limits` has the values of maxraftstate to choose from."""

    paces: Sequence[float] = (0.02, 0.06, 0.15)  # s that a usual fault lasts
    first_client = 0
    slots = 40  # a walk lasts so many times its pace
    operations = 120
    silent_share = 0.3  # of the walks
    outage_share = 0.15  # of the walks have one long pause, during which their faults and retries go on

    def __init__(self, rng: Random, activity: Activity, limits: Sequence[int]) -> None:
        self._rng = rng
        self._activity = activity
        self._limits = limits
        self._pace = rng.choice(self.paces)
        self._length = self.slots * self._pace  # s
        self._commit_time = rng.choice(COMMIT_TIMES)
        self._fault_count = rng.choice(FAULTS)
        self._clients = rng.choice(CLIENTS)
        self._values = (f"({number})" for number in itertools.count(1))
        self._keys = rng.choice([KEYS, KEYS, KEYS[:1]])
        self._overlaps_faults = rng.random() < 0.5
        self._style_of_values = rng.random()
        self._end_of_faults = 0.0  # s
        self._timeline: list[tuple[float, Step]] = []

    def steps(self) -> Iterator[Step]:
        yield from (config_step(self._rng.choice(self._limits)), self._start())
        if self._commit_time:
            yield walk_step("set_commit_time", self._commit_time)
        if self._rng.random() < STALL_SHARE:
            yield from self._stalls()
        self._add_faults()
        if self._rng.random() < self.outage_share:
            self._add_outage()
        if self._rng.random() < PROGRESS_SHARE:
            self._demand_progress(self._rng.uniform(0, self._length))
        self._add_operations()
        yield from self._in_order()
        yield from self._ending()

    @classmethod
    def explain_numbers(cls, lines: Sequence[str]) -> list[str]:
        """Return a comment for a printed walk. The report and the picture have the same numbers, but name no group."""
        calls = dict.fromkeys(CALL_WITH_GROUP.findall("\n".join(lines)))
        comment = []
        if calls:
            comment += textwrap.wrap(f"The 0 in {joined(calls, 'and')} is the only group, not server 0.", COMMENT_WIDTH)
        if any(line.startswith("cfg.walk.begin(") for line in lines):
            comment.append("The first number in begin(...) is a client.")
        return comment

    @classmethod
    def calm_walk(cls, limits: Sequence[int]) -> Iterator[Step]:
        """Yield a fixed walk in which a Raft does each of its jobs once, and no faults overlap."""
        yield from (config_step(max(limit for limit in limits if limit <= CALM_LIMIT)), start_step(1))
        yield from cls._calm_faults()

    @classmethod
    def _calm_faults(cls) -> Iterator[Step]:
        return cls._calm_faults_of(0, range(SERVERS))

    @classmethod
    def _calm_faults_of(cls, g: int, servers: range) -> Iterator[Step]:
        """A leader is cut off with a request, and catches up. Then all servers restart, and get no request at first."""
        yield from (walk_step("check_majority"), walk_step("cut_off", f"cfg.walk.leader({g})"))
        yield from (*[walk_step("check_majority")] * 6, walk_step("write_each_key", pause=200))
        yield from (walk_step("elect", f"cfg.walk.former_leader({g})"), walk_step("write_each_key"))
        yield from (*cls._forcing_snapshot(), walk_step("settle", pause=500))
        for _ in range(2):  # one restart might follow a snapshot directly
            yield from (walk_step("restart", *servers, pause=200), walk_step("write_each_key"))

    @classmethod
    def _forcing_snapshot(cls) -> Iterator[Step]:
        """Write a value that is too long for the log of any correct service."""
        yield operation_step(cls.first_client, "Append", literal(KEYS[0]), f'"x" * {8 * CALM_LIMIT}')

    def _start(self) -> Step:
        return start_step(self._clients)

    def _stalls(self) -> Iterator[Step]:
        """Usually only one line stalls, so that the service still makes progress."""
        stalls = list(self._activity.random_stalls(self._rng))
        if stalls and self._rng.random() < 0.7:
            stalls = [stalls[0]._replace(length=max(STALL_LENGTHS))]
        for stall in stalls:
            yield Step("stall", code=stall_line(stall, Profile()))

    def _in_order(self) -> Iterator[Step]:
        """Yield the steps of the timeline, each with its own pause and the time until the next one."""
        timeline = [(round(1000 * time), step) for time, step in self._timeline if time <= self._length]
        timeline.sort(key=lambda pair: pair[0])
        ends = [ms for ms, _ in timeline[1:]] + [round(1000 * self._length)]
        for (ms, step), end in zip(timeline, ends, strict=True):
            yield step._replace(pause=step.pause + end - ms)

    def _add(self, time: float, *steps: Step) -> None:
        """Add steps that follow each other directly. Their own pauses delay all later steps."""
        self._timeline += [(time, step) for step in steps]

    # --- operations ---

    def _add_operations(self) -> None:
        rng = self._rng
        end = self._length / 3 if rng.random() < QUIET_SHARE else self._length
        other_steps = [time for time, _ in self._timeline if time < end] or [0.0]
        for _ in range(round(self.operations * end / self._length)):
            if rng.random() < CLOSE_SHARE:
                time = rng.choice(other_steps) + rng.uniform(0, rng.choice([0.005, self._pace]))
            else:
                time = rng.uniform(0, end)
            self._add(time, self._operation())

    def _client(self) -> int:
        return self.first_client + self._rng.randrange(self._clients)

    def _operation(self) -> Step:
        method, key = self._rng.choice(["Get", "Put", "Append"]), literal(self._rng.choice(self._keys))
        arguments = [key] if method == "Get" else [key, self._value()]
        return operation_step(self._client(), method, *arguments)

    def _value(self) -> str:
        """Return an expression for a value. Usually it is new, so that a read shows which writes it has seen."""
        if self._style_of_values < EQUAL_SHARE:
            return literal(self._rng.choice(["", "x"]))
        value = literal(next(self._values))
        is_odd = self._style_of_values < EQUAL_SHARE + ODD_SHARE and self._rng.random() < 0.2
        return f"{value} + {self._rng.choice(ODD_ENDINGS)}" if is_odd else value

    # --- faults ---

    def _add_faults(self) -> None:
        kinds = self._rng.sample(self._kinds_of_faults(), self._rng.randint(2, 4))
        for _ in range(self._fault_count):
            self._rng.choice(kinds)(self._time())
            self._end_of_faults = max(time for time, _ in self._timeline)

    def _kinds_of_faults(self) -> list[Fault]:
        """A kind with several variants appears twice."""
        return [
            self._elect,
            self._cut_off_leader,
            self._cut_off_leader,
            self._cut_off,
            self._pause,
            self._delay_applying,
            self._crash,
            self._restart,
            self._restart_in_save,
            self._hide_commits,
            self._disturb_clerks,
            self._lose_messages,
        ]

    def _time(self) -> float:
        """Choose when a fault begins: at any time, or soon after the others, so that it runs its whole course."""
        if self._overlaps_faults:
            return self._rng.uniform(0, self._length)
        return self._end_of_faults + self._rng.uniform(0, 2 * self._pace)

    def _group(self, time: float) -> int:
        """Choose the group that a fault hits."""
        return 0

    def _numbers(self, g: int) -> range:
        """Return the numbers of a group's servers in the trial."""
        return range(SERVERS)

    def _server(self, g: int) -> str:
        """Return an expression for a server of a group."""
        roles = [f"cfg.walk.leader({g})", f"cfg.walk.former_leader({g})"]
        return self._rng.choice([*roles, *map(str, self._numbers(g))])

    def _duration(self) -> float:
        if self._rng.random() < LONG_SHARE:
            return self._rng.uniform(0, MAX_LONG_FAULT)
        return self._rng.expovariate(1 / self._pace)

    def _elect(self, time: float) -> None:
        self._add(time, walk_step("elect", self._server(self._group(time))))

    def _cut_off(self, time: float) -> None:
        g = self._group(time)
        self._cut_off_server(time, self._duration(), g, str(self._rng.choice(self._numbers(g))))

    def _cut_off_leader(self, time: float) -> None:
        """Some clerks may be cut off from it, too, and so find its successor at once. Its last replies may be late."""
        rng, g = self._rng, self._group(time)
        duration = self._duration()
        if rng.random() < 0.5:
            clerks = f"cfg.walk.clerks[:{self._clients // 2}]"
            self._add(time, disturbance("requests", clerks, f"[cfg.walk.leader({g})]", "", duration, None))
        if rng.random() < 0.5:
            self._add(max(0.0, time - rng.expovariate(1 / self._pace)), walk_step("pause_commits", g))
            self._add(time + duration * rng.uniform(0.5, 1), walk_step("resume", g))
        self._cut_off_server(time, duration, g, f"cfg.walk.leader({g})", afterwards=f"cfg.walk.former_leader({g})")

    def _cut_off_server(self, time: float, duration: float, g: int, server: str, afterwards: str = "") -> None:
        """Half of the servers that return lead soon. `afterwards` names the server then, if `server` does not."""
        end = time + duration
        self._add(time, walk_step("cut_off", server))
        self._add(end, walk_step("reconnect", g))
        if self._rng.random() < 0.5:
            self._add(end + self._rng.choice([0, 0.01]), walk_step("elect", afterwards or server))

    def _pause(self, time: float) -> None:
        g = self._group(time)
        self._add(time, walk_step(self._rng.choice(["pause_commits", "pause_replication"]), g))
        self._add(time + self._duration(), walk_step("resume", g))

    def _delay_applying(self, time: float) -> None:
        seconds = round(min(self._duration(), 0.8), 3)  # a Raft whose messages wait for a second gets a warning
        self._add(time, walk_step("delay_applying", self._server(self._group(time)), seconds))

    def _victims(self, g: int) -> Sequence[object]:
        """Return one server of a group, or sometimes all."""
        return self._numbers(g) if self._rng.random() < 0.3 else [self._server(g)]

    def _crash(self, time: float) -> None:
        g = self._group(time)
        self._add(time, walk_step("crash", *self._victims(g)))
        self._add(time + self._duration(), walk_step("restart_crashed", g))

    def _restart(self, time: float) -> None:
        self._add(time, walk_step("restart", *self._victims(self._group(time))))

    def _restart_in_save(self, time: float) -> None:
        """The operation gives the servers something to save."""
        servers = self._victims(self._group(time))
        snapshot = ["shrinking=True"] if self._rng.random() < 0.5 else []
        self._add(time, self._operation(), walk_step("restart_in_save", *servers, *snapshot))

    def _hide_commits(self, time: float) -> None:
        """The followers lag behind in their knowledge of commits, and one of them then leads."""
        g = self._group(time)
        self._add(time, walk_step("hide_commits", g, self._rng.choice(HIDDEN_COMMITS)))
        self._add(time + self._duration(), walk_step("elect", self._server(g)), walk_step("hide_commits", g, 0))

    def _disturb_clerks(self, time: float) -> None:
        clerks = self._rng.choice(["cfg.walk.clerks", "cfg.walk.clerks[:1]"])
        self._disturb(time, clerks, self._some_servers(self._group(time)))

    def _some_servers(self, g: int) -> str:
        """Return an expression for all servers of a group, or for its leader."""
        return self._rng.choice([self._all_servers(g), f"[cfg.walk.leader({g})]"])

    def _all_servers(self, g: int) -> str:
        return str(list(self._numbers(g)))

    def _disturb(self, time: float, callers: str, called: str) -> None:
        """Lose the requests or the replies of some Calls for a while, or let them arrive much later."""
        during = self._duration()
        until = during + self._rng.uniform(0, self._length / 2) if self._rng.random() < 0.5 else None
        self._add(time, disturbance(self._rng.choice(MESSAGES), callers, called, "", during, until))

    def _lose_messages(self, time: float) -> None:
        self._add(time, Step("unreliable", code="cfg.setunreliable(True)"))
        self._add(time + self._duration(), Step("reliable", code="cfg.setunreliable(False)"))

    # --- checks during faults ---

    def _add_outage(self) -> None:
        """Let the faults of some moment last long."""
        time = self._rng.choice([time for time, _ in self._timeline if time <= self._length] or [0.0])
        self._add(time, WAIT._replace(pause=OUTAGE), walk_step("check_sizes"))

    def _demand_progress(self, time: float) -> None:
        g = self._group(time)
        self._add(time, walk_step(self._rng.choice(["crash", "cut_off"]), self._server(g)), walk_step("check_majority"))

    # --- the ending ---

    def _ending(self) -> Iterator[Step]:
        """Yield the checks, and the echo with the events that a repeated request must survive."""
        rng = self._rng
        if rng.random() < MINORITY_SHARE:
            yield from self._last_fault()
            yield walk_step("check_majority")
        yield walk_step("read_at_each_leader")
        if rng.random() < self.silent_share:
            yield walk_step("keep_silent", SILENCE)
        yield from (walk_step("write_each_key"), walk_step("check_sizes"), *self._before_echo(), walk_step("echo"))
        yield from self._new_leaders()
        yield walk_step("echo")

    def _last_fault(self) -> Iterator[Step]:
        """Cut off a server for the check of the majority."""
        yield walk_step("cut_off", self._server(0))

    def _before_echo(self) -> Iterator[Step]:
        yield from ()

    def _new_leaders(self) -> Iterator[Step]:
        yield self._new_leader(0)

    def _new_leader(self, g: int) -> Step:
        if self._rng.random() < 0.5:
            return walk_step("restart", *self._numbers(g), pause=10)
        return walk_step("elect", self._rng.choice(self._numbers(g)), pause=10)
