"""A restart restores what the server had saved and still needs (Figure 2, State; section 7)."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from labrun.labs.raft.invariants.instances import SETTLING_TIME, Log, RaftInstance, commands_differ
from labrun.labs.raft.invariants.wrong_step import wrong_step
from labrun.labs.raft.variables import Name
from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.obstacles import why_unchanged
from labwatch.findings.state_index import MAX_TRANSITION_TIME
from labwatch.findings.track import Track
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Branch, Change, Origin
from labwatch.state.values import ABSENT, value_text
from labwatch.wording import time_of

KINDS = {"term": "term not restored", "vote": "vote not restored", "log": "log not restored"}


class Restart(NamedTuple):
    """Two consecutive incarnations of a server, and the Save that connects them."""

    old: RaftInstance
    new: RaftInstance
    save: j.Saved  # the last one of `old`
    start: j.Start  # of `new`


def _find_restart(server: RaftInstance) -> Restart | None:
    """Return the restart that has made an instance; None if there was none, or if its Save is uncertain."""
    old = server.predecessor
    if old is None or not old.saves:
        return None
    history = server.history.servers[server.me]
    all_saves = (*history.saves, *history.late_saves)
    saves_of_old = [save for save in all_saves if save.incarnation == old.owner.incarnation]
    if saves_of_old[-1] is not old.saves[-1]:
        return None  # another Save followed the last recorded one, for example during the crash
    start = history.starts[server.owner.incarnation - 1]  # incarnations count from 1
    return Restart(old, server, old.saves[-1], start)


def state_is_restored(server: RaftInstance) -> Iterator[Finding]:
    """After a restart, a server has the currentTerm, votedFor and log of its last Save (Figure 2, State).

    A correct server may:
    - restore its state in a thread, soon after Make has returned (`_restored_values`);
    - encode its state, release the lock, and save then, so that the Save lacks the latest changes (`_saved_value`);
    - save a new log, and crash before it assigns that log to its field (`_has_finished_last_save`);
    - restart in a later term, or with a vote for itself, which keeps it from voting again in the saved term.
    """
    restart = _find_restart(server)
    if restart is None:
        return
    if restart.start.time + SETTLING_TIME > server.end:
        return  # the instance has ended before its threads had the time to restore anything

    saved_term = _saved_value(restart, restart.old.term)
    restored_term = max(_restored_values(restart, server.term))
    if restored_term < saved_term:
        yield _describe_loss("term", restart, f"in term {restored_term}", f"was in term {saved_term}")
        return  # a wrong order of the saved values is one mistake
    if restored_term == saved_term:  # in a later term, the old vote does not matter
        yield from _check_vote(restart, saved_term)
    if _has_finished_last_save(restart):
        yield from _check_log(restart)


def _has_finished_last_save(restart: Restart) -> bool:
    """Whether the thread of the last Save has had the time to assign the values that it has saved.

    A scenario may keep a thread inside Save for a moment, until the crash. Such a thread takes no further step.
    """
    old, save = restart.old, restart.save
    if old.crash <= save.time + MAX_TRANSITION_TIME:
        return False
    if old.crash > save.time + SETTLING_TIME:
        return True
    origins = old.state.recording.origins
    thread = origins[save.number].ident
    later_steps: list[Origin | Branch] = [origin for number, origin in origins.items() if number > save.number]
    later_steps += [change.origin for change in old.state.changes[old.owner] if change.origin.event >= save.number]
    later_steps += [decision for decision in old.state.decisions[old.owner] if decision.event >= save.number]
    return any(step.ident == thread and step.time < old.crash for step in later_steps)


def _check_vote(restart: Restart, term: int) -> Iterator[Finding]:
    """Yield a finding if a server has voted in a term, and restarts in this term without any vote."""
    old = restart.old
    has_granted_vote = any(grant.call.term == term for grant in old.grants)
    if not has_granted_vote and term not in old.led:
        return  # no election has depended on its vote

    saved_vote = _saved_value(restart, old.vote)
    if saved_vote != old.vote.at(restart.save):
        return  # the vote has changed just before the Save, which may have either value

    # A server that has never run shows the solution's value for "nobody".
    nobody = [instance.vote.first for instance in old.all_instances if instance.owner.incarnation == 1]
    if saved_vote in nobody:
        return
    if any(vote not in nobody for vote in _restored_values(restart, restart.new.vote)):
        return  # it restarts with some vote, perhaps for itself

    votes_again = any(grant.call.term == term and grant.call.sent.server != saved_vote for grant in restart.new.grants)
    before = f"had voted for server {value_text(saved_vote)} in term {term}"
    yield _describe_loss("vote", restart, "without a vote", before, has_effect=votes_again)


def _check_log(restart: Restart) -> Iterator[Finding]:
    """Yield a finding if a server restarts without its last saved entry, with extra entries, or with other commands."""
    old = restart.old
    saved_log = _saved_value(restart, old.log)
    log_at_save = old.log.at(restart.save)
    log_at_crash = old.log.at_time(old.crash)
    if saved_log is None or log_at_save is None or log_at_crash is None or restart.new.log.first is None:
        return  # the log is not confirmed, or not at these times
    restored_logs = [log for log in _restored_values(restart, restart.new.log) if log]

    # The server needs its last saved entry only if it has not removed that entry itself before the crash.
    needs_last_entry = log_at_crash.has_same_entry(saved_log.last, saved_log)
    has_last_entry = any(log.has_same_entry(saved_log.last, saved_log) for log in restored_logs)
    is_too_short = needs_last_entry and not has_last_entry

    highest_old_index = max(saved_log.last, log_at_save.last, log_at_crash.last)
    is_too_long = all(log.last > highest_old_index for log in restored_logs)

    if is_too_short or is_too_long:
        log_after_make = restored_logs[0]
        if log_after_make.last == saved_log.last:
            after = f"with entry {saved_log.last} of term {log_after_make.term(saved_log.last)!r}"
            before = "had another one"
        else:
            after = f"with a log up to index {log_after_make.last}"
            before = f"had one up to index {saved_log.last}"
        yield _describe_loss("log", restart, after, before)
    elif saved_log == log_at_crash:  # the log has not changed since, so the commands in the Save are certain
        index = _first_changed_command(old, saved_log, restored_logs[-1])
        if index:
            yield _describe_loss("log", restart, f"with a command at index {index}", "had another one")


def _first_changed_command(server: RaftInstance, saved_log: Log, restored_log: Log) -> int | None:
    """Return the first index at which two logs have the same term, but different commands."""
    first_index = max(saved_log.first, restored_log.first) + 1  # a log's first item may be a placeholder
    last_index = min(saved_log.last, restored_log.last)
    for index in range(first_index, last_index + 1):
        has_changed = commands_differ(server.command_in(saved_log, index), server.command_in(restored_log, index))
        if has_changed and saved_log.term(index) == restored_log.term(index):
            return index
    return None


def _saved_value[T](restart: Restart, track: Track[T]) -> T:
    """Return the newest value of a variable that the last Save before a restart certainly contains.

    A thread may encode the state, release the lock, and then save. So the Save may lack a recent change, unless the
    thread that made the change has saved since.
    """
    save = restart.save
    earlier_changes = [change for change in track.changes if change.origin.event < save.number]
    value = track.at(save)
    for change in reversed(earlier_changes):
        is_recent = change.time >= save.time - SETTLING_TIME
        if not is_recent or _is_saved_by_its_thread(restart.old, change):
            break
        value = track.before(change)
    return value


def _is_saved_by_its_thread(server: RaftInstance, change: Change) -> bool:
    """Whether the thread that has made a change calls Save at any later time."""
    origins = server.state.recording.origins
    for save in server.saves:
        if save.number > change.origin.event and origins[save.number].ident == change.origin.ident:
            return True
    return False


def _restored_values[T](restart: Restart, track: Track[T]) -> list[T]:
    """Return a variable's value when Make returns, and the values that the server's own threads assign soon afterwards.

    A handler's change comes from a request, so it restores nothing.
    """
    deadline = restart.start.time + SETTLING_TIME
    transition_of = restart.new.state.transition_of
    values = [track.first]
    for change in track.changes:
        if change.time < deadline and not transition_of[change].handling:
            values.append(track.after(change))
    return values


def snapshot_is_restored(server: RaftInstance) -> Iterator[Finding]:
    """After a restart, a server still has its saved snapshot, to save it again and to send it (section 7).

    The invariant is for a solution that keeps a copy of the snapshot in a field. A correct server may leave that field
    empty after a restart, as long as it neither sends nor saves an empty snapshot.
    """
    restart = _find_restart(server)
    if restart is None or not restart.save.snapshot:
        return
    initial_change = server.snapshot.made
    if initial_change is None:
        return  # no field is confirmed as a copy of the snapshot

    for event, verb in _uses_of_empty_snapshot(server):
        has_filled_field = any(server.snapshot.until(event))
        if has_filled_field:
            continue  # the restart is not the reason for this empty snapshot
        yield wrong_step(
            "snapshot not restored",
            f"{server} had saved a snapshot of {restart.save.snapshot} bytes, restarted at {time_of(restart.start)}, "
            f"and {verb} an empty one at {time_of(event)}",
            f"does Make set {'.'.join(initial_change.variable)} from ReadSnapshot?",
            event=event,
            change=initial_change,
            context=[restart.save],
            places=_lines_that_read_state(server),
        )


def _uses_of_empty_snapshot(server: RaftInstance) -> Iterator[tuple[j.Event, str]]:
    """Yield each Save and then each InstallSnapshot that has an empty snapshot, with the verb for the finding."""
    for save in server.saves:
        if not save.snapshot:
            yield save, "saved"
    for call in server.sent:
        if call.kind != "install":
            continue
        # The snapshot's data may be in any field that is not a number.
        fields = call.args.sent or {}
        has_data = any(value for value in fields.values() if type(value) is not int)
        if not has_data:
            yield call.sent, "sent"


# --- the finding about a lost term, vote or log ---


def _describe_loss(name: Name, restart: Restart, after: str, before: str, *, has_effect: bool = True) -> Finding:
    """Return the finding that a restart has lost a variable.

    `after` and `before` describe its two values, in the sentence "server 1 restarted at 1.000 s {after}, but {before}".
    """
    server = restart.new
    state = server.state
    old_track: Track[Any] = getattr(restart.old, name)
    new_track: Track[Any] = getattr(server, name)
    initial_change = new_track.made
    readers = _lines_that_read_state(server)
    observation = f"{server} restarted at {time_of(restart.start)} {after}, but {before} at its last Save"

    if overwriting := _save_before_reading(restart, readers):
        return wrong_step(
            "saves before restoring",
            f"{observation}: Make overwrote the saved state before it read it",
            "does Make restore the state before it calls any function that saves?",
            event=restart.start,
            fact=overwriting,
            lines=readers[:1],
            has_effect=has_effect,
        )

    # Usually the line that gave the field its value in Make is to blame, or else Make itself.
    kind = KINDS[name]
    question = f"does the Save contain the {name}, and does Make decode the values in the order of Encode?"
    blamed_change = initial_change
    blamed_line = state.source.head("Make")
    further_lines: list[Line] = []
    variables: tuple[Name, ...] = ()
    context: list[Change | j.Saved | Fact | None] = [
        initial_change,
        old_track.last_change(restart.save),
        restart.save,
        _last_change_of_copy(restart, server.variables[name]),
    ]

    if name == "log" and _has_same_items(restart):
        # The entries have come back, but at other indices.
        question = "does the Save contain the index of the last discarded entry?"
        variables = ("base",)
    elif not any(state.source.has_run(reader) for reader in readers):
        # The solution has not read its saved state at all.
        kind = "nothing restored"
        question = "does Make call ReadRaftState of its persister?"
        blamed_change = None
        reason = server.places.why_uncalled(readers) if readers else None
        if reason:
            question = f"Make does not reach {readers[0]}, which reads the saved state, because {reason}"
            further_lines = [readers[0], *reason.lines]
    elif initial_change and initial_change.old is ABSENT:
        # The solution has read its state, but no line has replaced the constructor's value.
        if obstacle := _why_unchanged(restart, initial_change.variable):
            context.append(obstacle)
        if restoring := _restoring_line(server, initial_change, readers):
            blamed_change, blamed_line = None, restoring  # it has assigned the constructor's value again

    loss = wrong_step(
        kind,
        observation,
        question,
        event=restart.start,
        change=blamed_change,
        line=blamed_line,
        context=context,
        places=readers,
        lines=further_lines,
        has_effect=has_effect,
    )
    return replace(loss, variables=variables)


def _has_same_items(restart: Restart) -> bool:
    """Whether the list of a restored log is equal to the one at the last Save."""
    saved, restored = restart.old.log.at(restart.save), restart.new.log.first
    return saved is not None and restored is not None and saved.items == restored.items


def _save_before_reading(restart: Restart, readers: list[Line]) -> Fact | None:
    """Return the line that has led to a Save of another state, if its function reads the state only further down."""
    server = restart.new
    if not server.saves or server.saves[0].digest == restart.save.digest:
        return None
    save = server.saves[0]
    stack = server.state.recording.origins[save.number].stack
    for depth, line in enumerate(stack):
        ways = [server.places.way_from(line, reader) for reader in readers]
        reading_lines = [way[0].number for way in ways if way]
        if reading_lines and line.number < min(reading_lines):
            return Fact(save.time, server.owner, f"saved a new state at {stack[0]}", stack[depth:])
    return None


def _restoring_line(server: RaftInstance, initial_change: Change, readers: list[Line]) -> Line | None:
    """Return a further line that has assigned a field, in a function that reads or decodes the saved state."""
    source = server.state.source
    functions = {(line.file, line.function) for line in (*readers, *source.uses("Decode"), *source.uses("loads"))}
    for writer in server.state.code.writers(initial_change.variable):
        is_first = initial_change.origin.line and writer.location == initial_change.origin.line.location
        if (writer.file, writer.function) in functions and source.has_run(writer) and not is_first:
            return writer
    return None


def _why_unchanged(restart: Restart, field: Variable) -> Fact | None:
    """Return the condition that has kept Make from changing a field, if there is one."""
    server = restart.new
    since = restart.start.time
    facts = why_unchanged(server.state, server.owner, field, since, since + MAX_TRANSITION_TIME)
    return next(facts, None)


def _last_change_of_copy(restart: Restart, field: Variable) -> Change | None:
    """Return the last change before the Save of a field's copy that the saving function reads, such as an encoded log.

    The Save has the contents of that copy, which may be out of date.
    """
    old = restart.old
    saving_line = old.line_of(restart.save)
    if saving_line is None:
        return None

    copies = []
    for variable in old.state.code.variables_in_function(saving_line):
        if variable in old.variables.values():
            continue  # one of the paper's variables
        # A variable counts as a copy if it changes only in transitions that also change the field.
        changing_transitions = [transition for transition in old.transitions if transition.of(variable)]
        if all(transition.of(field) for transition in changing_transitions):
            copies.append(variable)

    for change in old.state.last_changes(old.owner, copies, restart.save.time):
        if not change.is_initial:  # a variable that never changes is no copy
            return change
    return None


def _lines_that_read_state(server: RaftInstance) -> list[Line]:
    """Return the solution's lines that read the saved state from the persister."""
    source = server.state.source
    return source.reads("ReadRaftState") or source.reads("ReadState")
