"""The files besides the code on which the passes of a check depend, such as a solution's timing.json.

Which files these are shows only while the trials run (labrun.check.worker.file_observer). So the passes of one code
are grouped in *contexts*, and the store lists the files that the trials of each context have used, with their digests.
A check continues the context whose files are all as they were, or else begins a new one.

A file that the code only names in a string counts, too, unless a trial has written it without reading it. The code may
ask whether it exists, or read it through a library in C.
"""

from __future__ import annotations

import hashlib
import os
import secrets
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Protocol

from labrun.check.checks import SelectedPart
from labrun.check.interruptions import Interruptions, stamp_of
from labrun.check.result_store import ResultStore, Use, UsedFile
from labrun.check.results import CodeUnderTest
from labrun.check.worker.exchange import FileUse

MISSING = "missing"  # in place of a digest
UNKNOWN = "unknown"  # the same, for a file that has changed since a trial read it. No later check continues then


class SelectedCode(Protocol):
    """The code of the selected parts, as labrun.check.selection knows it without running it."""

    @property
    def parts(self) -> Sequence[SelectedPart]: ...

    def code(self, part: SelectedPart) -> set[Path]: ...
    def named_data(self, part: SelectedPart) -> set[Path]: ...
    def subject(self, part: SelectedPart) -> CodeUnderTest: ...


class UsedFiles:
    """The context of each part of a check. `subjects` name the parts for the store, and `interruptions` watch them."""

    def __init__(self, selected: SelectedCode, root: Path, store: ResultStore) -> None:
        self._code = {file for part in selected.parts for file in selected.code(part)}
        self.interruptions = Interruptions(self._code)  # before the files are read
        self.subjects: dict[str, CodeUnderTest] = {}
        self._contexts: dict[str, _Context] = {}  # by part
        by_code: dict[str, _Context] = {}  # the parts of a lab usually share one
        for part in selected.parts:
            subject = selected.subject(part)
            if (code := subject.context) not in by_code:
                by_code[code] = _Context(code, selected.named_data(part), root, store, self.interruptions)
            self._contexts[part.name] = by_code[code]
            self.subjects[part.name] = subject._replace(context=by_code[code].name)

    def take(self, part: SelectedPart, use: FileUse) -> None:
        """Take a note of a part's worker. The worker may have run the code of another lab before."""
        if Path(os.fsdecode(use.path)) not in self._code:
            self._contexts[part.name].take(use)


class _Context:
    """The context for the code with the digest `code`. Its files are watched from now on.

    `named` are the files that the code names. Paths below the project's `root` are stored relative to it.
    """

    def __init__(
        self, code: str, named: Collection[Path], root: Path, store: ResultStore, interruptions: Interruptions
    ) -> None:
        self._root, self._store, self._interruptions = root, store, interruptions
        self._taken: set[FileUse] = set()
        contexts: dict[str, list[UsedFile]] = {code: [], **store.used_files(code)}
        unchanged = (context for context, files in reversed(contexts.items()) if self._continues(files, named))
        self.name = next(unchanged, "")
        if not self.name:
            self.name = f"{code}-{secrets.token_hex(4)}"
            for file in sorted(named):
                self._add(file, "named", _digest_of(file))

    def take(self, use: FileUse) -> None:
        """Store a worker's note, before the pass of its trial. Watch a file that is only read."""
        if use in self._taken:
            return
        self._taken.add(use)
        file = Path(os.fsdecode(use.path))
        if use.is_write:
            self._interruptions.ignore(file)
            self._add(file, "written", "")
        else:
            digest = _digest_of(file)
            self._interruptions.watch(file, use.stamp)
            self._add(file, "read", digest if stamp_of(file) == use.stamp else UNKNOWN)

    def _continues(self, files: Sequence[UsedFile], named: Collection[Path]) -> bool:
        """Return whether the files of a context are as they were. If so, watch them."""
        stamps = {self._path_of(each): stamp_of(self._path_of(each)) for each in files}  # before they are read
        written = {each.path for each in files if each.use == "written"}
        if not stamps.keys() >= set(named):
            return False
        for each in files:
            matters = each.use == "read" or each.path not in written
            if matters and each.digest != _digest_of(self._path_of(each)):
                return False
        for each in files:
            if each.use == "read" and each.path not in written:
                self._interruptions.watch(self._path_of(each), stamps[self._path_of(each)])
        return True

    def _add(self, file: Path, use: Use, digest: str) -> None:
        path = file.relative_to(self._root) if file.is_relative_to(self._root) else file
        self._store.add_file(UsedFile(self.name, os.fsencode(path), use, digest))

    def _path_of(self, stored: UsedFile) -> Path:
        return self._root / os.fsdecode(stored.path)


def _digest_of(file: Path) -> str:
    if not os.path.isfile(file):  # reading a pipe would wait
        return MISSING
    try:
        with file.open("rb") as opened:
            return hashlib.file_digest(opened, "sha256").hexdigest()[:20]
    except OSError:
        return MISSING
