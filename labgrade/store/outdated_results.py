"""Notice that the results of a submission are outdated, because its files, packages or tests have changed."""

from __future__ import annotations

import ast
import contextlib
import hashlib
from collections.abc import Iterable

from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.store.trial_results import Graded
from labgrade.students.readings import NameReader
from labgrade.submissions.installed_packages import packages_of
from labgrade.submissions.submission import is_unchanged
from labrpc.harness.stacks.source_files import parse
from labrpc.harness.wording import listed
from labrun.catalog.own import FILE_NAME

CHANGED = "its files have changed"
DOCUMENTS = (".md", ".rst", ".html", ".pdf", ".png", ".jpg", ".svg")  # among the pages of a lab


def why_outdated(graded: Graded, read: NameReader) -> str:
    """Compare a stored submission with the disk. Return what has changed; "" if nothing has, or its files are gone."""
    s = graded.submission
    if read.was_misread(s):
        return "the class list has changed the reading of its file names"
    files = s.files_on_disk(read)
    if s.reason or not files:
        return ""
    if files[-1].name.late != s.export_name.late:
        return CHANGED
    with scratch_folder() as scratch:
        if not is_unchanged(s, files, scratch):
            return CHANGED
        return changed_packages(graded, s.packages, packages_of(scratch))


def describe_own_tests(grading: Grading) -> tuple[str, ...]:
    """The name and a digest of each file that the course's tests may need. Comments and layout of code do not count."""
    unread = FILE_NAME, grading.syllabus.piece.files[0].skeleton
    found = []
    for name, file in grading.course_files().items():
        if name in unread or file.suffix in DOCUMENTS:
            continue
        with contextlib.suppress(OSError, SyntaxError):
            content = ast.unparse(parse(file.read_bytes())).encode() if file.suffix == ".py" else file.read_bytes()
            found.append(f"{name} {hashlib.sha256(content).hexdigest()}")
    return tuple(found)


def changed_own_tests(before: Iterable[str], now: Iterable[str]) -> str:
    """Name the files of `describe_own_tests` that have changed; "" if none has. A new file only adds trials."""
    old, new = (dict(file.rsplit(" ", 1) for file in files) for files in (before, now))
    changed = [name for name, digest in new.items() if old.get(name, digest) != digest]
    return f"{listed(changed)} has changed" if changed else ""


def changed_packages(graded: Graded, before: tuple[str, ...] | None, now: tuple[str, ...] | None) -> str:
    """Describe how the packages of a submission have changed since its trials ran; "" if they have not.

    Earlier releases did not store the packages. Their results stay, unless the solution could not be imported.
    """
    if before is None:
        failed_to_import = now and any(record.cause == "import" for record in graded.records()["trials"].values())
        before = () if failed_to_import else now
    installed, gone = (sorted(set(a or ()) - set(b or ())) for a, b in ((now, before), (before, now)))
    if installed:
        return f"{listed(installed)} has been installed"
    return f"{listed(gone)} has been uninstalled" if gone else ""
