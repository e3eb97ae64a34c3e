"""Make a template repository for GitHub: a handout with a workflow that scores each push."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading, in_order
from labgrade.base.selection import files_of_lab
from labgrade.handout.contents import Handout
from labrun import TESTS
from labrun.labs import lab_of_name

WORKFLOW = Path(__file__).parent / "workflow"


def make_classroom(folder: Path, grading: Grading, names: Mapping[str, str]) -> list[str]:
    """Write a template repository for GitHub. Return lines that describe it. Raises GradingError.

    It is a handout with a GitHub Actions workflow that scores each push by the policy `grading`; `names` are its tests.
    The workflow runs without a sandbox, and the student can change it: use it for feedback, and not for grades.
    """
    own = list(map(Path, grading.tests))
    of_lab = [part for name, part in names.items() if lab_of_name(name, own, part).part(part)]
    lines = Handout(max(in_order(of_lab), default="2D"), own, False, grading, names).make(folder)
    try:
        github = folder / ".github"
        (github / "workflows").mkdir(parents=True)
        shutil.copyfile(WORKFLOW / "grade.yml", github / "workflows" / "grade.yml")
        shutil.copyfile(WORKFLOW / "grade.py", github / "grade.py")
        points = {name: grading.worth(name) for name in names}
        policy = asdict(replace(grading, trials=grading.all_trials, confirm=0, points=points, tests=[]))
        policy["limit"] = grading.limit
        # Without paths, pytest would decide by its own rule whether `parts` includes lab 3.
        files = [*(file.relative_to(TESTS).as_posix() for file in files_of_lab(grading)), *(file.name for file in own)]
        policy["files"] = [f"tests/{file}" for file in dict.fromkeys(files) if (folder / "tests" / file).exists()]
        (github / "policy.json").write_text(json.dumps(policy, indent=1))
    except OSError as e:
        raise GradingError(f"cannot write the workflow: {e}") from None
    return [*lines, "push it to GitHub, and mark it as a template repository in its settings"]
