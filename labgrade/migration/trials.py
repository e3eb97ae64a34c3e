"""Copy the runs of an old folder, so that today's reader counts their trials as the old one did.

- Version 1.0 had other runs. Their records are made from `grades.json`.
- The first release of 1.1 ran its trials in the submission's process, where they could be forged. It then confirmed the
  tests that could still earn points, in a stage "isolated" with numbers of its own.
- The first three releases of 1.1 failed a trial for a broken rule under the policy "warn", too, and forgave it when
  they read it.
- Up to version 1.8, only a run's report named the version of Python.
"""

import contextlib
import json
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from labgrade.base.policy import Grading
from labgrade.migration.old_folder import OldGrade
from labgrade.worker.run_folder import MAX_READ, RunFolder, RunPlan, opened
from labrun.record import Mode, Record, from_line, to_line
from labrun.report.files import RECORDS
from labrun.trial_id import TrialKey

REPORTED, ENDED = f"box/report/{RECORDS}", "ended.jsonl"
PYTHON_IN_REPORT = re.compile(rb'"versions":\s*\{\s*"python":\s*"(3\.\d\d)\.')
MAX_HEADER = 10_000  # bytes of a report before its trials


def copy_runs(old: Path, new: Path, g: Grading, confirm: int) -> None:
    """Copy the folder `runs`. `confirm` is the number of isolated trials that the first release of 1.1 required."""
    planned: dict[str, int] = defaultdict(int)  # by test: the trials of the stage "trials"
    runs = []
    for run in sorted(old.glob("*")):
        with contextlib.suppress(FileNotFoundError, ValueError, KeyError, msgspec.ValidationError):  # a discarded run
            fields = json.loads((run / "plan.json").read_bytes())
            confirms = fields["stage"] == "isolated"
            changes = {"stage": "trials"} if confirms else {}
            plan = msgspec.convert(fields | changes | {"isolated": confirms or bool(fields.get("isolated"))}, RunPlan)
            runs.append((run, plan, confirms, fields.get("forgives", False)))
            for test, trial in plan.todo if fields["stage"] == "trials" else ():
                planned[test] = max(planned[test], trial + 1)
    plans = []
    for run, plan, confirms, forgives in runs:
        shifts = {test: planned[test] if confirms else 0 for test, _ in plan.todo}
        todo = [TrialKey(test, trial + shifts[test]) for test, trial in plan.todo]
        python = plan.python or (_python_in_report(run) if plan.isolated else "")
        plans.append(replace(plan, todo=todo, seed=plan.seed - min(shifts.values(), default=0), python=python))
        files = RunFolder(run).packed()
        for name in files.keys() & {REPORTED, ENDED}:
            files[name] = b"".join(_converted_lines(run, name, shifts if confirms or forgives else None, forgives))
        _write_run(new, plans[-1], files)
    if confirm and not g.trusted:
        _settle_unconfirmed(new, g, confirm)


def _write_run(runs: Path, plan: RunPlan, files: dict[str, bytes]) -> None:
    number = len(list(runs.glob("*"))) + 1
    RunFolder(runs / f"{number:04}").unpack(files | {"plan.json": msgspec.json.encode(plan)})


def _python_in_report(run: Path) -> str:
    found = None
    with contextlib.suppress(FileNotFoundError), opened(run, "box/report/results.json") as file:
        found = PYTHON_IN_REPORT.search(file.read(MAX_HEADER))
    return found[1].decode() if found else ""


def _converted_lines(run: Path, name: str, shifts: dict[str, int] | None, forgives: bool) -> Iterator[bytes]:
    with opened(run, name) as file:
        while line := file.readline(MAX_READ):
            if shifts is None:
                yield line
                continue
            try:
                record = from_line(line)
            except ValueError, msgspec.MsgspecError:
                continue
            if forgives and record.cause == "paper":
                warnings = (*record.warnings, *(f"the paper forbids this: {message}" for message in record.broken))
                record = record.changed(outcome="passed", cause="", message="", log=None, causes=(), warnings=warnings)
            yield to_line(record.changed(trial=record.trial + shifts.get(record.test, 0))) + b"\n"


def _settle_unconfirmed(runs: Path, g: Grading, confirm: int) -> None:
    """Give up the tests that have lost their points without isolation. Let unconfirmed passes run again."""
    verdicts: dict[bool, dict[TrialKey, bool]] = {False: {}, True: {}}  # by isolation: whether each trial has passed
    unisolated = []
    for run in map(RunFolder, sorted(runs.glob("*"))):
        plan = run.plan()
        if plan and plan.stage == "trials":
            unisolated += [] if plan.isolated else [(run, plan)]
            for record in run.new_records():
                if record.cause != "load":
                    verdicts[plan.isolated].setdefault(record.key, record.passed)
    given_up, unconfirmed = [], set()
    for test in dict.fromkeys(key.test for key in verdicts[False]):
        passed = [has_passed for key, has_passed in verdicts[False].items() if key.test == test]
        has_no_share = not any(passed) and len(passed) >= g.trials - confirm
        if has_no_share or (g.rule == "all" and not all(passed)):
            keys = (TrialKey(test, trial) for trial in range(g.trials))
            given_up += [key for key in keys if key not in verdicts[False] and key not in verdicts[True]]
        elif sum(key.test == test for key in verdicts[True]) < confirm:
            unconfirmed |= {key for key, has_passed in verdicts[False].items() if key.test == test and has_passed}
    for run, plan in unisolated:
        todo = [key for key in plan.todo if key not in unconfirmed]
        run.unpack({"plan.json": msgspec.json.encode(replace(plan, todo=todo))})
    if given_up:
        plan = replace(unisolated[0][1], todo=given_up)
        failed = [_record(key, plan.mode, "not run, because the first trials have failed") for key in given_up]
        _write_records(runs, plan, [record.changed(cause="not_run") for record in failed], {})


def write_first_release_run(old: Path, new: Path, grade: OldGrade, g: Grading) -> None:
    """Make a run from a grade of version 1.0. `old` is the submission's folder."""
    mode: Mode = "virtual" if g.virtual("trials") else "real"
    records, logs = [], {}
    for test in grade.tests:
        failures = {seed - g.seed: failure for failure in test.failures for seed in failure.seeds}
        passed = [trial for trial in range(g.trials) if trial not in failures][: test.passed]
        records += [_record(TrialKey(test.test, trial), mode) for trial in passed]
        for trial, failure in failures.items():
            record = _record(TrialKey(test.test, trial), mode, failure.message or "failed")
            records.append(record.changed(repeat=failure.repeat, log=failure.log or None))
        for log in filter(None, (failure.log for failure in test.failures)):
            with contextlib.suppress(FileNotFoundError), opened(old, log) as file:
                logs[f"box/report/{log}"] = file.read(MAX_READ)
    _write_records(new, RunPlan("trials", mode, g.seed, "", "1.0.0", "", [r.key for r in records]), records, logs)


def _record(key: TrialKey, mode: Mode, failure: str = "") -> Record:
    passed = Record(nodeid="", test=key.test, trial=key.trial, seed=0, mode=mode, outcome="passed")
    return passed.changed(outcome="failed", cause="lab", message=failure) if failure else passed


def _write_records(runs: Path, plan: RunPlan, records: Sequence[Record], logs: dict[str, bytes]) -> None:
    _write_run(runs, plan, logs | {ENDED: b"".join(to_line(record) + b"\n" for record in records)})
