"""Lead a mistake on to its harm, so that a student sees why the rule exists.

A rule usually breaks first in a scenario that is about something else, and does no harm there. The written scenarios
that name this rule go on until a solution that breaks it does harm, so the hunt runs them at once. A walk gets a few
other endings instead.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import islice

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.scenario import MAX_TRIES, Scenario
from labrun.hunt.walks import FINISH, Lines, pause_in, sleep, tidy
from labrun.hunt.written import Written

MAX_ENDINGS = 12  # of a walk. They have each bare majority of five servers
REACTION = 0.002  # s in which a server acts on the message that has broken a rule


def better_failure(target: Target, outcome: Outcome, run: Callable[[Written], Outcome | None]) -> Outcome | None:
    """Return a written scenario's failure that shows a mistake better than `outcome`. `run` returns its first failure.

    Harm is best. Without harm, a broken rule belongs to a scenario that is about this rule.
    """
    if outcome.is_harm and not is_off_topic(target, outcome):
        return None
    same_rule = None
    for written in target.plan.scenarios_about(*outcome.mistakes):
        failure = run(written) if written.name != outcome.scenario.name and not written.learned else None
        if failure and failure.is_harm:
            return failure
        if failure and failure.rule == outcome.rule:
            same_rule = same_rule or failure
    return same_rule if is_off_topic(target, outcome) and not outcome.is_harm else None


def is_off_topic(target: Target, outcome: Outcome) -> bool:
    """Whether a written scenario has broken a rule that only other scenarios are about."""
    rules = [outcome.rule] if outcome.rule else outcome.reported_rules
    # A rule may be broken by correct code, as when a voter compares a log from which a wrong step has removed an entry.
    names = [written.name for written in target.plan.scenarios_about(*rules, *outcome.wrong_steps)] if rules else []
    return bool(outcome.scenario.name and names) and outcome.scenario.name not in names


def on_topic_wrong_step(target: Target, outcome: Outcome) -> Outcome | None:
    """If a written scenario has passed with a wrong step that it is not about, show that in a scenario which is."""
    about_it = target.plan.scenarios_about(*outcome.wrong_steps)
    if outcome.kind or not outcome.scenario.name or outcome.scenario.name in (written.name for written in about_it):
        return None
    for written in about_it:
        if not written.learned:
            run = execute(target, target.cases_of(written)[0], outcome.seed, depth="steps")
            if set(run.wrong_steps) & set(outcome.wrong_steps):
                return run
    return None


def harmful_variant(target: Target, scenario: Scenario, outcome: Outcome) -> Outcome | None:
    """If a scenario has broken a rule without harm, return a similar run that does harm."""
    if outcome.is_harm or not outcome.rule:
        return None
    runs = (execute(target, *variant) for variant in _variants(target, scenario, outcome))
    return next((run for run in runs if run.is_harm), None)


def _variants(target: Target, scenario: Scenario, outcome: Outcome) -> Iterator[tuple[Scenario, int]]:
    """Yield scenarios with their seeds. Harm often depends on who wins an election, so another seed may lead to it."""
    if not scenario.name:
        for lines in islice(_continuations(target, scenario, outcome), MAX_ENDINGS):
            yield replace(scenario, lines=lines, passes_rules=True), outcome.seed
        return
    written = target.plan.written[scenario.name]
    if outcome.rule in written.about and not written.learned:
        for seed in range(outcome.seed, outcome.seed + MAX_TRIES):
            yield from ((case, seed) for case in target.cases_of(written) if (case, seed) != (scenario, outcome.seed))


def _continuations(target: Target, drawn: Scenario, outcome: Outcome) -> Iterator[Lines]:
    beginning = [drawn.lines[0]]
    for line, began in zip(outcome.lines, outcome.line_times, strict=False):
        time_left = outcome.rule_time - began
        if time_left < 0 or line == FINISH:
            break
        pause = pause_in(line)
        # The servers would repair the damage in the rest of the pause.
        beginning.append(line if pause is None else sleep(min(pause, time_left + REACTION)))
    for ending in target.plan.walks.endings(tuple(beginning)):
        yield tidy([*beginning, *ending])
    yield drawn.lines
