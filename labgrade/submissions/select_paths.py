"""Tell the submissions on a command line from the other files that a shell's pattern has matched."""

import os
import shlex
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.platforms import gradescope
from labgrade.submissions.archives import kind_by_name, names_in_zip
from labgrade.submissions.export_names import ReadName, without_suffix
from labgrade.submissions.safe_copy import is_ignored
from labwatch.wording import listed, shown_path, whole_path

CLASSROOM_SCORES = "scores.csv"  # Classroom 50 writes it beside the repositories that it downloads


def select_submissions(
    paths: Sequence[Path], others: Iterable[Path], read: ReadName, in_export: Collection[Path]
) -> tuple[list[Path], list[str]]:
    """The paths that are submissions, and notes about those that are not. Raises GradingError.

    `others` are files and folders of the course, such as the policy, that may lie among the submissions.
    """
    found: list[Path] = []
    left_out: list[Path] = []
    exports: list[tuple[Path, set[object], str]] = []
    not_submissions = {path.resolve() for path in others}
    from_gradescope = {path.parent for path in in_export}
    replaced: list[str] = []  # remains of an export over which a newer one was unpacked
    for path in (path for path in paths if not (path.name == gradescope.METADATA and path.parent in from_gradescope)):
        if path in in_export:
            found.append(path)
        elif path.parent in from_gradescope and gradescope.FOLDER.fullmatch(path.name):
            replaced.append(path.name)
        elif _is_of_a_tool(path) or path.resolve() in not_submissions:
            left_out.append(path)
        elif read(path.name).who is None and (export := _students_in(path, read)):
            exports.append((path, *export))
        else:
            found.append(path)
    students = {read(path.name).who or path.name for path in found}
    for path, inside, below in exports:
        if not inside <= students:  # otherwise it lies beside its unpacked files
            folder, what_to_do = path, "pass the files in it,"
            if not path.is_dir():
                folder, what_to_do = Path(without_suffix(path.name)), f"unpack it, and {what_to_do} such as"
            what = f"{whole_path(str(path))} holds the submissions of {len(inside)} students"
            raise GradingError(f"{what}: {what_to_do} {files_in(folder / below)}")
        left_out.append(path)
    reasons = {
        "they are not submissions": [path.name for path in left_out],
        f"{gradescope.METADATA} does not list them": replaced,
    }
    return found, [f"left out, because {reason}: {listed(names)}" for reason, names in reasons.items() if names]


def _is_of_a_tool(path: Path) -> bool:
    return is_ignored(path.name) or path.name == CLASSROOM_SCORES or (path / "grading.json").is_file()


def _students_in(path: Path, read: ReadName) -> tuple[set[object], str] | None:
    """The students of an export, and the folder in it that holds their files; None if `path` is no export."""
    names: list[str] = []
    if path.is_dir():
        names = [str(file.relative_to(path)) for pattern in ("*", "*/*") for file in path.glob(pattern)]
    elif kind_by_name(path.name) == "zip":
        names = names_in_zip(path)
    for depth in (0, 1):
        entries = {parts[depth]: parts[0] for name in names if len(parts := name.split("/")) > depth}
        students: dict[object, str] = {read(name).who: top for name, top in entries.items() if read(name).who}
        if gradescope.METADATA in entries:
            students = {name: top for name, top in entries.items() if gradescope.FOLDER.fullmatch(name)}
        if len(students) > 1:
            return set(students), "" if depth == 0 else next(iter(students.values()))
    return None


def files_in(folder: Path) -> str:
    """The arguments for a shell that name each file in a folder."""
    return f"{whole_path(shlex.quote(str(folder)))}/*"


def check_grades_are_outside(paths: Iterable[Path], out: Path) -> None:
    """Raise GradingError if the grades folder is part of a submission, which its own results would then change."""
    real_out = out.resolve()
    for path in (path.resolve() for path in paths if path.is_dir()):
        if real_out.is_relative_to(path) and not any(map(is_ignored, real_out.relative_to(path).parts)):
            raise GradingError(
                f"the grades folder {shown_path(out)} is inside the submission {path.name}: choose a folder outside "
                f"it, as in --out {shlex.quote(os.path.relpath(path.parent / out.name))}. Nothing was graded"
            )
