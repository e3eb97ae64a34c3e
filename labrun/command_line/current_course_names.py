"""Explain the parts 3A to 3D of MIT's current course pages (6.5840), which this lab calls 2A to 2D, as in 2022."""

from __future__ import annotations

import re

import pytest

from labrun.command_line import shell
from labrun.command_line.collection import names_in_part, selecting_text
from labrun.command_line.options import get_option, words_of
from labrun.parts import PARTS, SERVICE_PARTS
from labrun.trial_id import TrialId

CURRENT_PARTS = {f"3{part[1]}": part for part in PARTS}
"""The lab's part for each of Raft's parts on the current pages."""

_CURRENT_PART = re.compile(r"3[A-D]\b", re.IGNORECASE)  # alone, or at the end of a test's name


def note_for_service_test(config: pytest.Config, trial: TrialId) -> str | None:
    """The line before a test of lab 3 in a run that names a Raft but no service; None for other tests and runs."""
    if trial.test not in (*names_in_part(trial.part), f"TestHunt{trial.part}"):
        return None
    parts = [part for part in _named_parts(config) if part in SERVICE_PARTS]
    if not parts or get_option(config, "--service") or not (get_option(config, "--raft") or config.getini("raft")):
        return None
    here = f"{' and '.join(parts)} here {'tests' if len(parts) == 1 else 'test'} a key/value service on your Raft"
    return f"note: {here}, as in 2022. {_advice(config)}"


def note_for_empty_selection(config: pytest.Config) -> str | None:
    """The line for a run that has selected no test, if -m or -k uses the current names."""
    parts = _named_parts(config)
    is_service_test_meant = config.option.keyword and not _names_raft_test(config) and set(parts) <= set(SERVICE_PARTS)
    if not parts or is_service_test_meant:
        return None
    return f"note: Raft's parts are called 2A to 2D here, as in 2022. {_advice(config)}"


def _named_parts(config: pytest.Config) -> list[str]:
    return sorted({part.upper() for part in _CURRENT_PART.findall(selecting_text(config))})


def _translate(expression: str) -> str:
    return _CURRENT_PART.sub(lambda found: CURRENT_PARTS[found[0].upper()], expression)


def _names_raft_test(config: pytest.Config) -> bool:
    """Whether a word of -k, in this lab's names, selects a test of one of the named parts."""
    tests = " ".join(name for part in _named_parts(config) for name in names_in_part(CURRENT_PARTS[part])).lower()
    words = set(re.findall(r"\w+", _translate(config.option.keyword).lower())) - {"and", "or", "not"}
    return any(word in tests for word in words)


def _advice(config: pytest.Config) -> str:
    """The command that runs what the command line means on the current pages."""
    parts = _named_parts(config)
    markexpr = _translate(config.option.markexpr)
    if _names_raft_test(config):
        selection = [*(["-m", markexpr] if markexpr else []), "-k", _translate(config.option.keyword)]
    else:
        selection = ["-m", markexpr or _translate(" or ".join(parts))]
    command = shell.join(["pytest", *selection, *words_of(config, "--raft"), *words_of(config, "--sim")])
    subjects = ", ".join(PARTS[CURRENT_PARTS[part]] for part in parts)
    return f"For MIT's current {' and '.join(parts)} ({subjects}), run: {command}"
