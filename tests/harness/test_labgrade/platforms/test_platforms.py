"""Tests of a whole course: classes as Moodle and Canvas export them, scores for importing there, and pages."""

import csv
import json
import re
import zipfile
from html.parser import HTMLParser
from pathlib import Path

import pytest

from labgrade.__main__ import main
from labgrade.base.policy import Grading
from labgrade.base.selection import collect
from labgrade.commands import settings
from labgrade.handout.classroom import make_classroom
from labrun.installation.version import RELEASE
from support import browser
from support.course.grading import BAD, GOOD, MINE, grades_of
from support.course.instant_judge import judge_at_once
from support.course.sandboxed import needs_sandbox
from support.course.speedups.handouts import run_workflow

pytestmark = [
    needs_sandbox,
    pytest.mark.timeout(400),
]

HOSTILE = "def Make(*a):\n    raise ValueError('<img src=x onerror=alert(1)></script><script>alert(2)</script>')\n"
STUDENTS = [f"{first} {last}" for first in ("Björn", "Đặng") for last in ["Abel", "Bos", "Cruz", "D'Arcy", "Eng"]]
CLASS = [(name, 7000 + k) for k, name in enumerate(STUDENTS * 2)]  # each name occurs twice
LATE = (3, 10)


@pytest.fixture
def policy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A policy with a single test, which belongs to the course."""
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestMine2A": "2A"})
    (tmp_path / "test_mine.py").write_text(MINE)
    file = tmp_path / "policy.toml"
    file.write_text(
        '[tool.labgrade]\nmode = "sim"\ntrials = 2\nconfirm = 0\ntests = ["test_mine.py"]\nlate_penalty = 0.25\n'
        'points = {TestMine2A = 20}\nassignment = "Raft (4711)"\n'
    )
    return file


def kind(number: int) -> str:
    """Return what a student hands in. Of ten submissions, three are correct, two broken, and five are no Raft."""
    return ("good", "essay", "zip", "empty", "bad", "essay", "good", "empty", "hostile", "essay")[number % 10]


def hand_in(folder: Path, name: str, number: int) -> None:
    match kind(number):
        case "good":
            (folder / f"{name}raft.py").write_text(GOOD)
        case "bad":
            (folder / f"{name}raft.py").write_text(BAD)
        case "hostile":
            (folder / f"{name}raft.py").write_text(HOSTILE)
        case "zip":
            with zipfile.ZipFile(folder / f"{name}raft.zip", "w") as whole:
                whole.writestr("my_raft.py", GOOD)
        case "essay":
            (folder / f"{name}essay.txt").write_text("My Raft is good.")
        case "empty":
            (folder / f"{name}raft.py").write_text("")


def has_raft(number: int) -> bool:
    return kind(number) not in ("essay", "empty")


def expected(number: int, late: bool) -> float:
    return 20 * (0.75 if late else 1) if kind(number) in ("good", "zip") else 0


def rows_of(file: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(file.open(encoding="utf-8-sig", newline="")))


def grade_class(folder: Path, policy: Path, class_list: list[str]) -> Path:
    """Grade the submissions in a folder with the lines of a class list. Return the grades folder."""
    roster, out = folder.with_name("class.csv"), folder.with_name("out")
    roster.write_text("\n".join(class_list), encoding="utf-8")
    options = [f"--out={out}", f"--policy={policy}", f"--roster={roster}", "--seed=1"]
    assert main(["grade", *map(str, folder.iterdir()), *options]) == 0
    return out


@pytest.mark.quick
def test_moodle_class_is_graded_and_exported(tmp_path: Path, policy: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    judge_at_once(monkeypatch, except_for=HOSTILE)
    folder = tmp_path / "in"
    folder.mkdir()
    for number, (student, id) in enumerate(CLASS):
        hand_in(folder, f"{student}_{id}_assignsubmission_file_", number)
    titles = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
    worksheet = [f"Participant {id},{name},Submitted for grading,,20,4 December 2026 9:15,-" for name, id in CLASS]
    out = grade_class(folder, policy, [titles, *worksheet])
    rows = rows_of(out / "scores.csv")
    assert tuple(rows[0]) == ("Identifier", "Full name", "Grade", "Last modified (grade)")
    assert [tuple(row.values()) for row in sorted(rows, key=lambda row: row["Identifier"])] == [
        (f"Participant {id}", student, f"{expected(n, late=False):g}", "-")
        for n, (student, id) in enumerate(CLASS)
        if has_raft(n)
    ]
    grades = rows_of(out / "grades.csv")
    assert [row["TestMine2A passed"] for row in grades if row["score"] == "20"] == ["2"] * 6
    assert [row["paper"] for row in grades].count("") == 10  # of submissions that could not be graded
    assert_pages_escape_submission_text(out)
    assert_anonymous_pages_contain_no_names(out)


@pytest.mark.quick
def test_canvas_class_is_graded_and_exported(tmp_path: Path, policy: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    judge_at_once(monkeypatch)
    folder = tmp_path / "in"
    folder.mkdir()
    for number, (student, id) in enumerate(CLASS):
        late = "_LATE" if number in LATE else ""
        last_first = re.sub(r"\W", "", "".join(reversed(student.split()))).lower()
        hand_in(folder, f"{last_first}{late}_{id}_{90000 + number}_", number)
    titles = "Student,ID,SIS User ID,SIS Login ID,Section,Raft (4711)"
    out = grade_class(folder, policy, [titles, "Points Possible,,,,,20", *(f"{name},{id},,,A," for name, id in CLASS)])
    points_possible, *rows = rows_of(out / "scores.csv")
    assert ",".join(points_possible) == titles
    assert (points_possible["Student"].strip(), points_possible["Raft (4711)"]) == ("Points Possible", "20")
    scores = {row["ID"]: float(row["Raft (4711)"]) for row in rows}
    assert scores == {str(id): expected(n, n in LATE) for n, (_, id) in enumerate(CLASS) if has_raft(n)}
    late = {row["id"] for row in rows_of(out / "grades.csv") if row["late"]}
    assert late == {str(CLASS[number][1]) for number in LATE}


class Page(HTMLParser):
    """The tags of a page, and its text."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.words = ""
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append((tag, dict(attrs)))

    def handle_data(self, data: str) -> None:
        self.words += data

    def links(self) -> set[str]:
        return {str(attributes.get("href")) for tag, attributes in self.tags if tag == "a"}


def assert_pages_escape_submission_text(out: Path) -> None:
    index = Page(out / "index.html")
    everybody = {grade["name"] for grade in grades_of(out).values()}
    assert len(everybody) == 20
    for link in index.links():
        assert (out / re.sub("%(..)", lambda found: chr(int(found[1], 16)), link)).exists() or "%" in link, link
    pages = [index, *(Page(out / name / "feedback.html") for name in everybody)]
    for page in pages:
        tags = [tag for tag, _ in page.tags]
        assert "img" not in tags
        assert tags.count("script") == (page is index or "Log of one trial" in page.words)
        assert not any(name.startswith("on") or name == "style" for _, attributes in page.tags for name in attributes)
        (policy,) = [a["content"] for tag, a in page.tags if tag == "meta" and "http-equiv" in a]
        assert policy is not None
        assert policy.startswith("default-src 'none'; style-src 'sha256-")
        assert "http" not in policy
    hostile = next(name for name in everybody if "7008" in name)
    told = Page(out / hostile / "feedback.html").words
    assert "ValueError: <img src=x onerror=alert(1)></script><script>alert(2)</script>" in told
    assert "Repeat with: pytest -m 2A -k TestMine2A --raft raft/raft.py --isolate --sim --seed 1" in told
    on_windows = "Windows: pytest -m 2A -k TestMine2A --raft raft/raft.py --sim --seed 1 --trials 20 -x"
    assert on_windows in told
    advice = "To see which lines changed your servers' fields, remove --isolate and add --trials 20."
    assert advice in told
    assert "Log of one trial" in told
    text = (out / hostile / "feedback.txt").read_text()
    assert "0 of 20 points" in text
    assert "repeat with: pytest -m 2A -k TestMine2A" in text
    assert advice in text
    assert on_windows in text
    assert f"judged by lab {RELEASE}+" in text
    assert f"judged by lab {RELEASE}+" in told
    essay = next(name for name in everybody if "7001" in name)
    assert "hand in raft.py" in Page(out / essay / "feedback.html").words
    student = grades_of(out)[essay]["student"]
    assert (out / essay / "feedback.txt").read_text().startswith(f"{essay} ({student}): no score\n")


def assert_anonymous_pages_contain_no_names(out: Path) -> None:
    pages = list((out / "anonymous").glob("*.html"))
    assert len(pages) == 21
    for page in pages:
        text = page.read_text()
        for student, id in CLASS:
            assert student not in text
            assert str(id) not in text
    index = Page(out / "anonymous/index.html")
    assert {f"{page.name}" for page in pages} - {"index.html"} == index.links()


@pytest.mark.release
@pytest.mark.skipif(browser.found() is None, reason=browser.MISSING)
def test_class_page_can_be_sorted_and_searched(tmp_path: Path, policy: Path) -> None:
    (tmp_path / "ann.py").write_text(GOOD)
    (tmp_path / "bob.py").write_text(HOSTILE)
    (tmp_path / "eve.py").write_text(BAD)
    policy.write_text(policy.read_text().replace("= 20}", "= 145}"))
    out = tmp_path / "out"
    how = ["--out", str(out), "--policy", str(policy), "--seed", "1"]
    assert main(["grade", *(f"{tmp_path}/{name}.py" for name in ("ann", "bob", "eve")), *how]) == 0
    labels = (
        "[...document.querySelectorAll('svg[aria-label=scores] text[y=\"116\"]')].map(t => t.getBoundingClientRect())"
    )
    names = (
        "[...document.querySelectorAll('#submissions tbody tr:not([hidden]) a:first-child')].map(a => a.textContent)"
    )
    with browser.Browser.start() as chromium:
        page = chromium.open(out / "index.html", says=False)
        assert [name for name in page.value(names) if name != "results.json"] == ["ann", "bob", "eve"]
        assert "Notes to review" not in page.value("document.body.innerText")
        assert page.value(f"{labels}.every((box, k, all) => !k || all[k - 1].right < box.left)")
        score = "[...document.querySelectorAll('#submissions th button')].find(b => b.textContent == 'score')"
        page.value(f"{score}.click()")
        assert page.value(names)[0] == "ann"
        assert page.value(f"{score}.closest('th').getAttribute('aria-sort')") == "descending"
        page.value(f"{score}.click()")
        assert [name for name in page.value(names) if name != "results.json"][-1] == "ann"
        page.value("document.querySelector('#search').focus()")
        page.type("onerror")
        assert [name for name in page.value(names) if name != "results.json"] == ["bob"]
        assert page.complaints == []
        assert [url for url in page.requests if not url.startswith("file:")] == []
        for name in ("bob/feedback.html", "anonymous/index.html"):
            page = chromium.open(out / name, 700, dark=True, says=False)
            assert "onerror=alert(1)" in page.value("document.body.innerText")
            assert page.value("document.documentElement.scrollWidth <= 700")
            assert page.complaints == []
        page = chromium.open(out / "eve/feedback.html", says=False)
        picture = page.value("document.querySelector('[data-picture]').dataset.picture")
        assert "<title>eve, TestMine2A</title>" in picture


# -- tests that belong to the course ---------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["sim", "real", "race"])
def test_custom_test_is_graded_in_every_mode(tmp_path: Path, policy: Path, mode: str) -> None:
    (tmp_path / "ann.py").write_text(GOOD)
    (tmp_path / "bob.py").write_text(BAD)
    everybody = [f"{tmp_path}/ann.py", f"{tmp_path}/bob.py"]
    how = ["--policy", str(policy), f"--{mode}", "--trials", "2", "--out", str(tmp_path / "out")]
    assert main(["grade", *everybody, *how, "--seed", "1"]) == 0
    grades = grades_of(tmp_path / "out")
    assert {name: grade["score"] for name, grade in grades.items()} == {"ann": 20, "bob": 0}
    (test,) = grades["ann"]["tests"]
    assert (test["passed"], test["trials"]) == (2, 2)
    assert json.loads((tmp_path / "out/grading.json").read_text())["policy"]["mode"] == mode


def test_submission_is_not_blamed_if_the_judge_ends(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestMine2A": "2A"})
    fatal = "def TestMine2A(make_config):\n    os.kill(os.getpid(), signal.SIGKILL)\n"
    header = "import os, signal, pytest\npytestmark = getattr(pytest.mark, '2A')\n"
    (tmp_path / "test_mine.py").write_text(header + fatal)
    (tmp_path / "ann.py").write_text(GOOD)
    how = ["--with", f"{tmp_path}/test_mine.py", "--sim", "--trials", "1", "--out", str(tmp_path / "out")]
    assert main(["grade", f"{tmp_path}/ann.py", *how]) == 0
    reason = grades_of(tmp_path / "out")["ann"]["reason"]
    assert reason.startswith(
        "an error in the grader, not in the submission: RuntimeError: the judge was ended by signal 9"
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "complaint"),
    [
        ("pytestmark", "unused", "the test TestMine2A would not be graded: add the marker"),
        ('"2A")', '"2B")', 'For another part, set `parts`, such as "2A or 2B"'),
        ("TestMine2A(make_config)", "test_mine()", "test_mine cannot be graded, because it does not use the fixture"),
    ],
)
def test_custom_test_that_cannot_be_graded_is_rejected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], old: str, new: str, complaint: str
) -> None:
    (tmp_path / "test_mine.py").write_text(MINE.replace(old, new))
    (tmp_path / "ann.py").write_text(GOOD)
    how = ["--with", f"{tmp_path}/test_mine.py", "--sim", "--out", str(tmp_path / "out")]
    assert main(["grade", f"{tmp_path}/ann.py", *how]) == 2
    assert complaint in capsys.readouterr().err


def test_custom_test_can_be_a_method(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        settings, "collect", lambda grading: {test: part for test, part in collect(grading).items() if "Mine" in test}
    )
    method = "class TestCourse:\n    def TestMine2A(self, make_config):\n        make_config(1).cleanup()\n"
    (tmp_path / "test_mine.py").write_text(f"import pytest\npytestmark = getattr(pytest.mark, '2A')\n{method}")
    (tmp_path / "ann.py").write_text(GOOD)
    how = ["--with", f"{tmp_path}/test_mine.py", "--sim", "--trials", "1", "--out", str(tmp_path / "out")]
    assert main(["grade", f"{tmp_path}/ann.py", *how]) == 0
    assert [(test["test"], test["passed"]) for test in grades_of(tmp_path / "out")["ann"]["tests"]] == [
        ("TestMine2A", 1)
    ]


def test_test_that_a_course_adds_to_the_lab_is_graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "test_mine.py").write_text(MINE)
    (tmp_path / "ann.py").write_text(GOOD)
    monkeypatch.setattr("labgrade.base.paths.TESTS", tmp_path)
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestMine2A": "2A"})
    out = tmp_path / "out"
    assert main(["grade", f"{tmp_path}/ann.py", "--sim", "--trials", "1", "--seed", "1", "--out", str(out)]) == 0
    assert grades_of(out)["ann"]["score"] == 10


# -- GitHub ----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("parts", ["not 3B", "not 2A and not 2B"])
def test_github_workflow_selects_the_tests_of_the_grader(tmp_path: Path, parts: str) -> None:
    tree, tests = tmp_path / "tree", collect(Grading(parts=parts))
    make_classroom(tree, Grading(parts=parts, trials=1), tests)
    collected = run_workflow(tree, PYTEST_ADDOPTS="--collect-only").stderr
    assert re.findall(r"::(Test\w+)", collected) == list(tests)


def test_github_workflow_grades_with_the_same_policy(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "test_mine.py").write_text(MINE)
    file = tmp_path / "policy.toml"
    file.write_text(
        '[tool.labgrade]\nmode = "sim"\ntrials = 1\nconfirm = 1\ntests = ["test_mine.py"]\npoints = {TestMine2A = 33.333}\n'
    )
    tree = tmp_path / "tree"
    assert main(["classroom", str(tree), "--policy", str(file)]) == 0
    assert main(["classroom", str(tree), "--policy", str(file)]) == 2
    assert capsys.readouterr().err == f"labgrade: {tree} exists already: name a new folder\n"
    assert "run: python .github/grade.py" in (tree / ".github/workflows/grade.yml").read_text()
    assert "TestMine2A | 33.33 |" in (tree / "README.md").read_text()
    assert not (tree / "labgrade").exists()
    summary = tmp_path / "summary.md"
    (tree / "raft/raft.py").write_text(GOOD)
    done = run_workflow(tree, has_workers=True, GITHUB_STEP_SUMMARY=str(summary))
    assert "TestMine2A: 33.33 of 33.33 points\n2 of 2 trials passed" in done.stdout
    assert done.stdout.endswith("63.33 of 63.33 points\n")
    assert done.returncode == 0
    assert "**63.33 of 63.33 points**" in summary.read_text()
    assert "| TestMine2A | 33.33 of 33.33 |" in summary.read_text()
