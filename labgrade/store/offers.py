"""`offered.csv`: each score that has been in a file to upload, and so may have reached the platform."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.scratch import update_file


class Offer(msgspec.Struct, frozen=True):
    upload: int  # counts the commands that have offered anything new
    student: str  # Student.key, or without a class list the number in the name of her file
    score: float  # on the gradebook's scale
    files: str  # the beginning of the digest of the student's upload
    column: str  # ScoreColumn.assignment
    class_list: datetime | None  # the date of the list for which it was offered


def read_offers(file: Path) -> list[Offer]:
    """Return the offers, the oldest first. Raises GradingError and OSError."""
    if not file.exists():
        return []
    try:
        with file.open(encoding="utf-8", newline="") as opened:
            rows = [_from_cells(row) for row in csv.DictReader(opened)]
        return msgspec.convert(rows, list[Offer], strict=False)
    except ValueError, KeyError, AttributeError, csv.Error:
        raise GradingError(f"{file} is damaged: restore it from a backup") from None


def write_offers(file: Path, offers: Iterable[Offer]) -> None:
    """Raises OSError."""
    text = io.StringIO(newline="")
    writer = csv.DictWriter(text, Offer.__struct_fields__)
    writer.writeheader()
    for row in msgspec.to_builtins(list(offers)):
        if not row["student"][:1].isalnum():  # a spreadsheet must not take it for a formula
            row["student"] = f"'{row['student']}"
        writer.writerow(row)
    update_file(file, text.getvalue().encode(errors="replace"))


def _from_cells(row: dict[str, str]) -> dict[str, str | None]:
    return {**row, "student": row["student"].removeprefix("'"), "class_list": row["class_list"] or None}
