"""Choose among the readings of a file's name, with the class list and the staff's decisions.

"team_12_3456_7890_raft.py" may be from the group "Team_12" or from the user 12 (labgrade.platforms.canvas). The
readings that the class list supports best remain. If several do, the grader asks, and `assign` answers.
"""

from collections.abc import Mapping, Sequence

from labgrade.platforms.common import ExportName
from labgrade.students.lookup import Lookup
from labgrade.students.roster import Roster
from labgrade.submissions.export_names import plain_name, readings
from labgrade.submissions.submission import Submission
from labwatch.wording import one_line


def choices(names: Sequence[ExportName]) -> str:
    """The words with which the staff can choose a platform's reading: the numbers, unless two have the same one."""
    exported = [name for name in names if name.platform]
    are_distinct = len({name.id for name in exported} - {""}) == len(exported)
    return " or ".join(name.id if are_distinct else one_line(name.sender) for name in exported)


class NameReader:
    """Reads the names of a class's files. `senders` has the staff's decisions: a sender for some names."""

    def __init__(self, roster: Roster | None, senders: Mapping[str, str]) -> None:
        self.lookup = Lookup(roster) if roster else None
        self._senders = senders
        self._remaining: dict[str, list[ExportName]] = {}

    def __call__(self, text: str) -> ExportName:
        """The reading that counts. Among several, it is the most usual one until the staff has decided."""
        return self.remaining(text)[0]

    def remaining(self, text: str) -> list[ExportName]:
        """The readings that nothing rules out, the most usual first."""
        if text not in self._remaining:
            decided = [name for name in readings(text) if name.sender == self._senders.get(text)]
            self._remaining[text] = decided[:1] or self._best_supported(text)
        return self._remaining[text]

    def unclear_files(self, s: Submission) -> list[str]:
        """The names of a submission's files that have several readings, unless the staff has named its student."""
        if s.assigned:
            return []
        return [path.name for path in s.paths if len(self.remaining(path.name)) > 1]

    def _best_supported(self, text: str) -> list[ExportName]:
        usual = [name for name in readings(text) if not name.is_unusual] or [plain_name(text)]
        unusual = [name for name in readings(text) if name.is_unusual]
        if not self.lookup or len(usual) + len(unusual) == 1:
            return usual
        support = {name: self.lookup.support(name) for name in (*usual, *unusual)}
        best = max(support.values())
        return [name for name in support if support[name] == best] if best else usual
