"""Tests of the tool that retakes the manual's pictures."""

from pathlib import Path

import pytest

from conftest import REPOSITORY
from support import browser
from support.pictures import evaluate
from tools import retake_pictures

pytestmark = pytest.mark.release

needs_chromium = pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)


def test_tool_knows_each_picture_of_the_manual() -> None:
    assert retake_pictures.PICTURES.keys() == {file.name for file in (REPOSITORY / "docs").glob("*.png")}


@needs_chromium
def test_picture_shows_two_leaders_of_one_term_and_the_wrong_line(tmp_path: Path) -> None:
    """docs/students.md describes these leaders in its text."""
    with browser.Browser.start() as chromium:
        page = retake_pictures.open_failing_trial(chromium, tmp_path)
        leaders = evaluate(page, "trial.stretches.filter((s) => s[3] === 'leader' && s[4] === 3)")
        header = page.value("document.querySelector('header').innerText")
    begin, end = retake_pictures.SHOWN_TIMES
    assert {server for server, since, *_ in leaders if begin < since < end} == {0, 1}
    assert "if self.votes >= len(self.peers) // 2:" in header


@needs_chromium
def test_tool_writes_only_the_named_picture(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.argv", ["retake_pictures", "picture.png", "--out", str(tmp_path)])
    retake_pictures.main()
    (file,) = tmp_path.iterdir()
    assert file.name == "picture.png"
    assert file.stat().st_size < 80_000  # each handout has a copy
    with browser.Browser.start() as chromium:
        page = chromium.open(file, says=False)
        size = page.value("[document.images[0].naturalWidth, document.images[0].naturalHeight]")
    assert tuple(size) == retake_pictures.TRIAL_WINDOW
