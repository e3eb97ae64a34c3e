"""Diagnoses about votes, candidates and election timeouts."""

from __future__ import annotations

import bisect
import itertools
import statistics
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from labrpc.harness.wording import named_servers as named
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.common import ELECTION_TIMEOUT, GUESS, REACTION_TIME, answered_at, where
from labrun.labs.lab2.diagnoses.leaders import intervals
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch.source import code_patterns
from labwatch.source.lines import describe

SIMULTANEOUS = 0.003  # s between the first and the last of several candidates
SLOW_START = 0.1  # s from the start of an election to its first request
STORM, STORM_TIME = 6, 0.5  # so many elections of one server within so many seconds are a storm


def no_candidates(trial: TrialIndex) -> Iterator[str]:
    """No server sent RequestVote, though the trial lasted longer than any election timeout."""
    if trial.has_other_methods:
        return  # RequestVote may have another name
    if trial.end >= ELECTION_TIMEOUT and not any(trial.calls_of("vote")):
        question = pointers.unsent(
            trial, "RequestVote", first="does Make start a thread that notices the election timeout, and "
        )
        yield f"no server ever sent RequestVote in {trial.end:.1f} s{question}"


def election_in_term_0(trial: TrialIndex) -> Iterator[str]:
    for call in trial.calls_of("vote"):
        if call.term == 0 and call.sent.incarnation == 1:  # later, it may have restored a wrong term
            yield (
                f"server {call.sent.server} asked for votes in term 0, at {at(call.sent)}: currentTerm starts at 0, "
                "and a candidate increments it first (Figure 2, State and Candidates)"
                f"{pointers.see([pointers.election(trial)])}"
            )


def term_of_request_ignored(trial: TrialIndex) -> Iterator[str]:
    """Without any leader, a server refused a RequestVote, and later asked for votes in that term or an older one."""
    if trial.leaders() or trial.has_other_methods or "vote" in trial.own_fields:
        return  # a server that has a leader may ignore candidates (section 6), and a PreVote changes no term
    for call, began in trial.received("vote"):
        if call.yes is not False or not call.term:
            continue
        for (server, incarnation, term), (request, *_) in trial.elections.items():
            is_later = request.sent.time > answered_at(call) + SLOW_START
            if (server, incarnation) == (began.server, began.incarnation) and is_later and term <= call.term:
                yield (
                    f"server {server} refused a RequestVote of term {call.term} at {at(began)}, and asked for votes in "
                    f"term {term} at {at(request.sent)}{GUESS}: does {trial.handler('vote')} first adopt a newer term?"
                    f"{pointers.see(pointers.term_adopters(trial), ' See also')}"
                )


def no_votes_granted(trial: TrialIndex) -> Iterator[str]:
    """From some time to the end of the trial, all replies to RequestVote refused, though most had no reason to."""
    refused = _last_refusals(trial)
    if len(refused) < 10 or len({c.sent.to for c in refused}) < trial.n // 2 + 1:
        return
    if trial.end - answered_at(refused[0]) < ELECTION_TIMEOUT:
        return
    voted = {(c.sent.server, c.term) for c in trial.calls_of("vote")}  # for themselves
    voted |= {(c.sent.to, c.term) for c in trial.calls_of("vote") if c.reply.votegranted}
    free = [c for c in refused if c.reply_term <= (c.term or 0) and (c.sent.to, c.term) not in voted]
    newest = _newest_entries(trial)
    if 2 * sum(not _may_be_behind(call, newest) for call in free) < len(refused):
        return
    empty = "" if trial.started or trial.leaders() else ", although all logs were still empty"
    yield (
        f"none of {len(refused)} replies to RequestVote granted a vote, from {answered_at(refused[0]):.3f} s to the "
        f"end at {trial.end:.1f} s{empty}{GUESS}: see {trial.handler('vote')}{_voted_before(trial, refused, newest)}"
    )


def _voted_before(trial: TrialIndex, refused: Sequence[RaftCall], newest: dict[int, tuple[int, int]]) -> str:
    """Ask for votedFor if all servers that refused had voted in an older term, and no candidate's log was shorter."""
    first: dict[int, int] = {}  # by server: the first term in which it voted
    for call in trial.calls_of("vote"):
        for voter in (call.sent.server, *([call.sent.to] if call.yes else [])):
            first[voter] = min(call.term or 0, first.get(voter, call.term or 0))
    had_voted = all(call.sent.to in first and first[call.sent.to] < (call.term or 0) for call in refused)
    if not had_voted or any((c.args.lastlogindex or 0) < newest.get(c.sent.to, (0, 0))[1] for c in refused):
        return ""
    question = ". These servers had voted in an older term: is votedFor cleared when the term increases?"
    return question + pointers.see(pointers.term_adopters(trial), " See also")


def newer_log_refused(trial: TrialIndex) -> Iterator[str]:
    """To the end of the trial, a server without a leader refused a candidate with a shorter log of a later term."""
    newest = _newest_entries(trial)
    voted = {(c.sent.server, c.term) for c in trial.calls_of("vote")}  # for themselves
    since = max((began.time for _, began in trial.received("append", "install")), default=0.0) + ELECTION_TIMEOUT
    refused = [
        (call, last[0])
        for call in _last_refusals(trial)
        if call.sent.time > since and call.reply_term <= (call.term or 0) and (call.sent.to, call.term) not in voted
        if (last := newest.get(call.sent.to))
        if (call.args.lastlogterm or 0) > last[0] and (call.args.lastlogindex or 0) < last[1]
    ]
    if len(refused) >= 3:
        call, term = refused[-1]
        yield (
            f"server {call.sent.to} had no entry after term {term}, and at {at(call.began)} it refused its vote to "
            f"server {call.sent.server}, whose log ends with entry {call.args.lastlogindex} of term "
            f"{call.args.lastlogterm}. A log with a later last term is more up-to-date, even if it is shorter "
            f"(section 5.4.1){GUESS}; see {trial.handler('vote')}"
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
        term = next((term for index, term, _ in trial.entries(call) if index == call.last), None) or call.term or 0
        for server in (call.sent.server, call.sent.to) if call.began else (call.sent.server,):
            found[server].append((term, call.args.lastincludedindex or call.last))
    if found and not trial.has_field("append", "entries"):  # then any log may contain any entry
        return dict.fromkeys(trial.servers, max(map(max, found.values())))
    return {server: max(entries) for server, entries in found.items()}


def _may_be_behind(request: RaftCall, newest: dict[int, tuple[int, int]]) -> bool:
    """Whether the log of a candidate may be older than its voter's."""
    last = request.args.lastlogterm or 0, request.args.lastlogindex or 0
    return request.sent.to in newest and last < newest[request.sent.to]


def voters_never_stand(trial: TrialIndex) -> Iterator[str]:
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
    question = f"does {trial.handler('vote')} reset the election timer only when it grants the vote?"
    if silent <= {server for server, _, _ in trial.leaders()}:
        question = f"does a leader that steps down restart its election timer, and {question}"
    yield (
        f"{named(silent)} refused candidates with older logs, heard no leader, and never asked for votes from "
        f"{since:.3f} s to the end at {trial.end:.1f} s{GUESS}: {question}"
    )


def leader_without_votes(trial: TrialIndex) -> Iterator[str]:
    """A server acted as leader before a majority of votes, its own included, had reached it."""
    if "vote" in trial.own_fields or trial.has_other_methods:
        return
    for (server, incarnation, term), (time, sends) in sorted(trial.leaders().items(), key=lambda item: item[1]):
        requests = trial.elections.get((server, incarnation, term), [])
        if not requests or any(c.delivered is not None and c.yes is None for c in requests):
            continue
        replies = [c for c in requests if c.delivered and c.delivered.time <= time]
        voters = {server} | {c.sent.to for c in replies if c.yes}
        if len(voters) > trial.n // 2:
            continue
        stale = [
            c
            for (s, i, t), calls in trial.elections.items()
            if (s, i) == (server, incarnation) and t < term
            for c in calls
            if c.yes and c.delivered and requests[0].sent.time < c.delivered.time <= time
        ]
        if len(voters) + len(stale) > trial.n // 2:
            yield (
                f"server {server} won term {term} at {time:.3f} s with a vote for term {stale[0].term}, which arrived "
                f"at {at(stale[0].delivered)}: after {trial.call_site('vote')}, ignore replies to requests of an older "
                "term"
            )
        granted = Counter(c.sent.to for c in replies if c.yes)
        if len(voters) + sum(granted.values()) - len(granted) + (server in granted) > trial.n // 2:
            yield _describe_repeated_vote(trial, server, term, time, granted)
        refused = sum(not c.yes for c in replies)
        refusals = f", and {refused} refusal{'s' * (refused != 1)}" if refused else ""
        votes = f"{len(voters)} of {trial.n} votes, its own included{refusals}"
        if sends:
            yield (
                f"server {server} acted as leader of term {term} at {time:.3f} s, with {votes}{GUESS}: see how votes "
                f"are counted {_counting(trial)}, and when it reaches {trial.call_site('append')}"
            )
        if trial.has_field("append", "term"):
            yield (
                f"GetState{where(trial.source.head('GetState'))} of server {server} said at {time:.3f} s that it leads "
                f"term {term}, with {votes}, and the server never sent AppendEntries in that term"
            )


def _describe_repeated_vote(trial: TrialIndex, server: int, term: int, time: float, granted: Counter[int]) -> str:
    said = f"server {server} acted as leader of term {term} at {time:.3f} s without a majority"
    if server in granted:
        return f"{said}, after it had sent RequestVote to itself: ask the other servers, and count its own vote once"
    [(voter, times)] = granted.most_common(1)
    return (
        f"{said}, after server {voter} had granted {times} of its requests: ask each server once, or count "
        f"each voter once{pointers.see([pointers.election(trial)])}"
    )


def _counting(trial: TrialIndex) -> str:
    """Where a candidate counts its votes."""
    lines = [pointers.election(trial), *trial.places.users("votes")]
    return f"after {trial.call_site('vote')}{pointers.see(lines, ', in')}"


def claims_to_lead(trial: TrialIndex) -> Iterator[str]:
    """GetState said that a server leads before it had ever sent a request."""
    for (server, _, term), (time, _) in trial.leaders().items() if trial.n > 1 and trial.calls else ():
        if not any(call.sent.server == server and call.sent.time <= time for call in trial.calls.values()):
            yield (
                f"GetState{where(trial.source.head('GetState'))} of server {server} said at {time:.3f} s that it leads "
                f"term {term}, though the server had never asked for votes"
            )


def winner_does_not_lead(trial: TrialIndex) -> Iterator[str]:
    """A majority of votes reached a candidate, and it later said in the same term that it does not lead."""
    leaders = trial.leaders()
    for (server, incarnation, term), requests in trial.elections.items():
        voters = {server} | {call.sent.to for call in requests if call.yes}
        if len(voters) <= trial.n // 2 or (server, incarnation, term) in leaders:
            continue
        last = max(call.delivered.time for call in requests if call.delivered and call.yes)
        later = [s for s in trial.servers[server].states if s[0] > last + REACTION_TIME and s[1] == incarnation]
        if later and later[0][2] == term:
            yield (
                f"server {server} had {len(voters)} of {trial.n} votes in term {term} by {last:.3f} s, its own "
                f"included, and said at {later[0][0]:.3f} s that it does not lead{GUESS}: see how votes are counted "
                f"{_counting(trial)}, whether the server is a candidate then, and whether it steps down only for a "
                f"newer term{pointers.see(pointers.term_adopters(trial), ', in')}"
            )


def heartbeats_do_not_reset_the_timer(trial: TrialIndex) -> Iterator[str]:
    """Servers often asked for votes sooner after an AppendEntries than the next one was due.

    No correct Raft has such a short election timeout. A timer may expire just as a heartbeat arrives, so single cases
    do not count. Messages of an old leader must not reset the timer.
    """
    interval = statistics.median([interval for _, interval in intervals(trial.heartbeats())] or [1.0])
    if interval > 0.2:
        return  # so rare that a correct timeout may expire in between
    heard: dict[int, list[float]] = defaultdict(list)  # by server: arrivals, s
    for call, began in trial.received("append"):
        if call.yes or call.log_differs:
            heard[call.sent.to].append(began.time)
    elections = []  # candidacies, and the time since the last of these messages, s
    for (server, *_), requests in trial.elections.items():
        start, arrived = requests[0].sent, heard[server]
        if before := bisect.bisect(arrived, start.time):
            elections.append((start, start.time - arrived[before - 1]))
    soon = [(start, since) for start, since in elections if 0.005 < since < 0.6 * interval]
    near = sum(since < 3 * interval for _, since in elections)
    if len(soon) < 3 or len(soon) * 5 < near:
        return
    start, since = soon[0]
    waits = f"{pointers.election_timer(trial)} wait until the election timeout has passed?"
    question = f"does {trial.handler('append')} reset the election timer? Does {waits}"
    if len(elections) >= 5 and max(since for _, since in elections) < 0.3 * interval:  # timers expire at random times
        question = f"does {waits}"
    yield (
        f"{len(soon)} times a server asked for votes shortly after it had answered AppendEntries, such as server "
        f"{start.server} at {at(start)}, {1000 * since:.0f} ms after it, though they come every "
        f"{1000 * interval:.0f} ms{GUESS}: {question}"
    )


def leader_became_candidate(trial: TrialIndex) -> Iterator[str]:
    """A leader asked for votes although a majority had accepted its AppendEntries just before."""
    if trial.has_other_methods:
        return
    leaders = trial.leaders()
    for (server, incarnation, term), requests in trial.elections.items():
        start = requests[0].sent.time
        if (server, incarnation, term - 1) not in leaders:
            continue
        followers = {
            follower
            for led in trial.leaderships()
            for time, follower, _ in led.successes
            if (led.server, led.term) == (server, term - 1) and start - REACTION_TIME < time < start
        }
        newer = any(t >= term for time, t, _ in trial.terms[server] if time < start)
        if len(followers) >= trial.n // 2 and not newer:
            yield (
                f"server {server} asked for votes at {start:.3f} s while it led term {term - 1}, and a majority "
                f"followed it: a leader has no election timeout{GUESS}; see {pointers.election_timer(trial)}"
            )


def split_votes(trial: TrialIndex) -> Iterator[str]:
    """In most terms several candidates reached other servers, and none of them won."""
    candidates: dict[int, set[int]] = defaultdict(set)
    for call in trial.calls_of("vote"):
        if call.args.term is not None and call.began:
            candidates[call.term].add(call.sent.server)
    led = {term for _, _, term in trial.leaders()}
    split = [term for term, servers in candidates.items() if len(servers) > 1 and term not in led]
    if len(split) >= 4 and len(split) * 3 >= len(candidates) * 2:
        yield (
            f"in {len(split)} of {len(candidates)} terms two or more servers asked for votes, and none of them won"
            f"{GUESS}: are election timeouts random, different on each server, and drawn anew each time?"
        )


def no_election_without_a_leader(trial: TrialIndex) -> Iterator[str]:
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
            yield (
                f"{named(connected)} were connected and heard no leader from {since:.3f} s to {until:.3f} s, and none "
                f"of them asked for votes{GUESS}: is the election timeout too long, or does a candidate not try again, "
                "for example because it waits for its Calls? The lab expects a new leader within 5 s"
            )


def needless_elections(trial: TrialIndex) -> Iterator[str]:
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
        yield (
            f"{len(pauses)} times a server asked for votes although its leader was connected, in the median "
            f"{statistics.median(pauses):.2f} s after the last AppendEntries to it{GUESS}: does the leader go on "
            "sending heartbeats, does each reset the election timer, and are election timeouts several times longer "
            "than the time between them?"
        )


def simultaneous_candidates(trial: TrialIndex) -> Iterator[str]:
    """In a third of all elections, a majority of the servers asked for votes within milliseconds."""
    starts = sorted((calls[0].sent.time, server) for (server, _, _), calls in trial.elections.items())
    together = []
    for position, (time, _) in enumerate(starts):
        servers = {server for _, server in starts[position : bisect.bisect(starts, (time + SIMULTANEOUS,))]}
        if len(servers) > max(2, trial.n // 2):
            together.append((time, servers))
    if 3 * sum(len(servers) for _, servers in together) >= len(starts):
        for time, servers in together:
            yield (
                f"{named(servers)} asked for votes within {1000 * SIMULTANEOUS:.0f} ms, at {time:.3f} s{GUESS}: does "
                "each server check its election timer every 10 ms or so, and draw its timeout at random? Servers that "
                "check it rarely, at the same moments, start elections together"
            )


def election_storm(trial: TrialIndex) -> Iterator[str]:
    """A server started elections much faster than any election timeout allows, and no line cancels a Timer."""
    line = next(code_patterns.uncancelled_timers(trial.source), None)
    for server in sorted(trial.servers) if line else ():
        starts = [requests[0].sent.time for (s, _, _), requests in trial.elections.items() if s == server]
        for first, last in zip(starts, starts[STORM - 1 :], strict=False):
            if last - first < STORM_TIME:
                yield (
                    f"server {server} started {STORM} elections within {last - first:.2f} s, from {first:.3f} s on; "
                    f"{describe([line])} starts a Timer, and no line cancels one, so old Timers still fire"
                )


def no_lasting_leader(trial: TrialIndex) -> Iterator[str]:
    """In the last seconds of the trial, all servers were connected, and no leader lasted or none was elected."""
    since = trial.end - 4 * ELECTION_TIMEOUT
    if trial.has_other_methods or not all(known.was_connected(since, trial.end) for known in trial.servers.values()):
        return
    terms = {call.term for call in trial.calls_of("append") if call.sent.time > since}
    if not terms or len(terms) > 5:
        what = f"they had leaders in {len(terms)} terms" if terms else "none of them sent AppendEntries"
        yield (
            f"all servers were connected from {since:.1f} s to the end, and {what}{GUESS}: do the tests of part 2A "
            "pass?"
        )
