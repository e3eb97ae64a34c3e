"""The students and the submissions that follow from the inputs of a grades folder."""

import functools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.questions import Question, grade_new_download
from labgrade.base.spelling import letters
from labgrade.platforms.common import Status
from labgrade.platforms.gradescope import SubmitterKey
from labgrade.store.class_lists import KeptList, ListHistory
from labgrade.store.current_files import Current, find_current
from labgrade.store.decisions import Confirm, Remove, Restore, Sender
from labgrade.store.extensions import Extensions
from labgrade.store.grades_folder import GradesFolder
from labgrade.students.matches import Matches
from labgrade.students.matching import find, match
from labgrade.students.readings import NameReader
from labgrade.students.score_column import ScoreColumn
from labgrade.submissions.submission import Submission
from labwatch.wording import listed, one_line

MISREAD = Question(
    "a class list or a decision has changed which files belong together",
    (grade_new_download("Pass the download again"),),
)


class Course:
    """A view of a folder's inputs as they are now. Raises GradingError if its class list cannot take the scores.

    `lists` saves the time to parse them, if they and their meanings have not changed since an earlier view.
    """

    def __init__(self, folder: GradesFolder, lists: ListHistory | None = None) -> None:
        self.folder = folder
        self.out = folder.out
        self.grading = folder.grading
        self.decisions = folder.decisions
        self.lists = lists or folder.lists.read()
        self.extensions = Extensions(folder.decisions, self.lists)
        self.roster = self.lists.roster
        self.column = ScoreColumn(self.roster, self.grading.assignment) if self.roster else None
        self.reader = NameReader(self.roster, {each.file: each.user for each in self.decisions.of_kind(Sender)})
        self.everybody = find_current(folder.versions, folder.corrections, self.decisions, self.reader)

    def updated(self) -> Course:
        """Return the view after a command has added submissions, or decisions about them."""
        return Course(self.folder, self.lists)

    @property
    def kept_list(self) -> KeptList:
        """The input from which `roster` is read. The course must have a class list."""
        assert self.lists.current
        return next(each for each in self.folder.lists.newest_first() if each.date == self.lists.current.date)

    @functools.cached_property
    def removed(self) -> set[str]:
        names = set()
        for name, current in self.everybody.items():
            versions = [current.upload, *current.with_same_solution]
            decision = self.decisions.latest_among(versions, Remove, Restore)
            if isinstance(decision, Remove) and not (decision.until_submitted and self.status(current) == "submitted"):
                names.add(name)
        return names

    @functools.cached_property
    def matches(self) -> Matches:
        submissions = [each.submission for name, each in self.everybody.items() if name not in self.removed]
        matches = self.match(submissions)
        for name in self._misread(submissions):
            matches.questions[name].append(MISREAD)
        return matches

    def _misread(self, submissions: Sequence[Submission]) -> Iterator[str]:
        """Yield the submissions that lack a file of their sender or have another's, as the names are read now."""
        files: defaultdict[object, set[Path]] = defaultdict(set)  # by the download's folder and the sender
        for s in submissions:
            files[s.path.parent, s.who].update(s.paths)
        for s in submissions:
            has_stranger = any(self.reader(path.name).who != s.who for path in s.files)
            if has_stranger or files[s.path.parent, s.who] != set(s.paths):
                yield s.name

    @functools.cached_property
    def counting(self) -> dict[str, Current]:
        """The submissions that are neither removed, nor replaced by another one."""
        left_out = self.removed.union(self.matches.replaced)
        return {name: current for name, current in self.everybody.items() if name not in left_out}

    @functools.cached_property
    def versions_on_gradescope(self) -> defaultdict[SubmitterKey, list[Submission]]:
        """All versions that a student has handed in there, alone or in a group."""
        versions = defaultdict(list)
        for current in self.everybody.values():
            for s in current.versions:
                if s.receipt:
                    for student in s.receipt.students:
                        versions[student].append(s)
        return versions

    def match(self, submissions: Sequence[Submission]) -> Matches:
        return match(submissions, self.roster, self.reader)

    def status(self, current: Current) -> Status:
        """Return the status in Moodle's worksheet, even of a removed submission."""
        return self.match([current.submission]).status(current.submission)

    def is_confirmed(self, current: Current, topic: str) -> bool:
        """Whether the staff has answered a question about the student's upload with `accept`."""
        confirmed = self.decisions.about(current.name, current.upload.content, Confirm)
        return topic in self.decisions.confirmed_for_all or any(each.question == topic for each in confirmed)

    def find(self, text: str) -> Current:
        """Return the submission that a user calls `text`, even a removed one. Raises GradingError."""
        if text in self.everybody:
            return self.everybody[text]
        everybody = [each.submission for each in self.everybody.values()]
        name = find(text, [s for s in everybody if s.name not in self.removed], self.matches)
        if name not in self.everybody:
            name = find(text, everybody, self.match(everybody))
        if name in self.everybody:
            return self.everybody[name]
        if letters(text) in self.matches.whole_names:
            raise GradingError(f"{one_line(text)} has no submission: name the file after this student, and `grade` it")
        known = listed(list(self.everybody))
        raise GradingError(f"there is no submission {one_line(text)} in {self.out}; there are {known}")
