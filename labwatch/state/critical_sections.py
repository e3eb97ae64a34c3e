"""Find the critical section in which each recorded change was made, and the Calls within sections.

A section ends when the thread that acquired a lock releases it. So a lock that serves as a signal, as inside a
Condition, has no sections. Of nested sections, the outermost one counts for a change.
"""

from collections import defaultdict
from collections.abc import Callable

from labwatch import journal as j
from labwatch.state.recording import LockedCall, Origin, Recording


class CriticalSections:
    """Observes the locks and Calls of a trial, and fills in `sections` and `locked_calls` of its recording.

    `origin` returns where the running thread is.
    """

    def __init__(self, recording: Recording, origin: Callable[[], Origin]) -> None:
        self._recording = recording
        self._origin = origin
        # By the id of a lock: its holder, and the number of changes and `_last_sent` when the holder acquired it.
        self._held: dict[int, tuple[int, int, int]] = {}
        self._count = 0  # numbers the sections
        self._last_sent = 0  # the number of the latest Sent event
        self._sent: dict[int, tuple[int, str]] = {}  # by Call: the number of its event, and its method
        self._returned: dict[int, int] = {}  # by thread: the event with which its last finished Call began
        self._handling: dict[int, str] = {}  # by thread: the method whose handler it runs
        self._needed_by: dict[object, set[str]] = defaultdict(set)  # by lock: the methods whose handlers have held it

    def see(self, event: j.OfCall, number: int, thread: int) -> None:
        """Note an event of a Call, in the thread in which it happens."""
        if type(event) is j.Sent:
            self._sent[event.call], self._last_sent = (number, event.request.method), number
        elif type(event) is j.Ended:
            self._handling.pop(thread, None)
        elif type(event) is j.Began and event.call in self._sent:
            self._handling[thread] = self._sent[event.call][1]
        elif type(event) in (j.Delivered, j.Lost) and event.call in self._sent:
            self._returned[thread] = self._sent[event.call][0]

    def acquired(self, lock: object, thread: int) -> None:
        self._held[id(lock)] = thread, len(self._recording.changes), self._last_sent

    def released(self, lock: object, thread: int) -> None:
        holder, start, sent_before = self._held.pop(id(lock), (None, 0, 0))
        if holder != thread:
            return
        if thread in self._handling:
            self._needed_by[lock].add(self._handling[thread])
        if (sent := self._returned.get(thread, 0)) > sent_before:
            self._recording.locked_calls.append(LockedCall(sent, self._origin(), self._needed_by[lock]))
        if start < len(self._recording.changes):
            self._count += 1
            for change in self._recording.changes[start:]:
                if change.origin.ident == thread:
                    self._recording.sections[change] = self._count
