"""Stable storage: the state and the snapshot that a server has saved, which survive a crash.

All methods are atomic. The bytes are copied, so later changes of a buffer do not affect the storage. Before the first
save, the state and the snapshot are b"". Sizes are in bytes.

Use Save. SaveRaftState and SaveStateAndSnapshot are the methods of the lab until 2022, and work as well.
"""

import io
import threading
from collections.abc import Callable

__tracebackhide__ = True

Buffer = bytes | bytearray | memoryview | io.BytesIO

Observer = Callable[[bytes, bytes], None]
"""Called after each save, in the same thread, with the current state and snapshot."""


def contents_of(buffer: Buffer) -> bytes:
    """Return a copy of a buffer's bytes. `bytes` alone would read a BytesIO from its end, and give nothing."""
    return buffer.getvalue() if isinstance(buffer, io.BytesIO) else bytes(buffer)


class Persister:
    """The storage of one server."""

    _server_number: int | None = None  # see labwatch.stacks.threads.number_of

    def __init__(self, observer: Observer | None = None) -> None:
        self._observer = observer
        self._mu = threading.Lock()
        self._raftstate = b""
        self._snapshot = b""

    def __repr__(self) -> str:
        return f"<Persister: {self.RaftStateSize()} bytes of state, {self.SnapshotSize()} bytes of snapshot>"

    def Copy(self, observer: Observer | None = None) -> Persister:
        """Return a new persister with the same contents and another observer, or none."""
        other = Persister(observer)
        with self._mu:
            other._raftstate, other._snapshot = self._raftstate, self._snapshot
        return other

    def Save(self, raftstate: Buffer, snapshot: Buffer | None) -> None:
        """Save the state and the snapshot in one step, so that no crash can separate them.

        None means an empty snapshot. Once there is a snapshot, pass it to every save, or the save removes it.
        """
        self.SaveStateAndSnapshot(raftstate, snapshot)

    def SaveRaftState(self, state: Buffer) -> None:
        """Save the state. The snapshot does not change."""
        with self._mu:
            self._raftstate = contents_of(state)
            saved = self._raftstate, self._snapshot
        if self._observer is not None:
            self._observer(*saved)

    def SaveStateAndSnapshot(self, state: Buffer, snapshot: Buffer | None) -> None:
        """Do the same as Save."""
        with self._mu:
            saved = self._raftstate, self._snapshot = contents_of(state), contents_of(snapshot or b"")
        if self._observer is not None:
            self._observer(*saved)

    def ReadRaftState(self) -> bytes:
        with self._mu:
            return self._raftstate

    def ReadState(self) -> bytes:
        """Do the same as ReadRaftState, for servers of other protocols."""
        return self.ReadRaftState()

    def ReadSnapshot(self) -> bytes:
        with self._mu:
            return self._snapshot

    def RaftStateSize(self) -> int:
        with self._mu:
            return len(self._raftstate)

    def SnapshotSize(self) -> int:
        with self._mu:
            return len(self._snapshot)
