"""Notice a leader that leads on although it has received a newer term.

Section 5.1: if a "leader discovers that its term is out of date, it immediately reverts to follower state". Here
"immediately" means within REACTION_TIME after the end of the round of Calls with that reply, because a Raft may wait
for all of them before it looks at any reply. A round has the Calls that were sent together with that Call, or soon
after its reply. A loop or a busy thread pool may send a round one by one, so a Call that was sent when an earlier one
ended also belongs to it.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from labrun.labs.raft.model.cluster import REACTION_TIME
from labwatch import journal as j

MAX_ROUND = 0.02  # s, the longest time between the first and the last Call of one round
MAX_CALL_GAP = 0.005  # s from the end of a Call to the start of the next one in a loop or a busy thread pool
MAX_REPLY_TIME = 0.1  # s after the request. Some Rafts ignore later replies.


@dataclass(slots=True, eq=False)
class NewerTerm:
    """A term that an instance received in a reply, and that is newer than its own."""

    term: int
    event: j.Delivered
    round_calls: set[int]  # Calls in progress for which the instance may wait before it looks at that reply
    round_ended: float  # s, when the last Call of the round ended
    last_ended: float  # s, when a Call ended for which the next one of the round may have waited


class NewerTerms:
    """The newer terms to which instances must react. An instance is a server with its incarnation."""

    def __init__(self) -> None:
        self._by_instance: dict[tuple[int, int], NewerTerm] = {}

    def see_reply(self, term: int, request: j.Sent, calls: Iterable[j.Sent], e: j.Delivered) -> None:
        """Note the newer term in the reply `e` to a request. `calls` are all Calls in progress."""
        instance = e.server, e.incarnation
        if instance not in self._by_instance and e.time <= request.time + MAX_REPLY_TIME:
            recent = (sent for sent in calls if sent.time >= request.time - MAX_ROUND)
            together = {sent.call for sent in recent if (sent.server, sent.incarnation) == instance}
            self._by_instance[instance] = NewerTerm(term, e, together, round_ended=e.time, last_ended=e.time)

    def see_call(self, term: int, e: j.Sent) -> None:
        """Forget a newer term to which this Call reacts, or add the Call to the round with that term."""
        newer = self._by_instance.get((e.server, e.incarnation))
        if newer is not None and newer.term <= term:
            del self._by_instance[e.server, e.incarnation]
        elif newer is not None and e.time <= max(newer.event.time + MAX_ROUND, newer.last_ended + MAX_CALL_GAP):
            newer.round_calls.add(e.call)

    def see_end_of_call(self, sent: j.Sent, e: j.OfCall) -> None:
        """Note the end of a Call for which an instance may have waited before it reacted to a newer term."""
        newer = self._by_instance.get((e.server, e.incarnation))
        if newer is not None and e.call in newer.round_calls:
            newer.round_calls.remove(e.call)
            newer.round_ended = newer.last_ended = e.time
        elif newer is not None and sent.number < newer.event.number:
            newer.last_ended = e.time

    def see_crash(self, e: j.Crash) -> None:
        self._by_instance.pop((e.server, e.incarnation), None)

    def ignored_by_leader(self, term: int, asked: float, e: j.Said) -> NewerTerm | None:
        """The newer term to which the leader of `term` should have reacted before it was asked, if there is one."""
        newer = self._by_instance.get((e.server, e.incarnation))
        if newer is None or newer.term <= term or newer.round_calls or asked < newer.round_ended + REACTION_TIME:
            return None
        return newer
