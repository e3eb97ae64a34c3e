"""A fact, and the lines in which the chosen facts are shown."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from labrpc.harness.wording import one_line
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Origin, Owner
from labwatch.state.values import ABSENT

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
    is_source: bool = False  # whether its line has computed the value that a finding is about
    is_routine: bool = False  # whether correct runs have it, too: a first value, or an early `return` not taken
    notes: tuple[str, ...] = ()  # stand for `text` below the line's code, the most telling one first

    @classmethod
    def at(cls, origin: Origin, owner: Owner | None, text: str) -> Fact:
        return cls(origin.time, owner, text, origin.stack)

    def __str__(self) -> str:
        time = f"{'before ' if self.is_earlier else ''}{self.time:.3f} s"
        parts = time, str(self.owner or ""), one_line(self.text, MAX_TEXT), describe_place(self.stack, self.callers)
        line = "  ".join(filter(None, parts))
        return f"{self.heading}: {line}" if self.heading else line


def describe_change(change: Change) -> str:
    is_first = change.old is ABSENT and len(change.path) == 1
    text = str(change)
    if change.is_initial and change.origin.stack:
        text += " at the restart" if change.owner.incarnation > 1 else " at the start"
    elif is_first and not change.is_initial:
        text += ", a new field"  # whose name may be misspelt
    return text


def describe_place(stack: Sequence[Line], callers: int = 1) -> str:
    """Name the line and its callers, because a correct helper may have been called by mistake."""
    lines = [line for line in stack if not line.function.startswith("<")] or stack  # such as <listcomp>
    if not lines:
        return ""
    named = lines[:1] if lines[0].function == "__init__" else lines[: 1 + callers]
    return "in " + " from ".join(f"{line.function} ({line})" for line in named)


def as_lines(facts: Iterable[Fact]) -> list[str]:
    """Return the first MAX_FACTS facts in the order of time."""
    return [str(fact) for fact in in_order_of_time(first_facts(facts))]


def in_order_of_time(facts: Iterable[Fact]) -> list[Fact]:
    return sorted(facts, key=lambda fact: (not fact.heading, fact.time, fact.position))


def first_facts(facts: Iterable[Fact]) -> list[Fact]:
    """Return the first MAX_FACTS facts. Changes by one execution of a line count as one fact."""
    chosen: dict[object, Fact] = {}
    seen: list[tuple[float, Sequence[Line]]] = []
    for fact in dict.fromkeys(facts):
        key = (fact.time, fact.owner, fact.stack) if fact.stack else fact
        if fact.position != math.inf and any((fact.position, stack) in seen for stack in (fact.stack, ())):
            continue  # the same change or decision, in other words
        seen.append((fact.position, fact.stack))
        if key in chosen:
            first, second = sorted((chosen[key], fact), key=lambda each: each.position)
            notes = (*(first.notes or [first.text]), *(second.notes or [second.text]))
            chosen[key] = replace(first, text=f"{first.text}; {second.text}", notes=notes, heading=chosen[key].heading)
        elif len(chosen) == MAX_FACTS:
            break
        else:
            chosen[key] = fact
    return list(chosen.values())
