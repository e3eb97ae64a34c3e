"""Put the facts about threads (labwatch.stacks.threads) into words, for all ways to run a trial."""

import collections
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from labrpc.harness.wording import counted
from labwatch.stacks.threads import AwaitedLock, ThreadFacts

MAX_LINES = 50  # in a list of threads
MAX_BLOCKED = 4  # lines in a list of only the threads that block each other
HOLDING, WAITING = "holding", "waiting for"


class ThreadSummary(NamedTuple):
    """A thread in a list of threads. Unlike its facts, it can also come from the process of an isolated server."""

    name: str
    server: int | None
    place: str  # see describe_place
    uses_lock: bool  # whether it holds a lock or waits for one

    @classmethod
    def of(cls, thread: ThreadFacts) -> ThreadSummary:
        return cls(thread.name, thread.server, describe_place(thread), bool(thread.holds or thread.awaits))

    @property
    def holds_lock(self) -> bool:
        return f", {HOLDING} " in self.place

    @property
    def awaits_lock(self) -> bool:
        return f", {WAITING} " in self.place

    def __str__(self) -> str:
        return f"{self.name}: {self.place}"


def describe_thread(thread: ThreadFacts) -> str:
    """Return one line, such as "server 2 ticker: in Raft.ticker, raft.py:90, waiting for Raft.mu of server 2"..."""
    return str(ThreadSummary.of(thread))


def describe_place(thread: ThreadFacts) -> str:
    """Say where a thread is, which locks it holds, and what it waits for."""
    parts = [str(thread.place or "at an unknown line")]
    awaits = thread.awaits
    holds = [name for name in thread.holds if awaits is None or name != awaits.name]
    if holds:
        parts.append(f"{HOLDING} {' and '.join(holds)}")
    if awaits is not None:
        parts.append(f"{WAITING} {awaits.name}, {_describe_holder(awaits, thread)}")
    elif thread.call:
        parts.append(f"inside {thread.call}")
    return ", ".join(parts)


def _describe_holder(lock: AwaitedLock, waiter: ThreadFacts) -> str:
    if lock.holder_place is not None:
        itself = lock.holder == waiter.ident
        return "which it holds itself" if itself else f"held by {lock.holder_name} ({lock.holder_place})"
    if lock.is_signal:
        return "which no thread has released"
    if lock.is_acquired_by_hand:  # real threads cannot tell the holder, and a report is the same in both kinds of time
        return "held by an unknown thread"
    return f"held by {lock.holder_name or 'an unknown thread'}"


def describe_hang(ident: int, threads: Iterable[ThreadFacts]) -> str:
    """Describe the thread with this ident, then the holder of the lock that it waits for, and so on."""
    unseen = {thread.ident: thread for thread in threads}
    chain = []
    thread = unseen.pop(ident, None)
    while thread is not None:
        chain.append(describe_thread(thread))
        lock = thread.awaits
        # In a snapshot, a lock may just be passing from one thread to the next. Only in a hang is it lost.
        may_lack_release = lock and lock.is_acquired_by_hand and not lock.is_signal
        if lock and may_lack_release and lock.holder_place is None:
            chain[-1] += ": is it released after each acquire()?"
        thread = unseen.pop(lock.holder or 0, None) if lock and lock.holder_place else None
    return "\n".join(chain)


def describe_deadlock(threads: Sequence[ThreadFacts]) -> str:
    """Describe threads that wait in a circle for each other's locks, or a thread that waits for its own; else ""."""
    holders = {thread.ident: thread.awaits.holder for thread in threads if thread.awaits and thread.awaits.holder_place}
    for first, holder in holders.items():
        for _ in holders:
            if holder == first:
                return f"a deadlock: {describe_hang(first, threads)}"
            holder = holders.get(holder or 0)
    return ""


def list_blocked(threads: Sequence[ThreadSummary]) -> list[str]:
    """List the holders of locks, and then the threads that wait for one. Count the others. [] if no thread waits."""
    waiting = [thread for thread in threads if thread.awaits_lock and not thread.holds_lock]
    holding = [thread for thread in threads if thread.holds_lock]
    if not any(thread.awaits_lock for thread in threads):
        return []
    counts = collections.Counter(map(str, (*holding, *waiting)))
    shown = list(counts.items())[:MAX_BLOCKED]
    lines = [_row(line, count) for line, count in shown]
    if others := len(threads) - sum(count for _, count in shown):
        lines.append(f"    and {counted(others, 'other thread')}; -v lists them")
    return lines


def list_threads(lines: Sequence[str]) -> list[str]:
    """Indent the descriptions of threads for a list, and give equal ones a single line."""
    return [_row(line, count) for line, count in collections.Counter(lines).most_common(MAX_LINES)]


def _row(line: str, count: int) -> str:
    return f"    {line} ({count} of them)" if count > 1 else f"    {line}"
