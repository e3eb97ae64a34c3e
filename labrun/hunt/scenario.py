"""A scenario, and how its steps become lines of a lab test.

A step is generated without knowing the state of the cluster: "disconnect the second connected server". `ScenarioRun`
chooses the server in the running cluster, and executes lines of Python which are later printed unchanged. A step that
is impossible at its time, such as a restart without a crashed server, has no lines.

Servers are counted from the leader on, as the messages show it. So `target` 0 is the leader if the step can use it.

Steps that belong together name servers by their roles instead. The step `cast` assigns the roles: the leader gets role
0, and the others get 1, 2 and so on, in the order of their earlier roles. The roles stay when the leader changes. A set
of roles is a number with one bit for each.
"""

from __future__ import annotations

import functools
import itertools
import textwrap
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from types import CodeType
from typing import NamedTuple

from labrun.parts import is_service_test
from labrun.watchers.rule_check import RuleCheck
from raft.config import Config

__tracebackhide__ = True

MAX_COMMANDS = {"2A": 0, "2B": 25, "2C": 25, "2D": 45, "3A": 0, "3B": 0}
"""The number of commands is limited so that a leader which backs up one entry at each heartbeat passes."""

MAX_CALL_TIME = 7  # s: a Call to a disconnected server may take so long, even if the server is connected meanwhile
FINAL_COMMAND = 100  # other commands have greater numbers

CONFIG: dict[str, dict[str, int | bool]] = {"2D": {"snapshot": True}, "3B": {"maxraftstate": 1000}}
"""More arguments of make_config, for each part."""

CLIENTS = 3  # in lab 3: they use the service during the whole scenario


class Step(NamedTuple):
    """One step of a scenario. `kind` is the name of a method of ScenarioRun."""

    kind: str
    target: int = 0  # chooses the server, or the sides of a partition
    commands: int = 1
    pause: int = 0  # ms after the step
    roles: int = 0  # the servers for the step, in place of `target`; the senders of messages
    receivers: int = 0  # the roles that receive these messages
    method: str = ""  # of these messages; "" for all


@dataclass(frozen=True)
class Scenario:
    part: str
    servers: int
    steps: tuple[Step, ...]


class ScenarioRun:
    """One run of a scenario. With `wait_for_calls`, it pauses before the last check until all Calls have returned."""

    def __init__(self, scenario: Scenario, rules: RuleCheck, *, wait_for_calls: bool) -> None:
        self.scenario = scenario
        self.lines: list[str] = []  # the executed lines, including the one that failed
        self.steps: list[Step] = []  # the steps that had lines
        self.step_lines = 0  # the number of lines without those that repair and check the cluster
        self.checking = False  # whether the last check has begun
        self._rules = rules
        self._wait_for_calls = wait_for_calls
        self._crashed: set[int] = set()
        self._disconnected: set[int] = set()
        self._partitioned = False
        self._faults: set[str] = set()  # the methods of the harness that have made the network worse
        self._commands = 0
        self._cast = list(range(scenario.servers))  # by role: the server
        self._is_holding = self._has_held = False  # whether new messages are held, and whether some may be waiting
        self._has_slow_services = False

    def run(self, make_config: Callable[..., Config]) -> None:
        """Run the scenario until a rule of the paper is broken. Raises what the harness raises."""
        with make_config(self.scenario.servers, **CONFIG.get(self.scenario.part, {})) as cfg:
            for line in self._all_lines():
                self.lines.append(line)
                exec(_compiled(line), {"cfg": cfg})
                if self._rules.broken:
                    return

    def _all_lines(self) -> Iterator[str]:
        of_service = is_service_test(self.scenario.part)
        if of_service:
            yield f"cfg.start_clients({CLIENTS})"
        for step in self.scenario.steps:
            lines = getattr(self, step.kind)(step)
            if step.pause:
                lines = itertools.chain(lines, [f"cfg.sleep({step.pause / 1000:g})"])
            if step.kind == "cast":  # it has an effect even without lines
                self.steps.append(step)
            for number, line in enumerate(lines):
                if number == 0 and step.kind != "cast":
                    self.steps.append(step)
                self.step_lines += 1
                yield line
        yield from self._repair()
        if of_service:
            if any(step.kind.startswith("hold") for step in self.steps):
                yield "cfg.ConnectAll()"  # the time limit for the clients' operations begins here
            yield "cfg.finish_clients()"
            return
        self.checking = True
        if self._wait_for_calls:
            yield f"cfg.sleep({MAX_CALL_TIME})"
        if self._wait_for_calls or self.scenario.part == "2A":
            yield "cfg.checkOneLeader()"
        if self.scenario.part != "2A":
            yield f"cfg.one({FINAL_COMMAND}, {self.scenario.servers}, True)"

    def _repair(self) -> Iterator[str]:
        step = Step("wait")
        yield from self.calm(step)
        yield from _each(self._crashed, "cfg.start1({0})\ncfg.connect({0})")
        yield from self.join_all(step)
        yield from self.stop_holding(step)
        yield from self.release(step)
        if self._has_slow_services:
            yield "cfg.delays.slow_services([])"

    @property
    def _live(self) -> set[int]:
        return set(range(self.scenario.servers)) - self._crashed

    def _order(self, among: Iterable[int]) -> list[int]:
        """The servers in the order in which `target` counts them: the leader first."""
        leader = self._rules.monitor.leader
        return sorted(among, key=lambda i: (i != leader, i))

    def _servers(self, roles: int) -> list[int]:
        return sorted(server for role, server in enumerate(self._cast) if roles >> role & 1)

    def _choose(self, step: Step, among: set[int]) -> list[int]:
        """Return those of the servers that have the step's roles, or else the one that its `target` means."""
        if step.roles:
            return [i for i in self._servers(step.roles) if i in among]
        return [self._order(among)[step.target % len(among)]] if among else []

    def cast(self, step: Step) -> Iterator[str]:
        """Assign the roles."""
        self._cast.sort(key=lambda i: i != self._rules.monitor.leader)
        yield from ()

    def wait(self, step: Step) -> Iterator[str]:
        """Do nothing: a step has a pause after it."""
        yield from ()

    def look(self, step: Step) -> Iterator[str]:
        """Call GetState of all servers, because the paper's rules check the answers."""
        yield from _each(self._live, "cfg.GetState({})")

    def cut(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._live - self._disconnected):
            self._disconnected.add(i)
            yield f"cfg.disconnect({i})"

    def join(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._disconnected):
            self._disconnected.discard(i)
            yield f"cfg.connect({i})"

    def join_all(self, step: Step) -> Iterator[str]:
        yield from _each(self._live if self._partitioned else self._disconnected, "cfg.connect({})")
        self._disconnected.clear()
        self._partitioned = False

    def partition(self, step: Step) -> Iterator[str]:
        """Split the running servers. One side has the step's roles, or else the leader and the bits of `target`."""
        order = self._order(self._live)
        one = sorted(i for place, i in enumerate(order) if place == 0 or step.target >> place & 1)
        if step.roles:
            one = self._choose(step, self._live)
        other = sorted(set(order) - set(one))
        if one and other:
            self._disconnected.clear()
            self._partitioned = True
            yield f"cfg.partition({one}, {other})"

    def lossy(self, step: Step) -> Iterator[str]:
        yield from self._worsen("setunreliable")

    def reorder(self, step: Step) -> Iterator[str]:
        yield from self._worsen("setlongreordering")

    def _worsen(self, method: str) -> Iterator[str]:
        if method not in self._faults:
            self._faults.add(method)
            yield f"cfg.{method}(True)"

    def calm(self, step: Step) -> Iterator[str]:
        for method in sorted(self._faults, reverse=True):
            self._faults.remove(method)
            yield f"cfg.{method}(False)"

    def hold_requests(self, step: Step) -> Iterator[str]:
        yield from self._hold(step)

    def hold_replies(self, step: Step) -> Iterator[str]:
        yield from self._hold(step)

    def _hold(self, step: Step) -> Iterator[str]:
        senders, receivers = self._servers(step.roles), self._servers(step.receivers)
        if senders and receivers and len({*senders, *receivers}) > 1:
            self._is_holding = self._has_held = True
            method = f', "{step.method}"' if step.method else ""
            yield f"cfg.delays.{step.kind}({senders}, {receivers}{method})"

    def stop_holding(self, step: Step) -> Iterator[str]:
        if self._is_holding:
            self._is_holding = False
            yield "cfg.delays.stop_holding()"

    def release(self, step: Step) -> Iterator[str]:
        """Let the held messages arrive: those from the step's roles, or all."""
        if self._has_held:
            self._has_held = self._is_holding or bool(step.roles)
            yield f"cfg.delays.release({self._servers(step.roles) if step.roles else ''})"

    def lose(self, step: Step) -> Iterator[str]:
        if self._has_held:
            self._has_held = self._is_holding
            yield "cfg.delays.lose()"

    def slow(self, step: Step) -> Iterator[str]:
        self._has_slow_services = True
        yield f"cfg.delays.slow_services({self._choose(step, set(self._cast))})"

    def burst(self, step: Step) -> Iterator[str]:
        """Send commands to one server."""
        for i in self._choose(step, self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})", step.commands)

    def burst_everywhere(self, step: Step) -> Iterator[str]:
        """Send commands to each server. Only the leader accepts them."""
        most = (MAX_COMMANDS[self.scenario.part] - self._commands) // max(1, len(self._live))
        for i in sorted(self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})", min(step.commands, most))

    def trickle(self, step: Step) -> Iterator[str]:
        """Send twice as many commands to one server, so close together that their messages overtake each other."""
        for i in self._choose(step, self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})\ncfg.sleep(0.01)", 2 * step.commands)

    def _start(self, line: str, count: int) -> Iterator[str]:
        count = min(count, MAX_COMMANDS[self.scenario.part] - self._commands)
        if count > 0:
            first = FINAL_COMMAND + 1 + self._commands
            self._commands += count
            if count == 1:
                yield line.format(first)
            else:
                yield f"for x in range({first}, {first + count}):\n" + textwrap.indent(line.format("x"), "    ")

    def crash(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._live):
            self._crashed.add(i)
            self._disconnected.discard(i)
            yield f"cfg.crash1({i})"

    def restart(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._crashed):
            self._crashed.discard(i)
            yield f"cfg.start1({i})\ncfg.connect({i})"

    def bounce(self, step: Step) -> Iterator[str]:
        """Crash and restart a server without a pause."""
        for i in self._choose(step, self._live):
            self._disconnected.discard(i)
            yield f"cfg.start1({i})\ncfg.connect({i})"


def _each(servers: Iterable[int], line: str) -> Iterator[str]:
    """The line for each server, as a loop if there are several."""
    known = sorted(servers)
    if len(known) == 1:
        yield line.format(known[0])
    elif known:
        yield f"for i in {', '.join(map(str, known))}:\n" + textwrap.indent(line.format("i"), "    ")


@functools.lru_cache(maxsize=10_000)
def _compiled(line: str) -> CodeType:
    return compile(line, "<scenario>", "exec")


def as_test(scenario: Scenario, lines: list[str], mark: str) -> str:
    """Return the source of a test file that runs these lines. `mark` contains its marker's arguments, as "seed=7"."""
    more = "".join(f", {name}={value}" for name, value in CONFIG.get(scenario.part, {}).items())
    body = [f"        {line}" for part in lines or ["pass"] for line in part.split("\n")]
    head = [
        "import pytest",
        "",
        "",
        f'@getattr(pytest.mark, "{scenario.part}")',
        f"@pytest.mark.hunt({mark})",
        f"def TestHunt{scenario.part}(make_config):",
        f"    with make_config({scenario.servers}{more}) as cfg:",
    ]
    return "\n".join([*head, *body, ""])
