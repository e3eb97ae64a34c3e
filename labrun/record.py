"""The outcome of a trial, as one immutable record.

The process that runs a trial makes the record from the exception (`cause_of`, `message_of`). The terminal, reports,
grades and the gallery read its fields. They never parse a message.

A trial has one list of findings, `all_findings`, and the lab's own code reads that list. The documented fields about
findings, such as `causes` and `facts`, are written from it by `with_findings`, and nowhere else.

Records are stored as lines of JSON (`to_line`, `from_line`). A change of the schema that removes a field or changes its
meaning increases SCHEMA.
"""

import re
import traceback
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any, Literal, NamedTuple, get_args

import msgspec
import pytest

from labrun.stored_finding import (
    NO_FAILURE,
    Excerpt,
    FoundBy,
    ShownCode,
    StoredFinding,
    likely_cause,
    printed_warning,
    warning_of,
)
from labrun.trial_id import TrialKey
lazy from labwatch.wording import shown

SCHEMA = 2
MAX_FACTS = 20_000  # characters
MAX_FILE_NAME = 100  # characters of a test's name
MAX_WARNINGS = 10  # in each of a record's public fields

Cause = Literal[
    "",  # the trial has passed
    "lab",  # a check of the lab's test failed
    "died",  # the solution raised an exception, in a thread, in a handler or in a call from the harness
    "paper",  # two servers said that they lead one term, or with --paper the solution broke any rule of the paper
    "duty",  # after the faults of a hunt's scenario, a server or a clerk no longer does its work
    "race",  # the solution has a data race
    "deadlock",  # threads wait for each other, or a call such as GetState does not return
    "spin",  # in virtual time, a thread computes without ever waiting
    "timeout",  # a limit of pytest-timeout or the grader, or an isolated server that does not answer
    "exit",  # the solution ended the process, or tried to
    "import",  # the solution cannot be loaded: no file, no Make, or an exception
    "memory",  # the solution used too much memory
    "forbidden",  # the solution did something that the run does not allow
    "changed",  # the solution changed the harness
    "unsupported",  # the solution used sockets, processes or asyncio in virtual time
    "repeat",  # two runs with one seed differed, with --sim-check
    "harness",  # an exception in the test or in the harness
    "load",  # the machine was too busy for a verdict
    "unknown",  # lab 3: the search for a linear order did not finish
    "not_run",  # the trial was skipped
]
Mode = Literal["real", "virtual", "isolated"]
CAUSES: tuple[Cause, ...] = get_args(Cause)
LOAD_REMEDY = "use a smaller -n, close other programs, or add --sim"  # for the cause "load"

PaperRules = Literal["off", "warn", "safety", "fail"]
"""The settings for a broken rule of the paper, the mildest first. With "safety", only harm fails the trial, and any
other broken rule is a warning."""

COSTLY: frozenset[Cause] = frozenset({"spin", "timeout", "memory"})
"""Causes of failures that take seconds or minutes of CPU time."""

WRONG_RESULTS = ("wrong result", "served by a minority")
"""The kinds of failures that no delay explains."""


class AttributeRead(NamedTuple):
    """A test has read an attribute of a server, or has called its method."""

    name: str
    place: str  # in the test or its helper, such as "test_mine.py:10"


@dataclass(frozen=True, kw_only=True)
class Record:
    """One trial of one lab test."""

    nodeid: str  # as pytest names the test
    test: str  # its name (labrun.trial_id), such as "TestReElection2A"
    trial: int  # from 0 on
    seed: int  # of this trial
    mode: Mode
    isolated: bool = False  # each server ran in its own process
    outcome: Literal["passed", "failed"]
    cause: Cause = ""
    message: str = ""  # one line: the lab's message, or the exception
    seconds: float | None = None  # real or virtual; this and the next four are None if the test created no servers
    servers: int | None = None
    rpcs: int | None = None
    bytes: int | None = None
    commands: int | None = None
    elapsed: float = 0.0  # seconds of real time
    costly: bool = False  # whether the failure took much CPU time
    repeat: str = ""  # the command that repeats the trial
    lines: tuple[str, ...] = ()  # printed by the lab
    broken: tuple[str, ...] = ()  # broken rules of the paper, if they were checked
    unchecked: tuple[str, ...] = ()  # rules that could not be checked, with reasons
    causes: tuple[str, ...] = ()  # likely mistakes in the solution
    warnings: tuple[str, ...] = ()  # LabgobWarning, LeakWarning, and those of the paper's rules if the trial passed
    story: str = ""  # the scenario that a hunt has found, as a file with a lab test
    log: str | None = None  # the file of the failure's log, relative to the report
    lab: str = ""  # the lab's version, with a digest of its files (labrun.installation.version)
    solution: str = ""  # a digest of the solution's files
    picture: str | None = None  # its file, relative to the report; an absolute path without a report
    journal: str | None = None  # its file, like `picture`; a .txt file beside it has columns
    virtual: bool = False  # always follows from `mode`
    broken_rules: tuple[str, ...] = ()  # the short name of each rule in `broken`, such as "two votes"
    facts: tuple[str, ...] = ()  # changes of the servers' fields that explain the failure, each with its line
    remarks: tuple[str, ...] = ()  # warnings that cost no points
    warning_kinds: tuple[str, ...] = ()  # the kind of each of the `warnings`, such as "needless election"
    findings: tuple[StoredFinding, ...] = ()  # of --inspect
    busy_runs: int = 0  # earlier runs of this trial for which the machine was too busy to give a verdict
    fact_ranks: tuple[int, ...] = ()  # for each of the `facts`: 0 for the most telling one, and so on
    mistake: str = ""  # the kind and the line of a failure's main finding, such as "two votes at myraft.py:169"
    code: str = ""  # the line that the first of the `causes` blames, as "FILE:LINE | CODE"
    fact_code: tuple[str, ...] = ()  # for each of the `facts`: its line as "LINE | CODE", or ""
    fact_seed: int | None = None  # if the `facts` come from another run, in virtual time: its seed
    excused: tuple[str, ...] = ()  # the messages of the failures that a busy machine has excused in this trial
    mistake_kind: str = ""  # the first part of `mistake`, such as "two votes"
    mistake_place: str = ""  # its second part, such as "myraft.py:169"
    shown_code: ShownCode | None = None  # for the report; its fields may change in any release
    similar: Record | None = None  # after a failure on real threads: a trial in virtual time that fails in the same way
    situation: str = ""  # of the written scenario in which a hunt has found this
    cause_period: tuple[float, float] | None = None  # s; the times of the first and last event of the first cause
    failure_kind: str = ""  # of a check that has failed, such as "wrong result"; the words may change in any release
    groups: tuple[str, ...] = ()  # after a hang in part 4B: a row with the state of each group
    breaks_safety: bool = False  # whether the trial has done harm; see `is_harm`
    reads_outside_api: tuple[AttributeRead, ...] = ()  # with isolated servers: the test's first read of each such name
    all_findings: tuple[StoredFinding, ...] = ()  # the source of the fields about findings

    def __post_init__(self) -> None:
        object.__setattr__(self, "virtual", self.mode == "virtual")

    @property
    def passed(self) -> bool:
        return self.outcome == "passed"

    @property
    def is_harm(self) -> bool:
        """Whether the trial has failed for a contradiction in what the API has returned."""
        return not self.passed and self.breaks_safety

    @property
    def failed_rule(self) -> str:
        """The broken rule that has failed the trial, or has allowed its contradiction; or ""."""
        is_due_to_rule = self.cause == "paper" or self.is_harm
        return self.broken_rules[0] if is_due_to_rule and self.broken_rules else ""

    @property
    def printed_warnings(self) -> list[str]:
        """The lines with warnings: the lab's own, and those about the paper's rules and busy loops."""
        return [f"warning: {finding.as_warning}" for finding in self.printed_findings]

    @property
    def printed_findings(self) -> list[StoredFinding]:
        """The findings behind `printed_warnings`."""
        return [each for each in self.found_by("test", "rules") if each.cost or each.found_by == "test"]

    @property
    def failure(self) -> StoredFinding:
        """The finding that has the name of the mistake, and the facts and code of the report."""
        return next((each for each in self.all_findings if each.found_by == "failure"), NO_FAILURE)

    @property
    def first_excerpt(self) -> Excerpt | None:
        code = self.failure.shown_code
        return code.excerpts[0] if code and code.excerpts else None

    def found_by(self, *finders: FoundBy) -> list[StoredFinding]:
        return [finding for finding in self.all_findings if finding.found_by in finders]

    def about(self, finding: StoredFinding) -> Record:
        """Return the record with one of its findings in the place of its failure and of that failure's causes."""
        others = [each for each in self.all_findings if each.found_by not in ("failure", "diagnosis")]
        return self.changed(message=finding.text).with_findings([replace(finding, found_by="failure"), *others])

    def without_causes(self) -> Record:
        return self.with_findings(each for each in self.all_findings if each.found_by != "diagnosis")

    def with_similar(self, similar: Record | None) -> Record:
        return self.changed(similar=similar).with_findings(self.all_findings)

    def with_findings(self, findings: Iterable[StoredFinding]) -> Record:
        """Return the record with another list of findings, and with the fields that follow from it."""
        found = tuple(finding for finding in dict.fromkeys(findings) if finding != NO_FAILURE)
        failure = next((finding for finding in found if finding.found_by == "failure"), NO_FAILURE)
        with_facts = self.similar.failure if self.similar else failure
        causes = [finding for finding in found if finding.found_by == "diagnosis"]
        broken = [finding for finding in found if finding.is_broken_rule]
        warnings = [finding for finding in found if finding.cost == "points"][:MAX_WARNINGS]
        remarks = [finding for finding in found if finding.cost == "no points"][:MAX_WARNINGS]
        return self.changed(
            all_findings=found,
            mistake=failure.name,
            mistake_kind=failure.kind,
            mistake_place=failure.place,
            code=failure.code,
            shown_code=failure.shown_code,
            groups=() if failure.caption else failure.table,
            facts=with_facts.facts,
            fact_ranks=with_facts.fact_ranks,
            fact_code=with_facts.fact_code,
            fact_seed=self.similar.seed if self.similar else None,
            causes=tuple(finding.text for finding in causes),
            cause_period=next((finding.period for finding in causes if finding.kind), None),
            broken=tuple(finding.text for finding in broken),
            broken_rules=tuple(finding.kind for finding in broken),
            warnings=tuple(finding.as_warning for finding in warnings),
            warning_kinds=tuple(finding.kind for finding in warnings),
            remarks=tuple(finding.as_warning for finding in remarks),
            findings=tuple(finding for finding in found if finding.found_by == "inspection"),
        )

    @property
    def key(self) -> TrialKey:
        return TrialKey(self.test, self.trial)

    @property
    def file_name(self) -> str:
        """The name of the trial's files in a report, without their extensions.

        If the test's name does not suit a file, a checksum stands for the characters that are left out.
        """
        name = "_".join(re.findall(r"\w+", self.test))[:MAX_FILE_NAME]
        if name != self.test:
            name += f"-{zlib.crc32(self.test.encode(errors='replace')):08x}"
        return f"{name}-seed{self.seed}"

    @property
    def kind(self) -> Kind:
        return Kind.of(self.test, self.cause, self.message)

    def changed(self, **fields: Any) -> Record:
        """Like `dataclasses.replace`, but several times as fast. The grader changes each record that it reads."""
        if unknown := fields.keys() - self.__dataclass_fields__.keys():
            raise TypeError(f"a record has no field {min(unknown)}")
        record = object.__new__(type(self))
        vars(record).update(vars(self), **fields)
        record.__post_init__()
        return record


class Kind(NamedTuple):
    """Failures of one kind differ only in numbers."""

    test: str
    cause: Cause
    message: str

    @classmethod
    def of(cls, test: str, cause: Cause, message: str) -> Kind:
        return cls(test, cause, without_numbers(message))


def without_numbers(message: str) -> str:
    """Replace all numbers and hexadecimal addresses, so that messages which differ only in them are equal."""
    return re.sub(r"\b(0x)?(?=[a-f]*\d)[0-9a-f]+\b|\d+", "N", message)


_encoder = msgspec.json.Encoder()
_decoder = msgspec.json.Decoder(Record)


def to_line(record: Record) -> bytes:
    """Encode a record as a line of JSON, without the newline."""
    return _encoder.encode(record)


def from_line(line: bytes) -> Record:
    """Decode a line that `to_line` has written, in this or an earlier release. Raises ValueError."""
    return converted(_decoder.decode(line))


def cause_of(e: BaseException) -> Cause:
    """The cause of a failure that raised `e`.

    Exceptions from a simulated world are recognised by name, because the world has its own copies of their classes.
    """
    given: Cause | None = getattr(e, "cause", None)
    if given in CAUSES:
        return given  # set by LabFailure, RaceFound, SolutionError and others
    if verdict := _VERDICTS.get(type(e).__name__):
        return verdict
    if isinstance(e, MemoryError):
        return "memory"
    if any(frame.f_globals.get("__name__") == "pytest_timeout" for frame, _ in traceback.walk_tb(e.__traceback__)):
        return "timeout"
    return "died" if isinstance(e, Exception) else "harness"


_VERDICTS: dict[str, Cause] = {"Deadlock": "deadlock", "Spin": "spin", "Unsupported": "unsupported"}  # of labsim


def is_harm(e: BaseException) -> bool:
    """Whether a failure is a contradiction in what the API has returned, which is wrong in every design."""
    from labrpc.harness.failures import kind_of  # not above: every project loads this module

    if cause_of(e) == "paper":
        return vars(e).get("breaks_safety") is True  # of PaperBroken
    return kind_of(e) in WRONG_RESULTS


def message_of(e: BaseException) -> str:
    """The lab's message, or the exception, as one sanitized line."""
    if isinstance(e, AssertionError) and hasattr(e, "message"):  # LabFailure, or a simulated world's copy of it
        return shown(str(e.message))
    try:
        first_line = str(e).partition("\n")[0]
    except Exception:  # the solution's own class may raise anything
        first_line = ""
    if type(e) is AssertionError and (frames := traceback.extract_tb(e.__traceback__, -1)):
        statement = frames[0].line or ""
        if not e.args:  # pytest adds the values only in files of tests
            first_line = statement
        elif first_line.startswith("assert ") and statement.startswith("assert ") and statement != first_line:
            first_line += f", in `{statement}`"
    named = hasattr(e, "cause") or isinstance(e, pytest.fail.Exception) or first_line.startswith(type(e).__name__)
    return shown(first_line if named else f"{type(e).__name__}: {first_line}")


def facts_of(e: BaseException) -> str:
    """The whole text of an exception, sanitized."""
    try:
        return shown(str(e), MAX_FACTS)
    except Exception:  # the solution's own class may raise anything
        return type(e).__name__


# --- records that have only the documented fields ---


def converted(record: Record) -> Record:
    """Complete the findings of a record from its documented fields. Earlier releases and the grader keep only those."""
    findings = record.all_findings or tuple(_findings_in_fields(record))
    is_named = record.mistake or record.mistake_kind or record.mistake_place
    has_evidence = record.code or record.facts or record.groups or record.shown_code
    is_explained = is_named or has_evidence
    if is_explained and record.failure is NO_FAILURE:
        findings = (_failure_in_fields(record), *findings)
    if findings == record.all_findings and record.similar is None:
        return record
    return record.changed(all_findings=findings, similar=record.similar and converted(record.similar))


def _failure_in_fields(record: Record) -> StoredFinding:
    return replace(
        NO_FAILURE,
        kind=record.mistake_kind or record.mistake,
        place=record.mistake_place,
        facts=record.facts,
        fact_ranks=record.fact_ranks,
        fact_code=record.fact_code,
        code=record.code,
        shown_code=record.shown_code,
        table=record.groups,
    )


def _findings_in_fields(record: Record) -> Iterator[StoredFinding]:
    yield from map(likely_cause, record.causes)
    for number, text in enumerate(record.broken):
        yield StoredFinding("".join(record.broken_rules[number : number + 1]), "proved", "", text, found_by="rules")
    printed = {finding.text: finding for finding in map(printed_warning, record.lines) if finding}
    for number, text in enumerate(record.warnings):
        kind = "".join(record.warning_kinds[number : number + 1]) or "Warning"
        found_by: FoundBy = "python" if kind.endswith("Warning") else "rules"
        printed.pop(text, None)
        yield warning_of(kind, text, found_by)
    for text in record.remarks:
        found_by = "rules" if printed.pop(text, None) else "python"
        yield warning_of(text.partition(":")[0], text, found_by, counts=False)
    yield from printed.values()
    yield from record.findings
