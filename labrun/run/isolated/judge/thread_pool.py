"""A pool of threads in the judge's world. They carry the Calls and other requests of the server processes."""

from collections import deque
from collections.abc import Callable

from labsim.scheduler.core import Scheduler
from labsim.scheduler.simulated_thread import SimThread


class ThreadPool:
    """Begins jobs in the order in which they arrive. A job may wait, because one thread always stays free."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._jobs: deque[Callable[[], object]] = deque()
        self._free = 0  # threads without a job, asleep or not
        self._asleep: list[SimThread] = []
        self._start_thread()

    def run(self, job: Callable[[], object]) -> None:
        """Let a thread run a job. May be called by threads, and by the scheduler between two threads."""
        self._jobs.append(job)
        if self._asleep:
            self._scheduler.wake(self._asleep.pop(), False)

    def finish(self) -> None:
        """Run the jobs that no thread has begun, in the current thread. They must not wait any more."""
        while self._jobs:
            self._jobs.popleft()()

    def _start_thread(self) -> None:
        self._free += 1
        self._scheduler.start(self._work, (), {})

    def _work(self) -> None:
        while True:
            if not self._jobs:
                self._asleep.append(self._scheduler.current)
                self._scheduler.block(None, None)
            elif self._free == 1:
                self._start_thread()  # before this thread takes the job, because others may run meanwhile
            else:
                self._free -= 1
                self._jobs.popleft()()
                self._free += 1
