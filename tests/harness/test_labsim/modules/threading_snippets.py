"""Programs that use private names of `threading`, or misuse it. Run as a script, it prints their results as JSON."""

import _thread
import json
import queue
import sys
import threading
import time

# Each is executed by itself. Its result is the class of its exception, or the value of `result`.
SNIPPETS = [
    "threading.Lock | None",
    "threading.RLock | None",
    "isinstance(threading.Lock(), threading.Lock)",
    "class Mine(threading.Lock): pass",
    "class Mine:\n make = threading.Lock\nresult = Mine().make().locked()",
    "threading.Lock(1)",
    "result = threading.RLock().locked()",
    "result = threading.Condition().locked()",
    "result = threading.Lock()._is_owned()",
    "result = threading.RLock()._is_owned()",
    "result = threading.Condition(threading.Lock())._is_owned()",
    "threading.RLock().acquire_lock()",
    "threading.Lock().owner = 1",
    "threading.Lock().acquire(timeout=None)",
    "threading.Lock().acquire(timeout=float('nan'))",
    "threading.Lock().acquire(timeout=-2)",
    "lock = threading.RLock(); lock.acquire(); lock.acquire(False, 1)",
    "threading.Condition().wait(0)",
    "threading.Condition(threading.Lock()).notify()",
    "threading.Event().wait('1')",
    "result = threading.Event().wait(-1)",
    "event = threading.Event(); event._flag = 5; result = event.is_set()",
    "threading.BoundedSemaphore().release()",
    "queue.SimpleQueue(5)",
    "queue.SimpleQueue().task_done()",
    "queue.SimpleQueue().full()",
    "queue.SimpleQueue().get_nowait()",
    "threading.Thread().join()",
    "threading.current_thread().join()",
    "t = threading.Thread(); t.start(); t.start()",
    "t = threading.Thread(); t.start(); t.daemon = True",
    "t = threading.Thread(); t.start(); t.join('1')",
    "t = threading.Thread(); t.start(); result = t._started.wait(), isinstance(t._started, threading.Event)",
    "t = threading.Thread(); result = [t._started.wait(0)]; t.start(); t.join(); result.append(t.is_alive())",
    "t = threading.Thread(); t._started = False; t.start()",
    "t = threading.Thread(); t._stop = threading.Event(); t.start(); t.join()",
    "t = threading.Timer(0, int); t._stop = True; t.start(); t.join()",
    "t = threading.Timer(0, int); t._handle = 1; t.start(); t.join()",
    "class Mine(threading.Thread):\n def _stop(self): pass\nt = Mine(); t.start(); t.join(); result = t.is_alive()",
    "class Mine(threading.Thread):\n def _started(self): pass\nMine()._started()",
    "class Mine(threading.Thread):\n def __init__(self): pass\nMine().start()",
    "class Mine(threading.Thread):\n def __eq__(self, other): return False\nMine()",
    "class Mine(threading.Thread):\n def __hash__(self): return self.me\nMine()",
    "class Mine(threading.Thread):\n def _bootstrap(self): result.append(1); super()._bootstrap()\n"
    "result = []; t = Mine(); t.start(); t.join(); result.append(t.is_alive())",
    "class Mine(threading.Thread):\n def _delete(self): result.append(1); super()._delete()\n"
    "result = []; t = Mine(); t.start(); t.join()",
]

PATIENCE = 10  # s after which a use of a thread counts as hanging


def run_snippet(snippet):
    names = {"threading": threading, "queue": queue, "result": None}
    try:
        exec(snippet, names)
    except Exception as e:
        return type(e).__name__
    return repr(names["result"])


def private_names():
    """The private attributes and methods of a Thread."""
    return [name for name in dir(threading.Thread()) if name.startswith("_") and not name.startswith("__")]


def use_subclass(name, kind, steps):
    """Use a subclass of Thread that has its own meaning for a name. Append the result of each step to `steps`."""

    class Mine(threading.Thread):
        def __init__(self):
            super().__init__(daemon=True)
            if kind != "method":
                setattr(self, name, {"event": threading.Event(), "true": True, "false": False}[kind])

        def run(self):
            has_run.set()

    if kind == "method":
        setattr(Mine, name, lambda self: None)
    has_run = threading.Event()
    try:
        thread = Mine()
        for step in (thread.start, thread.join, lambda: has_run.wait(PATIENCE / 2), thread.is_alive):
            steps.append(step())
    except Exception as e:
        steps.append(type(e).__name__)


def use_all_subclasses(names):
    """Return the steps for each name and kind of value. Some never end, so all run at the same time."""
    results = {}
    for name in names:
        for kind in ("event", "true", "false", "method"):
            steps = results[f"{name} as {kind}"] = []
            _thread.start_new_thread(use_subclass, (name, kind, steps))
    time.sleep(PATIENCE)
    return results


if __name__ == "__main__":
    json.dump(use_all_subclasses(private_names()), sys.stdout)
