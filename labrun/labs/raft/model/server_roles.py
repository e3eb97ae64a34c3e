"""The roles and terms that servers are likely to have, as their messages and answers show them.

- leader: the server has said so, or has sent AppendEntries or InstallSnapshot in its term.
- candidate: it has sent RequestVote in its term, and nothing as leader.
- follower: it has said that it is not the leader, or has replied in a term in which it did not ask for votes.
- unknown: no such event since its start, or since a reply told a leader or candidate of a newer term.

No message shows when a leader steps down. If it may have done so unnoticed, it is the leader until its last request or
answer as leader, and its role is unknown from then on.

A server's term is the one that it has said, sent or replied. It decreases only if a later GetState says so.
"""

from dataclasses import dataclass
from typing import Literal

from labrun.labs.raft.model.cluster import RaftCall

Role = Literal["unknown", "follower", "candidate", "leader"]

MIN_LEAD = 2e-6  # s; a picture omits a stretch that rounds to no whole microsecond


@dataclass(slots=True)
class Stretch:
    """A period in which a server has the same role and term."""

    begin: float  # s
    end: float
    role: Role = "unknown"
    term: int = 0  # 0: unknown
    told: int = 0  # a newer term that it has received in a reply


class ServerRoles:
    """The roles of one server, from the time (s) `begin` on."""

    def __init__(self, begin: float) -> None:
        self.stretches: list[Stretch] = []  # that have ended
        self.start(begin, None)

    def start(self, time: float, incarnation: int | None) -> None:
        """Forget what the server has shown before a restart."""
        self.now = Stretch(time, time)
        self._incarnation = incarnation  # 0 while the server is down
        self._term_since = self._asked = time
        self._last_led = time  # its last request or answer as leader
        self._doubted_term = 0  # a term in which it may have stepped down

    def is_of(self, incarnation: int) -> bool:
        """Whether this instance is running. If the journal has dropped the start, the first instance that acts is."""
        if self._incarnation is None:
            self._incarnation = incarnation
        return incarnation == self._incarnation

    def end(self, time: float) -> None:
        """The server crashes, or the trial ends."""
        if self._incarnation != 0:
            self._close(time)
            self._incarnation = 0

    def at(self, time: float) -> Stretch | None:
        """Return the stretch that lasts beyond a time, or else the one that ends then."""
        return next((stretch for stretch in reversed(self.stretches) if stretch.begin <= time <= stretch.end), None)

    def _close(self, time: float) -> None:
        now = self.now
        if (now.role, now.term) == ("leader", self._doubted_term):
            now.end = max(self._last_led, now.begin + MIN_LEAD)
            if now.end < time:
                self.stretches.append(now)
                self.now = Stretch(now.end, time, "unknown", now.term)
        if time > self.now.begin:
            self.now.end = time
            self.stretches.append(self.now)

    def _become(self, time: float, role: Role, term: int, told: int = 0) -> None:
        now = self.now
        if (role, term, told) != (now.role, now.term, now.told):
            self._close(time)
            if term != now.term:
                self._term_since = time
            self.now = Stretch(time, time, role, term, told)
            if now.role == "leader":
                self._doubted_term = now.term  # a delayed thread may still send in that term
        if role == "leader":
            self._last_led = time

    def _doubt_leader(self) -> None:
        """If the server is the leader, it may have stepped down."""
        if self.now.role == "leader":
            self._doubted_term = self.now.term

    def sends(self, time: float, call: RaftCall) -> None:
        """The server sends a request."""
        now, term = self.now, call.term
        if term == 0 or term < now.term:
            return  # sent late by a thread
        if call.kind in ("append", "install"):
            self._become(time, "leader", term)
        elif call.asks_for_vote and (now.role, now.term) != ("leader", term):
            self._doubt_leader()
            self._become(time, "candidate", term)

    def replies(self, time: float, call: RaftCall) -> None:
        """The server replies to a request."""
        is_of_leader = call.kind in ("append", "install")
        if call.sent.to == call.sent.server:
            if is_of_leader and call.term == self.now.term:
                self._doubt_leader()  # its handler may obey its own request
            return
        if not (is_of_leader or call.asks_for_vote):
            return
        agrees = call.reply.votegranted or call.reply.success
        term = call.reply.term or 0
        term = max(term, call.term if agrees else 0)  # a server that agrees has adopted the request's term
        if term > self.now.term:
            self._become(time, "follower", term)
        elif term == self.now.term and term > 0:
            # A candidate refuses its rivals and stays a candidate. But it follows the leader of its term, even if it
            # refuses that leader's entries.
            is_of_current_leader = is_of_leader and call.term == term
            if agrees or is_of_current_leader:
                self._become(time, "follower", term)
        if call.term > self.now.term:
            self._doubt_leader()  # its handler may have set the reply's term before it adopted the newer one

    def is_told(self, time: float, term: int) -> None:
        """The server gets a reply with this term."""
        now = self.now
        if now.role in ("leader", "candidate") and term > max(now.term, now.told):
            self._become(time, "unknown", now.term, told=term)

    def is_asked(self, time: float) -> None:
        """GetState is called."""
        self._asked = time

    def says(self, time: float, term: int, leads: bool) -> None:
        """GetState or Start returns."""
        now = self.now
        if term < now.term and self._asked <= self._term_since:
            return  # an old answer, from before the newer term
        if leads:
            self._become(time, "leader", term)
        elif (now.role, now.term) != ("candidate", term):
            if term == now.term:
                self._doubt_leader()
            self._become(time, "follower", term)
