"""Print a scenario as a file with a lab test, which runs exactly as the scenario has run in its hunt.

    @getattr(pytest.mark, "2A")
    @pytest.mark.hunt(seed=57830)
    def TestHunt2A(make_config):
        with make_config(3) as cfg:
            cfg.walk.cut_off(0)
            cfg.sleep(1)

The body of a walk has the steps that it has taken. The body of a written scenario is copied from its function.
"""

import ast
import inspect
import textwrap

from labrun.hunt.execute import Outcome, Target
from labrun.hunt.scenario import Scenario
from labrun.hunt.written import Written


def as_test(target: Target, outcome: Outcome) -> str:
    """Return the text of the file."""
    marker = f"seed={outcome.seed}"
    if target.race_share is not None:
        marker += f", race={target.race_share}"
    if target.schedule != "random":
        marker += f', schedule="{target.schedule}"'
    head = [
        "import pytest",
        "",
        "",
        f'@getattr(pytest.mark, "{target.part}")',
        f"@pytest.mark.hunt({marker})",
        f"def {target.test}(make_config):",
    ]
    scenario = outcome.scenario
    if scenario.name:  # a written scenario; a walk has no name
        body = _body_of(target.plan.written[scenario.name], scenario)
    else:
        body = [f"    # {line}" for line in target.plan.walks.explain_numbers([scenario.lines[0], *outcome.lines])]
        body.append(textwrap.indent(target.body_to_repeat(outcome).code, "    "))
    return "\n".join([*head, *body, ""])


def _body_of(written: Written, scenario: Scenario) -> list[str]:
    """Return the lines of a written scenario's function. The arguments of a sweep become assignments."""
    source = inspect.getsource(written.function_of(scenario))
    (definition,) = ast.parse(source).body
    assert isinstance(definition, ast.FunctionDef)
    docstring = definition.body[0]  # each written scenario describes its situation
    # An argument may be a line of the solution, with quotes of its own.
    situation = written.situation_of(scenario).replace("\\", "\\\\").replace('"', '\\"')
    return [
        f'    """{situation[0].upper()}{situation[1:]}."""',
        *(f"    {name} = {value!r}" for name, value in written.arguments_of(scenario).items()),
        *source.splitlines()[docstring.end_lineno :],
    ]
