"""Diagnoses about the messages on applyCh, and about snapshots (part 2D)."""

import ast
import itertools
import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labrpc.harness.wording import joined, short_repr
from labrun.labs.raft.apply_channel import puts_in
from labrun.labs.raft.diagnoses.common import are_equal
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall, RaftServer
from labrun.labs.raft.model.message_text import field_of_entry
from labrun.labs.raft.model.recognition import is_command
from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import WRONG_STEP, Finding, Subquestion, asking, detects, diagnosis
from labwatch.findings.handlers import changes_in_handler
from labwatch.findings.state_index import concerns
from labwatch.source import Line
from labwatch.wording import time_of


@diagnosis("different commands", WRONG_STEP)
def different_commands(trial: RaftModel) -> Iterator[Finding]:
    """Two servers applied commands at one index that came from different calls of Start, or have different values."""
    started = {repr(took.command) for took in trial.accepted}  # others may be commands that a service has changed

    def differ(one: j.Applied, other: j.Applied) -> bool:
        texts = {repr(one.command), repr(other.command)}
        if len(texts) == 1:
            return False
        are_of_two_starts = texts <= started
        return are_of_two_starts or not are_equal(one.command, other.command)

    for _, by_server in sorted(trial.put.items()):
        first, *others = by_server.values()
        second = next((other for other in others if differ(first, other)), None)
        if second is None:
            continue
        for put in by_server.values():
            heard = _heard(trial, put)
            of_leader = by_server.get(heard[-1].sent.server) if heard else None
            if of_leader and differ(put, of_leader) and trial.counts_from_one():
                yield _differs_from_leader(trial, put, of_leader, heard)
        yield Finding(
            f"at index {first.index}, server {first.server} applied {short_repr(first.command)} at {time_of(first)}, "
            f"and server {second.server} {short_repr(second.command)} at {time_of(second)}",
            events=[first, second],
            variables=("log", "commit", "base"),
        )


def _differs_from_leader(trial: RaftModel, put: j.Applied, of_leader: j.Applied, heard: list[RaftCall]) -> Finding:
    question, call = _skipped_rule([call for call in heard if call.sent.server == of_leader.server], put.index)
    is_old = any(took.index == put.index and are_equal(took.command, put.command) for took in trial.accepted)
    return Finding(
        f"server {put.server} applied {short_repr(put.command)} at index {put.index}, at {time_of(put)}, but its "
        f"leader, server {of_leader.server}, has {short_repr(of_leader.command)} there",
        question if is_old else "",  # the rules concern entries of older leaders
        events=[of_leader, call.began, put] if call and call.began else [of_leader, put],
        variables=("log", "commit", "base"),
    )


def _heard(trial: RaftModel, put: j.Applied) -> list[RaftCall]:
    """The AppendEntries that reached a server before it applied a message, since it last sent a request itself."""
    sent = (c.sent.number for c in trial.calls.values() if c.sent.server == put.server)
    since = max((number for number in sent if number < put.number), default=0)
    return [c for c, began in trial.received("append") if c.sent.to == put.server and since < began.number < put.number]


def _skipped_rule(heard: Sequence[RaftCall], index: int) -> tuple[str, RaftCall | None]:
    """Ask about the rule that would have given a follower its leader's entry, and return the request for it."""
    for call in heard:
        has_entry = (call.previous or 0) < index <= call.last
        if has_entry and call.reply.success:
            return "does AppendEntries remove the entries that conflict with new ones before it commits?", call
    committing = [call for call in heard if call.commit >= index]
    if accepted := next((call for call in committing if call.yes), None):
        if (accepted.previous or 0) >= index:
            return "does AppendEntries compare the term at PrevLogIndex, in messages without entries too?", accepted
        return "does AppendEntries commit at most up to PrevLogIndex plus the request's entries?", accepted
    if refused := next((call for call in committing if call.yes is False), None):
        return "does AppendEntries look at LeaderCommit only after the logs agree?", refused
    return "", None


@diagnosis("applies out of order", WRONG_STEP)
def applied_out_of_order(trial: RaftModel) -> Iterator[Finding]:
    """A server put an entry on applyCh that follows neither the entry nor the snapshot before it.

    A save in the journal has only the size of its snapshot, so a server may restart with any snapshot of that size.
    """
    all_snapshots = [snapshot for server in trial.servers.values() for snapshot in server.snapshots]
    for _, server in sorted(trial.servers.items()):
        if server.ignored:
            continue
        for incarnation, puts in itertools.groupby(server.applied, key=lambda put: put.incarnation):
            sizes = _restored_sizes(server, incarnation)
            restored_ends = {snapshot.index for snapshot in all_snapshots if snapshot.size and snapshot.size in sizes}
            allowed_indices = {end + 1 for end in restored_ends}  # empty if they are unknown
            if 0 in sizes:  # the server may have started without a snapshot
                allowed_indices.add(1)

            snapshots = [snapshot for snapshot in server.applied_snapshots if snapshot.incarnation == incarnation]
            previous_index = 0
            for put in puts:
                ends = {event.index for event in snapshots if event.time <= put.time and event.index >= previous_index}
                allowed_indices |= {end + 1 for end in ends}
                # An entry may follow a newer snapshot if CondInstallSnapshot has refused that snapshot. So such an
                # entry is wrong only if it has made the test fail.
                has_failed_test = _has_rejected_message(trial) and put.time > trial.end - REACTION_TIME
                is_overtaken = has_failed_test and max(ends, default=0) >= put.index
                is_out_of_order = put.index not in allowed_indices or is_overtaken
                if allowed_indices and is_out_of_order:
                    gap = _describe_gap(trial, put, max({previous_index} | ends), sorted(restored_ends))
                    gap = replace(gap, events=_with_predecessor(trial, put), variables=("applied", "base", "commit"))
                    yield _with_putting_threads(gap, trial)
                previous_index = put.index
                allowed_indices = {put.index + 1}


@detects("applies another command", WRONG_STEP)
def applied_another_command(trial: RaftModel) -> Iterator[Finding]:
    """The servers applied a command that no leader has sent at this index, although the messages have the right one.

    If some server has applied the right one, the code that applies works, and another server's log may be wrong.
    """
    if not (trial.serves_the_test and trial.counts_from_one()):
        return
    for index, by_server in sorted(trial.put.items()):
        accepted = [took for took in trial.accepted if took.index == index]
        if not accepted or any(are_equal(took.command, put.command) for took in accepted for put in by_server.values()):
            continue
        sent = _commands_sent_at(trial, index)
        if not sent or not all(any(is_command(took.command, each) for took in accepted) for each in sent):
            continue  # Start may have returned a wrong index, or a leader has made an entry of its own
        for put in by_server.values():
            observation = (
                f"server {put.server} applied {short_repr(put.command)} at index {index} at {time_of(put)}, but its "
                f"leader had accepted and sent {short_repr(accepted[-1].command)} there"
            )
            yield Finding(
                observation,
                "does each ApplyMsg have the command of the entry at its own CommandIndex?",
                events=[put],
                places=trial.places.puts(),
                facts=list(trial.action(put))[::-1],  # first the line that has built the message
            )


def _commands_sent_at(trial: RaftModel, index: int) -> list[object]:
    """Return the command that each AppendEntries with an index has there."""
    commands = []
    for call in trial.calls_of("append"):
        if call.previous is not None and call.previous < index <= call.last:
            commands.append(field_of_entry(call, index - call.previous - 1, "command"))
    return commands


@detects("installs an old snapshot", WRONG_STEP)
def snapshot_rolled_back(trial: RaftModel) -> Iterator[Finding]:
    """The test's service has rejected an older snapshot, or the message after it.

    Without that failure, an older snapshot on applyCh proves nothing, because CondInstallSnapshot may refuse it.
    """
    rejected = _rejected_message(trial)
    if rejected is None:
        return
    server = trial.servers[rejected.server]
    messages = [e for e in server.messages if e.incarnation == rejected.incarnation and e.number <= rejected.number]
    commands = [place for place, message in enumerate(messages[:-1]) if isinstance(message, j.Applied)]
    for newer, snapshot in itertools.pairwise(messages[max(commands, default=0) :]):  # since the last good command
        if not (isinstance(snapshot, j.AppliedSnapshot) and type(newer.index) is int and snapshot.index < newer.index):
            continue
        yield Finding(
            f"at {time_of(snapshot)} server {snapshot.server} put a snapshot up to index {snapshot.index} on applyCh, "
            f"which took its service back from index {newer.index}",
            "does it ignore a snapshot that is older than the entries that it has applied?",
            events=[snapshot],
            facts=[*_acceptance_of_snapshot(trial, snapshot), *trial.action(snapshot)],
            places=[trial.places.handler("install"), *trial.places.puts()],
        )


def _acceptance_of_snapshot(trial: RaftModel, put: j.AppliedSnapshot) -> Iterator[Fact]:
    """Yield the last condition that has let InstallSnapshot accept a snapshot, and the change that has followed."""
    state = trial.state
    arrival = _snapshot_received(trial, put, put.index)
    if state is None or arrival is None:
        return
    changes = changes_in_handler(state, trial.calls[arrival.call])
    for change in changes:
        if concerns(change, trial.variables["base"]) and (decision := state.decision_behind(change)):
            yield state.decided(decision, after=" for that snapshot")
            yield state.fact(change)


@diagnosis("wrong message on applyCh", WRONG_STEP)
def rejected_message(trial: RaftModel) -> Iterator[Finding]:
    """The test's service has rejected a message on applyCh. The failure says why, so this finding only has facts."""
    put = _rejected_message(trial)
    if isinstance(put, j.Applied):
        yield Finding(events=_with_predecessor(trial, put), variables=("applied", "base", "commit"))
    elif put:
        received = _snapshot_received(trial, put, put.index)
        yield Finding(events=[received, put] if received else [put])


def _rejected_message(trial: RaftModel) -> j.Applied | j.AppliedSnapshot | None:
    """Return the message on applyCh because of which the test has failed."""
    if not _has_rejected_message(trial):
        return None
    failure = next((e for e in trial.evidence.all_events if isinstance(e, j.Failed)), None)
    if not (failure and failure.background):
        return None
    puts = (put for known in trial.servers.values() for put in known.messages if put.number < failure.number)
    return max(puts, key=lambda put: put.number, default=None)


def _has_rejected_message(trial: RaftModel) -> bool:
    """Whether the test has failed because of a message that it took from applyCh."""
    return trial.evidence.failure == "wrong result" and trial.serves_the_test


def _with_predecessor(trial: RaftModel, put: j.Applied) -> list[j.Event]:
    """An entry after the message that it had to follow, or else after the save from which its server has restarted."""
    known = trial.servers[put.server]
    earlier = [e for e in known.messages if e.incarnation == put.incarnation and e.number < put.number]
    saves = [saved for saved in known.saves if saved.incarnation < put.incarnation]
    before: Sequence[j.Event] = earlier or saves
    return [before[-1], put] if before else [put]


def _restored_sizes(server: RaftServer, incarnation: int) -> set[int]:
    """The sizes (bytes) of the snapshots with which an incarnation may have started; 0 stands for none.

    The harness copies the saved state shortly after a crash, so a later save of the old instance may be lost.
    """
    sizes = {0}
    for saved in sorted([*server.saves, *server.late_saves], key=lambda saved: saved.number):
        if saved.incarnation < incarnation:
            is_certain = saved.time < server.crashes.get(saved.incarnation, math.inf)
            sizes = {saved.snapshot} if is_certain else sizes | {saved.snapshot}
    return sizes


def _describe_gap(trial: RaftModel, put: j.Applied, previous_index: int, snapshot_ends: list[int]) -> Finding:
    """Explain why a server has put an entry on applyCh whose index does not follow the previous one.

    `previous_index` is 0 for a server's first message. After a restart, `snapshot_ends` has the indices at which the
    restored snapshot may end.
    """
    index = put.index
    puts = trial.places.puts()
    observation = f"at {time_of(put)} server {put.server} put index {index} on applyCh"
    has_one_thread = _has_one_putting_thread(trial, put)
    one_thread = Subquestion("does one thread put both snapshots and entries on applyCh", has_one_thread, puts)
    if index > previous_index and (arrival := _snapshot_received(trial, put, index - 1)):
        observation += f" without the snapshot up to index {index - 1}, which it had received at {time_of(arrival)}"
        passing_on = [trial.places.handler("install"), *puts]
        in_order = Subquestion(
            "does each accepted snapshot reach applyCh before the entries after it", places=passing_on
        )
        return asking(Finding(observation), one_thread, in_order)

    snapshots = [event for event in trial.servers[put.server].applied_snapshots if event.time <= put.time]
    since_start = [snapshot for snapshot in snapshots if snapshot.incarnation == put.incarnation]
    newer_snapshots = [snapshot for snapshot in since_start if snapshot.index >= index]
    if newer_snapshots:
        observation += f", after a snapshot up to index {newer_snapshots[-1].index} at {time_of(newer_snapshots[-1])}"
        if install := trial.source.head("CondInstallSnapshot"):
            question = "does it hold back entries from a snapshot's `put` until CondInstallSnapshot has answered"
            in_order = Subquestion(question, places=[*puts, install])
        else:
            in_order = Subquestion("does a snapshot cancel the older entries that wait for their `put`", places=puts)
        return asking(Finding(observation), one_thread, in_order)
    if previous_index:
        starters = trial.places.starters(puts[-1]) if puts and trial.state is None else []  # a recording knows more
        question = f"can the threads from {joined(starters[:2])} put at the same time?" if len(starters) > 1 else ""
        return Finding(
            f"{observation} after index {previous_index}", question, places=puts, lines=starters[:2] if question else ()
        )

    if snapshots and snapshots[-1].index == index - 1 and index - 1 not in snapshot_ends:
        return Finding(
            f"{observation} first, and had restarted without the snapshot up to index {index - 1}, which it had "
            f"installed at {time_of(snapshots[-1])}",
            "does InstallSnapshot save the snapshot together with the log?",
            places=[trial.places.handler("install")],
            lines=[trial.places.handler("install")],
        )
    if snapshot_ends:
        ends = f" up to index {joined(snapshot_ends, 'or')}" if len(snapshot_ends) <= 3 else ""
        saving = _last_saver(trial, put)
        return Finding(
            f"{observation} first, and had restarted with a snapshot{ends}",
            "are the log and its snapshot saved together, and does Make continue after the snapshot?",
            places=[saving, *trial.places.readers("ReadRaftState")],
            lines=[saving],
        )
    return Finding(f"{observation} first, and it must be 1", places=puts)


def _last_saver(trial: RaftModel, put: j.Applied) -> Line | None:
    """Return the function that has saved the snapshot from which a server has restarted."""
    saves = [saved for saved in trial.servers[put.server].saves if saved.incarnation < put.incarnation]
    first = next((saved for saved in saves if saved.snapshot == saves[-1].snapshot), None)
    for call, began in trial.received("install"):
        is_handled_by_server = began.server == put.server
        has_saved_meanwhile = first and call.ended and began.number < first.number < call.ended.number
        if is_handled_by_server and has_saved_meanwhile:
            return trial.places.handler("install")
    return trial.source.head("Snapshot")


def _with_putting_threads(gap: Finding, trial: RaftModel) -> Finding:
    """If another thread has put the message before or after a wrong one, without a common lock, show both threads.

    Screen: a-thread-for-each-message.
    """
    state, wrong = trial.state, gap.events[-1]
    if state is None or not isinstance(wrong, j.Applied):
        return gap
    puts = [put for put in puts_in(state.recording) if put.owner == state.owner_of(wrong)]
    positions = [n for n, put in enumerate(puts) if put.index == wrong.index and put.origin.time <= wrong.time]
    if not positions:
        return gap
    neighbours = puts[max(positions[-1] - 1, 0) : positions[-1] + 2]
    origins = list({put.origin.ident: put.origin for put in neighbours}.values())  # one for each thread
    is_locked = all(any(state.source.is_inside(line, ast.With) for line in origin.stack) for origin in origins)
    if len(origins) == 1 or is_locked:
        return gap

    # A line that starts several of the threads is to blame. Otherwise each thread usually has its own `put`.
    threads_by_start = Counter(start.stack for start in map(state.start_of, origins) if start)
    lines = [stack[0] for stack, threads in threads_by_start.items() if threads > 1]
    places = list(gap.places)
    if not lines and len({origin.line for origin in origins}) == 1:  # two lines have started the same function
        for calls in zip(*threads_by_start, strict=False):  # both lines may use one helper, so go up to their calls
            if len(set(calls)) > 1:
                lines = list(calls)
                break
        places += lines
    lines += [origin.line for origin in origins if origin.line]
    return replace(
        gap,
        observation=f"{gap.observation}; several of its threads put messages, so these can overtake each other",
        question="can a single thread put all of them?",
        places=places,
        lines=lines,
        facts=[fact for fact in trial.action(wrong) if not fact.is_source],  # the message itself is right
    )


def _has_one_putting_thread(trial: RaftModel, put: j.Applied) -> bool:
    """Whether one thread has put all of an instance's messages on applyCh. Without a recording, one function must."""
    if trial.state is None:
        return len({line.function for line in trial.places.puts()}) == 1
    owner = trial.state.owner_of(put)
    return len({each.origin.ident for each in puts_in(trial.state.recording) if each.owner == owner}) == 1


def _snapshot_received(trial: RaftModel, put: j.OfServer, index: int) -> j.Began | None:
    """The InstallSnapshot up to an index that an instance had accepted before it put a message on applyCh."""
    for call, began in trial.received("install"):
        is_own = (began.server, began.incarnation) == (put.server, put.incarnation)
        is_refused = (call.reply.term or 0) > call.term
        was_accepted = is_own and not is_refused and began.time <= put.time
        if was_accepted and call.args.lastincludedindex == index:
            return began
    return None


@detects("snapshot not saved", WRONG_STEP)
def snapshot_not_saved(trial: RaftModel) -> Iterator[Finding]:
    """After a server was given a snapshot, it saved a snapshot whose size differs from all that the services made.

    The save is reported if the save before it was correct, if the server never saved a snapshot correctly and had
    REACTION_TIME to do so, or if it discarded the log: the state that it saves is less than half as long as before.
    """
    sizes = {e.size for known in trial.servers.values() for e in known.made_snapshots}
    for server, known in sorted(trial.servers.items()):
        made = next(
            (snapshot for snapshot in known.made_snapshots if server in trial.put.get(snapshot.index, ())), None
        )
        if made is None:
            continue  # a Raft may ignore a snapshot with an index that it has not applied
        # A Raft can begin to put one more entry on applyCh while Snapshot hangs.
        returned = any(put.index > made.index + 1 for put in known.applied_in(made.incarnation))
        never = not any(saved.snapshot in sizes for saved in known.saves)
        for before, saved in itertools.pairwise(known.saves):
            late = never and returned and saved.time > made.time + REACTION_TIME
            discards = saved.number > made.number and 2 * saved.state < before.state
            follows_correct_save = before.snapshot in sizes
            should_have_snapshot = late or discards or follows_correct_save
            if should_have_snapshot and saved.snapshot not in sizes:
                yield Finding(
                    f"server {server} was given a snapshot of {made.size} bytes at {time_of(made)}, and saved one of "
                    f"{saved.snapshot} bytes at {time_of(saved)}",
                    "does Snapshot pass it to Save, and does every later save keep it?",
                    events=[made, saved],
                    variables=("base",),
                    places=[trial.source.head("Snapshot"), *trial.places.saves()],
                    needs_restart=not any(trial.calls_of("install")),  # a leader may send what it has saved
                )
