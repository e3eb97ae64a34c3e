"""Written scenarios: short lab tests, each for one rule of the paper or the assignment.

To add one, write a function in a lab's folder `scenarios`:

    @LATE_MESSAGES.scenario("Figure 2, AppendEntries, step 3", about=KEEPS_ENTRIES)
    def keeps_entries_after_a_late_heartbeat(make_config: Callable[..., Config]) -> None:
        '''A heartbeat arrives after a newer entry is committed.'''
        with make_config(3) as cfg, cfg.scenario as scenario:
            ...

The name says the rule, and the docstring the *situation* that the scenario sets up. The waits of `cfg.scenario` tell
whether it has reached that situation. A failure prints the function's body as a test, so the body may use no name of
its module. A subject runs its scenarios in the order of the file, so put the simplest first.

`about` lists the rules and wrong steps that the scenario tests. If breaking one of them is unsafe, go on until a
solution that has broken it does harm (labrun.hunt.harm).

A *sweep* is a function with further arguments, which runs once for each of its cases. Its docstring has the names of
the arguments in braces.
"""

import inspect
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labrun.hunt.scenario import Arguments, Scenario
from labrun.run.stalls import NO_LINE

Function = Callable[..., object]


class Learned(NamedTuple):
    """The cases of a sweep that depend on the solution, such as one for each message of its design."""

    learn: Function | None  # a scenario that watches the solution. None for the sweep's own, with `arguments`
    cases_of: Callable[[Sequence[Any]], Iterable[Arguments]]  # gets the result of `learn` (`Outcome.learned`)
    without_cases: str  # why the sweep checks nothing if `learn` returns nothing
    arguments: Arguments = ()


EACH_HELD_LINE = Learned(
    learn=None,
    cases_of=lambda lines: [(str(line),) for line in lines],
    without_cases="the scenario did not reach the moment at which it stalls threads",
    arguments=(NO_LINE,),
)
"""The cases of a scenario that passes its argument `line` to `cfg.stalls.holding`.

A mistake between two critical sections shows only if a thread stalls at one line while one event happens. Random stalls
rarely meet that event, but a solution has few such lines, so a sweep can try them all.
"""


@dataclass(frozen=True, eq=False)
class Written:
    """A written scenario."""

    function: Function
    subject: Subject
    source: str  # the place of its rule in the paper or the assignment
    cases: Sequence[Arguments] | Learned
    about: Sequence[str] = ()  # the names of rules, warnings and wrong steps

    @property
    def name(self) -> str:
        return self.function.__name__

    @property
    def title(self) -> str:
        return f"{self.name.replace('_', ' ')} ({self.source})"

    @property
    def learned(self) -> Learned | None:
        return self.cases if isinstance(self.cases, Learned) else None

    def function_of(self, case: Scenario) -> Function:
        learn = self.learned.learn if self.learned and case.learns else None
        return learn or self.function

    def arguments_of(self, case: Scenario) -> dict[str, int | str]:
        """Return the arguments that follow `make_config`, by their names."""
        _, *names = inspect.signature(self.function_of(case)).parameters
        return dict(zip(names, case.arguments, strict=False))

    def situation_of(self, case: Scenario) -> str:
        """Return the docstring for a case, as a part of a sentence. It differs between the cases."""
        text = " ".join((self.function_of(case).__doc__ or "").split()).removesuffix(".")
        if case.arguments:
            text = text.format_map(self.arguments_of(case)).replace(f"stall before {NO_LINE}", "do not stall")
        return text[0].lower() + text[1:]


@dataclass(eq=False)
class Subject:
    """One line of the checklist. `part` is the first part that needs its rules."""

    part: str
    name: str
    scenarios: list[Written] = field(default_factory=list)

    def scenario[F: Function](
        self, source: str, *, about: Sequence[str] = (), cases: Sequence[Arguments] | Learned = ((),)
    ) -> Callable[[F], F]:
        """Add a function to this subject. `source` is the place of its rule in the paper or the assignment."""

        def add(function: F) -> F:
            self.scenarios.append(Written(function, self, source, cases, about))
            return function

        return add
