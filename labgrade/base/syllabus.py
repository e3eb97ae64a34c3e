"""The labs from which a course chooses its tests: those of this project, or one of the instructor's own."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.paths import lab_tests
from labrpc.harness.wording import joined
from labrun.installation.description import Lab, Part, Piece
from labrun.installation.labs import LABS
from labrun.installation.own_lab import FILE_NAME, LabError, own_lab_in


@dataclass(frozen=True)
class Syllabus:
    """Labs in the order in which students solve them. All build on the first one."""

    labs: tuple[Lab, ...] = LABS

    @classmethod
    def of(cls, folder: str) -> Syllabus:
        """Return the instructor's own lab in a folder, or for "" the labs of this project. Raises GradingError."""
        if not folder:
            return cls()
        try:
            lab = own_lab_in(Path(folder))
        except LabError as e:
            raise GradingError(str(e)) from None
        if lab is None:
            raise GradingError(
                f"{folder} has no {FILE_NAME} with a table [lab]: specify your lab's folder with --lab, or with the "
                "policy's `lab` key"
            )
        return cls((lab,))

    @property
    def first(self) -> Lab:
        return self.labs[0]

    @property
    def own_lab(self) -> Lab | None:
        """The instructor's own lab; None for the labs of this project."""
        return None if self.first in LABS else self.first

    @property
    def piece(self) -> Piece:
        """The piece that every submission contains, and by which the grader finds its solution."""
        return self.first.subject

    @property
    def pieces(self) -> list[Piece]:
        """The piece that students write in each lab."""
        return [lab.subject for lab in self.labs]

    @property
    def title(self) -> str:
        """The name for the headings of pages."""
        return self.first.name if self.own_lab else f"{self.piece.name} lab"

    @property
    def parts(self) -> dict[str, Part]:
        """The parts of all labs in their order, by name."""
        return {part.name: part for lab in self.labs for part in lab.parts}

    @property
    def later_parts(self) -> list[Part]:
        """The parts of all labs but the first. A course must name them, and may use their names for its own tests."""
        return [part for lab in self.labs[1:] for part in lab.parts]

    @property
    def test_files(self) -> list[Path]:
        """The files of the labs' tests."""
        return [self.first.tests / part.file for part in self.first.parts] if self.own_lab else lab_tests()

    def labs_with(self, parts: Collection[str]) -> list[Lab]:
        """Return the labs to which some of these parts belong."""
        return [lab for lab in self.labs if any(map(lab.part, parts))]

    def pages_of(self, parts: Collection[str]) -> list[str]:
        """Return the pages that students need for these parts."""
        return list(dict.fromkeys(page for lab in self.labs_with(parts) for page in lab.pages))

    def parts_until(self, last: str) -> list[str]:
        """Return the names of a part and of the parts before it."""
        names = list(self.parts)
        return names[: names.index(last) + 1]

    def in_order(self, parts: Iterable[str]) -> list[str]:
        """Return each non-empty name once: the labs' parts in their order, then any others in the given order."""
        names = dict.fromkeys(filter(None, parts))
        lab_parts = [part for part in self.parts if part in names]
        other_parts = [part for part in names if part not in self.parts]
        return lab_parts + other_parts

    def in_words(self, parts: Iterable[str]) -> str:
        """Name some parts: "part A", "parts A and C" or "parts A to C"."""
        parts = self.in_order(parts)
        if len(parts) < 2:
            return f"part {parts[0]}" if parts else "the course"
        if len(parts) > 2 and f" {' '.join(parts)} " in f" {' '.join(self.parts)} ":
            return f"parts {parts[0]} to {parts[-1]}"
        return f"parts {joined(parts)}"
