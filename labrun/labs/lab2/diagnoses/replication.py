"""Diagnoses about AppendEntries: which entries leaders send, and which ones followers accept and commit."""

from __future__ import annotations

import bisect
import itertools
import statistics
from collections import Counter
from collections.abc import Iterator, Sequence

from labrpc.harness.wording import named_servers as named
from labrpc.harness.wording import short_repr
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.common import GUESS, MANY_REFUSALS, REACTION_TIME, answered_at, by_link
from labrun.labs.lab2.diagnoses.interface import wrong_first_index
from labrun.labs.lab2.diagnoses.leaders import obeyed_older_leader
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch import journal as j

MIN_ENTRY = 3  # bytes that a log entry needs at least when it is saved
SMALL_STEP = 10  # entries


def no_entries_sent(trial: TrialIndex) -> Iterator[str]:
    """Start accepted a command, its server remained leader, and no AppendEntries carried anything but numbers."""
    if trial.has_other_methods or ("append" in trial.own_fields and not trial.has_field("append", "entries")):
        return  # a number in another field may be a command
    if any(wrong_first_index(trial)):
        return  # Start has not appended it
    sent = list(trial.calls_of("append"))
    for message in (call.args.sent for call in sent):
        if message is None or any(value and not isinstance(value, (bool, int, float)) for value in message.values()):
            return
    for took in sorted(trial.started.values(), key=lambda e: e.number):
        leads = (took.server, took.term)
        if any((c.sent.server, c.term) == leads and c.sent.time > took.time + REACTION_TIME for c in sent):
            yield (
                f"server {took.server} accepted a command at {at(took)}, with index {took.index}, and remained leader, "
                f"but no AppendEntries ever contained an entry{GUESS}: see {trial.call_site('append')}"
            )


def no_op_sent(trial: TrialIndex) -> Iterator[str]:
    """A leader sent an entry whose command is None, which was never passed to Start."""
    if any(took.command is None for took in trial.started.values()):
        return
    seen: set[tuple[int, int | None]] = set()  # leaders and terms; a leader appends a no-op before other entries
    for call in trial.calls_of("append"):
        if (call.sent.server, call.term) in seen or not call.entries:
            continue
        seen.add((call.sent.server, call.term))
        for index, term, command in trial.entries(call):
            if command is not None or index < 1:
                continue
            said = (
                f"server {call.sent.server}, leader of term {call.term}, sent an entry without a command at index "
                f"{index}, at {at(call.sent)}"
            )
            if term == call.term:
                yield (
                    f"{said}, which was never passed to Start: the lab counts every entry, so a new leader must not "
                    "append a no-op"
                )
            else:
                yield (
                    f"{said}: Entries must begin after PrevLogIndex, without the placeholder at index 0{GUESS}; see "
                    f"{trial.call_site('append')}"
                )


def everything_refused(trial: TrialIndex) -> Iterator[str]:
    """No follower ever accepted AppendEntries, not even with PrevLogIndex 0."""
    replies = [call for call in trial.calls_of("append") if call.delivered and call.sent.to != call.sent.server]
    if any(call.yes is not False for call in replies) or any(known.put for known in trial.servers.values()):
        return
    first = [call for call in replies if call.previous == 0 and call.log_differs]
    if len(first) >= 5:
        yield (
            f"all {len(replies)} replies to AppendEntries have Success False, also {len(first)} with PrevLogIndex 0, "
            f"which matches every log{GUESS}: see {trial.handler('append')}"
        )


def majority_not_committed(trial: TrialIndex) -> Iterator[str]:
    """A majority had a leader's entry of its own term, and its LeaderCommit stayed below that entry.

    Where the network reorders replies, a correct Raft may ignore the old ones.
    """
    if trial.replies_are_reordered or not trial.has_field("append", "leadercommit") or not trial.counts_from_one():
        return
    for leader in trial.leaderships():
        waiting = [i for (s, i), took in trial.started.items() if (s, took.term) == (leader.server, leader.term) and i]
        index = min((i for i in waiting if i > leader.commit), default=0)
        accepted = leader.accepted(index)
        if not index or len(accepted) < trial.n // 2:
            continue
        majority = sorted(accepted.values())[trial.n // 2 - 1]
        followers = [server for server, time in accepted.items() if time <= majority]
        again = sorted(leader.accepted(index, majority + REACTION_TIME).values())  # a follower may save entries later
        if len(again) >= trial.n // 2 and leader.last > again[trial.n // 2 - 1] + REACTION_TIME:
            counting = pointers.committing(trial)
            question = f"see {pointers.after_call(trial, 'append', *counting)}"
            if len(accepted) == trial.n // 2 and leader.commit:
                question = f"does the leader count its own copy?{pointers.see(counting, ' See')}"
            yield (
                f"server {leader.server}, leader of term {leader.term}, and {named(followers)} had entry {index} "
                f"by {majority:.3f} s, a majority, but LeaderCommit was still {leader.commit} at {leader.last:.3f} s"
                f"{GUESS}: {question}{pointers.hidden_errors(trial)}"
            )


def entry_of_older_term_waits(trial: TrialIndex) -> Iterator[str]:
    """The last leader may not commit an entry that a majority has, because it has no entry of its own term."""
    if not trial.has_field("append", "leadercommit") or not trial.counts_from_one():
        return
    leader = max(trial.leaderships(), key=lambda leader: leader.term, default=None)
    if leader is None or any((s, took.term) == (leader.server, leader.term) for (s, _), took in trial.started.items()):
        return
    index = leader.commit + 1
    accepted = leader.accepted(index)
    if len(accepted) < trial.n // 2 or leader.last < max(accepted.values()) + REACTION_TIME:
        return
    votes = (call for call in trial.calls_of("vote") if (call.sent.server, call.term) == (leader.server, leader.term))
    start = min((call.sent.time for call in votes), default=0.0)
    heard = [b.time for c, b in trial.received("append") if c.sent.to == leader.server and b.time < start]
    if not heard:
        return
    yield (
        f"server {leader.server}, leader of term {leader.term}, may not commit entry {index}, which is of an older "
        "term, before an entry of its own term (section 5.4.2), and the test starts none. So ask why the leader "
        f"changed: server {leader.server} asked for votes at {start:.3f} s, {start - heard[-1]:.2f} s after the last "
        "AppendEntries that it received"
    )


def entry_added_twice(trial: TrialIndex) -> Iterator[str]:
    """A follower accepted an entry in two messages, and applied it again at an index where no leader had it."""
    sent = {(index, repr(command)) for call in trial.calls_of("append") for index, _, command in trial.entries(call)}
    first: dict[tuple[int, str], int] = {}  # by server and command: the index
    for index, by_server in sorted(trial.put.items()) if sent and trial.counts_from_one() else ():
        for server, put in by_server.items():
            command = repr(put.command)
            earlier = first.setdefault((server, command), index)
            if earlier == index or (index, command) in sent or (earlier, command) not in sent:
                continue
            if any(took.index == index and _equal(took.command, put.command) for took in trial.accepted):
                continue
            came = [
                began
                for call, began in trial.received("append")
                if call.sent.to == server and call.reply.success and (call.previous or 0) < earlier <= call.last
            ]
            if len(came) > 1 and came[1].number < put.number:
                yield (
                    f"entry {earlier} came twice to server {server}, at {at(came[0])} and {at(came[1])}, and was added "
                    f"twice: the server applied {short_repr(put.command)} at indices {earlier} and {index}{GUESS}. "
                    f"Does {trial.handler('append')} skip the entries that its log already has?"
                )


def entry_differs_from_leader(trial: TrialIndex) -> Iterator[str]:
    """A follower applied another command than its leader has at that index.

    The question names the rule of AppendEntries that the message which let it commit should have triggered.
    """
    if not trial.counts_from_one() or trial.evidence.broken or any(obeyed_older_leader(trial)):
        return  # or the difference may follow from those
    for index, by_server in sorted(trial.put.items()):
        for server, put in by_server.items():
            others = {other: e for other, e in by_server.items() if not _equal(put.command, e.command)}
            heard = _heard(trial, put) if others else []
            if heard and (leader := heard[-1].sent.server) in others:
                heard = [c for c in heard if c.sent.server == leader]
                # These rules concern entries of older leaders.
                is_old = any(took.index == index and _equal(took.command, put.command) for took in trial.accepted)
                question = _broken_rule(trial, heard, index) if is_old else ""
                yield (
                    f"server {server} applied {short_repr(put.command)} at index {index}, at {at(put)}, but its "
                    f"leader, server {leader}, has {short_repr(others[leader].command)} there"
                    f"{GUESS}{question and ': does '}{question}"
                )


def _equal(one: object, other: object) -> bool:
    """Whether two commands are equal as far as the journal knows; it does not keep mutable ones."""
    return j.Unread in (type(one), type(other)) or (type(one) is type(other) and one == other)


def _heard(trial: TrialIndex, put: j.Applied) -> list[RaftCall]:
    """The AppendEntries that reached a server before it applied a message, since it last sent a request itself."""
    sent = (c.sent.number for c in trial.calls.values() if c.sent.server == put.server)
    since = max((number for number in sent if number < put.number), default=0)
    return [c for c, began in trial.received("append") if c.sent.to == put.server and since < began.number < put.number]


def _broken_rule(trial: TrialIndex, heard: Sequence[RaftCall], index: int) -> str:
    """The rule that would have given the follower its leader's entry; `heard` are the messages of that leader."""
    handler = trial.handler("append")
    if any(call.reply.success and (call.previous or 0) < index <= call.last for call in heard):
        return f"{handler} remove the entries that conflict with new ones before it looks at LeaderCommit?"
    heard = [call for call in heard if call.commit >= index]
    replies = [call.yes for call in heard]
    if True not in replies:
        return f"{handler} look at LeaderCommit only after the logs agree?" if False in replies else ""
    call = heard[replies.index(True)]
    if (call.previous or 0) >= index:
        return f"{handler} compare the term of the entry at PrevLogIndex, in messages without entries too?"
    return f"{handler} commit no further than the last entry that a message compares or brings?"


def committed_too_early(trial: TrialIndex) -> Iterator[str]:
    """A server that had never led applied an entry beyond every LeaderCommit that had reached it."""
    if not trial.counts_from_one() or not trial.has_field("append", "leadercommit"):
        return
    if trial.has_other_methods or "append" in trial.own_fields:
        return  # they may have told it more
    leaders = {call.sent.server for call in trial.calls_of("append")}
    received = [(began.number, call) for call, began in trial.received("append")]
    for server, known in sorted(trial.servers.items()):
        if server in leaders or len(known.starts) > 1 or known.applied_snapshots:
            continue
        heard = [(number, call.commit) for number, call in received if call.sent.to == server]
        for index, put in sorted((i, by_server[server]) for i, by_server in trial.put.items() if server in by_server):
            most = max((commit for number, commit in heard if number < put.number), default=0)
            if index <= most:
                continue
            installs = (
                c for c, began in trial.received("install") if c.sent.to == server and began.number < put.number
            )
            if install := next((c for c in installs if (c.args.lastincludedindex or 0) >= index), None):
                yield (
                    f"server {server} received a snapshot up to index {install.args.lastincludedindex} at "
                    f"{at(install.began)}, and put entry {index} on applyCh in its place{GUESS}: does "
                    f"{trial.handler('install')} pass the snapshot to the thread that applies, and is it put first?"
                    f"{pointers.see(pointers.puts(trial), ' See also')}"
                )
            else:
                yield (
                    f"server {server} applied index {index} at {at(put)}, but no leader had sent it a LeaderCommit "
                    f"above {most}{GUESS}: does {trial.handler('append')} wait for that?"
                )


def accepted_beyond_its_log(trial: TrialIndex) -> Iterator[str]:
    """A server that had never led accepted AppendEntries after an entry that no message had brought to it."""
    if not trial.has_field("append", "entries") or trial.has_other_methods or any(wrong_first_index(trial)):
        return  # a wrong Start may have added the entries
    if "append" in trial.own_fields or not trial.has_field("install", "lastincludedindex"):
        return  # a snapshot may have brought it
    led = {c.sent.server: c.sent.number for c in reversed(trial.calls.values()) if c.kind == "append"}
    last: Counter[int] = Counter()  # by server: the highest index that was brought to it
    for call, began in trial.received("append", "install"):
        server = call.sent.to
        if call.kind == "install":
            last[server] = max(last[server], call.args.lastincludedindex or 0)
        elif led.get(server, began.number) >= began.number:
            previous = call.previous or 0
            if call.yes and previous > last[server]:
                yield (
                    f"server {server} accepted AppendEntries with PrevLogIndex {previous}, at {at(began)}, but "
                    f"had only been sent entries up to {last[server]}{GUESS}: does {trial.handler('append')} refuse "
                    "when its log is too short?"
                )
            if call.entries and call.yes is not False:
                last[server] = max(last[server], call.last)


def backs_up_in_small_steps(trial: TrialIndex) -> Iterator[str]:
    """A follower refused many times in a row, and the leader's PrevLogIndex decreased by a small step each time.

    If the refusals say more than the paper's, short terms may explain small steps. Then the steps must be equal.
    """
    for calls in by_link(trial.calls_of("append")):
        refused: list[RaftCall] = []  # with decreasing PrevLogIndex
        for call in calls:
            if call.yes:
                refused.clear()
            if not call.log_differs or call.previous is None or (refused and call.previous == refused[-1].previous):
                continue
            if refused and call.previous > (refused[-1].previous or 0):
                refused.clear()
            refused.append(call)
            last = refused[-MANY_REFUSALS:]
            steps = [(a.previous or 0) - (b.previous or 0) for a, b in itertools.pairwise(last)]
            if len(last) < MANY_REFUSALS or statistics.median(steps) > SMALL_STEP:
                continue
            if len(set(steps)) == 1 or not any(refusal.reply.says_more for refusal in last):
                yield (
                    f"server {call.sent.to} refused AppendEntries of server {call.sent.server} {len(last)} times in a "
                    f"row, from {at(last[0].sent)} to {at(call.sent)}, with PrevLogIndex {last[0].previous}, "
                    f"{last[1].previous} and so on down to {call.previous}: let a refusal say how far the leader must "
                    f"go back (the end of section 5.3){GUESS}; see {trial.handler('append')}"
                    f"{pointers.see(pointers.leader_setters(trial, 'next'), ', and how nextIndex changes in')}"
                )
                break


def next_index_below_1(trial: TrialIndex) -> Iterator[str]:
    """After a refusal, a leader went back beyond the beginning of its log, where the trial's first leader began.

    The leader either sent such a PrevLogIndex, or died of an IndexError after a line of its source had gone so far.
    """
    first = next((call.previous for call in trial.calls_of("append")), None)
    if first is None or trial.counts_from_snapshots:
        return
    line, step = next(trial.places.unbounded_decrements(), (None, 0))
    advice = f"nextIndex must not fall below {first + 1}"
    refusals = []
    for calls in by_link(trial.calls_of("append")):
        refusals += [call for call in calls if call.log_differs]
        refused = min((answered_at(call) for call in calls if call.log_differs), default=trial.end)
        for call in calls:
            if call.sent.time >= refused and call.previous is not None and call.previous < min(first, 0):
                yield (
                    f"server {call.sent.server} sent server {call.sent.to} PrevLogIndex {call.previous} at "
                    f"{at(call.sent)}, after a refusal: {advice}{GUESS}; see {line or trial.call_site('append')}"
                )
    last = max(refusals, key=answered_at, default=None)
    if line and last and (last.previous or 0) - step < first and any("IndexError" in e for e in trial.errors):
        yield (
            f"server {last.sent.to} refused PrevLogIndex {last.previous} at {at(last.delivered)}, and {line} "
            f"subtracts {step} from nextIndex: {advice}"
        )


def removed_accepted_entries(trial: TrialIndex) -> Iterator[str]:
    """A follower saved a shorter log while it handled AppendEntries that end before entries of the same leader."""
    received = trial.received("append") if trial.has_field("append", "prevlogindex") else []
    newest: dict[tuple[int, int | None, int], tuple[RaftCall, j.Began]] = {}  # by leader, term and follower
    for call, began in received:
        to = call.sent.to
        saves = trial.servers[to].saves
        if trial.servers[to].snapshots:
            continue  # after a snapshot, a server rightly saves less
        known, arrived = newest.get((call.sent.server, call.term, to), (call, began))
        if call.last >= known.last or arrived.incarnation != began.incarnation:
            if call.yes:
                newest[call.sent.server, call.term, to] = call, began
            continue
        following = bisect.bisect(saves, began.number, key=lambda saved: saved.number)
        if not 0 < following < len(saves) or (known.handled or trial.end) >= began.time:
            continue  # while both are handled, the shorter one may take the lock first
        before, saved = saves[following - 1], saves[following]
        if saved.state + MIN_ENTRY > before.state or saved.time > (call.handled or trial.end):
            continue
        if not any(
            c.sent.to == to and (c.term or 0) > (call.term or 0) and b.number < saved.number for c, b in received
        ):
            yield (
                f"server {to} accepted entries up to {known.last} at {at(arrived)}, and removed those after "
                f"{call.last} at {at(began)}, when a shorter AppendEntries arrived late{GUESS}: does "
                f"{trial.handler('append')} remove only entries that conflict with new ones?"
            )


def entries_sent_again(trial: TrialIndex) -> Iterator[str]:
    """Most messages from a leader to a follower brought entries that the follower had accepted long before.

    Where the network reorders replies, an old one may mislead a correct Raft for a while.
    """
    if trial.replies_are_reordered or not trial.has_field("append", "prevlogindex") or trial.counts_from_snapshots:
        return
    for calls in by_link(call for call in trial.calls_of("append") if call.entries):
        accepted = sorted((call.delivered.time, call.last) for call in calls if call.yes and call.delivered)
        highest = [0, *itertools.accumulate((last for _, last in accepted), max)]  # by number of replies
        again = []
        for call in calls:
            replies = bisect.bisect(accepted, (call.sent.time - REACTION_TIME,))
            if (call.previous or 0) + len(call.entries) // 2 < highest[replies]:
                again.append(call)
        if len(again) > MANY_REFUSALS // 2 and 2 * len(again) > len(calls):
            first = again[0].sent
            yield (
                f"server {first.server} sent server {first.to} entries that it had accepted long before, {len(again)} "
                f"times from {at(first)} on{GUESS}: are nextIndex and matchIndex updated after "
                f"{trial.call_site('append')}?{pointers.see(pointers.leader_setters(trial, 'next'), ' See')}"
            )


def lost_call_taken_for_refusal(trial: TrialIndex) -> Iterator[str]:
    """After Calls that were lost, a leader went back in the log, although the follower had not refused."""
    if trial.counts_from_snapshots:
        return
    for calls in by_link(trial.calls_of("append")):
        # A leader that sends ahead of replies rightly goes back after a loss, to the first entry that was not accepted.
        lost, accepted = [], calls[0].previous or 0
        for call, following in itertools.pairwise(itertools.takewhile(lambda call: call.yes is not False, calls)):
            if call.yes and answered_at(call) < following.sent.time:
                accepted = max(accepted, call.last)
            goes_back = (following.previous or 0) < min(accepted, call.previous or 0)
            if goes_back and call.entries and following.entries and call.returned and not call.delivered:
                lost.append(call)
        if len(lost) >= MANY_REFUSALS // 2:
            first = lost[0].sent
            yield (
                f"server {first.server} decreased nextIndex of server {first.to} {len(lost)} times after a Call that "
                f"returned False, such as the one at {at(first)}: no reply is no refusal{GUESS}; see "
                f"{trial.call_site('append')}"
            )
