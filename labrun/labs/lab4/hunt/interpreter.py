"""Turn the steps of a scenario of part 4B into lines of a lab test, and execute them.

A step's `roles` and `receivers` are parties: the three groups, the controller and the clients, with one bit for each.
A line finds a group's leader itself. A step that is impossible at its time, such as a Leave of the last group, has no
lines. No step knows an RPC of the solution.

A slow design must pass. So if an operation does not return at the end of a dense scenario, the scenario runs again. It
then waits CATCHING_UP, and a second for each change of the configuration, before it shuts a group down or checks.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from kvraft._harness.scenarios.walk import MIN_CHECKED_LIMIT
from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab2.hunt.interpreter import crash_line, message_fault, stall_line
from labrun.labs.lab2.hunt.profile import Profile
from labrun.watchers.rule_check import RuleCheck
from shardkv.api import NShards
from shardkv.config import GIDS, Config

__tracebackhide__ = True

GROUPS = (1, 2, 4)
CONTROLLER, CLIENTS = 8, 16
EVERY_GROUP = sum(GROUPS)
LEADER_ONLY = 1  # as the `target` of a hold: of the senders, only their current leader

MAX_CHANGES = 6  # a solution may take a second for each, and an operation has 10 s after the faults
MAX_DENSE_CHANGES = 24  # for a scenario that runs again, with a second for each change, if an operation does not return
CATCHING_UP = 5  # s that such a second run waits besides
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
    """Executes a scenario once. Each kind of step is a method that yields its lines.

    With `is_patient`, it pauses before the last check until a slow solution has made all transfers.
    """

    def __init__(self, scenario: Scenario, profile: Profile, rules: RuleCheck, *, is_patient: bool) -> None:
        self.scenario = scenario
        self.lines: list[str] = []  # the executed lines, including the one that failed
        self.steps: list[Step] = []  # the steps that had an effect
        self.step_lines = 0  # the number of lines without those that repair and check the cluster
        self.has_missed_a_state = False  # whether a step has waited in vain
        self.moments: dict[Moment, None] = {}
        self.may_need_patience = False  # whether the last check has begun, and transfers may still be under way
        self._is_patient = is_patient
        self._is_dense = any(step.kind == "focus_clients" for step in scenario.steps)
        self._has_line_failed = False  # whether the last line has returned False
        self._seems_stuck = False
        self._is_never_silent = False  # whether the groups call each other even without a transfer
        self._profile = profile
        self._rules = rules
        self._time_left = MAX_STEP_TIME
        self._changes = 0
        self._joined: set[int] = set()  # groups, by their indices
        self._down: dict[int, list[int]] = {}  # by group: its crashed servers
        self._gone: set[int] = set()  # the groups that are shut down for good
        self._split: set[str] = set()  # the parties with a partition
        self._is_lossy = self._do_clients_work = self._has_stalls = False
        self._has_faults_in_groups = False  # whether messages between the servers of a group are held, lost or delayed
        self._is_holding = self._has_held = False  # whether new messages are held, and whether some may be waiting

    def run(self, make_config: Callable[..., Config]) -> None:
        """Run the scenario until a rule of the paper is broken. Raises what the harness raises."""
        with make_config(self.scenario.servers, **config_of(self.scenario)) as cfg:
            for line in self._all_lines(cfg):
                self.lines.append(line)
                self._has_line_failed = eval(line, {"cfg": cfg}) is False
                self.has_missed_a_state |= self._has_line_failed
                if self._rules.failing:
                    return

    def _all_lines(self, cfg: Config) -> Iterator[str]:
        for step in self.scenario.steps:
            if self._seems_stuck and step.kind not in ("check_sizes", "retire"):
                continue  # a further fault might repair the groups
            if step.roles and not step.roles & ~sum(GROUPS[g] for g in self._gone):
                continue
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
            if lines and step.kind == "wait_for_transfers":
                self._seems_stuck = self._has_line_failed and not self._is_never_silent
            if lines and step.kind == "wait_for_first_transfers":
                self._is_never_silent = self._has_line_failed
        yield from self._repair()
        if self._is_dense:
            yield from self._catch_up()
        yield "cfg.random_clients.finish()"

    def _catch_up(self) -> Iterator[str]:
        """In the second run of a scenario, give the groups the time that the assignment allows for their transfers."""
        if self._is_patient and not self.may_need_patience:
            yield f"cfg.sleep({CATCHING_UP + self._changes})"
        self.may_need_patience = True

    def _pause(self, step: Step) -> Iterator[str]:
        if (pause := min(self._profile.pause_of(step), self._time_left)) > 0:
            self._time_left -= pause
            yield f"cfg.sleep({pause / 1000:g})"

    def _repair(self, parties: int = EVERY_GROUP | CONTROLLER) -> Iterator[str]:
        """End the faults of the network and of some parties."""
        step = Step("wait", roles=parties & ~sum(GROUPS[g] for g in self._gone))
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
            first = min({0, 1, 2} - self._gone)
            self._joined.add(first)
            yield f"cfg.join({first})"

    def check_majority(self, step: Step) -> Iterator[str]:
        """Leave one server of a group down or cut off, end all other faults, and check that the clerks get answers."""
        (g,) = _groups(step.roles)
        if _party(g) in self._split or len(self._down.get(g, ())) == 1:
            yield from self._repair((EVERY_GROUP | CONTROLLER) & ~step.roles)
            yield "cfg.check_answers()"

    def check_sizes(self, step: Step) -> Iterator[str]:
        """Let each group commit again, and check the saved states. The faults between the groups stay."""
        if 0 <= config_of(self.scenario).get("maxraftstate", -1) < MIN_CHECKED_LIMIT:
            return
        if self._has_faults_in_groups:
            yield from self._repair()
        yield from self.stop_stalls(step)
        yield from self.connect_all(Step("wait", roles=EVERY_GROUP))
        yield "cfg.check_sizes()"

    def retire(self, step: Step) -> Iterator[str]:
        """Let a group hand over all its shards without faults and clients, shut it down, and restart the others."""
        (g,) = _groups(step.roles)
        if not self._joined - {g}:
            return
        yield from self.pause_clients(step)
        yield from self._repair()
        if g in self._joined:
            self._joined.remove(g)
            self._changes += 1
            yield f"cfg.leave({g})"
        yield "cfg.sleep(1)"  # for an election, after which the groups may only begin
        yield f"cfg.wait_for_transfers({MAX_WAIT})"
        yield from self._catch_up()
        yield from self._shut_down(g)
        yield from self.restart(Step("restart", roles=sum(GROUPS[other] for other in self._joined)))

    def shut_down(self, step: Step) -> Iterator[str]:
        """Shut a group down before the first Join, because its heartbeats and polls would only cost CPU time."""
        if not self._changes:
            yield from self._shut_down(*_groups(step.roles))

    def _shut_down(self, g: int) -> Iterator[str]:
        self._gone.add(g)
        yield from self.crash(Step("crash", roles=GROUPS[g]))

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
        most = MAX_DENSE_CHANGES if self._is_dense else MAX_CHANGES
        is_possible = self._changes < most and self._split.isdisjoint(_parties(CONTROLLER))
        if is_possible:
            self._changes += 1
        return is_possible

    def wait_for_transfers(self, step: Step) -> Iterator[str]:
        if self._joined and self._time_left > 0:
            self._time_left -= 1000
            yield f"cfg.wait_for_transfers({MAX_WAIT})"

    wait_for_first_transfers = wait_for_transfers  # before any fault

    # --- clients ---

    def focus_clients(self, step: Step) -> Iterator[str]:
        """`at` has a bit for each shard that moves, and `target` is a shard that stays."""
        moving = [shard for shard in range(NShards) if step.at >> shard & 1]
        yield f"cfg.random_clients.focus({moving}, {step.target})"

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

    def crash_in_save(self, step: Step) -> Iterator[str]:
        """Crash and restart a server of a group at an event. Only the leader's replies count as events."""
        if self._running(step):
            self._time_left -= round(1000 * self._profile.length_of(step))
            servers = _numbers(step.roles, is_leader_only=step.kind == "crash_after_reply")
            yield crash_line(step, servers, _numbers(step.receivers), self._profile)

    crash_in_shrinking_save = crash_after_commit = crash_after_reply = crash_in_save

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
        self._has_faults_in_groups |= step.roles == step.receivers
        senders = _numbers(step.roles, is_leader_only=step.target == LEADER_ONLY)
        method = f', "{step.method}"' if step.method else ""
        yield f"cfg.delays.{step.kind}({senders}, {_numbers(step.receivers)}{method})"

    hold_replies = hold_requests

    def drop_requests(self, step: Step) -> Iterator[str]:
        """Lose the messages from one party to another one, or delay them if the step has a length."""
        self._is_holding = True
        self._has_held |= bool(step.length)
        self._has_faults_in_groups |= step.roles == step.receivers
        senders = _numbers(step.roles, is_leader_only=step.target == LEADER_ONLY)
        yield message_fault(step, senders, _numbers(step.receivers), self._profile)

    drop_replies = delay_requests = delay_replies = drop_requests

    def wait_until_held(self, step: Step) -> Iterator[str]:
        if self._is_holding and self._time_left > 0:
            self._time_left -= 1000 * MAX_WAIT
            yield f"cfg.delays.wait_until_held({MAX_WAIT})"

    def stop_holding(self, step: Step) -> Iterator[str]:
        if self._is_holding:
            self._is_holding = self._has_faults_in_groups = False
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
