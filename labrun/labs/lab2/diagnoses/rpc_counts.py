"""The diagnosis of too many RPCs in TestCount2B: which requests are the surplus, and which Call sends them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from labrpc.harness.wording import named_servers as named
from labrpc.harness.wording import time_of as at
from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.common import by_link
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import HANDLERS
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch.source.lines import describe

IDLE_TIME = 1.0  # s in which the test counts the RPCs of an idle cluster

ANNOUNCEMENTS = "that only brought a new LeaderCommit, which can wait for the next entry or heartbeat"
REPETITIONS = "with entries that were all sent before: repeat them after a refusal, or with the next heartbeat"
HEARTBEATS = "that brought nothing new: the lab allows about ten a second to each follower"
TO_ITSELF = "to itself: leave out the server's own number"


def surplus_rpcs(trial: TrialIndex) -> Iterator[str]:
    """The test has counted too many RPCs. Describe the most frequent kind, apart from those that bring new entries."""
    calls = _counted(trial)
    groups: dict[tuple[str, str], list[RaftCall]] = defaultdict(list)  # by method and purpose
    for call, purpose in _purposes(trial, calls):
        groups[call.sent.request.method.rpartition(".")[2], purpose].append(call)
    if not groups:
        return
    (method, purpose), surplus = max(groups.items(), key=lambda group: len(group[1]))
    what = f"{method} from {named({call.sent.server for call in surplus})} {purpose}".strip()
    yield (
        f"{len(surplus)} of the {len(calls)} RPCs since {at(calls[0].sent)} were {what}; "
        f"see {_place(trial, surplus[0].kind, method, purpose)}"
    )


def _counted(trial: TrialIndex) -> list[RaftCall]:
    """The Calls that the failed check has counted; none if the test has failed in another way."""
    if trial.evidence.failure == "RPCs for election":
        since = 0.0
    elif trial.evidence.failure not in ("RPCs for entries", "RPCs while idle"):
        return []
    elif trial.evidence.failure == "RPCs while idle" or not trial.accepted:
        since = trial.end - IDLE_TIME
    else:  # since the check for a leader before the last attempt. Each attempt has another term
        first = next(took for took in trial.accepted if took.term == trial.accepted[-1].term)
        since = max((time for time, *_ in trial.servers[first.server].states if time <= first.time), default=0.0)
    return [call for call in trial.calls.values() if call.began and call.began.time >= since]


def _purposes(trial: TrialIndex, calls: Iterable[RaftCall]) -> Iterator[tuple[RaftCall, str]]:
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
        for call in link:
            # Each new leader must send a first heartbeat. If there are many of these, the elections are the surplus.
            if call is not link[0] and not (call.entries and call.last > last):
                yield call, ANNOUNCEMENTS if call.commit > commit else REPETITIONS if call.entries else HEARTBEATS
            last, commit = max(last, call.last), max(commit, call.commit)


def _place(trial: TrialIndex, kind: str, method: str, purpose: str) -> str:
    """The Call of a method, and the lines that lead there."""
    lines = trial.places.calls(method)
    if purpose == ANNOUNCEMENTS:
        setters = pointers.leader_setters(trial, "commit")
        ways = [way for setter in setters for line in lines[:1] if (way := trial.places.way_from(setter, line))]
        if ways and len(ways[0]) > 1:
            return f"{trial.call_site(kind)}, and the way there from {describe(ways[0][:1])}"
        return trial.call_site(kind) + pointers.see(setters, ", and the commit in")
    if kind in HANDLERS:
        return pointers.way_to_call(trial, kind)
    return f"the Call of {method} ({lines[0]})" if lines else f"the Call of {method}"
