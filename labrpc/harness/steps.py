"""The lines of a trial's log (Trial.events), with the facts that a report needs to shorten the log."""

from __future__ import annotations

from typing import Literal, Self

MAX_TEXT = 2000  # characters

StepKind = Literal["", "start", "crash", "connect", "disconnect", "agreement", "hold", "failure", "end", "thread"]
"""After a step of the kind "end", each of the kind "thread" describes where threads of the solution are."""


class Step(str):
    """A line such as "   1.204 s  disconnect 2". `server` is the one that was started, crashed or (dis)connected."""

    seconds: float
    kind: StepKind
    server: int | None

    def __new__(cls, seconds: float, text: str, kind: StepKind = "", server: int | None = None) -> Self:
        step = super().__new__(cls, f"{seconds:8.3f} s  {text[:MAX_TEXT]}")
        step.seconds, step.kind, step.server = seconds, kind, server
        return step

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        return str, (str(self),)  # a copy has only the text
