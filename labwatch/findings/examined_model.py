"""The model that detectors get: the calls and servers of a trial, together with its evidence.

    trial.calls                      # from the journal, as in any TrialModel
    trial.evidence.error             # how the test has failed
    trial.state                      # the changes of the servers' fields
    trial.field("nextIndex")         # where this solution keeps that variable, such as ("peers", "next")

A lab derives its own model from ExaminedModel, and overrides the methods that depend on its protocol.
"""

import ast
import functools
import math
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.evidence import Evidence
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import StateIndex
from labwatch.messages import sent_fields
from labwatch.source import Source
from labwatch.source.code import Code, Variable
from labwatch.state.recording import Origin, Owner
from labwatch.trial_model import Call, CallModel, ServerEvents, TrialModel


class Footprint(NamedTuple):
    """The code that a failed operation has passed through: in its client, its handlers, and where it was executed."""

    functions: frozenset[tuple[str, str]]  # each as its file and its name
    fields: Sequence[Variable]  # the fields that this code's conditions have read; none without a recording


class HarmHistory(NamedTuple):
    """A table of the events that have led to harm."""

    caption: str
    rows: Sequence[Sequence[str]]
    period: tuple[float, float]  # s


class Scene(NamedTuple):
    """When and where a trial has failed, as far as that is known. A test may notice a wrong result much later."""

    time: float = math.inf  # s; nothing that begins later can be the cause
    is_wrong_result: bool = False  # or a broken rule; a delay alone causes neither
    bystanders: frozenset[int] = frozenset()  # the servers that had no part in the failed operation
    operation: Footprint | None = None  # None unless a client's operation has failed


class PassedArgument(NamedTuple):
    """An argument that the solution has passed to the lab, such as a command."""

    argument: ast.expr
    owner: Owner
    origin: Origin
    attributes: Variable  # the path from the argument to the bad value: ("Key",) if the failing line has read `op.Key`


class CallResult(NamedTuple):
    """The result of a call into the lab or a library, from which a failing line has got a value."""

    call: ast.Call
    origin: Origin  # with the line of the call, and the thread and the time at which its result was used
    attributes: Variable  # the path from the result to the bad value: ("Command", "Key") for `message.Command.Key`
    is_none: bool  # whether the value was None


class ExaminedModel[CallType: Call, ServerType: ServerEvents](TrialModel[CallType, ServerType]):
    """A mixin for the model of a finished trial. A subclass is constructed from Evidence, and calls `examine`."""

    def examine(self, evidence: Evidence) -> None:
        self.evidence = evidence
        self.named_servers: list[int] = []  # those in the likely causes; labwatch.findings.detection adds them
        if evidence.error is not None:
            self.errors.insert(0, evidence.error.text)

    def rank_of(self, server: int) -> float:
        """Return a sort key for choosing whose facts to show. The causes' and the failure's servers come first."""
        named = list(self.named_servers)
        if self.evidence.error:
            named += self.evidence.error.servers
        return named.index(server) if server in named else math.inf

    @property
    def source(self) -> Source:
        """The source of the servers that make the model's Calls: the lab's first piece, such as Raft."""
        pieces = self.evidence.source.pieces
        return pieces[0] if pieces else self.evidence.source

    @functools.cached_property
    def state(self) -> StateIndex[CallType] | None:
        """The changes of fields, if they were recorded."""
        recording = self.evidence.recording
        return StateIndex(recording, self, self.evidence) if recording else None

    @functools.cached_property
    def code(self) -> Code:
        return self.state.code if self.state else Code(self.evidence.source)

    def has_incomplete_reply(self, call: CallType) -> bool:
        """Whether labgob has reported an unsent field in the class of a Call's reply, so that its values mislead."""
        reply_class = call.sent.request.reply_type.__name__
        for complaint in self.evidence.complaints:
            if complaint.cls == reply_class and complaint.kind in ("private", "undeclared"):
                return True
        return False

    # --- what depends on the protocol ---

    @functools.cached_property
    def scene(self) -> Scene:
        error = self.evidence.error
        if error and error.is_broken_rule:
            times = [each.events[-1].time for each in self.evidence.of_rules if each.certainty == "proved"]
            return Scene(max(times, default=math.inf), is_wrong_result=True)
        return Scene(is_wrong_result=self.evidence.failure == "wrong result")

    def has_recovered_from(self, finding: Finding, until: float) -> bool:
        """Whether a finding's servers were seen to be in order again after it, before a time (s) and the failure."""
        return False

    def is_absent(self, server: int) -> bool:
        """Whether a server was cut off all through the wait that has failed the test."""
        return False

    def requirement_against(self, kind: str) -> str:
        """Return the demand of the protocol that a kind of finding breaks, or ""."""
        return ""

    def unchecked_steps(self) -> list[str]:
        """Lines that say which checks for wrong steps cannot run in this trial, and why."""
        return []

    def field(self, variable: str) -> Variable:
        """Return the path of the solution's field for one of the lab's names, such as "nextIndex"; () if unknown."""
        return ()

    def explain_result(self, result: CallResult) -> str:
        """Say why a call into the lab has returned a value that the solution did not expect; "" if it has not."""
        return ""

    def passed_argument(self, result: CallResult) -> PassedArgument | None:
        """If a result contains an object that the solution has passed to the lab, return where it has done so."""
        return None

    def action(self, event: j.OfServer) -> Iterator[Fact]:
        """Describe what a server did in one of the lab's own events, with the line that did it."""
        return iter(())

    def replies(self) -> Iterator[tuple[str, bytes]]:
        """Yield each reply that has arrived and can have fields, after its method, such as "Store.Get"."""
        for call in self.calls.values():
            if call.delivered and sent_fields(call.sent.request.reply_type):
                yield call.sent.request.method, call.delivered.reply

    def is_refusal(self, call: CallType) -> bool:
        """Whether the reply to a Call refuses its request."""
        return False


AnyModel = ExaminedModel[Any, Any]


class PlainModel(CallModel, ExaminedModel[Call, ServerEvents]):
    """The model of a trial whose protocol is unknown."""

    def __init__(self, evidence: Evidence) -> None:
        super().__init__(evidence.events)
        self.examine(evidence)
