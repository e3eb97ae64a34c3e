"""The solutions that one trial runs: one for each piece of its lab."""

import functools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from types import ModuleType
from typing import Any

from labrun.installation.description import Lab, Piece
from labrun.installation.lab_files import has_references
from labrun.installation.labs import LABS
from labrun.solution.locate import Solution, find


@dataclass(frozen=True)
class Solutions:
    """A lab with a solution for each of its pieces, in their order."""

    lab: Lab
    pieces: tuple[Solution, ...]

    @classmethod
    def of(cls, *solutions: Solution) -> Solutions:
        """Combine solutions for the lab of this project that has exactly their pieces."""
        pieces = tuple(solution.piece for solution in solutions)
        return cls(next(lab for lab in LABS if lab.pieces == pieces), solutions)

    def __iter__(self) -> Iterator[Solution]:
        return iter(self.pieces)

    @property
    def base(self) -> Solution:
        """The piece on which the others build."""
        return self.pieces[0]

    @property
    def main_files(self) -> list[Path]:
        return [solution.file for solution in self]

    @property
    def folders(self) -> list[Path]:
        """The folders with the solutions' own modules."""
        return [folder for solution in self for folder in (solution.root, *solution.folders)]

    def modules(self) -> list[Path]:
        """Return the Python files of all pieces."""
        return sorted(file for solution in self for file in solution.modules())

    def owns(self, path: str) -> bool:
        """Whether a file belongs to one of the solutions."""
        return any(solution.owns(path) for solution in self)

    def is_reference(self, solution: Solution) -> bool:
        """Whether a solution has the place of the lab's own. In a handout, the student's solution has it."""
        return solution.file == self.lab.home / solution.piece.main_file

    @property
    def own(self) -> list[Piece]:
        """The pieces whose solutions do not have the place of the lab's own."""
        return [solution.piece for solution in self if not self.is_reference(solution)]

    @property
    def trusts_base(self) -> bool:
        """Whether the user's pieces run on the lab's reference solution of the first piece."""
        return bool(self.own) and self.is_reference(self.base) and has_references()

    def reference_files(self) -> frozenset[str]:
        """Return the paths of the reference solutions that run beside the user's pieces. No report accuses them."""
        if not self.own or not has_references():
            return frozenset()
        of_references = {file for solution in self if self.is_reference(solution) for file in solution.modules()}
        of_user = {file for solution in self if not self.is_reference(solution) for file in solution.modules()}
        return frozenset(map(str, of_references - of_user))

    @functools.cached_property
    def probed(self) -> dict[str, Any]:
        """By part: the result of the lab's probe of these solutions, which takes as long as several scenarios."""
        return {}

    @functools.cached_property
    def files(self) -> frozenset[str]:
        """The paths of the files that any piece needs."""
        return frozenset(str(file) for solution in self for file in solution.modules())

    @functools.cached_property
    def files_of_base(self) -> frozenset[str]:
        """The paths of the files that the first piece needs."""
        return frozenset(map(str, self.base.modules()))

    @functools.cached_property
    def files_only_of_base(self) -> frozenset[str]:
        """The paths of the files that the first piece needs, and no other."""
        return self.files_of_base - {str(file) for solution in self.pieces[1:] for file in solution.modules()}

    @functools.cached_property
    def files_below_subject(self) -> frozenset[str]:
        """The paths of the files that all pieces but the last one need."""
        return frozenset(str(file) for solution in self.pieces[:-1] for file in solution.modules())

    def with_references(self, *, but: Piece) -> Solutions:
        """Replace all solutions but one by the lab's own. Raises SolutionError if one is missing."""
        pieces = [s if s.piece == but else find(s.piece.default, self.lab.home, s.piece) for s in self]
        return replace(self, pieces=tuple(pieces))

    def makers(self, load: Callable[[Solution], ModuleType]) -> dict[str, Callable[..., Any]]:
        """Execute the solutions with `load`, and return their entry points by role."""
        modules = [(load(solution), solution.piece) for solution in self]
        return {entry.role: getattr(module, entry.name) for module, piece in modules for entry in piece.entry_points}
