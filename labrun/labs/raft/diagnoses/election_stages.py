"""The stages up to a leader that lasts. Each yields a finding if it has not happened, although those before it have."""

from collections.abc import Iterator
from dataclasses import replace

from labrpc.harness.wording import counted, named_servers
from labrun.labs.raft.diagnoses.common import answered_at, never_accepting, unsent
from labrun.labs.raft.diagnoses.last_phase import LAST_PHASE, LastPhase
from labrun.labs.raft.diagnoses.stage_facts import StageFacts, recorded
from labrun.labs.raft.model.cluster import REACTION_TIME, RaftCall
from labwatch import journal as j
from labwatch.detectors.waits import with_waiting_thread
from labwatch.findings.finding import STAGE, Finding, Subquestion, asking, detects
from labwatch.findings.handlers import changes_in_handler
from labwatch.findings.state_index import concerns
from labwatch.state.recording import Owner
from labwatch.trial_model import quote_request
from labwatch.wording import time_of

HEARTBEAT_INTERVAL = 0.15  # s. The lab allows about ten heartbeats a second


@detects("no candidate", STAGE)
def asks_for_votes(phase: LastPhase) -> Iterator[Finding]:
    trial = phase.trial
    if phase.leader or phase.votes:
        return
    facts = recorded(phase, StageFacts.no_candidate, [phase.servers[server] for server in phase.actors])
    own = [call.sent.time for call in trial.calls.values() if call.sent.server in phase.actors]
    heard = [began.time for _, began in trial.received("append", "install") if began.server in phase.actors]
    since = max([phase.calm, *own, *heard])
    if since > phase.end - LAST_PHASE:  # it was too early, or the requests have another name
        found = Finding(facts=facts)
    elif not trial.calls:
        found = unsent(trial, "vote", f"no server ever sent RequestVote in {phase.end:.1f} s", facts)
    else:
        way = trial.places.way_to_call("vote")
        found = Finding(
            f"{named_servers(phase.actors)} heard no leader and asked for no votes from {since:.3f} s to the end at "
            f"{phase.end:.1f} s",
            "does the election timer run out within a second or so, also for a candidate and a former leader?",
            places=[*way[1:2], *trial.writers("timer"), *way[2:], *way[:1]],  # the Call itself is least suspect
            facts=facts,
            servers=phase.actors,
            times=[since, phase.end],
        )
    yield with_waiting_thread(found, trial, phase.actors, trial.places.call_sites("vote"))


def _won_elections(phase: LastPhase) -> list[list[RaftCall]]:
    """The requests of each recent candidate that got the votes of a majority."""
    return [
        requests
        for (server, _, _), requests in phase.trial.elections.items()
        if server in phase.actors and phase.calm <= requests[0].sent.time < phase.settled
        if len({server, *(call.sent.to for call in requests if call.yes)}) > phase.trial.n // 2
    ]


def _claim_to_a_vote(call: RaftCall) -> tuple[int, int, float]:
    """A sort key. The refusal of the candidate with the most up-to-date log is the hardest one to justify."""
    return call.args.lastlogterm or 0, call.args.lastlogindex or 0, call.sent.time


@detects("no vote granted", STAGE)
def gets_votes(phase: LastPhase) -> Iterator[Finding]:
    """A candidate gets the votes of a majority. If none does, explain the refusal that is hardest to justify."""
    trial = phase.trial
    if phase.leader or _won_elections(phase):
        return
    observation = f"no candidate got the votes of a majority from {phase.calm:.3f} s to the end at {phase.end:.1f} s"
    refusals = [call for call in phase.votes if call.yes is False]
    if not refusals:
        if any(call.delivered and call.yes is None for call in phase.votes):
            observation = ""  # a reply that the lab cannot read may be a vote
        facts = recorded(phase, StageFacts.new_election, phase.votes[-1].sent)
        way = trial.places.way_to_call("vote")
        yield Finding(
            observation, "does a candidate ask all peers?", places=way, facts=facts, times=[phase.calm, phase.end]
        )
        return
    if any(map(trial.has_incomplete_reply, refusals)):  # the voter may have agreed
        yield Finding()
        return

    requests = list(trial.calls_of("vote"))
    used_votes = set()  # pairs of a server and a term
    for call in requests:
        used_votes.add((call.sent.server, call.term))  # a candidate votes for itself
        if call.reply.votegranted:
            used_votes.add((call.sent.to, call.term))
    refusals_of_free_voters = [
        call for call in refusals if (call.sent.to, call.term) not in used_votes and call.reply_term <= call.term
    ]
    refusal = max(refusals_of_free_voters or refusals, key=_claim_to_a_vote)
    voter = refusal.sent.to

    observation += f"; server {voter} refused {quote_request(refusal)}"
    places = [trial.places.handler("vote")]
    if not refusal.term or all(call.term == refusal.term for call in requests):
        question = "does each election begin a new term?"
        places.insert(0, trial.places.election())
    elif not refusals_of_free_voters:
        observation += ", and was no longer free to vote in that term"
        question = "are election timeouts random, and drawn anew each time?"
        if refusal.reply_term < refusal.term:
            question = f"does a voter adopt a newer term, and {question}"
        places += trial.writers("timer")
    elif not any(call.sent.server == voter and call.sent.time >= phase.calm for call in requests):
        observation += ", and never asked for votes itself"
        question = "does its election timer run, and does RequestVote reset it only when it grants the vote?"
    else:
        observation += ", although it had not voted in that term"
        question = ""
        places += trial.places.term_adopters()
    yield Finding(
        observation,
        question,
        places=places,
        facts=recorded(phase, StageFacts.vote_refused, refusal),
        servers=[voter, refusal.sent.server],
        times=[phase.calm, phase.end],
        lines=never_accepting(trial, refusal),
    )


@detects("winner does not lead", STAGE)
def leads(phase: LastPhase) -> Iterator[Finding]:
    trial, leader = phase.trial, phase.leader
    won = _won_elections(phase)
    newer = [requests for requests in won if requests[0].term > phase.term]
    # An old leader that hears nobody may still send. One unused majority can be chance.
    has_unused_majorities = len(newer) > 1 and all(term <= phase.term for _, _, term in trial.leaders)
    if leader is None or has_unused_majorities:
        requests = won[-1]
        server, granted = requests[0].sent.server, [call for call in requests if call.yes]
        if (server, requests[0].sent.incarnation, requests[0].term) in trial.leaders:  # its requests reached nobody
            yield replace(new_election(phase), kind=keeps_its_term.kind)
        yield Finding(
            f"server {server} had {len({server, *(call.sent.to for call in granted)})} of {trial.n} votes in term "
            f"{requests[0].term} by {max(map(answered_at, granted)):.3f} s, its own included, and sent no heartbeat",
            "does it count its own vote, is it still a candidate, and does it become leader and send at once?",
            places=[*trial.places.users("votes"), *trial.places.after_call("vote"), trial.places.election()],
            facts=recorded(phase, StageFacts.winner_does_not_lead, requests),
            servers=[server],
            times=[*map(answered_at, granted)],
        )
        return
    for said in reversed(trial.servers[leader.server].states):
        began = trial.leaders.get((said.server, said.incarnation, said.term or 0))
        if said.leads or said.time < phase.calm:
            return
        if began and began.time + REACTION_TIME / 10 < said.time:
            yield Finding(
                f"server {said.server} began to lead term {said.term} at {time_of(began)}, and said at {time_of(said)} "
                "that it does not lead that term",
                places=[trial.source.head("GetState"), trial.places.call_site("append"), *trial.places.term_adopters()],
                facts=list(trial.action(said)),
                servers=[said.server],
                times=[began.time, said.time],
            )


@detects("GetState never changes", STAGE)
def tells_its_state(phase: LastPhase) -> Iterator[Finding]:
    """GetState has returned an older term than the one in which its server had already asked for votes."""
    trial = phase.trial
    for (server, incarnation, term), requests in trial.elections.items():
        states = [said for said in trial.servers[server].states if said.incarnation == incarnation]
        answers = {(said.term, said.leads) for said in states}
        if not term or len(answers) != 1 or states[0].leads:
            continue
        said = states[-1]
        if (said.term or 0) < term and requests[0].sent.time + REACTION_TIME < said.time:
            yield Finding(
                f"server {server} asked for votes in term {term} at {time_of(requests[0].sent)}, but its GetState "
                f"still returned {said.term, said.leads} at {time_of(said)}",
                "does GetState return the current term, and whether the server leads?",
                places=[trial.source.head("GetState")],
                facts=list(trial.action(said)),
                servers=[server],
                times=[requests[0].sent.time, said.time],
            )


@detects("no heartbeats", STAGE)
def ever_sends_heartbeats(phase: LastPhase) -> Iterator[Finding]:
    trial = phase.trial
    states = (said for known in trial.servers.values() for said in known.states)
    answers: list[j.Said | j.Took] = [*states, *trial.accepted]
    claims = [said for said in answers if said.leads and said.time < phase.settled]
    if not claims or {call.kind for call in trial.calls.values()} != {"vote"}:
        return
    last = max(claims, key=lambda said: said.number)
    leader = phase.leader or Owner("server", last.server, last.incarnation)
    facts = recorded(phase, StageFacts.sends_nothing, leader)
    found = unsent(trial, "append", f"{leader} said that it leads, and no server ever sent AppendEntries", facts)
    yield with_waiting_thread(found, trial, [leader.server], trial.places.call_sites("append"))


@detects("no heartbeats", STAGE)
def sends_heartbeats(phase: LastPhase) -> Iterator[Finding]:
    trial, leader = phase.trial, phase.leader
    neglected = [peer for peer, calls in phase.links.items() if not calls]
    if leader is None or not neglected:
        return
    facts = recorded(phase, StageFacts.sends_nothing, leader)
    found = Finding(
        f"{leader} has led, and sent {named_servers(neglected)} no AppendEntries from {phase.since:.3f} s on",
        "does each new leader send heartbeats to every peer, without waiting for an earlier Call?",
        places=trial.places.way_to_call("append"),
        facts=facts,
        servers=[leader.server, *neglected],
        times=[phase.since],
    )
    yield with_waiting_thread(found, trial, [leader.server], trial.places.call_sites("append"))


@detects("heartbeats pause", STAGE)
def keeps_its_term(phase: LastPhase) -> Iterator[Finding]:
    terms = {call.term for call in phase.votes}
    if len(terms) > 1 or any(term > phase.term for term in terms):
        yield new_election(phase)


@detects("heartbeats pause", STAGE)
def keeps_its_command(phase: LastPhase) -> Iterator[Finding]:
    """Without a fault of the network, the leader that has accepted the last command stays until it is applied."""
    if not phase.trial.accepted:
        return
    last = phase.trial.accepted[-1]
    if last.time > phase.calm and (last.term or 0) < phase.term and not phase.trial.put.get(last.index or 0):
        yield new_election(phase)


def new_election(phase: LastPhase) -> Finding:
    """Say how long the last candidate, or the one that a warning has named, had not heard its leader."""
    trial = phase.trial
    starts = [requests[0].sent for requests in trial.elections.values() if requests[0].sent.server in phase.servers]
    if not starts:
        return Finding()
    sent = ([start for start in starts if start.server in trial.named_servers[:1]] or starts)[-1]
    observation = f"server {sent.server} asked for votes at {time_of(sent)}"
    in_handler, sending = [trial.places.handler("append")], trial.places.way_to_call("append")
    heard = [c for c, began in trial.received("append") if began.server == sent.server and began.time < sent.time]
    granted = (began for call, began in trial.received("vote") if call.reply.votegranted)
    votes = [began for began in granted if began.server == sent.server and began.time < sent.time]
    doubts = _doubts_about_heartbeats(phase, sent, heard)
    if (sent.server, sent.incarnation, trial.calls[sent.call].term - 1) in trial.leaders:
        observation += ", although it led the term before"
        doubts = [Subquestion("does a leader ignore its election timer", places=[*in_handler, *sending])]
    elif votes and sent.time - votes[-1].time < REACTION_TIME:
        observation += f", {sent.time - votes[-1].time:.2f} s after it had granted a vote"
        doubts = [Subquestion("does a granted vote reset the election timer", places=[trial.places.handler("vote")])]
    elif heard:
        last = heard[-1].sent
        observation += f", {sent.time - last.time:.2f} s after the last AppendEntries to it"
        newest = [c for c in trial.calls_of("append") if c.sent.server == last.server and c.sent.time < sent.time][-1]
        if newest.sent.time + REACTION_TIME < sent.time < (newest.returned or phase.end):
            observation += f", while the leader's Call to server {newest.sent.to} had not returned"
            doubts = [Subquestion("does each Call have a thread of its own", places=sending)]
    count = counted(sum(start.time >= phase.calm for start in starts), "election")
    finding = Finding(
        f"the servers began {count} from {phase.calm:.3f} s on; {observation}",
        facts=recorded(phase, StageFacts.new_election, sent),
        servers=[sent.server],
        times=[phase.calm, sent.time],
    )
    return asking(finding, *doubts)


def _doubts_about_heartbeats(phase: LastPhase, request: j.Sent, heard: list[RaftCall]) -> list[Subquestion]:
    """Ask why a server has begun an election. `heard` are the AppendEntries that it had got before its request."""
    trial, state = phase.trial, phase.trial.state
    has_just_heard = bool(heard) and request.time - heard[-1].sent.time < HEARTBEAT_INTERVAL
    changes = changes_in_handler(state, heard[-1]) if state and heard else []
    has_reset = any(concerns(change, trial.variables["timer"]) for change in changes)
    return [
        Subquestion("does the leader keep sending heartbeats", has_just_heard, trial.places.way_to_call("append")),
        Subquestion("does each heartbeat reset the election timer", has_reset, [trial.places.handler("append")]),
        Subquestion("is the timeout much longer than the time between heartbeats", places=trial.writers("timer")),
    ]
