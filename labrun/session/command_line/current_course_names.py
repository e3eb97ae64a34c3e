"""Explain the names of parts on MIT's current course pages (6.5840). This project uses the names of 2022."""

import re

import pytest

from labrun.installation.description import Piece
from labrun.installation.labs import DEFAULT_LAB, PARTS, lab_of_part
from labrun.session.command_line import shell
from labrun.session.command_line.chosen_solutions import SOLUTION_OPTIONS, is_chosen, own_lab
from labrun.session.command_line.collection import names_in_part, selecting_text
from labrun.session.command_line.options import words_of
from labrun.trial_id import TrialId, hunt_of

CURRENT_PARTS = {name: part for part in PARTS.values() for name in part.current_names}
"""The lab's part for each name on the current pages."""

_CURRENT_PART = re.compile(rf"({'|'.join(CURRENT_PARTS)})\b", re.IGNORECASE)  # alone, or at the end of a test's name


def note_for_other_part(config: pytest.Config, trial: TrialId) -> str | None:
    """The line before a test whose part has another subject on the current pages, if the options suggest that one."""
    if trial.test not in (*names_in_part(trial.part), hunt_of(trial.part)):
        return None
    parts = [part for part in _named_parts(config) if part in PARTS]
    if not parts:
        return None
    meant = _piece_of(CURRENT_PARTS[parts[0]].name)
    if is_chosen(config, _piece_of(parts[0])) or not is_chosen(config, meant):
        return None
    lab = lab_of_part(parts[0])
    here = f"{' and '.join(parts)} here {'tests' if len(parts) == 1 else 'test'} {lab.parts[0].subject}"
    use = f" on your {meant.name}" if meant in lab.pieces else f", and not your {meant.name}"
    return f"note: {here}{use}, as in 2022. {_advice(config)}"


def note_for_empty_selection(config: pytest.Config) -> str | None:
    """The line for a run that has selected no test, if -m or -k uses the current names, or -k needs a part."""
    if own_lab(config):
        return None
    if note := _note_for_test_without_part(config):
        return note
    parts = _named_parts(config)
    is_old_name_meant = config.option.keyword and not _names_test(config) and set(parts) <= set(PARTS)
    if not parts or is_old_name_meant:
        return None
    lab = lab_of_part(CURRENT_PARTS[parts[0]].name)
    first, last = lab.parts[0].name, lab.parts[-1].name
    called = f"part is called {first}" if first == last else f"parts are called {first} to {last}"
    owner = lab.subject.name if lab is DEFAULT_LAB else f"the {lab.subject.name}"
    return f"note: {owner}'s {called} here, as in 2022. {_advice(config)}"


def _note_for_test_without_part(config: pytest.Config) -> str | None:
    """The line for a single word of -k that names a test whose name lacks its part. The current names end in one."""
    word = _CURRENT_PART.sub("", config.option.keyword.strip())
    if not word.isidentifier() or any(word.lower() in test.lower() for test in _tests_of_default_lab()):
        return None
    for part in PARTS:
        tests = [test for test in names_in_part(part) if word.lower() in test.lower() and not test.endswith(part)]
        if tests:
            options = [option for name in (*SOLUTION_OPTIONS, "--sim") for option in words_of(config, name)]
            command = shell.join(["pytest", "-m", part, "-k", word, *options])
            return f"note: {tests[0]} is a test of part {part} here. Run: {command}"
    return None


def _tests_of_default_lab() -> list[str]:
    return [test for part in DEFAULT_LAB.parts for test in names_in_part(part.name)]


def _piece_of(part: str) -> Piece:
    return lab_of_part(part).subject


def _named_parts(config: pytest.Config) -> list[str]:
    return sorted({part.upper() for part in _CURRENT_PART.findall(selecting_text(config))})


def _translate(expression: str) -> str:
    return _CURRENT_PART.sub(lambda found: CURRENT_PARTS[found[0].upper()].name, expression)


def _names_test(config: pytest.Config) -> bool:
    """Whether a word of -k, in this lab's names, selects a test of one of the named parts."""
    parts = [CURRENT_PARTS[part].name for part in _named_parts(config)]
    tests = " ".join(name for part in parts for name in names_in_part(part)).lower()
    words = set(re.findall(r"\w+", _translate(config.option.keyword).lower())) - {"and", "or", "not"}
    return any(word in tests for word in words)


def _advice(config: pytest.Config) -> str:
    """The command that runs what the command line means on the current pages."""
    parts = _named_parts(config)
    markexpr = _translate(config.option.markexpr)
    if _names_test(config):
        selection = [*(["-m", markexpr] if markexpr else []), "-k", _translate(config.option.keyword)]
    else:
        selection = ["-m", markexpr or _translate(" or ".join(parts))]
    option = _piece_of(CURRENT_PARTS[parts[0]].name).option
    command = shell.join(["pytest", *selection, *words_of(config, option), *words_of(config, "--sim")])
    subjects = ", ".join(CURRENT_PARTS[part].subject for part in parts)
    return f"For MIT's current {' and '.join(parts)} ({subjects}), run: {command}"
