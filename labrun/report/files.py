"""Write the files of `--report DIR`. The docstring of labrun.report has their formats."""

import datetime
import json
import platform
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from labrun.installation.version import lab_version
from labrun.record import SCHEMA, Kind, Record, to_line
from labrun.solution.pinned_files import digest_of
from labwatch.wording import cut

RECORDS = "records.jsonl"
MOST_LOGS = 20  # for each kind of failure
MOST_JOURNALS = 3  # for each kind of failure in each process
LONGEST_LOG = 200_000  # characters
END = b"\n]}\n"


class ReportError(Exception):
    """The report cannot be written. The message says why, and what to do."""


class Report:
    """The report of one run, written by the controlling process."""

    def __init__(self, folder: Path, place: Path, **settings: Any) -> None:
        """Write the fields before the trials: `settings` and facts about this machine.

        `place` is the file or folder of the solution. Raises ReportError if the folder contains a report, or if
        nothing can be written there.
        """
        self.folder = folder
        self.file = folder / "results.json"
        self._logs: Counter[Kind] = Counter()
        self._first = True
        self._solution = digest_of(place)
        if self.file.exists():
            raise ReportError(
                f"--report {folder}: the folder contains an earlier report; choose another one, or delete it"
            )
        self._head = {
            "schema": SCHEMA,
            **settings,
            "started": datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds"),
            "versions": {
                "python": platform.python_version(),
                "platform": platform.platform(),
                "pytest": pytest.__version__,
                "raft-lab": lab_version(),
            },
        }
        try:
            folder.mkdir(parents=True, exist_ok=True)
            self._write_head()
            (folder / RECORDS).touch()
        except OSError as e:
            raise ReportError(f"--report {folder}: {e}") from None

    def _write_head(self) -> None:
        self.file.write_bytes(json.dumps(self._head)[:-1].encode() + b',\n"trials": [' + END)

    def set_first_seed(self, seed: int) -> None:
        """Correct the field "seed" before the first trial. A repeated failure keeps its own seed."""
        self._head["seed"] = seed
        self._write_head()

    def add(self, report: pytest.TestReport, record: Record) -> Record:
        """Add a finished trial. Return its record with the name of its log."""
        if not record.passed:
            record = record.changed(log=self._log(report, record))
        record = record.changed(lab=lab_version(), solution=self._solution)
        line = to_line(record)
        with (self.folder / RECORDS).open("ab") as file:
            file.write(line + b"\n")
        with self.file.open("r+b") as file:
            file.seek(-len(END), 2)
            file.write((b"\n" if self._first else b",\n") + line + END)
        self._first = False
        return record

    def _log(self, report: pytest.TestReport, record: Record) -> str | None:
        self._logs[record.kind] += 1
        if self._logs[record.kind] > MOST_LOGS:
            return None
        name = f"logs/{record.file_name}.log"
        parts = [f"{record.test}, seed {record.seed}: {record.message}", *record.lines, report.longreprtext]
        parts += [f"{f' {title} ':-^80}\n{text}" for title, text in report.sections]
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(cut("\n\n".join(parts), LONGEST_LOG), errors="replace")
        return name
