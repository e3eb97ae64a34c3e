"""The Raft as a key/value server gets it from `kvraft.api.Make`.

An observer learns what the server and its Raft tell each other, as in lab 2, where the harness is the service. A Raft
without Kill or CondInstallSnapshot gets these methods, so that a service may always call them.

Everything else that passes between the two is an *extra* (labrun.labs.service.harness.extras).
"""

import functools
import io
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from kvraft._harness.raft_maker import QueueChannel, RaftMaker
from labrpc import ClientEnd
from labrpc.harness.instance import has_kill
from labrun.harness.without_kill import Crasher
from labrun.labs.raft.harness.without_kill import RaftWithoutKill
from labrun.labs.service.harness.deliveries import Deliveries
from labrun.labs.service.harness.extras import API, Extras, KnownRaft, NoteExtra
from raft.api import ApplyCh, ApplyMsg, MakeRaft
from raft.persister import Persister

__tracebackhide__ = True

PROMISED = frozenset({*API, "killed", "me", "persister"})
"""The attributes of a Raft that are no extras: the API, and those of the skeleton that the stand-in has, too."""


class RaftObserver(Protocol):
    """The methods of labrpc.harness.observer.TrialObserver that a server's Raft calls."""

    def took(self, server: int, incarnation: int, command: Any, answer: Any) -> None: ...

    def applied(self, server: int, incarnation: int, message: ApplyMsg) -> None: ...

    def made_snapshot(self, server: int, incarnation: int, index: int, snapshot: bytes) -> None: ...


class RaftOfService:
    """Reports accepted commands and snapshots. All other attributes are read and set on the solution's Raft.

    Refusals and GetState are not reported: a clerk or a handler that polls would fill the journal with them.
    """

    _server_number: int | None = None  # see labwatch.stacks.threads.number_of

    def __init__(
        self,
        known: KnownRaft,
        instance: tuple[int, int],
        observer: RaftObserver,
        extras: Extras,
        deliveries: Deliveries,
    ) -> None:
        vars(self).update(_rf=known.rf, _known=known, _extras=extras, _deliveries=deliveries)
        vars(self).update(_instance=instance, _observer=observer, _server_number=instance[0])

    def __getattr__(self, name: str) -> Any:
        if name in PROMISED or name.startswith("__"):
            return getattr(self._rf, name)
        return self._extras.attribute(name, self._known, self)

    def __setattr__(self, name: str, value: Any) -> None:
        self._extras.note(f"the service sets `rf.{name}`")
        setattr(self._rf, name, value)

    def Start(self, command: Any) -> Any:
        self._extras.before_start(self._known)
        answer = self._rf.Start(command)
        is_triple = isinstance(answer, (tuple, list)) and len(answer) == 3
        if is_triple and answer[2]:
            self._extras.see_start(self._known, answer[0], answer[1])
        if not is_triple or answer[2]:
            self._observer.took(*self._instance, command, answer)
        return answer

    def Snapshot(self, index: int, snapshot: bytes | io.BytesIO) -> Any:
        if isinstance(snapshot, io.BytesIO):  # as Persister.Save accepts it
            snapshot = snapshot.getvalue()
        self._observer.made_snapshot(*self._instance, index, snapshot or b"")
        self._extras.see_snapshot(self._known, index, snapshot)
        self._deliveries.see_snapshot(index, snapshot)
        return self._rf.Snapshot(index, snapshot)

    def CondInstallSnapshot(self, lastIncludedTerm: int, lastIncludedIndex: int, snapshot: bytes) -> Any:
        may_install = getattr(self._rf, "CondInstallSnapshot", None)
        return may_install is None or may_install(lastIncludedTerm, lastIncludedIndex, snapshot)


class ObservedRaftMaker(RaftMaker):
    """Makes the Raft of one server, as a RaftOfService.

    `instance` is the server and its incarnation, and `group` the number of its group's first server. Without
    `extras`, it passes each extra to `note_extra`.
    """

    def __init__(
        self,
        make: MakeRaft,
        instance: tuple[int, int],
        observer: RaftObserver,
        note_extra: NoteExtra = lambda reason: None,
        *,
        extras: Extras | None = None,
        group: int = 0,
        deliveries: Deliveries | None = None,
    ) -> None:
        super().__init__(make)
        self._deliveries = deliveries or Deliveries()
        self._extras = extras or Extras(note_extra)
        self._group = group
        self._known: KnownRaft | None = None
        self._instance = instance
        self._observer = observer
        self._made: Any = None
        self._observed: RaftOfService | None = None
        self._observed_channel: _ObservedChannel | None = None
        self.without_kill: RaftWithoutKill | None = None  # the Raft, if it has no Kill
        self.crasher: Crasher | None = None  # of that Raft

    def _make_raft(self, peers: Sequence[ClientEnd], me: int, persister: Persister) -> Any:
        known = self._known = KnownRaft(None, me, persister, self._group)  # messages may precede the end of Make
        see_message = functools.partial(self._extras.see_message, known)
        channel = _ObservedChannel(self.channel, self._instance, self._observer, see_message, self._deliveries)
        self._observed_channel = channel
        rf = self._made = self._make(peers, me, persister, channel)
        if not has_kill(rf):
            self.crasher = Crasher(rf, peers, persister, channel)
            self.without_kill = RaftWithoutKill(rf, self.crasher, channel)
        known.rf = self.without_kill or rf
        self._observed = RaftOfService(known, self._instance, self._observer, self._extras, self._deliveries)
        return self._observed

    def unwrap(self, rf: Any) -> Any:
        return self._made if rf is self._observed else rf

    def has_made(self, rf: Any) -> bool:
        return rf is self._made

    def has_started_in(self, term: int) -> bool:
        """Whether the last command that the Raft has accepted is of a term."""
        return self._known is not None and self._known.term_of_last_start == term

    def delay_messages(self, seconds: float) -> None:
        """Let the server get no message from its applyCh for some time."""
        if self._observed_channel:
            self._observed_channel.resumes_at = time.monotonic() + seconds

    def close(self) -> None:
        """Close the server's applyCh, and crash a Raft without Kill, which its server cannot be expected to do."""
        super().close()
        if self.without_kill:
            self.without_kill.Kill()


class _ObservedChannel(ApplyCh):
    """Passes messages on to a server's applyCh, and reports them to the observer."""

    def __init__(
        self,
        channel: ApplyCh,
        instance: tuple[int, int],
        observer: RaftObserver,
        see_message: Callable[[Any], None],
        deliveries: Deliveries,
    ) -> None:
        super().__init__()
        self._deliveries = deliveries
        self.resumes_at = 0.0  # until this time, a `put` without a timeout waits as if the service were busy
        self._channel = channel
        self._see_message = see_message
        self.of_service = channel.queue if isinstance(channel, QueueChannel) else channel  # which the server reads
        self._instance = instance
        self._observer = observer
        self._reported = False  # whether the next message was reported, when the Raft put it here in vain

    def put(self, msg: ApplyMsg, block: bool = True, timeout: float | None = None) -> None:
        observed = _for_observer(msg)
        if not (self._reported or self._closed):
            self._observer.applied(*self._instance, observed)
        self._reported = True
        self._see_message(msg)
        if self.resumes_at and block and timeout is None:
            delay, self.resumes_at = self.resumes_at - time.monotonic(), 0.0
            time.sleep(max(delay, 0))
        self._channel.put(msg, block, timeout)  # may raise queue.Full
        self._reported = False
        self._deliveries.see_delivery(self._instance, observed)

    def close(self) -> None:
        super().close()
        self._channel.close()


def _for_observer(message: Any) -> ApplyMsg:
    """Copy a message of the solution's own class, whose properties an observer must not run.

    Unlike the applier of lab 2, this rejects no message, because the student's service decides what it accepts.
    """
    if type(message) is ApplyMsg:
        return message
    copy = ApplyMsg()
    vars(copy).update({name: getattr(message, name, default) for name, default in vars(copy).items()})
    return copy
