"""Decide whether a Raft has recovered from a wrong step, which then explains no later failure.

A follower that wrongly removes an entry at 1 s gets it again with the next request. Once it has applied a command that
was started afterwards, its log and its term are its leader's again, and a hang at 19 s has another cause.
"""

from labrun.labs.raft.model.cluster import REACTION_TIME
from labrun.labs.raft.model.history import History
from labrun.labs.raft.variables import Variables
from labwatch.findings.state_index import concerns
from labwatch.state.recording import Change


def has_recovered(history: History, server: int, since: float, until: float) -> bool:
    """Whether a server has followed a leader between two times (s), without leading in that term at the first one.

    A leader's own progress proves nothing: its step may have harmed what it knows about one follower.
    """
    own_terms = {term for (leader, _, term), act in history.leaders.items() if leader == server and act.time <= since}
    if not history.accepted:
        return _has_followed(history, server, since + REACTION_TIME, until)
    started = {took.index: took for took in history.accepted if took.time > since and took.term not in own_terms}
    for applied in history.servers[server].applied:
        took = started.get(applied.index)
        if took and took.time < applied.time < until and _is_undisputed(history, applied.index):
            return True
    return False


def is_forgotten(history: History, change: Change, variables: Variables, until: float) -> bool:
    """Whether an election before a time (s) has ended what a change can do to the cluster's progress.

    A new leader begins with its own votes, nextIndex and matchIndex, and must cope with any log that is too short.
    """
    is_cut = concerns(change, variables["log"]) and bool(change.start) and len(change.new) < len(change.old)
    if not (is_cut or concerns(change, variables["vote"], variables["next"], variables["match"])):
        return False
    return any(change.time + REACTION_TIME < first_act.time < until for first_act in history.leaders.values())


def _is_undisputed(history: History, index: int) -> bool:
    """Whether all servers have applied the same command at an index."""
    return len({repr(applied.command) for applied in history.put[index].values()}) == 1


def _has_followed(history: History, server: int, since: float, until: float) -> bool:
    """Whether a server has accepted a heartbeat between two times (s). This is all that a test of elections shows."""
    for call in history.calls_of("append"):
        is_from_other = call.sent.to == server != call.sent.server
        if is_from_other and call.yes and call.delivered and since < call.sent.time < call.delivered.time < until:
            return True
    return False
