"""Figure 2, State: nextIndex is "reinitialized after election"."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.invariants.instances import Instance
from labrun.labs.lab2.invariants.named_fields import RecordedFields
from labrun.labs.lab2.invariants.wrong_step import wrong_step
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import concerns
from labwatch.findings.track import Track, by_key
from labwatch.source.code import Variable
from labwatch.state.values import Value


def next_is_reset(server: Instance) -> Iterator[Finding]:
    """A new leader has a nextIndex that does not follow its log, and only replies have ever changed that field.

    A Raft may begin anywhere in its log, so this is only a warning, and any other assignment makes it silent.
    """
    elections = [edit for edit in server.role.edits if server.roles and edit.after == server.roles.leader]
    fields = RecordedFields(server.state).named("next") if elections else []
    if len(fields) != 1 or len(fields[0]) != 1 or not _only_replies_change(server, fields[0]):
        return
    track: Track[Value] = Track(server.state, server.owner, fields)
    me = server.me - server.history.numbers.start  # within its group
    for election in elections:
        log = server.log.after(election.change)
        if log is None:
            continue
        for peer, index in by_key(track.after(election.change)).items():
            if peer != me and type(index) is int and index not in (log.last, log.last + 1):
                yield wrong_step(
                    "nextIndex not reset",
                    f"{server} began to lead at {election.change.time:.3f} s with {fields[0][0]}[{peer}] = {index}, "
                    f"{'beyond' if index > log.last else 'before'} the end of its log at index {log.last}, and only "
                    "replies have changed that field (Figure 2, State: reinitialized after election)",
                    event=server.event_before(election.change),
                    change=election.change,
                    certainty="warning",
                    has_effect=index > log.last,
                )
                break


def _only_replies_change(server: Instance, field: Variable) -> bool:
    """Whether each executed line that assigns a field has done so in a constructor, or for a leader's reply."""
    state = server.state
    explained: set[tuple[str, int]] = set()
    for change in state.in_order:
        if concerns(change, field):
            call = state.transition_of[change].answered if change in state.transition_of else None
            if not (change.is_initial or (call and call.kind in ("append", "install"))):
                return False
            explained.update(line.location for line in change.origin.stack[:1])
    return all(line.location in explained for line in state.code.writers(field) if state.source.has_run(line))
