"""Lend sys.stdout and sys.stderr to a solution for one trial in this process, and copy its lines into the journal.

    with OutputCapture(journal, threading.get_ident) as capture:
        ...                                       # each line also goes to journal.printed
        show = capture.reinstall_after(show)      # for functions that replace sys.stdout, as pytest does

A solution may replace the streams, as in `sys.stdout = io.TextIOWrapper(sys.stdout.buffer)`. Python closes the file
under a discarded wrapper, but pytest still needs that file. So the solution gets stand-ins that cannot be closed.

A line belongs to the server in whose method it was printed (labwatch.stacks.threads.server_at).
"""

import io
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Self

from labrpc.harness.observer import TrialObserver
from labrpc.harness.wording import MAX_TEXT
from labrun.guards.output_limit import MAX_KEPT, keep_end
from labrun.installation.pytest_internals import is_capture_file
from labwatch.stacks.threads import server_at
from labwatch.wording import shown

__tracebackhide__ = True


class OutputCapture:
    """Copies sys.stdout and sys.stderr to an observer. `get_ident` returns the current thread, simulated or real."""

    def __init__(self, observer: TrialObserver | None, get_ident: Callable[[], int]) -> None:
        self._observer = observer
        self._get_ident = get_ident
        self._streams = {name: _Stream(self, getattr(sys, name)) for name in ("stdout", "stderr")}
        self._incomplete: dict[int, str] = {}  # the line that each thread has not ended yet

    def __enter__(self) -> Self:
        vars(sys).update(self._streams)
        return self

    def __exit__(self, *error: object) -> None:
        for name, stream in self._streams.items():
            current = getattr(sys, name)
            setattr(sys, name, stream.target)
            _release(current, stream.target)
        if self._observer is not None:
            for line in self._incomplete.values():
                self._observer.printed(None, shown(line))
        self._incomplete.clear()

    def reinstall_after(self, function: Callable[[str], None]) -> Callable[[str], None]:
        """Wrap a function that may replace the streams."""

        def wrapper(text: str) -> None:
            before = {name: getattr(sys, name) for name in self._streams}
            function(text)
            for name, stream in self._streams.items():
                current = before[name]
                setattr(sys, name, stream if current is stream.target else current)
                if isinstance(current, io.TextIOWrapper) and isinstance(current.buffer, _Stream):
                    current.reconfigure(write_through=True)  # a buffered line would get a wrong time and server

        return wrapper

    def write(self, data: str | bytes) -> None:
        """Copy the text that the current thread writes."""
        if self._observer is None:
            return
        text = data if isinstance(data, str) else str(data, "utf-8", "replace").replace("\r\n", "\n")
        thread = self._get_ident()
        *lines, rest = (self._incomplete.pop(thread, "") + text).split("\n")
        if rest:
            self._incomplete[thread] = rest[: MAX_TEXT + 1]
        if lines:
            server = server_at(sys._getframe(2))
            for line in lines:
                self._observer.printed(server, shown(line))


class _Stream:
    """Stands in for sys.stdout, sys.stderr or their buffers. It forwards everything to `target`, but leaves it open."""

    def __init__(self, capture: OutputCapture, target: Any) -> None:
        self.target = target
        self._capture = capture
        self._uncut = 0  # characters since the last cut

    def __getattr__(self, name: str) -> Any:
        return getattr(self.target, name)

    def write(self, data: str | bytes) -> int:
        if isinstance(data, (str, bytes)):
            self._capture.write(data)
        written: int = self.target.write(data)
        self._uncut += len(data)
        if self._uncut > MAX_KEPT:
            self._uncut = 0
            if is_capture_file(self.target):
                keep_end(self.target)
        return written

    @property
    def buffer(self) -> _Stream:
        return _Stream(self._capture, self.target.buffer)

    def detach(self) -> _Stream:
        return self.buffer

    def close(self) -> None:
        self.target.flush()


def _release(replacement: object, original: Any) -> None:
    """Flush a file that the solution has put in place of `original`, and keep it from closing their descriptor."""
    while isinstance(original, _Stream):  # a test has made several clusters
        original = original.target
    if not isinstance(replacement, io.TextIOWrapper) or replacement in (original, sys.__stdout__, sys.__stderr__):
        return
    with suppress(OSError, ValueError):  # it is closed, or has no descriptor
        replacement.flush()
        descriptor = replacement.fileno()
        if descriptor == original.fileno() and not isinstance(replacement.buffer, _Stream):  # as from os.fdopen
            spare = os.dup(descriptor)
            replacement.close()
            os.dup2(spare, descriptor)
            os.close(spare)
