"""Diagnoses about the messages on applyCh, and about snapshots (part 2D)."""

from __future__ import annotations

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator

from labrpc.harness.wording import named_servers as named
from labrpc.harness.wording import short_repr
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.common import GUESS, MANY_REFUSALS, REACTION_TIME, answered_at, by_link, where
from labrun.labs.lab2.model.cluster import RaftCall, RaftServer
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch import journal as j
from labwatch.source.lines import Line


def nothing_applied(trial: TrialIndex) -> Iterator[str]:
    """A server accepted AppendEntries with a LeaderCommit, stayed connected, and never put anything on applyCh."""
    first: dict[int, RaftCall] = {}  # by server: the first such message
    nothing = next((call.commit for call in trial.calls_of("append")), 0)  # LeaderCommit before any entry is committed
    for call in trial.calls_of("append"):
        if call.yes and call.commit > nothing and call.delivered:
            first.setdefault(call.sent.to, call)
    silent: dict[int, RaftCall] = {}
    for server, call in sorted(first.items()):
        later = answered_at(call) + 1.0
        state = trial.servers[server]
        if trial.end > later and state.was_connected(answered_at(call), later) and not state.put:
            silent[server] = call
    if not silent:
        return
    call = min(silent.values(), key=answered_at)
    others = [s for s, state in trial.servers.items() if state.put]
    if others:
        least = min(call.commit for call in silent.values())
        yield (
            f"{named(silent)} accepted AppendEntries with LeaderCommit {least} or more, from {at(call.delivered)} on, "
            f"and put nothing on applyCh by {trial.end:.1f} s, though {named(others)} did{GUESS}: does "
            f"{trial.handler('append')} update commitIndex, and wake the thread that applies?"
        )
    said = f"no server put anything on applyCh, though LeaderCommit was {call.commit} at {at(call.sent)}"
    if lines := trial.source.reads("applyCh"):
        reason = pointers.never_runs(trial, lines)
        said += f"; applyCh is used at {', '.join(map(str, lines[:3]))}"
        said += f", but {reason}" if reason else pointers.hidden_errors(trial)
    yield said


def different_commands(trial: TrialIndex) -> Iterator[str]:
    """Two servers put commands on applyCh at one index that came from different calls of Start."""
    started = {repr(took.command) for took in trial.accepted}  # others may be commands that a service has changed
    for index, by_server in sorted(trial.put.items()):
        known = {repr(put.command): put for put in by_server.values() if repr(put.command) in started}
        if len(known) > 1:
            one, other, *_ = known.values()
            yield (
                f"at index {index}, server {one.server} put {short_repr(one.command)} on applyCh, and server "
                f"{other.server} {short_repr(other.command)}, at {at(other)} (State Machine Safety, Figure 3)"
            )


def applied_out_of_order(trial: TrialIndex) -> Iterator[str]:
    """A server put an entry on applyCh that follows neither the entry nor the snapshot before it.

    A save in the journal has only the size of its snapshot, so a server may restart with any snapshot of that size.
    """
    if any(broken.rule == "installs an old snapshot" for broken in trial.evidence.broken):
        return  # this rule says why
    made = [snapshot for known in trial.servers.values() for snapshot in known.snapshots]
    # An entry may rightly follow a newer snapshot which CondInstallSnapshot has refused.
    was_wrong = trial.evidence.failure == "wrong result" and not trial.evidence.service
    for server, known in sorted(trial.servers.items()):
        if known.ignored:
            continue
        for incarnation, applied in known.applied.items():
            put = [e for e in known.applied_snapshots if e.incarnation == incarnation]
            sizes = _restored_sizes(known, incarnation)
            covered = {snapshot.index for snapshot in made if snapshot.size and snapshot.size in sizes}
            expected = {end + 1 for end in covered} | ({1} if 0 in sizes else set())
            last = 0
            for time, index in applied:
                ends = {snapshot.index for snapshot in put if snapshot.time <= time and snapshot.index >= last}
                expected |= {end + 1 for end in ends}
                is_overtaken = time > trial.end - REACTION_TIME and was_wrong and max(ends, default=0) >= index
                if expected and (index not in expected or is_overtaken):
                    yield _describe_gap(trial, server, incarnation, time, index, max({last} | ends), sorted(covered))
                last, expected = index, {index + 1}


def _restored_sizes(server: RaftServer, incarnation: int) -> set[int]:
    """The sizes (bytes) of the snapshots with which an incarnation may have started; 0 stands for none.

    The harness copies the saved state shortly after a crash, so a later save of the old instance may be lost.
    """
    sizes = {0}
    for saved in server.saves:
        if saved.incarnation < incarnation:
            is_certain = saved.time < server.crashes.get(saved.incarnation, math.inf)
            sizes = {saved.snapshot} if is_certain else sizes | {saved.snapshot}
    return sizes


def _describe_gap(
    trial: TrialIndex, server: int, incarnation: int, time: float, index: int, last: int, covered: list[int]
) -> str:
    said = f"at {time:.3f} s server {server} put index {index} on applyCh"
    lines = trial.source.reads("applyCh")
    if index > last and (received := skipped_snapshot(trial, server, incarnation, time, index)):
        return (
            f"{said} without the snapshot up to index {index - 1}, which it had received at {at(received)}: let one "
            f"thread put snapshots and entries on applyCh, in order{where(' and '.join(map(str, lines)))}"
        )
    snapshots = trial.servers[server].applied_snapshots
    if overtaking := [e for e in snapshots if e.incarnation == incarnation and e.time <= time and e.index >= index]:
        return (
            f"{said}, after a snapshot up to index {overtaking[-1].index} at {at(overtaking[-1])}{GUESS}: let one "
            f"thread put snapshots and entries on applyCh, in order{where(' and '.join(map(str, lines)))}"
        )
    installed = [e for e in snapshots if e.incarnation < incarnation]
    if not last and installed and installed[-1].index == index - 1 and index - 1 not in covered:
        return (
            f"{said} first, and had restarted without the snapshot up to index {index - 1}, which it had installed at "
            f"{at(installed[-1])}{GUESS}: does {trial.handler('install')} save the snapshot together with the log?"
        )
    if not last and covered:
        ends = f" up to index {' or '.join(map(str, covered))}" if len(covered) <= 3 else ""
        return (
            f"{said} first, and had restarted with a snapshot{ends}{GUESS}: are the log and its snapshot saved "
            f"together, and does Make continue after the snapshot?{pointers.see(_saving_and_restoring(trial), ' See')}"
        )
    puts = pointers.puts(trial)
    place = f" (applyCh is used at {puts[-1]})" if puts else ""
    if last and puts and len(starters := trial.places.starters(puts[-1])) > 1:
        place += f"{GUESS}: {starters[0]} and {starters[1]} start that function; can two threads put at once?"
    return f"{said} after index {last}{place}" if last else f"{said} first, and it must be 1{place}"


def _saving_and_restoring(trial: TrialIndex) -> list[Line | None]:
    return [trial.source.head("Snapshot"), *trial.places.readers("ReadRaftState")[:1]]


def skipped_snapshot(trial: TrialIndex, server: int, incarnation: int, time: float, index: int) -> j.Began | None:
    """The InstallSnapshot that a server had received since its start, and that covers the entries before `index`."""
    for call, began in trial.received("install"):
        covered = call.args.lastincludedindex
        if (call.sent.to, began.incarnation) == (server, incarnation) and began.time <= time and covered == index - 1:
            return began
    return None


def snapshot_not_saved(trial: TrialIndex) -> Iterator[str]:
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
        returned = any(index > made.index + 1 for _, index in known.applied[made.incarnation])
        never = not any(saved.snapshot in sizes for saved in known.saves)
        for before, saved in itertools.pairwise(known.saves):
            late = never and returned and saved.time > made.time + REACTION_TIME
            discards = saved.number > made.number and 2 * saved.state < before.state
            if saved.snapshot not in sizes and (late or discards or before.snapshot in sizes):
                yield (
                    f"server {server} was given a snapshot of {made.size} bytes at {at(made)}, and saved one of "
                    f"{saved.snapshot} bytes at {at(saved)}{GUESS}: does "
                    f"Snapshot{where(trial.source.head('Snapshot'))} pass it to Save, and does every later save keep "
                    f"it?{pointers.see(pointers.saves(trial), ' See')}"
                )


def older_snapshot_saved(trial: TrialIndex) -> Iterator[str]:
    """A server replaced its saved snapshot by an older one. A snapshot is recognised by its size, if that is unique."""
    indices: dict[int, set[int]] = defaultdict(set)  # by size
    for known in trial.servers.values():
        for snapshot in known.made_snapshots:  # on applyCh, a snapshot may have a wrong index
            indices[snapshot.size].add(snapshot.index)
    index_of = {size: index for size, (index, *others) in indices.items() if not others}
    for server, known in sorted(trial.servers.items()):
        for before, saved in itertools.pairwise(known.saves):
            old, new = index_of.get(saved.snapshot), index_of.get(before.snapshot)
            if old is None or new is None or old >= new or before.incarnation != saved.incarnation:
                continue
            yield (
                f"server {server} replaced its saved snapshot up to index {new} by one up to index {old}, at "
                f"{at(saved)}{GUESS}: {_ask_for_older_snapshot(trial, saved, old)}"
            )


def _ask_for_older_snapshot(trial: TrialIndex, saved: j.Saved, index: int) -> str:
    """Ask about the function that got the snapshot up to this index just before it was saved."""
    question = "ignore a snapshot that is older than the server's?"
    made = (e.time for e in trial.servers[saved.server].made_snapshots if e.index == index)
    if any(0 <= saved.time - time < REACTION_TIME for time in made):
        return f"does Snapshot{where(trial.source.head('Snapshot'))} {question}"
    installs = (began for call, began in trial.received("install") if call.args.lastincludedindex == index)
    if any(began.server == saved.server and 0 <= saved.time - began.time < REACTION_TIME for began in installs):
        return f"does {trial.handler('install')} {question}"
    return f"does every save keep the newest snapshot?{pointers.see(pointers.saves(trial), ' See')}"


def log_not_trimmed(trial: TrialIndex) -> Iterator[str]:
    """After several snapshots, a server saved more state than before the first one, and the state has never shrunk."""
    for server, known in sorted(trial.servers.items()):
        made = [e for e in known.made_snapshots if e.incarnation == 1]
        if len(made) <= 4 or trial.end <= made[4].time + REACTION_TIME:
            continue
        before = [saved.state for saved in known.saves if saved.number < made[0].number]
        after = [saved.state for saved in known.saves if saved.time > made[0].time + REACTION_TIME]
        if before and after and min(after) > before[-1] and all(b > 0.95 * a for a, b in itertools.pairwise(after)):
            yield (
                f"server {server} saved {before[-1]} bytes before its first snapshot, at {at(made[0])}, and "
                f"{after[-1]} bytes after {len(made)} snapshots{GUESS}: does Snapshot"
                f"{where(trial.source.head('Snapshot'))} discard the log up to its index, and save what is left?"
            )


def no_snapshots_sent(trial: TrialIndex) -> Iterator[str]:
    """A follower refused AppendEntries many times, even with a PrevLogIndex that the leader's snapshot covers."""
    if trial.has_other_methods or "append" in trial.own_fields or any(trial.calls_of("install")):
        return
    for calls in by_link(trial.calls_of("append")):
        refused: list[RaftCall] = []  # since the last success
        for call in calls:
            if call.yes:
                refused.clear()
            elif call.log_differs:
                refused.append(call)
        if len(refused) < MANY_REFUSALS:
            continue
        last, to = refused[-1], calls[0].sent.to
        server = last.sent.server
        covered = max((e.index for e in trial.servers[server].snapshots if e.time < last.sent.time), default=0)
        if covered and last.previous is not None and last.previous <= covered:
            yield (
                f"server {to} refused AppendEntries of server {server} {len(refused)} times, from "
                f"{at(refused[0].sent)} on; server {server} has a snapshot up to index {covered}, and no server ever "
                f"sent InstallSnapshot{pointers.unsent(trial, 'InstallSnapshot')}"
            )
