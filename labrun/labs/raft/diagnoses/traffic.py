"""Diagnoses of too many RPCs: which requests are the surplus, and which Call sends them."""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from labrpc.harness.wording import named_servers
from labrun.labs.raft.diagnoses.common import ELECTION_TIMEOUT, by_link
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.history import HANDLERS
from labwatch.findings.finding import DEFECT, FLOOD, STAGE, Finding, Link, detects
from labwatch.source import Line
from labwatch.wording import time_of

IDLE_TIME = 1.0  # s in which the test counts the RPCs of an idle cluster
SHORT_GAP = 0.03  # s. The lab allows about ten heartbeats a second.
MAX_SHORT_GAPS = 50  # on a busy machine, the RPCs of a correct Raft may pile up, and then leave together
MAX_RPCS_PER_COMMAND = 4  # in addition

ANNOUNCEMENTS = "that carried only a new LeaderCommit, which can wait for the next entry or heartbeat"
REPETITIONS = "with entries that were all sent before: repeat them after a refusal, or with the next heartbeat"
REFUSALS = "that the follower had refused before: after a refusal, decrement nextIndex (Figure 2, Leaders)"
HEARTBEATS = "that carried nothing new: the lab allows about ten a second to each follower"
TO_ITSELF = "to itself: leave out the server's own number"


@detects(FLOOD, DEFECT)
def flood(trial: RaftModel) -> Iterator[Finding]:
    """The servers sent too many RPCs or bytes: more than the test allows, or else too many in quick succession."""
    if trial.evidence.failure == "RPC bytes":
        calls = [call for call in trial.calls.values() if call.entries]
        entries = sum(len(call.entries) for call in calls)
        yield Finding(
            f"the leaders sent {entries} entries for {len(trial.accepted)} commands" if entries else "",
            "does each follower get each entry once, because nextIndex advances after a success?",
            events=[call.sent for call in calls],
            places=[trial.places.call_site("append"), *trial.places.leader_setters("next")],
            explains=(STAGE,),
        )
    elif calls := _counted(trial):
        yield replace(_describe(trial, calls), explains=(STAGE,))
    else:
        yield from in_quick_succession(trial, trial.calls.values())


@detects("calls itself", DEFECT)
def calls_itself(trial: RaftModel) -> Iterator[Finding]:
    """A leader has sent itself a request. A candidate may rightly ask for its own vote, and a flood says so itself."""
    own = [
        call for call in trial.calls.values() if call.sent.to == call.sent.server and call.kind in ("append", "install")
    ]
    if own and not _counted(trial):
        sent = own[0].sent
        elections = (requests[0].sent.time for requests in trial.elections.values())
        election = min((time for time in elections if time > sent.time), default=math.inf)
        was_deposed = election < sent.time + ELECTION_TIMEOUT and all(
            server.was_connected(sent.time, election) for server in trial.servers.values()
        )
        yield Finding(
            f"server {sent.server} sent {sent.method_name} to itself at {time_of(sent)}",
            servers=[sent.server],
            times=[sent.time],
            places=trial.places.way_to_call(own[0].kind)[::-1],
            link=Link.POSSIBLE if was_deposed else Link.NONE,
        )


def is_flood_the_failure(trial: RaftModel) -> bool:
    """Whether the test has counted the RPCs, or they may have slowed it down. In virtual time, they delay nothing."""
    return trial.evidence.failure == "RPC bytes" or bool(_counted(trial)) or not trial.evidence.is_virtual


def in_quick_succession(trial: RaftModel, all_calls: Iterable[RaftCall]) -> Iterator[Finding]:
    """A server mostly sent a peer RPCs in quick succession, and more than the commands need.

    The gaps between the RPCs count, because standstills of the machine lower their mean rate.
    """
    links: dict[tuple[int, int], list[RaftCall]] = defaultdict(list)
    for call in all_calls:
        links[call.sent.server, call.sent.to].append(call)
    allowed = MAX_SHORT_GAPS + MAX_RPCS_PER_COMMAND * len(trial.accepted)
    for (sender, receiver), calls in links.items():
        quick = sum(later.sent.time - earlier.sent.time < SHORT_GAP for earlier, later in itertools.pairwise(calls))
        if quick > max(len(calls) / 2, allowed + _piled_up(trial, calls)):
            observation = (
                f"server {sender} sent {quick} RPCs to server {receiver}, "
                f"each within {1000 * SHORT_GAP:.0f} ms of the one before"
            )
            finding = _describe(trial, calls)
            if finding.observation:
                observation += f"; {finding.observation}"
            yield replace(finding, observation=observation)


def _piled_up(trial: RaftModel, calls: Sequence[RaftCall]) -> float:
    """Count the RPCs that timers may have made during the machine's standstills, and that have then left together."""
    piled_up = 0.0
    for begin, end in trial.evidence.standstills:
        sent = sum(begin <= call.sent.time <= end + SHORT_GAP for call in calls)
        piled_up += min(sent, (end - begin) / SHORT_GAP)
    return piled_up


def _describe(trial: RaftModel, calls: Sequence[RaftCall]) -> Finding:
    """Describe the most frequent kind of request, apart from those that bring new entries."""
    events = [call.sent for call in calls]
    groups: dict[tuple[str, str], list[RaftCall]] = defaultdict(list)  # by method and purpose
    for call, purpose in _purposes(trial, calls):
        groups[call.sent.method_name, purpose].append(call)
    if not groups:
        return Finding(events=events)
    (method, purpose), surplus = max(groups.items(), key=lambda group: len(group[1]))
    what = f"{method} from {named_servers({call.sent.server for call in surplus})} {purpose}".strip()
    said = f"{len(surplus)} of the {len(calls)} RPCs since {time_of(calls[0].sent)} were {what}"
    return Finding(said, events=events, places=_places(trial, surplus[0].kind, method, purpose))


def _counted(trial: RaftModel) -> list[RaftCall]:
    """The Calls that the failed check has counted; none if the test has failed in another way."""
    if trial.evidence.failure == "RPCs for election":
        since = 0.0
    elif trial.evidence.failure not in ("RPCs for entries", "RPCs while idle"):
        return []
    elif trial.evidence.failure == "RPCs while idle" or not trial.accepted:
        since = trial.end - IDLE_TIME
    else:  # since the check for a leader before the last attempt. Each attempt has another term
        first = next(took for took in trial.accepted if took.term == trial.accepted[-1].term)
        since = max((said.time for said in trial.servers[first.server].states if said.time <= first.time), default=0.0)
    return [call for call in trial.calls.values() if call.began and call.began.time >= since]


def _purposes(trial: RaftModel, calls: Iterable[RaftCall]) -> Iterator[tuple[RaftCall, str]]:
    """The Calls that bring no new entry, each with words that say what it brings; "" if that is unknown."""
    is_readable = all(trial.has_field("append", name) for name in ("prevlogindex", "entries", "leadercommit"))
    appends = []
    for call in calls:
        if call.sent.to == call.sent.server:
            yield call, TO_ITSELF
        elif call.kind == "append" and is_readable:
            appends.append(call)
        else:
            yield call, ""
    for link in by_link(appends):
        # In the order in which the leader has made them: their threads may send them in another one.
        link.sort(key=lambda call: (call.last, call.commit))
        last = commit = 0
        refused: set[int | None] = set()  # values of PrevLogIndex
        for call in link:
            has_new_entries = call.entries and call.last > last
            if call.previous in refused and call.reply.success is False:
                yield call, REFUSALS
            # Each new leader must send a first heartbeat. If there are many of these, the elections are the surplus.
            elif call is not link[0] and not has_new_entries:
                if call.commit > commit:
                    yield call, ANNOUNCEMENTS
                elif call.entries:
                    yield call, REPETITIONS
                else:
                    yield call, HEARTBEATS
            if call.reply.success is False:
                refused.add(call.previous)
            last, commit = max(last, call.last), max(commit, call.commit)


def _places(trial: RaftModel, kind: str, method: str, purpose: str) -> list[Line]:
    """The Call of a method, and the functions that lead there."""
    if kind not in HANDLERS:
        return trial.places.calls(method)
    line = trial.places.call_site(kind)
    if line and purpose == ANNOUNCEMENTS:
        setters = trial.places.leader_setters("commit")
        ways = (trial.places.way_from(setter, line) for setter in setters)
        return [line, *next((way[:1] for way in ways if len(way) > 1), setters)]
    return trial.places.way_to_call(kind)
