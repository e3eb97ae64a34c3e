"""The roles and terms of servers, as the events of a journal show them.

- leader: the server has said so, or has sent AppendEntries or InstallSnapshot in its term.
- candidate: it has sent RequestVote in its term, and nothing as leader.
- follower: it has said that it is not the leader, or has replied in a term in which it did not ask for votes.
- unknown: no such event since its start, or since a reply told a leader or candidate of a newer term.

A server's term is the one that it has said, sent or replied. It decreases only if a later GetState says so. Fields are
found by their names (labrun.labs.lab2.model.message_fields). RequestVote with other fields may be a PreVote, so it
does not make its sender a candidate.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from labrun.labs.lab2.model.message_fields import field_of, may_be_prevote, number_of

Role = Literal["unknown", "follower", "candidate", "leader"]


@dataclass(slots=True)
class Stretch:
    """A period in which a server has the same role and term."""

    begin: float  # in the unit of the caller's times
    end: float
    role: Role = "unknown"
    term: int = 0  # 0: unknown
    told: int = 0  # a newer term that it has received in a reply


class ServerRoles:
    """The roles of one server. The kinds of messages are those of message_fields.kind_of."""

    def __init__(self) -> None:
        self.stretches: list[Stretch] = []  # that have ended
        self.start(0)

    def start(self, time: float) -> None:
        """Forget what the server has shown before a restart."""
        self.now = Stretch(time, time)
        self._term_since = self._asked = time

    def end(self, time: float) -> None:
        if time > self.now.begin:
            self.now.end = time
            self.stretches.append(self.now)

    def _become(self, time: float, role: Role, term: int, told: int = 0) -> None:
        now = self.now
        if (role, term, told) != (now.role, now.term, now.told):
            self.end(time)
            if term != now.term:
                self._term_since = time
            self.now = Stretch(time, time, role, term, told)

    def sends(self, time: float, kind: str, args: Any) -> None:
        """The server sends a request to another server."""
        now, term = self.now, number_of(args, "term")
        if term == 0 or term < now.term:
            return  # sent late by a thread
        if kind in ("append", "install"):
            self._become(time, "leader", term)
        elif kind == "vote" and not may_be_prevote(args) and (now.role, now.term) != ("leader", term):
            self._become(time, "candidate", term)

    def replies(self, time: float, kind: str, args: Any, reply: Any) -> None:
        """The server replies to a request of another server."""
        if kind == "other" or (kind == "vote" and may_be_prevote(args)):
            return
        term, asked = number_of(reply, "term"), number_of(args, "term")
        agrees = field_of(reply, "votegranted") is True or field_of(reply, "success") is True
        if agrees:
            term = max(term, asked)
        if term > self.now.term or (term == self.now.term > 0 and (agrees or (kind != "vote" and term == asked))):
            self._become(time, "follower", term)

    def is_told(self, time: float, reply: Any) -> None:
        """The server gets a reply."""
        now, term = self.now, number_of(reply, "term")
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
            self._become(time, "follower", term)
