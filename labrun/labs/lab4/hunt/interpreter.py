"""Turn the steps of a scenario of part 4B into lines of a lab test, and execute them.

A step's `roles` and `receivers` are parties: the three groups, the controller and the clients, with one bit for each.
A line finds a group's leader itself. A step that is impossible at its time, such as a Leave of the last group, has no
lines. No step knows an RPC of the solution.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab2.hunt.interpreter import message_fault, stall_line
from labrun.labs.lab2.hunt.profile import Profile
from labrun.watchers.rule_check import RuleCheck
from shardkv.config import GIDS, Config

__tracebackhide__ = True

GROUPS = (1, 2, 4)
CONTROLLER, CLIENTS = 8, 16
EVERY_GROUP = sum(GROUPS)
LEADER_ONLY = 1  # as the `target` of a hold: of the senders, only their current leader

MAX_CHANGES = 6  # a solution may take a second for each, and an operation has 10 s after the faults
MAX_STEP_TIME = 30_000  # ms for the pauses of all steps
MAX_WAIT = 3  # s for a message to be held, or for the clients' answers


class Moment(NamedTuple):
    """A situation: a step happens."""

    kind: str
    is_at_controller: bool
    has_held_messages: bool
    has_group_down: bool


def config_of(scenario: Scenario) -> Mapping[str, int]:
    """Return the arguments of make_config. A step `snapshots` has maxraftstate as its `at`."""
    limit = next((step.at for step in scenario.steps if step.kind == "snapshots"), None)
    return {} if limit is None else {"maxraftstate": limit}


class ShardInterpreter:
    """Executes a scenario once. Each kind of step is a method that yields its lines."""

    def __init__(self, scenario: Scenario, profile: Profile, rules: RuleCheck) -> None:
        self.scenario = scenario
        self.lines: list[str] = []  # the executed lines, including the one that failed
        self.steps: list[Step] = []  # the steps that had an effect
        self.step_lines = 0  # the number of lines without those that repair and check the cluster
        self.has_missed_a_state = False  # whether a step has waited in vain
        self.moments: dict[Moment, None] = {}
        self._profile = profile
        self._rules = rules
        self._time_left = MAX_STEP_TIME
        self._changes = 0
        self._joined: set[int] = set()  # groups, by their indices
        self._down: dict[int, list[int]] = {}  # by group: its crashed servers
        self._split: set[str] = set()  # the parties with a partition
        self._is_lossy = self._do_clients_work = self._has_stalls = False
        self._is_holding = self._has_held = False  # whether new messages are held, and whether some may be waiting

    def run(self, make_config: Callable[..., Config]) -> None:
        """Run the scenario until a rule of the paper is broken. Raises what the harness raises."""
        with make_config(self.scenario.servers, **config_of(self.scenario)) as cfg:
            for line in self._all_lines(cfg):
                self.lines.append(line)
                self.has_missed_a_state |= eval(line, {"cfg": cfg}) is False
                if self._rules.failing:
                    return

    def _all_lines(self, cfg: Config) -> Iterator[str]:
        for step in self.scenario.steps:
            moment = Moment(step.kind, step.roles == CONTROLLER, cfg.delays.has_held, bool(self._down))
            lines = list(getattr(self, step.kind)(step))
            if lines:
                self.moments[moment] = None
            lines += self._pause(step)
            if lines or step.kind == "snapshots":
                self.steps.append(step)
            for line in lines:
                self.step_lines += 1
                yield line
        yield from self._repair()
        yield "cfg.random_clients.finish()"

    def _pause(self, step: Step) -> Iterator[str]:
        if (pause := min(self._profile.pause_of(step), self._time_left)) > 0:
            self._time_left -= pause
            yield f"cfg.sleep({pause / 1000:g})"

    def _repair(self, parties: int = EVERY_GROUP | CONTROLLER) -> Iterator[str]:
        """End the faults of the network and of some parties."""
        step = Step("wait", roles=parties)
        for repair in (
            self.stop_stalls,
            self.set_reliable,
            self.start,
            self.connect_all,
            self.stop_holding,
            self.release,
        ):
            yield from repair(step)
        if not self._joined:
            self._joined.add(0)
            yield "cfg.join(0)"

    def check_majority(self, step: Step) -> Iterator[str]:
        """Leave one server of a group down or cut off, end all other faults, and check that the clerks get answers."""
        (g,) = _groups(step.roles)
        if _party(g) in self._split or len(self._down.get(g, ())) == 1:
            yield from self._repair((EVERY_GROUP | CONTROLLER) & ~step.roles)
            yield "cfg.check_answers()"

    def wait(self, step: Step) -> Iterator[str]:
        """Do nothing: a step has a pause after it."""
        yield from ()

    def snapshots(self, step: Step) -> Iterator[str]:
        """Do nothing: `config_of` reads this step."""
        yield from ()

    # --- configurations ---

    def join(self, step: Step) -> Iterator[str]:
        groups = [g for g in _groups(step.roles) if g not in self._joined]
        if groups and self._count_change():
            self._joined.update(groups)
            yield f"cfg.joinm({groups})" if len(groups) > 1 else f"cfg.join({groups[0]})"

    def leave(self, step: Step) -> Iterator[str]:
        groups = [g for g in _groups(step.roles) if g in self._joined]
        if 0 < len(groups) < len(self._joined) and self._count_change():
            self._joined.difference_update(groups)
            yield f"cfg.leavem({groups})" if len(groups) > 1 else f"cfg.leave({groups[0]})"

    def move(self, step: Step) -> Iterator[str]:
        """Move the shard `at` to a group."""
        for g in _groups(step.roles):
            if g in self._joined and self._count_change():
                yield f"cfg.mck.Move({step.at}, {GIDS[g]})"

    def _count_change(self) -> bool:
        """Count a change of the configuration, or return False if none is possible now."""
        is_possible = self._changes < MAX_CHANGES and self._split.isdisjoint(_parties(CONTROLLER))
        if is_possible:
            self._changes += 1
        return is_possible

    # --- clients ---

    def start_clients(self, step: Step) -> Iterator[str]:
        if self._joined and not self._do_clients_work:
            self._do_clients_work = True
            yield "cfg.random_clients.start()"

    def pause_clients(self, step: Step) -> Iterator[str]:
        if self._do_clients_work:
            self._do_clients_work = False
            yield "cfg.random_clients.pause()"

    def wait_for_answers(self, step: Step) -> Iterator[str]:
        if self._do_clients_work and self._time_left > 0:
            self._time_left -= 1000 * MAX_WAIT
            yield f"cfg.random_clients.wait_for_answers({MAX_WAIT})"

    # --- servers ---

    def crash(self, step: Step) -> Iterator[str]:
        for g in _groups(step.roles):
            if len(self._down.get(g, ())) < self.scenario.servers:
                self._down[g] = list(range(self.scenario.servers))
                self._split.discard(_party(g))
                yield f"cfg.ShutdownGroup({g})"

    def crash_one(self, step: Step) -> Iterator[str]:
        for g in _groups(step.roles):
            if g not in self._down and _party(g) not in self._split:
                self._down[g] = [step.target % self.scenario.servers]
                yield f"cfg.ShutdownServer({g}, {self._down[g][0]})"

    def start(self, step: Step) -> Iterator[str]:
        for g in _groups(step.roles):
            if down := self._down.pop(g, None):
                yield f"cfg.StartGroup({g})" if len(down) > 1 else f"cfg.StartServer({g}, {down[0]})"

    def restart(self, step: Step) -> Iterator[str]:
        """Crash all servers of a party, and start them again without a pause."""
        for party in self._running(step):
            self._split.discard(party)
            yield f"{party}.restart_all()"

    def restart_leader(self, step: Step) -> Iterator[str]:
        yield from (f"{party}.restart_leader()" for party in self._running(step))

    def partition_leader(self, step: Step) -> Iterator[str]:
        """Cut a leader off from its followers. Clients and other groups still reach it."""
        for party in self._running(step):
            self._split.add(party)
            yield f"{party}.partition(*{party}.make_partition())"

    def connect_all(self, step: Step) -> Iterator[str]:
        for party in _parties(step.roles):
            if party in self._split:
                self._split.remove(party)
                yield f"{party}.ConnectAll()"

    def _running(self, step: Step) -> list[str]:
        """Return those of the step's parties whose servers all run."""
        return _parties(step.roles & ~sum(GROUPS[g] for g in self._down))

    def stall(self, step: Step) -> Iterator[str]:
        self._has_stalls = True
        yield stall_line(step, self._profile)

    def stop_stalls(self, step: Step) -> Iterator[str]:
        if self._has_stalls:
            self._has_stalls = False
            yield "cfg.stalls.stop()"

    # --- the network ---

    def set_unreliable(self, step: Step) -> Iterator[str]:
        if not self._is_lossy:
            self._is_lossy = True
            yield "cfg.setunreliable(True)"

    def set_reliable(self, step: Step) -> Iterator[str]:
        if self._is_lossy:
            self._is_lossy = False
            yield "cfg.setunreliable(False)"

    def hold_requests(self, step: Step) -> Iterator[str]:
        """Hold the requests from one party to another one, or within a group."""
        self._is_holding = self._has_held = True
        senders = _numbers(step.roles, is_leader_only=step.target == LEADER_ONLY)
        yield f"cfg.delays.{step.kind}({senders}, {_numbers(step.receivers)})"

    hold_replies = hold_requests

    def drop_requests(self, step: Step) -> Iterator[str]:
        """Lose the messages from one party to another one, or delay them if the step has a length."""
        self._is_holding = True
        self._has_held |= bool(step.length)
        senders = _numbers(step.roles, is_leader_only=step.target == LEADER_ONLY)
        yield message_fault(step, senders, _numbers(step.receivers), self._profile)

    drop_replies = delay_requests = delay_replies = drop_requests

    def wait_until_held(self, step: Step) -> Iterator[str]:
        if self._is_holding and self._time_left > 0:
            self._time_left -= 1000 * MAX_WAIT
            yield f"cfg.delays.wait_until_held({MAX_WAIT})"

    def stop_holding(self, step: Step) -> Iterator[str]:
        if self._is_holding:
            self._is_holding = False
            yield "cfg.delays.stop_holding()"

    def release(self, step: Step) -> Iterator[str]:
        """Let the held messages arrive, or with the kind `lose`, lose them."""
        if self._has_held:
            self._has_held = self._is_holding
            yield "cfg.delays.lose()" if step.kind == "lose" else "cfg.delays.release()"

    lose = release


def _groups(roles: int) -> list[int]:
    """Return the indices of the groups among some parties."""
    return [g for g, group in enumerate(GROUPS) if roles & group]


def _party(g: int) -> str:
    return f"cfg.groups[{g}]"


def _parties(roles: int) -> list[str]:
    """Return an expression for each party that has servers."""
    return [*map(_party, _groups(roles)), *(["cfg.controller"] if roles & CONTROLLER else [])]


def _numbers(party: int, *, is_leader_only: bool = False) -> str:
    """Return an expression for the numbers of one party's members."""
    if party == CLIENTS:
        return "cfg.random_clients.numbers"
    (servers,) = _parties(party)
    return f"{servers}.leader_numbers()" if is_leader_only else f"{servers}.numbers"
