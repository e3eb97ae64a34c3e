"""Vector clocks: which steps of a program happen before which others.

A step happens before another one

- if one thread takes both, in this order;
- if the first one releases a lock, and the second one is the next acquire of this lock;
- if the first one starts a thread, and the second one is taken by this thread;
- if the first one is taken by a thread, and the second one by a thread that has joined it;
- if a sequence of such pairs leads from the first step to the second one.

An epoch consists of the steps that a thread takes from one release to the next. A thread's vector clock says which
epochs happen before the thread's current step.

A textbook's vector clock has a number for each thread. A lab test starts thousands of threads, of which few run at the
same time, so this one has a number for each chain: a sequence of releases, each of which happens before the next.
"""

import sys

VectorClock = dict[int, int]
"""For each chain, how many of its releases happen before a step. It is never changed, as threads and locks share it."""


class Epoch:
    """The steps that a thread takes from one release to the next."""

    is_used = False  # whether the thread has accessed a variable
    chain = 0  # of the release that ends the epoch, like the following ones
    number = sys.maxsize  # in the chain; until the release, it is higher than all others
    clock: VectorClock


class ThreadClock:
    """What happens before the current step of a thread."""

    __slots__ = ("clock", "clock_of", "epoch", "last_release")

    def __init__(self, start: Epoch | None) -> None:
        """`start` is the epoch that ended when another thread started this one."""
        self.clock: VectorClock = start.clock if start else {}
        self.clock_of = start  # the ended epoch that has the same clock, if there is one
        self.epoch = Epoch()  # the current one
        self.last_release: Epoch | None = None  # the epoch that it ended

    def is_after(self, epoch: Epoch) -> bool:
        """Whether the epoch happens before the thread's current step, or is the thread's current one."""
        return self.clock.get(epoch.chain, 0) >= epoch.number or epoch is self.epoch

    def acquire(self, release: Epoch) -> None:
        """Let everything up to the release that ended an epoch happen before the thread's next step."""
        mine, known = self.clock, self.clock_of
        if mine.get(release.chain, 0) >= release.number:
            return
        if known is not None and release.clock.get(known.chain, 0) >= known.number:
            self.clock, self.clock_of = (
                release.clock,
                release,
            )  # as usual, the release follows all that the thread knows
        else:
            self.clock = mine | {chain: n for chain, n in release.clock.items() if n > mine.get(chain, 0)}
            self.clock_of = None


class VectorClocks:
    """The chains of one program's releases."""

    def __init__(self) -> None:
        self.lengths: list[int] = []  # of each chain

    def release(self, thread: ThreadClock, last: Epoch | None = None) -> Epoch:
        """End the thread's current epoch, and return it.

        `last` is the epoch that the last release of the same lock ended. If possible, the new release continues its
        chain, as this keeps the number of chains small.
        """
        clock, lengths, epoch = thread.clock, self.lengths, thread.epoch
        if not epoch.is_used and thread.last_release is not None and clock is thread.last_release.clock:
            return thread.last_release  # the thread has accessed and acquired nothing since
        chain = last.chain if last is not None else 0
        if last is None or clock.get(chain, 0) != lengths[chain]:
            chain = next((c for c, length in enumerate(lengths) if clock.get(c, 0) == length), len(lengths))
            if chain == len(lengths):
                lengths.append(0)
        lengths[chain] += 1
        epoch.chain = chain
        epoch.number = lengths[chain]
        epoch.clock = thread.clock = clock | {chain: epoch.number}
        thread.epoch = Epoch()
        thread.last_release = thread.clock_of = epoch
        return epoch
