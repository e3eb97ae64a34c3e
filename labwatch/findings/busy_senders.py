"""The facts behind too many RPCs: the lines that sent them or started their threads, and the conditions."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex
from labwatch.state.recording import Branch, Origin, Owner

MAX_GROUPS = 2  # of RPCs
MAX_RPCS_OF_THREAD = 2  # a thread that sends more counts as sending in a loop
MIN_PILE = 10  # threads that send in a loop; fewer may be one for each peer


class Rpc(NamedTuple):
    sent: j.Sent
    origin: Origin


def busiest_senders(state: StateIndex[Any], requests: Iterable[j.Sent]) -> Iterator[Fact]:
    """Describe the largest groups of RPCs that a server has sent in the same way. Screen: raft-lead."""
    groups: dict[object, list[Rpc]] = defaultdict(list)
    for sent in requests:
        origin = state.recording.origins.get(sent.number)
        if origin is None:
            continue  # it was sent outside the recorded time
        start = state.start_of(origin)
        starting_lines = start.stack if start else None
        groups[state.owner_of(sent), sent.request.method, origin.stack, starting_lines].append(Rpc(sent, origin))

    largest = sorted(groups.values(), key=len, reverse=True)[:MAX_GROUPS]
    descriptions = [_describe_group(state, group) for group in largest if len(group) > 1]
    for facts in zip_longest(*descriptions):  # in turns, so that each group gets some of the report's lines
        yield from (fact for fact in facts if fact)


def count_piled_up(threads: Iterable[int]) -> int:
    """Given the thread of each RPC, return how many threads send in a loop; 0 unless these have piled up."""
    looping = sum(rpcs > MAX_RPCS_OF_THREAD for rpcs in Counter(threads).values())
    return looping if looping >= MIN_PILE else 0


def _describe_group(state: StateIndex[Any], group: Sequence[Rpc]) -> Iterator[Fact]:
    """Describe RPCs of one server and method, which one line has sent in threads that one line has started."""
    first, last = group[0], group[-1]
    owner = state.owner_of(last.sent)
    method = last.sent.method_name
    yield state.action(last.origin, owner, f"had sent {len(group)} {method} from here since {first.sent.time:.3f} s")

    rpcs_by_thread = Counter(rpc.origin.ident for rpc in group)
    busiest_thread, most_rpcs = rpcs_by_thread.most_common(1)[0]
    start = state.start_of(last.origin)
    has_loops = most_rpcs > MAX_RPCS_OF_THREAD
    has_too_many_threads = not has_loops or count_piled_up(rpcs_by_thread.elements())
    if start and has_too_many_threads:
        yield Fact.at(start, owner, f"had started {len(rpcs_by_thread)} threads for {method}")
    if start is None or has_loops:
        rpcs_of_thread = [rpc for rpc in group if rpc.origin.ident == busiest_thread]
        decision = _decision_to_send_again(state, owner, rpcs_of_thread[-1].origin)
    else:  # each RPC has its own thread
        decision = _decision_to_start(state, owner, start)
    if decision:
        yield state.decided(decision)


def _decision_to_send_again(state: StateIndex[Any], owner: Owner, sending: Origin) -> Branch | None:
    """Return the test of the loop in which a thread sends, or else the thread's last decision before its RPC.

    Screen: sends-without-pause.
    """
    decisions = state.guards_passed(owner, sending, state.position_at(sending.time))
    for decision in decisions:
        if state.code.is_loop(decision.line):
            return decision
    return decisions[0] if decisions else None


def _decision_to_start(state: StateIndex[Any], owner: Owner, start: Origin) -> Branch | None:
    """Return the last decision that has let a thread start a sender, apart from those that every sender passes.

    Screen: raft-lead.
    """
    for decision in state.guards_passed(owner, start, state.position_at(start.time)):
        if not state.is_exit_not_taken(decision):
            return decision
    return None
