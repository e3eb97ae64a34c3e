"""The record of everything that a world's scheduler did, and the comparison of two such records.

An event is `(number, nanoseconds of virtual time, thread name, what the thread does)`. A trace is a list of events, and
can be stored as JSON. The same seed and program give the same trace in every process and on every machine. If they do
not, the program depends on something outside the world, and `compare` shows where that first became visible.
"""

from collections.abc import Iterable, Sequence

Event = tuple[int, int, str, str]

_EVENTS_BEFORE, _EVENTS_AFTER = 6, 3  # the first difference, as context

_CAUSES = """\
Likely causes, the most frequent first:
- the order of a set, especially of strings: it depends on PYTHONHASHSEED (sort it, or use a dict or a list)
- sorting or choosing by id() or hash(), or a dict keyed by them
- random numbers of other libraries, such as numpy: not under the world's seed (use random)
- the real state of the machine: os.getpid, file times, environment variables
- state kept between trials outside the program's own modules, such as files"""


def compare(a: Iterable[Sequence[object]], b: Iterable[Sequence[object]]) -> str | None:
    """Report the first difference between two traces, their lengths included. Return None if they are equal."""
    left, right = [tuple(event) for event in a], [tuple(event) for event in b]
    if left == right:
        return None
    first = next((i for i, (x, y) in enumerate(zip(left, right, strict=False)) if x != y), min(len(left), len(right)))
    number = max(left, right, key=len)[first][0]
    lines = [f"two runs with the same seed differ from event {number} on ({len(left)} and {len(right)} events in all)"]
    if first > 0:
        lines += ["", "the last events that they have in common:"]
        lines += [_line(event) for event in left[max(0, first - _EVENTS_BEFORE) : first]]
    for title, events in (("first run:", left), ("second run:", right)):
        lines += ["", title]
        lines += [_line(event) for event in events[first : first + _EVENTS_AFTER + 1]] or ["    (has ended)"]
    return "\n".join([*lines, "", _CAUSES])


def _line(event: tuple[object, ...]) -> str:
    number, nanoseconds, thread, what = event
    assert isinstance(nanoseconds, int)
    return f"    {number:>7} {nanoseconds / 1e9:16.9f} s  {thread}: {what}"
