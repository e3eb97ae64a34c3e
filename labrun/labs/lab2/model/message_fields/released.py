"""The names that earlier releases recognised. A grading that they began goes on with these (labgrade.store)."""

from __future__ import annotations

from labrun.labs.lab2.model.message_fields.names import FIGURE, METHODS
from labwatch.messages import plainly

ALIASES = {
    "term": "currentterm",
    "candidateid": "candidate candidateindex",
    "lastlogindex": "lastindex lastlogidx lastidx",
    "lastlogterm": "lastterm",
    "votegranted": "granted grantvote grantedvote",
    "leaderid": "leader leaderindex",
    "prevlogindex": "previndex prevlogidx previdx previouslogindex previousindex",
    "prevlogterm": "prevterm previouslogterm previousterm",
    "entries": "logentries newentries",
    "leadercommit": "commit commitindex leadercommitindex leadercommitidx",
    "success": "succeeded successful",
    "lastincludedindex": "snapshotindex lastincludedidx",
    "lastincludedterm": "snapshotterm",
    "command": "cmd",
}
_PAPER_NAMES = {alias: name for name, aliases in ALIASES.items() for alias in aliases.split()}


def released_meaning_of(name: str, kind: str) -> str:
    """The paper's name for a field in a kind of message, or for a method if `kind` is "". Return "" if it has none."""
    meaning = _PAPER_NAMES.get(plainly(name), plainly(name))
    return meaning if meaning in FIGURE.get(kind, METHODS) else ""
