"""The policy that a grades folder keeps, and how a later `grade` may change it."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import KEYS, Grading
from labgrade.store.grades_folder import read_grading


def kept_policy(out: Path) -> Grading | None:
    """Return the settings that go on if a command has no --policy; None if the folder has none."""
    with contextlib.suppress(GradingError):
        grading, _ = read_grading(out)
        # The staff has trusted the earlier submissions, but perhaps not the new ones
        return replace(grading, sandbox="auto") if grading.sandbox == "none" else grading
    return None


def describe_new_policy(out: Path, grading: Grading, tests: Mapping[str, str]) -> list[str]:
    """Return a line for each setting that changes. Raises GradingError if one part would take another's place."""
    try:
        before, tests_before = read_grading(out)
    except GradingError:
        return []
    old_parts = set(tests_before.values())
    new_parts = set(tests.values())
    if old_parts - new_parts and new_parts - old_parts:
        both = shlex.quote(" or ".join(sorted(old_parts | new_parts)))
        dropped = ", ".join(sorted(old_parts - new_parts))
        raise GradingError(
            f"{out} has the results of part {dropped}, which this command would drop: "
            f"grade all parts together with -m {both}, or give another --out"
        )
    keys = [key for key in KEYS if getattr(before, key) != getattr(grading, key)]
    return [
        f"new policy for the whole class: {key} = {getattr(grading, key)!r}, not {getattr(before, key)!r}"
        for key in keys
    ]
