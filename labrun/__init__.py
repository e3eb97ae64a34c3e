"""The pytest plugin that runs the lab's tests. docs/architecture.md lists its folders.

`plugin` contains the hooks, and `session` does their work. For each trial, it loads the `solution`, lets `run` execute
the test, and lets `explain` find the cause of a failure. The result is a `record`, which `report` shows.
"""

from labrun.check_python import stop_in_other_environment

stop_in_other_environment()  # before the imports that would fail there

from labrun.installation.lab_files import HOME, LAB, PACKAGES, TESTS  # noqa: E402

__all__ = ["HOME", "LAB", "PACKAGES", "TESTS"]
