"""The interface through which tools such as the journal follow a trial."""

from collections.abc import Sequence
from typing import Any, Literal, Protocol

import labrpc

__tracebackhide__ = True

CheckProgress = Literal["began", "retry", "passed", "failed", "ended"]
Detention = Literal["held", "dropped"]


class TrialObserver(labrpc.Observer, Protocol):
    """Methods that the harness calls at each event of a trial.

    As with labrpc.Observer, the thread in which the event happens calls the method. The method must return quickly and
    must not call the harness or the solution. `incarnation` counts the starts of a server, from 1. An instance that has
    crashed can still run for a while, and its events are reported, too.

    A server has one number in a trial: the first group counts from 0, and each further group continues. Clients have
    the numbers -1, -2 and so on.
    """

    def began_trial(self, servers: int) -> None:
        """The harness is about to start the first group, with this many servers."""

    def added_group(self, servers: range, name: str) -> None:
        """The harness is about to start a group whose servers have these numbers. The first follows `began_trial`."""

    def ended_trial(self) -> None:
        """Clean-up begins. All later events come from servers that are being killed."""

    def started(self, server: int, incarnation: int, endnames: list[str]) -> None:
        """The harness is about to call Make. `endnames[j]` is the name of the client end for server j of its group."""

    def made_end(self, endname: str, sender: int, incarnation: int, receiver: int) -> None:
        """The harness has made an end for a client, or for a server in addition to those of `started`."""

    def allowed(self, endname: str, yes: bool) -> None:
        """The test has forbidden a client to use one of its ends, or has allowed it again."""

    def crashed(self, server: int) -> None:
        """The harness is about to disconnect the server and to copy its saved state."""

    def connected(self, server: int, yes: bool) -> None:
        """The harness is about to connect the server, or to disconnect it."""

    def partitioned(self, one: list[int], other: list[int]) -> None:
        """The harness is about to connect the servers within each of two sides, but not across them."""

    def detained(self, request: labrpc.Request, is_reply: bool, how: Detention) -> None:
        """A scenario is about to hold or to drop a request, or its reply. A delayed message counts as held."""

    def saved(self, server: int, incarnation: int, state: bytes, snapshot: bytes) -> None:
        """The server saved its state, its snapshot or both. These are the current contents of its persister."""

    def logged(self, server: int, incarnation: int, base: int, entries: Sequence[tuple[int, Any]]) -> None:
        """A stand-in for Raft has started, or has changed its log. Only a test in virtual time can have stand-ins.

        Each entry begins with its term. The first one stands for the snapshot, whose last index is `base`.
        """

    def applied(self, server: int, incarnation: int, message: Any) -> None:
        """The service received a message from applyCh."""

    def made_snapshot(self, server: int, incarnation: int, index: int, snapshot: bytes) -> None:
        """The service is about to pass a snapshot to Raft.Snapshot."""

    def asked(self, server: int, incarnation: int) -> None:
        """A test is about to call GetState."""

    def said(self, server: int, incarnation: int, state: Any) -> None:
        """GetState returned `state`, which is (term, isLeader) if the solution is correct."""

    def took(self, server: int, incarnation: int, command: Any, answer: Any) -> None:
        """Start returned `answer`, which is (index, term, isLeader) if the solution is correct."""

    def noted(self, event: str) -> None:
        """The harness added a line to the trial's log: a method of Config that the test called, or a check's result."""

    def checked(self, check: int, step: CheckProgress, text: str) -> None:
        """A check of the test took a step (labrpc.harness.check_events). `check` counts the checks of a trial, from 1.

        `text` is the check's name at "began", the reason for another attempt at "retry", and otherwise its result.
        """

    def died(self, server: int | None, thread: str, what: str, where: str) -> None:
        """The exception `what` ended a thread or an RPC handler, at the line `where`. An unknown `server` is None."""

    def printed(self, server: int | None, line: str) -> None:
        """The solution printed a line. The code that runs the trial reports this, not the harness."""

    def failed(self, what: str, background: bool) -> None:
        """The trial failed. `background` means that the next method of Config will raise the failure."""


class NoObserver(TrialObserver):
    """Ignores all events."""
