"""The lab's own files."""

from __future__ import annotations

from labrun import HOME

REFERENCE_RAFT = HOME / "raft" / "raft.py"
REFERENCE_SERVICE = HOME / "kvraft" / "server.py"


def has_references() -> bool:
    """Whether this copy of the lab has the reference solutions. A handout has the student's files in their place."""
    return (HOME / "labgrade").is_dir() and REFERENCE_RAFT.is_file() and REFERENCE_SERVICE.is_file()
