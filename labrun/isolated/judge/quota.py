"""Limits on the data that the judge keeps for the server processes of a trial."""

from __future__ import annotations

from labrun.isolated.protocol.frames import FrameError

MAX_CALLS = 10_000  # Calls and messages of all servers that are under way at once,
MAX_BYTES = 256 << 20  # and the size of their requests and replies


class Quota:
    """Counts the data of one trial. The methods that add data raise FrameError if there is too much."""

    def __init__(self) -> None:
        self._calls = 0
        self._bytes = 0

    def enter(self, size: int) -> None:
        """A Call or a request of the lab begins."""
        self._calls += 1
        self.grow(size)
        if self._calls > MAX_CALLS:
            raise FrameError(f"too much at once: {MAX_CALLS} Calls and messages are under way")

    def grow(self, size: int) -> None:
        """A Call has got its reply, which the network may hold back."""
        self._bytes += size
        if self._bytes > MAX_BYTES:
            raise FrameError(f"too much at once: {self._bytes} bytes are under way")

    def leave(self, size: int) -> None:
        """A Call or a request of the lab has ended."""
        self._calls -= 1
        self._bytes -= size
