"""The events that end a check early: a signal, or a change of a file on which the results depend."""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path

SIGNALS = {"SIGINT": "Ctrl-C", "SIGBREAK": "Ctrl-Break", "SIGTERM": "SIGTERM", "SIGHUP": "SIGHUP"}


class Interruptions:
    """Watches `files` from now on. The runner asks between its steps, so no event can separate it from a job."""

    def __init__(self, files: Iterable[Path] = ()) -> None:
        self.signal_name = ""  # the first one, as the screen names it
        self.changed_file: Path | None = None
        self._stamps = {file: _stamp(file) for file in files}

    def has_file_changed(self) -> bool:
        """Whether a file has been written, even if it has its old content again: a job may have read the other."""
        if self.changed_file is None:
            self.changed_file = next((file for file, stamp in self._stamps.items() if _stamp(file) != stamp), None)
        return self.changed_file is not None

    @property
    def has_happened(self) -> bool:
        """Whether the check has noticed an event."""
        return bool(self.signal_name or self.changed_file)

    @contextlib.contextmanager
    def catching_signals(self) -> Iterator[None]:
        """Note the signals that would end this process. One that it ignores, as under nohup, stays ignored."""
        with contextlib.ExitStack() as handlers:
            is_main = threading.current_thread() is threading.main_thread()  # only this thread can set handlers
            for number in signal.Signals:
                if is_main and number.name in SIGNALS and signal.getsignal(number) not in (signal.SIG_IGN, None):
                    handlers.callback(signal.signal, number, signal.signal(number, self._note))
            yield

    def _note(self, number: int, frame: object) -> None:
        self.signal_name = self.signal_name or SIGNALS[signal.Signals(number).name]


def _stamp(file: Path) -> tuple[int, int, int] | None:
    try:
        status = file.stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size, status.st_ino
