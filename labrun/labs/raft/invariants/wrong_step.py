"""Make the finding of a transition that breaks an invariant."""

from collections.abc import Iterable, Sequence

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.finding import WRONG_STEP, Certainty, Finding, Premise
from labwatch.source import Line
from labwatch.state.recording import Branch, Change


def wrong_step(
    kind: str,
    observation: str,
    question: str = "",
    *,
    event: j.Event,
    rests_on: Sequence[Premise] = (),
    change: Change | None = None,
    decision: Branch | None = None,
    fact: Fact | None = None,
    line: Line | None = None,
    context: Iterable[Change | j.Saved | Fact | None] = (),
    places: Sequence[Line | None] = (),
    lines: Sequence[Line] = (),
    certainty: Certainty = "proved",
    has_effect: bool = True,
    refutation: str = "",
) -> Finding:
    """Return the finding of a wrong change, or of the lack of a change.

    `event` is the last one before the transition, or the one that shows that the transition was wrong. The finding
    blames the first that it gets of `change`, `decision`, `fact` and `line`. The report shows the items of `context`
    with the transition; an item may be None. The other parameters are fields of Finding.
    """
    stack = _blamed_stack(change, decision, fact, line)

    culprit: Change | Branch | Fact | None = change or decision
    servers: Sequence[int]
    if isinstance(culprit, Change | Branch):
        servers = [culprit.owner.server]
    else:
        # The recording has nothing to show for a missing change, so a fact stands for it.
        server_name = j.name_of(event.server) if isinstance(event, j.OfServer) else None
        culprit = fact or Fact(event.time, server_name, kind, stack)
        servers = ()  # a Finding then takes the server from its event

    # Prefer the functions that the student has named to frames such as <listcomp> and <lambda>.
    named_frames = [frame for frame in stack if not frame.function.startswith("<")]
    frames = named_frames or stack
    recorded_context = [item for item in context if item and item is not culprit]
    return Finding(
        observation,
        question,
        rests_on=rests_on,
        kind=kind,
        family=WRONG_STEP,
        certainty=certainty,
        has_effect=has_effect,
        refutation=refutation,
        events=[event],
        servers=servers,
        times=[culprit.time],
        blamed=frames[0] if frames else None,
        lines=lines,
        places=[*frames[:2], *places],  # the blamed line and its caller come first
        recorded=[culprit, *recorded_context],
    )


def _blamed_stack(
    change: Change | None, decision: Branch | None, fact: Fact | None, line: Line | None
) -> tuple[Line, ...]:
    """Return the line to blame and its known callers, innermost first. A change that was found later has no stack."""
    if change and change.origin.stack:
        return change.origin.stack
    if decision:
        return (decision.line,)
    if fact and fact.stack:
        return fact.stack
    if line:
        return (line,)
    return ()
