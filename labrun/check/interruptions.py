"""The events that end a check early: a signal, or a change of a file on which the results depend."""

import contextlib
import signal
import stat
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

SIGNALS = {"SIGINT": "Ctrl-C", "SIGBREAK": "Ctrl-Break", "SIGTERM": "SIGTERM", "SIGHUP": "SIGHUP"}

Stamp = tuple[int, int, int] | None
"""Changes whenever a file is written or replaced. A missing file has None."""


class Interruptions:
    """Watches `files` from now on. The runner asks between its steps, so no event can separate it from a job."""

    def __init__(self, files: Iterable[Path] = ()) -> None:
        self.signal_name = ""  # the first one, as the screen names it
        self.changed_file: Path | None = None
        self._stamps = {file: stamp_of(file) for file in files}
        self._ignored: set[Path] = set()

    def watch(self, file: Path, stamp: Stamp) -> None:
        """Watch a further file, which had this stamp when it was read."""
        if file not in self._ignored:
            self._stamps.setdefault(file, stamp)

    def ignore(self, file: Path) -> None:
        """Watch a file no longer, because the trials themselves write it."""
        self._ignored.add(file)
        self._stamps.pop(file, None)

    def has_file_changed(self, catch_up: Callable[[], None] = lambda: None) -> bool:
        """Whether a file has been written, even if it has its old content again: a job may have read the other.

        `catch_up` may call `watch` and `ignore`.
        """
        if self.changed_file is None:
            catch_up()
            changed = [file for file, stamp in self._stamps.items() if stamp_of(file) != stamp]
            if changed:
                catch_up()  # a trial may have written the file since
            self.changed_file = next((file for file in changed if file not in self._ignored), None)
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


def stamp_of(file: Path) -> Stamp:
    try:
        status = file.stat()
    except OSError:
        return None
    if not stat.S_ISREG(status.st_mode):  # a folder or a pipe changes without an edit
        return None
    return status.st_mtime_ns, status.st_size, status.st_ino
