"""The view that one group of servers has of a trial, and rules that check each group by itself.

In a group's view, the trial has no other groups and no clients. So code that knows one cluster can read the view. The
events are those of the journal, so a server has the same number as in the log and the picture. A solution's `me` and
its indices into `peers` count from the group's first server.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Protocol

from labwatch import journal as j
from labwatch.findings.finding import Finding


class GroupView:
    """Selects the events of the group with these servers. It needs the events in their order."""

    def __init__(self, servers: range) -> None:
        self.servers = servers
        self._foreign_calls: set[int] = set()  # between one of its servers and a client or another group

    def of(self, events: Iterable[j.Event]) -> list[j.Event]:
        """Return those of the next events that the group sees."""
        return [event for event in events if self._sees(event)]

    def _sees(self, e: j.Event) -> bool:
        servers = self.servers
        if isinstance(e, j.OfCall):
            if type(e) is j.Sent and (e.server in servers) != (e.to in servers):
                self._foreign_calls.add(e.call)
            return e.server in servers and e.call not in self._foreign_calls
        match e:
            case j.OfServer() | j.Printed() | j.Stalled() | j.Died():
                return e.server is None or e.server in servers
            case j.Begin():
                return servers.start == 0
            case j.Group():
                return e.first == servers.start
            case j.Partition():
                return any(server in servers for server in (*e.one, *e.other))
        return True


def in_group(finding: Finding, servers: range, name: str) -> Finding:
    """Return a finding from a group's view, with the group in its text."""
    if not finding.observation or finding.group is not None:
        return finding
    where = f"in {name} (servers {servers[0]} to {servers[-1]})" if len(servers) > 1 else f"in {name}"
    if finding.preamble:
        return replace(finding.after(where), group=servers)
    return replace(finding, observation=f"{where}: {finding.observation}", group=servers)  # as a rule's message has it


class Rules(Protocol):
    """A lab's rules for one group of servers."""

    kinds: tuple[type[j.Event], ...]  # the events that `see` needs

    def see(self, events: Iterable[j.Event]) -> None: ...

    @property
    def findings(self) -> list[Finding]: ...

    @property
    def unchecked(self) -> list[str]: ...


class RulesOfGroups[RulesType: Rules]:
    """Checks each group of a journal's trial with rules of its own, which `make_rules` returns."""

    def __init__(self, journal: j.Journal, make_rules: Callable[[], RulesType]) -> None:
        self.rules = [make_rules()]  # by group
        self.kinds: tuple[type[j.Event], ...] = (*self.rules[0].kinds, j.Group)
        self._journal = journal
        self._make_rules = make_rules
        self._views: list[GroupView] = []  # empty while the trial has one group, whose rules need no view

    def see(self, events: Sequence[j.Event]) -> None:
        if len(self._journal.groups) <= 1:
            self.rules[0].see(events)
            return
        self._views += map(GroupView, list(self._journal.groups)[len(self._views) :])
        self.rules += [self._make_rules() for _ in self._views[len(self.rules) :]]
        for view, rules in zip(self._views, self.rules, strict=True):
            rules.see(view.of(events))

    @property
    def findings(self) -> list[Finding]:
        """The findings of all groups."""
        if not self._views:
            return self.rules[0].findings
        return [
            in_group(finding, view.servers, self._journal.groups[view.servers])
            for view, rules in zip(self._views, self.rules, strict=True)
            for finding in rules.findings
        ]

    @property
    def unchecked(self) -> list[str]:
        """Which rules were not checked in some group, and why."""
        return list(dict.fromkeys(line for rules in self.rules for line in rules.unchecked))
