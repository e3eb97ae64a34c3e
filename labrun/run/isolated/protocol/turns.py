"""How the judge and the server processes of a trial take turns in virtual time.

Only one process of a trial runs at a time. The judge lets the process continue whose next event is the earliest (Go),
and the process hands back control when it has nothing to do before its next event (Idle). Each message in a turn
carries the time in ns at which it was sent, or at which it arrives.

    judge to server process        answered by
        Begin, once                    Idle, when the solution has been loaded
        Go                             Idle

The messages are those of labrun.run.isolated.protocol.frames, whose Connection also carries the turns.
"""

from typing import Annotated

import msgspec

from labrun.run.isolated.protocol import frames as wire
from labsim.scheduler.core import Schedule

NEVER = 1 << 62  # ns; later than any event, and small enough for a 64-bit integer in a message
LATENCY = 20_000  # ns that a message takes at least from one process to another; a guess

# ns that the clock of one process may be ahead of the others. This saves a fifth of the turns. A message may therefore
# arrive at a time that the clock of its receiver has passed. The receiver then takes it at once, up to 0.5 ms late.
MAX_AHEAD = 500_000

Time = Annotated[int, msgspec.Meta(ge=0, le=NEVER)]  # ns since the trial began


class LoadSolution(msgspec.Struct, frozen=True, array_like=True, tag=0):
    """Load the solution. A fork server gets this message, too, to prepare for the server processes."""

    folder: bytes  # in which the server processes start. Paths are bytes, because they may not be UTF-8
    load: wire.Load
    now: Time
    schedule: Schedule
    race_share: float | None  # None: without race detection
    test: bytes  # the file of the lab test
    evidence: bool  # whether to look for calls that are made with locks held
    pinned: dict[
        bytes, bytes
    ] = {}  # see labrun.solution.pinned_files; only a fork server gets them, and its processes inherit


class Go(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Continue until `until`, and take these messages when they arrive."""

    until: Time
    messages: list[tuple[Time, wire.ToServer]]


class Idle(msgspec.Struct, frozen=True, array_like=True):
    """The clock stands at `clock`, and nothing happens here before `next` unless a message arrives."""

    clock: Time
    next: Time
    messages: list[tuple[Time, wire.ToJudge]]
