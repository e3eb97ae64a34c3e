"""Convert `grading.json`, and the class lists with the staff's explanations of them."""

import hashlib
import json
import os
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import msgspec

from labgrade.base import policy
from labgrade.base.delay import describe_deadline
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.migration.old_folder import OldFolder
from labgrade.store.class_lists import KeptList
from labgrade.store.decisions import Column, Decision, Status
from labgrade.store.grades_folder import GROUPS, ROSTER, SETTINGS, FolderSettings, PolicyFile, follow_move
from labgrade.students.meanings import Meanings
from labgrade.students.roster_columns import COLUMNS, IGNORE
from labrun.installation.labs import with_parts
from labrun.report.scoring import POINTS, without_confirm


def convert_settings(old: OldFolder) -> FolderSettings:
    """Raises GradingError."""
    try:
        if "settings" in old.settings:
            stored, tests = _of_first_release(old)
        else:
            stored, tests = old.settings["policy"], old.settings["tests"]
        grading = msgspec.convert(without_confirm(stored), Grading)
    except KeyError, TypeError, msgspec.ValidationError:
        raise GradingError(f"{old.root / SETTINGS} is damaged: restore it from a backup. Nothing has changed") from None
    parts = with_parts(tests, old.settings.get("parts_of_tests", {}))
    settings = follow_move(FolderSettings(grading, parts, folder=old.former_path), old.out)
    return FolderSettings(settings.policy, parts, _policy_file(old), os.path.abspath(old.out))


def _of_first_release(old: OldFolder) -> tuple[dict[str, Any], list[str]]:
    """Version 1.0 checked no rules of the paper. Its timeout was for a whole trial, so today's default replaces it."""
    tests = {test.test: test.max_score for grade in old.grades.values() for test in grade.tests}
    stored = old.settings["settings"] | old.written.settings | {"timeout": 0.0, "not_run": "fail"}
    if tests:
        stored |= {"paper": "off", "points": {test: points for test, points in tests.items() if points != POINTS}}
    return stored, list(tests)


def _applied_keys(old: OldFolder) -> dict[str, Any]:
    """Return the keys of the policy's file that are as they were when a command applied it."""
    file = old.source("--policy")
    try:
        table = policy.read_table(file) if file else {}
    except OSError, GradingError:
        return {}
    digests = {key: hashlib.sha256(_as_json(value).encode()).hexdigest() for key, value in table.items()}
    return {key: table[key] for key in table if digests[key] == old.sources.files["--policy"].digests.get(key)}


def _as_json(value: object) -> str:
    return json.dumps(value, sort_keys=True, default=str)


def _policy_file(old: OldFolder) -> PolicyFile | None:
    """An edited key keeps the digest of its earlier value, which differs from every value."""
    file = old.source("--policy")
    if not file:
        return None
    values = {key: _as_json(value) for key, value in _applied_keys(old).items()}
    return PolicyFile(str(file), old.sources.files["--policy"].digests | values, old.sources.options)


def objections_to_class(old: OldFolder, grading: Grading) -> Iterator[str]:
    """Yield the open questions about all submissions."""
    if parts := old.settings.get("unconfirmed_parts"):
        yield f"its score has {grading.syllabus.in_words(parts)}, which may belong to another assignment"
    if old.read("exports.json", dict[str, Any]).get("undecided"):
        yield "an earlier version of the lab could not tell which of Gradescope's exports is the newest"
    if grading.deadline and (due := _applied_keys(old).get("due")):
        try:
            policy.read_deadline(due, "")
        except GradingError:
            yield f"version 1.11 has guessed that the policy's `due` means {describe_deadline([grading.deadline])}"


def explanations(old: OldFolder) -> Iterator[Decision]:
    meanings = old.read("meanings.json", Meanings)
    for title, kind in meanings.columns.items():
        yield Column(title, kind if kind == IGNORE else COLUMNS[kind].split()[0])
    for text, status in meanings.statuses.items():
        yield Status(text, status)


def class_lists(old: OldFolder) -> Iterator[tuple[KeptList, bytes]]:
    """Yield the lists. One whose original has changed has no date, so that every list on a command line is newer."""
    for option, name in ("--roster", ROSTER), ("--groups", GROUPS):
        if old.file(name).is_file():
            data = old.file(name).read_bytes()
            path = old.source(option) or old.out.absolute() / name
            is_original = path.name != name or path.parent != old.out.absolute()
            is_unchanged = is_original and path.is_file() and path.read_bytes() == data
            seconds = min(file.stat().st_mtime for file in (path, old.file(name))) if is_unchanged else 0
            date = datetime.fromtimestamp(seconds, UTC)
            yield KeptList(path, date, hashlib.sha256(data).hexdigest(), is_groups=name == GROUPS), data
