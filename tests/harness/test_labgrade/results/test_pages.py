"""Tests of the grader's HTML pages, written from grades that no trial has produced."""

import html
import re
from pathlib import Path

import pytest

from labgrade.base.policy import Grading
from labgrade.results.agenda import Agenda, MessageToStudent
from labgrade.results.decision_table import DecisionRow
from labgrade.results.grades import Failure, Grade, HuntResult, TestGrade, _staff_notes
from labgrade.results.gradescope_results import gradescope_results
from labgrade.results.pages import feedback_page, write_class_pages
from labwatch.picture import page as picture_page
from labwatch.picture import source_hash
from support import browser

pytestmark = pytest.mark.quick

MARKUP = """<blink a="{{ 6 * 7 }}">'&"""


def written(out: Path, grades: list[Grade], agenda: Agenda) -> dict[str, str]:
    """Write the pages, and return their text by their paths in `out`."""
    for g in grades:
        g.final_score = g.score
        folder = out / g.name
        folder.mkdir(exist_ok=True)
        named = {name for t in g.tests for failure in t.failures for name in (failure.log, failure.picture) if name}
        files = {name: (folder / name).read_bytes() for name in named}
        (folder / "feedback.html").write_bytes(feedback_page(g, Grading(), files))
    write_class_pages(out, grades, Grading(), agenda)
    return {str(page.relative_to(out)): page.read_text(encoding="utf-8") for page in out.rglob("*.html")}


def test_every_text_is_escaped(tmp_path: Path) -> None:
    m = MARKUP
    (tmp_path / m).mkdir()
    (tmp_path / m / "file").write_text(m)
    failures = [Failure(m, [1], m, causes=[m], log="file", picture="file")]
    tests = [TestGrade(f"Test{m}2A", 1, 2, 5, 10, failures, warnings={m: 1}, unchecked=[m])]
    hunted = [HuntResult(m, "lab", m, m, m, 1)]
    grade = Grade(m, m, 5, 10, m, m, solution=m, lab=m, notes=[m], look=[m], tests=tests, hunted=hunted, names=m)
    message = MessageToStudent(m, m, (m,), m)
    grade.kept = grade.notice = m
    agenda = Agenda([f"{m} `{m}`"], [m], [m], [message], [message], [[m, "\udcff"]], [m], {}, [DecisionRow(m, m, m, 1)])
    pages = written(tmp_path, [grade], agenda)
    assert len(pages) == 4
    for page in pages.values():
        assert "<blink" not in page
        assert m in html.unescape(page)
    assert f"{m} <code>{m}</code>" in html.unescape(pages["index.html"])


def test_anonymous_pages_have_no_code_or_file_of_a_student(tmp_path: Path) -> None:
    (tmp_path / "ada").mkdir()
    private = {
        "code": "mine.py:7 | secret_code()",
        "causes": ["secret_cause"],
        "log": "secret.log",
        "picture": "secret.html",
    }
    for file in (private["log"], private["picture"]):
        (tmp_path / "ada" / file).write_text("secret_text")
    failure = Failure("no leader", [1], "pytest --raft mine.py", **private)
    grade = Grade("ada", "ada.py", 0, 10, tests=[TestGrade("TestX2A", 0, 1, 0, 10, [failure])])
    pages = written(tmp_path, [grade], Agenda())
    assert "secret_code" in pages["ada/feedback.html"]
    anonymous = "".join(page for name, page in pages.items() if name.startswith("anonymous"))
    assert "no leader" in anonymous
    assert not re.findall(r"secret\S*|mine\.py", anonymous)


def test_styles_and_scripts_fit_the_hashes_in_the_page(tmp_path: Path) -> None:
    grade = Grade("ada", "ada.py", 10, 10, tests=[TestGrade("TestX2A", 1, 1, 10, 10, [])])
    page = written(tmp_path, [grade], Agenda())["index.html"]
    for kind in ("style", "script"):
        (source,) = re.findall(f"<{kind}>(.+?)</{kind}>", page, re.DOTALL)
        assert f"{kind}-src {source_hash(source)} " in page


@pytest.mark.parametrize(
    ("passed", "causes", "status"),
    [(2, [], "passed"), (1, ["not_run"], "passed"), (1, ["lab"], "failed"), (0, ["not_run"], "failed")],
)
def test_trials_tell_whether_a_test_of_0_points_has_passed(tmp_path: Path, passed: int, causes, status: str) -> None:
    failures = [Failure("no leader", [], "", cause=cause) for cause in causes]
    grade = Grade("ada", "ada.py", 0, 0, tests=[TestGrade("TestX2A", passed, 2, 0, 0, failures)])
    pages = written(tmp_path, [grade], Agenda())
    assert f">{status}</span>" in pages["ada/feedback.html"]
    assert f"1 {status}" in pages["index.html"]
    assert gradescope_results(grade, Grading().scoring)["tests"][0]["status"] == status


@pytest.mark.ci
@pytest.mark.skipif(not browser.found(), reason=browser.MISSING)
def test_class_table_fits_into_1280_pixels(tmp_path: Path) -> None:
    with browser.Browser.start() as chromium:
        for count in (3, 8, 28):
            tests = [TestGrade(f"TestInitialElection{number}2A", 50, 50, 10, 10, []) for number in range(count)]
            grade = Grade("bosada_11", "ada.py", 10, 10, id="20261234", names="Bos, Ada", tests=tests)
            written(tmp_path, [grade], Agenda())
            page = chromium.open(tmp_path / "index.html", 1280, says=False)
            frame = "document.querySelector('#submissions').parentNode"
            assert page.value(f"{frame}.scrollWidth - {frame}.clientWidth") == 0, count


def test_notes_that_need_no_action_are_folded_below_the_rest(tmp_path: Path) -> None:
    unchecked = [f"not checked: no field like {field}" for field in ("Term", "LeaderId", "Entries")]
    tests = [TestGrade(f"Test{k}2A", 1, 1, 1.0, 1.0, [], unchecked=unchecked) for k in range(12)]
    grades = [Grade("ada", "ada.py", 12.0, 12.0, tests=tests, look=[*_staff_notes(tests), "a doubt"])]
    agenda = Agenda(questions=["whose is it?"])
    assert list(filter(None, agenda.lines(grades))) == ["look at:", "  ada: a doubt", "questions:", "  whose is it?"]
    written(tmp_path, grades, agenda)
    found = re.findall(
        "whose is it|a doubt|<h2>Submissions|<summary>Notes|no field like", (tmp_path / "index.html").read_text()
    )
    assert found == ["whose is it", "<h2>Submissions", "a doubt", "<summary>Notes", "no field like"]


@pytest.fixture
def out(tmp_path: Path) -> Path:
    """The pages of a submission with a picture of a failure, and with a failing scenario of a hunt."""
    failure = Failure("<b>expected one leader, got none", [1], "pytest", picture="pictures/x.html")
    tests = [TestGrade("TestX2A", 0, 1, 0.0, 10.0, [failure])]
    hunted = [HuntResult("2A", "lab", "Team A: no leader", "cfg.crash1(2)", "pytest --hunt 9x", 1.5)]
    (tmp_path / "out/Team_A_5/pictures").mkdir(parents=True)
    (tmp_path / "out/Team_A_5/pictures/x.html").write_text(picture_page([]))
    grade = Grade("Team_A_5", "Team A_5_assignsubmission_file", 5.0, 10.0, "Team A", tests=tests, hunted=hunted)
    written(tmp_path / "out", [grade], Agenda(questions=["whose is it? " * 20]))
    return tmp_path / "out"


def test_feedback_page_explains_points_that_a_hunt_costs(out: Path) -> None:
    for file, whose in (("Team_A_5/feedback.html", "Team A"), ("anonymous/submission-1.html", "submission-1")):
        told = (out / file).read_text().partition("<h2>Scenario of part 2A</h2>")[2]
        assert f"a scenario fails: {whose}: no leader, which costs 1.5 points<" in told
        assert 'Repeat with: <code>pytest <span class="option">--hunt</span> 9x</code>' in told
        assert ">cfg.crash1(2)</pre>" in told
