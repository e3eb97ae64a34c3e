"""Explain what to do if pytest runs in an environment without the lab, which provides its options and fixtures."""

import sys

import pytest

if "labrun.plugin" not in sys.modules:
    activate = r".venv\Scripts\activate" if sys.platform == "win32" else ". .venv/bin/activate"
    raise pytest.UsageError(
        f"the lab is not installed for this Python: activate its environment ({activate}), choose .venv as your "
        "editor's interpreter, or install the lab as README.md says"
    )
