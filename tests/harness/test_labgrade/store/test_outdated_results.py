"""Tests that results follow the class list, the files and the installed packages; and of regrade, remove and assign."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from labgrade.submissions.installed_packages import installed_modules
from support.course.late_course import corrected_upload
from support.course.small_course import FAILS, PASSES, POLICY, SmallCourse
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

DUE = "Name,ID,Due,Extension,Submitted\nAda Bos,1001,2026-12-20,{},2026-12-21\nBen Eng,1002,2026-12-20,,2026-12-19\n"


@pytest.fixture
def graded(course: SmallCourse) -> SmallCourse:
    """Ada and Ben have correct Rafts. Ada was late, and extended.csv has an extension for her."""
    course.write("in/ada_bos.py", PASSES)
    course.write("in/ben_eng.py", PASSES)
    course.write("class.csv", DUE.format(""))
    course.write("extended.csv", DUE.format("2026-12-22"))
    course.grade("--roster", "class.csv")
    assert course.upload() == {"Ada Bos": "5", "Ben Eng": "10"}
    return course


def test_return_applies_an_extension_everywhere(graded: SmallCourse) -> None:
    graded.run("return", "out", "--roster", "extended.csv")
    assert graded.upload() == {"Ada Bos": "10", "Ben Eng": "10"}
    assert graded.scores()["ada_bos"] == 10
    assert "points are lost" not in Path("out/feedback/ada_bos.html").read_text()


def test_extension_reaches_a_submission_that_grade_does_not_name(graded: SmallCourse) -> None:
    graded.grade("--roster", "extended.csv", files="in/ben*")
    assert graded.upload() == {"Ada Bos": "10", "Ben Eng": "10"}


def test_decision_about_lateness_overrides_the_class_list(graded: SmallCourse) -> None:
    graded.grade("--late", "1002")
    assert corrected_upload(graded) == {"Ada Bos": "5", "Ben Eng": "5"}
    graded.run("return", "out", "--late", "ada", "--on-time", "BEN ENG")
    assert corrected_upload(graded) == {"Ada Bos": "5", "Ben Eng": "10"}
    graded.run("return", "out", "--roster", "extended.csv")  # a later extension ends --late
    assert corrected_upload(graded) == {"Ada Bos": "10", "Ben Eng": "10"}
    graded.run("return", "out", "--late", "ada")
    assert corrected_upload(graded) == {"Ada Bos": "5", "Ben Eng": "10"}


def test_resubmission_asks_for_a_newer_class_list(graded: SmallCourse) -> None:
    graded.write("in/ben_eng.py", f"{PASSES}# better\n")
    question = "ben_eng has no score yet: the files are newer than the class list"
    assert question in graded.grade("--roster", "class.csv")
    assert question in graded.run("regrade", "out", "ben")
    graded.write("class.csv", DUE.format("").replace("12-19", "12-20"))
    assert "questions" not in graded.run("return", "out", "--roster", "class.csv")


def test_submission_without_a_time_in_the_class_list_is_asked_about(course: SmallCourse) -> None:
    course.write("in/ada_bos.py", PASSES)
    course.write("class.csv", "Name,Due,Submitted\nAda Bos,2026-12-22,\n")
    assert "ada_bos has no score yet: the class list has no time under Submitted" in course.grade(
        "--roster", "class.csv"
    )


def test_all_submissions_run_again_if_a_test_of_the_course_changes(graded: SmallCourse) -> None:
    for text in ("limit = 1\n", "limit = 1  # a comment\n"):
        graded.write("test_mine.py", text)
        assert "graded again" not in graded.grade("--with", "test_mine.py")
    graded.write("test_mine.py", "limit = 2\n")
    printed = graded.grade("--with", "test_mine.py", "--only", "ada")
    assert "ada_bos is graded again, because test_mine.py has changed" in printed
    assert "ben_eng has no score yet: the trials must run again, because test_mine.py has changed" in printed


def test_extension_without_a_time_of_submission_is_asked_about(course: SmallCourse) -> None:
    course.write("in/bosada_LATE_12_9001_raft.py", PASSES)
    course.write("class.csv", "Name,Extension\nAda Bos,2026-12-22\n")
    assert "bosada_12 has no score yet: the student has a deadline of her own" in course.grade("--roster", "class.csv")
    assert "questions" not in course.run("return", "out", "--on-time", "ada")


@pytest.mark.parametrize("is_corrected", [False, True])
def test_files_that_one_download_has_on_time_stay_on_time(course: SmallCourse, is_corrected: bool) -> None:
    course.write("in/bosada_12_9001_raft.py", PASSES)
    course.write("class.csv", "Name\nAda Bos\n")
    course.grade("--roster", "class.csv")
    if is_corrected:
        course.write("mail/sent.py", f"{PASSES}# corrected\n")
        course.run("regrade", "out", "ada", "--file=mail/sent.py")
    course.write("other/bosada_LATE_12_9001_raft.py", PASSES)
    assert "left out" not in course.grade(files="other/*")
    assert course.upload() == {"Ada Bos": "10"}
    course.run("return", "out", "--late=ada")
    assert corrected_upload(course) == {"Ada Bos": "5"}


def test_corrected_class_list_moves_a_score(course: SmallCourse) -> None:
    course.write("in/1001.py", PASSES)
    course.write("class.csv", "Name,ID\nAda Bos,1001\nBen Eng,1002\n")
    course.grade("--roster", "class.csv")
    course.write("class.csv", "Name,ID\nAda Bos,1002\nBen Eng,1001\n")
    course.run("return", "out", "--roster", "class.csv")
    assert corrected_upload(course) == {"Ben Eng": "10"}
    assert course.grades()["1001"]["student"] == "Ben Eng"
    assert "Ada" not in Path("out/feedback/1001.html").read_text()


def test_changed_file_counts_only_when_it_is_graded(graded: SmallCourse) -> None:
    graded.write("in/ben_eng.py", FAILS)
    graded.run("return", "out")
    assert "in/ben_eng.py has changed, and the kept copy runs" in graded.run("regrade", "out", "ben")
    assert graded.upload() == {"Ada Bos": "5", "Ben Eng": "10"}
    assert "the lab's score is 0, but you may have uploaded 10" in graded.grade()
    assert not Path("out/feedback/ben_eng.html").exists()
    graded.run("accept", "out", "ben_eng")
    assert graded.upload() == {"Ada Bos": "5", "Ben Eng": "0"}


def test_score_waits_for_a_hunt_that_may_cost_points(graded: SmallCourse) -> None:
    """The grading was stopped before its hunts."""
    settings = json.loads(Path("out/grading.json").read_text())
    settings["policy"] |= {"hunt": 5, "hunt_cost": 0.5}
    Path("out/grading.json").write_text(json.dumps(settings))
    assert "ada_bos, ben_eng have no score yet: trials are missing" in graded.run("return", "out")
    assert corrected_upload(graded) == {}


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., None]]:
    """A function that installs the description of a package with one module of the same name."""
    (tmp_path / "site").mkdir()
    monkeypatch.syspath_prepend(tmp_path / "site")

    def install(name: str, version: str, requires: str = "") -> None:
        folder = tmp_path / f"site/{name}-0.dist-info"
        folder.mkdir(exist_ok=True)
        (folder / "METADATA").write_text(
            f"Name: {name}\nVersion: {version}\n" + f"Requires-Dist: {requires}\n" * bool(requires)
        )
        (folder / "top_level.txt").write_text(name)
        installed_modules.cache_clear()

    installed_modules.cache_clear()
    yield install
    installed_modules.cache_clear()


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize(
    "line", ["import os, tables as t", "from tables.big import x", "try: import tables\nfinally: 0"]
)
def test_submission_runs_again_if_its_packages_change(
    course: SmallCourse, install: Callable[..., None], line: str
) -> None:
    course.write("in/ada.py", f"{line}\n{PASSES}")
    course.write("in/ben.py", PASSES)
    course.grade()
    install("unrelated", "1.0")
    assert "graded again" not in course.grade()
    install("tables", "1.0", requires="cells>=2")
    assert "ada has no score yet: the trials must run again, because tables 1.0 has been installed" in course.run(
        "return", "out"
    )
    assert "ada is graded again, because tables 1.0 has been installed" in course.grade()
    install("cells", "2.0")
    assert "ada is graded again, because cells 2.0 has been installed" in course.grade()
    assert not list(Path("out").glob("trials/ben/*/earlier-*"))


def test_regrade_runs_one_submission_again(graded: SmallCourse) -> None:
    graded.write("policy.toml", POLICY.replace("0.5", "0.1"))  # the folder has the policy
    assert "ada_bos is graded again" in graded.run("regrade", "out", "Ada")
    assert graded.upload() == {"Ada Bos": "5", "Ben Eng": "10"}
    assert [path.parts[2] for path in Path("out").glob("trials/*/*/earlier-*")] == ["ada_bos"]
    assert "there is no submission eve in" in graded.run("regrade", "out", "eve", status=2)


@pytest.mark.parametrize("comes_back_by", ["regrade", "change"])
def test_removed_submission_stays_out(graded: SmallCourse, comes_back_by: str) -> None:
    printed = graded.run("remove", "out", "1002")
    assert "removed ben_eng from the results" in printed
    assert "without a submission" not in printed + graded.run("return", "out")  # Ben has handed in
    graded.grade()
    assert graded.decisions() == [("Ben Eng", "removed")]
    assert (corrected_upload(graded), list(graded.scores())) == ({"Ada Bos": "5"}, ["ada_bos"])
    assert "1 of 1 submissions" in graded.run("status", "out")
    assert "no submission would be left" in graded.run("remove", "out", "ada", status=2)
    if comes_back_by == "regrade":
        graded.run("regrade", "out", "ben")
    else:
        graded.write("in/ben_eng.py", f"{PASSES}# better\n")
        graded.write("class.csv", DUE.format("").replace("12-19", "12-20"))
        graded.grade("--roster", "class.csv")
    assert corrected_upload(graded) == {"Ada Bos": "5", "Ben Eng": "10"}


def test_nobody_gets_a_contested_score_until_it_is_assigned(course: SmallCourse) -> None:
    course.write("in/engben_1001_9001_raft.py", PASSES)
    course.write("class.csv", "Name,ID\nAda Bos,1001\nBen Eng,1002\n")
    printed = course.grade("--roster", "class.csv")
    assert "'engben' matches Ben Eng (row 3), but '1001' matches Ada Bos (row 2)" in printed
    assert "without a submission" not in printed
    assert course.upload() == {}
    assert "Eve matches nobody in the class list" in course.run("assign", "out", "engben", "Eve", status=2)
    course.run("assign", "out", "engben", "1002")
    assert "1 student without a submission:\n  Ada Bos" in course.grade()
    assert course.upload() == {"Ben Eng": "10"}
