"""The lines and the kinds of messages that a hunt has seen in a solution, and at which its walks aim their faults.

Both come from watching the solution run, so they work for any protocol and any names. A kind of message is a method,
and perhaps whether a field of its request is empty, as in "AppendEntries without Entries".
"""

import json
import math
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from random import Random

import labgob
from labrun.run.stalls import SimulatedStalls, StallLine
from labwatch import journal as j

# These three values are guesses. A walk draws one share, and each of its stalls draws one length.
STALLED_SHARES = (0.15, 0.3, 0.6)  # the share of the known lines at which threads stall
STALL_LENGTHS = (0.08, 0.4, 1.2, 1.2)  # s: the longest stall at a line. The last one outlasts most election timeouts
RARITY = 0.25  # an exponent: a line that runs 16 times as often is chosen half as often


@dataclass
class Activity:
    """The activity of a solution in one run."""

    lines: Counter[StallLine] = field(default_factory=Counter)  # how often a thread could have stalled at each
    # By method, and by whether the request went to another group: each result of `_loaded_fields`.
    _loads: dict[tuple[str, bool], set[frozenset[str]]] = field(default_factory=lambda: defaultdict(set))

    @classmethod
    def of(cls, journal: j.Journal | None, stalls: SimulatedStalls | None) -> Activity:
        """Read a finished run. Decoding is slow, so decode only one request for each method and size."""
        if journal is None or stalls is None:
            return cls()
        activity = cls(stalls.visits)
        requests = {(e.request.method, len(e.request.args)): e for e in journal.events if type(e) is j.Sent}
        for e in requests.values():
            groups = [group for group in journal.groups if e.server in group or e.to in group]
            is_of_client = e.server < 0
            is_query = len(groups) > 1 and e.to in next(iter(journal.groups))  # the controller comes first
            if not (is_of_client or is_query):
                activity._loads[e.method_name, len(groups) > 1].add(_loaded_fields(e.request.args))
        return activity

    def kinds_of_messages(self, *, between_groups: bool = False) -> list[str]:
        """Return the kinds as `cfg.delays` names them: of the requests within a group, or of those that move shards."""
        kinds = []
        for (method, is_foreign), loads in sorted(self._loads.items()):
            if is_foreign == between_groups and method.isidentifier():
                optional = sorted(frozenset.union(*loads) - frozenset.intersection(*loads))
                kinds += [method, *(f"{method} {word} {name}" for name in optional for word in ("with", "without"))]
        return kinds

    def random_stalls(self, rng: Random, *, only_one: bool = False) -> list[str]:
        """Return lines of a walk that stall a few lines of the solution, or one for long.

        They prefer the lines that seldom run, which other faults seldom hit.
        """
        lines = sorted(self.lines)
        if not lines:
            return []
        count = 1 if only_one else math.ceil(rng.choice(STALLED_SHARES) * len(lines))
        chosen = dict.fromkeys(rng.choices(lines, [self.lines[line] ** -RARITY for line in lines], k=count))
        return [_stall(line, max(STALL_LENGTHS) if only_one else rng.choice(STALL_LENGTHS)) for line in chosen]


def _stall(line: StallLine, seconds: float) -> str:
    function, code = (json.dumps(text, ensure_ascii=False) for text in (line.function, line.code))
    nth = f", nth={line.nth}" if line.nth > 1 else ""
    return f"cfg.stalls.before({function}, {code}, {seconds}{nth})"


def _loaded_fields(args: bytes) -> frozenset[str]:
    """Return the fields of a request that contain a list, a dict or bytes. Empty ones are not sent."""
    try:
        fields = labgob.decode_plain(args)
    except labgob.LabgobError:
        return frozenset()
    items = fields.items() if type(fields) is dict else ()
    return frozenset(name for name, value in items if value and isinstance(value, list | dict | bytes))
