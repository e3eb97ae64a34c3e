"""Copy what a solution prints into the journal, line by line, while its trial runs in this process.

    with OutputCapture(journal, threading.get_ident) as capture:
        ...                                       # each line also goes to journal.printed
        show = capture.reinstall_after(show)      # for functions that replace sys.stdout, as pytest does

A line belongs to the server in whose method it was printed (labrpc.harness.stacks.threads.server_at).
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, Self

from labrpc.harness.observer import Observer
from labrpc.harness.stacks.threads import server_at
from labrpc.harness.wording import MAX_TEXT, shown
from labrun.watchers.frame_copies import drop_copies


class OutputCapture:
    """Copies sys.stdout and sys.stderr to an observer. `get_ident` returns the current thread, simulated or real."""

    def __init__(self, observer: Observer, get_ident: Callable[[], int]) -> None:
        self._observer = observer
        self._get_ident = get_ident
        self._streams = {name: _Stream(self) for name in ("stdout", "stderr")}
        self._incomplete: dict[int, str] = {}  # the line that each thread has not ended yet

    def __enter__(self) -> Self:
        self._install()
        return self

    def __exit__(self, *error: object) -> None:
        for name, stream in self._streams.items():
            if getattr(sys, name) is stream:
                setattr(sys, name, stream.target)
        for line in self._incomplete.values():
            self._observer.printed(None, shown(line))
        self._incomplete.clear()

    def reinstall_after(self, function: Callable[[str], None]) -> Callable[[str], None]:
        """Wrap a function that may replace the streams."""

        def wrapper(text: str) -> None:
            function(text)
            self._install()

        return wrapper

    def _install(self) -> None:
        for name, stream in self._streams.items():
            if getattr(sys, name) is not stream:
                stream.target = getattr(sys, name)
                setattr(sys, name, stream)

    def write(self, text: str) -> None:
        """Copy the text that the current thread writes."""
        thread = self._get_ident()
        *lines, rest = (self._incomplete.pop(thread, "") + text).split("\n")
        if rest:
            self._incomplete[thread] = rest[: MAX_TEXT + 1]
        if lines:
            server = server_at(sys._getframe(2))
            drop_copies(sys._getframe(2))
            for line in lines:
                self._observer.printed(server, shown(line))


class _Stream:
    """Replaces sys.stdout or sys.stderr, and forwards everything to `target`."""

    def __init__(self, capture: OutputCapture) -> None:
        self.target: Any = None
        self._capture = capture

    def __getattr__(self, name: str) -> Any:
        return getattr(self.target, name)

    def write(self, text: str) -> int:
        if isinstance(text, str):
            self._capture.write(text)
        written: int = self.target.write(text)
        return written
