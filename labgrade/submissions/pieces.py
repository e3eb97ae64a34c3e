"""Complete the copy of a submission: find the pieces of later labs in it, and add the modules that a lab gives."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath

from labgrade.submissions.safe_copy import Refused, make_folder
from labrpc.harness.wording import joined
from labrun.labs.record import Lab, Piece


def folders_with(piece: Piece, copy: Path) -> Iterator[Path]:
    """Yield the folders of a copy that contain all entry files of a piece."""
    main, *others = piece.entry_files
    for file in sorted(copy.rglob(main)):
        if all(file.with_name(name).exists() for name in others):
            yield file.parent


def find_piece(piece: Piece, lab: Lab, copy: Path) -> Path:
    """Return the folder with a later piece of a lab, relative to the copy. Raises Refused."""
    folder = next(folders_with(piece, copy), None)
    if folder is None:
        files = joined(f"a {name}" for name in piece.entry_files)
        raise Refused(f"there is no folder with {files}: hand in your {piece.name} with your {lab.pieces[0].name}")
    return folder.relative_to(copy)


def add_modules(modules: Mapping[str, Path], solution: Path, copy: Path) -> None:
    """Copy modules beside a solution, as they lie in a handout, unless the student has handed them in. Raises OSError.

    `modules` are by their paths from the solution's folder.
    """
    searched = [folder for folder in solution.parents[:2] if folder.is_relative_to(copy)]
    present = {path.name for folder in searched for path in folder.iterdir()}
    for name, file in modules.items():
        path = PurePosixPath(name)
        if path.parts[0] not in present:
            for folder in reversed(path.parents):
                if not (solution.parent / folder).exists():
                    make_folder(solution.parent / folder)
            Path(shutil.copyfile(file, solution.parent / path)).chmod(0o644)  # the submission may run as another user
