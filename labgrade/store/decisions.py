"""The staff's decisions, in `decisions.toml`. Commands append to this file, and the staff may edit it:

    [[decision]]
    kind = "late"
    submission = "Ada_Bos_101"
    files = "4ebae5ea59b7"
    hours = 26.5
    by = "grace"
    at = 2026-12-08T09:00:00+01:00
    reason = "she mailed the files on Sunday"

Each kind is a class of this module, and its fields are the keys. A later entry overrides an earlier one. An
entry that the staff has written by hand may lack the keys that only the grader knows. It is a `Draft` until a command
completes it (labgrade.results.drafts).
"""

import getpass
import hashlib
import json
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, datetime
from pathlib import Path
from typing import Annotated, Any, get_args

import msgspec
from msgspec import Meta

from labgrade.base.errors import GradingError
from labgrade.base.scratch import replace_file
from labgrade.students.meanings import NO_MEANINGS, Meanings
from labgrade.submissions.submission import Submission
from labrun.installation.toml_text import parse_toml
from labwatch.wording import one_line, shown_path

DIGITS = 12  # of a digest
NO_EXTENSION = "none"
INTRODUCTION = """\
# The staff's decisions. A later entry overrides an earlier one. You may add a `reason` to an entry, or delete the
# entry to undo it. Then run `labgrade return` on this folder. The comments in an entry help git to merge this file.
"""
ENTRY = re.compile(r"""\s*\[\[\s*["']?decision["']?\s*\]\]""")

Digest = Annotated[str, Meta(pattern=rf"^[0-9a-f]{{{DIGITS}}}\Z")]


class Decision(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, tag_field="kind"):
    by: str = ""  # a login
    at: Any = None  # one of TOML's dates
    reason: str = ""


class AboutSubmission(Decision, frozen=True):
    submission: str


class Assign(AboutSubmission, frozen=True, tag="assign"):
    student: str  # an ID, an e-mail address or a name
    member: str = ""  # the submitter on Gradescope whom the student stands for; "" for the whole submission
    submitters: tuple[str, ...] = ()  # their names and keys on Gradescope; a further submitter ends this decision


class AboutFiles(AboutSubmission, frozen=True):
    """A decision that never passes to other files."""

    files: Digest  # the beginning of Submission.content


class Confirm(AboutFiles, frozen=True, tag="accept"):
    question: str  # Question.topic


class Remove(AboutFiles, frozen=True, tag="remove"):
    until_submitted: bool = False  # for files that Moodle shows as a draft, or as withdrawn


class Restore(AboutFiles, frozen=True, tag="restore"):
    """Ends a `Remove`."""


class Correct(AboutFiles, frozen=True, tag="correct"):
    instead: Digest  # of the files to grade


class Choose(AboutFiles, frozen=True, tag="choose"):
    file: str  # the main file of a piece


class OnTime(AboutFiles, frozen=True, tag="on time"):
    pass


class Late(AboutFiles, frozen=True, tag="late"):
    hours: Annotated[float, Meta(gt=0, lt=1e6)] | None = None
    extension: str = NO_EXTENSION  # that the student had; another one ends this decision


class AboutGrade(Decision, frozen=True):
    """An answer about a grade in the gradebook. It holds while both numbers stay the same."""

    student: str  # Student.key
    grade: str
    score: float  # the lab's, on the gradebook's scale
    name: str = ""  # for the reader
    column: str = ""  # ScoreColumn.assignment


class Keep(AboutGrade, frozen=True, tag="keep"):
    pass


class Replace(AboutGrade, frozen=True, tag="replace"):
    class_list: Annotated[datetime, Meta(tz=True)] | None = None  # the date of the list that had this grade


class Extension(Decision, frozen=True, tag="extension"):
    student: str  # an ID, an e-mail address or a name
    until: str  # a date, in the forms of the policy's `due`


class ConfirmAll(Decision, frozen=True, tag="accept all"):
    question: str  # Question.topic


class Undo(Decision, frozen=True, tag="undo"):
    id: str  # of a download, a class list or an upload


class Sender(Decision, frozen=True, tag="sender"):
    file: str  # whose name has several readings
    user: str  # ExportName.sender


class Column(Decision, frozen=True, tag="column"):
    title: str
    meaning: str


class Status(Decision, frozen=True, tag="status"):
    text: str
    meaning: str


AnyDecision = (
    Assign
    | Confirm
    | Remove
    | Restore
    | Correct
    | Choose
    | OnTime
    | Late
    | Keep
    | Replace
    | Extension
    | ConfirmAll
    | Undo
    | Sender
    | Column
    | Status
)
KINDS: dict[str, type[Decision]] = {kind.__struct_config__.tag: kind for kind in get_args(AnyDecision)}
NAME_KEYS = ("submission", "student", "name")  # in a draft, any of these may say whom it is about


class Draft(Decision, frozen=True, tag="draft"):
    """An entry that lacks keys. It has no effect."""

    kind_of_entry: type[Decision]
    keys: dict[str, Any]


class Decisions:
    """The entries of a file, in its order. Raises GradingError with the line of a mistake."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.text = self._saved_text = self._read()
        self._load()

    def _load(self) -> None:
        self._entries: list[Decision] = []
        self._lines: list[int] = []  # of the entries that the text has
        self._by_submission: defaultdict[str, list[AboutSubmission]] = defaultdict(list)
        self.meanings = NO_MEANINGS
        self.undone: set[str] = set()  # IDs
        self.confirmed_for_all: set[str] = set()  # topics
        for line, decision in self._parse():
            try:
                self._note(decision)
            except GradingError as e:
                raise self.error(line, str(e)) from None
            self._lines.append(line)

    def __iter__(self) -> Iterator[Decision]:
        return iter(self._entries)

    def with_lines(self) -> list[tuple[int, Decision]]:
        """Return the saved entries, each with its first line in the file."""
        return list(zip(self._lines, self._entries, strict=False))

    def of_kind[D: Decision](self, kind: type[D]) -> list[D]:
        return [each for each in self._entries if isinstance(each, kind)]

    def about[D: Decision](self, name: str, content: str, *kinds: type[D]) -> list[D]:
        """Return the decisions of some kinds about a submission with certain files, the latest last."""
        found: list[D] = []
        for each in self._by_submission.get(name, ()):
            is_about_other_files = isinstance(each, AboutFiles) and not content.startswith(each.files)
            if isinstance(each, kinds) and not is_about_other_files:
                found.append(each)
        return found

    def latest[D: Decision](self, name: str, content: str, *kinds: type[D]) -> D | None:
        return next(reversed(self.about(name, content, *kinds)), None)

    def latest_among(self, versions: Sequence[Submission], *kinds: type[AboutFiles]) -> AboutFiles | None:
        """Return the last decision of some kinds about any of these versions of one submission."""
        digests = {s.content[:DIGITS] for s in versions}
        for each in reversed(self._by_submission.get(versions[0].name, ())):
            if isinstance(each, kinds) and each.files in digests:
                return each
        return None

    def add(self, decision: Decision) -> None:
        """Sign a decision, and apply it. `save` writes it."""
        now = datetime.now().astimezone().replace(microsecond=0)
        self._note(msgspec.structs.replace(decision, by=_login(), at=now))

    def add_unsigned(self, decision: Decision) -> None:
        """Apply a decision whose author and time are unknown."""
        self._note(decision)

    def complete(self, completed: Mapping[int, Decision]) -> None:
        """Give the drafts at some lines their missing keys."""
        self.add_comments(completed)
        rows = self.text.split("\n")
        ends = dict(zip(self._lines, [*self._lines[1:], len(rows) + 1], strict=True))
        drafts = {line: each for line, each in self.with_lines() if isinstance(each, Draft)}
        for line in sorted(completed, reverse=True):  # so that the earlier lines keep their numbers
            keys, written = _keys_of(completed[line]), drafts[line].keys
            new = {key: value for key, value in keys.items() if written.get(key) != value}
            replaced = {*new, *(key for key in NAME_KEYS if key not in keys)}
            own = []
            for row in rows[line : ends[line] - 1]:
                is_replaced = row.partition("=")[0].strip(" \t\"'") in replaced
                own.append(f"# {row}" if is_replaced else row)
            rows[line : ends[line] - 1] = [*_as_lines(new), *own]
        unsaved = self._entries[len(self._lines) :]
        self.text = "\n".join(rows)
        self._load()
        for decision in unsaved:
            self._note(decision)

    def add_comments(self, lines: Iterable[int]) -> None:
        """Give the first lines of some entries a comment, so that git can merge them (see `_as_toml`)."""
        rows, entries = self.text.split("\n"), dict(self.with_lines())
        for line in lines:
            if "#" not in rows[line - 1]:
                rows[line - 1] += _comment_for(entries[line])
        self.text = "\n".join(rows)

    def is_edited(self) -> bool:
        """Whether the file has changed since it was read or saved."""
        return self._read() != self._saved_text

    def save(self) -> None:
        """Append the new entries, and keep the staff's text as it is. Raises OSError."""
        text, lines = self.text, []
        for decision in self._entries[len(self._lines) :]:
            text = text.removesuffix("\n") + "\n" if text else INTRODUCTION
            lines.append(text.count("\n") + 2)
            text += f"\n{_as_toml(decision)}"
        if text != self._saved_text:
            replace_file(self._file, text.encode(errors="replace"))
        self.text = self._saved_text = text
        self._lines += lines

    def check(self, versions: Iterable[Submission]) -> None:
        """Raise GradingError for an entry that names an unknown submission, or unknown files."""
        digests = defaultdict(list)
        for s in versions:
            digests[s.name].append(s.content[:DIGITS])
        known = set().union(*digests.values())
        for line, each in self.with_lines():
            if isinstance(each, AboutSubmission) and each.submission not in digests:
                raise self.error(line, f"there is no submission {one_line(each.submission)}")
            if isinstance(each, AboutFiles) and each.files not in digests[each.submission]:
                raise self.error(line, f"{each.submission} has no files {each.files}; remove the key `files`")
            if isinstance(each, Correct) and each.instead not in known:
                raise self.error(line, f"this folder has no files {each.instead}")

    def error(self, line: int, problem: str) -> GradingError:
        return GradingError(f"{shown_path(self._file)}, line {line}: {problem}. Nothing has changed")

    def _note(self, decision: Decision) -> None:
        match decision:
            case AboutSubmission():
                self._by_submission[decision.submission].append(decision)
            case Column():
                self.meanings |= Meanings.parse([f"{decision.title}={decision.meaning}"], [])
            case Status():
                self.meanings |= Meanings.parse([], [f"{decision.text}={decision.meaning}"])
            case Undo():
                self.undone.add(decision.id)
            case ConfirmAll():
                self.confirmed_for_all.add(decision.question)
        self._entries.append(decision)

    def _read(self) -> str:
        try:
            return self._file.read_text("utf-8-sig")
        except FileNotFoundError:
            return ""
        except UnicodeDecodeError as e:
            raise self.error(e.object[: e.start].count(b"\n") + 1, "save the file as UTF-8") from None

    def _parse(self) -> Iterable[tuple[int, Decision]]:
        try:
            table = parse_toml(self.text)
        except ValueError as e:
            advice = ". If git has joined two entries, separate them" if "overwrite" in str(e) else ""
            problem = f"{shown_path(self._file)} is not valid TOML: {e}{advice}"
            raise GradingError(f"{problem}. Nothing has changed") from None
        rows = self.text.split("\n")
        lines = [number for number, row in enumerate(rows, 1) if ENTRY.match(row)]
        entries = table.pop("decision", [])
        if table or not isinstance(entries, list) or len(entries) != len(lines):
            key = next(iter(table), "decision")
            strays = (number for number, row in enumerate(rows, 1) if row.lstrip('[ "').startswith(key))
            raise self.error(next(strays, 1), "begin each entry with the line [[decision]]")
        for line, entry in zip(lines, entries, strict=True):
            try:
                yield line, _read_entry(entry)
            except msgspec.ValidationError as e:
                advice = f"; the kinds are {', '.join(map(repr, KINDS))}" if "kind`" in str(e) else ""
                raise self.error(line, f"this entry is not valid: {e}{advice}") from None


def _read_entry(entry: dict[str, Any]) -> Decision:
    """Raises msgspec.ValidationError."""
    keys = dict(entry)
    for key in (*NAME_KEYS, "until", "grade"):  # people write IDs, dates and grades without quotation marks
        if isinstance(keys.get(key), int | float | date):
            keys[key] = str(keys[key])
    kind = KINDS.get(str(keys.get("kind")))
    if kind is Extension and "student" not in keys:
        keys["student"] = keys.pop("name", None) or keys.pop("submission", None)
    lacks_files = kind and issubclass(kind, AboutFiles) and "files" not in keys
    lacks_numbers = kind and issubclass(kind, AboutGrade) and not {"student", "grade", "score"} <= keys.keys()
    if kind and (lacks_files or lacks_numbers):
        return Draft(kind, keys)
    decision: Decision = msgspec.convert(keys, AnyDecision)
    return decision


def _keys_of(decision: Decision) -> dict[str, Any]:
    """Return the keys of a decision, without those that have their default."""
    values: dict[str, Any] = {"kind": decision.__struct_config__.tag}
    for field in msgspec.structs.fields(decision):
        if (value := getattr(decision, field.name)) != field.default:
            values[field.name] = value
    return values


def _as_lines(keys: Mapping[str, Any]) -> list[str]:
    lines = []
    for key, value in keys.items():
        text = value.isoformat() if isinstance(value, date) else json.dumps(value, ensure_ascii=False)
        lines.append(f"{key} = {text}".replace("\x7f", r"\u007f"))  # TOML's only escape that JSON lacks
    return lines


def _as_toml(decision: Decision) -> str:
    """Write an entry, with a digest of it as a comment on every third line.

    If two colleagues append entries, git keeps an equal first line, and four equal lines in a row, only once.
    """
    lines = ["[[decision]]", *_as_lines(_keys_of(decision))]
    for number in range(0, len(lines), 3):
        lines[number] += _comment_for(decision)
    return "\n".join(lines) + "\n"


def _comment_for(decision: Decision) -> str:
    return f"  # {hashlib.sha256(ascii(decision).encode()).hexdigest()[:4]}"


def _login() -> str:
    try:
        return getpass.getuser()
    except KeyError, OSError:  # a container's user may have no name
        return str(os.getuid())
