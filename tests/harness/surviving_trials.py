"""A plugin that counts how many journals and worlds outlive their trials, in each process that loads it.

Whenever the lab makes a journal or a world's scheduler, the plugin appends a line to the file named by the environment
variable SURVIVORS: the class, and how many earlier instances are still alive.
"""

import gc
import os
import weakref

from labsim.scheduler.core import Scheduler
from labwatch import Journal


def count_survivors(cls):
    initialize = cls.__init__
    made = []

    def count_and_initialize(self, *args, **kwargs):
        gc.collect()
        alive = sum(reference() is not None for reference in made)
        with open(SURVIVORS, "a") as file:
            print(cls.__name__, alive, file=file)
        made.append(weakref.ref(self))
        initialize(self, *args, **kwargs)

    cls.__init__ = count_and_initialize


SURVIVORS = os.environ["SURVIVORS"]
count_survivors(Journal)
count_survivors(Scheduler)
