"""The pytest plugin that runs the lab's tests.

`plugin` contains the hooks, and `command_line` reads the settings. For each trial, `items` runs the test on real
threads or in virtual time (`trials`), or with isolated servers (`isolated`). It makes a `record`, and adds it to
pytest's report. The terminal and `report` show all records of a run.
"""

from labrun import moved_modules  # noqa: F401 - the old paths of moved modules
from labrun.lab_files import HOME, LAB, PACKAGES, TESTS
from labrun.solution import package_names

__all__ = ["HOME", "LAB", "PACKAGES", "TESTS"]

package_names.claim()
