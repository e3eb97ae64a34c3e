"""Diagnoses about AppendEntries: which entries leaders send, and which ones followers accept and commit."""

from __future__ import annotations

import bisect
import itertools
import statistics
from collections import Counter
from collections.abc import Iterator

from labrpc.harness.wording import named_servers, time_of
from labrun.labs.lab2.diagnoses.common import (
    MANY_REFUSALS,
    REACTION_TIME,
    answered_at,
    by_link,
    hidden_errors,
)
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch.findings.finding import DEFECT, SYMPTOM, TIMING, WRONG_STEP, Finding, detects

SMALL_STEP = 10  # entries


@detects("no entries sent", SYMPTOM)
def no_entries_sent(trial: TrialIndex) -> Iterator[Finding]:
    """Start accepted a command, its server remained leader, and no AppendEntries carried anything but numbers."""
    if trial.has_other_methods or ("append" in trial.own_fields and not trial.has_field("append", "entries")):
        return  # a number in another field may be a command
    sent = list(trial.calls_of("append"))
    for message in (call.args.sent for call in sent):
        if message is None or any(value and not isinstance(value, (bool, int, float)) for value in message.values()):
            return
    for took in sorted(trial.started.values(), key=lambda e: e.number):
        leads = (took.server, took.term)
        if any((c.sent.server, c.term) == leads and c.sent.time > took.time + REACTION_TIME for c in sent):
            yield Finding(
                f"server {took.server} accepted a command at {time_of(took)}, with index {took.index}, and remained "
                "leader, but no AppendEntries ever contained an entry",
                places=[trial.places.call_site("append")],
            )


@detects("entry without a command", SYMPTOM)
def no_op_sent(trial: TrialIndex) -> Iterator[Finding]:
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
                f"{index}, at {time_of(call.sent)}"
            )
            if term == call.term:
                yield Finding(
                    f"{said}, which was never passed to Start: the lab counts every entry, so a new leader must not "
                    "append a no-op"
                )
            else:
                yield Finding(
                    f"{said}: Entries must begin after PrevLogIndex, without the placeholder at index 0",
                    places=[trial.places.call_site("append")],
                )


@detects("everything refused", SYMPTOM)
def everything_refused(trial: TrialIndex) -> Iterator[Finding]:
    """No follower ever accepted AppendEntries, not even with PrevLogIndex 0."""
    replies = [call for call in trial.calls_of("append") if call.delivered and call.sent.to != call.sent.server]
    if any(call.yes is not False for call in replies) or any(known.has_put for known in trial.servers.values()):
        return
    first = [call for call in replies if call.previous == 0 and call.log_differs]
    if len(first) >= 5:
        yield Finding(
            f"all {len(replies)} replies to AppendEntries have Success False, also {len(first)} with PrevLogIndex 0, "
            "which matches every log",
            places=[trial.places.handler("append")],
        )


@detects("majority not committed", SYMPTOM)
def majority_not_committed(trial: TrialIndex) -> Iterator[Finding]:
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
            question = "does the leader update matchIndex after a reply, and then its commitIndex?"
            if len(accepted) == trial.n // 2 and leader.commit:
                question = "does the leader count its own copy?"
            yield Finding(
                f"server {leader.server}, leader of term {leader.term}, and {named_servers(followers)} had entry "
                f"{index} by {majority:.3f} s, a majority, but LeaderCommit was still "
                f"{trial.as_sent('leadercommit', leader.commit)} at {leader.last:.3f} s",
                question + hidden_errors(trial),
                places=[*trial.places.committing(), *trial.places.after_call("append")],
            )


@detects("entry of an older term waits", TIMING)
def entry_of_older_term_waits(trial: TrialIndex) -> Iterator[Finding]:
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
    yield Finding(
        f"server {leader.server}, leader of term {leader.term}, may not commit entry {index}, which is of an older "
        "term, before an entry of its own term (section 5.4.2), and the test starts none. So ask why the leader "
        f"changed: server {leader.server} asked for votes at {start:.3f} s, {start - heard[-1]:.2f} s after the last "
        "AppendEntries that it received"
    )


@detects("accepts beyond its log", WRONG_STEP)
def accepted_beyond_its_log(trial: TrialIndex) -> Iterator[Finding]:
    """A server that had never led accepted AppendEntries after an entry that no message had brought to it."""
    if not trial.has_field("append", "entries") or trial.has_other_methods:
        return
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
                yield Finding(
                    f"server {server} accepted AppendEntries with {trial.conventions.quote('prevlogindex', previous)}, "
                    f"at {time_of(began)}, but had only been sent entries up to {last[server]}",
                    "does AppendEntries refuse when its log is too short?",
                    events=[began],
                    variables=("log",),
                    places=[trial.places.handler("append")],
                )
            if call.entries and call.yes is not False:
                last[server] = max(last[server], call.last)


@detects("backs up slowly", SYMPTOM)
def backs_up_in_small_steps(trial: TrialIndex) -> Iterator[Finding]:
    """A follower refused many times in a row, and the leader's PrevLogIndex decreased by a small step each time.

    If the refusals say more than the paper's, short terms may explain small steps. Then the steps must be equal,
    or the refusals.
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
            says_more = any(refusal.reply.says_more for refusal in last)
            is_ignored = says_more and all(refusal.reply.sent == call.reply.sent for refusal in last)
            if len(set(steps)) == 1 or is_ignored or not says_more:
                advice = "let a refusal say how far the leader must go back"
                if is_ignored:
                    advice = "all these refusals were equal, so let the leader go back as far as they say"
                sent = [trial.as_sent("prevlogindex", refusal.previous) for refusal in last]
                yield Finding(
                    f"server {call.sent.to} refused AppendEntries of server {call.sent.server} {len(last)} times in a "
                    f"row, from {time_of(last[0].sent)} to {time_of(call.sent)}, with PrevLogIndex "
                    f"{sent[0]}, {sent[1]} and so on down to {sent[-1]}: {advice} (the end "
                    "of section 5.3)",
                    places=[trial.places.handler("append"), *trial.places.leader_setters("next")],
                )
                break


@detects("nextIndex below 1", DEFECT)
def next_index_below_1(trial: TrialIndex) -> Iterator[Finding]:
    """After a refusal, a leader went back beyond the beginning of its log, where the trial's first leader began.

    The leader either sent such a PrevLogIndex, or died of an IndexError after a line of its source had gone so far.
    """
    first = next((call.previous for call in trial.calls_of("append")), None)
    if first is None or trial.counts_from_snapshots:
        return
    line, step = next(trial.places.unbounded_decrements(), (None, 0))
    advice = f"nextIndex must not fall below {trial.as_sent('prevlogindex', first) + 1}"
    refusals = []
    for calls in by_link(trial.calls_of("append")):
        refusals += [call for call in calls if call.log_differs]
        refused = min((answered_at(call) for call in calls if call.log_differs), default=trial.end)
        for call in calls:
            if call.sent.time >= refused and call.previous is not None and call.previous < min(first, 0):
                yield Finding(
                    f"server {call.sent.server} sent server {call.sent.to} PrevLogIndex "
                    f"{trial.as_sent('prevlogindex', call.previous)} at {time_of(call.sent)}, after a refusal: "
                    f"{advice}",
                    places=[line or trial.places.call_site("append")],
                )
    last = max(refusals, key=answered_at, default=None)
    if line and last and (last.previous or 0) - step < first and any("IndexError" in e for e in trial.errors):
        yield Finding(
            f"server {last.sent.to} refused PrevLogIndex {trial.as_sent('prevlogindex', last.previous)} at "
            f"{time_of(last.delivered)}, and {line} subtracts {step} from nextIndex: {advice}",
            blamed=line,
        )


@detects("entries sent again", SYMPTOM)
def entries_sent_again(trial: TrialIndex) -> Iterator[Finding]:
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
            yield Finding(
                f"server {first.server} sent server {first.to} entries that it had accepted long before, {len(again)} "
                f"times from {time_of(first)} on",
                "are nextIndex and matchIndex updated after the Call of AppendEntries?",
                places=[trial.places.call_site("append"), *trial.places.leader_setters("next")],
            )


@detects("loss taken for a refusal", SYMPTOM)
def lost_call_taken_for_refusal(trial: TrialIndex) -> Iterator[Finding]:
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
            yield Finding(
                f"server {first.server} decreased nextIndex of server {first.to} {len(lost)} times after a Call that "
                f"returned False, such as the one at {time_of(first)}: no reply is no refusal",
                places=[trial.places.call_site("append")],
            )
