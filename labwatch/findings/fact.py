"""A fact, and the lines in which the chosen facts are shown."""

import math
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Owner
from labwatch.state.values import ABSENT
from labwatch.state.visits import Visit
from labwatch.wording import one_line

MAX_FACTS = 6
MAX_TEXT = 400  # characters


@dataclass(frozen=True)
class Fact:
    """Something that an owner did. `stack` has the solution's lines, innermost first."""

    time: float
    owner: Owner | str | None  # a clerk is named after its client, as in the failure's message
    text: str
    stack: tuple[Line, ...] = ()
    position: float = math.inf  # among the recorded changes; a fraction lies between two. It orders equal times
    heading: str = ""  # such as "first wrong step"; a fact with one is shown above the others
    callers: int = 1  # that are named
    is_earlier: bool = False  # whether it happened at some time before `time`, when the recording began
    has_code: bool = False  # whether the text quotes its condition
    is_source: bool = False  # whether its line has made the value that a finding is about
    is_routine: bool = False  # whether correct runs have it, too: a first value, or an early `return` not taken
    notes: tuple[str, ...] = ()  # stand for `text` below the line's code, the most telling one first
    visit: Visit = field(default=(), compare=False)  # of the innermost line

    @classmethod
    def at(cls, origin: Origin, owner: Owner | str | None, text: str) -> Fact:
        return cls(origin.time, owner, text, origin.stack, visit=origin.visit)

    @classmethod
    def note(cls, text: str) -> Fact:
        """Return a fact about the whole trial."""
        return cls(math.inf, None, text)

    def __str__(self) -> str:
        if self.time == math.inf:
            return self.text
        time = f"before {self.time:.3f} s" if self.is_earlier else f"{self.time:.3f} s"
        parts = time, str(self.owner or ""), one_line(self.text, MAX_TEXT), describe_place(self.stack, self.callers)
        line = "  ".join(part for part in parts if part)
        return f"{self.heading}: {line}" if self.heading else line


def describe_change(change: Change) -> str:
    """Describe a change, and say if it gives a field its first value."""
    if change.is_initial:
        if not change.origin.stack:  # the value is from before the recording began
            return str(change)
        return f"{change} at the restart" if change.owner.incarnation > 1 else f"{change} at the start"
    if change.old is ABSENT and len(change.path) == 1:
        return f"{change}, a new field"  # whose name may be misspelt
    return str(change)


def describe_place(stack: Sequence[Line], callers: int = 1) -> str:
    """Name a line and some of its callers, because a correct helper may have been called by mistake.

    A constructor is named without its callers.
    """
    if not stack:
        return ""
    named_frames = [line for line in stack if not line.function.startswith("<")]  # unlike <listcomp>
    lines = named_frames or stack
    if lines[0].function == "__init__":
        callers = 0
    return "in " + " from ".join(f"{line.function} ({line})" for line in lines[: 1 + callers])


def in_order_of_time(facts: Iterable[Fact]) -> list[Fact]:
    """Sort facts as a report prints them. A fact with a heading comes before all others."""
    return sorted(facts, key=lambda fact: (not fact.heading, fact.time, fact.position))


def first_facts(facts: Iterable[Fact]) -> list[Fact]:
    """Return the first MAX_FACTS different facts. Changes by one execution of a line are joined into one fact."""
    chosen: dict[object, Fact] = {}  # by the execution of a line
    for fact in _without_repetitions(facts):
        execution = (fact.time, fact.owner, fact.stack) if fact.stack else fact
        if execution in chosen:
            chosen[execution] = _joined(chosen[execution], fact)
        elif len(chosen) < MAX_FACTS:
            chosen[execution] = fact
        else:
            break
    return list(chosen.values())


def own_facts(facts: Iterable[Fact], references: Container[str]) -> Iterator[Fact]:
    """Move each fact inside a reference solution to the user's line that has called it, or else leave it out."""
    for fact in facts:
        stack = tuple(line for line in fact.stack if line.file not in references)
        if stack == fact.stack:
            yield fact
        elif stack and stack[0] == fact.stack[0]:
            yield replace(fact, stack=stack)
        elif stack:
            yield replace(fact, stack=stack, has_code=False, visit=())


def _without_repetitions(facts: Iterable[Fact]) -> Iterator[Fact]:
    """Leave out equal facts, and facts that describe the same change or decision as an earlier one in other words."""
    described: set[tuple[float, tuple[Line, ...]]] = set()  # positions, each with the stack of its fact
    for fact in dict.fromkeys(facts):
        if fact.position != math.inf:
            # The fact that a field still has its first value has no stack, and stands for the change that gave it.
            if (fact.position, fact.stack) in described or (fact.position, ()) in described:
                continue
            described.add((fact.position, fact.stack))
        yield fact


def _joined(chosen: Fact, other: Fact) -> Fact:
    """Join two facts of one line, such as `self.term, self.vote = term, None`, in the order of their changes."""
    first, second = sorted((chosen, other), key=lambda fact: fact.position)
    notes = (*(first.notes or [first.text]), *(second.notes or [second.text]))
    return replace(first, text=f"{first.text}; {second.text}", notes=notes, heading=chosen.heading)
