"""Find the critical section in which each recorded change was made.

A section ends when the thread that acquired a lock releases it. So a lock that serves as a signal, as inside a
Condition, has no sections. Of nested sections, the outermost one counts.
"""

from __future__ import annotations

from labwatch.state.recording import Recording


class CriticalSections:
    """Observes the locks of a trial, and fills in `Recording.sections`."""

    def __init__(self, recording: Recording) -> None:
        self._recording = recording
        self._held: dict[int, tuple[int, int]] = {}  # by the id of a lock: its holder, and the changes until then
        self._count = 0

    def acquired(self, lock: object, thread: int) -> None:
        self._held[id(lock)] = thread, len(self._recording.changes)

    def released(self, lock: object, thread: int) -> None:
        holder, start = self._held.pop(id(lock), (None, 0))
        if holder == thread and start < len(self._recording.changes):
            self._count += 1
            for change in self._recording.changes[start:]:
                if change.origin.ident == thread:
                    self._recording.sections[change] = self._count
