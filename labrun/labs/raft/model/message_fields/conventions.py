"""The differences between the values in a solution's messages and the paper's. `learning` finds them in a trial."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from labrun.labs.raft.model.message_fields.names import SPELT


class Numbering(NamedTuple):
    """Translates between the values of a field and the indices of Start and applyCh. The default is the paper's."""

    shift: int = 0  # an entry's index minus the field's value for this entry
    empty: int | None = None  # the field's value for "no entry", which need not follow the shift

    def to_index(self, value: int) -> int:
        return 0 if value == self.empty else value + self.shift

    def to_value(self, index: int) -> int:
        return self.empty if index == 0 and self.empty is not None else index - self.shift


AS_IN_THE_PAPER = Numbering()


@dataclass(frozen=True)
class Conventions:
    """A solution's conventions. `Fields.decode` applies them, so that each RaftMessage has the paper's meaning."""

    numberings: Mapping[str, Numbering] = field(default_factory=dict)  # of the paper's indices, by name in FIGURE
    # These three describe the further fields in a successful reply to AppendEntries, by their names in the class:
    redundant: frozenset[str] = frozenset()  # they have one value, or repeat what the leader knows
    limits: Mapping[str, Numbering] = field(default_factory=dict)  # the success acknowledges only up to their index
    ignored: frozenset[str] = frozenset()  # no leader waits for them before it commits

    def numbering(self, name: str) -> Numbering:
        return self.numberings.get(name, AS_IN_THE_PAPER)

    def quote(self, name: str, index: int) -> str:
        """Return a field with the value that the solution sends for an index, as in "LeaderCommit 3 (index 4)"."""
        value = self.numbering(name).to_value(index)
        return f"{SPELT[name]} {value}" if value == index else f"{SPELT[name]} {value} (index {index})"


NO_CONVENTIONS = Conventions()
