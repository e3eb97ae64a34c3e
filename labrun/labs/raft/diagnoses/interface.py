"""Diagnoses about what a solution returns to the lab, and puts on applyCh."""

from collections import Counter
from collections.abc import Iterator

from labrpc.harness.wording import counted
from labrun.labs.raft.diagnoses.common import answered_at, where
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.history import HANDLERS
from labrun.labs.raft.model.message_fields import ANSWERS, SPELT
from labrun.labs.raft.model.message_text import field_of_entry
from labwatch.findings.finding import DEFECT, HINT, PITFALL, STAGE, SYMPTOM, WRONG_STEP, Finding, detects, diagnosis
from labwatch.findings.sources import request_built
from labwatch.source import code_patterns
from labwatch.wording import time_of


@diagnosis("empty handler", PITFALL)
def empty_handler(trial: RaftModel) -> Iterator[Finding]:
    """A test has failed, and the handler of one of the paper's RPCs is as empty as in the skeleton."""
    if trial.evidence.error is None:
        return
    requests = Counter(call.sent.request.method for call, _ in trial.received(*HANDLERS))
    for method, count in requests.items():
        service, _, name = method.rpartition(".")
        if name not in HANDLERS.values():
            continue
        for line in code_patterns.empty_handlers(trial.source, service, name):
            yield Finding(
                f"{name} got {counted(count, 'request')}, but it has no code yet: write this handler next",
                quoted=line,
                places=[line],
            )


@diagnosis("wrong return value", DEFECT, explains=(SYMPTOM,))
def wrong_return_value(trial: RaftModel) -> Iterator[Finding]:
    """Start or GetState returned another number of values, or other types."""
    for name, event, expected in (
        ("Start", trial.wrong_start, "(index, term, isLeader), an int, an int and a bool"),
        ("GetState", trial.wrong_state, "(term, isLeader), an int and a bool"),
    ):
        if event is not None:
            said = f"{name}{where(trial.source.head(name))} of server {event.server} did not return {expected}"
            yield Finding(
                said,
                facts=list(trial.action(event)),
                servers=[event.server],
                times=[event.time],
                lines=[trial.source.head(name)],
            )


@diagnosis("wrong term from Start", DEFECT, explains=("Start on a follower", "Start returns another entry", SYMPTOM))
def wrong_term_from_start(trial: RaftModel) -> Iterator[Finding]:
    """Start accepted a command and returned a term in which its server has never been."""
    if trial.has_other_methods:
        return
    shown = {server: {term for _, term, _ in trial.terms[server]} for server in trial.servers}
    for took in trial.started.values():
        terms = trial.terms[took.server]
        if took.leads and terms and took.term not in shown[took.server]:
            term = next((term for time, term, _ in reversed(terms) if time <= took.time), 0)
            begun = {other for server in trial.servers for time, other, _ in trial.terms[server] if time <= took.time}
            if took.term in begun and took.term > term:  # the server may have adopted it without showing it
                continue
            if took.term == term:  # the server has shown no term yet, so it may be in term 0
                continue
            yield Finding(
                f"Start{where(trial.source.head('Start'))} of server {took.server} returned term {took.term} at "
                f"{time_of(took)}, but the server was in term {term}",
                facts=list(trial.action(took)),
                servers=[took.server],
                times=[took.time],
                lines=[trial.source.head("Start")],
            )


@detects("Start on a follower", WRONG_STEP)
def start_on_a_follower(trial: RaftModel) -> Iterator[Finding]:
    """Start accepted a command on a server that had never asked for votes, or had followed a leader since."""
    if trial.n < 2 or trial.has_other_methods or not all(trial.has_field(kind, "term") for kind in ("vote", "append")):
        return
    stood: dict[int, int] = {}  # by server: the term in which it last asked for votes
    followed: dict[int, int] = {}  # by server: the newest term in which it had accepted another server's AppendEntries
    events = [(call.sent.time, call) for call in trial.calls_of("vote")]
    events += [(answered_at(c), c) for c in trial.calls_of("append") if c.yes and c.sent.to != c.sent.server]
    events.sort(key=lambda event: -event[0])
    for took in trial.accepted:
        while events and events[-1][0] <= took.time:
            _, call = events.pop()
            if call.kind == "vote":
                stood[call.sent.server] = call.term
            else:
                followed[call.sent.to] = max(call.term, followed.get(call.sent.to, 0))
        server = took.server
        if took.leads and (server not in stood or stood[server] < followed.get(server, 0) == took.term):
            yield Finding(
                f"Start{where(trial.source.head('Start'))} of server {server} accepted a command at {time_of(took)}, "
                f"though the server had not asked for votes in term {took.term}: only a leader may accept commands",
                events=[took],
                variables=("role",),
                lines=[trial.source.head("Start")],
            )


@diagnosis("placeholder sent", DEFECT, explains=("wrong first index", WRONG_STEP, SYMPTOM, STAGE))
def placeholder_sent(trial: RaftModel) -> Iterator[Finding]:
    """A request has an entry of term 0 after PrevLogIndex 0. No leader has that term."""
    if trial.evidence.error is None or not trial.counts_from_one():
        return
    for call in trial.calls_of("append"):
        if call.previous != 0 or not call.entries:
            continue
        if field_of_entry(call, 0, "term") == 0 and not field_of_entry(call, 0, "command"):
            yield Finding(
                f"server {call.sent.server} sent an entry of term 0 without a command as entry 1, at "
                f"{time_of(call.sent)}",
                "is that the placeholder at index 0, or has Start left its entry empty?",
                places=[trial.source.head("Start"), *trial.places.way_to_call("append")[:2]],
                facts=list(request_built(trial.state, call.sent)) if trial.state else (),
                servers=[call.sent.server],
                times=[call.sent.time],
            )


@diagnosis("wrong first index", DEFECT, explains=("Start returns another entry", SYMPTOM))
def wrong_first_index(trial: RaftModel) -> Iterator[Finding]:
    """The first command of a failed test of the Raft did not get index 1."""
    for took in trial.accepted[:1]:
        if took.index not in (1, None) and trial.evidence.error and (trial.serves_the_test or took.index == 0):
            yield Finding(
                f"Start{where(trial.source.head('Start'))} of server {took.server} returned index {took.index} at "
                f"{time_of(took)}, but the first command must have index 1",
                "is the result off by one" + (", or does a new leader append a no-op?" if took.index else "?"),
                facts=list(trial.action(took)),
                servers=[took.server],
                times=[took.time],
                lines=[trial.source.head("Start")],
            )


@diagnosis("invalid message on applyCh", DEFECT, explains=(SYMPTOM,))
def ignored_message(trial: RaftModel) -> Iterator[Finding]:
    """A message on applyCh had neither CommandValid nor SnapshotValid.

    An empty message may be intended, so one without an index counts only if no server has applied a command.
    """
    ignored = [message for server in trial.servers.values() for message in server.ignored]
    if trial.put or not trial.accepted:
        ignored = [message for message in ignored if message.index]
    if not ignored:
        return
    first = min(ignored, key=lambda message: message.number)
    times = "once" if len(ignored) == 1 else f"{len(ignored)} times"
    index = f"with index {first.index}" if first.index else "and had no CommandIndex either"
    yield Finding(
        f"{times} a message on applyCh was ignored because neither CommandValid nor SnapshotValid was set; the first "
        f"came from server {first.server} at {time_of(first)}, {index}",
        places=list(trial.places.invalid_messages()),
        servers=[first.server],
        times=[first.time],
    )


@detects("unknown names", HINT)
def unknown_names(trial: RaftModel) -> Iterator[Finding]:
    """The log's fields in the messages have names that are not recognised, so most diagnoses do not apply."""
    missing = []
    for fields in trial.classes.values():
        for name in fields.missing:
            if name in ANSWERS:
                missing.append(f"{fields.name} has no bool {SPELT.get(name, 'Success')}")
            elif name in SPELT:
                missing.append(f"{fields.name} has no {SPELT[name]}")
    if missing and trial.started and not (trial.evidence.error and trial.evidence.error.line):
        yield Finding(
            f"unknown, because messages differ from Figure 2: {'; '.join(missing)}",
            "can you use the paper's names, so that the lab can look for mistakes?",
        )
