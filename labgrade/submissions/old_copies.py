"""Rebuild the copy that release 1.3 or an earlier one made of a submission. This module must never change its results.

A grades folder has only the digest of that copy. The rebuilt copy proves that the files are unchanged, and further
trials run in it. These releases dropped some uploads, and laid out the others in ways of their own. Before 1.3, a copy
also had environments, and archives beside Python files stayed packed.
"""

from __future__ import annotations

import contextlib
import itertools
import re
import shutil
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from labgrade.platforms.common import HandedInFile
from labgrade.submissions.archives import kind_by_name, kind_of_archive, list_members, unpack
from labgrade.submissions.export_names import safe_name
from labgrade.submissions.last_attempt import list_uploads
from labgrade.submissions.safe_copy import (
    ARCHIVE,
    Copy,
    Refused,
    is_folder,
    is_ignored,
    open_file,
    without_python_suffix,
)
from labgrade.submissions.submission_copy import (
    can_hold_solution,
    folder_for_archive,
    keep_as_only_file,
    make_root,
    name_modules,
)
from labrpc.harness.wording import one_line
from labrun.catalog.description import Piece

MAX_TRIES = 256  # selections of a student's uploads


@dataclass(frozen=True)
class OldCopy:
    """The facts that a grades folder has about such a copy."""

    piece: Piece
    is_before_1_3: bool
    digest: str
    only_file: str  # as in Submission
    solution: str
    notes: str  # they name each upload that lost against another one, and each archive that stayed packed

    def rebuild(self, files: Sequence[HandedInFile], destination: Path) -> Copy | None:
        """Make the copy in an empty folder. Return None, and leave the folder empty, if these are other files."""
        for selection in itertools.islice(self._selections(files), MAX_TRIES):
            copy = Copy(destination, self.piece)
            copy.keeps_environments = self.is_before_1_3
            with contextlib.suppress(Refused):
                self._copy(selection, copy)
                if copy.digest() == self.digest or self.only_file == copy.digest_of_only_file() != "":
                    self._restore_name(copy, destination)
                    return copy
            for path in destination.iterdir():
                if path.is_dir():
                    shutil.rmtree(path)
                else:
                    path.unlink()
        return None

    def _restore_name(self, copy: Copy, destination: Path) -> None:
        """Put a single file where the stored solution is. A later export may give it another name or folder."""
        if len(copy.files) == 1 and self.solution.endswith(".py"):
            file = copy.root / (copy.only_file or min(copy.files))
            Copy(destination, self.piece).make_folders(self.solution.rpartition("/")[0])
            file.rename(destination / self.solution)

    def _selections(self, files: Sequence[HandedInFile]) -> Iterator[Sequence[HandedInFile]]:
        """Yield all files, and then the files without some of the uploads that the notes name."""
        yield files
        uploads = list_uploads(files)
        named = [name for name in dict.fromkeys(file.name.file for file in uploads) if one_line(name) in self.notes]
        for number in reversed(range(1, len(named) + 1)):
            for losers in itertools.combinations(named, number):
                if selection := [file for file in uploads if file.name.file not in losers]:
                    yield selection

    def _copy(self, files: Sequence[HandedInFile], copy: Copy) -> None:
        make_root(copy, self.solution.partition("/")[0])
        parts = self._parts(files)
        if len(parts) > 1:
            for name, file in parts.items():
                _copy_part(file.path, name, copy)
        else:
            _copy_whole(next(iter(parts.values()), files[-1]), copy)
        if not self.is_before_1_3:
            self._unpack_others(copy)
        if not any(name.endswith(".py") for name in copy.files):
            name_modules(copy)

    def _parts(self, files: Sequence[HandedInFile]) -> dict[str, HandedInFile]:
        """The files that can hold a solution, by their names in the copy."""
        parts = {}
        for file in files:
            if file.name.text or not can_hold_solution(file.path):
                continue
            name = file.own_name
            if file.name.upload and name == file.name.file:  # every number counted as Canvas's ending
                name = re.sub(r"-\d+(?=(\.\w+)*$)", "", name)
            if without_python_suffix(name) is None:
                name = safe_name(re.sub(r"(\.py)?(\.tar)?\.\w+$", "", name))
            parts[name] = file
        if self.is_before_1_3 and self.piece.usual_files[0] in parts:
            return {name: file for name, file in parts.items() if not kind_by_name(file.path.name)}
        return parts

    def _unpack_others(self, copy: Copy) -> None:
        names = sorted(filter(ARCHIVE.search, copy.files))
        for name in names:  # the list grows meanwhile
            if re.search(f"the (zip|tar) {re.escape(one_line(name))} ", self.notes):
                continue
            with open(copy.root / name, "rb") as file:
                paths = list_members(copy, file, kind_of_archive(file, name))
            if any(path.endswith(".py") or ARCHIVE.search(path) for path in paths):
                below = f"{folder_for_archive(copy, name)}/"
                _unpack(copy.root / name, below, copy)
                copy.remove(name)
                names += sorted(inner for inner in copy.files if inner.startswith(below) and ARCHIVE.search(inner))


def _copy_part(path: Path, name: str, copy: Copy) -> None:
    if is_folder(path):
        copy.add_folder(path, f"{name}/")
    elif without_python_suffix(name) is not None:
        copy.add_file(path, name)
    else:
        with contextlib.suppress(Refused):
            _unpack(path, f"{name}/", copy)


def _copy_whole(file: HandedInFile, copy: Copy) -> None:
    if is_folder(file.path):
        paths = [path for path in file.path.iterdir() if not is_ignored(path.name)]
        paths = list(filter(can_hold_solution, paths)) or paths
        if len(paths) == 1 and _is_archive(paths[0]):
            _unpack(paths[0], "", copy)
        else:
            copy.add_folder(file.path)
    elif _is_archive(file.path):
        _unpack(file.path, "", copy)
    else:
        copy.add_file(file.path, "solution.py")
        keep_as_only_file(copy, "solution.py")
        return
    for _ in range(3):
        names = [name for name in copy.files if can_hold_solution(copy.root / name)]
        if len(names) != 1 or not _is_archive(copy.root / names[0]):
            return
        packed = copy.free_name(names[0])  # a member may have the archive's name
        copy.rename(names[0], packed)
        _unpack(copy.root / packed, packed[: packed.rfind("/") + 1], copy)
        copy.remove(packed)


def _is_archive(path: Path) -> bool:
    with contextlib.suppress(Refused), open_file(path, "") as file:
        return kind_of_archive(file, path.name) != ""
    return False


def _unpack(path: Path, below: str, copy: Copy) -> None:
    with open_file(path, "") as file:
        kind = kind_of_archive(file, path.name)
        unpack(copy, file, kind, list_members(copy, file, kind), below, path)
