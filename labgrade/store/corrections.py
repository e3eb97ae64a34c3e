"""Turn `regrade --file` into decisions. It names a candidate in a submission, an earlier version, or another file."""

import os
import posixpath
import shlex
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.platforms.common import HandedInFile
from labgrade.platforms.gradescope import METADATA, read_receipts
from labgrade.store.course import Course
from labgrade.store.current_files import Current
from labgrade.store.decisions import DIGITS, Choose, Confirm, Correct
from labgrade.store.places import download_id
from labgrade.store.versions import add_download, examine_version
from labgrade.submissions.export_names import group_files, names_a_person
from labgrade.submissions.file_stamps import stamp_of
from labgrade.submissions.submission import Submission, examine
from labwatch.wording import listed, one_line, shown_path, whole_path

_EDIT_A_COPY = "copy the submission into a new folder, put the file in its place there, and pass that folder"


def choose_files(course: Course, current: Current, text: str) -> list[str]:
    """Let the files count that the staff calls `text`, and return notes. Raises GradingError and OSError."""
    graded = current.submission
    path = Path(os.path.abspath(text))
    if _choose_candidates(course, current.correction or current.upload, text):
        if path.is_file() and not any(path.is_relative_to(own) for own in graded.paths):
            name = one_line(text)
            return [f"--file means the submission's own {name}; for the file in this folder, write ./{name}"]
        return []

    strays = [name for work in graded.work.values() for name in work.strays]
    is_stray = path.suffix != ".py" and path in [graded.path / name for name in strays]
    is_name_of_stray = text in strays and not path.exists()
    if is_stray or is_name_of_stray:
        raise GradingError(f"--file {one_line(text)} cannot run under this name: {_EDIT_A_COPY}")
    if not path.exists():  # an upload that a later one with the same name has replaced
        path = next((file.path for file in current.upload.handed_in if file.name.file == text), path)
    if path.exists():
        other = _examine_other(course, current, path)
        if other.content == current.upload.content and _is_passed_over(other, path):
            raise GradingError(
                f"--file {one_line(text)} has no {graded.piece.name} of the student's own: to grade it anyway, copy it "
                "to another folder, and pass the copy"
            )
    else:
        kept = [s for s in (*course.folder.corrections, *current.versions) if s.name == current.name]
        named = [s for s in kept if path in s.paths or text == s.content[:DIGITS]]
        named = named or [s for s in current.versions if text == download_id(s.date)]
        if not named:
            candidates = [graded.renamed.get(name, name) for work in graded.work.values() for name in work.candidates]
            choose = f": choose one of {listed(candidates)}" if candidates else ""
            raise GradingError(
                f"--file {one_line(path.name)}: there is no such file, and {current.name} has no such candidate{choose}"
            )
        other = named[-1]
    _add_correction(course, current, other)
    _choose_candidates(course, replace(other, name=current.name), str(path))
    return []


def notes_on_edits(course: Course, current: Current) -> list[str]:
    """Point out that `regrade` runs the kept copy, if somebody has edited its original."""
    s = current.correction or current.upload
    if not all(map(os.path.lexists, s.paths)) or stamp_of(s.paths) == s.stamp:
        return []
    if examine(s.name, s.handed_in, s.piece).content == s.content:
        return []
    command = shlex.join(["regrade", shown_path(course.out), current.name, "--file", shown_path(s.path)])
    path = whole_path(shown_path(s.path))
    return [f"{path} has changed, and the kept copy runs. For the new files: `{PROGRAM} {command}`"]


def _add_correction(course: Course, current: Current, other: Submission) -> None:
    """Decide that other files count in place of a student's upload. Raises GradingError."""
    folder = course.folder
    pieces = course.grading.pieces_of(folder.settings.tests)
    for piece, work in other.work_on(pieces).items():
        if len(pieces) > 1 and current.submission.work.get(piece.key, work).candidates and not work.candidates:
            raise GradingError(f"--file replaces the whole submission, and has no {piece.name}: {_EDIT_A_COPY}")
    other = replace(other, name=current.name)
    if other.is_from_platform:  # another attempt, which has its own time
        if not any(each.content == other.content and each.kept_copy for each in current.versions):
            add_download(folder, [other])
            current = course.updated().everybody[current.name]
    elif not any((s.name, s.path, s.digest) == (other.name, other.path, other.digest) for s in folder.corrections):
        folder.corrections.append(other)
    course.decisions.add(Correct(current.name, current.digest, other.content[:DIGITS]))
    if current.upload.objection and other.content == current.upload.content:
        course.decisions.add(Confirm(current.name, current.digest, "files"))


def _is_passed_over(s: Submission, path: Path) -> bool:
    """Whether a module is one of several uploads, and neither a candidate nor one of the graded files."""
    names = [name for work in s.work.values() for name in (*work.candidates, *work.files)]
    return path.suffix == ".py" and path in s.files and not any(path in _paths_of(s, name) for name in names)


def _choose_candidates(course: Course, s: Submission, text: str) -> bool:
    """Decide for the main files that `text` names by their path, their name or their folder. Return whether any."""
    path = Path(os.path.abspath(text))
    has_chosen = False
    for work in s.work.values():
        names = [name for name in work.candidates if path in _paths_of(s, name)]
        may_mean_candidate = work.others and not text.startswith("./")  # "./" asks for the file in the current folder
        if not path.exists() or may_mean_candidate:
            names = names or [name for name in work.candidates if text == s.renamed.get(name, name)]
            names = names or [name for name in work.candidates if posixpath.normpath(text) in _names_of(name)]
        elif not (work.others or work.strays):  # the staff may have edited the file since
            continue
        if len(names) == 1:
            course.decisions.add(Choose(s.name, s.content[:DIGITS], names[0]))
            has_chosen = True
    return has_chosen


def _paths_of(s: Submission, name: str) -> list[Path]:
    """The places on the disk from which a candidate has come: its file, its folder, or its upload."""
    paths = [s.path / name, s.path / posixpath.dirname(name)] if "/" in name else [s.path / name]
    if len(s.paths) > 1:
        paths += [file.path for file in s.handed_in if file.own_name in _names_of(name)]
    return paths


def _names_of(name: str) -> list[str]:
    """A candidate, its folder, and the archives that may have become that folder."""
    folder = name.partition("/")[0].removesuffix("_unpacked")
    archives = [f"{folder}{suffix}" for suffix in (".zip", ".tar", ".tar.gz", ".tgz")] if "/" in name else []
    return [name, posixpath.dirname(name), *archives]


def _examine_other(course: Course, current: Current, path: Path) -> Submission:
    upload = current.upload
    files = _files_at(path, upload, course)
    newest = files[-1]
    if newest.name.platform and upload.platform and newest.name.id != upload.id:
        raise GradingError(
            f"--file {one_line(path.name)} is a different submission from {current.name}: pass it to `grade`"
        )
    for name, other in course.counting.items():
        if other.upload.path == newest.path and name != current.name:
            raise GradingError(
                f"--file {whole_path(str(path))} counts for {name}: save each student's file under its own name"
            )
    receipt = read_receipts([newest.path]).get(newest.path)
    return examine_version(files, receipt, course.folder, preferred=path)


def _files_at(path: Path, upload: Submission, course: Course) -> list[HandedInFile]:
    """Return the files that a path stands for. Of a download, these are only the student's own."""
    read = course.reader
    if not path.is_dir() or read(path.name).platform or path == upload.path:
        return group_files([path], read)[0]
    entries = sorted(path.iterdir())
    if upload.platform:
        own = [entry for entry in entries if read(entry.name).who == upload.who]
    else:
        is_named = names_a_person(upload.path.stem, upload.piece)
        own = [entry for entry in entries if is_named and entry.name == upload.path.name]
    if not own and any(read(entry.name).platform or entry.name == METADATA for entry in entries):
        raise GradingError(
            f"--file {one_line(path.name)} is a whole download: specify the file or folder of {upload.name} in it"
        )
    return group_files(own or [path], read)[0]
