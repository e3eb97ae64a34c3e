"""Diagnoses of a service that changes a command, which Raft's log and the Raft's later messages also contain."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import islice
from typing import Any

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.service.service_model import ServiceIndex
from labwatch.command_summary import describe_command
from labwatch.findings.fact import Fact
from labwatch.findings.finding import DEFECT, SYMPTOM, WRONG_STEP, Finding, Link, detects
from labwatch.findings.state_index import StateIndex, concerns
from labwatch.state.recording import Change
from labwatch.state.values import Key, path_text

BLAMED_ON_RAFT = ("two commands", "different commands")  # the kinds of findings that a changed command causes


@detects("changes a command", DEFECT, explains=(WRONG_STEP, SYMPTOM))
def changed_command(service: ServiceIndex) -> Iterator[Finding]:
    """A command came out of applyCh with other contents than Start had received, after its leader had applied it.

    In this way, a service makes a correct Raft break a rule.
    """
    started = {repr(took.command) for took in service.trial.accepted}
    for entry in service.log.values():
        before, first = entry.took.command, entry.applied.get(entry.took.server)
        if first is None or repr(first.command) != repr(before):
            continue
        for applied in entry.applied.values():
            differs = getattr(before, "fields", None) != getattr(applied.command, "fields", None)
            if applied.number > first.number and repr(applied.command) not in started and differs:
                yield Finding(
                    f"entry {entry.index} was {describe_command(before)} when server {first.server} applied it, and "
                    f"{describe_command(applied.command)} at server {applied.server}",
                    "does the service change a command that it got from applyCh, and that is still in Raft's log?",
                    places=service.places.applying(),
                    facts=[fact for found in islice(changed_in_log(service.trial), 1) for fact in found.facts],
                    servers=[first.server, applied.server],
                )


@detects("changes a command", DEFECT, explains=BLAMED_ON_RAFT)
def changed_in_log(trial: RaftModel) -> Iterator[Finding]:
    """A line outside the Raft has changed an entry of the Raft's log. The trial may have passed nevertheless."""
    state = trial.state
    if state is None:
        return
    by_line: dict[object, list[Change]] = defaultdict(list)
    for change in state.in_order:
        line = change.origin.line
        is_from_outside = change.owner.part == "server" and line and not trial.source.has_file(line.file)
        if is_from_outside and _is_sent(change) and concerns(change, trial.field("log")):
            by_line[line].append(change)
    for changes in by_line.values():
        spread = next((change for change in changes if trial.evidence.error and _may_have_spread(trial, change)), None)
        change = spread or changes[0]
        owner, line = change.owner, change.origin.stack[0]
        same = (c for c in state.in_order if c.origin == change.origin and c.owner.part != "server")
        sharing = _sharing(state, change)
        yield Finding(
            f"at {change.time:.3f} s, {line.function} ({line}) changed a command in the log of server {owner.server}: "
            f"{path_text(change.path)}, so a server that gets this entry later, or restarts, applies another command",
            "is a dict, list or object copied on its way into a command, and out of one?",
            certainty="warning",
            link=Link.POSSIBLE if spread else Link.NONE,
            blamed=line,
            facts=[*state.facts([change, *islice(same, 1)]), *sharing],
            lines=[fact.stack[0] for fact in sharing],
            servers=[owner.server],
            times=[change.time],
        )


def _may_have_spread(trial: RaftModel, change: Change) -> bool:
    """Whether a server has applied or sent an entry after a change of it. In doubt, the answer is True."""
    index = _index_of(trial, change)
    if index is None:
        return True
    server = change.owner.server
    for message in trial.servers[server].messages:
        if message.index == index and message.number > change.origin.event:
            return True
    for call in trial.calls_of("append"):
        has_arrived_later = call.sent.server == server and call.sent.number > change.origin.event and call.began
        if has_arrived_later and (call.previous is None or call.previous < index <= call.last):
            return True
    return False


def _index_of(trial: RaftModel, change: Change) -> int | None:
    """Return the index of a changed entry, if the messages have confirmed the indices of a list as the log."""
    position = next((step.value for step in change.path if isinstance(step, Key)), None)
    for instance in trial.reading.instances if trial.reading else ():
        if instance.owner == change.owner and type(position) is int:
            old, new = instance.log.before(change), instance.log.after(change)
            if old and new and position < len(new.items) and old.items[position] != new.items[position]:
                return new.first + position
    return None


def _sharing(state: StateIndex[Any], change: Change) -> list[Fact]:
    """Describe the line that has made a changed part of the log a part of the service's own fields, or the reverse."""
    for alias in state.recording.aliases:
        paths = {owner.part == "server": path for owner, path in (alias.first, alias.second)}
        in_log = paths.get(True)
        is_on_server = alias.first[0].server == change.owner.server and len(paths) == 2
        if is_on_server and in_log == change.path[:-1] and alias.origin.stack:
            text = f"{path_text(paths[False])} and {path_text(paths[True])} are one object from here on"
            return [Fact.at(alias.origin, change.owner._replace(part="service"), text)]
    return []


def _is_sent(change: Change) -> bool:
    """Whether labgob encodes the changed part of an entry."""
    return not any(name.startswith("_") for name in change.variable[1:])
