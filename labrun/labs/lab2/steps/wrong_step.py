"""A step that breaks an invariant."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Certainty
from labwatch.source import Line
from labwatch.state.recording import Change, Decision


@dataclass(frozen=True, eq=False)
class WrongStep:
    """A wrong change, or the lack of a change."""

    kind: str
    observation: str
    question: str = ""
    _: KW_ONLY
    event: j.Event  # the last one before the step, or the one that shows that the step was wrong
    change: Change | None = None  # to blame
    shows_condition: bool = False  # whether the condition that has allowed the change is the likely mistake
    decision: Decision | None = None  # to blame, if nothing has changed
    line: Line | None = None  # to blame, if there is neither
    context: Sequence[Change | j.Saved | Fact | None] = ()  # worth showing with the step
    places: Sequence[Line | None] = ()  # further functions to look at
    ignored_reply: str = ""  # its kind of RPC; the functions that get its term are worth a look, too
    certainty: Certainty = "proved"
    has_effect: bool = True  # whether the run went on in a way that lets the step explain a failure

    @property
    def stack(self) -> tuple[Line, ...]:
        """The blamed line and its callers."""
        if self.change and self.change.origin.stack:
            return self.change.origin.stack
        line = self.decision.line if self.decision else self.line
        return (line,) if line else ()
