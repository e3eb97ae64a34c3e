"""The files besides the code on which the passes of a check depend, such as a solution's timing.json.

Which files these are shows only while the trials run (labrun.check.worker.file_observer). So the passes of one code
are grouped in *contexts*, and the store lists the files that the trials of each context have used, with their digests.
A check continues the context whose files are all as they were, or else begins a new one.

A file that the code only names in a string counts, too, unless a trial has written it without reading it. The code may
ask whether it exists, or read it through a library in C. A file that the trials both read and write, such as a counter,
is not watched. It counts as unchanged if it is as they found it, or as a check left it.
"""

import hashlib
import os
import secrets
from collections.abc import Collection, Sequence
from itertools import starmap
from pathlib import Path
from typing import Protocol

from labrun.check.checks import SelectedPart
from labrun.check.interruptions import Interruptions, stamp_of
from labrun.check.results import CodeUnderTest
from labrun.check.worker.exchange import FileUse
from labrun.session.result_store import ResultStore, Use, UsedFile

# In place of a digest:
MISSING = "missing"
UNKNOWN = "unknown"  # the file changed before the check could see what a trial had read. No digest equals this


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

    def note_outputs(self) -> None:
        """Store how the trials have left the files that they both read and write. Call this when they have ended."""
        for context in set(self._contexts.values()):
            context.note_outputs()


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

    def note_outputs(self) -> None:
        files = self._store.used_files(self.name).get(self.name, [])
        written = {each.path for each in files if each.use == "written"}
        for file in {self._path_of(each) for each in files if each.use == "read" and each.path in written}:
            self._add(file, "left", _digest_of(file))

    def _continues(self, files: Sequence[UsedFile], named: Collection[Path]) -> bool:
        """Return whether the files of a context are as they were. If so, watch them."""
        by_path: dict[Path, list[UsedFile]] = {}
        for each in files:
            by_path.setdefault(self._path_of(each), []).append(each)
        stamps = {file: stamp_of(file) for file in by_path}  # before they are read
        if not by_path.keys() >= set(named) or not all(starmap(_is_unchanged, by_path.items())):
            return False
        for file, uses in by_path.items():
            kinds = {each.use for each in uses}
            if "read" in kinds and "written" not in kinds:
                self._interruptions.watch(file, stamps[file])
        return True

    def _add(self, file: Path, use: Use, digest: str) -> None:
        path = file.relative_to(self._root) if file.is_relative_to(self._root) else file
        self._store.add_file(UsedFile(self.name, os.fsencode(path), use, digest))

    def _path_of(self, stored: UsedFile) -> Path:
        return self._root / os.fsdecode(stored.path)


def _is_unchanged(file: Path, uses: Sequence[UsedFile]) -> bool:
    kinds = {each.use for each in uses}
    if "written" in kinds and "read" not in kinds:  # a log
        return True
    digest = _digest_of(file)
    found = {each.digest for each in uses if each.use in ("named", "read")}
    return found == {digest} or any(each.use == "left" and each.digest == digest for each in uses)


def _digest_of(file: Path) -> str:
    if not os.path.isfile(file):  # reading a pipe would wait
        return MISSING
    try:
        with file.open("rb") as opened:
            return hashlib.file_digest(opened, "sha256").hexdigest()[:20]
    except OSError:
        return MISSING
