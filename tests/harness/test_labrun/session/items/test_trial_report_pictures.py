"""Tests of `--picture`, and of pictures in reports: which trials have one, where it is, and what opens it."""

import html
from pathlib import Path

import pytest

from conftest import Lab
from labrun.record import from_line
from support.fork_server import run_module
from support.paths import SOLUTIONS
from support.pictures import page_data

BROKEN = SOLUTIONS / "broken/needs_all_votes.py"
FAILS = ("-m", "2A", "-k", "Initial or ReElect", "--seed", "1", "--raft", BROKEN)  # only the second test fails
PASSES = ("-m", "2A", "-k", "Initial or ReElect", "--seed", "1")


NOBODY_LEADS = """
class Raft:
    def GetState(self):
        return 0, False
    def Start(self, command):
        return -1, 0, False
    def Kill(self):
        pass

def Make(peers, me, persister, applyCh):
    return Raft()
"""


@pytest.fixture
def browser(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """Replace the user's browser by a program that notes each address in a file. Return this file."""
    notes, program = tmp_path / "opened", tmp_path / "browser"
    program.write_text(f'#!/bin/sh\necho "$1" >>{notes}\n')
    program.chmod(0o755)
    monkeypatch.setenv("BROWSER", str(program))
    return notes


@pytest.mark.release
@pytest.mark.parametrize("how", [["--sim"], ["--sim", "-n", "1"]], ids=" ".join)
def test_picture_of_failed_test_is_opened_and_its_path_printed(lab: Lab, browser: Path, how: list[str]) -> None:
    result = lab.run(*FAILS, *how, "--picture")
    (opened,) = browser.read_text().splitlines()
    picture = Path(opened.removeprefix("file://"))
    assert picture.name == "TestReElection2A-seed1.html"
    assert "Content-Security-Policy" in picture.read_text()
    result.stdout.fnmatch_lines(["*- picture -*", str(picture), "*- repeat with -*", f"picture: {picture}"])


@pytest.mark.release
def test_picture_of_first_test_is_opened_if_all_pass(lab: Lab, browser: Path) -> None:
    result = lab.run(*PASSES, "--sim", "--picture", "-p", "no:cacheprovider")
    (opened,) = browser.read_text().splitlines()
    assert opened.endswith("/TestInitialElection2A-seed1.html")
    assert Path(opened.removeprefix("file://")).parent.glob("*ReElection*")
    assert ["votedFor"] in page_data(Path(opened.removeprefix("file://")).read_text())["fields"]["paths"]
    assert result.ret == 0


@pytest.mark.slow
@pytest.mark.parametrize("how", [["--trials", "2"], ["--picture"]], ids=" ".join)
def test_pycharm_shows_trials_and_picture(lab: Lab, browser: Path, how: list[str]) -> None:
    result = lab.run(*PASSES, "--sim", *how, "--no-header", "--no-summary", "-q")
    expected = "picture: " if "--picture" in how else "lab: 2 trials"
    assert sum(expected in line for line in result.outlines) == 1


@pytest.mark.release
def test_path_of_picture_is_printed_without_a_display(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER"):
        monkeypatch.delenv(name, raising=False)
    lab.run(*PASSES, "--sim", "--picture").stdout.fnmatch_lines(
        ["picture: */TestInitialElection2A-seed1.html (no browser found*"]
    )


def test_no_picture_is_made_without_servers(lab: Lab, browser: Path) -> None:
    lab.run(
        "-m", "2A", "-k", "Initial", "--raft", lab.solution("raise ImportError('no')"), "--picture"
    ).stdout.fnmatch_lines(["no picture: *"])
    assert not browser.exists()


@pytest.mark.slow
@pytest.mark.parametrize("how", [["--sim"], ["--isolate"]], ids=" ".join)
def test_report_contains_pictures_of_failures(lab: Lab, how: list[str]) -> None:
    result = lab.run(*FAILS, *how, "--report", "out")
    records = {
        record.test: record
        for record in map(from_line, (lab.pytester.path / "out/records.jsonl").read_bytes().splitlines())
    }
    assert records["TestInitialElection2A"].picture is None
    assert records["TestReElection2A"].picture == "pictures/TestReElection2A-seed1.html"
    picture = lab.pytester.path / "out/pictures/TestReElection2A-seed1.html"
    assert picture.exists()
    result.stdout.fnmatch_lines([str(picture)])


@pytest.mark.release
def test_report_limits_pictures_of_equal_failures(lab: Lab) -> None:
    lab.run(*FAILS, "--sim", "--trials", "5", "--report", "out")
    assert len(list((lab.pytester.path / "out/pictures").iterdir())) == 3


@pytest.mark.release
def test_run_continues_if_the_picture_cannot_be_written(lab: Lab) -> None:
    (lab.pytester.path / "out").mkdir()
    (lab.pytester.path / "out/pictures").write_text("in the way")
    result = lab.run(*FAILS, "--sim", "--report", "out")
    result.stdout.fnmatch_lines(["*- no picture -*", "cannot write the file: *"])
    assert len((lab.pytester.path / "out/records.jsonl").read_bytes().splitlines()) == 2


@pytest.mark.release
def test_feedback_contains_a_picture_of_each_failure(lab: Lab) -> None:
    raft = lab.solution(NOBODY_LEADS, "alice.py")
    args = ("grade", raft, "--out", "grades", "-m", "2A", "--sim", "--trials", 2, "--sandbox", "none")
    run_module("labgrade", *args)
    folder = lab.pytester.path / "grades/alice"
    names = sorted(path.name for path in (folder / "pictures").iterdir())
    assert [name.partition("-")[0] for name in names] == [
        "TestInitialElection2A",
        "TestManyElections2A",
        "TestReElection2A",
    ]
    feedback = html.unescape((folder / "feedback.html").read_text())
    assert all((folder / "pictures" / name).read_text() in feedback for name in names)
    assert "Content-Security-Policy" in (folder / "pictures" / names[0]).read_text()
