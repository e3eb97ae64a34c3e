"""Gradescope's "Export Submissions": a folder for each submission, and one YAML file with their students and times.

The name of such a folder tells nothing, and Gradescope imports no grades. So it is no `Platform`: its submissions are
ordinary folders with a `Receipt`.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.course_files import read_course_file
from labgrade.base.errors import GradingError
from labrpc.harness.wording import one_line

METADATA = "submission_metadata.yml"
FOLDER = re.compile(r"submission_\d+")
MAX_MEGABYTES = 500  # the file also has the autograder's output for every attempt
MAX_NAME = 200  # characters that are kept
DOCUMENT_MARKER = re.compile(rb"^(\.\.\.|---)[ \t]*\r?$", re.MULTILINE)  # some exports have them between submissions
# The autograder's output, up to the next key. It is nearly all of the file, and PyYAML needs a second for each megabyte
RESULTS = re.compile(rb"^  :(results|history):.*?(?=^  [^-\s]|^\S|\Z)", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Submitter:
    name: str
    id: str
    email: str

    @property
    def label(self) -> str:
        return self.name or self.email or self.id


@dataclass(frozen=True)
class Receipt:
    """The facts that an export has about one submission."""

    number: str  # "Submission ID" in Gradescope's table of grades
    submitters: tuple[Submitter, ...]
    time: datetime | None  # with its zone; None if the export lacks it


class _Submitter(msgspec.Struct, rename=lambda name: f":{name}"):  # the keys are symbols of Ruby
    name: str = ""
    sid: str = ""
    email: str = ""


class _Entry(msgspec.Struct, rename=lambda name: f":{name}"):
    submitters: list[_Submitter]
    created_at: Any = ""


def read_receipts(paths: Iterable[Path]) -> dict[Path, Receipt]:
    """Read the exports in which some paths lie, and return the receipts of all their submissions.

    Raises GradingError.
    """
    files = {path.with_name(METADATA) for path in paths if path.name}
    return {
        file.parent / name: Receipt(re.sub(r"\D", "", name), _submitters(entry), _time(entry.created_at))
        for file in sorted(files)
        if file.is_file()
        for name, entry in _read_entries(file).items()
    }


def _read_entries(file: Path) -> dict[str, _Entry]:
    try:
        import yaml
    except ImportError:  # an environment in which an earlier release was installed
        raise GradingError(f"{METADATA} needs PyYAML. In the folder of the lab, run: pip install -e .") from None
    # The base loaders make only strings, lists and dicts: they execute no tag, and the ID 0123 stays as it is
    loader = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
    try:
        data = read_course_file(file, "Gradescope's list of submissions", MAX_MEGABYTES)
        data = DOCUMENT_MARKER.sub(b"", RESULTS.sub(b"", data))
        return msgspec.convert(yaml.load(data, loader), dict[str, _Entry])
    except OSError as e:
        raise GradingError(f"{file}: {e.strerror}") from None
    except (yaml.YAMLError, msgspec.ValidationError, RecursionError) as e:
        why = one_line(" ".join(str(e).split()), MAX_NAME)
        raise GradingError(f"{file} is not as Gradescope writes it ({why}): export the submissions again") from None


def _submitters(entry: _Entry) -> tuple[Submitter, ...]:
    return tuple(
        Submitter(*(one_line(text.strip(), MAX_NAME) for text in (x.name, x.sid, x.email))) for x in entry.submitters
    )


def _time(written: object) -> datetime | None:
    """Read "2026-12-01 10:00:00.861687000 Z". In YAML, a time without a zone is in UTC."""
    with contextlib.suppress(ValueError):
        time = datetime.fromisoformat(re.sub(r" (?=[-+Z])", "", str(written)))
        return time if time.tzinfo else time.replace(tzinfo=UTC)
    return None
