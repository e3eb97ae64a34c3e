"""The stages of a command under a lasting leader. Each yields a finding if it has not happened."""

from collections.abc import Iterator
from dataclasses import replace

from labrpc.harness.wording import counted, joined, named_servers
from labrun.labs.raft.diagnoses.common import MAX_START_TIME, never_accepting, unsent, with_hidden_errors
from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.raft.diagnoses.stage_facts import StageFacts, recorded
from labrun.labs.raft.model.cluster import RaftCall
from labwatch import journal as j
from labwatch.detectors.waits import with_waiting_thread
from labwatch.findings.fact import Fact
from labwatch.findings.finding import STAGE, Finding, Link, Subquestion, asking, detects
from labwatch.findings.sources import request_built
from labwatch.state.recording import Owner
from labwatch.trial_model import quote_request
from labwatch.wording import time_of

MANY_REFUSALS = 10  # with different indices, which show that a leader goes back in small steps


@detects("Start refuses", STAGE)
def accepts_commands(phase: LastPhase) -> Iterator[Finding]:
    trial, leader = phase.trial, phase.leader
    tries = [e for e in trial.evidence.events if isinstance(e, j.Took) and leader and e.server == leader.server]
    if tries and (took := tries[-1]).leads is False and took.time > max([phase.since, *_times_of(phase.votes)]):
        yield Finding(
            f"{leader} leads term {phase.term}, but its Start returned {took.index, took.term, took.leads}",
            "does Start append the command to a leader's log, and return its index, the term and True?",
            places=[trial.source.head("Start")],
            facts=list(trial.action(took)),
            servers=[took.server],
        )


def _times_of(calls: list[RaftCall]) -> list[float]:
    return [call.returned or call.sent.time for call in calls]


@detects("entries refused", STAGE)
def replicates(phase: LastPhase) -> Iterator[Finding]:
    """For each follower: the entries or a snapshot are sent, and accepted."""
    for peer, calls in phase.links.items():
        answered = [call for call in calls if call.delivered]
        has_failed_to_replicate = phase.trial.accepted and answered and not _has_acknowledged(answered, phase.wanted)
        if has_failed_to_replicate and not _may_have_acknowledged(phase, answered[-1]):
            yield _why_behind(phase, peer, answered[-1])


def _may_have_acknowledged(phase: LastPhase, call: RaftCall) -> bool:
    """Whether a request has brought the wanted entry, and the lab cannot read whether its reply accepts it."""
    if call.kind != "append" or call.yes is not None or not phase.wanted <= call.last:
        return False
    reply = call.method.reply
    may_have_status = bool(reply.own) or reply.has("success")
    return may_have_status or phase.applied(call.sent.server) >= phase.wanted


def _has_acknowledged(calls: list[RaftCall], index: int) -> bool:
    return any(call.yes and call.last >= index for call in calls)


def _has_list(call: RaftCall) -> bool:
    """Whether a request may carry entries, even in a field that the lab does not recognise."""
    fields = call.args.sent or {}
    return any(type(value) is list and value for value in fields.values())


def _why_behind(phase: LastPhase, peer: int, last_call: RaftCall) -> Finding:
    """Explain why a follower lacks entries: it ignores a snapshot, it refuses them, or the leader sends none."""
    trial = phase.trial
    if not last_call.yes and trial.has_incomplete_reply(last_call):  # the follower may have agreed
        return Finding()
    leader = phase.servers[last_call.sent.server]
    appends = [call for call in phase.answered_by(peer) if call.kind == "append"]
    shown_call = appends[-1] if appends and appends[-1].yes is False else last_call
    facts = recorded(phase, StageFacts.follower_lags, leader, phase.servers[peer], shown_call)
    has_sent_entries = any(map(_has_list, trial.calls_of("append")))
    if last_call.yes is False and (found := _snapshot_with_another_term(phase, last_call)):
        return found
    if installs := [call for call in phase.links[peer] if call.kind == "install"]:
        return _snapshots_in_vain(phase, installs, facts)
    if last_call.yes is False and (has_sent_entries or last_call.previous is not None):
        return _refusals(phase, appends or [last_call], facts)
    if not phase.wanted:  # the leader has no command
        return Finding(facts=facts)
    if has_sent_entries and not (trial.counts_from_one() and trial.has_field("append", "entries")):
        return Finding(facts=facts)  # the indices in the messages cannot be compared with the result of Start

    if has_sent_entries and last_call.last >= phase.wanted:
        return Finding(
            f"{leader} sent entry {phase.wanted} to server {peer}, but the reply has no field such as Success",
            "how does the leader learn that a follower has the entry, and does it then advance commitIndex?",
            kind="no success in replies",
            places=[*trial.places.after_call("append")[:1], trial.places.handler("append")],
            servers=[leader.server, peer],
        )

    contents = f"ended at index {last_call.last}" if has_sent_entries else "had no entries, nor had any other"
    finding = Finding(
        f"{leader} accepted a command with index {phase.wanted}, but its last AppendEntries to server {peer} "
        f"{contents}",
        kind="no entries sent",
        facts=facts,
        servers=[leader.server, peer],
    )
    started = max(took.time for took in trial.accepted if took.server == leader.server)
    finding = asking(
        finding,
        Subquestion(
            "does the leader send all entries from nextIndex on", places=trial.places.way_to_call("append")[:2]
        ),
        Subquestion(
            "does Start append to the log",
            phase.has_changed(leader, "log", started - MAX_START_TIME),
            [trial.source.head("Start")],
        ),
    )
    return with_waiting_thread(finding, trial, [leader.server], trial.places.call_sites("append"))


def _snapshots_in_vain(phase: LastPhase, installs: list[RaftCall], facts: list[Fact]) -> Finding:
    trial, first, last = phase.trial, installs[0].sent, installs[-1]
    leader, follower = phase.servers[first.server], phase.servers[first.to]
    index = last.args.lastincludedindex or 0
    finding = Finding(
        f"{follower} stays behind, although {leader} sent it {counted(len(installs), 'snapshot')} from "
        f"{time_of(first)} on",
        kind="snapshot not installed",
        facts=facts,
        servers=[first.to, first.server],
        times=[first.time],
    )
    is_installed = index > 0 and phase.has_reached(follower, "base", index)
    has_gone_on = any(call.kind == "append" and call.sent.time > first.time for call in phase.links[first.to])
    return asking(
        finding,
        Subquestion("does InstallSnapshot replace the follower's log", is_installed, [trial.places.handler("install")]),
        Subquestion(
            "does the leader set nextIndex to the index after the snapshot",
            has_gone_on and any(call.previous == index for call in phase.links[first.to]),
            [trial.places.call_site("install")],
        ),
    )


def _snapshot_with_another_term(phase: LastPhase, refused: RaftCall) -> Finding | None:
    """Two servers disagree about the term of a snapshot's last entry, and InstallSnapshot has had a wrong one."""
    trial, index = phase.trial, refused.previous
    terms = {took.term for took in trial.accepted if took.index == index}
    if not terms or not trial.counts_from_one():
        return None
    for install, _ in trial.received("install"):
        term = install.args.lastincludedterm
        if install.args.lastincludedindex == index and term is not None and term not in terms:
            return Finding(
                f"server {refused.sent.to} refuses PrevLogIndex {index}, and server {install.sent.server} sent a "
                f"snapshot up to that index with LastIncludedTerm {term} at {time_of(install.sent)}; Start returned "
                f"that index only in term {joined([str(each) for each in sorted(filter(None, terms))])}",
                "is LastIncludedTerm the term of the entry at LastIncludedIndex?",
                kind="wrong LastIncludedTerm",
                facts=list(request_built(trial.state, install.sent)) if trial.state else (),
                servers=[install.sent.server, refused.sent.to],
                times=[install.sent.time],
            )
    return None


def _refusals(phase: LastPhase, answered: list[RaftCall], facts: list[Fact]) -> Finding:
    trial, last = phase.trial, answered[-1]
    refused = answered[max((n + 1 for n, call in enumerate(answered[:-1]) if call.yes), default=0) :]
    said = (
        f"server {last.sent.to} refused {counted(len(refused), 'request')} in a row from {time_of(refused[0].sent)} "
        f"on, most recently {quote_request(last)}"
    )
    covered = max((e.index for e in trial.servers[last.sent.server].snapshots), default=0)
    if covered and (last.previous or 0) <= covered and not any(trial.calls_of("install")):
        said += f"; that leader has a snapshot up to index {covered}, and no server ever sent InstallSnapshot"
        return unsent(trial, "install", said, facts)
    if covered and last.previous == covered > phase.last_received(last.sent.to) and trial.counts_from_one():
        return _snapshot_held_back(phase, last, said)
    snapshots = trial.servers[last.sent.to].snapshots
    follower_covers = max((e.index for e in snapshots if e.time < last.sent.time), default=0)
    in_handler = [trial.places.handler("append")]
    going_back = [*trial.places.leader_setters("next"), trial.places.call_site("append")]
    indices = {call.previous for call in refused}
    if last.previous is not None and last.previous < follower_covers and trial.counts_from_one():
        said += f", and has a snapshot up to index {follower_covers}"
        question = "does the handler skip the entries that its snapshot covers, or make the leader send later ones"
        doubts = [Subquestion(question, places=[*in_handler, *going_back])]
    elif last.previous == 0:
        question = "does the handler accept a request that begins before the first entry, and set Success"
        doubts = [Subquestion(question, places=in_handler)]
    elif len(indices) >= MANY_REFUSALS:
        question = "does a refusal say how far the leader must go back, and does it go so far (the end of section 5.3)"
        doubts = [Subquestion(question, places=[*in_handler, *going_back])]
    else:
        has_gone_back = (last.previous or 0) < (refused[0].previous or 0)
        doubts = [
            Subquestion("does the leader go back after a refusal", has_gone_back, going_back),
            Subquestion(
                "do both servers compare the term at PrevLogIndex", not has_gone_back, [*in_handler, *going_back[-1:]]
            ),
        ]
    finding = Finding(
        said,
        facts=facts,
        servers=[last.sent.to, last.sent.server],
        times=[refused[0].sent.time],
        lines=never_accepting(trial, last),
    )
    return asking(finding, *doubts)


def _snapshot_held_back(phase: LastPhase, refused: RaftCall, said: str) -> Finding:
    """A follower has never got the entries up to its leader's snapshot, and the leader sends only AppendEntries."""
    leader, follower = phase.servers[refused.sent.server], refused.sent.to
    return Finding(
        f"{said}; its log ends before that leader's snapshot, and it has got no InstallSnapshot since "
        f"{phase.since:.3f} s",
        kind="snapshot not sent",
        link=Link.PROVED,
        facts=recorded(phase, StageFacts.sends_no_snapshot, leader),
        places=phase.trial.places.way_to_call("install"),
        servers=[leader.server, follower],
        times=[phase.since],
    )


@detects("majority not committed", STAGE)
def commits(phase: LastPhase) -> Iterator[Finding]:
    """The leader commits, and announces it."""
    trial = phase.trial
    leader = phase.leader
    index = phase.wanted
    if not leader or not phase.newest or phase.newest.commit >= index:
        return
    followers = [peer for peer, calls in phase.links.items() if _has_acknowledged(calls, index)]
    has_majority = len(followers) >= trial.n // 2  # together with the leader
    if phase.applied(leader.server) >= index:  # this proves the acknowledgements, even if the lab cannot read them
        followers = followers or list(phase.links)
    elif not has_majority:
        if any(_may_have_acknowledged(phase, call) for calls in phase.links.values() for call in calls[-2:]):
            yield Finding(facts=recorded(phase, StageFacts.not_committed, leader))
        return

    if phase.applied(leader.server) < index:
        observation = f"{named_servers(followers)} acknowledged entry {index} to the leader, {leader}, "
        observation += "which makes a majority, but "
        doubts = _doubts_about_commit(phase, leader, followers)
    elif any(phase.applied(peer) < index for peer in followers):
        observation = f"{leader} applied entry {index}, but "
        doubts = [Subquestion("does the leader send its commitIndex", places=trial.places.way_to_call("append"))]
    else:
        return

    if trial.has_field("append", "leadercommit"):
        commit = trial.as_sent("leadercommit", phase.newest.commit)
        observation += f"LeaderCommit was still {commit} at {time_of(phase.newest.sent)}"
    else:
        observation += "no field of AppendEntries is recognised as LeaderCommit"
    has_committed = phase.applied(leader.server) >= index or phase.has_reached(leader, "commit", index)
    if has_committed:  # so the request is wrong, and no condition has kept the leader from committing
        facts = recorded(phase, StageFacts.request, phase.newest.sent)
    else:
        facts = recorded(phase, StageFacts.not_committed, leader)
    finding = Finding(observation, facts=facts, servers=[leader.server, *followers], times=[phase.newest.sent.time])
    yield with_hidden_errors(asking(finding, *doubts), trial)


def _doubts_about_commit(phase: LastPhase, leader: Owner, followers: list[int]) -> list[Subquestion]:
    places, index = phase.trial.places, phase.wanted
    has_committed = phase.has_reached(leader, "commit", index)
    has_noted = has_committed or all(phase.has_reached(leader, "match", index, peer) for peer in followers)
    noting = [*places.committing(), *places.after_call("append")]
    committing = places.leader_setters("commit") or places.counting()  # a draft may never assign commitIndex
    return [
        Subquestion("does the leader update matchIndex after a reply", has_noted, noting),
        Subquestion("does the leader count its own copy, and advance commitIndex", has_committed, committing),
        Subquestion("does the leader send its commitIndex", not has_committed, places.way_to_call("append")),
    ]


@detects("entry of an older term waits", STAGE)
def has_entry_of_its_term(phase: LastPhase) -> Iterator[Finding]:
    trial, newest = phase.trial, phase.newest
    is_readable = trial.counts_from_one() and trial.has_field("append", "leadercommit")
    has_uncommitted_entries = newest and is_readable and newest.commit < newest.last
    if newest and has_uncommitted_entries and all(e.term != phase.term for e in trial.accepted):
        yield Finding(
            f"server {newest.sent.server}, leader of term {phase.term}, may not commit the entries up to {newest.last} "
            "before an entry of its own term (section 5.4.2), and has none",
            "why did the leader change?" if trial.serves_the_test else "does the service start an empty command then?",
            servers=[newest.sent.server],
        )


@detects("nothing applied", STAGE)
def applies(phase: LastPhase) -> Iterator[Finding]:
    trial, index = phase.trial, phase.wanted
    behind = [server for server in phase.servers if phase.applied(server) < index]
    if not behind or not phase.leader:
        return
    if not phase.newest or phase.newest.commit < index:  # no request shows that the entry is committed
        return
    owner = phase.leader if phase.leader.server in behind else phase.servers[behind[0]]
    last = phase.applied(owner.server)
    said = f"entry {index} is committed, but {owner} put nothing {f'after index {last} ' if last else ''}on applyCh"
    facts, puts = recorded(phase, StageFacts.not_applied, owner, index), trial.places.puts()
    if not puts and not trial.source.uses("put"):
        found = Finding(said, "which thread calls applyCh.put?", facts=facts)
    elif puts and (reason := trial.places.why_uncalled(puts)):
        found = Finding(
            f"{said}; applyCh is used at {puts[0]}, but {reason}", facts=facts, lines=[puts[0], *reason.lines]
        )
    elif owner == phase.leader:
        has_started = trial.state is not None and any(map(trial.source.function_has_run, puts))
        found = asking(
            Finding(said, facts=facts),
            Subquestion("is the thread that applies started", has_started, puts),
            Subquestion("does each commit wake the thread that applies", places=[*puts, *trial.writers("commit")]),
        )
        found = with_hidden_errors(found, trial)
    else:
        in_handler = [trial.places.handler("append")]
        has_committed = phase.has_reached(owner, "commit", index)
        found = asking(
            Finding(f"{said}, unlike its leader", facts=facts, places=puts),
            Subquestion("does AppendEntries store the entries and update commitIndex", has_committed, in_handler),
            Subquestion("does each commit wake the thread that applies", places=in_handler),
        )
    with_thread = with_waiting_thread(replace(found, servers=[owner.server]), trial, [owner.server], puts)
    if with_thread.observation != found.observation and facts and not facts[0].has_code:
        # This commit should have woken the thread.
        with_thread = replace(with_thread, facts=[replace(facts[0], is_source=True), *with_thread.facts[1:]])
    yield with_thread
