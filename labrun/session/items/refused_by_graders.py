"""Warn of what works only at home. Graders run each server in a process of its own, and in a sandbox.

No check starts a process, so they also work on Windows, which has no --isolate.
"""

import contextlib
import functools
import sys
from collections.abc import Iterator
from typing import Any, NoReturn

import pytest

from labrun import HOME, LAB
from labrun.guards.refused_calls import replaced
from labrun.installation.lab_files import ATTACHED
from labrun.run.hiding import no_output
from labrun.run.isolated.server.local_classes import all_classes, describe_missing_class, find_class
from labrun.run.simulated_world import STATELESS, load_solution
from labrun.run.trial_result import TrialResult
from labrun.solution import pinned_files
from labrun.solution.absolute_paths import absolute_paths
from labrun.solution.load import importable
from labrun.solution.locate import Solution
from labrun.solution.shared_state import shared
from labsim import World
from labwatch.journal import Journal, Sent

START_UP = 0.05  # s in which a new server's threads create their classes; no election begins so early

CHECKED_CLASSES = pytest.StashKey[set[str]]()  # the names of message classes
CHECKED_SOLUTIONS = pytest.StashKey[set[Solution]]()


class _Searched(Exception):
    """Keeps the harness from starting a second server."""


def warn_of_grading(item: pytest.Item, result: TrialResult) -> None:
    """Check a trial that has passed in one process. A run warns of each finding once."""
    stash = item.config.stash
    for warning in (
        *_refused_classes(result, stash.setdefault(CHECKED_CLASSES, set())),
        *_in_source(result, stash.setdefault(CHECKED_SOLUTIONS, set())),
    ):
        item.warn(pytest.PytestWarning(warning))


def _in_source(result: TrialResult, checked: set[Solution]) -> Iterator[str]:
    for solution in result.settings.solutions:
        if solution not in checked:
            checked.add(solution)
            for line in shared(solution, only_used=True):
                yield f"all servers share this variable here, but in grading each has its own: {line}"
            for line in absolute_paths(solution):
                yield f"a grader may not have this folder; use a relative path, or tempfile.gettempdir(): {line}"


def _refused_classes(result: TrialResult, checked: set[str]) -> Iterator[str]:
    if result.journal is None or result.trial is None or result.trial.figures is None:
        return
    for sent, cls in _classes_outside_modules(result.journal):
        if cls.__qualname__ not in checked:
            checked.add(cls.__qualname__)
            if _receiver_lacks(cls, result, sent.to, result.trial.figures.servers):
                message = describe_missing_class(sent.request.method, cls.__module__, cls.__qualname__, sent.to)
                yield f"graders will refuse this solution: {message}"
                return  # the remedy is the same for all classes


def _classes_outside_modules(journal: Journal) -> Iterator[tuple[Sent, type]]:
    for event in journal.events:
        if isinstance(event, Sent):
            classes = event.request.args_type, event.request.reply_type
            yield from ((event, cls) for cls in classes if not _is_in_module(cls))


def _is_in_module(cls: type) -> bool:
    """Whether the module in which a dataclass was defined has it under its name."""
    return getattr(vars(cls).get("__init__"), "__globals__", {}).get(cls.__name__) is cls


def _receiver_lacks(cls: type, result: TrialResult, me: int, servers: int) -> bool:
    """Start server `me` alone in a simulated world, and search the class there as its own process would."""
    solutions = result.settings.solutions
    fresh = [*LAB, *solutions.folders]
    world = World(
        "receiver",
        fresh=fresh,
        subpackages=ATTACHED,
        keep=result.settings.harness,
        stateless=STATELESS,
        sources=pinned_files.PINNED,
    )
    of_others = {other for other in all_classes() if other.__qualname__ == cls.__qualname__}
    role = result.settings.lab.subject.entry_points[0].role
    is_missing = False

    def start_first_server() -> None:
        makers = solutions.makers(functools.partial(load_solution, world))

        def make_and_search(peers: Any, first: int, *arguments: Any) -> NoReturn:
            nonlocal is_missing
            makers[role](peers, me, *arguments)
            world.import_module("time").sleep(START_UP)
            is_missing = find_class(world.import_module, cls.__module__, cls.__qualname__, ignore=of_others) is None
            raise _Searched

        harness = world.import_module(result.settings.lab.harness)
        harness.Trial(makers | {role: make_and_search}, "receiver", print, virtual=True).make_config(servers)

    with (
        replaced(sys, "path", [str(HOME), *sys.path]),
        no_output(),
        importable(solutions.base),
        world,
        contextlib.suppress(Exception),  # also if the solution cannot run in virtual time: it gets no warning
    ):
        world.run(start_first_server)
    return is_missing
