"""The ends of clients, and the ends between groups."""

from collections.abc import Collection, Hashable
from dataclasses import dataclass

import labrpc
from labrpc.harness.instance import Instance
from labrpc.harness.observer import TrialObserver

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

Routes = dict[Hashable, tuple[int, int]]
"""By the name of an end: the numbers in the trial of its owner, and of the server to which it leads."""


@dataclass
class _Link:
    """An end that does not lie within a group."""

    endname: str
    sender: Instance
    receiver: int
    is_allowed: bool = True


class Links:
    """The ends that do not lie within a group. Servers and clients appear with their numbers in the trial.

    An end works while both sides are connected, its sender has not crashed, and the test has not forbidden it.
    """

    def __init__(self, net: labrpc.Network, observer: TrialObserver, routes: Routes) -> None:
        self._net = net
        self._routes = routes
        self._observer = observer
        self._links: list[_Link] = []
        self._connected: set[int] = set()

    def add(self, endname: str, sender: Instance, receiver: int) -> labrpc.ClientEnd:
        """Return a new end, of which the observer has learned."""
        end = self._net.MakeEnd(endname)
        self._net.Connect(endname, receiver)
        self._routes[endname] = sender.number, receiver
        self._observer.made_end(endname, sender.number, sender.incarnation, receiver)
        self._links.append(link := _Link(endname, sender, receiver))
        self._update(link)
        return end

    def set_connected(self, number: int, yes: bool) -> None:
        if yes:
            self._connected.add(number)
        else:
            self._connected.discard(number)
        for link in self._links:
            if number in (link.sender.number, link.receiver):
                self._update(link)
        if yes:  # the ends of a crashed instance are disabled for good
            self._links = [link for link in self._links if link.sender.number != number or not link.sender.is_killed]

    def allow(self, sender: Instance, receivers: Collection[int], allowed: Collection[int]) -> None:
        """Of the sender's ends to the receivers, allow those to the `allowed` ones, and forbid the others."""
        for link in self._links:
            if link.sender is sender and link.receiver in receivers:
                link.is_allowed = link.receiver in allowed
                self._observer.allowed(link.endname, link.is_allowed)
                self._update(link)

    def _update(self, link: _Link) -> None:
        are_connected = {link.sender.number, link.receiver} <= self._connected
        self._net.Enable(link.endname, link.is_allowed and are_connected and not link.sender.is_killed)
