"""Make a server or a clerk of part 4B in a process of its own."""

from collections.abc import Callable, Mapping
from typing import Any

from labrun.labs.service.isolated.maker import ServiceMaker
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.server.maker import LabChannel

__tracebackhide__ = True


class ShardMaker(ServiceMaker):
    """Gives the sharded service its `make_end`, and the clerk of the solution's controller."""

    modules = (*ServiceMaker.modules, "shardkv.api", "shardkv._harness.ends")

    def __init__(self, import_module: Callable[[str], Any], channel: LabChannel) -> None:
        super().__init__(import_module, channel)
        self._api = import_module("shardkv.api")
        self._ends = import_module("shardkv._harness.ends")
        self._is_killed = False

    def make(self, functions: Mapping[str, Callable[..., Any]], role: str, *args: Any) -> list[Any]:
        self._api.use_controller(functions["controller clerk"])
        if role == "service":
            *first, ctrlers, named_ends = args
            args = (*first, self._mortal(ctrlers), self._ends.NamedEnds(*self._mortal(named_ends)))
        elif role == "clerk":
            ctrlers, named_ends = args
            args = ctrlers, self._ends.NamedEnds(*named_ends)
        return super().make(functions, role, *args)

    def _mortal(self, ends: Any) -> Any:
        """Let the ends in a list, tuple or dict end their callers after Kill."""
        plain = self._import("labrpc").ClientEnd
        end_thread = self._import("labwatch.stacks.leaks").end_current_thread
        return wire.replace_each(
            plain, ends, lambda end: self._ends.MortalEnd(end, lambda: self._is_killed, end_thread)
        )

    def before_kill(self) -> None:
        self._is_killed = True
        super().before_kill()
