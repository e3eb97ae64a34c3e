"""The inputs and uploads of a grades folder in words, each with the ID by which `undo` takes it back."""

import os
from collections import defaultdict
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from labgrade.store.grades_folder import UPLOADS, GradesFolder
from labgrade.store.places import download_id
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import counted
from labwatch.wording import shown_path, whole_path


class InputRow(NamedTuple):
    date: datetime
    id: str
    name: str  # such as "the download week1"
    contents: str = ""
    is_upload: bool = False

    @property
    def text(self) -> str:
        return f"{self.name}, with {self.contents}" if self.contents else self.name


def list_inputs(folder: GradesFolder) -> list[InputRow]:
    """Return the rows in the order in which they count, also those that the staff has taken back."""
    downloads: defaultdict[float, dict[str, Submission]] = defaultdict(dict)
    for s in folder.all_versions:
        downloads[s.date][s.name] = s  # the last one has the present path, if the course has moved
    rows = []
    for seconds, by_name in downloads.items():
        place = Path(os.path.commonpath([s.path for s in by_name.values()]))
        name, contents = f"the download {whole_path(shown_path(place))}", counted(len(by_name), "submission")
        rows.append(InputRow(datetime.fromtimestamp(seconds, UTC), download_id(seconds), name, contents))
    for kept in folder.lists.kept:
        name = f"the {'list of groups' if kept.is_groups else 'class list'} {whole_path(shown_path(kept.path))}"
        rows.append(InputRow(kept.date, kept.id, name))
    for upload in folder.all_uploads:
        if not upload.offer:
            contents = f"{counted(len(upload.rows), 'score')} and {counted(len(upload.pages), 'page')}"
            rows.append(
                InputRow(upload.date, upload.id, f"the upload {UPLOADS}/{upload.name}", contents, is_upload=True)
            )
    return sorted(rows, key=lambda row: row.date)
