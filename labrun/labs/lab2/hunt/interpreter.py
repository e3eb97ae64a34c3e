"""Turn the steps of a scenario into lines of a lab test, and execute them.

`RaftInterpreter` chooses a step's servers in the running cluster, and executes lines of Python which are later printed
unchanged. A step that is impossible at its time, such as a restart without a crashed server, has no lines.

A step whose kind begins with `await_` sleeps until the cluster is in a state (waits.py), or until a limit
that scales with the solution's timers. Its line is a loop of short sleeps, which repeats the run exactly. A leader that
makes one Call at a time would never send what such a step waits for, so the step loses the messages that hold it up.
"""

from __future__ import annotations

import functools
import itertools
import json
import textwrap
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from types import CodeType
from typing import NamedTuple

from labrun.hunt.steps import EVERY_ROLE, WAIT, Scenario, Step
from labrun.labs.lab2.hunt.duties import servers_to_lead
from labrun.labs.lab2.hunt.profile import OVERTAKING, Profile
from labrun.labs.lab2.hunt.situations import Situations
from labrun.labs.lab2.hunt.waits import WAITS
from labrun.labs.lab2.model.likely import snapshot_index
from labrun.watchers.rule_check import RuleCheck
from raft.config import Config

__tracebackhide__ = True

MAX_CALL_TIME = 7  # s: a Call to a disconnected server may take so long, even if the server is connected meanwhile
MAX_STEP_TIME = 80_000  # ms for the pauses of all steps, so that the last check ends within the lab's two minutes
SHORT_SCENARIO = 2000  # ms of pauses, during which a dense scenario asks the rules after each line
FINAL_COMMAND = 100  # the steps' commands have greater numbers, and those of the duties smaller ones
MAJORITY_COMMAND = 99  # for the check while a minority is still down
BEATS_PER_ENTRY = 2  # a leader may back up by one entry at each heartbeat, and then send one at each

CRASHES_AT_EVENTS = ("crash_in_save", "crash_in_shrinking_save", "crash_after_commit", "crash_after_reply")
LAST_MOMENTS = 0.15  # s between its event and a later crash, in which a server that polls acts on the event

POLL = 20  # ms between two looks at the state for which a step waits


class _Poll(NamedTuple):
    """One sleep of a step that waits."""

    number: int  # from 1 on
    state: str

    def __str__(self) -> str:
        return f"for _ in range({self.number}):  # wait until {self.state}\n    {_sleep(POLL)}"


class RaftInterpreter:
    """Executes a scenario once. Each kind of step is a method that yields its lines.

    With `wait_for_calls`, it pauses before the last check until all Calls have returned.
    """

    _cfg: Config

    def __init__(
        self,
        scenario: Scenario,
        profile: Profile,
        rules: RuleCheck,
        situations: Situations,
        *,
        wait_for_calls: bool,
        config: Mapping[str, int | bool],
        max_commands: int,
    ) -> None:
        self.scenario = scenario
        self.lines: list[str] = []  # the executed lines, including the one that failed
        self.steps: list[Step] = []  # the steps that had lines
        self.timed_steps: list[Step] = []  # the same, with a pause in ms in place of each wait
        self.step_lines = 0  # the number of lines without those that repair and check the cluster
        self.has_missed_a_state = False  # whether a step has waited in vain
        self.checking = False  # whether the last check has begun
        self.warnings: dict[str, str] = {}  # of the checks of duties, by kind
        self._config = config
        self._max_commands = max_commands
        self._profile = profile
        self._rules = rules
        self._view = situations.view
        self._held_services = situations.held_services
        self._time_left = MAX_STEP_TIME
        self._last_question = 0  # ms of the pauses until the rules were last asked
        self._wait_for_calls = wait_for_calls
        self._crashed: set[int] = set()
        self._disconnected: set[int] = set()
        self._partitioned = False
        self._faults: set[str] = set()  # the methods of the harness that have made the network worse
        self._commands = 0
        self._long_log = 0  # how many of the commands belong to a long log
        self._server_of_role = list(range(scenario.servers))
        self._is_holding = self._has_held = False  # whether new messages are held, and whether some may be waiting
        self._has_slow_services = self._has_stalls = self._do_commands_flow = False
        self._ended_calls: set[int] = set()  # the numbers of the leader's Calls whose messages a wait has lost

    def run(self, make_config: Callable[..., Config]) -> None:
        """Run the scenario until a rule of the paper is broken. Raises what the harness raises."""
        with make_config(self.scenario.servers, **self._config) as cfg:
            self._cfg = cfg
            self.warnings = cfg.duties.warnings
            for line in self._all_lines():
                if isinstance(line, _Poll) and line.number > 1:
                    self.lines.pop()
                self.lines.append(str(line))
                exec(_compiled(_sleep(POLL) if isinstance(line, _Poll) else line), {"cfg": cfg})
                if self._has_broken_a_rule():
                    return

    def _has_broken_a_rule(self) -> bool:
        """Bring the view up to date, and ask the rules.

        If a Raft has names of its own, each question costs a pass over all events. So a long dense scenario asks ever
        less often. It may then go on after a broken rule, and shrinking removes those steps first.
        """
        self._rules.catch_up()
        elapsed = MAX_STEP_TIME - self._time_left
        if self.scenario.is_dense and SHORT_SCENARIO < elapsed < 2 * self._last_question:
            return False
        self._last_question = elapsed
        return bool(self._rules.failing)

    def _all_lines(self) -> Iterator[str | _Poll]:
        yield from self._first_lines()
        for step in self.scenario.steps:
            if self._time_left > 0 and step.needs not in self._profile.lacks:
                yield from self._lines_of(step)
        yield from self._repair()
        yield from self._last_check()
        if self.scenario.checks_duties:
            yield from self._last_duties()

    def _first_lines(self) -> Iterator[str]:
        yield from ()

    def _settle(self) -> Iterator[str]:
        """Begin a check. In the second run of a scenario, first let Calls end and followers catch up."""
        self.checking = True
        if self._wait_for_calls:
            yield f"cfg.sleep({MAX_CALL_TIME})"
            entries = self._long_log + self._cfg.random_commands.accepted
            needed = self._profile.pause_of(Step("wait", beats=BEATS_PER_ENTRY * entries))
            if catching_up := min(needed, self._time_left):
                self._time_left -= catching_up
                yield _sleep(catching_up)
        if self._wait_for_calls or not self._max_commands:
            yield "cfg.checkOneLeader()"

    def _check_of_majority(self, servers: int) -> Iterator[str]:
        yield "cfg.net.LongDelays(False)"  # or a Raft that waits for all of its Calls would need 7 s for each round
        yield from self._settle()
        if self._max_commands:
            yield f"cfg.one({MAJORITY_COMMAND}, {servers}, True)"
        self.checking = False

    def _last_check(self) -> Iterator[str]:
        yield from self._settle()
        if self.scenario.checks_duties and self._commands:
            yield "cfg.duties.check_applied()"  # before the next command wakes every thread
        if self._max_commands:
            yield f"cfg.one({FINAL_COMMAND}, {self.scenario.servers}, True)"

    def _last_duties(self) -> Iterator[str]:
        for command, server in enumerate(servers_to_lead(self._view, self.scenario.servers), 1):
            yield f"cfg.duties.check_leader({server}{f', {command}' if self._max_commands else ''})"

    def _lines_of(self, step: Step) -> Iterator[str | _Poll]:
        """Yield the lines of a step and of its pause, and keep the step if it has an effect."""
        lines = self._await(step) if step.awaits_a_state else getattr(self, step.kind)(step)
        first = list(itertools.islice(lines, 1))
        if first or step.has_pause or step.kind == "assign_roles":
            self.steps.append(step)
            if step.kind == "assign_roles" or (first and not step.awaits_a_state):
                self.timed_steps.append(step.with_pause_of(WAIT))
        for line in itertools.chain(first, lines, self._pause(step)):
            self.step_lines += not isinstance(line, _Poll) or line.number == 1
            yield line

    def _await(self, step: Step) -> Iterator[str | _Poll]:
        servers = [i for i in self._servers(step.roles or EVERY_ROLE) if i in self._live - self._disconnected]
        state = WAITS[step.kind](step, self._view, servers)
        may_be_blocked = state.needs_the_leader and OVERTAKING in self._profile.lacks
        limit = Step("wait", timeouts=step.length) if step.length else state.limit
        number = 0
        for _ in range(min(self._profile.pause_of(limit), self._time_left) // POLL):
            if state.is_reached():
                return
            if may_be_blocked and number and self._has_held:  # after a sleep, each open Call is held or unreachable
                for loss in self._losses_for_the_leader():
                    self.timed_steps.append(loss)
                    yield from self.lose(loss)
                    number = 0
            number += 1
            self._count_time(POLL)
            yield _Poll(number, state.text)
        self.has_missed_a_state |= not state.is_reached()

    def _losses_for_the_leader(self) -> list[Step]:
        """Return steps that lose the requests and replies for which the leader waits, once for each Call."""
        losses = []
        for number, call in self._view.known.open_calls.items():
            if call.leader and call.sent.server == self._view.leader and number not in self._ended_calls:
                self._ended_calls.add(number)
                role = self._server_of_role.index(call.sent.to if call.ended else call.sent.server)
                method = "InstallSnapshot" if snapshot_index(call) else "AppendEntries"
                losses.append(Step("lose", roles=1 << role, method=method))
        return list(dict.fromkeys(losses))

    def _pause(self, step: Step) -> Iterator[str]:
        if (pause := min(self._profile.pause_of(step), self._time_left)) > 0:
            self._count_time(pause)
            yield _sleep(pause)

    def _count_time(self, ms: int) -> None:
        self._time_left -= ms
        last = self.timed_steps.pop() if self.timed_steps else WAIT
        self.timed_steps.append(last._replace(pause=last.pause + ms))

    def _repair(self, but: Set[int] = frozenset()) -> Iterator[str]:
        """End all faults, except that some servers stay down or cut off."""
        step = WAIT
        if self._do_commands_flow:
            self._do_commands_flow = False
            yield "cfg.random_commands.stop()"
        yield from self.stop_stalls(step)
        yield from self.set_reliable(step)
        restarted, self._crashed = self._crashed - but, self._crashed & but
        yield from _each(restarted, "cfg.start1({0})\ncfg.connect({0})")
        yield from self._connect_all(but)
        yield from self.stop_holding(step)
        yield from self.release(step)
        if self._has_slow_services:
            self._has_slow_services = False
            yield "cfg.delays.slow_services([])"

    def check_majority(self, step: Step) -> Iterator[str]:
        """Leave a minority down or cut off, end all other faults, and check that the majority makes progress."""
        servers = self.scenario.servers
        if minority := set(self._order(self._crashed | self._disconnected)[: (servers - 1) // 2]):
            yield from self._repair(but=minority)
            yield from self._check_of_majority(servers - len(minority))

    @property
    def _live(self) -> set[int]:
        return set(range(self.scenario.servers)) - self._crashed

    def _order(self, among: Iterable[int]) -> list[int]:
        """The servers in the order in which `target` counts them: the leader first."""
        return sorted(among, key=lambda i: (i != self._view.leader, i))

    def _servers(self, roles: int) -> list[int]:
        return sorted(server for role, server in enumerate(self._server_of_role) if roles >> role & 1)

    def _choose(self, step: Step, among: set[int]) -> list[int]:
        """Return those of the servers that have the step's roles, or else the one that its `target` means."""
        if step.roles:
            return [i for i in self._servers(step.roles) if i in among]
        return [self._order(among)[step.target % len(among)]] if among else []

    def assign_roles(self, step: Step) -> Iterator[str]:
        """Assign the roles."""
        self._server_of_role.sort(key=lambda i: i != self._view.leader)
        yield from ()

    def wait(self, step: Step) -> Iterator[str]:
        """Do nothing: a step has a pause after it."""
        yield from ()

    def get_state(self, step: Step) -> Iterator[str]:
        """Call GetState of all servers, because the paper's rules check the answers."""
        yield from _each(self._live, "cfg.GetState({})")

    def disconnect(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._live - self._disconnected):
            self._disconnected.add(i)
            yield f"cfg.disconnect({i})"

    def connect(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._disconnected):
            self._disconnected.discard(i)
            yield f"cfg.connect({i})"

    def connect_all(self, step: Step) -> Iterator[str]:
        yield from self._connect_all()

    def _connect_all(self, but: Set[int] = frozenset()) -> Iterator[str]:
        yield from _each((self._live if self._partitioned else self._disconnected) - but, "cfg.connect({})")
        self._disconnected &= but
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

    def set_unreliable(self, step: Step) -> Iterator[str]:
        yield from self._worsen("setunreliable")

    def set_long_reordering(self, step: Step) -> Iterator[str]:
        yield from self._worsen("setlongreordering")

    def _worsen(self, method: str) -> Iterator[str]:
        if method not in self._faults:
            self._faults.add(method)
            yield f"cfg.{method}(True)"

    def set_reliable(self, step: Step) -> Iterator[str]:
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
            for name in self._profile.names_of(step.method):
                method = f', "{name}"' if name else ""
                yield f"cfg.delays.{step.kind}({senders}, {receivers}{method})"

    def drop_requests(self, step: Step) -> Iterator[str]:
        """Lose messages, or delay them if the step has a length. The roles are those of this moment."""
        yield from self.assign_roles(step)
        senders, receivers = self._servers(step.roles), self._servers(step.receivers)
        if senders and receivers and len({*senders, *receivers}) > 1:
            self._is_holding = True
            self._has_held |= bool(step.length)
            yield message_fault(step, str(senders), str(receivers), self._profile)

    drop_replies = delay_requests = delay_replies = drop_requests

    def stall(self, step: Step) -> Iterator[str]:
        self._has_stalls = True
        yield stall_line(step, self._profile)

    def stop_stalls(self, step: Step) -> Iterator[str]:
        if self._has_stalls:
            self._has_stalls = False
            yield "cfg.stalls.stop()"

    def hold_service(self, step: Step) -> Iterator[str]:
        for i in self._choose(step, self._live):
            self._has_held, self._held_services[i] = True, step.at
            yield f"cfg.delays.hold_service({i}, {step.at})"

    def stop_holding(self, step: Step) -> Iterator[str]:
        if self._is_holding:
            self._is_holding = False
            yield "cfg.delays.stop_holding()"

    def release(self, step: Step) -> Iterator[str]:
        """Let the held messages arrive: those from the step's roles and of its method, or all."""
        yield from self._end_holds("release", step)

    def lose(self, step: Step) -> Iterator[str]:
        yield from self._end_holds("lose", step)

    def _end_holds(self, how: str, step: Step) -> Iterator[str]:
        if not self._has_held:
            return
        self._has_held = self._is_holding or bool(step.roles)
        senders = self._servers(step.roles or EVERY_ROLE)
        if step.method:
            yield from (f'cfg.delays.{how}({senders}, "{name}")' for name in self._profile.names_of(step.method))
        else:
            for i in senders:
                self._held_services.pop(i, None)
            yield f"cfg.delays.{how}({senders if step.roles else ''})"

    def slow_services(self, step: Step) -> Iterator[str]:
        self._has_slow_services = True
        yield f"cfg.delays.slow_services({self._choose(step, set(self._server_of_role))})"

    def snapshot_every(self, step: Step) -> Iterator[str]:
        """Let services make their snapshots at the multiples of the step's index."""
        yield f"cfg.delays.snapshot_every({self._servers(step.roles)}, {step.at})"

    def start_random_commands(self, step: Step) -> Iterator[str]:
        """Let commands flow to each server that thinks that it leads. `at` has their interval in ms."""
        self._do_commands_flow = True
        yield f"cfg.random_commands.start({step.at / 1000:g})"

    def long_log(self, step: Step) -> Iterator[str]:
        """Send commands to one server, beyond the scenario's limit. The pauses keep the leader's requests small."""
        for i in self._choose(step, self._live):
            self._long_log += step.commands
            self._max_commands += step.commands
            yield from self._start(f"cfg.rafts[{i}].Start({{}})\ncfg.sleep(0.002)", step.commands)

    def start_commands(self, step: Step) -> Iterator[str]:
        """Send commands to one server."""
        for i in self._choose(step, self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})", step.commands)

    def fill(self, step: Step) -> Iterator[str]:
        """Send commands to one server, so that its log ends at the step's index."""
        for i in self._choose(step, self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})", step.at - len(self._view.servers[i].log))

    def start_everywhere(self, step: Step) -> Iterator[str]:
        """Send commands to each server. Only the leader accepts them."""
        most = (self._max_commands - self._commands) // max(1, len(self._live))
        for i in sorted(self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})", min(step.commands, most))

    def start_spaced(self, step: Step) -> Iterator[str]:
        """Send twice as many commands to one server, so close together that their messages overtake each other."""
        for i in self._choose(step, self._live):
            yield from self._start(f"cfg.rafts[{i}].Start({{}})\ncfg.sleep(0.01)", 2 * step.commands)

    def _start(self, line: str, count: int) -> Iterator[str]:
        count = min(count, self._max_commands - self._commands)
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

    def crash_and_restart(self, step: Step) -> Iterator[str]:
        """Crash and restart a server without a pause."""
        for i in self._choose(step, self._live):
            self._disconnected.discard(i)
            yield f"cfg.start1({i})\ncfg.connect({i})"

    def crash_in_save(self, step: Step) -> Iterator[str]:
        """Crash and restart a connected server at an event. The roles are those of this moment."""
        yield from self.assign_roles(step)
        if servers := self._choose(step, self._live - self._disconnected):
            self._time_left -= round(1000 * self._profile.length_of(step))
            yield crash_line(step, str(servers), str(self._servers(step.receivers)), self._profile)

    crash_in_shrinking_save = crash_after_commit = crash_after_reply = crash_in_save


def crash_line(step: Step, servers: str, receivers: str, profile: Profile) -> str:
    """Return the line of a step that crashes one of the servers at an event."""
    method = step.kind.removeprefix("crash_").replace("shrinking_", "")
    arguments = [servers, receivers] if method == "after_reply" else [servers]
    arguments.append(f"{profile.length_of(step):g}")
    if step.at > 1:
        arguments.append(f"nth={step.at}")
    if step.kind == "crash_in_shrinking_save":
        arguments.append("shrinking=True")
    if step.target and method != "in_save":
        arguments.append(f"later={LAST_MOMENTS:g}")
    return f"cfg.crashes.{method}({', '.join(arguments)})"


def message_fault(step: Step, senders: str, receivers: str, profile: Profile) -> str:
    """Return the line of a step that loses or delays messages. Its method has the solution's own name."""
    seconds = f", {profile.length_of(step):g}" if step.length else ""
    method = f', "{step.method}"' if step.method else ""
    return f"cfg.delays.{step.kind}({senders}, {receivers}{seconds}{method})"


def stall_line(step: Step, profile: Profile) -> str:
    """Return the line of a step that stalls threads. `at` tells apart equal lines of a function."""
    function, code = (json.dumps(text, ensure_ascii=False) for text in (step.method, step.code))
    nth = f", nth={step.at}" if step.at > 1 else ""
    return f"cfg.stalls.before({function}, {code}, {profile.length_of(step):g}{nth})"


def _sleep(ms: int) -> str:
    return f"cfg.sleep({ms / 1000:g})"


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
