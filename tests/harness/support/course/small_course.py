"""A course whose commands run without processes, for tests of the path from the class list to the uploads."""

from __future__ import annotations

import csv
import json
import os
import zipfile
from pathlib import Path
from typing import Any

import pytest

from labgrade.__main__ import main
from labgrade.running import batch
from support.course.instant_judge import judge_at_once

PASSES = "def Make(*a):\n    return 'RequestVote'\n"
FAILS = "def Make(*a):\n    return 1\n"
POLICY = '[tool.labgrade]\nmode = "sim"\ntrials = 1\nlate_penalty = 0.5\n'


class SmallCourse:
    """The current folder, with the submissions in `in` and the grades in `out`. The only test gives 10 points."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
        judge_at_once(monkeypatch)
        monkeypatch.setattr(batch, "collect", lambda grading: {"TestInitialElection2A": "2A"})
        monkeypatch.chdir(folder)
        self._capsys = capsys
        self.write("policy.toml", POLICY)

    def write(self, file: str, text: str, hours_ago: int = 0) -> None:
        """Write a file. In a zip, the text is raft.py."""
        path = Path(file)
        path.parent.mkdir(parents=True, exist_ok=True)
        if path.suffix == ".zip":
            with zipfile.ZipFile(path, "w") as archive:
                archive.writestr("raft.py", text)
        else:
            path.write_text(text)
        os.utime(path, (1e9 - 3600 * hours_ago,) * 2)

    def run(self, *arguments: str, status: int = 0) -> str:
        """Run a command, and return what it prints."""
        self._capsys.readouterr()
        returned = main(arguments)
        printed = "".join(self._capsys.readouterr())
        assert returned == status, printed
        return printed

    def grade(self, *options: str, files: str = "in/*") -> str:
        paths = sorted(map(str, Path().glob(files)))
        return self.run("grade", *paths, "--out", "out", "--policy", "policy.toml", *options)

    def upload(self, file: str = "scores.csv", key: int = 0, score: int = -1) -> dict[str, str]:
        """The scores in a file to upload, by the cell in the column `key`."""
        _, *rows = csv.reader(Path("out", file).read_text().splitlines())
        return {row[key]: row[score] for row in rows if "Points Possible" not in row[0]}

    def grades(self) -> dict[str, Any]:
        return {g["name"]: g for g in json.loads(Path("out/grades.json").read_text())["submissions"]}

    def scores(self) -> dict[str, float]:
        return {name: g["score"] for name, g in self.grades().items()}

    def feedback_zip(self) -> list[str]:
        with zipfile.ZipFile("out/feedback.zip") as archive:
            return sorted(archive.namelist())


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> SmallCourse:
    return SmallCourse(tmp_path, monkeypatch, capsys)
