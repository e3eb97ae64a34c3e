"""The pytest plugin that runs the lab's tests.

`plugin` contains the hooks, and `settings` reads the command line. For each trial, `item_runner` runs the test on real
threads (`real_time`), in virtual time (`virtual_time`) or with isolated servers (`isolated`). It makes a
`record`, which `trial_report` adds to pytest's report. `terminal` and `report` show all records of a run. Only
`pytest_internals` uses private names of pytest.
"""

import os
from pathlib import Path

HOME = Path(os.path.abspath(__file__)).parents[1]  # without `..`, which may not exist in a sandbox

PACKAGES = ("labgob", "labrpc", "raft", "kvraft", "labsim", "labwatch", "labrun")
"""The lab's packages, without those for staff."""

LAB = [HOME / package for package in ("labgob", "labrpc", "raft", "kvraft")]
"""The folders of the packages that a lab test uses."""

HARNESS = (
    "labgob",
    "labgob.annotations",
    "labrpc",
    "raft.api",
    "raft._harness.check_events",
    "raft._harness.command_summary",
    "raft.config",
    "raft._harness.delays",
    "raft._harness.differences",
    "raft._harness.frames",
    "raft._harness.leaks",
    "raft._harness.locks_in_source",
    "raft._harness.observer",
    "raft.persister",
    "raft._harness.services",
    "raft._harness.thread_report",
    "raft._harness.threads",
    "raft._harness.without_kill",
)
"""The modules that a solution must not change."""

SERVICE_HARNESS = (
    "kvraft.api",
    "kvraft._harness.clerk_calls",
    "kvraft.config",
    "kvraft._harness.contradictions",
    "kvraft._harness.history",
    "kvraft._harness.linearizability",
    "kvraft._harness.observed_raft",
    "kvraft._harness.operation",
    "kvraft.workload",
)
"""The same for lab 3."""

TESTS = HOME / "tests" if (HOME / "tests" / "test_2a.py").exists() else HOME / "labrun" / "lab"
"""The folder of the lab's tests. In an installed wheel, it is the package labrun.lab."""


from labrun import moved_modules  # noqa: E402, F401 - the old paths of moved modules
from labrun.solution import package_names  # noqa: E402 - it needs the constants above

package_names.claim()
