"""Diagnoses about votes, candidates and election timeouts."""

from __future__ import annotations

import bisect
import itertools
import statistics
from collections import defaultdict
from collections.abc import Iterator, Sequence

from labrpc.harness.wording import named_servers, time_of
from labrun.labs.lab2.diagnoses.common import ELECTION_TIMEOUT, REACTION_TIME, answered_at, unsent, where
from labrun.labs.lab2.diagnoses.leaders import intervals
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labrun.labs.lab2.model.cluster import RaftCall
from labwatch.findings.finding import PITFALL, SYMPTOM, TIMING, WRONG_STEP, Finding, detects
from labwatch.source import code_patterns
from labwatch.source.lines import describe

SIMULTANEOUS = 0.003  # s between the first and the last of several candidates
MIN_LONG_WAIT = 5.0  # s
STORM, STORM_TIME = 6, 0.5  # so many elections of one server within so many seconds are a storm


@detects("no candidate", SYMPTOM)
def no_candidates(trial: TrialIndex) -> Iterator[Finding]:
    """No server sent RequestVote, though the trial lasted longer than any election timeout."""
    if trial.has_other_methods:
        return  # RequestVote may have another name
    if trial.end >= ELECTION_TIMEOUT and not any(trial.calls_of("vote")):
        yield unsent(trial, "vote", f"no server ever sent RequestVote in {trial.end:.1f} s")


@detects("election in term 0", SYMPTOM)
def election_in_term_0(trial: TrialIndex) -> Iterator[Finding]:
    for call in trial.calls_of("vote"):
        if call.term == 0 and call.sent.incarnation == 1:  # later, it may have restored a wrong term
            yield Finding(
                f"server {call.sent.server} asked for votes in term 0, at {time_of(call.sent)}: currentTerm starts at "
                "0, and a candidate increments it first (Figure 2, State and Candidates)",
                places=[trial.places.election()],
            )


@detects("no vote granted", SYMPTOM)
def no_votes_granted(trial: TrialIndex) -> Iterator[Finding]:
    """From some time to the end of the trial, all replies to RequestVote refused, though most had no reason to."""
    refused = _last_refusals(trial)
    if len(refused) < 10 or len({c.sent.to for c in refused}) < trial.n // 2 + 1:
        return
    if trial.end - answered_at(refused[0]) < ELECTION_TIMEOUT:
        return
    voted = {(c.sent.server, c.term) for c in trial.calls_of("vote")}  # for themselves
    voted |= {(c.sent.to, c.term) for c in trial.calls_of("vote") if c.reply.votegranted}
    free = [c for c in refused if c.reply_term <= c.term and (c.sent.to, c.term) not in voted]
    newest = _newest_entries(trial)
    if 2 * sum(not _may_be_behind(call, newest) for call in free) < len(refused):
        return
    empty = "" if trial.started or trial.leaders else ", although all logs were still empty"
    said = (
        f"none of {len(refused)} replies to RequestVote granted a vote, from {answered_at(refused[0]):.3f} s to the "
        f"end at {trial.end:.1f} s{empty}"
    )
    if _had_voted_before(trial, refused, newest):
        question = "these servers had voted in an older term; is votedFor cleared when the term increases?"
        yield Finding(said, question, places=[trial.places.handler("vote"), *trial.places.term_adopters()])
    else:
        yield Finding(said, "does a server grant a free vote to an equal log?", places=[trial.places.handler("vote")])


def _had_voted_before(trial: TrialIndex, refused: Sequence[RaftCall], newest: dict[int, tuple[int, int]]) -> bool:
    """Whether all servers that refused had voted in an older term, and no candidate's log was shorter."""
    first: dict[int, int] = {}  # by server: the first term in which it voted
    for call in trial.calls_of("vote"):
        voters = (call.sent.server, call.sent.to) if call.yes else (call.sent.server,)
        for voter in voters:
            first[voter] = min(call.term, first.get(voter, call.term))
    had_voted = all(call.sent.to in first and first[call.sent.to] < call.term for call in refused)
    return had_voted and all((c.args.lastlogindex or 0) >= newest.get(c.sent.to, (0, 0))[1] for c in refused)


@detects("newer log refused", SYMPTOM)
def newer_log_refused(trial: TrialIndex) -> Iterator[Finding]:
    """To the end of the trial, a server without a leader refused a candidate with a shorter log of a later term."""
    newest = _newest_entries(trial)
    voted = {(c.sent.server, c.term) for c in trial.calls_of("vote")}  # for themselves
    since = max((began.time for _, began in trial.received("append", "install")), default=0.0) + ELECTION_TIMEOUT
    refused = [
        (call, last[0])
        for call in _last_refusals(trial)
        if call.sent.time > since and call.reply_term <= call.term and (call.sent.to, call.term) not in voted
        if (last := newest.get(call.sent.to))
        if (call.args.lastlogterm or 0) > last[0] and (call.args.lastlogindex or 0) < last[1]
    ]
    if len(refused) >= 3:
        call, term = refused[-1]
        yield Finding(
            f"server {call.sent.to} had no entry after term {term}, and at {time_of(call.began)} it refused its vote "
            f"to server {call.sent.server}, whose log ends with entry {call.args.lastlogindex} of term "
            f"{call.args.lastlogterm}. A log with a later last term is more up-to-date, even if it is shorter "
            "(section 5.4.1)",
            places=[trial.places.handler("vote")],
        )


def _last_refusals(trial: TrialIndex) -> list[RaftCall]:
    """The RequestVotes that were refused after the last one that was granted."""
    replies = [c for c in trial.calls_of("vote") if c.yes is not None and c.delivered and c.sent.to != c.sent.server]
    last_vote = max((number for number, call in enumerate(replies) if call.yes), default=-1)
    return replies[last_vote + 1 :]


def _newest_entries(trial: TrialIndex) -> dict[int, tuple[int, int]]:
    """By server: the term and index of the newest entry that its log may contain. An empty log has no such entry."""
    found: dict[int, list[tuple[int, int]]] = defaultdict(list)
    for took in trial.accepted:
        found[took.server].append((took.term or 0, took.index or 0))
    for call in (c for c in trial.calls.values() if c.entries or c.kind == "install"):
        term = next((term for index, term, _ in trial.entries(call) if index == call.last), None) or call.term
        entry = term, call.args.lastincludedindex or call.last
        found[call.sent.server].append(entry)
        if call.began:
            found[call.sent.to].append(entry)
    if found and not trial.has_field("append", "entries"):  # then any log may contain any entry
        return dict.fromkeys(trial.servers, max(map(max, found.values())))
    return {server: max(entries) for server, entries in found.items()}


def _may_be_behind(request: RaftCall, newest: dict[int, tuple[int, int]]) -> bool:
    """Whether the log of a candidate may be older than its voter's."""
    last = request.args.lastlogterm or 0, request.args.lastlogindex or 0
    return request.sent.to in newest and last < newest[request.sent.to]


@detects("voters never stand", SYMPTOM)
def voters_never_stand(trial: TrialIndex) -> Iterator[Finding]:
    """Connected servers refused older logs to the end of the trial, heard no leader, and did not ask for votes."""
    refused = _last_refusals(trial)
    if not refused or trial.has_other_methods:
        return
    of_leaders = (began.time for _, began in trial.received("append", "install"))
    since = max([answered_at(refused[0]), *of_leaders])
    newest = _newest_entries(trial)
    voters = {c.sent.to for c in refused if c.sent.time > since and _may_be_behind(c, newest)}
    voters -= {c.sent.server for c in trial.calls.values() if c.sent.time > since}
    silent = {server for server in voters if trial.servers[server].was_connected(since, trial.end)}
    if not silent or trial.end - since < 2 * ELECTION_TIMEOUT:
        return
    question = "does RequestVote reset the election timer only when it grants the vote?"
    if silent <= {server for server, _, _ in trial.leaders}:
        question = f"does a leader that steps down restart its election timer, and {question}"
    yield Finding(
        f"{named_servers(silent)} refused candidates with older logs, heard no leader, and never asked for votes from "
        f"{since:.3f} s to the end at {trial.end:.1f} s",
        question,
        places=[trial.places.handler("vote")],
    )


@detects("claims to lead", WRONG_STEP)
def claims_to_lead(trial: TrialIndex) -> Iterator[Finding]:
    """GetState said that a server leads before it had ever sent a request."""
    if trial.n == 1 or not trial.calls:
        return
    for (server, _, term), act in trial.leaders.items():
        if not any(call.sent.server == server and call.sent.time <= act.time for call in trial.calls.values()):
            yield Finding(
                f"GetState{where(trial.source.head('GetState'))} of server {server} said at {time_of(act)} that it "
                f"leads term {term}, though the server had never asked for votes",
                events=[act],
                variables=("role",),
            )


@detects("winner does not lead", SYMPTOM)
def winner_does_not_lead(trial: TrialIndex) -> Iterator[Finding]:
    """A majority of votes reached a candidate, and it later said in the same term that it does not lead."""
    for (server, incarnation, term), requests in trial.elections.items():
        voters = {server} | {call.sent.to for call in requests if call.yes}
        if len(voters) <= trial.n // 2 or (server, incarnation, term) in trial.leaders:
            continue
        last = max(call.delivered.time for call in requests if call.delivered and call.yes)
        later = trial.servers[server].state_after(last + REACTION_TIME, incarnation)
        if later and later.term == term:
            yield Finding(
                f"server {server} had {len(voters)} of {trial.n} votes in term {term} by {last:.3f} s, its own "
                f"included, and said at {time_of(later)} that it does not lead",
                "does it count its own vote, is it still a candidate, and does it step down only for a newer term?",
                places=[*trial.places.after_call("vote"), *trial.places.users("votes"), trial.places.election()],
            )


@detects("split votes", TIMING)
def split_votes(trial: TrialIndex) -> Iterator[Finding]:
    """In most terms several candidates reached other servers, and none of them won."""
    candidates: dict[int, set[int]] = defaultdict(set)
    for call in trial.calls_of("vote"):
        if call.args.term is not None and call.began:
            candidates[call.term].add(call.sent.server)
    led = {term for _, _, term in trial.leaders}
    split = [term for term, servers in candidates.items() if len(servers) > 1 and term not in led]
    if len(split) >= 4 and len(split) * 3 >= len(candidates) * 2:
        yield Finding(
            f"in {len(split)} of {len(candidates)} terms two or more servers asked for votes, and none of them won",
            "are election timeouts random, different on each server, and drawn anew each time?",
            variables=("timer",),
        )


@detects("no election", TIMING)
def no_election_without_a_leader(trial: TrialIndex) -> Iterator[Finding]:
    """A connected majority received no AppendEntries for long, and none of these servers asked for votes."""
    ends = sorted(
        [0.0, trial.end]
        + [c.began.time for c in trial.calls.values() if c.began and c.kind in ("append", "install", "other")]
        + [c.sent.time for c in trial.calls.values() if c.kind in ("vote", "other")]
        + [time for known in trial.servers.values() for time, _ in known.connected]
    )
    for since, until in sorted(itertools.pairwise(ends), key=lambda pause: pause[0] - pause[1]):
        if until - since < 2 * ELECTION_TIMEOUT or not any(trial.calls_of("vote")):
            return
        connected = [s for s, known in trial.servers.items() if known.was_connected(since + 0.01, until - 0.01)]
        if len(connected) > trial.n // 2:
            yield Finding(
                f"{named_servers(connected)} were connected and heard no leader from {since:.3f} s to {until:.3f} s, "
                "and none of them asked for votes",
                "is the election timeout too long, or does a candidate not try again, for example because it waits "
                "for its Calls? The lab expects a new leader within 5 s",
            )


@detects("heartbeats pause", TIMING)
def heartbeats_pause(trial: TrialIndex) -> Iterator[Finding]:
    """Followers often asked for votes although their leader was connected, after a pause in its AppendEntries."""
    heard: dict[int, RaftCall] = {}  # the last AppendEntries sent to each server
    candidates: set[tuple[int, int | None]] = set()
    pauses = []  # s
    for call in trial.calls.values():
        server, since = call.sent.server, call.sent.time
        if call.kind == "append" and call.sent.to != server:
            heard[call.sent.to] = call
        elif call.kind == "vote" and (server, call.term) not in candidates:
            candidates.add((server, call.term))
            last = heard.get(server)
            if last and all(trial.servers[s].was_connected(last.sent.time, since) for s in (server, last.sent.server)):
                pauses.append(since - last.sent.time)
    if len(pauses) >= 3 and 2 * len(pauses) >= len(candidates) and max(pauses) <= 4 * min(pauses):
        yield Finding(
            f"{len(pauses)} times a server asked for votes although its leader was connected, in the median "
            f"{statistics.median(pauses):.2f} s after the last AppendEntries to it",
            "does the leader go on sending heartbeats, does each reset the election timer, and are election timeouts "
            "several times longer than the time between them?",
            places=[trial.places.handler("append"), *trial.places.way_to_call("append")],
        )


@detects("simultaneous candidates", TIMING)
def simultaneous_candidates(trial: TrialIndex) -> Iterator[Finding]:
    """In a third of all elections, a majority of the servers asked for votes within milliseconds."""
    starts = sorted((calls[0].sent.time, server) for (server, _, _), calls in trial.elections.items())
    together = []
    for position, (time, _) in enumerate(starts):
        servers = {server for _, server in starts[position : bisect.bisect(starts, (time + SIMULTANEOUS,))]}
        if len(servers) > max(2, trial.n // 2):
            together.append((time, servers))
    if 3 * sum(len(servers) for _, servers in together) >= len(starts):
        for time, servers in together:
            yield Finding(
                f"{named_servers(servers)} asked for votes within {1000 * SIMULTANEOUS:.0f} ms, at {time:.3f} s",
                "does each server check its election timer every 10 ms or so, and draw its timeout at random? "
                "Servers that check it rarely, at the same moments, start elections together",
            )


@detects("uncancelled Timers", PITFALL)
def election_storm(trial: TrialIndex) -> Iterator[Finding]:
    """A server started elections much faster than any election timeout allows, and no line cancels a Timer."""
    line = next(code_patterns.uncancelled_timers(trial.source), None)
    if line is None:
        return
    for server in sorted(trial.servers):
        starts = [requests[0].sent.time for (s, _, _), requests in trial.elections.items() if s == server]
        for first, last in zip(starts, starts[STORM - 1 :], strict=False):
            if last - first < STORM_TIME:
                yield Finding(
                    f"server {server} started {STORM} elections within {last - first:.2f} s, from {first:.3f} s on; "
                    f"{describe([line])} starts a Timer, and no line cancels one, so old Timers still fire",
                    blamed=line,
                )


@detects("no lasting leader", TIMING)
def no_lasting_leader(trial: TrialIndex) -> Iterator[Finding]:
    """In the last seconds of the trial, all servers were connected, and no leader lasted or none was elected."""
    since = trial.end - 4 * ELECTION_TIMEOUT
    if trial.has_other_methods or not all(known.was_connected(since, trial.end) for known in trial.servers.values()):
        return
    terms = {call.term for call in trial.calls_of("append") if call.sent.time > since}
    if not terms or len(terms) > 5:
        what = f"they had leaders in {len(terms)} terms" if terms else "none of them sent AppendEntries"
        yield Finding(
            f"all servers were connected from {since:.1f} s to the end, and {what}",
            "do the tests of part 2A pass?",
        )


@detects("milliseconds for seconds", PITFALL)
def milliseconds_for_seconds(trial: TrialIndex) -> Iterator[Finding]:
    """No server asked for votes, or no leader sent regular heartbeats, and a wait in the source takes many seconds."""
    if trial.end < ELECTION_TIMEOUT or not _was_too_slow(trial):
        return
    for line, seconds in code_patterns.long_waits(trial.source, MIN_LONG_WAIT):
        yield Finding(
            f"{line} waits for {seconds:g} s, longer than the lab allows for an election: Python counts seconds, not "
            "milliseconds",
            blamed=line,
        )


def _was_too_slow(trial: TrialIndex) -> bool:
    if not any(trial.calls_of("vote")):
        return not trial.has_other_methods
    first_led = min((act.time for act in trial.leaders.values()), default=trial.end)
    return first_led + ELECTION_TIMEOUT < trial.end and not any(intervals(trial.heartbeats()))
