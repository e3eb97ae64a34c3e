"""Find a call that does not return, by looking at a thread's stack now and then.

    patience = Patience(10.0, is_call)     # `is_call` says whether a frame belongs to a call that must return
    patience.look(frame, now)              # about once a second: the frame of a call that has taken 10 s, or None

Nothing is recorded when a call begins or ends, so calls cost nothing. A Patience keeps the frame from one look to the
next. A later call therefore has another frame, and cannot be mistaken for the same one.
"""

from collections.abc import Callable
from types import FrameType


class Patience:
    """Watches one thread. `seconds` is the longest time that a call may take, on the clock that provides `now`.

    A world watches its main thread. With `all_threads`, it also watches others while they wait without a timeout.
    """

    def __init__(self, seconds: float, is_call: Callable[[FrameType], bool], *, all_threads: bool = False) -> None:
        self.seconds = seconds
        self.all_threads = all_threads
        self._is_call = is_call
        self.call: FrameType | None = None  # the call that the thread was in at the last look
        self._since = 0.0

    def for_another_thread(self) -> Patience:
        return Patience(self.seconds, self._is_call)

    def look(self, frame: FrameType | None, now: float, until: float | None = None) -> FrameType | None:
        """Return the frame of a call that has not returned for `seconds`, or None, given a thread's innermost frame.

        If the thread cannot run before `until`, the time up to then counts, too.
        """
        call = None
        while frame is not None:
            if self._is_call(frame):
                call = frame  # the outermost call counts
            frame = frame.f_back
        if call is None or call is not self.call:
            self.call, self._since = call, now
        return call if (until or now) - self._since >= self.seconds else None
