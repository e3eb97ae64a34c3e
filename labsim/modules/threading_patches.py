"""Patch a world's copy of `threading`, so that threads start quickly and the race detector sees what orders them.

A program must not notice the patches, even if it uses private names of the library.
"""

import _thread
import sys
from types import FunctionType, MethodType, SimpleNamespace
from typing import Any

from labsim.scheduler.core import Scheduler
from labsim.scheduler.primitives import Lock, ThreadHandle
from labsim.scheduler.simulated_thread import SimThread
from labsim.scheduler.thread_exit import ends_the_run

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

# A thread's native id is its number plus this. Real ones are below 2**22, and idents are addresses, so neither can be
# mistaken for a simulated thread's.
NATIVE_ID_OFFSET = 2**31

# The methods of Thread that the library calls to start a thread, and that the quick start leaves out.
_START_METHODS = ("_bootstrap", "_bootstrap_inner", "_set_ident", "_set_native_id", "_set_os_name")


def patch_threading(threading: Any, scheduler: Scheduler, handle_type: type[ThreadHandle]) -> None:
    threading._sys = sys  # a new thread looks there for `stderr`, which takes long in a copy
    # A real lock is enough, because there is no scheduling point between its acquire and release.
    threading._active_limbo_lock = _thread.RLock()
    for cls in (threading.Thread, threading.Condition, threading.Event):
        hash_by_number(cls, scheduler)
    # This set only serves CPython's own tests. But adding to it fails for a subclass without a hash, as a dataclass is.
    threading._dangling.add = lambda thread: type(thread).__hash__ is threading.Thread.__hash__ or hash(thread)
    _patch_condition(threading)
    _patch_event(threading, scheduler)
    _patch_excepthook(threading, scheduler)
    _patch_local(threading, scheduler)
    _patch_start(threading, scheduler, handle_type)  # last, because it copies the module's variables


def hash_by_number(cls: Any, scheduler: Scheduler) -> None:
    """Number the instances, and use that as their hash: the library iterates over sets of them."""

    def number(instance: Any) -> int:
        attributes = vars(instance)
        if "_labsim_number" not in attributes:
            scheduler.hashed += 1
            attributes["_labsim_number"] = scheduler.hashed
        return int(attributes["_labsim_number"])

    cls.__hash__ = number


def _patch_condition(threading: Any) -> None:
    library_is_owned = threading.Condition._is_owned

    def is_owned(condition: Any) -> Any:
        """Tell whether a plain lock is held. The library tries to acquire it, which would be a scheduling point."""
        lock = condition._lock
        return lock._holder is not None if isinstance(lock, Lock) else library_is_owned(condition)

    threading.Condition._is_owned = is_owned


def _patch_event(threading: Any, s: Scheduler) -> None:
    def is_set(event: Any) -> Any:
        """A scheduling point: a program may poll this without using any lock, and must let others run meanwhile."""
        s.point("look at an Event")
        if s.observer is not None and event._was_set:
            s.observer.follows(event._cond._lock)  # an Event orders threads, as after wait()
        return event._flag

    def set(event: Any) -> None:
        """Change the flag last, directly before the lock's release, which a thread that sees the flag follows."""
        with event._cond:
            event._cond.notify_all()
            event._flag = event._was_set = True

    threading.Event.is_set, threading.Event.set, threading.Event._was_set = is_set, set, False


def _patch_excepthook(threading: Any, s: Scheduler) -> None:
    make_invoke_excepthook = threading._make_invoke_excepthook

    def invoke_excepthook(thread: Any) -> None:
        """Handle what a thread's function raises. The hook must not receive what ends threads or worlds."""
        error = sys.exception()
        assert error is not None
        if not s.over and (isinstance(error, SystemExit) or not ends_the_run(error)):
            make_invoke_excepthook()(thread)
        else:
            s.crashed(error)

    threading._make_invoke_excepthook = lambda: invoke_excepthook


def _patch_local(threading: Any, s: Scheduler) -> None:
    """Use the library's `local` in Python. The one in C distinguishes only OS threads."""

    def forget_at_end(dummy: Any) -> None:
        """Forget the Thread object of a thread that `_thread` has started, when this thread ends."""
        s.current.on_end.append(SimpleNamespace(release=lambda: threading._active.pop(dummy.ident, None)))

    import_ = threading.__builtins__["__import__"]
    threading.local = import_("_thread")._local = import_("_threading_local").local
    threading._thread_local_info = threading.local()
    threading._DeleteDummyThreadOnDel = forget_at_end  # the original needs the `local` in C


def _patch_start(threading: Any, s: Scheduler, handle_type: type[ThreadHandle]) -> None:
    """Let `Thread.start` return without waiting for the new thread, so that later threads can overtake this one."""
    Thread = threading.Thread
    library_start = Thread.start
    started_type = _started_event(threading.Event)
    methods = {name: getattr(Thread, name) for name in _START_METHODS if hasattr(Thread, name)}

    def is_ordinary(thread: Any) -> bool:
        """Whether the thread still has the attributes and methods with which the library would start it."""
        if not thread._initialized or type(thread._started) is not started_type or type(thread._name) is not str:
            return False
        if type(thread._os_thread_handle) is not handle_type:
            return False
        return type(thread) is Thread or all(
            getattr(getattr(thread, name), "__func__", None) is method for name, method in methods.items()
        )

    def start(thread: Any) -> None:
        """Start the thread's activity, once."""
        if not is_ordinary(thread):
            library_start(thread)
            return
        if thread._started.is_set():
            raise RuntimeError("threads can only be started once")
        s.start(MethodType(bootstrap, thread), (), {}, register)
        s.wait_after_start()

    def register(simulated: SimThread) -> None:
        """Do what the new thread does in the library, so that `start` need not wait for it."""
        thread: Any = simulated.python
        thread._os_thread_handle.begin(simulated)
        thread._ident = number = simulated.number
        if threading._HAVE_THREAD_NATIVE_ID:
            thread._native_id = NATIVE_ID_OFFSET + number
        thread._started.set()
        threading._active[number] = thread

    def bootstrap(thread: Any) -> None:
        """The life of a thread."""
        try:
            if threading._trace_hook:
                sys.settrace(threading._trace_hook)
            if threading._profile_hook:
                sys.setprofile(threading._profile_hook)
            try:
                if thread._context is not None:
                    thread._context.run(thread.run)
                else:
                    thread.run()
            except:  # noqa: E722
                thread._invoke_excepthook(thread)
        finally:
            thread._delete()

    def delete(thread: Any) -> None:
        """Forget a thread that ends. No lock is needed, because this has no scheduling point."""
        del threading._active[s.current.number]

    Thread.start, Thread._delete = start, delete
    Thread.__init__ = _with_globals(Thread.__init__, Event=started_type)


def _started_event(event_type: Any) -> Any:
    """Return a cheaper Event for `Thread._started`. It becomes an ordinary one when a thread waits for it."""

    class Event(event_type):  # type: ignore[misc]
        __init__ = object.__init__
        _flag = False

        def set(self) -> None:
            self._flag = True

        def clear(self) -> None:
            self._flag = False

        def wait(self, timeout: float | None = None) -> Any:
            flag, self.__class__ = self._flag, event_type
            event_type.__init__(self)
            self._flag = flag
            return self.wait(timeout)

    return Event


def _with_globals(function: FunctionType, **replaced: object) -> FunctionType:
    """A copy of a function that sees other values for some global names."""
    copy = FunctionType(function.__code__, function.__globals__ | replaced, None, function.__defaults__)
    copy.__kwdefaults__ = function.__kwdefaults__
    return copy
