"""Connect a Recorder (labwatch.state) to a simulated world."""

from __future__ import annotations

import ast
from collections.abc import Callable
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, cast

from labrun.labs.record import EntryPoint
from labsim import World
from labsim.race.added_names import add_builtins
from labwatch import Journal
from labwatch.source import Source
from labwatch.state.instrument import add_hooks
from labwatch.state.recorder import Recorder
from labwatch.state.recording import Part


class TrialRecorder(Recorder):
    """`is_solution` tells from the path of a file whether to instrument it."""

    def __init__(self, source: Source, is_solution: Callable[[str], bool], since: float, until: float | None) -> None:
        super().__init__(source, since, until)
        self._is_solution = is_solution

    def begin(self, world: World) -> Journal:
        """Return the journal that must observe the trial in this world."""
        scheduler = world.scheduler
        scheduler.on_start = self.note_start
        return self.start(world.now, lambda: (scheduler.current.name, scheduler.current.number))

    def follow(self, entry: EntryPoint, make: Callable[..., Any]) -> Callable[..., Any]:
        before = entry.before_recording.load() if entry.before_recording else None
        return self.following(cast(Part, entry.noun or entry.role), make, entry.method, before)

    def compile(self, module: ModuleType, path: str, watched: bool) -> CodeType | None:
        """The world's compiler. The race detector's hooks are added first, so that it sees no new accesses."""
        if not self._is_solution(path):
            return None
        tree = ast.parse(Path(path).read_bytes(), path)
        if watched:
            from labsim.race.instrument import instrument_tree

            instrument_tree(tree)
        add_hooks(tree)
        add_builtins(module, self.prepare(module, path))
        return compile(tree, path, "exec", dont_inherit=True)
