"""The uploads that commands have written. Each one has a folder in `uploads/`, which never changes."""

import contextlib
import shutil
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from labgrade.base.errors import GradingError
from labgrade.store.places import id_of

RECORD = "upload.json"
UNFINISHED = ".part"


class UploadRow(msgspec.Struct, frozen=True):
    score: float  # on the gradebook's scale
    name: str = ""
    grade: str = ""  # that the class list had, and that the score replaces


class Upload(msgspec.Struct, frozen=True):
    """The contents of `upload.json`. The files for the platform lie beside it."""

    date: datetime  # only a class list with a later date can show whether the upload has arrived
    column: str  # ScoreColumn.assignment
    rows: dict[str, UploadRow]  # by Student.key
    pages: dict[str, str] = {}  # by submission: a digest of the results on its feedback page
    offer: int = 0  # from 1 on for a scores.csv from before 2.1, which the staff may not have imported; otherwise 0

    @property
    def id(self) -> str:
        return id_of(f"upload {self.offer}", self.date.timestamp())

    @property
    def name(self) -> str:
        """The name of its folder."""
        return f"offer-{self.offer}" if self.offer else f"{self.date.astimezone(UTC):%Y-%m-%d-%H%M}-{self.id}"


def read_uploads(parent: Path) -> list[Upload]:
    """Return the uploads, the oldest first. Raises GradingError and OSError."""
    uploads = []
    for file in parent.glob(f"[!.]*/{RECORD}"):
        try:
            uploads.append(msgspec.json.decode(file.read_bytes(), type=Upload))
        except msgspec.MsgspecError:
            raise GradingError(f"{file} is damaged: restore it from a backup") from None
    return sorted(uploads, key=lambda upload: (not upload.offer, upload.offer, upload.date))


@contextlib.contextmanager
def recording(upload: Upload, parent: Path) -> Iterator[Path]:
    """Yield the folder for an upload's files. The upload exists only once the block has ended. Raises OSError."""
    unfinished = parent / UNFINISHED
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir(parents=True)
    yield unfinished
    (unfinished / RECORD).write_bytes(msgspec.json.format(msgspec.json.encode(upload), indent=1))
    unfinished.rename(parent / upload.name)
