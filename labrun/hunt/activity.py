"""The lines and the kinds of messages that a hunt has seen in a solution, and at which it aims its next faults.

Both come from watching the solution run, so they work for any protocol and any names. A kind of message is a method,
and perhaps whether a field of its request is empty, as in "AppendEntries without Entries".
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from random import Random

import labgob
from labrun.hunt.steps import Step
from labrun.trials.stalls import StallLine
from labwatch import journal as j

# These three values are guesses. A scenario draws one share, and each of its stalls draws one length.
STALLED_SHARES = (0.15, 0.3, 0.6)  # the share of the known lines at which threads stall
STALL_LENGTHS = (0.1, 0.5, 1.5, 1.5)  # the longest stall at a line, in election timeouts; 1.5 is drawn twice as often
RARITY = 0.25  # an exponent: a line that runs 16 times as often is chosen half as often


@dataclass
class Activity:
    """The activity of a solution in one or more scenarios."""

    lines: Counter[StallLine] = field(default_factory=Counter)  # how often a thread could have stalled at each
    # By method, and by whether the request went to another group: each result of `_loaded_fields` so far.
    _loads: dict[tuple[str, bool], set[frozenset[str]]] = field(default_factory=lambda: defaultdict(set))
    _sizes: set[tuple[str, int]] = field(default_factory=set)  # the method and the size of each decoded request

    def see(self, journal: j.Journal, events: Iterable[j.Event]) -> None:
        """Note the requests among some events. Decoding is slow, so decode only one for each method and size."""
        for e in events:
            if type(e) is j.Sent and (key := (e.request.method, len(e.request.args))) not in self._sizes:
                self._sizes.add(key)
                groups = [group for group in journal.groups if e.server in group or e.to in group]
                is_of_client = e.server < 0
                is_query = len(groups) > 1 and e.to in next(iter(journal.groups))  # the controller comes first
                if not (is_of_client or is_query):
                    self._loads[e.method_name, len(groups) > 1].add(_loaded_fields(e.request.args))

    def kinds_of_messages(self, *, between_groups: bool = False) -> list[str]:
        """Return the kinds as `cfg.delays` names them: of the requests within a group, or of those that move shards."""
        kinds = []
        for (method, is_foreign), loads in sorted(self._loads.items()):
            if is_foreign == between_groups and method.isidentifier():
                optional = sorted(frozenset.union(*loads) - frozenset.intersection(*loads))
                kinds += [method, *(f"{method} {word} {name}" for name in optional for word in ("with", "without"))]
        return kinds

    def random_stalls(self, rng: Random) -> Iterator[Step]:
        """Yield steps that stall a few lines. They prefer those that seldom run, which other faults seldom hit."""
        lines = sorted(self.lines)
        weights = [self.lines[line] ** -RARITY for line in lines]
        for line in dict.fromkeys(
            rng.choices(lines, weights, k=math.ceil(rng.choice(STALLED_SHARES) * len(lines))) if lines else ()
        ):
            yield Step("stall", method=line.function, code=line.code, at=line.nth, length=rng.choice(STALL_LENGTHS))


def _loaded_fields(args: bytes) -> frozenset[str]:
    """Return the fields of a request that contain a list, a dict or bytes. Empty ones are not sent."""
    try:
        fields = labgob.decode_plain(args)
    except labgob.LabgobError:
        return frozenset()
    items = fields.items() if type(fields) is dict else ()
    return frozenset(name for name, value in items if value and isinstance(value, list | dict | bytes))
