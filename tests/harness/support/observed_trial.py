"""Run a lab test in virtual time with a journal, and check the rules of the paper."""

import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from conftest import REPOSITORY
from labrun.installation.lab_files import ATTACHED
from labrun.labs.raft.rules import Monitor
from labrun.run.simulated_world import WAKEUPS
from labsim import World
from labwatch import Journal
from support.paths import BROKEN

LAB = [REPOSITORY / package for package in ("labgob", "labrpc", "raft")]


@dataclass
class ObservedTrial:
    journal: Journal
    monitor: Monitor
    failure: BaseException | None  # of the lab test

    @property
    def rules(self) -> set[str]:
        return {broken.rule for broken in self.monitor.broken}


def observe_trial(
    raft: Path,
    test: str,
    seed: int,
    *,
    file: Path | None = None,
    limit: int | None = None,
    trace: list[Any] | None = None,
    unseen: bool = False,
) -> ObservedTrial:
    """Run `test` of the lab, or of `file`, on the Raft in a file.

    The journal keeps `limit` events, and `trace` receives those of the world. With `unseen`, no observer is installed.
    """
    part = test[-2:]
    file = file or REPOSITORY / f"tests/test_{part.lower()}.py"
    world = World(
        f"{seed}:{test}",
        fresh=[*LAB, file.parent, raft.parent, BROKEN],
        subpackages=ATTACHED,
        limit=120.0,
        wakeups=WAKEUPS,
        trace=trace is not None,
    )
    journal = Journal(world.now, limit)
    monitor = Monitor(durable=part in ("2C", "2D"), virtual=True)
    journal.listen(monitor.see, monitor.kinds)

    def make_config(*args: Any, **kwargs: Any) -> Any:
        make = world.load("solution", raft).Make
        trial = world.import_module("labrun.labs.raft.harness.config").Trial(
            {"raft": make}, f"{seed}:{test}", lambda line: None, None if unseen else journal, virtual=True
        )
        return trial.make_config(*args, **kwargs)

    failure = None
    path = sys.path[:]
    sys.path[:] = [str(REPOSITORY), *path, str(raft.parent), str(BROKEN)]
    try:
        with world:
            world.run(getattr(world.load(file.stem, file), test), make_config)
    except Exception as e:
        failure = e
    finally:
        sys.path[:] = path
        if trace is not None:
            trace += world.trace or []
    journal.catch_up()
    assert not journal.failures, journal.failures
    return ObservedTrial(journal, monitor, failure)
