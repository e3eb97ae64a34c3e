"""The handout in which pytest runs: its folder, and the grading policy that it tells its students."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from labrun.catalog import with_parts
from labrun.catalog.description import Lab
from labrun.lab_files import HOME, MANIFEST
from labrun.scoring import Policy


def handout_folder(config: pytest.Config) -> Path | None:
    """Return the folder of the project that pytest runs in, if that project is a handout or contains one."""
    folder = config.rootpath.resolve()  # an editor may name it through a link
    return folder if HOME.is_relative_to(folder) and (HOME / MANIFEST).exists() else None


def read_policy() -> Policy | None:
    """Return the policy of this handout; None if there is no handout, or if it was made without a policy."""
    try:
        policy = msgspec.convert(json.loads((HOME / MANIFEST).read_bytes())["grading"]["policy"], Policy)
    except (OSError, ValueError, KeyError, TypeError):
        return None
    return replace(policy, parts=with_parts(policy.points, policy.parts))


def is_optional(test: str, lab: Lab, policy: Policy | None) -> bool:
    """Whether a test is a challenge to which the policy gives no points."""
    return test in lab.optional_tests and not (policy and test in policy.points)
