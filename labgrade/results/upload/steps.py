"""The last lines of a command: which files to upload, or how to get them."""

import shlex
from collections.abc import Iterator
from pathlib import Path

from labgrade.base.program import PROGRAM
from labgrade.results.class_results import ClassResults
from labgrade.results.upload.contents import NextUpload, outdated_students, unconfirmed_uploads
from labgrade.store.grades_folder import FEEDBACK, FEEDBACK_ZIP, SCORES, UPLOADS
from labgrade.store.uploads import Upload
from labrpc.harness.wording import counted
from labwatch.wording import listed, shown_path


class UploadSteps:
    """Create this before the command adds its upload to the folder."""

    def __init__(self, results: ClassResults) -> None:
        self._results = results
        self._course = results.course
        self._out = Path(shown_path(results.course.out))
        self._return = f"{PROGRAM} return {shlex.quote(str(self._out))}"
        self._earlier = unconfirmed_uploads(results)

    def after_writing(self, upload: Upload, contents: NextUpload) -> list[str]:
        lines = [*self._notes_on_pages(upload, contents), *self._about_earlier(self._earlier)]
        roster = self._course.roster
        rules = self._results.rules
        is_list_old = not self._course.folder.lists.was_passed and any(map(rules.is_unconfirmed, rules.uploads))
        may_overwrite_grades = is_list_old and upload.rows
        if may_overwrite_grades and roster and roster.platform:
            lines.append(
                f"if a grade has changed since your last {roster.platform.list_name}, pass a new one first: "
                f"`{self._return} --roster FILE`. Otherwise {roster.platform.risk_of_old_list}"
            )
        return [*lines, *self._without_list(), f"upload {self._describe(upload)}"]

    def without_writing(self, pending: NextUpload, ready: Upload | None) -> list[str]:
        """`ready` is the earlier upload whose files are at the top of the folder."""
        lines = [*self._about_earlier([each for each in self._earlier if each is not ready])]
        has_grades_column = self._course.column and self._course.column.exists
        if not self._course.roster:
            lines += self._without_list()
        elif pending and self._earlier and has_grades_column:
            name = self._course.roster.platform.list_name
            lines.append(f"for the next upload, download a new {name}, and run `{self._return} --roster FILE`")
        elif pending:
            others = " without the withheld scores" if self._results.has_questions else ""
            lines.append(f"to write the upload{others}, run `{self._return}`")
        elif not ready:
            lines.append("there is nothing new to upload")
        if ready:
            lines += self._notes_on_pages(ready, pending)
            lines.append(f"unless you have done so, upload {self._describe(ready)}")
        return lines

    def _without_list(self) -> list[str]:
        if self._course.roster:
            return []
        return [f"to upload the scores, pass a class list: `{self._return} --roster FILE`"]

    def _about_earlier(self, uploads: list[Upload]) -> Iterator[str]:
        """No later upload repeats these, so the staff must know of each one that it may have skipped."""
        for upload in uploads:
            folder = self._out / UPLOADS / upload.name
            undo = f"`{PROGRAM} undo {shlex.quote(str(self._out))} {upload.id}`"
            if names := outdated_students(upload, self._results):
                yield (
                    f"the earlier upload {folder} has outdated scores of {listed(names)}. "
                    f"If you have not imported it, take it back: {undo}"
                )
            else:
                yield f"import the earlier upload {folder} first, unless you have done so. Or take it back: {undo}"

    def _describe(self, upload: Upload) -> str:
        files = []
        if upload.rows:
            files.append(f"{self._out / SCORES}: the scores of {counted(len(upload.rows), 'student')}{self._scale()}")
        if upload.pages:
            pages = counted(len(upload.pages), "submission")
            files.append(f"{self._out / FEEDBACK_ZIP}: the feedback pages of {pages}")
        return "; then ".join(files)

    def _scale(self) -> str:
        column, g = self._course.column, next(iter(self._results.grades.values()))
        text = f" in {column.title!r}" if column else ""
        if not g.max_in_class_list:
            text += f", out of {g.max_score:g} points (for another maximum, add a column Max points to the class list)"
        elif g.max_in_class_list != g.max_score:
            text += f", scaled from {g.max_score:g} to {g.max_in_class_list:g} points"
        return text

    def _notes_on_pages(self, upload: Upload, contents: NextUpload) -> Iterator[str]:
        matches = self._course.matches
        if upload.pages and contents.pages_to_send:
            yield f"the zip lacks {listed(contents.pages_to_send)}: send the pages in {self._out / FEEDBACK} yourself"
        # A platform gives a page to the whole group only if the group has handed the file in.
        if names := [x for x in upload.pages if matches.partners(x) and not matches.is_named_after_group(x)]:
            yield f"partners do not get the pages of {listed(names)} from the zip: send them yourself"
