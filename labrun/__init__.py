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
    "labgob", "labgob.annotations", "labrpc", "raft.api", "raft.check_events", "raft.command_summary", "raft.config",
    "raft.delays", "raft.differences", "raft.leaks", "raft.locks_in_source", "raft.observer", "raft.persister",
    "raft.services", "raft.thread_report", "raft.threads", "raft.without_kill",
)  # fmt: skip
"""The modules that a solution must not change."""

SERVICE_HARNESS = (
    "kvraft.api", "kvraft.clerk_calls", "kvraft.config", "kvraft.contradictions", "kvraft.history",
    "kvraft.linearizability", "kvraft.observed_raft", "kvraft.operation", "kvraft.workload",
)  # fmt: skip
"""The same for lab 3."""

TESTS = HOME / "tests" if (HOME / "tests" / "test_2a.py").exists() else HOME / "labrun" / "lab"
"""The folder of the lab's tests. In an installed wheel, it is the package labrun.lab."""


from labrun import package_names  # noqa: E402 - it needs the constants above

package_names.claim()
