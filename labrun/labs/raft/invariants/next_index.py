"""Figure 2, State: nextIndex is "reinitialized after election"."""

from collections.abc import Iterator

from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import concerns
from labwatch.findings.track import Track, by_key
from labwatch.source.code import Variable
from labwatch.state.values import Value


def next_is_reset(server: RaftInstance) -> Iterator[Finding]:
    """A new leader sets nextIndex anew, in the paper to its last log index + 1 (Figure 2, State).

    A correct leader may begin anywhere in its log, for example at index 1. So a finding is only a warning, and it needs
    both an unusual value and a solution in which nothing but constructors and replies assigns the field.
    """
    if server.roles is None:
        return
    victories = [edit.change for edit in server.role.edits if edit.after == server.roles.leader]
    if not victories:
        return
    field = _field_for_next_index(server)
    if field is None or not _only_replies_change(server, field):
        return

    next_indices: Track[Value] = Track(server.state, server.owner, [field])
    own_key = server.me - server.history.numbers.start  # the field's keys count within the server's group
    for victory in victories:
        log = server.log.after(victory)
        if log is None:
            continue
        for peer, index in by_key(next_indices.after(victory)).items():
            if peer == own_key or type(index) is not int:
                continue
            if index in (log.last, log.last + 1):
                continue  # the value follows the end of the log
            is_beyond_log = index > log.last
            side = "beyond" if is_beyond_log else "before"
            yield wrong_step(
                "nextIndex not reset",
                f"{server} began to lead at {victory.time:.3f} s with {field[0]}[{peer}] = {index}, "
                f"{side} the end of its log at index {log.last}, and only "
                "replies have changed that field (Figure 2, State: reinitialized after election)",
                event=server.event_before(victory),
                change=victory,
                certainty="warning",
                has_effect=is_beyond_log,
            )
            break  # one finding for each election


def _field_for_next_index(server: RaftInstance) -> Variable | None:
    """Return the only field with a usual name of nextIndex, if it is an attribute of the server itself."""
    fields = server.candidates["next"]
    if len(fields) != 1:
        return None
    field = fields[0]
    is_in_another_object = len(field) != 1
    return None if is_in_another_object else field


def _only_replies_change(server: RaftInstance, field: Variable) -> bool:
    """Whether all servers have assigned a field only in constructors, or after a follower's reply to its leader."""
    state = server.state
    changing_lines: set[tuple[str, int]] = set()
    for change in state.in_order:
        if not concerns(change, field):
            continue
        transition = state.transition_of.get(change)
        call = transition.answered if transition else None
        is_after_reply = call is not None and call.kind in ("append", "install")
        if not change.is_initial and not is_after_reply:
            return False
        if change.origin.line:
            changing_lines.add(change.origin.line.location)

    # A reset that assigns the old value leaves no change in the recording, but its line has run.
    for line in state.code.writers(field):
        if state.source.has_run(line) and line.location not in changing_lines:
            return False
    return True
