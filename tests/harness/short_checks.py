"""A plugin that ends `pytest --check` soon after its last new mistake. The fixture `short_checks` loads it.

A check goes on for a while after a failure, and keeps all cores busy.
test_labrun/check/test_runner.py tests this behaviour on a fake machine.
"""

from labrun.check import planner

planner.MAX_QUIET_TIME = 1.0  # s
