"""The judge of a trial of lab 2. It adds applyCh to the shared judge, and checks elections.

- GetState, Start, Snapshot and CondInstallSnapshot must return within 10 s, in any thread.
- After a crash, these calls get the answers of a server that does not lead.
- A new leader must have been in contact with a majority (labrun.labs.raft.isolated.election_check).
- A command on applyCh may have 64 KB, and a snapshot 1 MB.
"""

import functools
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from labrun.labs.raft.isolated.election_check import ElectionCheck
from labrun.labs.raft.isolated.maker import PutMessage
from labrun.run.isolated.judge.judge import Judge
from labrun.run.isolated.judge.server_proxy import RemoteObject, ServerProxy, Shared
from labrun.run.isolated.protocol import frames as wire
from labwatch.wording import shown

__tracebackhide__ = True

MAX_APPLIED = 256 << 20  # bytes of memory for all messages of a trial on applyCh, as RaftJudge.apply_message estimates

ANSWERS_OF_CRASHED: dict[str, Any] = {"GetState": (0, False), "Start": (-1, 0, False), "CondInstallSnapshot": False}


class RaftJudge(Judge):
    """Runs the harness of lab 2."""

    maker = "labrun.labs.raft.isolated.maker:IsolatedRaftMaker"
    methods: ClassVar[tuple[str, ...]] = ("GetState", "Start", "Snapshot", "CondInstallSnapshot", "Kill")

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.election = ElectionCheck(self.world.now)
        self._api = self.world.import_module("raft.api")
        # The service's snapshots contain all commands, also a no-op of the solution's own class.
        self.world.import_module("labgob").RegisterName(wire.FOREIGN_NAME, wire.Foreign)
        self._applied = 0  # bytes

    def check_passed_trial(self) -> None:
        if self.election.failure is not None:
            raise self.election.failure

    def apply_message(self, put: PutMessage) -> Any:
        """Return the object that a Raft has put on applyCh. Raises FrameError.

        The harness keeps a message until the trial ends. Decoded, it may take 80 times its size.
        """
        self._applied += 500 + 80 * len(put.command if put.odd is None else put.odd)
        if self._applied > MAX_APPLIED:
            raise wire.FrameError("more messages for applyCh than any test has commands")
        if put.odd == repr(None):  # the service allows it after Kill
            return None
        if put.odd is not None:
            return wire.Foreign(shown(put.odd))
        snapshot = put.snapshot_valid, put.snapshot, put.snapshot_term, put.snapshot_index
        return self._api.ApplyMsg(put.command_valid, wire.unbox_command(put.command), put.command_index, *snapshot)

    def _new_server(self, load: wire.Load) -> ServerProxy:
        return RaftProxy(self._shared, load, self)


class ElectedServer(ServerProxy):
    """A process with a Raft, whose claims to lead the judge checks."""

    def __init__(self, shared: Shared, load: wire.Load, election: ElectionCheck) -> None:
        self._election = election
        election.started(load.me)
        super().__init__(shared, load)

    def call(self, method: str, args: Sequence[Any], keywords: Mapping[str, Any], part: int = 0) -> Any:
        asked = self._election.now()
        value = super().call(method, args, keywords, part)
        if method == "GetState":
            self._election.said(self.me, value, self.group_size, asked)
        return value

    def _may_block(self, method: str) -> bool:
        return False

    def _answer_of_crashed(self, method: str) -> Any:
        return ANSWERS_OF_CRASHED.get(method)

    def _heard_from(self, other: int) -> None:
        self._election.reached(self.me, other)


class RaftProxy(ElectedServer):
    """A process with a Raft whose service runs in the judge."""

    def __init__(self, shared: Shared, load: wire.Load, judge: RaftJudge) -> None:
        self._judge = judge
        self._apply_channel: Any = None
        super().__init__(shared, load, judge.election)

    def make(self, role: str, peers: Sequence[Any], me: int | None, persister: Any, *args: Any) -> list[RemoteObject]:
        (self._apply_channel,) = args
        return super().make(role, peers, me, persister)

    def _save(self, frame: wire.Save) -> None:
        wire.check_size("a snapshot that", frame.snapshot, limit=wire.MAX_SNAPSHOT)
        super()._save(frame)

    def _take_lab_request(self, request: wire.LabRequest) -> None:
        put = wire.decode(wire.decoder(PutMessage), request.message)
        if self._apply_channel is None:
            raise wire.FrameError("a message for applyCh before Make was called")
        self._shared.quota.enter(0)
        self._shared.workers.run(functools.partial(self._deliver, request.id, put, self._judge.apply_message(put)))

    def _deliver(self, request: int, put: PutMessage, message: Any) -> None:
        """Put a message on applyCh, and tell the process when the service has taken it."""
        if self._shared.closed:
            return
        taken: bytes | None = b""
        try:
            self._apply_channel.put(message, timeout=put.timeout)
        except Exception as e:  # the world's own queue.Full
            if type(e).__name__ != "Full":
                raise
            taken = None
        self._shared.quota.leave(0)
        self._connection.send(wire.Done(request, taken))
