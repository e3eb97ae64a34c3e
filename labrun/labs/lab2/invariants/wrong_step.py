"""Make the finding of a transition that breaks an invariant."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import WRONG_STEP, Certainty, Finding
from labwatch.source import Line
from labwatch.state.recording import Change, Decision


def wrong_step(
    kind: str,
    observation: str,
    question: str = "",
    *,
    event: j.Event,
    change: Change | None = None,
    decision: Decision | None = None,
    line: Line | None = None,
    context: Iterable[Change | j.Saved | Fact | None] = (),
    places: Sequence[Line | None] = (),
    lines: Sequence[Line] = (),
    certainty: Certainty = "proved",
    has_effect: bool = True,
) -> Finding:
    """Return the finding of a wrong change, or of the lack of a change.

    `event` is the last one before the transition, or the one that shows that the transition was wrong. The finding
    blames the line of `change`, or else that of `decision`, or else `line`. `context` is worth showing with the
    transition.
    """
    stack = change.origin.stack if change else ()
    stack = stack or tuple(filter(None, [decision.line if decision else line]))
    server = j.name_of(event.server) if isinstance(event, j.OfServer) else None
    wrong = change or decision or Fact(event.time, server, kind, stack)
    named = [each for each in stack if not each.function.startswith("<")] or stack  # such as <listcomp>
    return Finding(
        observation,
        question,
        kind=kind,
        family=WRONG_STEP,
        certainty=certainty,
        has_effect=has_effect,
        events=[event],
        servers=[wrong.owner.server] if isinstance(wrong, Change | Decision) else (),
        times=[wrong.time],
        blamed=named[0] if named else None,
        lines=lines,
        places=[*named[:2], *places],
        recorded=[wrong, *(each for each in context if each and each is not wrong)],
    )
