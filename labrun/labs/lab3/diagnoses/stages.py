"""The stages of a clerk's operation, in labs 3 and 4. The first one that has not happened explains a hang."""

from __future__ import annotations

import ast
import functools
import math
from collections.abc import Iterator
from typing import TYPE_CHECKING

from labrpc.harness.wording import counted, describe_fields, named_servers, time_of
from labrun.labs.lab2.diagnoses import stages as raft
from labrun.labs.lab2.diagnoses.last_phase import LastPhase
from labrun.labs.lab2.diagnoses.log_stages import applies
from labrun.labs.lab3.diagnoses.operations import follow, last_decisions
from labrun.labs.lab3.service_model import CLOCK_SKEW, ServiceIndex, fields_of
from labwatch import journal as j
from labwatch.detectors.locks import line_of
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, detects, first_missing
from labwatch.source import Line

if TYPE_CHECKING:
    from kvraft._harness.clerk_calls import ClerkCall

LONG = 3.0  # s that an operation does not need while all servers are connected


class Hang:
    """The operation that has not returned, and its recent Calls to the servers of one group."""

    def __init__(self, service: ServiceIndex) -> None:
        self.service, self.trial, self.phase = service, service.trial, LastPhase(service.trial)
        self.since, harness = self.phase.end - LONG, service.harness
        known = [*(call.operation for call in harness.clerk_calls), *harness.history]
        self.operation = harness.hanging or next((o for o in known if o.returned == math.inf), None)
        own = (call for call in harness.clerk_calls if call.operation is self.operation)
        self.calls = [call for call in own if call.server in self.trial.numbers and call.ended > self.since]
        self.to_leader = [call for call in self.calls if self.phase.leader and call.server == self.phase.leader.server]

    def __str__(self) -> str:
        return self.operation.as_call if self.operation else "the operation"

    @property
    def clerk(self) -> list[Line]:
        return self.service.clerk(self.operation) if self.operation else []

    def started(self, call: ClerkCall) -> list[j.Took]:
        """The commands that a server passed to Start while it had a request."""
        accepted = (took for took in self.trial.accepted if took.server == call.server)
        return [took for took in accepted if call.sent - CLOCK_SKEW <= took.time <= call.ended + CLOCK_SKEW]

    @property
    def at_deposed_leader(self) -> ClerkCall | None:
        """The last Call that a deposed leader has passed to Start and answered, unless a Call went to the leader."""
        if self.to_leader or not self.phase.leader:
            return None
        return next((call for call in reversed(self.calls) if call.reply is not None and self.started(call)), None)

    @functools.cached_property
    def facts(self) -> list[Fact]:
        state, operation = self.trial.state, self.operation
        if state is None or operation is None:
            return []
        if self.service.calls(operation):  # a service rightly skips a repeated operation, so that decision comes last
            places = self.service.places
            applying = {helper.function for line in places.applying()[:1] for helper in places.helpers(line)}
            facts = follow(state, self.service, operation)
            return sorted(facts, key=lambda fact: any(line.function in applying for line in fact.stack[:1]))
        return [fact for call in (self.to_leader or self.calls)[-1:] for fact in last_decisions(state, call)]


def in_the_raft(found: Finding) -> Finding:
    return found.after("in the Raft")


@detects("applyCh not read", STAGE)
def service_reads(hang: Hang) -> Iterator[Finding]:
    """This comes before the Raft's stages, because a Raft cannot apply an entry that its service does not take."""
    trial, phase, places = hang.trial, hang.phase, hang.service.places
    blocked = {thread.server for thread in trial.evidence.threads if thread.call.endswith("Channel.put")}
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
        if is_snapshot_last and (install := _unused_install(hang.service)):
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
def raft_works(hang: Hang) -> Iterator[Finding]:
    if hang.phase.has_majority and (found := first_missing(raft.STAGES, hang.phase)):
        waiting = {thread.server for thread in hang.trial.evidence.threads if thread.call.endswith("Channel.put")}
        if found.kind == applies.kind and found.servers[0] in waiting:
            yield _slow_service(hang, found.servers[0])
        yield in_the_raft(found)


def _slow_service(hang: Hang, server: int) -> Finding:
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
def handler_returns(hang: Hang) -> Iterator[Finding]:
    for call in (call for call in hang.calls[-1:] if call.ended == math.inf and call.sent < hang.since):
        line, started = _waiting_line(hang.service, call), hang.started(call)
        said = f"a handler of server {call.server} has waited{f' at {line}' if line else ''} for {hang}"
        said += f" since {call.sent:.3f} s"
        if not started:
            said, question = f"{said}, without passing it to Start", "does a follower refuse at once?"
        elif started[0].term != hang.phase.term:
            said += f", in term {started[0].term}, and {hang.phase.leader} leads term {hang.phase.term}"
            question = "does the handler or the clerk give up after a timeout, in case the leader is deposed?"
        else:
            said += f", although entries up to {hang.phase.applied(call.server)} came out of applyCh"
            question = "is the handler woken, also for a repeated operation, or before it begins to wait?"
        places = [*hang.service.places.handler(call.method), *hang.service.places.applying()]
        yield Finding(
            said, question, servers=[call.server], times=[call.sent], lines=[line], places=places, facts=hang.facts
        )


def _waiting_line(service: ServiceIndex, call: ClerkCall) -> Line | None:
    """The line at which the handler of a Call waits, if all such handlers of its server wait at the same one."""
    method = call.method.rpartition(".")[2]
    threads = (thread for thread in service.trial.evidence.threads if thread.server in (call.server, None))
    handlers = (thread for thread in threads if thread.stack[-1].function.rpartition(".")[2] == method)
    of_server = (thread for thread in handlers if not thread.call.endswith("Call"))  # a clerk has a Get, too
    lines = {line_of(service.trial, thread) for thread in of_server}
    return lines.pop() if len(lines) == 1 else None


@detects("clerk misses the leader", STAGE)
def clerk_asks_the_leader(hang: Hang) -> Iterator[Finding]:
    if hang.operation and hang.phase.leader and not hang.to_leader:
        asked = f" to {named_servers({call.server for call in hang.calls})}" if hang.calls else " to these servers"
        observation = (
            f"in the last {LONG:g} s, the clerk sent {counted(len(hang.calls), 'request')} for {hang}{asked}, while "
            f"{hang.phase.leader} led"
        )
        question = "does it try every server, also after a timeout?"
        places = [*hang.clerk, *(helper for line in hang.clerk for helper in hang.service.places.helpers(line))]
        if call := hang.at_deposed_leader:
            observation += f"; server {call.server}, a deposed leader, replied {describe_fields(fields_of(call.reply))}"
            question = "is that reply right, and does the clerk then try the next server?"
            places[1:1] = hang.service.places.handler(call.method)[-1:]
        yield Finding(
            observation,
            question,
            places=places,
            facts=[fact for fact in hang.facts if fact.owner == f"client {hang.operation.client}"],
        )


@detects("clerk retries in vain", STAGE)
def clerk_accepts_the_reply(hang: Hang) -> Iterator[Finding]:
    """The leader's handler calls Start, and then gives a reply that the clerk accepts."""
    for call in [call for call in hang.to_leader if call.reply is not None][-1:]:
        said = (
            f"the clerk still repeats {hang}, to which the leader, server {call.server}, last replied after "
            f"{1000 * (call.ended - call.sent):.0f} ms with {describe_fields(fields_of(call.reply))}"
        )
        places = [*hang.service.places.handler(call.method), *hang.clerk]
        question = "is that reply right, and does the clerk accept it?"
        started = hang.started(call)
        if not started:
            said += ", without passing it to Start"
        elif applied := hang.trial.put.get(started[0].index or 0, {}).get(call.server):
            said += f"; its entry {applied.index} came out of its applyCh at {time_of(applied)}"
            places += hang.service.places.applying()
        yield Finding(
            said, question, servers=[call.server], times=[call.sent, call.ended], places=places, facts=hang.facts
        )


OF_SERVERS = [service_reads, raft_works, handler_returns]
OF_CLERK = [clerk_asks_the_leader, clerk_accepts_the_reply]


@detects("stalled operation", STAGE)
def stalled_operation(service: ServiceIndex) -> Iterator[Finding]:
    if service.trial.evidence.is_hang:
        hang = Hang(service)
        yield first_missing([*OF_SERVERS, *OF_CLERK], hang) or Finding(facts=hang.facts)
