"""Correct services of labs 3 and 4, in designs that differ in timing and structure.

replica                  what all services share: waiting for Raft, snapshots, and the search for a leader
kv, controller, sharded  the server and the clerk of lab 3, of part 4A and of part 4B

A design sets the constants at the top of these files. All designs share the other lines, so one edit fits them all.
"""

import math
import re
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from support.changes import REFERENCE, changed, write_raft

from ..trap import Planted, Writer

Design = Mapping[str, object]
Edit = Mapping[str, str]

FILES = {"3A": "kv.py", "3B": "kv.py", "4A": "controller.py", "4B": "sharded.py"}

QUEUES: Design = {}
SHORT_TIMEOUT: Design = {"TIMEOUT": 0.1, "ONE_CONDITION": True, "FULL": 0.7, "PAUSE": 0.02}
CLERK_TIMEOUT: Design = {"TIMEOUT": math.inf, "ONE_CONDITION": True, "WATCHES_TERM": True, "CLERK_TIMEOUT": 0.3}

DESIGNS = {
    "queues": QUEUES,
    "short-timeout": {**SHORT_TIMEOUT, "READS_IN_HANDLER": True},
    "clerk-timeout": {**CLERK_TIMEOUT, "READS_IN_HANDLER": True},
}
"""The designs of parts 3A to 4A."""


def write(part: str, design: Design, edit: Edit, raft_edit: Edit | None, folder: Path) -> Path:
    """Write a service into a folder. With `raft_edit`, add a changed reference Raft as raft.py."""
    source = "\0".join(Path(__file__).with_name(name).read_text() for name in ("replica.py", FILES[part]))
    for constant, value in design.items():
        literal = 'float("inf")' if value == math.inf else repr(value)
        source, count = re.subn(rf"(?m)^{constant} = \S+", f"{constant} = {literal}", source)
        assert count == 1, constant
    replica, server = changed(source, edit).split("\0")
    (folder / "replica.py").write_text(replica)
    (folder / "server.py").write_text(server)
    (folder / "client.py").write_text("from .server import Clerk\n\nMakeClerk = Clerk\n")
    if raft_edit is not None:
        write_raft(folder, changed(REFERENCE, raft_edit), "raft.py")
    return folder


def unchanged(part: str, designs: Mapping[str, Design] = DESIGNS) -> dict[str, Writer]:
    return {name: partial(write, part, design, {}, None) for name, design in designs.items()}


def plant(
    part: str,
    trap: str,
    name: str,
    edit: Edit,
    designs: Mapping[str, Design] = DESIGNS,
    *,
    found_by: str,
    raft_edit: Edit | None = None,
    missing: str = "",
) -> Planted:
    """Make the same edit in each design."""
    writers = {label: partial(write, part, design, edit, raft_edit) for label, design in designs.items()}
    correct_raft = None if raft_edit is None else {}
    correct = {label: partial(write, part, design, {}, correct_raft) for label, design in designs.items()}
    return Planted(part, trap, name, found_by, writers, correct, missing)
