"""Draw the lines of a walk over a cluster of Rafts (labrun.labs.raft.harness.walk).

A walk is a sequence of *moves*, each of a few lines. It omits some kinds of moves and has more of others, so that these
meet again and again (swarm testing). Most faults leave the servers connected, and hit only one direction or one kind of
message. So leaders change often, old leaders keep accepting commands, and the cluster still makes progress.

A walk knows no timer of the solution: it waits for elections and commits, and draws its other pauses from a wide range.
All shares and lengths are guesses.
"""

import itertools
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from random import Random

from labrun.hunt.activity import Activity
from labrun.hunt.walks import Lines, Walks, call, literal, sleep, step

SERVERS = (3, 3, 3, 3, 3, 3, 4, 5, 5)
MOVES = (2, 4, 4, 8, 8, 16)  # in a walk
PACES = (0.03, 0.15, 0.15, 0.4)  # s: the mean pause after a move
MENDING_SHARES = (0.2, 0.5, 0.8)  # of the moves begin with the end of the earlier faults
HEARTBEAT = 0.16  # s in which a leader sends to each follower
DELAYS = (0.4, 2.0, 5.0)  # s. A message is delayed for a random part of this time
LONG_PAUSES = (3.0, 5.5)  # s
BURSTS = (1, 1, 2, 3, 4)  # commands
SNAPSHOT_BURST = 11  # so many commands make the services take a snapshot, at the usual interval
NEVER = 1000  # an interval between snapshots that no walk reaches
INTERVALS = (1, 2, 3, 5, 8, NEVER)  # entries between two snapshots
MAX_COMMANDS = 45  # in bursts
ALIKE_COMMANDS = (0, 0, "", 1)
LAGS = (0, 0, 0, 1, 3, 10)  # entries by which the index of a service's further Snapshot is behind
FLOW_INTERVALS = (0.05, 0.1, 0.2, 0.4)  # s between two commands
LONG_LOG = (260, 300)  # entries: more than a batch of 256

# The shares of the walks:
FLOW_SHARE = 0.3  # have commands all the time
LONG_LOG_SHARE = 0.015
STALL_SHARE = 0.3
OWN_INTERVALS_SHARE = 0.6  # give each service its own interval between snapshots
MAJORITY_SHARE = 0.5  # end with a bare majority
DUTY_SHARE = 0.3  # check that a server can lead
POLLING_SHARE = 0.3  # have services that also call Snapshot between the moves
ALIKE_SHARE = 0.15  # have commands that are equal or falsy

LEADER = "cfg.walk.leader()"

Move = Callable[[], Iterator[str]]
Route = tuple[str, object, object]
"""The "requests" or the "replies", with expressions for their senders and their receivers."""


@dataclass(frozen=True, kw_only=True)
class RaftWalks(Walks):
    """The walks of one part. Before part 2C they have no crashes, because such a Raft saves no state."""

    has_commands: bool = False
    has_crashes: bool = False
    has_snapshots: bool = False

    def generate(self, rng: Random, activity: Activity) -> Iterator[str]:
        return _Drawing(self, rng, activity).lines()

    def make_config(self, servers: int) -> str:
        return f"make_config({servers}{', snapshot=True' if self.has_snapshots else ''})"

    def survey(self) -> Iterator[str]:
        yield from (self.make_config(3), step("elect", 0), step("cut_off", 2))
        if self.has_commands:
            yield from (call("random_commands.start", 0.1), step("submit", 0, SNAPSHOT_BURST))
        yield from (sleep(0.5), step("elect", 1), step("reconnect"), sleep(1))
        if self.has_crashes:
            yield step("restart", 0)

    def endings(self, lines: Lines) -> Iterator[Lines]:
        """A majority that lacks a committed entry replaces it. A restart first loses whatever is not saved."""
        servers = next(n for n in set(SERVERS) if lines[0] == self.make_config(n))
        crash = [step("crash", *range(servers))] if self.has_crashes else []
        if not self.has_commands:  # there is no entry to replace
            return
        for majority in itertools.combinations(range(servers), servers // 2 + 1):
            yield *crash, step("check_majority", *majority)

    def simpler(self, lines: Lines) -> Iterator[Lines]:
        if lines[0] != self.make_config(3):
            yield self.make_config(3), *lines[1:]
        for n, line in enumerate(lines):
            if burst := re.fullmatch(r"cfg\.walk\.submit\((.*), (\d+)\)", line):
                for commands in sorted({1, int(burst[2]) // 2} - {0, int(burst[2])}):
                    yield *lines[:n], step("submit", burst[1], commands), *lines[n + 1 :]


class _Drawing:
    """Draws one walk. It follows who should lead, and its lines are legal even if another server does."""

    def __init__(self, walks: RaftWalks, rng: Random, activity: Activity) -> None:
        self._walks = walks
        self._rng = rng
        self._activity = activity
        self._all = list(range(rng.choice(SERVERS)))
        self._leaders = [0]  # that the walk has elected
        self._commands_left = MAX_COMMANDS if walks.has_commands else 0
        self._has_long_log = walks.has_commands and rng.random() < LONG_LOG_SHARE
        self._has_flow = walks.has_commands and not self._has_long_log and rng.random() < FLOW_SHARE
        self._has_alike_commands = rng.random() < ALIKE_SHARE
        self._polls = walks.has_snapshots and not self._has_long_log and rng.random() < POLLING_SHARE

    def lines(self) -> Iterator[str]:
        rng = self._rng
        yield from self._beginning()
        moves = self._moves()
        weights = [weight * rng.choice([0, 1, 1, 3]) + 0.01 for weight in moves.values()]
        pace, mending_share = rng.choice(PACES), rng.choice(MENDING_SHARES)
        count = rng.choice(MOVES[:3] if self._has_long_log else MOVES)
        for number, move in enumerate(rng.choices(list(moves), weights, k=count)):
            if number and rng.random() < mending_share:
                yield from self._mend()
            yield from move()
            yield sleep(rng.expovariate(1 / pace))
            if self._polls:
                yield from self._take_snapshots()
        yield from self._ending()

    def _beginning(self) -> Iterator[str]:
        rng = self._rng
        yield self._walks.make_config(len(self._all))
        if rng.random() < 0.7:
            yield call("net.LongDelays", False)
        if self._walks.has_snapshots and self._has_long_log:
            yield call("delays.snapshot_every", self._all, NEVER)
        elif self._walks.has_snapshots and rng.random() < OWN_INTERVALS_SHARE:
            yield from (call("delays.snapshot_every", [server], rng.choice(INTERVALS)) for server in self._all)
        if rng.random() < STALL_SHARE:
            yield from self._activity.random_stalls(rng)
        if rng.random() < 0.9:
            yield from (step("elect", 0), sleep(rng.choice([0, HEARTBEAT])))
        if self._has_flow:
            yield call("random_commands.start", rng.choice(FLOW_INTERVALS))
        if self._has_long_log:
            yield from self._maybe(step("cut_off", self._follower()))
            yield from (step("submit", LEADER, rng.randint(*LONG_LOG)), step("wait_until_applied", LEADER))
        yield from self._maybe(*self._commit())

    def _moves(self) -> dict[Move, float]:
        """Return the part's kinds of moves, with their weights."""
        moves: dict[Move, float] = {
            self._isolate: 1,
            self._disturb_link: 1,
            self._disturb_all: 0.5,
            self._split: 0.5,
            self._disconnect: 0.5,
            self._lose_messages: 0.3,
            self._depose_leader: 2.5,
            self._elect: 1.5,
            self._let_time_out: 1,
            self._let_candidates_meet: 0.7,
            self._release: 1,
            self._overtake: 2,
            self._pause_long: 0.2,
        }
        if self._walks.has_commands:
            moves |= {self._commit: 1.5, self._let_follower_lag: 2.5}
        if self._walks.has_commands and not self._has_long_log:  # a correct Kill may wait for a slow service
            moves |= {self._slow_service: 0.7 if self._walks.has_snapshots else 0.2}
        if self._walks.has_crashes:
            moves |= {self._restart: 1.5, self._crash: 0.5, self._crash_at_event: 1}
        return moves

    def _ending(self) -> Iterator[str]:
        rng = self._rng
        if rng.random() < MAJORITY_SHARE:
            majority = sorted(rng.sample(self._all, len(self._all) // 2 + 1))
            if self._walks.has_crashes:
                yield from self._maybe(step("restart", *rng.sample(majority, rng.choice([1, len(majority)]))))
            yield step("check_majority", *majority)
        if rng.random() < DUTY_SHARE and not self._has_long_log:
            yield step("check_leader", rng.choice([*self._leaders, *self._all]))

    # --- parts of moves ---

    def _maybe(self, *lines: str) -> Sequence[str]:
        return lines if self._rng.random() < 0.5 else ()

    def _follower(self) -> int:
        return self._rng.choice([server for server in self._all if server != self._leaders[-1]])

    def _someone(self) -> object:
        return LEADER if self._rng.random() < 0.5 else self._rng.choice(self._all)

    def _kind(self, share: float) -> list[str]:
        """Return the argument that selects one kind of messages in a share of the calls, and otherwise none."""
        kinds = self._activity.kinds_of_messages()
        return [literal(self._rng.choice(kinds))] if kinds and self._rng.random() < share else []

    def _disturb(self, *routes: Route, one_kind_share: float = 0.35) -> Iterator[str]:
        """Hold, drop or delay the messages on some routes: all, or those of one kind."""
        verb, kind = self._rng.choice(["hold", "hold", "drop", "delay"]), self._kind(one_kind_share)
        seconds = [self._rng.choice(DELAYS)] if verb == "delay" else []
        for messages, senders, receivers in routes:
            yield call(f"delays.{verb}_{messages}", senders, receivers, *seconds, *kind)

    def _submit(self, server: object) -> Iterator[str]:
        is_large = self._walks.has_snapshots and self._rng.random() < 0.4
        commands = SNAPSHOT_BURST + self._rng.randint(-3, 1) if is_large else self._rng.choice(BURSTS)
        commands = min(commands, self._commands_left)
        self._commands_left -= commands
        if commands and self._has_alike_commands:
            yield step("offer", server, *map(literal, self._rng.choices(ALIKE_COMMANDS, k=commands)))
        elif commands:
            yield step("submit", server, commands)

    def _take_snapshots(self) -> Iterator[str]:
        """Some servers get one or two calls of Snapshot, whether or not they have applied anything since their last."""
        for server in self._rng.sample(self._all, self._rng.randint(0, len(self._all))):
            for behind in self._rng.choices(LAGS, k=self._rng.choice([1, 2])):
                yield step("take_snapshot", server, *([f"behind={behind}"] if behind else []))

    def _mend(self) -> Iterator[str]:
        """End the faults. Held messages may stay for a later move."""
        yield from (call("delays.stop_holding"), step("reconnect"))
        if self._walks.has_crashes:
            yield step("restart_crashed")
        yield self._rng.choice(["", "", call("delays.release"), call("delays.lose")])
        yield sleep(self._rng.choice([0, HEARTBEAT, 2 * HEARTBEAT]))

    # --- moves that disturb messages ---

    def _isolate(self) -> Iterator[str]:
        """Disturb a server's messages with all of its peers, or all but one."""
        rng, server = self._rng, f"[{self._someone()}]"
        peers = sorted(rng.sample(self._all, len(self._all) - rng.choice([0, 0, 1])))
        outgoing, incoming = ("requests", server, peers), ("requests", peers, server)
        routes: list[list[Route]] = [[outgoing, incoming], [outgoing], [incoming], [("replies", peers, server)]]
        yield from self._disturb(*rng.choice(routes))

    def _disturb_link(self) -> Iterator[str]:
        server, peer = f"[{self._someone()}]", [self._follower()]
        yield from self._disturb(self._rng.choice([("requests", server, peer), ("replies", peer, server)]))

    def _disturb_all(self) -> Iterator[str]:
        """Let elections fail and overlap."""
        yield from self._disturb((self._rng.choice(["requests", "replies"]), self._all, self._all))
        yield from self._maybe(step("wait_for_timeout", self._follower()))

    def _split(self) -> Iterator[str]:
        """Let a leader or a candidate reach a part of its peers."""
        side = sorted(self._rng.sample(self._all, len(self._all) // 2))
        others = [server for server in self._all if server not in side]
        yield from self._disturb(("requests", side, others), ("requests", others, side), one_kind_share=0)
        yield from self._submit(LEADER)
        if self._leaders[-1] in side:
            yield step("wait_for_leader")

    def _disconnect(self) -> Iterator[str]:
        yield step("cut_off", self._someone())
        yield from self._commit()

    def _lose_messages(self) -> Iterator[str]:
        yield call(self._rng.choice(["setunreliable", "setlongreordering"]), True)

    def _release(self) -> Iterator[str]:
        """Let old messages arrive. Newer ones may be kept away, so that they do not repair the harm."""
        selection = [[self._rng.choice(self._all)], *self._kind(0.3)] if self._rng.random() < 0.3 else []
        yield from self._maybe(call("delays.hold_requests", f"[{LEADER}]", [self._follower()], *self._kind(0.3)))
        yield call("delays.release", *selection)

    def _overtake(self) -> Iterator[str]:
        """Hold a follower's messages for a moment. They arrive after newer ones, perhaps when that follower leads."""
        rng, follower = self._rng, self._follower()
        messages = rng.choice(["requests", "requests", "replies"])
        route = (self._all, [follower]) if messages == "requests" else ([follower], self._all)
        yield from (call(f"delays.hold_{messages}", *route), *self._commit(), sleep(HEARTBEAT))
        yield from (call("delays.stop_holding"), sleep(HEARTBEAT))
        moves: list[Move] = [self._commit, self._elect, self._depose_leader, lambda: self._lead(follower)]
        yield from rng.choice(moves)()
        yield from (sleep(rng.choice([0, 4 * HEARTBEAT])), call("delays.release"))

    def _pause_long(self) -> Iterator[str]:
        yield sleep(self._rng.choice(LONG_PAUSES))

    # --- moves that change the leader ---

    def _depose_leader(self) -> Iterator[str]:
        """Keep the leader's last entries from all its followers or from most, or keep their replies from it."""
        rng, leader = self._rng, self._leaders[-1]
        reached = [leader, self._follower()] if rng.random() < 0.4 else [leader]
        others = [server for server in self._all if server not in reached]
        yield from self._disturb(("requests", [leader], others), one_kind_share=0)
        if reached[1:] and rng.random() < 0.5:
            yield call("delays.hold_replies", reached[1:], [leader])
        yield from (*self._submit(leader), sleep(rng.choice([0.01, HEARTBEAT])))
        if rng.random() < 0.7:
            yield call("delays.drop_requests", self._all, [leader])
        yield from self._lead(rng.choice(others))
        yield from self._maybe(*self._commit())

    def _elect(self) -> Iterator[str]:
        """Half of the new leaders have led before."""
        earlier = [server for server in self._leaders if server != self._leaders[-1]]
        yield from self._lead(self._rng.choice(earlier) if earlier and self._rng.random() < 0.5 else self._follower())
        yield from self._maybe(*self._submit(self._rng.choice(self._leaders[-2:])))

    def _lead(self, server: int) -> Iterator[str]:
        self._leaders.append(server)
        yield step("elect", server)

    def _let_time_out(self) -> Iterator[str]:
        """A follower gets ahead in terms, and its own requests do not tell the others."""
        server = self._follower()
        yield from self._disturb(("requests", self._all, [server]), one_kind_share=0)
        yield from self._disturb(("requests", [server], self._all), one_kind_share=0)
        yield from self._maybe(*self._commit())
        yield from [step("wait_for_timeout", server)] * self._rng.choice([1, 1, 2])

    def _let_candidates_meet(self) -> Iterator[str]:
        """The requests of two candidates, or the votes for them, arrive one after another."""
        rng = self._rng
        first, second = rng.sample([server for server in self._all if server != self._leaders[-1]], 2)
        yield from (call("delays.hold_requests", self._all, self._all), step("wait_for_timeout", first, second))
        yield from self._maybe(call("delays.hold_replies", self._all, [first]))
        yield from (call("delays.release", [first]), sleep(0.01))
        if self._walks.has_crashes:
            yield from self._maybe(step("restart", *(server for server in self._all if server != second)))
        yield from self._maybe(step("wait_for_timeout", first))
        yield call("delays.release")

    # --- moves with commands ---

    def _commit(self) -> Iterator[str]:
        for line in self._submit(LEADER):
            yield line
            if self._rng.random() < 0.7:
                yield step("wait_until_applied", LEADER)

    def _let_follower_lag(self) -> Iterator[str]:
        """Entries and snapshots for a follower overtake each other, or their replies do, or some of them are lost."""
        rng, follower = self._rng, [self._follower()]
        for _ in range(rng.choice([1, 1, 2])):
            route = rng.choice([*[("requests", self._all, follower)] * 2, ("replies", follower, self._all)])
            yield from self._disturb(route, one_kind_share=0.5)
            yield from (*self._commit(), sleep(rng.choice([0.01, HEARTBEAT])))
            if rng.random() < 0.7:
                yield from (call("delays.stop_holding"), sleep(rng.choice([0, HEARTBEAT, 2 * HEARTBEAT])))
        yield from self._maybe(*self._release())

    def _slow_service(self) -> Iterator[str]:
        server = self._rng.choice(self._all)
        if self._rng.random() < 0.5:
            yield call("delays.slow_services", [server])
        else:
            yield call("delays.hold_service", server, f"cfg.maxIndex + {self._rng.randint(1, 3)}")
        yield from self._commit()

    # --- crashes ---

    def _victims(self) -> Sequence[object]:
        return self._all if self._rng.random() < 0.2 else [self._someone()]

    def _restart(self) -> Iterator[str]:
        yield step("restart", *self._victims())

    def _crash(self) -> Iterator[str]:
        yield step("crash", self._someone())
        yield from self._commit()

    def _crash_at_event(self) -> Iterator[str]:
        """The commands give the servers something to save."""
        rng, servers = self._rng, "cfg.walk.running()"
        nth, later = f"nth={rng.choice([1, 2, 2, 3])}", f"later={rng.choice([0, 0.15, 0.15])}"
        yield from self._submit(LEADER)
        yield rng.choice(
            [
                call("crashes.in_save", servers, 0.5, nth),
                call("crashes.in_save", servers, 0.5, "shrinking=True"),  # a log is cut, or a snapshot replaces it
                call("crashes.after_commit", servers, 0.5, later),
                call("crashes.after_reply", servers, servers, 0.5, nth, later),
            ]
        )
