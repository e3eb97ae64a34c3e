"""The function behind `kvraft.api.Make`, which gives a key/value server its Raft."""

from collections.abc import Sequence
from typing import Any

from labrpc import ClientEnd
from raft.api import ApplyCh, ApplyMsg, MakeRaft
from raft.persister import Persister

__tracebackhide__ = True

QUEUE_WAIT = 0.05  # s after which a Raft that waits for room in a queue notices that its server was killed


class RaftMaker:
    """Makes the Raft of one server. Pass it to `kvraft.api.use_raft` while StartKVServer runs."""

    def __init__(self, make: MakeRaft) -> None:
        self._make = make
        self.channel = ApplyCh()  # closing it closes the server's applyCh

    def __call__(self, peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> Any:
        self.channel = applyCh if hasattr(applyCh, "close") else QueueChannel(applyCh)
        return self._make_raft(peers, me, persister)

    def _make_raft(self, peers: Sequence[ClientEnd], me: int, persister: Persister) -> Any:
        return self._make(peers, me, persister, self.channel)

    def unwrap(self, rf: Any) -> Any:
        """Return the object that has the RPC handlers of a server's `rf`."""
        return rf

    def close(self) -> None:
        """Close the server's applyCh."""
        self.channel.close()


class QueueChannel(ApplyCh):
    """A server's applyCh that is a queue, and so cannot be closed. The server's Kill must wake its own reader."""

    def __init__(self, queue: Any) -> None:
        super().__init__()
        self.queue = queue

    def put(self, msg: ApplyMsg, block: bool = True, timeout: float | None = None) -> None:
        import queue  # here, as in ApplyCh

        is_endless = block and timeout is None
        while not self._closed:
            try:
                self.queue.put(msg, block, QUEUE_WAIT if is_endless else timeout)
                return
            except queue.Full:
                if not is_endless:
                    raise
