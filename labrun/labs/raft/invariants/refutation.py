"""Check the sentence of a wrong step against the run's messages and results, before a student reads it.

A wrong step rests on a reading of the fields, and a design that the lab does not know can mislead that reading. Each
function here tests one statement without that reading. It returns the fact that contradicts the statement, or "".
"""

from bisect import bisect_left

from labrun.labs.raft.invariants.instances import SETTLING_TIME, RaftInstance
from labwatch import journal as j
from labwatch.wording import time_of


def of_term_and_role(server: RaftInstance, event: j.Event) -> str:
    """Every wrong step assumes that the fields show the server's term and role. Ask the nearest answers of GetState."""
    following = bisect_left(server.states, event.number, key=lambda answer: answer.number)
    for answer in server.states[max(0, following - 1) : following + 1]:
        if not _fields_agree_with(server, answer):
            role = "leads" if answer.leads else "does not lead"
            return f"GetState of {server} said at {time_of(answer)} that it {role} term {answer.term}"
    return ""


def _fields_agree_with(server: RaftInstance, answer: j.Said) -> bool:
    since = answer.time - SETTLING_TIME
    is_changing = any(since <= change.time <= answer.time for change in (*server.term.changes, *server.role.changes))
    if is_changing or server.is_stalled(since, answer.time):
        return True  # GetState may have read the fields before their change
    has_same_role = server.roles is None or answer.leads == (server.role.at(answer) == server.roles.leader)
    return has_same_role and server.term.at(answer) == answer.term


def of_not_leading(server: RaftInstance, term: int) -> str:
    """The server has never been elected in a term."""
    rivals = (other for other in server.all_instances if other.me != server.me)
    if any(term in rival.led for rival in rivals):
        return ""  # its own claim may be the very mistake
    for answer in server.states:
        if answer.leads and answer.term == term:
            return f"GetState of {server} said at {time_of(answer)} that it leads term {term}"
    voters = {server.me}
    for call in server.history.calls.values():
        if call.kind == "vote" and call.yes and (call.sent.server, call.term) == (server.me, term):
            voters.add(call.sent.to)
    return f"a majority has voted for {server} in term {term}" if len(voters) > server.history.n // 2 else ""


def of_no_conflict(server: RaftInstance, index: int, term: object, event: j.Event) -> str:
    """No request of the newest leader that has reached the server by an event contradicts one of its entries."""
    requests = []
    for call in server.received:
        if call.kind == "append" and call.began and call.began.number <= event.number:
            requests.append(call)
    newest_term = max((call.term for call in requests), default=0)
    for call in requests:
        sent_term = call.term_of_entry(index) if call.term == newest_term else None
        if sent_term is not None and sent_term != term:
            return f"server {call.sent.server}, leader of term {call.term}, had sent entry {index} of term {sent_term}"
    return ""
