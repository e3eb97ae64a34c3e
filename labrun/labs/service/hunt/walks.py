"""Draw the lines of a walk over one group of servers.

Each walk has only a few kinds of faults, so that these meet again and again, and it has a pace of its own. A fault
lasts for a random time. In half of the walks, it also begins at a random time, whatever else happens then.
All shares and lengths are guesses.
"""

import itertools
import re
import textwrap
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any

from labrpc.harness.wording import joined
from labrun.hunt.activity import Activity
from labrun.hunt.walks import Lines, Walks, call, literal, sleep, step
from labrun.labs.service.harness.walk import KEYS
from labrun.labs.service.hunt.lines import (
    SERVERS,
    OperationLine,
    arguments_of,
    config_line,
    disturbance,
    groups_in,
    operation_line,
    start_line,
    with_client,
)

MESSAGES = ("requests", "replies")
# The calls of `cfg.walk` that take a group, in a service with only one.
CALL_WITH_GROUP = re.compile(
    r"cfg\.walk\.((?:leader|former_leader|pause_replication|pause_commits|resume|reconnect|restart_crashed)\(0\))"
)

LIMITS = (1, 300, 1000, 3000)  # of maxraftstate
SURVEY_LIMIT = 500  # of maxraftstate
COMMIT_TIMES = (0, 0, 0.005, 0.02, 0.05)  # s
FAULTS = (5, 15, 40)  # in a walk. Many faults meet more often, but some mistakes need progress in between
CLIENTS = (2, 2, 4, 4, 4, 8, 8, 16)
EQUAL_SHARE = 0.1  # of the walks write only two values, one of which is empty
ODD_SHARE = 0.2  # of the walks add one of ODD_ENDINGS to some values
ODD_ENDINGS = ('"x" * 2000', r'" =,;:|/\\\t\n\u00e9"')  # as expressions
ODD_KEY = "a =,;:|/\\\t\n\u00e9"  # a further key in half of these walks
READS_AROUND = 3  # after an election, and as many after the next write
HIDDEN_COMMITS = (1, 2, 3)  # the entries of one transfer
MAX_LONG_FAULT = 1.5  # s, which outlasts the timeouts of most handlers
LONG_SHARE = 0.2  # of the faults
CLOSE_SHARE = 0.5  # of the operations begin just after another step
QUIET_SHARE = 0.2  # of the walks: their operations stop early, because any request may repair a stuck group
STALL_SHARE = 0.3  # of the walks
MAJORITY_SHARE = 0.4  # of the walks end with a bare majority
PROGRESS_SHARE = 0.1  # of the walks demand progress during a fault at some earlier time
CALM_LIMIT = 1000  # of maxraftstate
SILENCE = 60  # s
OUTAGE = 10  # s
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
        self._keys: Sequence[str] = rng.choice([KEYS, KEYS, KEYS[:1]])
        self._overlaps_faults = rng.random() < 0.5
        self._style_of_values = rng.random()
        if EQUAL_SHARE <= self._style_of_values < EQUAL_SHARE + ODD_SHARE / 2:
            self._keys = (*self._keys, ODD_KEY)
        self._end_of_faults = 0.0  # s
        self._timeline: list[tuple[float, str]] = []

    def lines(self) -> Iterator[str]:
        yield from (self._config(), self._start())
        if self._commit_time:
            yield step("set_commit_time", self._commit_time)
        if self._rng.random() < STALL_SHARE:  # usually only one line stalls, so that the service still makes progress
            yield from self._activity.random_stalls(self._rng, only_one=self._rng.random() < 0.7)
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
    def calm_walk(cls, limits: Sequence[int]) -> Iterator[str]:
        """Yield a fixed walk in which a Raft does each of its jobs once, and no faults overlap."""
        yield from (config_line(max(limit for limit in limits if limit <= CALM_LIMIT)), start_line(1))
        yield from cls._calm_faults()

    @classmethod
    def _calm_faults(cls) -> Iterator[str]:
        return cls._calm_faults_of(0, range(SERVERS))

    @classmethod
    def _calm_faults_of(cls, g: int, servers: range) -> Iterator[str]:
        """A leader is cut off with a request, and catches up. Then all servers restart, and get no request at first."""
        yield from (step("check_majority"), step("cut_off", f"cfg.walk.leader({g})"))
        yield from (*[step("check_majority")] * 6, step("write_each_key"), sleep(0.2))
        yield from (step("elect", f"cfg.walk.former_leader({g})"), step("write_each_key"))
        yield from (*cls._forcing_snapshot(), step("settle"), sleep(0.5))
        for _ in range(2):  # one restart might follow a snapshot directly
            yield from (step("restart", *servers), sleep(0.2), step("write_each_key"))

    @classmethod
    def _forcing_snapshot(cls) -> Iterator[str]:
        """Write a value that is too long for the log of any correct service."""
        yield operation_line(cls.first_client, "Append", literal(KEYS[0]), f'"x" * {8 * CALM_LIMIT}')

    def _config(self) -> str:
        return config_line(self._rng.choice(self._limits))

    def _start(self) -> str:
        return start_line(self._clients)

    def _in_order(self) -> Iterator[str]:
        """Yield the lines of the timeline, each with the pause until the next one."""
        timeline = [(round(time, 3), line) for time, line in self._timeline if time <= self._length]
        timeline.sort(key=lambda pair: pair[0])
        ends = [time for time, _ in timeline[1:]] + [round(self._length, 3)]
        for (time, line), end in zip(timeline, ends, strict=True):
            yield from (line, sleep(end - time))

    def _add(self, time: float, *lines: str) -> None:
        """Add lines that follow each other directly. A pause among them delays all later lines."""
        self._timeline += [(time, line) for line in lines]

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

    def _operation(self) -> str:
        method, key = self._rng.choice(["Get", "Put", "Append"]), literal(self._rng.choice(self._keys))
        arguments = [key] if method == "Get" else [key, self._value()]
        return operation_line(self._client(), method, *arguments)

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
            self._read_around_election,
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
        self._add(time, step("elect", self._server(self._group(time))))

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
            self._add(max(0.0, time - rng.expovariate(1 / self._pace)), step("pause_commits", g))
            self._add(time + duration * rng.uniform(0.5, 1), step("resume", g))
        self._cut_off_server(time, duration, g, f"cfg.walk.leader({g})", afterwards=f"cfg.walk.former_leader({g})")

    def _read_around_election(self, time: float) -> None:
        """Cut off a leader. Clerks read when it has a successor, and just after that one has confirmed a write."""
        rng, g = self._rng, self._group(time)
        key, duration = literal(rng.choice(self._keys)), self._duration()
        leader, writer = f"cfg.walk.leader({g})", self.first_client

        def reads() -> Iterator[str]:
            for _ in range(rng.randint(0, READS_AROUND)):
                yield from (operation_line(self._client(), "read", key), sleep(rng.choice([0, 0.002, 0.02])))

        self._add(time, step("wait_until_idle", writer))
        self._add(time, disturbance("requests", "cfg.walk.clerks[:1]", f"[{leader}]", "", MAX_LONG_FAULT, None))
        self._add(time, step("cut_off", leader), operation_line(writer, "write", key, literal(next(self._values))))
        self._add(time, *reads(), step("wait_until_idle", writer), *reads())
        self._add(time + duration, step("reconnect", g))

    def _cut_off_server(self, time: float, duration: float, g: int, server: str, afterwards: str = "") -> None:
        """Half of the servers that return lead soon. `afterwards` names the server then, if `server` does not."""
        end = time + duration
        self._add(time, step("cut_off", server))
        self._add(end, step("reconnect", g))
        if self._rng.random() < 0.5:
            self._add(end + self._rng.choice([0, 0.01]), step("elect", afterwards or server))

    def _pause(self, time: float) -> None:
        g = self._group(time)
        self._add(time, step(self._rng.choice(["pause_commits", "pause_replication"]), g))
        self._add(time + self._duration(), step("resume", g))

    def _delay_applying(self, time: float) -> None:
        seconds = round(min(self._duration(), 0.8), 3)  # a Raft whose messages wait for a second gets a warning
        self._add(time, step("delay_applying", self._server(self._group(time)), seconds))

    def _victims(self, g: int) -> Sequence[object]:
        """Return one server of a group, or sometimes all."""
        return self._numbers(g) if self._rng.random() < 0.3 else [self._server(g)]

    def _crash(self, time: float) -> None:
        g = self._group(time)
        self._add(time, step("crash", *self._victims(g)))
        self._add(time + self._duration(), step("restart_crashed", g))

    def _restart(self, time: float) -> None:
        self._add(time, step("restart", *self._victims(self._group(time))))

    def _restart_in_save(self, time: float) -> None:
        """The operation gives the servers something to save."""
        servers = self._victims(self._group(time))
        snapshot = ["shrinking=True"] if self._rng.random() < 0.5 else []
        self._add(time, self._operation(), step("restart_in_save", *servers, *snapshot))

    def _hide_commits(self, time: float) -> None:
        """The followers lag behind in their knowledge of commits, and one of them then leads."""
        g = self._group(time)
        self._add(time, step("hide_commits", g, self._rng.choice(HIDDEN_COMMITS)))
        self._add(time + self._duration(), step("elect", self._server(g)), step("hide_commits", g, 0))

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
        self._add(time, call("setunreliable", True))
        self._add(time + self._duration(), call("setunreliable", False))

    # --- checks during faults ---

    def _add_outage(self) -> None:
        """Let the faults of some moment last long."""
        time = self._rng.choice([time for time, _ in self._timeline if time <= self._length] or [0.0])
        self._add(time, sleep(OUTAGE), step("check_sizes"))

    def _demand_progress(self, time: float) -> None:
        g = self._group(time)
        self._add(time, step(self._rng.choice(["crash", "cut_off"]), self._server(g)), step("check_majority"))

    # --- the ending ---

    def _ending(self) -> Iterator[str]:
        """Yield the checks, and the echo with the events that a repeated request must survive."""
        rng = self._rng
        if rng.random() < MAJORITY_SHARE:
            yield from self._last_fault()
            yield step("check_majority")
        yield step("read_at_each_leader")
        if rng.random() < self.silent_share:
            yield step("keep_silent", SILENCE)
        yield from (step("write_each_key"), step("check_sizes"), *self._before_echo(), step("echo"))
        yield from self._new_leaders()
        yield step("echo")

    def _last_fault(self) -> Iterator[str]:
        """Leave a bare majority. Any server may be missing, so one that was cut off until now may be needed."""
        yield from self._bare_majority(0)

    def _bare_majority(self, g: int) -> Iterator[str]:
        yield step("restart_crashed", g)
        if self._rng.random() < 0.5:
            yield step("cut_off", self._server(g))
        else:
            yield from (step("crash", self._server(g)), step("reconnect", g))

    def _before_echo(self) -> Iterator[str]:
        yield from ()

    def _new_leaders(self) -> Iterator[str]:
        yield from self._new_leader(0)

    def _new_leader(self, g: int) -> Iterator[str]:
        if self._rng.random() < 0.5:
            yield step("restart", *self._numbers(g))
        else:
            yield step("elect", self._rng.choice(self._numbers(g)))
        yield sleep(0.01)


@dataclass(frozen=True)
class ServiceWalks(Walks):
    """The walks of one part. `limits` has the values of maxraftstate to choose from."""

    first_lines = 2

    steps_class: type[WalkSteps] = WalkSteps
    limits: Sequence[int] = (-1,)

    def generate(self, rng: Random, activity: Activity) -> Iterator[str]:
        return self.steps_class(rng, activity, self.limits).lines()

    def survey(self) -> Lines:
        return config_line(min(max(self.limits), SURVEY_LIMIT)), step("keep_changing")

    def simpler(self, lines: Lines) -> Iterator[Lines]:
        """Yield the walk without snapshots, and without the clients that it does not use."""
        config, start, *others = lines
        if config != (without_snapshots := config_line(-1, groups_in(config))):
            yield without_snapshots, start, *others
        first = self.steps_class.first_client
        last = max((operation.client for operation in map(OperationLine.of, others) if operation), default=first)
        (clients,), named = arguments_of(start)
        if clients > (needed := last - first + 1):
            yield config, start_line(needed, **named), *others

    def adapt(self, line: str, cfg: Any) -> str:
        """Give an operation to its client or to the next idle one. Leave it out if it is impossible now."""
        if (operation := OperationLine.of(line)) is None:
            return line
        clients = list(cfg.walk.clients)
        for client in sorted(clients, key=lambda client: (client - operation.client) % len(clients)):
            if cfg.walk.is_idle(client):
                return with_client(line, client) if cfg.walk.is_valid(operation.method, *operation.arguments) else ""
        return ""

    def explain_numbers(self, lines: Sequence[str]) -> list[str]:
        return self.steps_class.explain_numbers(lines)
