"""The view that one group of servers has of a trial, and rules that check each group by itself.

In the journal, a server has one number in the whole trial. In its group's view, servers count from 0, and the trial has
no other groups and no clients. So code that knows one cluster can read the view. Events keep their numbers and times.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Generic, Protocol, TypeVar

from msgspec import structs

from labwatch import journal as j
from labwatch.findings.finding import Finding


class GroupView:
    """Selects and renumbers the events of the group with these servers. It needs the events in their order."""

    def __init__(self, servers: range) -> None:
        self.servers = servers
        self._foreign_calls: set[int] = set()  # between one of its servers and a client or another group

    def of(self, events: Iterable[j.Event]) -> list[j.Event]:
        """Return the next events as the group sees them."""
        return [seen for event in events if (seen := self._seen(event))]

    def _seen(self, e: j.Event) -> j.Event | None:
        first = self.servers.start
        match e:
            case j.Begin():
                return e if first == 0 else None
            case j.Group():
                return j.Begin(e.number, e.time, e.servers) if e.first == first else None
            case j.Partition():
                one, other = ([i - first for i in side if i in self.servers] for side in (e.one, e.other))
                return j.Partition(e.number, e.time, one, other) if one or other else None
            case j.Sent() if (e.server in self.servers) != (e.to in self.servers):
                self._foreign_calls.add(e.call)
                return None
            case j.OfCall() if e.call in self._foreign_calls:
                return None
            case j.OfServer() | j.Printed() | j.Died() if e.server is not None:
                return _renumbered(e, -first) if e.server in self.servers else None
        return e


def _renumbered(e: j.Event, by: int) -> j.Event:
    if type(e) is j.Sent:
        return structs.replace(e, server=e.server + by, to=e.to + by)
    if isinstance(e, (j.OfServer, j.Printed, j.Died)) and e.server is not None:
        return structs.replace(e, server=e.server + by)
    return e


class Rules(Protocol):
    """A lab's rules for one group of servers."""

    kinds: tuple[type[j.Event], ...]  # the events that `see` needs

    def see(self, events: Iterable[j.Event]) -> None: ...

    @property
    def findings(self) -> list[Finding]: ...

    @property
    def unchecked(self) -> list[str]: ...


RulesType = TypeVar("RulesType", bound=Rules)


class RulesOfGroups(Generic[RulesType]):
    """Checks each group of a journal's trial with rules of its own, which `make_rules` returns."""

    def __init__(self, journal: j.Journal, make_rules: Callable[[], RulesType]) -> None:
        self.rules = [make_rules()]  # by group
        self.kinds: tuple[type[j.Event], ...] = (*self.rules[0].kinds, j.Group)
        self._groups = journal.groups
        self._make_rules = make_rules
        self._views: list[GroupView] = []  # empty while the trial has one group, whose rules need no view

    def see(self, events: Sequence[j.Event]) -> None:
        if len(self._groups) <= 1:
            self.rules[0].see(events)
            return
        self._views += map(GroupView, self._groups[len(self._views) :])
        self.rules += [self._make_rules() for _ in self._views[len(self.rules) :]]
        for view, rules in zip(self._views, self.rules, strict=True):
            rules.see(view.of(events))

    @property
    def findings(self) -> list[Finding]:
        """The findings of all groups. Their events have the servers' numbers in the trial."""
        if not self._views:
            return self.rules[0].findings
        return [
            replace(
                finding,
                observation=finding.observation and f"{name}: {finding.observation}",
                events=[_renumbered(event, first) for event in finding.events],
            )
            for name, first, rules in self._named()
            for finding in rules.findings
        ]

    @property
    def unchecked(self) -> list[str]:
        """Which rules were not checked in some group, and why."""
        return list(dict.fromkeys(line for rules in self.rules for line in rules.unchecked))

    def _named(self) -> Iterator[tuple[str, int, RulesType]]:
        """Yield the name of each group for messages, the number of its first server, and its rules."""
        for number, (view, rules) in enumerate(zip(self._views, self.rules, strict=True)):
            first = view.servers.start
            offset = f", whose server 0 is server {first} of the trial" if first else ""
            yield f"in group {number}{offset}", first, rules
