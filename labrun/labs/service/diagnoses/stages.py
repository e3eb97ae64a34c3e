"""The stages of a clerk's operation, in labs 3 and 4. The first one that has not happened explains a hang."""

import ast
import functools
import math
import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from labrpc.harness.wording import counted, named_servers
from labrun.labs.raft.diagnoses import stages as raft
from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.raft.diagnoses.log_stages import applies
from labrun.labs.service.diagnoses.execution import Execution, footprint_of
from labrun.labs.service.diagnoses.handling import Handler, last_decision_of_clerk, lines_of, way_to_call
from labrun.labs.service.diagnoses.without_messages import PhaseOfStandIns, has_stand_ins, latest_election
from labrun.labs.service.service_model import CLOCK_SKEW, AnyOperation, ServiceIndex, looks_refused, reply_of
from labwatch import journal as j
from labwatch.detectors.locks import line_of
from labwatch.findings.examined_model import Scene
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, about_operation, detects, first_missing
from labwatch.source import Line
from labwatch.source.code_patterns import misread_timeout
from labwatch.source.lines import distinct
from labwatch.wording import describe_fields, time_of
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall

LONG = 3.0  # s that an operation does not need while all servers are connected
NOT_LEADER = re.compile(r"(wrong|not).?leader", re.IGNORECASE)


def hanging_operation(harness: Any) -> AnyOperation | None:
    """Return the operation that has failed a test by not returning.

    If the test has reached its time limit, or has a wait of its own, this is the oldest open operation.
    """
    if harness.hanging:
        return harness.hanging
    operations = [*(call.operation for call in harness.clerk_calls), *harness.history]
    still_open = [operation for operation in operations if operation.returned == math.inf]
    return min(still_open, key=lambda operation: operation.called, default=None)


def scene_of_hang(services: Sequence[ServiceIndex]) -> Scene:
    """Return the scene of a trial whose operation has not returned. `services` has the index of each group."""
    operation = hanging_operation(services[0].harness)
    return Scene(operation=footprint_of(services, [operation]) if operation else None)


class OpenOperationCalls:
    """The operation that has not returned, and its recent Calls to the servers of one group."""

    def __init__(self, service: ServiceIndex) -> None:
        self.service = service
        self.trial = service.trial
        self.phase = PhaseOfStandIns(self.trial) if has_stand_ins(self.trial) else LastPhase(self.trial)
        self.since = self.phase.end - LONG
        self.operation = hanging_operation(service.harness)
        self._all_calls = [call for call in service.calls(self.operation) if call.server in self.trial.numbers]
        self.calls = [call for call in self._all_calls if call.ended > self.since]
        leader = self.phase.leader
        self.to_leader = [call for call in self.calls if leader and call.server == leader.server]

    def __str__(self) -> str:
        return self.operation.as_call if self.operation else "the operation"

    @property
    def clerk(self) -> list[Line]:
        return self.service.clerk(self.operation) if self.operation else []

    def started(self, call: ClerkCall) -> list[j.Took]:
        """Return the commands that a server has passed to Start for a request, or may have."""
        return [entry.took for entry in self.service.started_for(call)]

    @property
    def answered_by_others(self) -> list[ClerkCall]:
        """The Calls with a reply, the newest first, if the group has a leader and no Call went to it."""
        if self.to_leader or not self.phase.leader:
            return []
        return [call for call in reversed(self.calls) if call.reply is not None]

    @property
    def at_deposed_leader(self) -> ClerkCall | None:
        """The last Call that a deposed leader has passed to Start and answered, unless a Call went to the leader."""
        return next(filter(self.started, self.answered_by_others), None)

    @functools.cached_property
    def at_lagging_server(self) -> ClerkCall | None:
        """The last Call that a follower or a cut-off leader has answered from old data, if none went to the leader."""
        if self.phase.leader is None:
            return None
        long_applied = self.service.last_applied(self.phase.leader.server, self.since)
        for call in self.answered_by_others:
            if not _says_not_leader(call) and self.phase.applied(call.server) < long_applied:
                return call
        return None

    @property
    def is_kept_from_leader(self) -> bool:
        """Whether the clerk only gets replies that say nothing about the leader's state."""
        if self.at_deposed_leader or self.at_lagging_server:
            return True
        is_delayed = any(call.reply is None for call in self.calls[:-1])  # the leader's turn may still come
        answered = self.answered_by_others
        return bool(answered) and all(map(_says_not_leader, answered)) and not is_delayed

    @functools.cached_property
    def open_call(self) -> ClerkCall | None:
        """The Call whose handler still waits. A clerk with a timeout of its own may have left many at the leader."""
        at_leader = [call for call in self.to_leader if call.ended == math.inf]
        if at_leader and all(call.reply is None for call in self.to_leader):
            return at_leader[0]
        return self.calls[-1] if self.calls and self.calls[-1].ended == math.inf else None

    def waiting_lines(self) -> list[Line]:
        """Return the line at which the operation's handler waits, and the caller whose loop repeats that wait."""
        call = self.open_call
        if call is None:
            return []
        stack = Handler.of(self.service, call).waiting_lines(call.method.rpartition(".")[2], call.server)
        loops = [line for line in stack if self.service.source.is_inside(line, ast.While)]
        return distinct([*stack[:1], *loops[:1]])

    def recorded_like(self, call: ClerkCall) -> ClerkCall:
        """Return a Call, or an earlier one with its server and reply if the recording has ended before it."""
        state = self.trial.state
        if state is None or call.sent <= state.end:
            return call
        for other in reversed(self._all_calls):
            if (other.server, other.reply) == (call.server, call.reply) and other.ended <= state.end:
                return other
        return call

    def facts_of_handler(self, call: ClerkCall) -> list[Fact]:
        """Describe how a handler came to its reply, and how its server executed the operation."""
        call = self.recorded_like(call)
        handler = Handler.of(self.service, call)
        facts = handler.last_decisions()
        if call.reply is not None:
            facts += handler.reply_line(f"answered {describe_fields(reply_of(call))}")
        started = self.started(call)
        execution = Execution.at(self.service, call.server, started[0].index or 0) if started else None
        if execution and not self.service.is_read(self.operation):
            # A service rightly skips a repeated operation, so that decision comes last.
            facts += [*islice(execution.why_not_remembered(), 1), *execution.why(self.operation)[:1]]
        return facts

    @functools.cached_property
    def facts(self) -> list[Fact]:
        """The facts about the last Call that matters, and the clerk's last decision."""
        answered = [call for call in self.to_leader if call.reply is not None]
        calls = answered or self.to_leader or self.calls
        if not calls:
            return []
        return [*self.facts_of_handler(calls[-1]), *last_decision_of_clerk(self.service, calls[-1])]


def _says_not_leader(call: ClerkCall) -> bool:
    return NOT_LEADER.search(str(reply_of(call))) is not None


def in_the_raft(found: Finding) -> Finding:
    return found.after("in the Raft")


@detects("applyCh not read", STAGE)
def service_reads(hang: OpenOperationCalls) -> Iterator[Finding]:
    """This comes before the Raft's stages, because a Raft cannot apply an entry that its service does not take."""
    trial, phase, places = hang.trial, hang.phase, hang.service.places
    blocked = {thread.server for thread in trial.evidence.threads if thread.call.endswith("Channel.put")}
    if isinstance(phase, PhaseOfStandIns) and phase.leader and phase.is_leader_blocked:
        blocked.add(phase.leader.server)
    for server in phase.servers:
        known, reader = trial.servers[server], places.applying()
        since = known.messages[-1].time if known.messages else 0.0
        if server in blocked and since < hang.since:
            said = f"the service of server {server} has not read applyCh since {since:.3f} s, and its Raft waits for it"
            if reader and (reason := places.why_uncalled(reader[:1])):
                yield Finding(f"{said}: {reason}", servers=[server], times=[since], lines=reason.lines)
            yield Finding(
                said,
                "where does the thread that reads it wait, or has it ended?",
                places=reader,
                servers=[server],
                times=[since],
            )
        is_snapshot_last = known.applied_snapshots and known.applied_snapshots[-1] is known.messages[-1]
        if is_snapshot_last and not has_stand_ins(trial) and (install := _unused_install(hang.service)):
            yield Finding(
                f"the service of server {server} got a snapshot at {since:.3f} s, and no entry after it, and never "
                f"calls its Raft's CondInstallSnapshot ({install})",
                "should the service call it, or the Raft install a snapshot by itself?",
                places=reader[:1],
                servers=[server],
                times=[since],
                lines=[install],
            )


def _unused_install(service: ServiceIndex) -> Line | None:
    """The Raft's CondInstallSnapshot, if it does more than return and the service has no call of it."""
    for function, line in service.trial.source.functions("CondInstallSnapshot"):
        does_work = any(isinstance(node, ast.Assign | ast.Call) for node in ast.walk(function))
        if does_work and not service.source.uses(function.name):
            return line
    return None


@detects("stalled stage", STAGE)
def raft_works(hang: OpenOperationCalls) -> Iterator[Finding]:
    if has_stand_ins(hang.trial):
        return
    if hang.phase.has_majority and (found := first_missing(raft.STAGES, hang.phase)):
        waiting = {thread.server for thread in hang.trial.evidence.threads if thread.call.endswith("Channel.put")}
        if found.kind == applies.kind and found.servers[0] in waiting:
            yield _slow_service(hang, found.servers[0])
        if not hang.trial.evidence.trusts_base:
            yield in_the_raft(found)


def _slow_service(hang: OpenOperationCalls, server: int) -> Finding:
    """The Raft has committed entries left, but it waits in `put` until its service takes the next one."""
    messages = hang.trial.servers[server].messages
    recent = sum(message.time > hang.since for message in messages)
    reader = hang.service.places.applying()
    threads = (each for each in hang.trial.evidence.threads if each.server == server and each.stack)
    waiting = (each for each in threads if reader and each.stack[-1].function.endswith(reader[0].function))
    return Finding(
        f"the service of server {server} took only {counted(recent, 'message')} from applyCh in the last {LONG:g} s, "
        f"and its Raft waits in `put` with entries up to {hang.phase.wanted}",
        kind="slow service",
        servers=[server],
        times=[hang.since, hang.phase.end],
        quoted=next((line_of(hang.trial, thread) for thread in waiting), None),
        places=reader,
    )


@detects("handler waits", STAGE)
def handler_returns(hang: OpenOperationCalls) -> Iterator[Finding]:
    call = hang.open_call
    if call is None or call.sent >= hang.since:
        return
    lines, started = hang.waiting_lines(), hang.started(call)
    where = f" at {lines[0]}" if lines else ""
    observation = f"a handler of server {call.server} has waited{where} for {hang} since {call.sent:.3f} s"
    places = hang.service.places.handler(call.method)
    if not started and _went_to_a_leader(hang, call):
        observation += ", without passing it to Start, although that server led"
        question = "what does the handler wait for, and which line should end that wait?"
    elif not started:
        observation += ", and Start has accepted no command for it"
        question = "does a follower refuse at once?"
    elif hang.phase.leader and started[0].term != hang.phase.term:
        observation += f", in term {started[0].term}, and {hang.phase.leader} leads term {hang.phase.term}"
        question = _ask_about_timeout(hang, lines, ", in case the leader is deposed")
    elif hang.phase.applied(call.server) < (started[0].index or 0):
        observation += f", and Raft has not delivered entry {started[0].index}"
        question = _ask_about_timeout(hang, lines)
    else:
        observation += f", although Raft has delivered the entries up to {hang.phase.applied(call.server)}"
        question = "is the handler woken, also for a repeated operation, or before it begins to wait?"
        places += hang.service.places.applying()
    facts = hang.facts_of_handler(call)
    yield Finding(
        observation, question, servers=[call.server], times=[call.sent], lines=lines, places=places, facts=facts
    )


def _ask_about_timeout(hang: OpenOperationCalls, lines: list[Line], reason: str = "") -> str:
    """Ask whether a handler gives up. If its line seems to have a timeout, say what the number means instead."""
    misreading = misread_timeout(lines[0], hang.trial.evidence.source) if lines else ""
    return misreading or f"does the handler or the clerk give up after a timeout{reason}?"


def _went_to_a_leader(hang: OpenOperationCalls, call: ClerkCall) -> bool:
    """Whether a Call's server was the newest leader when the clerk sent it."""
    if has_stand_ins(hang.trial):
        election = latest_election(hang.trial, call.sent)
        return election is not None and election.server == call.server
    earlier = [append for append in hang.trial.calls_of("append") if append.sent.time <= call.sent]
    newest = max(earlier, key=lambda append: append.term, default=None)
    return newest is not None and newest.sent.server == call.server


@detects("clerk misses the leader", STAGE)
def clerk_asks_the_leader(hang: OpenOperationCalls) -> Iterator[Finding]:
    if not hang.operation or not hang.phase.leader or hang.to_leader:
        return
    receivers = named_servers({call.server for call in hang.calls}) if hang.calls else "these servers"
    observation = (
        f"in the last {LONG:g} s, the clerk sent {counted(len(hang.calls), 'request')} for {hang} to {receivers}, "
        f"while {hang.phase.leader} led"
    )
    question = "does it try every server, also after a timeout?"
    places = [*hang.clerk, *(helper for line in hang.clerk for helper in hang.service.places.helpers(line))]
    facts = []
    first_lines = []
    if call := hang.at_deposed_leader:
        observation += f"; server {call.server}, a deposed leader, replied {describe_fields(reply_of(call))}"
        question = "is that reply right, and does the clerk then try the next server?"
        places[1:1] = hang.service.places.handler(call.method)[-1:]
    elif call := hang.at_lagging_server:
        observation += f"; server {call.server}, which lags behind, replied {describe_fields(reply_of(call))}"
        question = "does the clerk try the next server after that reply?"
        facts = hang.facts_of_handler(call)
        if not _asks_for_role(hang, call):
            question = "does the handler check that its server leads before it refuses a request?"
            first_lines = lines_of(facts[:1])
    if lines := hang.waiting_lines():
        observation += f"; its handler waits at {lines[0]}"
    all_calls = hang.service.calls(hang.operation)
    until = call.ended + CLOCK_SKEW if call else math.inf  # its reaction to the reply that the observation quotes
    of_clerk = last_decision_of_clerk(hang.service, all_calls[-1], until) if all_calls else []
    facts = [*facts, *of_clerk] if first_lines else [*of_clerk, *facts]
    yield Finding(observation, question, places=places, lines=first_lines, facts=facts)


def _asks_for_role(hang: OpenOperationCalls, call: ClerkCall) -> bool:
    """Whether a Call's handler names GetState. A cut-off leader passes that check."""
    handlers = {(line.file, line.function) for line in hang.service.places.handler(call.method)}
    for line in hang.service.source.uses("GetState"):
        callers = [line, *hang.service.source.uses(line.function)]  # the line may be in a helper
        if any((caller.file, caller.function) in handlers for caller in callers):
            return True
    return False


@detects("clerk retries in vain", STAGE)
def clerk_accepts_the_reply(hang: OpenOperationCalls) -> Iterator[Finding]:
    """The leader's handler calls Start, and then gives a reply that the clerk accepts."""
    answered = [call for call in hang.to_leader if call.reply is not None]
    if not answered:
        return
    call = answered[-1]
    observation = (
        f"the clerk still repeats {hang}, to which the leader, server {call.server}, last replied after "
        f"{1000 * (call.ended - call.sent):.0f} ms with {describe_fields(reply_of(call))}"
    )
    places = [*hang.service.places.handler(call.method), *hang.clerk]
    started = hang.started(call)
    if not started:
        observation += ", without passing it to Start"
    elif applied := hang.trial.put.get(started[0].index or 0, {}).get(call.server):
        observation += f"; Raft delivered its entry {applied.index} at {time_of(applied)}"
        places += hang.service.places.applying()
    if lines := hang.waiting_lines():
        observation += f"; its handler waits at {lines[0]}"
    deciding = Handler.of(hang.service, hang.recorded_like(call)).deciding_lines()
    of_clerk = lines_of(last_decision_of_clerk(hang.service, call)) or hang.clerk[:1]
    first_call = hang.service.calls(call.operation)[0]  # the recording may end before the last one
    calling = way_to_call(hang.service, hang.service.in_journal(first_call))[:1]
    is_accepted = not looks_refused(call) and reply_of(call)
    yield Finding(
        observation,
        "is that reply right, and does the clerk accept it?",
        servers=[call.server],
        times=[call.sent, call.ended],
        places=places,
        lines=[*of_clerk, *deciding, *calling] if is_accepted else deciding,
        facts=hang.facts,
    )


OF_SERVERS = [service_reads, raft_works, *about_operation(handler_returns)]
OF_CLERK = about_operation(clerk_asks_the_leader, clerk_accepts_the_reply)


@detects("stalled operation", STAGE)
def stalled_operation(service: ServiceIndex) -> Iterator[Finding]:
    if service.trial.evidence.is_hang:
        hang = OpenOperationCalls(service)
        yield first_missing([*OF_SERVERS, *OF_CLERK], hang) or Finding(facts=hang.facts)
