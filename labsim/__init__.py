"""Virtual time for threaded Python: a simulated world in which sleeping costs nothing and a seed repeats a run.

    world = labsim.World("seed 7", fresh=[folder])
    with world:
        program = world.load("program", folder / "program.py")
        world.run(program.main)                # other threads run meanwhile
        print(world.now(), world.events)

The program is unmodified. It uses threading, time, queue, concurrent.futures, sched, random, uuid, datetime and logging
as always. In the world, these modules use a simulated clock and scheduler, in one OS thread.

Properties of a world:

- Virtual time passes only while all threads wait, except for four microseconds for each scheduling event. So two
  minutes of sleeping take no real time, and computing takes no virtual time.
- The seed decides which thread runs next. Threads can be preempted when they acquire or release a lock (and so in
  everything that is built on locks: conditions, events, queues, pools), start a thread, sleep, or call `is_alive` of a
  running thread. Between these points no other thread runs. Reading a clock is such a point only in a loop that does
  nothing else.
- The same seed and program give the same run, event by event, in any process and on any machine. The run can differ if
  the program depends on the order of a set of strings, on files, or on the clock or the random numbers of an installed
  library; `labsim.trace.compare` finds this.
- An uncaught exception in a thread goes to the world's own `threading.excepthook`, or to `sys.excepthook` if the thread
  was started through `_thread`. Exceptions that end a test or a debugging session, and Ctrl-C, are raised by `run`,
  whichever thread they occur in, and even if the program catches them.
- Each world executes the modules in its `fresh` folders again, except the `stateless` ones. While it is open, it
  changes `sys.modules`, SIGINT, `sys.unraisablehook` and the functions that open sockets and start processes, adds a
  cache to `dataclasses`, lets `datetime.now` tell its modules from others, and disables the garbage collector.
  Afterwards everything is as before. Real threads are not affected.
- Installed libraries are shared with the process. Those that a program imports first get locks and thread-local data
  that work with both kinds of threads (labsim.modules.library_threading).
- Leaving the world ends every thread. Their `finally` blocks run, but cannot block. A lock that outlives its world can
  still be acquired and released, and a thread joined; a call that would block raises.
- `breakpoint()` stops the whole world, and its time. Profilers and `python -m pdb` work, and so does coverage with
  `concurrency = ["greenlet", "thread"]` in its settings.

A world can fail. `run` then raises one of these errors, and no thread of the world runs any more:

- Deadlock: all threads wait, and no timer is set.
- Spin: a thread has computed for seconds without calling the scheduler.
- Endless: virtual time has passed the limit.
- Stuck: a call has taken more virtual time than the world's `patience` allows.
- Unsupported: the program has opened a socket, started a process or an event loop, or used signals. It may import the
  modules for these.

With `watch`, a function that selects files by their paths, a world looks for data races in these files: see
`world.detector.races` and labsim.race.detector.

Code in C that blocks is not virtual, and blocks the whole world. `logging` leaves the schedule as it is. Its records
carry virtual times, and also reach the handlers of the process. The program sees four processors on any machine. If a
real thread uses one of the world's locks, the world fails with Unsupported.

Only one world can be open at a time, in one `with` statement, and only the thread that opened it may use it.
"""

from labsim.errors import Deadlock, Endless, SimulationError, Spin, Stuck, Unsupported
from labsim.scheduler.hang_detector import Patience
from labsim.world import World

__all__ = ["Deadlock", "Endless", "Patience", "SimulationError", "Spin", "Stuck", "Unsupported", "World"]
