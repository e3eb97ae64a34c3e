"""Check that a server which says that it leads can have been elected: it must have been in contact with a majority.

Otherwise a submission could learn by heart in which order the harness asks for the leader, and hold no elections. The
first leader of a trial is not checked. Only a test that passes all of the lab's own checks can fail with Unelected.
"""

from collections.abc import Callable
from typing import Any

from labrpc.harness.failures import LabFailure
from labwatch.wording import shown


class Unelected(LabFailure):
    """A server says that it leads, and cannot have had the votes."""


class ElectionCheck:
    """The check of one trial. `now` is the clock that it uses."""

    def __init__(self, now: Callable[[], float]) -> None:
        self.now = now
        self.failure: Unelected | None = None
        self._first_leader: tuple[int, int] | None = None  # server and term
        self._contacts: dict[int, dict[int, float]] = {}  # by server: when each of the others has last reached it
        self._led: dict[int, tuple[int, float]] = {}  # by server: the last term that it led, and when it was asked

    def started(self, server: int) -> None:
        self._contacts[server] = {}
        self._led[server] = 0, 0.0

    def reached(self, server: int, by: int) -> None:
        """The server has received a request or a reply of another one, or of a client (a negative number)."""
        if by >= 0 and by != server:
            self._contacts[server][by] = self.now()

    def said(self, server: int, state: Any, servers: int, asked: float) -> None:
        """Record the answer of a server's GetState. `asked`: what `now` returned before the question."""
        match state:
            case (int(term), True) if term != self._led[server][0]:
                self._first_leader = self._first_leader or (server, term)
                (before, since), self._led[server] = self._led[server], (term, asked)
                contacts = sum(when >= since for when in self._contacts[server].values())
                needed = servers // 2
                if self._first_leader != (server, term) and contacts < needed and self.failure is None:
                    new, old = (shown(str(each), 50) for each in (term, before))
                    self.failure = Unelected(
                        f"server {server} says that it leads term {new}, but cannot have been elected",
                        f"since it {f'led term {old}' if before else 'began'} it has heard from {contacts} others, "
                        f"and it needs the votes of {needed}",
                    )
