"""Convert the scores that earlier releases wrote to `scores.csv` into uploads.

Those releases rewrote the file in each command, and did not record whether the staff imported it.
"""

import csv
from collections import defaultdict
from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from labgrade.base.errors import GradingError
from labgrade.store.grades_folder import UPLOADS, GradesFolder
from labgrade.store.uploads import Upload, UploadRow, recording

BEFORE_ALL_LISTS = datetime(1969, 1, 1, tzinfo=UTC)


class Offer(msgspec.Struct, frozen=True):
    """A row of `offered.csv`."""

    upload: int  # counts the commands that have offered anything new
    student: str  # Student.key, or without a class list the number in the name of her file
    score: float  # on the gradebook's scale
    column: str  # ScoreColumn.assignment
    class_list: datetime | None  # the date of the list for which it was offered


def read_offers(file: Path) -> list[Offer]:
    """Raises GradingError and OSError."""
    if not file.exists():
        return []
    try:
        with file.open(encoding="utf-8", newline="") as opened:
            rows = [_from_cells(row) for row in csv.DictReader(opened)]
        return msgspec.convert(rows, list[Offer], strict=False)
    except ValueError, KeyError, AttributeError, csv.Error:
        raise GradingError(f"{file} is damaged: restore it from a backup. Nothing has changed") from None


def _from_cells(row: dict[str, str]) -> dict[str, str | None]:
    return {**row, "student": row["student"].removeprefix("'"), "class_list": row["class_list"] or None}


def as_uploads(offers: Iterable[Offer]) -> list[Upload]:
    rows: defaultdict[tuple[int, datetime, str], dict[str, UploadRow]] = defaultdict(dict)
    for offer in offers:
        rows[offer.upload, offer.class_list or BEFORE_ALL_LISTS, offer.column][offer.student] = UploadRow(offer.score)
    uploads = []
    for number, key in enumerate(sorted(rows), 1):
        _, date, column = key
        uploads.append(Upload(date, column, rows[key], offer=number))
    return uploads


def save_uploads(folder: GradesFolder) -> None:
    """Raises OSError."""
    for upload in folder.all_uploads:
        if not (folder.out / UPLOADS / upload.name).exists():  # a stopped conversion may have written it
            with recording(upload, folder.out / UPLOADS):
                pass
