"""A course whose commands run without processes, for tests of the path from the class list to the uploads."""

import csv
import glob
import html
import json
import re
import shlex
import time
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from labgrade.__main__ import main
from labgrade.commands import settings
from labgrade.store import places
from support.course.instant_judge import judge_at_once

PROGRAM = "labgrade "
PASSES = "def Make(*a):\n    return 'RequestVote'\n"
FAILS = "def Make(*a):\n    return 1\n"
POLICY = '[tool.labgrade]\nmode = "sim"\ntrials = 1\nlate_penalty = 0.5\n'
SECONDS_PER_COMMAND = 120


class SmallCourse:
    """The current folder, with the submissions in `in` and the grades in `out`. The only test gives 10 points."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
        judge_at_once(monkeypatch)
        monkeypatch.setattr(settings, "collect", lambda grading: {"TestInitialElection2A": "2A"})
        monkeypatch.chdir(folder)
        self._capsys = capsys
        self.transcript: list[str] = []
        self.now = int(time.time()) - 86_400  # the course's clock, which each command advances
        monkeypatch.setattr(places, "now", lambda: self.now)
        self.write("policy.toml", POLICY)

    def write(self, file: str, text: str) -> None:
        """Write a file. In a zip, the text is raft.py."""
        path = Path(file)
        path.parent.mkdir(parents=True, exist_ok=True)
        if path.suffix == ".zip":
            with zipfile.ZipFile(path, "w") as archive:
                archive.writestr("raft.py", text)
        else:
            path.write_text(text)

    def run(self, *arguments: str, status: int = 0) -> str:
        """Run a command, and return what it prints."""
        self._capsys.readouterr()
        returned = main(arguments)
        self.now += SECONDS_PER_COMMAND
        printed = "".join(self._capsys.readouterr())
        self.transcript.append(f"$ {shlex.join(arguments)}\n{printed}")
        assert returned == status, printed
        return printed

    def grade(self, *options: str, files: str = "in/*") -> str:
        paths = sorted(str(path) for pattern in files.split() for path in Path().glob(pattern))
        return self.run("grade", *paths, "--out", "out", "--policy", "policy.toml", *options)

    def files_to_import(self, name: str = "scores.csv") -> list[Path]:
        """Run `return`, and list a file of each upload that it names. The clock and the transcript stay as they are."""
        printed = self.run("return", "out")
        self.now -= SECONDS_PER_COMMAND
        self.transcript.insert(-1, self.transcript.pop())
        folders = [*re.findall(r"the earlier upload (\S+)", printed), "out"]
        return [Path(folder, name) for folder in folders if Path(folder, name).exists()]

    def upload(self, key: int = 0, score: int = -1) -> dict[str, str]:
        """The scores that the staff would import now, by the cell in the column `key`."""
        scores = {}
        for file in self.files_to_import():
            scores |= read_scores(file, key, score)
        return scores

    def follow(self, command: str, status: int = 0) -> str:
        """Run a command that the grader has printed, as a shell would."""
        words = shlex.split(command.removeprefix(PROGRAM))
        expanded = [path for word in words for path in (sorted(glob.glob(word)) if "*" in word else [word])]
        return self.run(*expanded, status=status)

    def decisions(self) -> list[tuple[str, str]]:
        """The student and the text of each row in the class page's table of decisions."""
        table = Path("out/index.html").read_text().partition('<table id="decisions">')[2].partition("</table>")[0]
        cells = [html.unescape(re.sub("<.*?>", "", cell)) for cell in re.findall("<td.*?>(.*?)</td>", table)]
        return list(zip(cells[::4], cells[1::4], strict=True))

    def undo(self, student: str) -> str:
        """Delete the only decision about a student from decisions.toml, and run `return`."""
        (position,) = [k for k, (name, _) in enumerate(self.decisions()) if name == student]
        file = Path("out/decisions.toml")
        pieces = file.read_text().split("[[decision]]")
        del pieces[1 + position]
        file.write_text("[[decision]]".join(pieces))
        return self.run("return", "out")

    def grades(self) -> dict[str, Any]:
        return {g["name"]: g for g in json.loads(Path("out/grades.json").read_text())["submissions"]}

    def scores(self) -> dict[str, float | None]:
        return {name: g["score"] for name, g in self.grades().items()}

    def feedback_zip(self) -> list[str]:
        names = set()
        for file in self.files_to_import("feedback.zip"):
            with zipfile.ZipFile(file) as archive:
                names.update(archive.namelist())
        return sorted(names)


def read_scores(file: str | Path = "out/scores.csv", key: int = 0, score: int = -1) -> dict[str, str]:
    """The scores in a file to upload, by the cell in the column `key`; none if the file does not exist."""
    if not Path(file).exists():
        return {}
    _, *rows = csv.reader(Path(file).read_text().splitlines())
    return {row[key]: row[score] for row in rows if "Points Possible" not in row[0]}


@pytest.fixture
def course(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[SmallCourse]:
    made = SmallCourse(tmp_path, monkeypatch, capsys)
    yield made
    print(*made.transcript, sep="\n")  # pytest shows it if the test has failed
