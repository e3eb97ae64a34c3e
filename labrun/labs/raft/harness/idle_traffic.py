"""Measure the requests of an idle cluster while one of its servers is cut off (`cfg.duties.check_idle_traffic`).

A leader that starts a thread for each heartbeat, and lets each thread repeat its Call until it succeeds, passes the
lab's tests, whose outages are short. In a long outage, its threads and requests grow without a bound.
"""

import itertools
import linecache
import os
import sys
import time
import traceback
from collections import Counter, defaultdict

from labwatch.stacks.threads import is_of_program

__tracebackhide__ = True

MAX_RATE = 60  # requests a second. TestCount2B allows as many for all three servers, and this check for each one
PERIOD = 3.0  # s over which a rate is measured
MIN_GROWTH = 3  # requests a second, from one period to the next
GROWING_PERIODS = 4
# The seconds until a lost Call returns. This paces a single thread that retries at once, as the lab's own network does.
LOST_CALL_TIME = 0.2
MAX_CALLERS = 2  # lines in a warning. The innermost one is often only a wrapper around Call

Callers = tuple[tuple[str, int], ...]
"""The files and numbers of the solution's lines that have led to a Call, innermost first."""


class IdleTraffic:
    """Loses the requests from and to the server `away`, and counts all requests."""

    def __init__(self, away: int) -> None:
        self._away = away
        # By sender:
        self._requests: dict[int, Counter[Callers]] = defaultdict(Counter)  # in the current period
        self._rates: dict[int, list[float]] = defaultdict(list)  # of the finished periods

    def lets_pass(self, sender: int, receiver: int) -> bool:
        """Count a request, in the thread that sends it."""
        stack = traceback.walk_stack(sys._getframe())
        callers = [(frame.f_code.co_filename, line) for frame, line in stack if is_of_program(frame)]
        self._requests[sender][tuple(callers[:MAX_CALLERS])] += 1
        if self._away not in (sender, receiver):
            return True
        time.sleep(LOST_CALL_TIME)
        return False

    def end_period(self) -> str:
        """Begin the next period. Return a warning if a server sends too much, or else ""."""
        for sender, requests in sorted(self._requests.items()):
            self._requests[sender] = Counter()
            self._rates[sender].append(requests.total() / PERIOD)
            if excess := describe_excess(self._rates[sender]):
                [(callers, _)] = requests.most_common(1)
                return (
                    f"while server {self._away} was cut off and no command arrived, server {sender} sent {excess}"
                    f"{_describe_callers(callers)}. Send to a silent peer only once for each heartbeat, or from one "
                    "thread that waits for each Call"
                )
        return ""


def describe_excess(rates: list[float]) -> str:
    """Describe a server's last rates if they keep growing, or stay above the limit. Otherwise return ""."""
    if len(rates) >= 2 and min(rates[-2:]) > MAX_RATE:
        return f"{rates[-1]:.0f} RPCs a second, where the lab allows {MAX_RATE}"
    last = rates[-GROWING_PERIODS:]
    keeps_growing = all(later >= earlier + MIN_GROWTH for earlier, later in itertools.pairwise(last))
    if len(last) == GROWING_PERIODS and keeps_growing:
        return f"more and more RPCs, from {last[0]:.0f} to {last[-1]:.0f} a second"
    return ""


def _describe_callers(callers: Callers) -> str:
    lines = [f"{os.path.basename(file)}:{line} `{linecache.getline(file, line).strip()}`" for file, line in callers]
    return f". The busiest Call is {', called from '.join(lines)}" if lines else ""
