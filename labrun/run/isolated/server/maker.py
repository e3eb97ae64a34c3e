"""The part of a server process that a lab may replace: how it calls the solution's function for a role."""

import threading
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Protocol

from labrun.run.isolated.protocol import frames as wire

__tracebackhide__ = True


class LabChannel(Protocol):
    """Carries a lab's own messages to its subclass of the judge's `ServerProxy`."""

    number: int  # of the server in the trial; negative for a client

    def tell(self, message: wire.LabMessage) -> None:
        """Send a message that gets no answer."""

    def request(self, message: wire.LabMessage) -> bytes | None:
        """Send a message, and wait for the value of its answer. After Kill, the value may be b"" without an answer."""


class Maker:
    """Makes the objects of one process. The judge names the class (`Judge.maker`).

    `import_module` returns a module as the solution sees it. The process creates its Maker before it loads the
    solution, whose own files may hide modules of the lab afterwards.
    """

    modules: ClassVar[tuple[str, ...]] = ()  # that the fork server imports, so that not each process does

    def __init__(self, import_module: Callable[[str], Any], channel: LabChannel) -> None:
        self._import = import_module
        self._channel = channel

    def make(self, functions: Mapping[str, Callable[..., Any]], role: str, *args: Any) -> list[Any]:
        """Call the solution's function for a role. Return its result, and then any other objects with RPC handlers."""
        return [functions[role](*args)]

    def before_kill(self) -> None:
        """Prepare for a call of Kill."""

    def threads_without_kill(self) -> list[threading.Thread]:
        """Return the threads that Kill need not end."""
        return []
