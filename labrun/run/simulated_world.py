"""The simulated world in which a lab test runs: its latencies, the time that encoding takes, and loading a solution.

The whole trial may run in one world, or each server in a world of its own (labrun.run.isolated).
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

from labrun.installation.lab_files import harness_of
from labrun.installation.labs import DEFAULT_LAB
from labrun.solution.load import add_entry_points, check_imports, check_offers, load_error
from labrun.solution.locate import Solution
from labsim import SimulationError, World
from labsim.scheduler.core import Schedule, WakeUpLatency
from labsim.scheduler.thread_dump import ThreadState
from labwatch.stacks.threads import Stacks, number_of

__tracebackhide__ = True

STATELESS = tuple(name for name in harness_of(DEFAULT_LAB) if not name.startswith("labgob"))
"""The modules that all worlds of a process share. Each world has its own labgob, which knows the solution's classes."""


SWITCH: dict[Schedule, float] = {"random": 0.1, "pct": 0.002}  # with priorities, rare preemptions find more bugs

# Wake-up latencies in ns: the minimum, and the mean of the exponentially distributed rest. Without them, late messages
# and split votes would be rare, and so would the failures that they cause. Go's round trips were measured to take 71 to
# 1,085 us (median 141 to 256 us), and its sleeps to end 50 us to some ms late. A request and its reply cost one signal
# each.
#
# Python's Thread.start waits for the new thread, which was measured to take at least 140 us. So the RPCs of one Start
# are usually answered before the next Start, and TestCount2B counts what each commit sends. Some threads start so late
# that later RPCs overtake theirs. Their share was fitted so that the mistakes in docs/go.md fail about as often as in a
# simple Raft in Go, which is not in this project.
WAKEUPS = WakeUpLatency(
    signal=(20_000, 70_000),
    timer=(50_000, 500_000),
    starter=(100_000, 70_000),
    start=(20_000, 50_000),
    slow_start=(200_000, 1_200_000),
    slow_share=0.25,
)
ENCODE_NS, DECODE_NS = 40, 12  # for each byte, measured on long logs


@dataclass(frozen=True)
class Watched:
    """Tell whether --race instruments a file."""

    solutions: Iterable[Solution]
    test: Path

    def __call__(self, path: str) -> bool:
        return Path(path) != self.test and any(solution.owns(path) for solution in self.solutions)


def server_of(obj: object) -> str:
    """Name the server that an object of the solution represents ("server 2"), or return ""."""
    number = number_of(obj)
    return "" if number is None else f"server {number}"


def stacks_of(threads: Sequence[ThreadState]) -> Stacks:
    """Return the stacks of simulated threads, which must not continue while the result is in use."""
    return Stacks(threads, {thread.ident: thread.frame for thread in threads})


def observe_encoding(world: World) -> None:
    """Let encoding and decoding take virtual time, and tell the race detector which objects they read and write.

    A Raft that often saves a long log then gets less done, as on a real machine.
    """
    labgob, spend, detector = world.import_module("labgob"), world.spend, world.detector

    def on_encode(value: Any, size: int) -> None:
        if detector is not None:
            detector.read_everything(value)
        spend(size * ENCODE_NS)

    def on_decode(instance: Any, size: int) -> None:
        if detector is not None and instance is not None:
            detector.write_attributes(instance)
        spend(size * DECODE_NS)

    labgob.on_encode, labgob.on_decode = on_encode, on_decode  # type: ignore[attr-defined]


def load_solution(world: World, solution: Solution) -> ModuleType:
    """Execute the solution in a world, inside `labrun.solution.load.importable`. Raises SolutionError."""
    check_imports(solution)
    for package in map(world.import_module, solution.piece.aliases):
        package.__path__ = [*package.__path__, str(solution.file.parent)]  # see labrun.solution.imports
    if solution.replaces_package:
        package = world.import_module(solution.piece.package)
        for name in ("api", "_harness"):  # before the solution's own copies can hide them
            world.import_module(f"{package.__name__}.{name}")
        package.__path__ = [str(solution.root), *package.__path__]
    try:
        name = solution.name
        module = world.load(name, solution.file) if solution.is_from_path else world.import_module(name)
        add_entry_points(module, solution, world.import_module)
    except KeyboardInterrupt, SimulationError:
        raise
    except BaseException as e:
        raise world.failure or load_error(solution, e) from None
    check_offers(module, solution)
    return module
