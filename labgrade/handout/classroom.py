"""Make a template repository for GitHub: a handout with a workflow that scores each push."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.selection import files_of_lab
from labgrade.handout.contents import Handout

WORKFLOW = Path(__file__).parent / "workflow"


def make_classroom(folder: Path, grading: Grading, names: Mapping[str, str]) -> list[str]:
    """Write a template repository for GitHub. Return lines that describe it. Raises GradingError.

    It is a handout with a GitHub Actions workflow that scores each push by the policy `grading`; `names` are its tests.
    The workflow runs without a sandbox, and the student can change it: use it for feedback, and not for grades.
    """
    own = list(map(Path, grading.tests))
    of_lab = [part for name, part in names.items() if grading.lab_of(name, part).part(part)]
    syllabus = grading.syllabus
    last = next(reversed(syllabus.in_order(of_lab)), "")
    handout = Handout(last, own, False, grading, names, syllabus, container=None)
    lines = handout.make(folder)
    try:
        github = folder / ".github"
        (github / "workflows").mkdir(parents=True)
        shutil.copyfile(WORKFLOW / "grade.yml", github / "workflows" / "grade.yml")
        shutil.copyfile(WORKFLOW / "grade.py", github / "grade.py")
        points = {name: grading.worth(name) for name in names}
        public = grading.without_solutions()
        policy = asdict(replace(public, trials=grading.all_trials, confirm=0, points=points, tests=[], lab=""))
        policy["limit"] = grading.limit
        # Without paths, pytest would decide by its own rule whether `parts` includes a later lab.
        files = [file.relative_to(syllabus.first.tests).as_posix() for file in files_of_lab(grading)]
        files = [handout.tests_folder + name for name in (*files, *(file.name for file in own))]
        policy["files"] = [file for file in dict.fromkeys(files) if (folder / file).exists()]
        optional = [test for lab in syllabus.labs_with(of_lab) for test in lab.optional_tests]
        policy["left_out"] = [test for test in optional if test not in names]
        (github / "policy.json").write_text(json.dumps(policy, indent=1))
    except OSError as e:
        raise GradingError(f"cannot write the workflow: {e}") from None
    return [*lines, "push it to GitHub, and mark it as a template repository in its settings"]
