"""The two ends of a command on a grades folder: open it, and write its results.

A command locks the folder, adds its inputs in memory, saves them, and only then prints: the reader of its output may
have gone, and the folder must not lack a decision that the output confirms.
"""

import contextlib
import shlex
import sys
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from labgrade.base.program import PROGRAM
from labgrade.base.terminal import show
from labgrade.migration import convert_folder
from labgrade.results.class_results import ClassResults
from labgrade.results.drafts import complete_drafts
from labgrade.results.input_table import list_inputs
from labgrade.results.publish import publish
from labgrade.store.course import Course
from labgrade.store.grades_folder import (
    FORMAT,
    SETTINGS,
    FolderSettings,
    GradesFolder,
    disk_errors,
    locked,
    read_format,
    read_settings,
)
from labrpc.harness.wording import counted
from labwatch.wording import shown_path


@contextlib.contextmanager
def in_todays_format(out: Path, *, may_be_new: bool = False) -> Iterator[None]:
    """Lock a folder for a whole command, and convert it if an earlier release has written it. Raises GradingError."""
    with locked(out, may_be_new=may_be_new):
        if (out / SETTINGS).exists() and (notes := convert_folder(out)):
            course = Course(open_folder(out, read_settings(out)))
            if course.counting:
                publish(ClassResults(course))
            show(*notes, file=sys.stderr)
        yield


@contextlib.contextmanager
def for_changing(out: Path) -> Iterator[GradesFolder]:
    out = out.absolute()
    with in_todays_format(out):
        yield open_folder(out, read_settings(out))


@contextlib.contextmanager
def for_reading(out: Path) -> Iterator[Course]:
    """Open a folder without its lock, so that another command may run meanwhile."""
    out = out.absolute()
    if read_format(out) != FORMAT:
        with in_todays_format(out):
            pass
    with disk_errors(out):
        yield Course(open_folder(out, read_settings(out)))


def open_folder(out: Path, settings: FolderSettings) -> GradesFolder:
    """Read the inputs, and complete the decisions that the staff has written by hand."""
    folder = GradesFolder(out, settings)
    complete_drafts(folder)
    return folder


def save_and_publish(course: Course, news: Sequence[str], about: Collection[str] | None = None) -> None:
    """End a command that runs no trials. `news` confirm what it has done, and `about` are its submissions."""
    results = ClassResults(course)
    course.folder.save()
    show(*news, *write_results(results, about))


def write_results(
    results: ClassResults, about: Collection[str] | None = None, *, writes_upload: bool = False
) -> list[str]:
    """Write all outputs, and return the lines for the terminal. With `about`, they omit other submissions' details."""
    agenda, steps = publish(results, writes_upload=writes_upload)
    grades = [g for g in results.grades.values() if about is None or g.name in about]
    lines = [*(agenda if about is None else agenda.about(about)).lines(grades), ""]
    lines.append(f"the class page is {Path(shown_path(results.course.out), 'index.html')}")
    if agenda.questions:
        lines.append(
            f"answer {counted(len(agenda.questions), 'question')} above; until then, these scores are withheld"
        )
        lines += _ways_back(results.course.folder)
    return [*lines, *steps]


def _ways_back(folder: GradesFolder) -> list[str]:
    """A wrong download or list raises questions about single students, none of which points to the cause."""
    rows = [row for row in list_inputs(folder) if not row.is_upload and row.id not in folder.decisions.undone]
    new = [row for row in rows if row.date == folder.date]
    if len(new) == len(rows):  # nothing would be left
        return []
    out = shlex.quote(shown_path(folder.out))
    return [f"if it was a mistake to pass {row.name}: `{PROGRAM} undo {out} {row.id}`" for row in new]
