"""A grade as Gradescope's results.json: https://gradescope-autograders.readthedocs.io/en/latest/specs/."""

from dataclasses import replace
from typing import Any

from labgrade.results.grades import Grade, without_secrets
from labgrade.results.pages.rendering import state
from labgrade.results.texts import describe_hunts, describe_submission, describe_test
from labrun.report.scoring import Scoring


def gradescope_results(g: Grade, scoring: Scoring) -> dict[str, Any]:
    """The useful fields of Gradescope's specification. The autograder adds the execution time."""
    g = without_secrets(g)
    tests = [
        {
            "name": t.test,
            "number": str(number),
            "score": t.score,
            "max_score": t.max_score,
            "status": "passed" if state(t) == "good" else "failed",
            "output": "\n".join(describe_test(t, scoring)),
            "output_format": "text",
            "tags": sorted({f.cause for f in t.failures if f.cause}),
            "visibility": "after_published" if t.is_hidden else "visible",
            "extra_data": {"seeds": sorted({seed for f in t.failures for seed in f.seeds})[:100]},
        }
        for number, t in enumerate(g.tests, 1)
    ]
    # Nobody can answer a question here, so the student must see the choice of files first
    points = "no score" if g.final_score is None else f"{g.final_score:g} of {g.max_score:g} points"
    shown = g
    hunts = describe_hunts(g.hunted, with_scenarios=False)
    if any(t.is_hidden for t in g.tests):  # the total and the penalty would tell their results early
        points = "The results of the hidden tests and the total appear when the grades are published"
        shown = replace(g, penalty=0)
        # So would the cost of a scenario, which is a share of its part's points.
        hunts = describe_hunts((replace(found, hides_cost=True) for found in g.hunted), with_scenarios=False)
    lines = filter(None, [*g.choices, points, g.notice, *describe_submission(shown)])
    return {
        "score": g.final_score,
        "output": g.reason or "\n".join([*dict.fromkeys(lines), *hunts]),
        "output_format": "text",
        "visibility": "visible",
        "stdout_visibility": "hidden",
        "tests": tests,
        "extra_data": {"lab": g.lab, "digest": g.digest, "look": g.look},
    }
