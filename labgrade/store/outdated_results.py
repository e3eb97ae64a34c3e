"""Notice that the results of a submission are outdated, because its files, packages or tests have changed."""

from __future__ import annotations

import ast
import contextlib
import hashlib
from collections.abc import Iterable
from dataclasses import replace

from labgrade.base.policy import Grading
from labgrade.store.trial_results import Graded
from labgrade.students.readings import NameReader
from labgrade.submissions.file_stamps import stamp_of
from labgrade.submissions.old_choices import with_old_choice
from labgrade.submissions.submission import Submission, examine
from labrpc.harness.stacks.source_files import parse
from labrpc.harness.wording import listed
from labrun.catalog.own import FILE_NAME

CHANGED = "its files have changed"
DOCUMENTS = (".md", ".rst", ".html", ".pdf", ".png", ".jpg", ".svg")  # among the pages of a lab


def compare_with_disk(s: Submission, read: NameReader) -> tuple[Submission, str]:
    """Return a stored submission, and what has changed in its files: "" if nothing has, or if they are gone.

    The files are unpacked only if their stamp has changed. If they are the same, the result has the new stamp. Files
    that the grader has left out change nothing, even if they have overwritten the graded ones.
    """
    if read.was_misread(s):
        return s, "the class list has changed the interpretation of its file names"
    files = s.files_on_disk(read)
    if not files or stamp_of(file.path for file in files) == s.stamp:
        return s, ""
    if s.release and (s.reason or s.undecided):  # it has no score, and `grade` applies today's rules to it
        return s, ""
    now = with_old_choice(examine(s.name, files, s.decisions, s.piece), s)
    if s.left_out and s.left_out.content == now.content != s.content and not s.is_from_staff:
        is_new = s.left_out.why == "repair"  # a download has overwritten it
        return replace(s, left_out=replace(s.left_out, path=str(s.path), why="question")) if is_new else s, ""
    if now.export_name.late != s.export_name.late or not now.has_same_solution(s):
        return s, CHANGED
    if s.release:
        s = replace(
            s, content=now.content, work=now.work, imports=now.imports, skipped=now.skipped, renamed=now.renamed
        )
    return replace(s, stamp=now.stamp), ""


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
