"""The files of the GitHub workflow in a template repository (labgrade.handout.classroom)."""

import json
from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.selection import files_of_lab
from labgrade.handout.lab_copy import copy_files
from labgrade.handout.readme import CourseRules
from labgrade.handout.updates import digest_of

WORKFLOW = Path(__file__).parent / "workflow"
SCRIPT = ".github/grade.py"
JOB = ".github/workflows/grade.yml"
POLICY = ".github/policy.json"
PROGRAMS = {SCRIPT: WORKFLOW / "grade.py", JOB: WORKFLOW / "grade.yml"}
OLD_CLASSROOM = ".github/classroom"  # of version 1.1 (79d03a1), whose workflow reports to GitHub Classroom

RELEASED_DIGESTS = {  # of the releases whose manifests omit the workflow
    "1a3ce777f916e543ce03c6bcc636ad754109842ce41aa415c65be0026924f774",  # SCRIPT of version 1.1 (b7ef8d7, e33de1a)
    "4ef5441d28108ff27205bf633832a2deb4b3abab5b5dfbe4966ae3a4abe36613",  # SCRIPT of version 1.1 (3e1d70c)
    "03e8c837840dbb11e97e9f7451ef57e6c6f376a7c1bd99ec442d581779b70281",  # SCRIPT of versions 1.2 and 1.3
    "fd4d5ee2c564cb2888718d2b7af3c6db1612717be32ae9321c7d0cc484a55368",  # JOB of all these releases
}


def parts_of_labs(grading: Grading, names: Mapping[str, str]) -> list[str]:
    """Return the parts, in their order, whose files of tests the workflow needs to score the tests `names`."""
    return grading.syllabus.in_order(part for name, part in names.items() if grading.lab_of(name, part).part(part))


def write_programs(folder: Path, python: str) -> None:
    """Write the workflow's script, and its job, which installs this version of Python. Raises OSError."""
    copy_files(PROGRAMS, folder)
    job = folder / JOB
    job.write_text(job.read_text().replace("@PYTHON@", python))


def write_policy(folder: Path, tests_folder: str, grading: Grading, names: Mapping[str, str]) -> None:
    """Write the workflow's policy into a handout that has its tests already. Raises OSError."""
    names = {name: part for name, part in names.items() if name not in grading.hidden}
    grading = grading.for_students()
    syllabus = grading.syllabus
    points = {name: grading.worth(name) for name in names}
    trials = {name: number for name, number in grading.test_trials.items() if name in names}
    public = grading.without_solutions()
    policy = asdict(replace(public, points=points, test_trials=trials, tests=[], lab=""))
    policy["test_parts"] = names
    policy["limit"] = grading.limit
    # Without paths, pytest would decide by its own rule whether `parts` includes a later lab.
    files = [file.relative_to(syllabus.first.tests).as_posix() for file in files_of_lab(grading)]
    files += [Path(test).name for test in grading.tests]
    policy["files"] = [tests_folder + file for file in dict.fromkeys(files) if (folder / tests_folder / file).exists()]
    optional = [test for lab in syllabus.labs_with(parts_of_labs(grading, names)) for test in lab.optional_tests]
    policy["left_out"] = [test for test in optional if test not in names]
    (folder / POLICY).write_text(json.dumps(policy, indent=1))


def unlisted_digests(folder: Path, rules: CourseRules) -> dict[str, str]:
    """Return the entries for the workflow that an earlier release's manifest lacks. An edited file gets ""."""
    if not all((folder / name).is_file() for name in (*PROGRAMS, POLICY)):
        return {}
    digests = dict.fromkeys((*PROGRAMS, POLICY), "")
    for name in PROGRAMS:
        if (digest := digest_of(folder / name)) in RELEASED_DIGESTS:
            digests[name] = digest
    if _agrees_with(folder / POLICY, rules):
        digests[POLICY] = digest_of(folder / POLICY)
    return digests


def _agrees_with(file: Path, rules: CourseRules) -> bool:
    """Whether the workflow's policy has the tests and settings that its handout has recorded."""
    expected: dict[str, object] = {}
    if recorded := rules.policy:
        expected = {
            "points": recorded.points,
            "mode": recorded.mode,
            "paper": recorded.paper,
            "trials": recorded.scoring.trials,
            "rule": recorded.scoring.rule,
            "warning_cost": recorded.scoring.warning_cost,
        }
    try:
        policy = json.loads(file.read_bytes())
        return set(policy["points"]) == set(rules.tests) and {key: policy[key] for key in expected} == expected
    except ValueError, KeyError, TypeError:
        return False
