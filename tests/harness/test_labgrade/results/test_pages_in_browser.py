"""Tests of the class page and the feedback in Chromium, with the mouse and the keyboard.

The first tests use grades that no trial has produced. The others share one class that the commands have graded.
"""

import contextlib
import csv
import io
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from labgrade.base.policy import Grading
from labgrade.commands import settings
from labgrade.results.agenda import Agenda
from labgrade.results.grades import Failure, Grade, HuntResult, TestGrade, _count_warnings
from labgrade.results.pages import feedback_page, write_class_pages
from labgrade.running.launch import Processes
from labrun.record import Record, to_line
from labrun.report.scoring import Counted
from labwatch import picture
from support import browser
from support.browser import CONTRASTS, TEXT_NODES, Browser, Page
from support.course import instant_judge
from support.course.small_course import PASSES, SmallCourse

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
        ("ReElection2A", 5, ["3/4", "10/20", "0/4", "0/4"]),  # all give 0 points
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
    assert column(page, 8)[-1].endswith(" AppendEntriesReply.ConflictIndex ...")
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


# -- a graded class --------------------------------------------------------------------------------------------------

ONE, TWO, SECRET = "TestOne2A", "TestTwo2A", "TestSecret2A"  # 10 points each, and the last one is hidden
FAILURE = "server 2 voted twice in term 7 (section 5.2; Figure 2)"
HIDDEN_FAILURE, HIDDEN_LOG = "the magic word is xyzzy", "a log with xyzzy"
WARNING = "a thread outlives Kill by {} ms"
NO_SCORE = "\N{EN DASH}"
CLASS_LIST = """\
Name,Group,Score,Max points
Ada Bos,,,100
Jürgen Müller,,,100
Ben Jackson,,95,100
Cy Fox,,12,100
Dan O'Neil,,,100
Eve Sim,blue,,100
Fay Orr,,,100
Gus Roe,red,3,100
Hal Tan,red,,100
Ida Low,,,100
Jo Pak,blue,,100
"""
PASSED_TESTS = {
    "ada_bos": [ONE, TWO, SECRET],
    "jurgen_muller": [ONE, TWO],  # is late, and loses half
    "ben_jackson": [],  # the staff keeps his 95
    "cy_fox": [ONE],  # the gradebook's 12 is in question
    "eve_sim": [ONE],  # is removed, and has a partner
    "red": [ONE, TWO],  # the grade of one member is in question
    "ida_low": [TWO],  # hands in other files after a decision
}
SCORES = {"ada_bos": "100", "ben_jackson": "95", "ida_low": "66.67", "jurgen_muller": "33.33"}


class Printed(io.StringIO):
    """The output of commands, in place of capsys, which cannot outlive a test."""

    def readouterr(self) -> tuple[str, str]:
        text = self.getvalue()
        self.seek(0)
        self.truncate()
        return text, ""


def add_details_to_trials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give the instant judge's trials a warning or a message, and a log if the test is hidden."""
    start_at_once = Processes.start

    def with_details(record: Record) -> bytes:
        if record.passed:
            return to_line(record.changed(warnings=(WARNING.format(10 if record.test == ONE else 20),)))
        if record.test == SECRET:
            return to_line(record.changed(message=HIDDEN_FAILURE, log="logs/secret.log"))
        return to_line(record.changed(message=FAILURE))

    def start(self: Processes, block, copy, run) -> object:
        process = start_at_once(self, block, copy, run)
        (run.box / "report/logs").mkdir()
        (run.box / "report/logs/secret.log").write_text(HIDDEN_LOG)
        return process

    monkeypatch.setattr(instant_judge, "to_line", with_details)
    monkeypatch.setattr(Processes, "start", start)


@pytest.fixture(scope="module")
def graded(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The grades folder of a class whose list has 100 points for the lab's 30."""
    folder, printed = tmp_path_factory.mktemp("class"), Printed()
    with pytest.MonkeyPatch.context() as monkeypatch, contextlib.redirect_stdout(printed):
        course = SmallCourse(folder, monkeypatch, printed)
        add_details_to_trials(monkeypatch)
        monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys([ONE, TWO, SECRET], "2A"))
        monkeypatch.setattr(settings, "with_hidden_names", lambda grading: replace(grading, hidden=[SECRET]))
        course.write("class.csv", CLASS_LIST)
        for name, tests in PASSED_TESTS.items():
            course.write(f"in/{name}.py", f"def Make(*a):\n    return {tests}  # {name}\n")
        course.write("in/dan_oneil.py", "")
        course.grade("--roster=class.csv", "--column=Group=Group")
        course.run("return", "out", "--late", "ida_low=5", "--late", "ada_bos=3", "--late", "jurgen_muller=2")
        course.run("return", "out", "--on-time", "ada_bos")
        course.write("in/ida_low.py", PASSES.replace("RequestVote", f"{ONE} {SECRET}"))
        course.grade(files="in/ida_low.py")
        course.run("return", "out", "--on-time", "ida_low")
        course.run("keep", "out", "ben_jackson")
        course.run("remove", "out", "eve_sim")
        course.run("return", "out")
    return folder / "out"


def rows_of(page: Page, table: str) -> list[list[str]]:
    rows = f"[...document.getElementById({table!r}).tBodies[0].rows].filter((row) => row.checkVisibility())"
    return list(page.value(f"{rows}.map((row) => [...row.cells].map((cell) => cell.innerText))"))


def submissions(page: Page) -> dict[str, dict[str, str]]:
    """The visible rows of the class's table by submission, each with its cells by heading."""
    headings = page.value("[...submissions.tHead.rows[0].cells].map((cell) => cell.innerText)")
    return {row[0]: dict(zip(headings, row, strict=True)) for row in rows_of(page, "submissions")}


def text_of(page: Page, selector: str) -> str:
    return str(page.value(f"document.querySelector({selector!r}).innerText"))


def section(page: Page, title: str) -> str:
    heading = f"[...document.querySelectorAll('h2')].find((heading) => heading.innerText === {title!r})"
    return str(page.value(f"{heading}.parentNode.innerText")).removeprefix(title).strip()


def read_table(file: Path, key: str) -> dict[str, dict[str, str]]:
    return {row[key]: row for row in csv.DictReader(file.read_text("utf-8-sig").splitlines())}


def wait_for_file(page: Page, name: str) -> None:
    """Wait until a link, or Back, has loaded a file."""
    wait_for(lambda: page.value(f"location.pathname.endsWith({name!r}) && document.readyState === 'complete'"))


def test_pages_tables_and_upload_agree_on_each_score(chromium: Browser, graded: Path) -> None:
    listed = submissions(chromium.open(graded / INDEX, says=False))
    table, upload = read_table(graded / "grades.csv", "submission"), read_table(graded / "scores.csv", "Name")
    for name, score in SCORES.items():
        assert listed[name]["score"] == score
        assert (float(table[name]["scaled_score"]), float(table[name]["scaled_max_score"])) == (float(score), 100)
        assert text_of(chromium.open(graded / name / FEEDBACK, says=False), ".score") == f"{score} of 100 points"
        assert f": {score} of 100 points\n" in (graded / name / "feedback.txt").read_text("utf-8")
        if name != "ben_jackson":
            assert upload[listed[name]["student"]]["Score"] == score
    assert "Ben Jackson" not in upload


def test_kept_grade_is_sorted_by_the_score_that_counts(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / INDEX, says=False)
    click(page, "score")
    listed = submissions(page)
    assert list(listed)[: len(SCORES)] == list(SCORES)
    assert listed["ben_jackson"]["status"] == "kept 95; the lab's score is 0"
    page = chromium.open(graded / "ben_jackson" / FEEDBACK, says=False)
    assert rows_of(page, "points")[-1] == ["the gradebook's grade, which counts", "95 of 100"]


@pytest.mark.parametrize("file", [INDEX, f"anonymous/{INDEX}"])
def test_both_class_pages_have_the_same_scaled_statistics(chromium: Browser, graded: Path, file: str) -> None:
    page = chromium.open(graded / file, says=False)
    assert text_of(page, ".score") == "80.84 of 100 points (median)"
    bars = page.value("[...document.querySelectorAll('[aria-label=scores] title')].map((bar) => bar.textContent)")
    assert bars == ["30 to 40 points: 1", "60 to 70 points: 1", "90 to 100 points: 2"]
    assert text_of(page, "#scale") == "The scores are scaled from the lab's 30 points to the gradebook's 100."


def test_anonymous_page_gives_only_general_reasons(chromium: Browser, graded: Path) -> None:
    listed = submissions(chromium.open(graded / "anonymous" / INDEX, says=False))
    assert {(row["score"], row["status"]) for row in listed.values() if row["status"]} == {
        ("95", "kept the gradebook's grade; the lab's score is 0"),
        ("33.33", "late: 10 of the lab's points are lost (50%)"),
        (NO_SCORE, "withheld a question is open"),
        (NO_SCORE, "could not be graded"),
    }


def test_group_with_a_conflict_is_withheld_everywhere(chromium: Browser, graded: Path) -> None:
    listed = submissions(chromium.open(graded / INDEX, says=False))["red"]
    row = read_table(graded / "grades.csv", "submission")["red"]
    assert (listed["score"], row["score"], row["scaled_score"]) == (NO_SCORE, "", "")
    assert listed["status"] == f"withheld {row['withheld']}"
    assert read_table(graded / "scores.csv", "Name").keys().isdisjoint(["Gus Roe", "Hal Tan"])


def test_withheld_score_has_its_reason_unlike_work_that_could_not_be_graded(chromium: Browser, graded: Path) -> None:
    reason = read_table(graded / "grades.csv", "submission")["cy_fox"]["withheld"]
    assert "the gradebook has 12" in reason
    listed = submissions(chromium.open(graded / INDEX, says=False))
    assert (listed["cy_fox"]["score"], listed["cy_fox"]["status"]) == (NO_SCORE, f"withheld {reason}")
    assert (listed["dan_oneil"]["score"], listed["dan_oneil"]["status"]) == (NO_SCORE, "could not be graded")
    notice = f"The score is withheld: {reason}."
    assert text_of(chromium.open(graded / "cy_fox" / FEEDBACK, says=False), "strong") == notice
    assert notice in (graded / "cy_fox/feedback.txt").read_text("utf-8")


def test_late_row_shows_its_penalty(chromium: Browser, graded: Path) -> None:
    listed = submissions(chromium.open(graded / INDEX, says=False))
    assert listed["jurgen_muller"]["status"] == "2 hours late: 10 of the lab's points are lost (50%)"
    assert float(read_table(graded / "grades.csv", "submission")["jurgen_muller"]["late_penalty"]) == 10


def test_feedback_adds_up_in_the_labs_points_and_scales_once(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / "jurgen_muller" / FEEDBACK, says=False)
    assert [(row[0], row[-1]) for row in rows_of(page, "points")] == [
        (ONE, "10 of 10"),
        (TWO, "10 of 10"),
        (SECRET, "0 of 10"),
        ("late penalty", "\N{MINUS SIGN}10"),
        ("the lab's score", "10 of 30"),
        ("scaled to the gradebook's 100 points", "33.33 of 100"),
    ]
    assert (graded / "jurgen_muller/feedback.txt").read_text("utf-8").splitlines()[-3:] == [
        "late penalty: -10",
        "the lab's score: 10 of 30",
        "scaled to the gradebook's 100 points: 33.33 of 100",
    ]


@pytest.mark.parametrize(
    ("student", "ended", "current"),
    [("Ida Low", "5 hours late", "on time"), ("Ada Bos", "3 hours late", "on time")],
    ids=["lapsed", "overridden"],
)
def test_ended_decision_is_struck_out(chromium: Browser, graded: Path, student: str, ended: str, current: str) -> None:
    page = chromium.open(graded / INDEX, says=False)
    first, second = [row[1] for row in rows_of(page, "decisions") if row[0] == student]
    assert first.startswith(f"{ended} (ended: ")
    assert second == current
    is_struck_out = "getComputedStyle(node.parentElement).textDecorationLine === 'line-through'"
    struck_out = page.value(f"{TEXT_NODES}.filter((node) => {is_struck_out}).map((node) => node.data)")
    assert ended in struck_out
    assert current not in struck_out


def test_command_to_undo_a_decision_has_its_folder(chromium: Browser, graded: Path) -> None:
    assert "and run labgrade return out." in section(chromium.open(graded / INDEX, says=False), "Decisions")


def test_students_of_a_removed_submission_are_not_listed_as_missing(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / INDEX, says=False)
    assert section(page, "Removed by the staff") == "eve_sim (Eve Sim, Jo Pak)"
    assert section(page, "Handed in nothing") == "Fay Orr"


def test_only_staff_reach_the_failure_of_a_hidden_test(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / INDEX, says=False)
    assert HIDDEN_FAILURE not in text_of(page, "#hidden")
    page.click_on("#submissions a[href^='#ben_jackson']")
    assert HIDDEN_FAILURE in text_of(page, "#hidden")
    assert f"labgrade repeat out ben_jackson {SECRET}" in text_of(page, "#hidden")
    click(page, "log")
    wait_for_file(page, "ben_jackson/logs/secret.log")
    assert text_of(page, "body") == HIDDEN_LOG
    for pattern in ("*/feedback.*", "*/results.json", "feedback/*", "anonymous/*"):
        assert {"xyzzy" in file.read_text("utf-8") for file in graded.glob(pattern)} == {False}, pattern


def test_search_finds_names_as_people_type_them(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / INDEX, says=False)
    for typed, expected in [
        ("jackson ", ["ben_jackson"]),
        ("Jackson, Ben", ["ben_jackson"]),
        ("Muller", ["jurgen_muller"]),
        ("MÜLLER jürgen", ["jurgen_muller"]),
        ("O\N{RIGHT SINGLE QUOTATION MARK}Neil", ["dan_oneil"]),
        ("Tan, Hal", ["red"]),
        ("results.json", []),
        ("withheld", ["cy_fox", "red"]),
    ]:
        page.value("search.select()")
        page.type(typed)
        assert list(submissions(page)) == expected, typed
    assert page.complaints == []


def test_search_ignores_accents_if_only_the_class_list_has_the_name(chromium: Browser, tmp_path: Path) -> None:
    names = {"s1": "Müller", "s2": "Løw", "s3": "O'Neil"}
    grades = [replace(make_grade(file, 0), names=name) for file, name in names.items()]
    write_class_pages(tmp_path, grades, Grading(), Agenda())
    page = chromium.open(tmp_path / INDEX, says=False)
    for typed, file in [("Muller", "s1"), ("low", "s2"), ("oneil", "s3")]:
        page.value("search.select()")
        page.type(typed)
        assert list(submissions(page)) == [file]


def test_search_applies_again_after_back(chromium: Browser, graded: Path) -> None:
    page = chromium.open(graded / INDEX, says=False)
    page.click_on("#search")
    page.type("jackson")
    click(page, "ben_jackson")
    wait_for_file(page, FEEDBACK)
    page.value("history.back()")
    wait_for_file(page, INDEX)
    wait_for(lambda: list(submissions(page)) == ["ben_jackson"])
    assert page.value("search.value") == "jackson"


def test_feedback_has_a_warning_once_with_its_tests(chromium: Browser, graded: Path) -> None:
    expected = [f"warning: {WARNING.format(10)} (in 2 trials that passed, of {ONE} and {TWO})"]
    on_page = text_of(chromium.open(graded / "ada_bos" / FEEDBACK, says=False), "main")
    for text in (on_page, (graded / "ada_bos/feedback.txt").read_text("utf-8")):
        assert [line for line in text.splitlines() if "outlives Kill" in line] == expected


def test_messages_keep_their_numbers(chromium: Browser, graded: Path) -> None:
    for file in (INDEX, f"anonymous/{INDEX}"):
        assert FAILURE in [row[1] for row in rows_of(chromium.open(graded / file, says=False), "failures")]
    assert text_of(chromium.open(graded / "ben_jackson" / FEEDBACK, says=False), ".message") == FAILURE
