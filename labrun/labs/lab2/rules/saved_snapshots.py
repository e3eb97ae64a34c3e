"""A warning about a server that replaces its saved snapshot by an older one.

Figure 13, rule 5: a server discards only a snapshot "with a smaller index". Otherwise the entries between the two are
in neither its snapshot nor its log, which shows only after a restart. The journal knows a snapshot by its size.
"""

from __future__ import annotations

from collections import defaultdict

from labrpc.harness.wording import time_of
from labrun.labs.lab2.rules.findings import Findings
from labwatch import journal as j


class SavedSnapshots:
    def __init__(self, findings: Findings) -> None:
        self._findings = findings
        self._indices: dict[int, list[int]] = defaultdict(list)  # of the snapshots that services have made, by size
        self._saved: dict[int, tuple[int, int]] = {}  # by server: the size, and the lowest index that it may have
        self._trusts_sizes = True  # until a server saves other bytes than a service has made

    def see_made(self, e: j.MadeSnapshot) -> None:
        self._indices[e.size].append(e.index)

    def see_saved(self, e: j.Saved) -> None:
        size, newer = self._saved.get(e.server, (0, 0))
        if e.snapshot in (size, 0):
            return
        indices = self._indices[e.snapshot]
        self._trusts_sizes &= bool(indices)
        self._saved[e.server] = e.snapshot, min(indices, default=0)
        if self._trusts_sizes and max(indices) < newer:
            text = (
                f"server {e.server} replaced its saved snapshot up to index {newer} by one up to index {max(indices)} "
                f"at {time_of(e)}; save a snapshot only if it is newer than the server's (Figure 13, rule 5)"
            )
            question = "do Snapshot and InstallSnapshot both ignore an older one?"
            self._findings.warn("older snapshot saved", text, e, question=question)
