"""An index of a service's trial: the Calls and the log entries that belong to each operation of a clerk.

    service = ServiceModel(evidence).service
    service.calls(operation)      # to servers, in order
    service.entries(operation)    # that servers passed to Start for it, in order

A service makes its own commands, so a command is recognised by its words. It belongs to a recent Put or Append whose
value it contains. Otherwise it belongs to the request whose handler has passed it to Start, or without a recording to
the waiting request with which it shares most. Clients write the same values again in each phase of a test, so only the
last operations of each clerk count. An entry without operations is unknown: it may stand for any waiting request.

The index knows the operations of a key/value clerk. For other operations, a subclass overrides the methods under
"what depends on the operations".

If a service's command cannot be decoded, a report cannot say whether an operation has reached the log.
"""

import bisect
import contextlib
import functools
import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

import labgob
from labrpc import Request
from labrun.labs.raft.apply_channel import explain_message, lines_that_use_channel, receipts_in
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.service.places import ServicePlaces
from labwatch import journal as j
from labwatch.command_summary import MAX_SHOWN
from labwatch.declared_fields import as_declared
from labwatch.findings.examined_model import CallResult, PassedArgument
from labwatch.source import Source
from labwatch.source.data_flow import calls_to
from labwatch.source.lines import Line
from labwatch.stacks.source_files import name_of
from labwatch.state.recording import Change, Part
from labwatch.state.values import Key
from labwatch.trial_model import Call
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall
lazy from labrun.labs.service.harness.trial import ServiceTrial

CLOCK_SKEW = 0.001  # s by which the journal's clock may be behind the history's
MIN_SIMILARITY = 0.5  # the share of a request's fields that its command must have
REFUSAL = re.compile(r"wrong|not.?(ready|leader)|time.?out|retry|(^|\.)err(?!.?no.?key)", re.IGNORECASE)

AnyOperation = Any
"""An operation of any clerk. All have `kind`, `client`, `called`, `returned` and `as_call`."""


@dataclass(eq=False)
class AcceptedEntry:
    """A command that Start accepted."""

    took: j.Took
    index: int
    operations: list[AnyOperation]  # several in a batch; none if the command was not recognised
    is_legible: bool  # whether the command's words show its operations
    request: Call | None  # whose handler has called Start, if the recording shows that
    applied: dict[int, j.Applied] = field(default_factory=dict)  # by server: when it first came out of its applyCh

    @property
    def committed(self) -> float:
        """The time (s) when the first server applied the entry; infinite if none did."""
        return min((applied.time for applied in self.applied.values()), default=math.inf)


class ServiceIndex:
    """The operations of a trial, with their Calls, and their entries in the log of one group.

    `source` is the service's, and `start` the name of its function that makes a server.
    """

    read_kind = "Get"
    write_kinds: tuple[str, ...] = ("Put", "Append")
    part: Part = "service"  # the word for its servers in the recording

    def __init__(self, trial: RaftModel, source: Source, start: str) -> None:
        self.trial = trial
        self.harness: ServiceTrial = trial.evidence.harness
        self.source = source
        self.places = ServicePlaces(source, start)

        self._calls: dict[int, list[ClerkCall]] = defaultdict(list)  # by the id of an operation
        self._of_clerks: dict[int, list[AnyOperation]] = defaultdict(list)
        self._echoes: list[ClerkCall] = []
        for call in self.harness.clerk_calls:
            if call.operation.kind not in (self.read_kind, *self.write_kinds):
                continue  # part 4B has the operations of two services
            if call.echo_of is not None:  # the echo of a Get is an operation of its own, but none of the clerk's
                self._echoes.append(call)
            elif id(call.operation) not in self._calls:
                self._of_clerks[call.clerk].append(call.operation)
            self._calls[id(call.operation)].append(call)
        self.operations: list[AnyOperation] = [calls[0].operation for calls in self._calls.values()]  # with Calls

        self._all_entries = [self._recognise(took) for took in trial.accepted]
        self._entries: dict[int, list[AcceptedEntry]] = defaultdict(list)  # by the id of an operation
        for entry in self._all_entries:
            for operation in entry.operations:
                self._entries[id(operation)].append(entry)
        self.log = self._applied_entries_by_index()

    def _applied_entries_by_index(self) -> dict[int, AcceptedEntry]:
        """Return for each index the entry whose command the servers have applied, and tell it who has."""
        entries = {entry.took.number: entry for entry in self._all_entries}
        log = {}
        for index, took in self.trial.applied_starts.items():
            log[index] = entries[took.number]
            log[index].applied = self.trial.put[index]
        return log

    # --- what depends on the operations ---

    def written_value(self, operation: AnyOperation) -> str:
        """Return the text by which a write is recognised in commands, messages and fields, or ""."""
        return "" if self.is_read(operation) else operation.value

    def is_argument(self, operation: AnyOperation, name: str, value: object) -> bool:
        """Whether a field of a request or a reply has the operation's own argument or result."""
        return value in (operation.key, operation.value)

    def has_empty_result(self, read: AnyOperation) -> bool:
        """Whether a read has returned what a reply has if its handler leaves the result out."""
        return not read.value

    def is_store(self, change: Change) -> bool:
        """Whether a change looks like the execution of a write: it stores a string under a key."""
        return isinstance(change.new, str) and any(isinstance(step, Key) for step in change.path)

    # --- Calls ---

    def is_read(self, operation: AnyOperation) -> bool:
        return bool(operation.kind == self.read_kind)

    def calls(self, operation: AnyOperation) -> Sequence[ClerkCall]:
        return self._calls.get(id(operation), ())

    def answer(self, operation: AnyOperation) -> ClerkCall | None:
        """Return the last Call that ended before the operation returned."""
        ended = (call for call in self.calls(operation) if call.ended <= operation.returned and call.ended < math.inf)
        return max(ended, key=lambda call: call.ended, default=None)

    def in_journal(self, call: ClerkCall) -> Call | None:
        """Return the journal's events of a clerk's Call, unless the journal has dropped them."""
        return self.trial.evidence.all_calls.get(call.request.number)

    def handling_period(self, call: ClerkCall) -> tuple[float, float]:
        """Return the times (s) at which a Call's handler began and ended. The network may delay request and reply."""
        events = self.in_journal(call)
        if events and events.began and events.ended:
            return events.began.time, events.ended.time
        return call.sent, call.ended

    def handler(self, operation: AnyOperation) -> list[Line]:
        """Return the functions of the server that handle the requests for an operation."""
        calls = self.calls(operation)
        return self.places.handler(calls[0].method) if calls else []

    def clerk(self, operation: AnyOperation) -> list[Line]:
        """Return the functions of the clerk that send the requests for an operation."""
        return self.places.clerk(operation.kind)

    # --- entries ---

    def entries(self, operation: AnyOperation) -> Sequence[AcceptedEntry]:
        return self._entries.get(id(operation), ())

    def applied_entries(self, operation: AnyOperation) -> list[AcceptedEntry]:
        return sorted((entry for entry in self.entries(operation) if entry.applied), key=lambda entry: entry.index)

    def was_committed_in_time(self, operation: AnyOperation) -> bool:
        """Whether a server had applied the operation when it returned."""
        return any(entry.committed <= operation.returned for entry in self.entries(operation))

    def started_for(self, call: ClerkCall) -> list[AcceptedEntry]:
        """Return the entries that a server started for a request, or else all that it may have started for it.

        Only an empty result proves that the server has not passed the request to Start.
        """
        own = []
        possible = []
        for entry in self._all_entries:
            if not _waits_during(call, entry.took):
                continue
            is_of_handler = entry.request is not None and entry.request is self.in_journal(call)
            if is_of_handler or entry in self.entries(call.operation):
                own.append(entry)
            elif entry.request is None:
                possible.append(entry)
        return own or possible

    def has_bypassed_the_log(self, operation: AnyOperation) -> bool:
        """Whether it is certain that no server has passed an operation to Start."""
        return not self.entries(operation) and not any(map(self.started_for, self.calls(operation)))

    def last_applied(self, server: int, time: float) -> int:
        """Return the last index that the instance of a server which ran at this time (s) had applied; 0 if none."""
        known = self.trial.servers[server]
        incarnation = sum(start.time <= time for start in known.starts)
        indices = [put.index for put in known.applied_in(incarnation) if put.time <= time]
        indices += [e.index for e in known.applied_snapshots if e.incarnation == incarnation and e.time <= time]
        return max(indices, default=0)

    def shows_operations(self) -> bool:
        """Whether the log shows which operations it contains, so that an operation which is not found is not there.

        A service may compress its commands, or make batches, of which the journal keeps only the beginning.
        """
        if not self._all_entries:  # then no leader can have sent an entry, unless Start was not observed
            sent = (call.entries for call in self.trial.calls_of("append"))
            return self.trial.has_field("append", "entries") and not any(sent)
        recognised = [entry for entry in self._all_entries if entry.is_legible]
        if any(len(entry.operations) > 1 for entry in recognised):
            return False
        # A sharded service has many commands of its own. One write proves that the lab can read the clerks' commands.
        has_write = any(not self.is_read(entry.operations[0]) for entry in recognised)
        return has_write or 2 * len(recognised) > len(self._all_entries)

    def _recognise(self, took: j.Took) -> AcceptedEntry:
        """Find the operations for which a server passed a command to Start."""
        request = self._request_behind(took)
        command = _words(took.command)

        def is_in_handler(call: ClerkCall) -> bool:
            return request is not None and request is self.in_journal(call)

        def likelihood(call: ClerkCall) -> tuple[float, ...]:
            has_kind = _words(call.operation.kind) in command
            return is_in_handler(call), _similarity(call, command), has_kind, _waits_during(call, took), call.sent

        # A read of the key "49" has all the words of a write of the value "49" to that key.
        kinds = [kind for kind in (self.read_kind, *self.write_kinds) if _words(kind) in command]
        is_named_read = kinds == [self.read_kind]
        with_value: dict[str, list[ClerkCall]] = defaultdict(list)  # several clerks may write one value
        without_value = []
        for operation in self._operations_in_question(took):
            value = self.written_value(operation)
            waiting = [call for call in self.calls(operation) if _waits_during(call, took) or is_in_handler(call)]
            if not value:
                without_value += waiting
            elif not is_named_read and _is_command_for(took.command, command, value, self.calls(operation)[0]):
                with_value[value] += waiting or self.calls(operation)[:1]

        # A value may occur in a command only as a part of another one, as "red" does in "red-2".
        whole_values = [value for value in with_value if value in getattr(took.command, "fields", {}).values()]
        operations = [max(with_value[value], key=likelihood).operation for value in whole_values or with_value]
        is_legible = bool(operations)
        if without_value and not operations:
            likeliest = max(without_value, key=likelihood)
            is_similar = _similarity(likeliest, command) >= MIN_SIMILARITY
            if is_in_handler(likeliest) or (is_similar and request is None):
                operations = [likeliest.operation]
                is_legible = is_similar
        return AcceptedEntry(took, took.index or 0, operations, is_legible, request)

    def _request_behind(self, took: j.Took) -> Call | None:
        """Return the request in whose handler a server has called Start, if the recording shows one."""
        state = self.trial.state
        if state is None or took.number not in state.recording.origins:
            return None
        event = state.last_rpc_event(state.recording.origins[took.number])
        return self.trial.evidence.all_calls.get(event.call) if isinstance(event, j.Began) else None

    def _operations_in_question(self, took: j.Took) -> list[AnyOperation]:
        """Return the operations for which a server may have called Start.

        These are the last two that each clerk had begun, because a request may arrive late, and those that are echoed.
        """
        found = {}  # by id
        for operations in self._of_clerks.values():
            end = bisect.bisect(operations, took.time + CLOCK_SKEW, key=lambda operation: operation.called)
            for operation in operations[max(0, end - 2) : end]:
                found[id(operation)] = operation
        for call in self._echoes:
            if _waits_during(call, took):
                found[id(call.operation)] = call.operation
        return list(found.values())


class ServiceModel(RaftModel):
    """A group of Rafts, with the operations of their service."""

    serves_the_test = False

    @functools.cached_property
    def service(self) -> ServiceIndex:
        return ServiceIndex(self, self.evidence.source.pieces[1], "StartKVServer")

    def replies(self) -> Iterator[tuple[str, bytes]]:
        """The model of the Rafts leaves out the Calls of clerks."""
        yield from super().replies()
        yield from ((call.method, call.reply) for call in self.evidence.harness.clerk_calls if call.reply is not None)

    def explain_result(self, result: CallResult) -> str:
        return explain_message(result, self.evidence.recording) if self._is_message(result) else ""

    def passed_argument(self, result: CallResult) -> PassedArgument | None:
        """Return the call of Start from which a command on applyCh has come."""
        recording = self.evidence.recording
        if not (recording and self._is_message(result) and result.attributes[:1] == ("Command",)):
            return None
        receipts = [each for each in receipts_in(recording) if each.origin.ident == result.origin.ident]
        if not receipts or receipts[-1].owner.server not in self.numbers:
            return None
        entry = self.service.log.get(cast(int, receipts[-1].index))
        origin = recording.origins.get(entry.took.number) if entry else None
        if entry is None or origin is None or not origin.stack:
            return None
        for call in calls_to("Start", origin.stack[0], self.service.source):
            if call.args:
                owner = receipts[-1].owner._replace(server=entry.took.server, incarnation=entry.took.incarnation)
                return PassedArgument(call.args[0], owner, origin, result.attributes[1:])
        return None

    def _is_message(self, result: CallResult) -> bool:
        receiving = {line.location for line in lines_that_use_channel("get", self.service.source)}
        return name_of(result.call.func) == "get" and result.origin.stack[0].location in receiving

    def unchecked_steps(self) -> list[str]:
        return [] if self.evidence.trusts_base else super().unchecked_steps()


def fields_of(message: bytes | None) -> dict[str, Any]:
    """The fields that were sent in a request or reply. Nested ones have names such as "Op.Key"."""
    with contextlib.suppress(labgob.LabgobError):
        return dict(_flatten("", labgob.decode_plain(message or b"")))
    return {}


def reply_of(call: Call | ClerkCall) -> dict[str, Any]:
    """Like `fields_of`, for the reply of a Call, and with the names of its enums."""
    request, reply = _exchange_of(call)
    return as_declared(fields_of(reply), request.reply_type)


def _exchange_of(call: Call | ClerkCall) -> tuple[Request, bytes | None]:
    if isinstance(call, Call):
        return call.sent.request, call.ended.reply if call.ended else None
    return call.request, call.reply


def looks_refused(call: Call | ClerkCall) -> bool:
    """Whether a Call got no reply, or one with an error in the words of the skeletons or in similar ones."""
    _, reply = _exchange_of(call)
    if reply is None:
        return True
    for name, value in reply_of(call).items():
        text = name if value is True else value  # such as WrongLeader=True, or Err="ErrWrongLeader"
        if "." not in name and isinstance(text, str) and REFUSAL.search(text):
            return True
    return False


def _flatten(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    if not isinstance(value, dict):
        yield name, value
        return
    for inner, part in value.items():
        yield from _flatten(f"{name}.{inner}" if name else str(inner), part)


def _words(value: object) -> str:
    """The words of a value between spaces, so that `in` compares whole words."""
    return f" {' '.join(re.findall('[0-9a-z]+', str(value).lower()))} "


def _waits_during(call: ClerkCall, took: j.Took) -> bool:
    return call.server == took.server and call.sent - CLOCK_SKEW <= took.time <= call.ended + CLOCK_SKEW


def _has_value(command: object, words: str, value: str) -> bool:
    """Whether a command has a written value. A value of digits must not be taken for one of the command's numbers."""
    fields = getattr(command, "fields", {})
    if value.isdigit() and fields:
        return value in fields.values()
    if _words(value).strip().isdigit():  # such as "(1)"
        return value[:MAX_SHOWN] in str(command)
    return _words(value[:MAX_SHOWN]) in words


def _is_about_key(command: object, words: str, key: str) -> bool:
    """Whether a command has a key among its fields. A command with a whole shard has it as the name of a field."""
    is_in_table = any(name.endswith(f".{key}") for name in getattr(command, "fields", ()))
    return _words(key) in words and not is_in_table


def _is_command_for(command: object, words: str, value: str, call: ClerkCall) -> bool:
    """Whether a command has the key and the written value of a Call's operation.

    A short value may equal another operation's key. So the fields that have the same name as in the request decide.
    """
    key = call.operation.key
    if not (_has_value(command, words, value) and _is_about_key(command, words, key)):
        return False
    by_name = defaultdict(list)
    for name, in_command in getattr(command, "fields", {}).items():
        by_name[name.rpartition(".")[2].lower()].append(in_command)
    for name, sent in fields_of(call.args).items():
        in_command = by_name[name.rpartition(".")[2].lower()]
        if sent in (key, value) and in_command and sent not in in_command:
            return False
    return True


def _similarity(call: ClerkCall, command: str) -> float:
    """Return the share of a request's strings and numbers that occur in a command.

    The journal keeps only the beginning of a command's long fields, and none of its lists.
    """
    values = [_words(value) for value in fields_of(call.args).values() if not isinstance(value, list | tuple)]
    if not values:
        return MIN_SIMILARITY if _words(call.operation.kind) in command else 0.0
    found = 0
    for value in values:
        has_beginning = len(value) > 20 and value[:20] in command
        if value in command or has_beginning:
            found += 1
    return found / len(values)
