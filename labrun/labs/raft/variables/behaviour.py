"""The evidence in a recording for which field is which of the paper's variables.

The log is the list that grows in Start, votedFor the field that gets the candidate's number in RequestVote, and so on.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator

from labrun.labs.raft.apply_channel import puts_in
from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.history import History
from labrun.labs.raft.variables import Behaviour, Name
from labrun.labs.raft.variables.log_layout import find_log
from labwatch.findings.state_index import StateIndex, Transition, is_opaque
from labwatch.source.code import Variable
from labwatch.state.recording import Change
from labwatch.state.values import PRESENT, Key, Object, Opaque


def observe(state: StateIndex[RaftCall], history: History) -> Behaviour:
    scores: dict[Name, Counter[Variable]] = defaultdict(Counter)
    putting = {(put.origin.ident, put.index) for put in puts_in(state.recording)}
    for transition in state.transitions:
        for change in transition.changes:
            for name, fits in _evidence(transition, change, history):
                scores[name][change.variable] += 1 if fits else -1
            if type(change.new) is int and len(change.path) == len(change.variable):
                scores["applied"][change.variable] += 1 if (change.origin.ident, change.new) in putting else -1
    if log := find_log(state.in_order, history.accepted, min(state.events, default=0)):
        scores["log"] = Counter([tuple(key for key in log.path if isinstance(key, str))])  # its entries have terms

    recorded = (change.variable for change in state.in_order if change.owner.part == "server")
    return Behaviour(list(dict.fromkeys(recorded)), scores)


def _evidence(transition: Transition[RaftCall], change: Change, history: History) -> Iterator[tuple[Name, bool]]:
    """Yield the variables that a change says something about, each with whether it fits."""
    request = transition.handling
    answered = transition.answered
    new = change.new

    grows = change.start is not None and len(new) > len(change.old)
    if grows or isinstance(new, Object):
        receives_entries = request and request.entries
        if transition.is_in("Start") or receives_entries:
            yield "log", True

    is_label = isinstance(new, str | Opaque | Object) and not is_opaque(new) and new is not PRESENT
    if is_label and answered and answered.kind == "vote":
        yield "role", True

    may_be_timer = type(new) is float or is_opaque(new)
    if may_be_timer and change.start is None and request and request.kind == "append":
        yield "timer", True

    if type(new) is int:
        yield from _evidence_of_number(transition, change, history)


def _evidence_of_number(
    transition: Transition[RaftCall], change: Change, history: History
) -> Iterator[tuple[Name, bool]]:
    """Compare a field's new integer with the value that each of the paper's variables would get in this transition."""
    request = transition.handling
    answered = transition.answered
    new = change.new
    first = history.numbers.start  # the number of the group's first server

    if transition.is_in("Snapshot"):
        yield "base", type(change.old) is int and new > change.old
    is_election_term = (transition.owner.server, transition.owner.incarnation, new) in history.elections
    if is_election_term and not request and change.old == new - 1:
        yield "term", True
    if request:
        yield "term", new == request.term
    if request and request.kind == "vote" and request.reply.votegranted and new >= 0:
        yield "vote", new == request.sent.server - first
    if request and request.kind == "append":
        index = history.conventions.numbering("leadercommit").to_index(new)
        yield "commit", index in (min(request.commit, request.last), request.commit)
    if answered and answered.kind == "append" and answered.yes and Key(answered.sent.to - first) in change.path:
        index = history.conventions.numbering("prevlogindex").to_index(new)
        yield "next", index == answered.last + 1
        yield "match", index == answered.acknowledged
