"""Find a change of a service's replicated state that has not come through the log, in labs 3 and 4."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.apply_messages import receipts_in
from labrun.labs.lab3.service_model import ServiceIndex
from labwatch.findings.finding import DEFECT, Finding, detects
from labwatch.state.recording import Change
from labwatch.state.values import ABSENT, Key, path_text


@detects("change outside the log", DEFECT)
def changed_by_another_thread(service: ServiceIndex) -> Iterator[Finding]:
    """The thread that reads applyCh changes a field with the clerks' data or for the snapshot, and so does another."""
    trial, state = service.trial, service.trial.state
    if state is None or not (trial.evidence.is_hang or trial.evidence.failure == "wrong result"):
        return
    readers = {receipt.origin.ident for receipt in receipts_in(state.recording)}
    changes = [each for each in state.in_order if each.owner.part != "server" and not each.owner.is_client]
    changes = [each for each in changes if not each.is_initial and each.origin.stack and each.time <= state.end]
    changes = [each for each in changes if each.new or each.old is not ABSENT]  # reading a defaultdict adds a zero
    encoding = (line for name in ("Encode", "dumps") for line in service.source.reads(name))
    saved = {variable[0] for line in encoding for variable in state.code.variables_read(line)}
    keys = {Key(operation.key) for operation in service.harness.history}

    def is_replicated(change: Change) -> bool:
        return change.field in saved or (isinstance(change.new, str) and not keys.isdisjoint(change.path))

    fields = {change.field for change in changes if change.origin.ident in readers and is_replicated(change)}
    restoring = {line.function for name in ("Decode", "loads") for line in service.source.reads(name)}
    for change in changes:
        line, thread = change.origin.stack[0], change.origin.stack[-1]
        if change.field in fields and change.origin.ident not in readers and line.function not in restoring:
            yield Finding(
                f"at {change.time:.3f} s, {thread.function} changed {path_text(change.path)} on server "
                f"{change.owner.server}, although it is not the thread that reads applyCh, so the other servers do not "
                "make this change at the same index",
                servers=[change.owner.server],
                times=[change.time],
                blamed=line,
                facts=[state.fact(change)],
            )
            return
