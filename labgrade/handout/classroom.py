"""Make a template repository for GitHub: a handout with a workflow that scores each push."""

from collections.abc import Mapping
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.handout.contents import Handout
from labgrade.handout.workflow_files import parts_of_labs


def make_classroom(folder: Path, grading: Grading, names: Mapping[str, str]) -> list[str]:
    """Write a template repository for GitHub. Return lines that describe it. Raises GradingError.

    It is a handout with a GitHub Actions workflow that scores each push by the policy `grading`; `names` are its tests.
    The workflow runs without a sandbox, and the student can change it: use it for feedback, and not for grades.
    """
    own = list(map(Path, grading.for_students().tests))
    last = next(reversed(parts_of_labs(grading, names)), "")
    lines = Handout(last, own, False, grading, names, grading.syllabus, container=None, workflow=True).make(folder)
    return [*lines, "push it to GitHub, and mark it as a template repository in its settings"]
