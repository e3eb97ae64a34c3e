"""Say which of the lab's options do not apply to some of the selected tests."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from labrpc.harness.wording import listed
from labrun import TESTS
from labrun.command_line.options import OPTIONS, get_option
from labrun.command_line.settings import FIXTURE


def notes_for_unused_options(config: pytest.Config, other_tests: Sequence[str]) -> list[str]:
    """Return the lines for a run that has selected `other_tests`, which lack the lab's fixture."""
    return [note for note in (_note_for_other_tests(config, other_tests), _note_for_hunt(config)) if note]


def _note_for_other_tests(config: pytest.Config, tests: Sequence[str]) -> str | None:
    options = [option for option in OPTIONS if get_option(config, option) is not None]
    if not (options and tests):
        return None
    verb = "does" if len(options) == 1 else "do"
    return f"lab: {', '.join(options)} {verb} not apply to tests without the fixture {FIXTURE}: {listed(tests)}"


def _note_for_hunt(config: pytest.Config) -> str | None:
    """A line for a hunt whose command line names tests of the user's own."""
    base = config.invocation_params.dir
    paths = [path for path in config.option.file_or_dir if not Path(base, path).resolve().is_relative_to(TESTS)]
    if not (paths and get_option(config, "--hunt")):
        return None
    return f"lab: --hunt has tried its own scenarios, and no test in {listed(paths)}: remove --hunt to run these"
