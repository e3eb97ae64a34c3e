"""Tests of the class page and the feedback in Chromium, with the mouse and the keyboard."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from labgrade.base.policy import Grading
from labgrade.results.agenda import Agenda
from labgrade.results.grades import Failure, Grade, HuntResult, TestGrade, _count_warnings
from labgrade.results.pages import feedback_page, write_class_pages
from labrun.report.scoring import Counted
from labwatch import picture
from support import browser
from support.browser import CONTRASTS, TEXT_NODES, Browser, Page

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not browser.found(), reason=browser.MISSING)]

FEEDBACK, INDEX = "feedback.html", "index.html"
LONGEST_TEST = "TestSnapshotUnreliableRecoverConcurrentPartitionLinearizable3B"
MESSAGE = "server 1 has " + "AppendEntriesReply.ConflictIndex " * 12
REPEAT = "pytest -m 2A -k TestReElection2A --raft raft/raft.py --isolate --sim --seed 1 --paper fail --timeout 300"
PICTURE = picture.ours(picture.page([]), "Åsa's trial")
FILES = {"logs/x.log": ("a long line of the log " * 20 + "\n").encode() * 99, "pictures/x.html": PICTURE.encode()}

BROKEN_WORDS = rf"""{TEXT_NODES}.flatMap((node) => [...node.data.matchAll(/-*[\w.]+/g)].filter((word) => {{
  const range = new Range();
  range.setStart(node, word.index);
  range.setEnd(node, word.index + word[0].length);
  return range.getClientRects().length > 1;
}}).map((word) => word[0]))"""


@pytest.fixture(scope="module")
def chromium() -> Iterator[Browser]:
    with Browser.start() as started:
        yield started


def make_grade(name: str, passed: int, trials: int = 4) -> Grade:
    """A grade with a test in each state, and with everything that a failure can have."""
    failure = Failure(MESSAGE, [1], REPEAT, cause="lab", causes=[MESSAGE], code=f"raft.py:7 | {MESSAGE}")
    tests = [
        TestGrade("TestReElection2A", passed, trials, 0, 10, [replace(failure, log="logs/x.log")]),
        TestGrade("TestInitialElection2A", 4, 4, 10, 10, [], warnings={"a thread outlives Kill": 2}),
        TestGrade(LONGEST_TEST, 2, 4, 5, 10, [replace(failure, picture="pictures/x.html")]),
    ]
    hunted = [HuntResult("2A", "lab", "no leader", "cfg.crash1(2)  # " + "and so on " * 30, "pytest --hunt 9x", 1.5)]
    return Grade(name, "raft.py", passed, 30, tests=tests, hunted=hunted, final_score=passed, names=name.title())


@pytest.fixture(scope="module")
def out(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with a class page and a feedback, but without the files of the feedback."""
    out = tmp_path_factory.mktemp("pages")
    ungraded = replace(make_grade("ann-9", 0), reason="it has no raft.py", final_score=None)
    late = replace(make_grade("cy", 3), late=True, hours_late=2, penalty=1)
    grades = [make_grade("ann-10", 0), ungraded, make_grade("bo", 10, trials=20), late]
    write_class_pages(out, grades, Grading(), Agenda(questions=[f"Whose is it? Run `{REPEAT}`"]))
    (out / FEEDBACK).write_bytes(feedback_page(late, Grading(), FILES))
    return out


def click(page: Page, text: str) -> None:
    """Click on the link, the button or the summary with this text."""
    middle = f"""(() => {{
      const control = [...document.querySelectorAll("a, button, summary")].find((e) => e.textContent === {text!r});
      control.scrollIntoView({{ block: "center", inline: "center" }});
      const box = control.getClientRects()[0];
      return [box.x + box.width / 2, box.y + box.height / 2];
    }})()"""
    x, y = page.value(middle)
    for kind in ("mousePressed", "mouseReleased"):  # Page.click would wait for a page that a new tab may have covered
        page.tell("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)


def wait_for(condition: Callable[[], Any]) -> Any:
    until = time.monotonic() + 20
    while not (result := condition()):
        assert time.monotonic() < until
        time.sleep(0.01)
    return result


def column(page: Page, number: int) -> list[str]:
    return list(page.value(f"[...submissions.tBodies[0].rows].map((row) => row.cells[{number}].innerText)"))


def test_columns_sort_by_the_values_that_they_show(chromium: Browser, out: Path) -> None:
    page = chromium.open(out / INDEX, says=False)
    for heading, number, expected in [
        ("ReElection2A", 4, ["3/4", "10/20", "0/4", "0/4"]),  # all give 0 points
        ("score", 3, ["10", "3", "0", "\u2013"]),
        ("student", 1, ["Ann-9", "Ann-10", "Bo", "Cy"]),
    ]:
        click(page, heading)
        assert column(page, number) == expected
        page.press("Enter")
        assert column(page, number) == expected[::-1]
    assert page.complaints == []


def test_long_messages_end_with_a_whole_word(chromium: Browser, out: Path) -> None:
    page = chromium.open(out / INDEX, says=False)
    click(page, "first failure")
    assert column(page, 7)[-1].endswith(" AppendEntriesReply.ConflictIndex ...")
    assert page.value("failures.rows[1].cells[1].innerText").endswith(" AppendEntriesReply.ConflictIndex ...")


def test_warning_of_the_lab_keeps_its_advice() -> None:
    warning = (
        "server 1 started an election at 1.204 s, only 92 ms after a Raft.AppendEntries of its leader, which had reached "
        "it steadily since 0.310 s; each such request postpones an election by at least 150 ms (Figure 2, Followers; "
        "section 5.2); does each such request restart the wait for an election, or is the timeout too short?"
    )
    assert _count_warnings([(warning,)]) == {warning: 1}


def test_long_warning_and_log_are_cut_between_words(chromium: Browser, tmp_path: Path) -> None:
    grade = make_grade("ada", 3)
    grade.tests[1].warnings = _count_warnings([(MESSAGE + "AppendEntriesReply.ConflictIndex " * 12,)])
    (tmp_path / FEEDBACK).write_bytes(feedback_page(grade, Grading(), {"logs/x.log": MESSAGE.encode() * 99}))
    page = chromium.open(tmp_path / FEEDBACK, says=False)
    click(page, "Log of one trial")
    assert "ConflictIndex ... (in 1 trial" in page.value("document.querySelector('p.part').innerText")
    first, _, last = page.value("document.querySelector('details pre').innerText").splitlines()
    assert set(f"{first} {last}".split()) == set(MESSAGE.split())


@pytest.mark.parametrize(("file", "width"), [(FEEDBACK, 360), (FEEDBACK, 800), (INDEX, 360), (INDEX, 800)])
def test_page_fits_and_breaks_only_words_longer_than_a_line(
    chromium: Browser, out: Path, file: str, width: int
) -> None:
    page = chromium.open(out / file, width, says=False)
    if file == FEEDBACK:
        click(page, "Log of one trial")
        assert page.value("points.parentNode.scrollWidth - points.parentNode.clientWidth") == 0
    assert page.value("document.documentElement.scrollWidth") == width
    copied = page.value("getSelection().selectAllChildren(document.querySelector('code')), String(getSelection())")
    assert copied == REPEAT
    too_long = {LONGEST_TEST, LONGEST_TEST.removeprefix("Test")} if width == 360 else set()
    assert set(page.value(BROKEN_WORDS)) <= too_long


@pytest.mark.parametrize("file", [FEEDBACK, INDEX])
@pytest.mark.parametrize("dark", [False, True])
def test_all_text_has_enough_contrast(chromium: Browser, out: Path, file: str, dark: bool) -> None:
    page = chromium.open(out / file, dark=dark, says=False)
    click(page, "Log of one trial" if file == FEEDBACK else "score")
    contrast, text = min(page.value(CONTRASTS))
    assert contrast >= 4.5, text


@pytest.mark.parametrize(("file", "width", "boxes"), [(FEEDBACK, 360, 2), (INDEX, 800, 1)])
def test_keyboard_reaches_each_control_and_scrolls_each_box(
    chromium: Browser, out: Path, file: str, width: int, boxes: int
) -> None:
    page = chromium.open(out / file, width, says=False)
    controls = "[...document.querySelectorAll('a, button, input, summary, .scroll')]"
    scrolled = 0
    for number in range(page.value(f"{controls}.length")):
        page.press("Tab")
        assert page.value(f"{controls}.indexOf(document.activeElement)") == number
        assert page.value("getComputedStyle(document.activeElement).outlineStyle") == "solid"
        if page.value("document.activeElement.matches('summary')"):
            page.press("Enter")
        elif page.value("document.activeElement.scrollWidth > document.activeElement.clientWidth"):
            page.press("ArrowRight")
            wait_for(lambda: page.value("document.activeElement.scrollLeft"))
            scrolled += 1
    assert scrolled >= boxes


@pytest.mark.parametrize(
    ("policy", "trials", "points", "expected"),
    [
        ({}, Counted(4, 3), 0, "its points if all of its trials pass, and no points if one fails."),
        ({"rule": "share"}, Counted(4, 3), 7.5, "points in proportion to its trials that pass."),
        ({}, Counted(3, 3), 10, "; trials without a record do not count, but at least one trial must pass."),
        ({}, Counted(0, 0), 0, "but at least one trial must pass."),
        ({"rule": "share", "not_run": "fail"}, Counted(2, 2), 5, "pass; trials without a record count as failed."),
        ({"rule": "share", "warning_cost": 0.2}, Counted(4, 2, True), 4, "pass. A test loses 20% of these points if"),
    ],
)
def test_feedback_says_how_trials_become_points(
    chromium: Browser, tmp_path: Path, policy: dict[str, Any], trials: Counted, points: float, expected: str
) -> None:
    grading = Grading(trials=4, **policy)
    assert 10 * grading.scoring.share(trials) == points
    failures = [Failure("no leader", [1], "", cause="lab")] * trials.failed
    failures += [Failure("without a record", [], "", cause="not_run")] * (trials.known < 4)
    grade = Grade("ada", "ada.py", points, 10, tests=[TestGrade("TestX2A", trials.passed, 4, points, 10, failures)])
    (tmp_path / FEEDBACK).write_bytes(feedback_page(grade, grading, {}))
    assert expected in chromium.open(tmp_path / FEEDBACK, says=False).value("scoring.innerText")


def test_picture_opens_in_a_tab_whose_address_can_hold_a_view(chromium: Browser, out: Path) -> None:
    page = chromium.open(out / FEEDBACK, says=False)
    click(page, "open it in a new tab")
    (target,) = wait_for(
        lambda: [t["targetId"] for t in chromium.tell("Target.getTargets")["targetInfos"] if t["url"][:5] == "blob:"]
    )
    try:
        tab = Page(chromium, chromium.tell("Target.attachToTarget", targetId=target, flatten=True)["sessionId"])
        is_ready = "typeof ready !== 'undefined' && !globalThis.isOld && ready.then(() => true)"
        wait_for(lambda: tab.value(is_ready))
        assert tab.value("document.querySelector('style').sheet !== null")  # the inherited policy allows it
        tab.value("history.pushState(null, '', '#first'); history.pushState(null, '', '#second'); isOld = true")
        tab.tell("Page.reload")
        wait_for(lambda: tab.value(is_ready))
        assert tab.value("location.hash") == "#second"
        tab.value("history.back()")
        wait_for(lambda: tab.value("location.hash") == "#first")
    finally:
        chromium.tell("Target.closeTarget", targetId=target)
    assert page.complaints == []
    assert page.requests == [(out / FEEDBACK).as_uri()]


def test_picture_is_saved_as_a_file(chromium: Browser, out: Path, tmp_path: Path) -> None:
    chromium.tell("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path))
    click(chromium.open(out / FEEDBACK, says=False), "save it as a file")
    saved = tmp_path / "cy-x.html"
    wait_for(lambda: saved.exists() and saved.stat().st_size)
    assert saved.read_text(encoding="utf-8") == PICTURE
