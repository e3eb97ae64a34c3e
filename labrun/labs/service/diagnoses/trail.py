"""Follow a value that a server has confirmed and stored, up to the Get that lacks it.

A trail is a list of steps: the confirmation, each removal, and in part 4B the transfers. Its sentence has all of them
with their lines, and its excerpts show the step that looks wrong.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labrun.labs.service.diagnoses.copies import Effect, effects_of, losses_in
from labrun.labs.service.diagnoses.execution import Execution
from labrun.labs.service.diagnoses.handling import Handler, lines_of
from labrun.labs.service.diagnoses.wrong_result import WrongResult
from labrun.labs.service.service_model import ServiceIndex
from labwatch.findings.fact import Fact
from labwatch.findings.finding import SYMPTOM, Finding, detects
from labwatch.source import Line

LOST_VALUE = "lost value"


class ValueEvent(NamedTuple):
    """Something that happened to a value. The most telling one of its facts comes first."""

    time: float  # s
    text: str
    facts: Sequence[Fact] = ()

    def __str__(self) -> str:
        actions = [fact for fact in self.facts if not fact.has_code]  # unlike conditions
        lines = lines_of(actions or self.facts)
        return f"{self.text} at {self.time:.3f} s" + (f" ({lines[0]})" if lines else "")


def describe_trail(
    steps: Sequence[ValueEvent],
    question: str,
    *,
    suspects: Sequence[ValueEvent] = (),
    ending: str = "",
    places: Sequence[Line | None] = (),
) -> Finding:
    """Return a finding that shows the code of the `suspects`.

    Its sentence has the first step, which names the write, then the others in the order of time, and then `ending`.
    """
    in_order = [steps[0], *sorted(steps[1:], key=lambda step: step.time)]
    facts = [fact for step in (*suspects, *in_order[::-1]) for fact in step.facts]
    return Finding(
        "; ".join(filter(None, (*map(str, in_order), ending))),
        question,
        kind=LOST_VALUE,
        places=[*(line for step in suspects for line in lines_of(step.facts)[:1]), *places],
        lines=[line for step in suspects for line in lines_of(step.facts)],
        facts=facts,
        times=[step.time for step in steps],
    )


def confirmation_step(result: WrongResult) -> ValueEvent:
    """Describe the reply after which the lost write has returned."""
    write = result.write
    answer = result.answer(write)
    assert write is not None
    assert answer is not None
    handler = Handler.of(result.service_of(write), answer)
    facts = handler.reply_line("confirmed the write") or handler.last_decisions()[:1]
    return ValueEvent(answer.ended, f"server {answer.server} confirmed {write.as_call}", facts)


def removal_steps(service: ServiceIndex, losses: Sequence[Effect]) -> list[ValueEvent]:
    """Describe the last loss at each line, with the condition that led to it."""
    state = service.trial.state
    if state is None:
        return []
    steps = []
    for loss in {loss.change.origin.line: loss for loss in losses}.values():
        decision = state.decision_behind(loss.change)
        facts = [loss.fact, state.decided(decision)] if decision else [loss.fact]
        verb = "restarted without" if loss.change.is_initial else "removed"
        steps.append(ValueEvent(loss.time, f"server {loss.change.owner.server} {verb} the value", facts))
    return sorted(steps, key=lambda step: step.time)


def answer_step(result: WrongResult) -> ValueEvent:
    """Describe the reply to the wrong Get."""
    answer = result.answer(result.read)
    assert answer is not None
    handler = Handler.of(result.service_of(result.read), answer)
    facts = [*handler.last_decisions()[:1], *handler.reply_line("answered the Get")]
    return ValueEvent(answer.ended, f"server {answer.server} answered the Get", facts)


@detects(LOST_VALUE, SYMPTOM)
def lost_in_one_group(result: WrongResult) -> Iterator[Finding]:
    """The group that has confirmed a write answers a Get without its value."""
    write, read = result.write, result.read
    answer = result.answer(read)
    if write is None or result.harm != "lost" or answer is None or result.answer(write) is None:
        return
    service = result.service_of(read)
    entries = service.applied_entries(write)
    effects = effects_of(service, answer.server, write, answer.ended)
    if effects and not is_only_appended(result):
        yield trail_at_reader(result, [confirmation_step(result)], effects)
    elif entries:
        execution = Execution.at(service, answer.server, entries[-1].index, until=answer.ended)
        facts = [effect.fact for effect in effects[-1:]]
        if execution and service.trial.state:
            facts += [*service.trial.state.facts(execution.stores[:1]), *execution.why(write)]
        observation = f"{read} lacks the effect of {write}, though entry {entries[0].index} of the log contains it"
        yield Finding(observation, kind="write has no effect", places=service.places.applying(), facts=facts)


def is_only_appended(result: WrongResult) -> bool:
    """Whether the Get shows the value of the lost write, which is a Put that has not replaced the older value."""
    return result.write.value in result.read.value


def trail_at_reader(
    result: WrongResult, steps: Sequence[ValueEvent], effects: list[Effect], question: str = ""
) -> Finding:
    """End a trail at the server that has answered the Get, and has had the value. `effects` are that server's.

    `question` is asked if a line has removed the value.
    """
    service, answer = result.service_of(result.read), result.answer(result.read)
    assert answer is not None
    removals = removal_steps(service, losses_in(effects))
    if removals:
        return describe_trail([*steps, *removals], question, suspects=removals[-1:])

    answered = answer_step(result)
    places = [*service.handler(result.read), *service.places.applying()]
    stored = next(effect for effect in effects if effect.times)
    storing = ValueEvent(stored.time, f"server {answer.server} stored the value", [stored.fact])
    if stored.time > answer.sent:
        question = "does the handler read the value only when its own operation has been applied?"
        ending = f"it had got the Get at {answer.sent:.3f} s already"
    else:
        question = "does the Get read the place where the write is stored, and does its result reach the clerk?"
        ending = "the server still had the value then"
    return describe_trail(
        [*steps, storing, answered], question, suspects=[answered, storing], ending=ending, places=places
    )


@detects("wrong result", SYMPTOM)
def unexplained_result(result: WrongResult) -> Iterator[Finding]:
    """No explanation applies. Say why the result is wrong, and show the lines that gave it."""
    answer = result.answer(result.read)
    if answer is None:
        yield Finding(result.unsaid)
        return
    service = result.service_of(result.read)
    effects = effects_of(service, answer.server, result.write, answer.ended) if result.write else []
    facts = [*(effect.fact for effect in effects[-1:]), *answer_step(result).facts]
    yield Finding(result.unsaid, facts=facts)
