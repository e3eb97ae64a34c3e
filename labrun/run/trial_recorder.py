"""Connect a Recorder (labwatch.state) to a simulated world."""

import ast
import functools
from collections.abc import Callable, Container, Mapping
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, cast

from labrun.installation.description import EntryPoint
from labrun.run.tools import Tools
from labrun.run.watchers.wait_recorder import WaitRecorder
from labrun.solution import pinned_files
from labsim import World
from labsim.race.added_names import add_builtins
from labsim.scheduler.core import Scheduler
from labsim.scheduler.simulated_thread import SimThread
from labsim.scheduler.wait_sampler import Blocked
from labwatch import Journal
from labwatch.source import Source
from labwatch.state.critical_sections import CriticalSections
from labwatch.state.instrument import add_hooks
from labwatch.state.recorder import Recorder
from labwatch.state.recording import Part
lazy from labsim.race.instrument import instrument_tree


class TrialRecorder(Recorder):
    """`is_solution` tells from the path of a file whether to instrument it.

    A thread that waits inside one of the `references`, which are paths, waits at the line that has called it.
    """

    def __init__(
        self,
        source: Source,
        is_solution: Callable[[str], bool],
        references: Container[str],
        since: float,
        until: float | None,
        only_changes: bool,
    ) -> None:
        super().__init__(source, since, until)
        self._is_solution = is_solution
        self.only_changes = only_changes
        self._waits = WaitRecorder(
            self.recording,
            source,
            lambda path: is_solution(path) and path not in references,
            self.owner_of,
            self.visit_of,
        )

    def begin(self, world: World) -> Journal:
        """Return the journal that must observe the trial in this world."""
        scheduler = world.scheduler
        scheduler.on_start = self.note_start
        scheduler.observer = _LockObserver(scheduler, self.sections)
        return self.start(world.now, lambda: (scheduler.current.name, scheduler.current.number))

    def note_waits(self, threads: Mapping[int, Blocked], until: float) -> None:
        self.sample(lambda now: self._waits.sample(threads, now, until - self._journal.origin, self._journal.origin))

    def follow(self, entry: EntryPoint, make: Callable[..., Any], tools: Tools) -> Callable[..., Any]:
        return self.following(cast(Part, entry.noun or entry.role), make, entry.method, tools.before_make(entry.role))

    def compile(self, module: ModuleType, path: str, watched: bool) -> CodeType | None:
        """The world's compiler."""
        if not self._is_solution(path):
            return None
        add_builtins(module, self.prepare(module, path))
        return _with_hooks(path, pinned_files.read(Path(path)), watched, self.only_changes)


@functools.lru_cache(maxsize=64)  # a mistake usually fails many tests
def _with_hooks(path: str, text: bytes, watched: bool, only_changes: bool) -> CodeType:
    tree = parse_for_hooks(path, text, watched)
    add_hooks(tree, path, only_changes=only_changes)
    return compile(tree, path, "exec", dont_inherit=True)


def parse_for_hooks(path: str, text: bytes, watched: bool) -> ast.Module:
    """Parse a file. If the race detector watches it, add its hooks before any others, so that it sees no new access."""
    tree = ast.parse(text, path)
    if watched:
        instrument_tree(tree)
    return tree


class _LockObserver:
    """Reports a world's locks to `sections`, and passes all events on to the race detector, if there is one."""

    def __init__(self, scheduler: Scheduler, sections: CriticalSections) -> None:
        self._scheduler = scheduler
        self._sections = sections
        self._next = scheduler.observer
        # The detector looks at its caller to see who has made a lock, so no method of this class may come between.
        self.made = self._next.made if self._next else lambda lock: None

    def acquired(self, lock: object) -> None:
        self._sections.acquired(lock, self._scheduler.current.number)
        if self._next:
            self._next.acquired(lock)

    def released(self, lock: object) -> None:
        self._sections.released(lock, self._scheduler.current.number)
        if self._next:
            self._next.released(lock)

    def started(self, thread: SimThread) -> None:
        if self._next:
            self._next.started(thread)

    def ended(self, thread: SimThread) -> None:
        if self._next:
            self._next.ended(thread)

    def follows(self, lock: object) -> None:
        if self._next:
            self._next.follows(lock)
