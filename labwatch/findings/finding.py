"""A finding about a trial, the families of findings, and the detectors that yield them.

    @diagnosis("split votes", SYMPTOM)
    def split_votes(trial: RaftModel) -> Iterator[Finding]:
        if ...:
            yield Finding("in 5 of 6 terms no candidate won", "are election timeouts random?")

A question must not ask what the trial shows. `asking` takes its parts as `Subquestion`s, and leaves out the answered
ones. Nor may it presume what the trial lacks: one about a lock `rests_on` a lock (labwatch.detectors.premises).

A lab runs its detectors with causes before their effects, and a diagnosis runs with the others of its family. A finding
`explains` the kinds and families that follow from it, and a later one of these is left out.
"""

import importlib
import pkgutil
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from enum import Enum, IntEnum, auto
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

if TYPE_CHECKING:
    from labwatch.findings.fact import Fact
    from labwatch.journal import Event, Saved
    from labwatch.source.lines import Line
    from labwatch.state.recording import Branch, Change

Certainty = Literal["proved", "warning", "suspected"]
"""The level of a finding. A broken rule is proved. A warning is safe behaviour that no correct solution shows.

Only these two can cost points.
"""


class Family(Enum):
    """A group of kinds that have the same place in the chain from a mistake to a failure."""

    CONTEXT = auto()  # a circumstance of the run, such as an exception or a standstill of the machine
    SLIP = auto()  # a remark: a mistake that the source alone shows, or an unlinked one in a report without a cause
    PITFALL = auto()  # a Python mistake, whose finding names the line
    DEFECT = auto()  # a mistake whatever else happened
    WRONG_STEP = auto()  # a step that no correct server takes, such as a broken rule
    WARNING = auto()  # safe behaviour with which the servers disturb each other
    SYMPTOM = auto()  # something that should have happened, and did not
    STAGE = auto()  # the first stage that has not happened. If the symptoms are explained, only its facts are shown
    HINT = auto()  # advice that explains no failure


CONTEXT, SLIP, PITFALL, DEFECT, WRONG_STEP, WARNING, SYMPTOM, STAGE, HINT = Family

CONSEQUENCES: dict[Family, Iterable[Family]] = {
    PITFALL: Family,
    DEFECT: (HINT,),
    WRONG_STEP: (WRONG_STEP, WARNING, SYMPTOM, STAGE, HINT),
    WARNING: (HINT,),
    SYMPTOM: (SYMPTOM, HINT),
    STAGE: (STAGE,),
}
"""The families that may follow from each finding of a family."""


class Link(IntEnum):
    """How well the trial connects a finding with its failure. labwatch.findings.links decides."""

    NONE = auto()
    POSSIBLE = auto()
    PROVED = auto()


MAX_UNLINKED = 20  # findings of one detector, after which the search for a linked one ends

STRICT = "this rule is stricter than safety"
"""A caveat for a rule that the protocol requires, although a server can break it without a wrong result."""

SHARED_OBJECT = "shared object"  # the kind of a finding about one object in two fields
EXCEPTION = "exception"
"""The kind of the finding with the line that has raised the exception of a failure."""

ORIGIN = "origin of a value"
"""The kind of the finding with the line that has made a wrong value (labwatch.findings.origins)."""

LAST_SET = "last set"
"""The kind of the finding with the lines that have set the values of an exception, if these may be right."""

LOCK_CYCLE, LOCK_TAKEN_TWICE = "lock cycle", "lock taken twice"
"""The kinds of findings about threads that wait for each other's locks, or for their own."""

STALLED = "stalled thread"
"""The kind of the finding with the stalls that a failure needs (labwatch.findings.stalls)."""

FLOOD = "RPCs without a pause"
"""The kind of a finding that the solution keeps the machine busy with its RPCs (labrun.run.busy_machine)."""


type Premise = Callable[[Any], object]
"""Tells from the model of a trial whether something exists in it, such as a lock."""


class Stack(NamedTuple):
    """The solution's calls in one thread."""

    end: str  # what they have led to, such as "the exception"
    lines: Sequence[Line]  # innermost first
    values: str = ""  # in the innermost call
    is_whole: bool = True  # otherwise calls between the lines are unknown


@dataclass(frozen=True)
class Finding:
    """Something that a rule, an invariant or a detector has seen in a trial.

    Code reads only the fields, never the words of the observation. So a finding lists the servers, times and lines that
    its words name, unless its events have them. Without an observation, it only has facts or consequences.
    """

    observation: str = ""  # true of this trial
    question: str = ""  # a guess at the mistake
    _: KW_ONLY
    rests_on: Sequence[Premise] = ()  # the facts that the question presumes; without one of them, it is left out
    kind: str = ""  # a short name, such as "two votes"
    family: Family = DEFECT
    certainty: Certainty = "suspected"
    preamble: tuple[str, ...] = ()  # phrases before the observation, such as "in the Raft"
    group: range | None = None  # its servers, if the trial has several groups
    has_effect: bool = False  # of a wrong step: whether the run went on in a way that lets it explain later trouble
    refutation: str = ""  # of a wrong step: a fact of the run that contradicts its sentence, so it is not reported
    link: Link = Link.POSSIBLE  # NONE or PROVED, if its detector has seen whether it had an effect
    is_about_operation: bool = False  # whether its detector has begun at the failed operation, its handler or its entry
    needs_restart: bool = False  # whether it can do harm only after a restart
    only_delays: bool = False  # whether its only possible effect is that servers are slow
    explains: tuple[str | Family, ...] = ()  # what follows from it, besides the CONSEQUENCES of its family
    events: Sequence[Event] = ()  # the first and the last one contradict each other; those in between are context
    servers: Sequence[int] = ()  # the main one first
    times: Sequence[float] = ()  # s
    variables: Sequence[str] = ()  # the lab's names for the fields that the events depend on, the main one first
    fields: Sequence[str] = ()  # further ones, in the solution's own names
    places: Sequence[Line | None] = ()  # lines in the functions to look at
    blamed: Line | None = None  # a line that looks wrong in the source; it explains nothing unless it has run
    quoted: Line | None = None  # a line whose code the report shows, if none is blamed
    lines: Sequence[Line | None] = ()  # further lines to show
    inputs: Sequence[Line] = ()  # the lines that have computed the local variables behind `quoted`
    stack: Stack | None = None  # of the thread that it is about
    notes: Sequence[str] = ()  # true sentences that accuse nothing. They follow the stack
    facts: Sequence[Fact] = ()  # if the detector has read the recording itself
    table: Sequence[Sequence[str]] = ()  # the state of the servers at the failure
    caption: str = ""  # of a table that follows the code, if it fits. A table without one precedes the causes
    repetition: Finding | None = None  # of a rule's finding: the last one of the same kind
    recorded: Sequence[Change | Branch | Saved | Fact] = ()  # of a wrong step: the step itself, and then its context

    def __post_init__(self) -> None:
        if self.servers:
            return
        servers = []  # of the events; the last event is the main one
        for event in reversed(self.events):
            server = getattr(event, "server", None)
            if server is not None and server not in servers:
                servers.append(server)
        object.__setattr__(self, "servers", tuple(servers))  # the class is frozen

    @property
    def period(self) -> tuple[float, float] | None:
        """The first and the last time (s) that the finding is about. Its facts count only if it has no other times."""
        times = [*self.times, *(event.time for event in self.events)]
        if not times:
            times = [fact.time for fact in self.facts if not fact.is_routine]
        return (min(times), max(times)) if times else None

    @property
    def is_exception(self) -> bool:
        """Whether it has the solution's line that has raised the failure's exception."""
        return self.kind == EXCEPTION and self.quoted is not None

    @property
    def is_other_mistake(self) -> bool:
        """Whether it is certainly a mistake, but nothing links it to the failure."""
        return self.link is Link.NONE and self.certainty == "proved"

    def after(self, phrase: str) -> Finding:
        """Return the finding with a phrase before its sentence."""
        return replace(self, preamble=(phrase, *self.preamble))

    @property
    def consequences(self) -> set[str | Family]:
        """The kinds and families that are not worth showing after this finding."""
        return {self.kind, *self.explains, *CONSEQUENCES.get(self.family, ())}

    @property
    def with_kind(self) -> str:
        """The text of a warning or a hint, as in "needless election: server 2 started ..."."""
        return f"{self.kind}: {self.observation}"


class Subquestion(NamedTuple):
    """One thing that a solution may have failed to do, and the functions to look at for it."""

    question: str  # such as "does the leader advance commitIndex"
    is_done: bool = False  # whether the journal or the recording shows that the code has done it
    places: Sequence[Line | None] = ()


def asking(finding: Finding, *parts: Subquestion) -> Finding:
    """Return a finding with the questions that its trial has not answered, and with their functions first."""
    open_parts = [part for part in parts if not part.is_done]
    questions = [part.question for part in open_parts]
    if len(questions) > 1:
        questions[-1] = f"and {questions[-1]}"
    places = [place for part in open_parts for place in part.places]
    return replace(finding, question=f"{', '.join(questions)}?" if questions else "", places=[*places, *finding.places])


@dataclass(frozen=True)
class Detector[Model]:
    """A function that looks for one kind of mistake in a model. It yields its most telling finding first."""

    find: Callable[[Model], Iterable[Finding]]
    kind: str
    family: Family
    explains: tuple[str | Family, ...] = ()
    is_diagnosis: bool = False

    def __call__(self, model: Model) -> Iterator[Finding]:
        for found in self.find(model):
            explains = (*self.explains, *found.explains)
            yield replace(found, kind=found.kind or self.kind, family=self.family, explains=explains)


def detects[Model](
    kind: str, family: Family, *, explains: tuple[str | Family, ...] = ()
) -> Callable[[Callable[[Model], Iterable[Finding]]], Detector[Model]]:
    """Make a function a detector. Its findings get this family, and this kind unless they have their own."""
    return lambda find: Detector(find, kind, family, explains)


def diagnosis[Model](
    kind: str, family: Family, *, explains: tuple[str | Family, ...] = ()
) -> Callable[[Callable[[Model], Iterable[Finding]]], Detector[Model]]:
    """Like `detects`, for a detector that needs no place of its own in its lab's order. `diagnoses_in` finds it."""
    return lambda find: Detector(find, kind, family, explains, is_diagnosis=True)


def diagnoses_in(package: str, *families: Family) -> list[Detector[Any]]:
    """Return a package's diagnoses of some families, in the order of their files and their definitions."""
    found = []
    for file in pkgutil.iter_modules(sys.modules[package].__path__, f"{package}."):
        for value in vars(importlib.import_module(file.name)).values():
            is_wanted = isinstance(value, Detector) and value.is_diagnosis and value.family in families
            if is_wanted and value not in found:  # one file may import another's diagnosis
                found.append(value)
    return found


def only_if[Model](applies: Callable[[Model], object], *detectors: Detector[Model]) -> list[Detector[Model]]:
    """Return detectors that look only at the models to which a condition applies."""

    def restrict(detector: Detector[Model]) -> Detector[Model]:
        return replace(detector, find=lambda model: detector.find(model) if applies(model) else ())

    return [restrict(detector) for detector in detectors]


def about_operation[Model](*detectors: Detector[Model]) -> list[Detector[Model]]:
    """Return detectors whose findings say that they are about the failed operation."""

    def mark(detector: Detector[Model]) -> Detector[Model]:
        def find(model: Model) -> Iterator[Finding]:
            for finding in detector.find(model):
                yield replace(finding, is_about_operation=True)

        return replace(detector, find=find)

    return [mark(detector) for detector in detectors]


def first_missing[Model](stages: Iterable[Detector[Model]], model: Model) -> Finding | None:
    """Return the finding of the first stage that has not happened. Each stage may rely on those before it."""
    for stage in stages:
        for finding in stage(model):
            return finding
    return None


@dataclass(frozen=True)
class Broken:
    """A broken rule in a journal's header. `events` are the numbers of the two events that contradict each other."""

    rule: str  # a short name, such as "two votes"
    message: str
    time: float  # s, of the second event
    events: tuple[int, int]

    @classmethod
    def of(cls, proved: Finding) -> Broken:
        first, second = proved.events[0], proved.events[-1]
        return cls(proved.kind, proved.observation, second.time, (first.number, second.number))


def no_cause(error: Exception) -> str:
    return f"unknown, because a diagnosis failed; {_ask_to_report(error)}"


def no_facts(error: Exception) -> str:
    return f"field changes are not shown; {_ask_to_report(error)}"


def _ask_to_report(error: Exception) -> str:
    place = traceback.extract_tb(error.__traceback__)[-1]
    return f"please report this internal error: {error!r} at {Path(place.filename).name}:{place.lineno}"
