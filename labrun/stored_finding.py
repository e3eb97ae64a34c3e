"""A finding as a trial's record keeps it: with its sentence, its facts and its code, but without the journal.

labrun.explain.stored_form makes it from a live Finding (labwatch.findings.finding).
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

LAB_WARNING = "warning: term changed"  # begins the only warning that Go's tests print
CALLS = "calls"  # begins the title of a CallChain
LEAK = "LeakWarning"  # the kind of a finding about a thread that outlives Kill

Mark = Literal["", "not run", "not in this round", "body not run"]
"""Says that a statement has not run. The last one is for a line like `if done: return`."""

FoundBy = Literal[
    "failure",  # the failure itself, with the name of its mistake and the facts and code of its report
    "diagnosis",  # a likely cause of the failure
    "rules",  # the paper's rules, and the checks for busy loops and slow duties
    "inspection",  # --inspect, which changes no verdict
    "test",  # a warning that the test has printed
    "python",  # one of Python's warnings, such as labgob's
]


@dataclass(frozen=True)
class Note:
    """Something that happened in a line, such as "false: votes = 1"."""

    text: str
    fact: str = ""  # the entry of the record's `facts` that the note stands for
    row: int = 0  # the line of its statement below which it stands, from 0 on


@dataclass(frozen=True)
class Statement:
    """A statement without its blocks. A report with little room shows those with the lowest rank."""

    number: int  # of its first line
    lines: tuple[str, ...]
    rank: int = 0  # 0 for an excerpt's main line, 1 for its other leads, and more for the statements around them
    column: int = 0  # at which the notes point
    notes: tuple[Note, ...] = ()
    needs: tuple[int, ...] = ()  # the numbers of the statements that have decided whether it runs
    mark: Mark = ""
    is_lead: bool = False  # whether its excerpt is about it, so that it gets its room before a later excerpt does
    follows_gap: bool = False  # whether its excerpt lacks the statement before it


@dataclass(frozen=True)
class Excerpt:
    title: str  # such as "myraft.py:234 in RequestVote, on server 2 at 4.745 s"
    statements: tuple[Statement, ...]  # in the order of the source
    place: str = ""  # of its main line, such as "myraft.py:234"
    function: str = ""
    time: float | None = None  # s; when its main line ran, if the title says so
    visit: tuple[int, ...] = ()  # whose values it shows (labwatch.state.visits)

    @property
    def main(self) -> Statement:
        """The statement with the line in the title. An excerpt in an old report may have no statements."""
        return min(self.statements, key=lambda statement: statement.rank)


@dataclass(frozen=True)
class CallChain:
    """The solution's own calls on the stack of one thread, the outermost one first."""

    title: str  # such as "calls that led to the exception"
    calls: tuple[tuple[str, str], ...]  # each as "myraft.py:234 in RequestVote", and the code of that line
    values: str = ""  # in the innermost call


@dataclass(frozen=True)
class ShownCode:
    """The code behind a failure or a finding, and the words that a report needs beside it."""

    excerpts: tuple[Excerpt, ...] = ()  # the most telling one first
    loose_facts: tuple[str, ...] = ()  # those of the record's `facts` that belong to no line
    chain: CallChain | None = None
    notes: tuple[str, ...] = ()  # about the chain's thread, such as the lines that have set its values


@dataclass(frozen=True)
class StoredFinding:
    """A failure, a likely cause, a broken rule, a wrong step or a warning."""

    kind: str  # such as "vote changed"
    certainty: Literal["proved", "warning", "suspected"]
    place: str  # the blamed line, such as "myraft.py:194", or ""
    text: str
    facts: tuple[str, ...] = ()
    code: str = ""  # the blamed line, as "FILE:LINE | CODE"
    has_effect: bool = False  # whether later trouble in the trial may follow from it
    shown_code: ShownCode | None = None
    found_by: FoundBy = "inspection"
    cost: Literal["", "points", "no points"] = ""  # if the lab has warned of it: whether a policy may take points
    servers: tuple[int, ...] = ()
    period: tuple[float, float] | None = None  # s
    lines: tuple[str, ...] = ()  # that its text names, like `place`
    is_slip: bool = False  # whether it is only a remark, such as a mistake that the source alone shows
    brief: str | None = None  # of a likely cause: its text without what the rest of a report says, if that differs
    advice: str = ""  # of a warning: its question, or its likely cause
    repeat: str = ""  # the command that shows it, if a hunt has found it in one of many scenarios
    fact_ranks: tuple[int, ...] = ()  # for each of the `facts`: 0 for the most telling one, and so on
    fact_code: tuple[str, ...] = ()  # for each of the `facts`: its line as "LINE | CODE", or ""
    table: tuple[str, ...] = ()  # rows about the state of the servers
    caption: str = ""  # of the table, unless it is that of the groups
    is_other_mistake: bool = False  # whether it is certainly wrong, but has no link to the failure
    requirement: str = ""  # of a failure that is harm: the demand of the protocol that would have prevented it
    history: tuple[str, ...] = ()  # of such a failure: a caption, and the rows that tell how it came about

    def with_note(self, note: str) -> StoredFinding:
        """Return the finding with a sentence that says why it has no facts."""
        code = self.shown_code and replace(self.shown_code, loose_facts=(note,))
        return replace(self, facts=(note,), fact_ranks=(), fact_code=(), shown_code=code)

    @property
    def name(self) -> str:
        """Such as "two votes at myraft.py:169"."""
        return f"{self.kind} at {self.place}" if self.place else self.kind

    @property
    def key(self) -> tuple[str, str]:
        """A value that is equal for all findings of one mistake."""
        return self.kind, self.place

    @property
    def headline(self) -> str:
        label = "wrong step" if self.certainty == "proved" else "warning"
        return f"{label} at {self.place}: {self.text}" if self.place else f"{label}: {self.text}"

    @property
    def is_broken_rule(self) -> bool:
        return self.found_by == "rules" and self.certainty == "proved"

    @property
    def as_warning(self) -> str:
        return f"the paper forbids this: {self.text}" if self.is_broken_rule else self.text


NO_FAILURE = StoredFinding("", "proved", "", "", found_by="failure")
"""Stands for a failure that has no explanation."""


def likely_cause(text: str) -> StoredFinding:
    """Return a cause that has no kind, line, servers or period."""
    return StoredFinding("", "suspected", "", text, found_by="diagnosis")


def first_wrong_step(findings: Sequence[StoredFinding]) -> StoredFinding:
    """Return the first proved one of some findings of --inspect, or else the first warning."""
    return min(findings, key=lambda finding: finding.certainty != "proved")


def warning_of(kind: str, text: str, found_by: FoundBy = "rules", *, counts: bool = True) -> StoredFinding:
    """Return a warning that has no line, servers or period."""
    return StoredFinding(kind, "warning", "", text, found_by=found_by, cost="points" if counts else "no points")


def printed_warning(line: str) -> StoredFinding | None:
    """Return the finding for a line that a test prints, if it is a warning. As in Go, a test can only print one."""
    line = line.strip()
    if not line.startswith("warning: "):
        return None
    kind = "needless election" if line.startswith(LAB_WARNING) else ""
    return StoredFinding(kind, "warning", "", line.removeprefix("warning: "), found_by="test")
