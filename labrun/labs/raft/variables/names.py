"""The paper's variables, and the names that solutions usually give their fields."""

import re
from typing import Literal

from labwatch.messages import plainly
from labwatch.source.code import Variable

Name = Literal["term", "vote", "role", "log", "commit", "applied", "next", "match", "timer", "base", "votes"]
"""`timer` is the election timeout, `base` the last index in the snapshot, and `votes` those that a candidate has."""

_INDEX = "(index|indexes|indices|idx|idxs|ind|ix)"

USUAL_NAMES: dict[Name, str] = {
    "term": "(curr?|current|my)?(term|epoch)(num|number)?",
    "vote": "(curr?|current|my)?vote|voted?for(id)?|voted",
    "role": "(curr?|current|my|server|node|raft)?(role|state|status|mode)|isleader",
    "log": "(my|raft)?logs?|(log)?entries",
    "commit": f"(last)?commit(t?ed)?{_INDEX}?|commitlen(gth)?",
    "applied": f"(last)?applied{_INDEX}?",
    "next": f"(peer)?next{_INDEX}?|sentlen(gth)?",
    "match": f"(peer)?(match|matched|acked){_INDEX}?|ackedlen(gth)?",
    "timer": "(election)?(deadline|due|timer)|last(heard|contact)",
    "base": (
        f"lastincluded|(last)?(included?|snapshot|snap)(last)?{_INDEX}"
        f"|(log|snapshot)?(base|offset|first|start){_INDEX}?"
    ),
    "votes": "(num|n|granted|received)?votes(granted|received)?|votecount|voters",
}
"""Regular expressions for names in lower case and without underscores."""

BEST_NAMES: dict[Name, str] = {
    "term": "currentTerm",
    "vote": "votedFor",
    "role": "role",
    "log": "log",
    "commit": "commitIndex",
    "match": "matchIndex",
    "base": "lastIncludedIndex",
}
"""The names that the lab advises. Except for `role`, they are the paper's."""


def as_written(attribute: str) -> str:
    """Return an attribute's name in the source. Python stores `self.__log` of the class Raft as `_Raft__log`."""
    return re.sub(r"^_[A-Za-z]\w*?(?=__)", "", attribute)


def has_usual_name(field: Variable, name: Name) -> bool:
    """Whether a field has a usual name of a variable.

    The name may begin with the field's object, as in `snap.index`. The log may be a list in an object with its name.
    """
    words = [plainly(as_written(attribute)) for attribute in field]
    spellings = words if name == "log" else [*words[-1:], "".join(words[-2:])]
    return any(re.fullmatch(USUAL_NAMES[name], spelling) for spelling in spellings)


def has_best_name(field: Variable, name: Name) -> bool:
    return name in BEST_NAMES and plainly(as_written(field[-1])) == plainly(BEST_NAMES[name])


def is_name_of_index(name: str) -> bool:
    """Whether this is a usual name for the part of a log entry that has its index."""
    return re.fullmatch(f"(log|entry|command)?{_INDEX}", plainly(name)) is not None
