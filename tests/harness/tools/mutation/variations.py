"""The variations of a Raft: each changes its names, one of its times or when it sends, and keeps it correct."""

from __future__ import annotations

import ast
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from .redesigning import call_one_at_a_time, send_in_batches, send_snapshots_after_refusals
from .renaming import rename
from .retiming import ELECTION_TIMEOUT, HEARTBEAT, slow_down_elections, speed_up_heartbeats


@dataclass(frozen=True)
class Variation:
    """A way to vary a Raft."""

    name: str
    edit: Callable[[Sequence[ast.Module]], None]
    needs: str  # what the source must have
    heartbeat: float | None = None  # s, if the variation sets it
    election_timeout: tuple[float, float] | None = None  # s, if the variation sets it
    true_hints: tuple[str, ...] = ()  # the beginnings of hints that the variation itself deserves

    def apply(self, sources: Mapping[Path, str]) -> dict[Path, str]:
        """Return the varied sources of a solution's files."""
        modules = {file: ast.parse(source) for file, source in sources.items()}
        self.edit(list(modules.values()))
        return {file: ast.unparse(module) for file, module in modules.items()}


VARIATIONS = {
    variation.name: variation
    for variation in (
        Variation("names", rename, "method or field with a name from the paper"),
        Variation(
            "slow-elections",
            slow_down_elections,
            "election timeout that is computed from constants and random(), uniform(), randint() or randrange()",
            election_timeout=ELECTION_TIMEOUT,
        ),
        Variation(
            "fast-heartbeats",
            speed_up_heartbeats,
            "number with a name such as HEARTBEAT, and no fixed pause in a function with such a name",
            heartbeat=HEARTBEAT,
            true_hints=("many heartbeats: ",),
        ),
        Variation("one-call", call_one_at_a_time, "function Make that names its parameter for the peers"),
        Variation(
            "snapshot-after-refusal",
            send_snapshots_after_refusals,
            "function Make and classes AppendEntriesArgs, AppendEntriesReply and InstallSnapshotArgs",
        ),
        Variation("batches", send_in_batches, "method Start that sends, or that wakes a thread"),
    )
}
