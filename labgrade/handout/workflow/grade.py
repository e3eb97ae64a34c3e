"""Score this repository's solution by `policy.json`, as the course does. A GitHub workflow runs it for each push.

To try it: python .github/grade.py. The exit status is 0 for full points, and 1 otherwise.

Classroom 50 copies `.github/` from the template at each submission, but no other folder. So this script and its policy
may be newer than the repository's tests and its lab, which may still be version 2.0.
"""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import Any

if not find_spec("labrun.installation"):
    sys.exit("This repository's lab is older than version 2.0. Get the current lab from the template, and push again.")

from labrun.installation.version import running_python
from labrun.record import Record, from_line
from labrun.report.files import RECORDS
from labrun.report.scoring import Counted, Policy
from labrun.report.trials_table import repeat_lines

# Isolated servers inherit pytest's environment. It gets only the settings of Python and pytest, and so no secrets.
VARIABLES = ("PATH", "HOME", "LANG", "TMPDIR", "PYTHONPATH", "LD_LIBRARY_PATH", "PYTEST_ADDOPTS", "PYTEST_TIMEOUT")


def main() -> int:
    settings = json.loads(Path(__file__).with_name("policy.json").read_text())
    policy = Policy.of(settings, settings.get("test_parts") or dict.fromkeys(settings["points"], ""))
    trials = {test: settings.get("test_trials", {}).get(test, policy.scoring.trials) for test in policy.points}
    print(f"judged with Python {running_python()}", flush=True)
    records = run_tests(settings, trials)
    rows = ["| test | points |", "| --- | --- |"]
    scores = {}
    absent = absent_tests(settings, records)
    available = {test: points for test, points in policy.points.items() if test not in absent}
    for test, points in available.items():
        of_test = [record for record in records if record.test == test]
        scoring = replace(policy.scoring, trials=trials[test])
        score = policy.score(test, scoring.share(Counted.of(of_test)))
        scores[test] = score
        rows.append(f"| {test} | {score:g} of {points:g} |")
        passed = f"{sum(record.passed for record in of_test)} of {scoring.trials} trials passed"
        warnings = [f"warning: {text}" for r in of_test if r.passed for text in (*r.warnings, *r.remarks)]
        print("\n".join([f"{test}: {score:g} of {points:g} points", passed, *warnings[:1], *repeat_lines(of_test), ""]))
    total = sum(scores.values())
    for part, (scenario, cost) in failed_scenarios(settings, policy, scores).items():
        total = round(total - cost, 2)
        rows.append(f"| scenarios of part {part} | {-cost or 0:g} |")
        amount = "1 point" if cost == 1 else f"{cost:g} points"
        print(f"A scenario of part {part} fails, which costs {amount}: {scenario.message}\n{scenario.repeat}\n")
    most = sum(available.values())
    if absent:
        note = f"Not scored, because this repository lacks them: {', '.join(absent)}. Get them from the template."
        print(note)
        rows += ["", note]
    print(f"{total:g} of {most:g} points")
    if "GITHUB_STEP_SUMMARY" in os.environ:  # GitHub shows it on the run's page
        with open(os.environ["GITHUB_STEP_SUMMARY"], "a") as summary:
            summary.write("\n".join([f"**{total:g} of {most:g} points**", "", *rows, ""]))
    return 0 if available and total == most else 1


def files_of_tests(settings: dict[str, Any]) -> list[str]:
    """Return the policy's files that this repository has. With a missing file, pytest would run no test."""
    return [file for file in settings.get("files", []) if Path(file).is_file()]


def absent_tests(settings: dict[str, Any], records: list[Record]) -> list[str]:
    """Return the policy's tests that have not run, and that none of this repository's files of tests names."""
    if "files" not in settings:  # an update without --policy has kept the policy of an early release
        return []
    sources = b"".join(Path(file).read_bytes() for file in files_of_tests(settings))
    have_run = {record.test for record in records}
    return [test for test in settings["points"] if test not in have_run and test.encode() not in sources]


def run_tests(settings: dict[str, Any], trials: dict[str, int]) -> list[Record]:
    """Run the lab's tests, with each server in a process of its own, and return their records."""
    options = ["-n", "auto", "--isolate", f"--paper-rules={settings['paper']}"]
    options.append(f"--timeout={0 if settings['mode'] != 'real' else settings['limit']}")
    wanted = f"not ({' or '.join(settings['left_out'])})" if settings.get("left_out") else ""
    records: list[Record] = []
    done = 0  # trials of each test so far
    for number in sorted(set(trials.values())):
        tests = [test for test in trials if trials[test] >= number]
        if done:  # -k also matches longer names, whose records are dropped below
            wanted = " or ".join(test.partition("[")[0].rpartition("::")[2] for test in tests)
        selection = [f"--trials={number - done}", f"--seed={settings['seed'] + done}", "-k", wanted]
        records += [record for record in run_pytest(settings, *options, *selection) if record.test in tests]
        done = number
    return records


def failed_scenarios(
    settings: dict[str, Any], policy: Policy, scores: dict[str, float]
) -> dict[str, tuple[Record, float]]:
    """Run the written scenarios of each part that has earned points. Return a part's failure, with its cost."""
    if not settings.get("harm_cost"):
        return {}
    if not hasattr(policy, "harm_cost"):  # the repository has version 2.0
        print("The scenarios are not scored, because this repository has an older lab. Get it from the template.\n")
        return {}
    from labrun.check.worker.exchange import Task, worker_arguments
    from labrun.report.scoring import cost_of_hunt, is_charged
    from labrun.trial_id import TrialKey, hunt_of

    earned: dict[str, float] = {}  # by part
    for test, score in scores.items():
        earned[policy.parts[test]] = earned.get(policy.parts[test], 0) + score
    failures = {}
    for part in (part for part in earned if earned[part]):
        with tempfile.TemporaryDirectory() as job:
            Task([TrialKey(hunt_of(part), 0)], seeks_harm=True).write(Path(job))
            records = run_pytest(settings, *worker_arguments(Path(job)), "--hunt=1x", f"--seed={settings['seed']}")
        for record in records:
            if record.story:
                failures[part] = record, cost_of_hunt(earned[part], policy.harm_cost if is_charged(record) else 0)
    return failures


def run_pytest(settings: dict[str, Any], *options: str) -> list[Record]:
    with tempfile.TemporaryDirectory() as report:
        command = [sys.executable, "-m", "pytest", "-q", "--tb=no", "-m", settings["parts"], f"--report={report}"]
        command += [f"--{settings['mode']}"] if settings["mode"] != "real" else []
        environment = {name: os.environ[name] for name in VARIABLES if name in os.environ}
        subprocess.run([*command, *options, *files_of_tests(settings)], stdout=sys.stderr, env=environment)
        file = Path(report, RECORDS)
        return [from_line(line) for line in file.read_bytes().splitlines()] if file.exists() else []


if __name__ == "__main__":
    sys.exit(main())
