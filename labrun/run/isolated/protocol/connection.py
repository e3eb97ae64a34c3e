"""A connection that carries the messages of labrun.run.isolated.protocol.frames over a socket."""

import socket
from typing import Any

import msgspec

from labrun.run.isolated.protocol.frames import MAX_MESSAGE, FrameError, decode, decoder

__tracebackhide__ = True

_ENCODER = msgspec.msgpack.Encoder()


class Connection:
    """Messages over a socket. Each travels as msgpack behind its length in four bytes.

    receives  the type of the messages that are expected, or a union of types
    sends     bytes of a message that can be sent, at most
    takes     bytes of a message that is accepted, at most
    """

    def __init__(
        self, connection: socket.socket, receives: Any, *, sends: int = MAX_MESSAGE, takes: int = MAX_MESSAGE
    ) -> None:
        self.socket = connection
        self.arrived = bytearray()  # and not taken yet
        self._decoder = decoder(receives)
        self._sends = sends
        self._takes = takes

    def encode(self, message: msgspec.Struct) -> bytes:
        """The bytes that carry a message. Raises FrameError if it is too long."""
        data = _ENCODER.encode(message)
        if len(data) > self._sends:
            raise FrameError(f"a {type(message).__name__} of {len(data)} bytes; the maximum is {self._sends}")
        return len(data).to_bytes(4, "big") + data

    def send(self, message: msgspec.Struct) -> None:
        """Raises FrameError if the message is too long, and OSError."""
        self.socket.sendall(self.encode(message))

    def receive(self) -> Any:
        """Wait for the next message; None when the other end is closed. Raises FrameError.

        Raises BlockingIOError when the socket's time-out has passed, and can then be called again.
        """
        while (message := self.take()) is None and self.hear():
            pass
        return message

    def hear(self) -> bool:
        """Read once. Return False when the other end is closed. Raises BlockingIOError."""
        try:
            more = self.socket.recv(1 << 16)
        except ConnectionError:
            return False
        self.arrived += more
        return bool(more)

    def take(self) -> Any:
        """The next message of what has been read; None if none is complete. Raises FrameError."""
        if len(self.arrived) < 4:
            return None
        end = 4 + int.from_bytes(self.arrived[:4], "big")
        if end - 4 > self._takes:
            raise FrameError(f"a message of {end - 4} bytes; the maximum is {self._takes}")
        if len(self.arrived) < end:
            return None
        message = decode(self._decoder, memoryview(self.arrived)[4:end])
        del self.arrived[:end]
        return message
