"""The logs of the stand-ins for Raft in a walk, as changes of a field `log` of each server.

The recorder follows only the solution's code, so a stand-in reports its log to the journal. The field is a dict by
index, and the page shows it as it shows the log of a solution's Raft.
"""

import heapq
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labwatch import journal as j
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Owner, Recording
from labwatch.state.values import ABSENT, Key, Object, Opaque, Value
from labwatch.views.narrator import LogLayout

FIELD = "log"
TERM, COMMAND = "Term", "Command"
STAND_IN = Line("", 0, "the stand-in for Raft")  # shown in place of the line that has added an entry
MAX_CHANGES = 200_000  # more than a page holds. A submission may have written the journal, with any indices
UNKNOWN_COMMAND = "?"  # the journal has dropped its Start


class StandInLogs:
    """The changes of the stand-ins' logs. There are none if the trial has run on the solution's own Raft.

    `groups` has the servers of each group, and is empty if the trial has one.
    """

    def __init__(self, events: Sequence[j.Event], groups: Sequence[range]) -> None:
        self._first_of_group = {server: group.start for group in groups for server in group}
        self._commands: dict[tuple[int, int | None, int | None], str] = {}  # by group, index and term
        self._entries: dict[tuple[int, int, int], Value] = {}  # the same. All servers share one value
        for event in events:
            if isinstance(event, j.Took) and event.leads:
                group = self._first_of_group.get(event.server, 0)
                self._commands[group, event.index, event.term] = str(event.command)
        self.changes = list(itertools.islice(self._read(events), MAX_CHANGES))

    @property
    def layout(self) -> LogLayout:
        indices = [(entry, index) for (_, index, _), entry in self._entries.items()]
        return LogLayout((FIELD,), TERM, COMMAND, has_placeholder=False, indices=indices)

    def added_to(self, recording: Recording | None) -> Recording:
        """Return the recording with the logs, and without the private fields of the stand-ins."""
        recording = recording or Recording()
        until = recording.until
        if recording.error and recording.changes:
            until = recording.changes[-1].time
        of_logs = [change for change in self.changes if until is None or change.time <= until]
        of_services = [change for change in recording.changes if change.owner.part != "server"]
        changes = heapq.merge(of_services, of_logs, key=lambda change: change.time)
        return replace(recording, changes=list(changes))

    def _read(self, events: Sequence[j.Event]) -> Iterator[Change]:
        latest: dict[Owner, j.Logged] = {}
        crashed: set[tuple[int, int]] = set()  # such an instance may go on for a moment, but its changes are lost
        for event in j.before_clean_up(events):
            if isinstance(event, j.Crash):
                crashed.add((event.server, event.incarnation))
            elif isinstance(event, j.Logged) and (event.server, event.incarnation) not in crashed:
                owner = Owner("server", event.server, event.incarnation)
                yield from self._differences(owner, latest.get(owner), event)
                latest[owner] = event

    def _differences(self, owner: Owner, old: j.Logged | None, new: j.Logged) -> Iterator[Change]:
        """Yield the changes that turn one log into the next. An instance's first log has no `old` one."""
        origin = Origin(new.time, new.number, "", 0, (STAND_IN,))
        kept = new.base  # the last index at which both logs agree
        if old is None:
            yield Change(owner, origin, (FIELD,), ABSENT, {})
        else:
            kept = max(kept, _last_common_index(old, new))
            old_end = old.ends[-1][1] if old.ends else old.base
            in_snapshot = range(old.base + 1, min(new.base, old_end) + 1)
            overwritten = range(kept + 1, old_end + 1)
            for index in itertools.chain(in_snapshot, overwritten):
                yield Change(owner, origin, (FIELD, Key(index)), ABSENT, ABSENT)

        for term, end in new.ends:
            for index in range(kept + 1, end + 1):
                yield Change(owner, origin, (FIELD, Key(index)), ABSENT, self._entry(new.server, index, term))
            kept = max(kept, end)

    def _entry(self, server: int, index: int, term: int) -> Value:
        key = self._first_of_group.get(server, 0), index, term
        if key not in self._entries:
            command = Opaque(self._commands.get(key, UNKNOWN_COMMAND))
            self._entries[key] = Object("Entry", {TERM: term, COMMAND: command})
        return self._entries[key]


def _last_common_index(one: j.Logged, other: j.Logged) -> int:
    """Return the last index at which two logs have the same term, or 0. They agree up to there (section 5.3)."""
    other_ends = dict(other.ends)
    return max((min(end, other_ends[term]) for term, end in one.ends if term in other_ends), default=0)
