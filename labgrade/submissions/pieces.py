"""Complete the copy of a submission: find the pieces of later labs in it, and add the modules that a lab gives."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from labgrade.submissions.safe_copy import Refused, make_folder
from labrpc.harness.wording import joined, listed, one_line
from labrun.catalog.record import Lab, Piece
from labrun.solution.piece_folders import find_folders, pieces_in


def find_piece(piece: Piece, lab: Lab, copy: Path) -> Path:
    """Return the folder with a later piece of a lab, relative to the copy. Raises Refused."""
    if found := find_folders(piece, copy):
        return found[0].folder.relative_to(copy)
    files = joined(f"a {name}" for name in piece.entry_files)
    held = {file.relative_to(copy).as_posix(): pieces_in(file) for file in sorted(copy.rglob(piece.entry_files[0]))}
    others = [f"{one_line(name)} is a {pieces[0].name}'s" for name, pieces in held.items() if {*pieces} - {piece}]
    if others and not any(piece in pieces for pieces in held.values()):
        folders = joined(other.package for other in lab.pieces)
        raise Refused(f"there is no {piece.name} ({listed(others)}): hand in the folders {folders}")
    raise Refused(f"there is no folder with {files}: hand in your {piece.name} with your {lab.pieces[0].name}")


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
