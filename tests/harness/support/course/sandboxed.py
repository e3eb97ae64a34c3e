"""The marker `needs_sandbox` for tests that grade submissions."""

import functools

import pytest

from labgrade.base.policy import Kind
from labgrade.sandbox.kinds import choose
from labgrade.sandbox.process import SandboxError

__all__ = ["needs_sandbox", "trouble"]


@functools.cache
def trouble(kind: Kind) -> str:
    """Why there is no such sandbox here; "" if there is one."""
    try:
        found = choose(kind, readable=[])
    except SandboxError as e:
        return str(e)
    return "" if found.kind != "none" else found.line


needs_sandbox = pytest.mark.skipif(bool(trouble("auto")), reason=f"grading wants a sandbox: {trouble('auto')}")
