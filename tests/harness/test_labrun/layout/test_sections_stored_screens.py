"""The last screens of failures in all labs are those in tests/harness/screens/, word for word."""

from __future__ import annotations

import pytest

from screens import STORED, Failure

FILES = {file.stem: file for file in sorted(STORED.glob("*.txt"))}


@pytest.mark.slow
@pytest.mark.parametrize("name", FILES)
def test_last_screen_is_the_stored_one(name):
    stored = Failure.read(FILES[name])
    assert stored.screen
    assert stored.run().screen == stored.screen, (
        "if the change is intended, run `python -m tests.harness.tools.screens`"
    )
