"""Show in one line of the terminal that a long step, such as a trial, a hunt or an explanation, is still at work.

    with progress_line(config).showing(lambda: f"{hunt.scenarios} scenarios"):
        hunt.run()

A thread draws the line, because a single hidden run can take many seconds. The thread writes to its own copy of the
terminal's descriptor: meanwhile, pytest captures the original, and a hidden run replaces `sys.stdout`.

Without a terminal, and in the workers of xdist, --check and the grader, nothing is drawn.
"""

import contextlib
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator

import pytest

DELAY = 2.0  # s; a shorter step shows nothing
DELAY_AMONG_DOTS = 10.0  # s; pytest's dots show progress, too, and this line ends their row
INTERVAL = 0.25  # s between two drawings


class ProgressLine:
    """The line of one run. It stays silent until `open` has found a terminal."""

    def __init__(self) -> None:
        self._reporter: pytest.TerminalReporter | None = None
        self._descriptor = -1
        self._steps: list[Callable[[], str]] = []  # each describes a running step; the innermost one is the last
        self._lock = threading.RLock()  # held while anything is written to the terminal
        self._has_ended = threading.Event()  # ends the thread that draws
        self._drawn = 0  # characters of the line that are on the screen
        self._left_column = 0  # the length of pytest's unfinished line, below which this line stands

    def open(self, config: pytest.Config) -> None:
        """Begin to use the terminal, if there is one. Call this while pytest captures no output."""
        reporter = config.pluginmanager.getplugin("terminalreporter")
        if reporter is None or not reporter.isatty:
            return
        with contextlib.suppress(OSError, ValueError):  # an editor's console may have no descriptor
            self._descriptor = os.dup(sys.stdout.fileno())
            config.add_cleanup(lambda: os.close(self._descriptor))
            self._reporter = reporter

    @contextlib.contextmanager
    def showing(self, describe: Callable[[], str], *, among_dots: bool = False) -> Iterator[None]:
        """Show a step while it runs. Another thread calls `describe`, which returns the step's present state."""
        if self._reporter is None:
            yield
            return
        with contextlib.ExitStack() as at_end:
            if not self._steps:
                at_end.enter_context(self._drawing(DELAY_AMONG_DOTS if among_dots else DELAY))
            self._steps.append(describe)
            at_end.callback(self._steps.pop)
            yield

    def showing_time(self, step: str) -> contextlib.AbstractContextManager[None]:
        """Show a step whose progress is unknown, with the time that it has taken."""
        began = time.monotonic()
        return self.showing(lambda: f"{step}, {time.monotonic() - began:.0f} s so far")

    def hide(self) -> None:
        """Draw nothing more for the running steps, because a debugger needs the terminal."""
        with self.erased():
            self._has_ended.set()

    @contextlib.contextmanager
    def erased(self) -> Iterator[None]:
        """A context for other output, which must be flushed before the context ends."""
        with self._lock:
            if self._drawn:
                self._write(f"\r{' ' * self._drawn}\r")  # old consoles of Windows know no escape codes
                self._drawn = 0
            yield

    @contextlib.contextmanager
    def _drawing(self, delay: float) -> Iterator[None]:
        self._has_ended = has_ended = threading.Event()

        def draw_until_the_end() -> None:
            pause = delay
            while not has_ended.wait(pause):
                self._draw()
                pause = INTERVAL

        thread = threading.Thread(target=draw_until_the_end, name="lab progress", daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()
            with self.erased():
                self._left_column = 0

    def _draw(self) -> None:
        assert self._reporter is not None
        writer = self._reporter.config.get_terminal_writer()
        with self._lock:
            steps = self._steps[:]
            if not steps or self._has_ended.is_set():
                return
            column = writer.width_of_current_line
            if column not in (0, self._left_column):  # keep pytest's dots
                self._write("\n")
            self._left_column = column
            line = f"  {steps[-1]()}"[: writer.fullwidth - 1].ljust(self._drawn)
            self._write(f"\r{line}")
            self._drawn = len(line)

    def _write(self, text: str) -> None:
        with contextlib.suppress(OSError):  # the terminal has been closed
            os.write(self._descriptor, text.encode("ascii", "replace"))


_LINE = pytest.StashKey[ProgressLine]()


def progress_line(config: pytest.Config) -> ProgressLine:
    return config.stash.setdefault(_LINE, ProgressLine())
