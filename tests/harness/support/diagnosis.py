"""Get the likely causes of a trial or of a bare model, and compare them with a solution's docstring."""

import ast
import functools
import json
import re
import tempfile
import warnings
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from labrun import HOME
from labrun.explain import Explanation, explain
from labrun.explain.stored_form import store_causes
from labrun.installation.description import Lab
from labrun.installation.labs import LABS
from labrun.record import COSTLY, PaperRules, cause_of, message_of
from labrun.report.sentences import short_ids
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.solution import locate
from labrun.solution.solutions import Solutions
from labrun.stored_finding import StoredFinding
from labwatch.findings.detection import detect, link
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import ORIGIN, Detector, Finding
from labwatch.findings.locate import main_finding
from labwatch.stacks.frames import paused_garbage_collector
from screens import assert_no_internal_error
from support.fork_server import run_module

KEEP_RECORD = """
import json, pathlib
from labrun.session.items import RUNNER

def pytest_runtest_teardown(item):
    causes = [finding for finding in item.stash[RUNNER].explained.failure if finding.found_by == "diagnosis"]
    texts, kinds = [cause.text for cause in causes], [cause.kind for cause in causes if cause.kind]
    pathlib.Path("record.json").write_text(json.dumps([messages[0], texts, kinds]))

def pytest_runtest_logreport(report):
    if report.when == "call":
        messages.append(report.lab.message)

messages = []
"""
"""A plugin that only watches: the output does not name the kinds of its causes."""


class Diagnosed(NamedTuple):
    """A trial, and its likely causes."""

    message: str  # of the failure; "" if the trial has passed
    causes: tuple[str, ...] = ()
    kinds: tuple[str, ...] = ()  # of the causes


class Raft(NamedTuple):
    path: Path
    tests: tuple[str, ...]  # that fail
    expected: tuple[str, ...]  # the kinds of correct diagnoses; () for a correct Raft
    messages: tuple[str, ...] = ()  # parts of messages that need no diagnosis


class ExplainedModel(NamedTuple):
    findings: Sequence[Finding]  # in the order of the report
    causes: tuple[StoredFinding, ...]

    @property
    def mistake_kind(self) -> str:
        """The kind by which the failure would be grouped, or ""."""
        main = main_finding(self.findings)
        return main.kind if main else ""


def explain_model(model: AnyModel, detectors: Sequence[Detector[Any]]) -> ExplainedModel:
    """Run some detectors on a model as labrun.explain does, but choose no facts and no code."""
    findings = link(detect(model, detectors), model)
    return ExplainedModel(findings, store_causes(findings, (), model))


def texts_of(explanation: Explanation | ExplainedModel) -> tuple[str, ...]:
    """Return the sentences of the likely causes."""
    return tuple(cause.text for cause in explanation.causes)


def kinds_of(explanation: Explanation | ExplainedModel) -> tuple[str, ...]:
    """Return the kinds of the likely causes that detectors have found."""
    return tuple(cause.kind for cause in explanation.causes if cause.kind)


def is_service(path: Path) -> bool:
    return any(name in path.read_text() for name in ("StartKVServer", "StartServer"))


@functools.cache
def lab_and_file_of(test: str) -> tuple[Lab, Path]:
    files = ((lab, lab.tests / part.file) for lab in LABS for part in lab.parts)
    return next((lab, file) for lab, file in files if f"def {test}(" in file.read_text())


@paused_garbage_collector()
def diagnose(
    path: Path,
    test: str,
    seed: int,
    *,
    if_passed: bool = True,
    recorded: bool = True,
    defined_in: tuple[Lab, Path] | None = None,
    paper: PaperRules = "warn",
) -> Diagnosed:
    """Run a test on a Raft or a service in virtual time, and look for causes; with `if_passed`, even if it passes.

    The lab's other pieces are references. Unless `recorded`, the causes are those that real threads would get.
    `defined_in` has the lab and the file of a test that is not one of the lab's.
    """
    lab, file = defined_in or lab_and_file_of(test)
    own = lab.subject if is_service(path) else lab.pieces[0]
    found = Solutions.of(*(locate.find(str(path) if p == own else p.default, HOME, p) for p in lab.pieces))
    with warnings.catch_warnings(record=True, action="always") as seen:
        result = run_trial(TrialSettings(found, file, test, seed, keep_journal=True, paper=paper))
    error = result.error
    message = "" if error is None else message_of(error) or repr(error)
    if result.journal is None or not (message or if_passed):
        return Diagnosed(message, ())
    assert not result.journal.failures, result.journal.failures
    may_run_again = recorded and error is not None and cause_of(error) not in COSTLY
    explanation = explain(replace(result, warnings=seen), LabTest() if may_run_again else None)
    causes = texts_of(explanation)
    assert_no_internal_error(repr((causes, explanation.failure.facts)))
    _assert_single_sentences(causes)
    return Diagnosed(message, causes, kinds_of(explanation))


def diagnose_as_student(path: Path, test: str, seed: int) -> Diagnosed:
    """Run plain `pytest --sim`, and return the causes that it has printed."""
    lab, file = lab_and_file_of(test)
    piece = lab.subject if is_service(path) else lab.pieces[0]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "keep_record.py").write_text(KEEP_RECORD)
        options = f"{piece.option}={path}", "--sim", f"--seed={seed}", "-o", f"cache_dir={folder}/cache"
        plugins = "-p", "keep_record", "-p", "no:hypothesispytest"
        output = run_module("pytest", f"{file}::{test}", *options, *plugins, cwd=Path(folder)).stdout
        assert_no_internal_error(output)
        found = Diagnosed(*json.loads(Path(folder, "record.json").read_text()))
    for cause in found.causes:
        assert "".join(short_ids(cause).split())[:40] in "".join(output.split()), output
    _assert_single_sentences(found.causes)
    return found


def _assert_single_sentences(causes: tuple[str, ...]) -> None:
    for cause in causes:
        assert not re.search(r"(?<!\.)[.?] (?!See )\w", cause), f"a cause has several sentences: {cause}"


def read(path: Path) -> Raft:
    """A Raft, with what its docstring says of it."""
    text = ast.get_docstring(ast.parse(path.read_bytes())) or ""
    tests = re.findall(r"^(?:Caught by|Test): (Test\w+)", text, re.MULTILINE)
    expected, messages = (tuple(re.findall(rf"^{key}: (.+)$", text, re.MULTILINE)) for key in ("Cause", "Message"))
    return Raft(path.resolve(), tuple(dict.fromkeys(tests)), expected, messages)


def verdict(raft: Raft, found: Diagnosed) -> str:
    """Whether the diagnosis is "correct", "wrong" or "none"; "" if the trial has passed and needs none."""
    is_right = not raft.tests or raft.path.parent.name == "right"
    kinds = set(found.kinds) - {"exception", ORIGIN}  # these only say where a line has failed, or made a value
    if (found.message or is_right) and not kinds <= set(raft.expected):
        return "wrong"
    if not found.message:
        return ""
    return "correct" if kinds or any(text in found.message for text in raft.messages) else "none"
