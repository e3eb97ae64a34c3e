"""Simulated threads, their locks and the clock, and the detection of threads that hang or spin."""

# The names of the released module that had this package's path
from labsim.scheduler.core import *  # noqa: F403
from labsim.scheduler.core import NO_LATENCY, WakeUpLatency

Wakeups, AT_ONCE = WakeUpLatency, NO_LATENCY
