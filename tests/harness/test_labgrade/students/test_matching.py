"""In random courses with odd names, statuses and titles, each student gets the right score or a question, and never another score."""

import csv
import random
import re
import shlex
from datetime import datetime
from pathlib import Path

import pytest

from labgrade.commands import settings
from support.course.random_course import PENALTY, TESTS, RandomCourse, Work, random_course
from support.course.small_course import SmallCourse
from support.course.small_course import course as course

POINTS = ", ".join(f"{test} = {points}" for test, points in TESTS.items())
POLICY = f'[tool.labgrade]\nmode = "sim"\ntrials = 1\nlate_penalty = {PENALTY}\npoints = {{{POINTS}}}\n'


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(80))
def test_each_student_gets_the_right_score_or_a_question(
    course: SmallCourse, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))
    rng = random.Random(seed)
    truth = random_course(rng)
    course.now = datetime(2026, 12, 22, 12).timestamp()
    course.write("policy.toml", POLICY)
    times = {work.upload: first_time(work) for work in truth.works}
    course.write("class.csv", with_times(truth.class_list(rng), truth, times))
    course.write("teams.csv", truth.groups_file())
    for work in truth.works:
        course.write(f"in/{work.file}", work.code)
    if truth.platform == "gradescope":
        course.write("in/submission_metadata.yml", truth.gradescopes_metadata())
    files = "in/*" if truth.platform else "in/*/*"
    needs_groups = truth.platform == "canvas" and truth.has_own_list and truth.has_groups
    forgets_groups = needs_groups and rng.random() < 0.4 and not any(map(is_named_like_its_sender, truth.works))
    groups = ["--groups", "teams.csv"]

    options = groups if needs_groups and not forgets_groups else []
    if not truth.has_own_list:
        options = [*options, "--column=Group=Group"]
    printed = course.grade("--roster", "class.csv", *options, files=files)
    scores = assert_right_or_asked(truth, printed, course)
    if truth.has_worksheet:
        not_handed_in = [x.id for work in truth.works if work.status != "submitted" for x in work.people]
        assert not scores.keys() & not_handed_in
    if forgets_groups:
        printed = course.run("return", "out", *groups)
        assert_right_or_asked(truth, printed, course)

    answer_all(truth, printed, course, files)
    if truth.has_worksheet:
        before = [work.points for work in truth.works]
        truth.let_a_week_pass(rng)
        course.now = datetime(2026, 12, 29, 12).timestamp()
        for work, points in zip(truth.works, before, strict=True):
            if work.points != points:
                course.write(f"in/{work.file}", work.code)
            if work.points != points or work.has_later_attempt or work.status == "reopened":
                times[work.upload] = "Monday, 28 December 2026, 9:15 AM"
            elif work.status == "no submission" or times[work.upload] == "-":
                times[work.upload] = first_time(work)
        course.write("class.csv", with_times(truth.class_list(rng), truth, times))
        printed = course.grade("--roster", "class.csv")
        assert_right_or_asked(truth, printed, course)
        answer_all(truth, printed, course, files)
    if truth.platform == "canvas":  # Canvas reads the first two numbers, and gives the page to the user's group
        pages = [tuple(map(int, filter(str.isdigit, name.split("_"))))[:2] for name in course.feedback_zip()]
        assert sorted(pages) == sorted((work.sender.number, work.upload) for work in truth.works)


def first_time(work: Work) -> str:
    if work.status == "no submission":
        return "-"
    return "Monday, 21 December 2026, 1:59 AM" if work.late else "Sunday, 20 December 2026, 9:15 PM"


def with_times(table: str, truth: RandomCourse, times: dict[int, str]) -> str:
    """Add a worksheet's two columns with times. `times` has the time of each work, by its upload."""
    if not truth.has_worksheet:
        return table
    of_person = {x: times[work.upload] for work in truth.works for x in work.people}
    titles, *rows = table.splitlines()
    rows = [f'{row},"{of_person.get(x, "-")}",-' for row, x in zip(rows, truth.people, strict=True)]
    return "\n".join([f"{titles},Last modified (submission),Last modified (grade)", *rows])


PARTNERS = "scores from a partner or a group"


def answer_all(truth: RandomCourse, printed: str, course: SmallCourse, files: str) -> None:
    """Answer the questions one by one. After the last one, each student has the right score."""
    for _ in range(3 + 2 * len(truth.works)):
        if not (command := answer(truth, printed, course)):
            break
        listed = section(printed, PARTNERS)  # an answer lists only the partners whom it concerns
        printed = course.grade(files=files) if command == ["grade"] else course.run(*command)
        if command[0] == "assign":  # it may settle the question about another submission, too
            printed = course.run("return", "out")
        printed = f"\n{PARTNERS}:\n{listed} {section(printed, PARTNERS)}\n\n{printed}"
        assert_right_or_asked(truth, printed, course)
    reopened = {x.id for work in truth.works if is_reopened(work, truth) for x in work.people}
    drafts = {x.id for work in truth.works if work.status == "draft" for x in work.people}
    scores = uploaded(truth, course)
    reopened -= drafts & scores.keys()  # the staff has accepted them
    assert scores == {id: score for id, score in truth.scores().items() if id not in reopened}, printed


def is_reopened(work: Work, truth: RandomCourse) -> bool:
    """A draft after a submitted attempt belongs to a reopened one."""
    return truth.has_worksheet and (work.status == "reopened" or (work.status == "draft" and work.has_later_attempt))


def is_named_like_its_sender(work: Work) -> bool:
    """Without the groups, nothing shows that such a file is a group's."""
    return work.sender.name == "Ada Bos" and "Bos" in work.sender.group


def uploaded(truth: RandomCourse, course: SmallCourse) -> dict[str, float]:
    """The scores by the students' IDs. An upload to Moodle has the identifiers, and perhaps no IDs."""
    ids = {f"{truth.language.participant}{x.number}": x.id for x in truth.people}
    scores = {}
    for file in course.files_to_import():
        titles, *rows = csv.reader(file.read_text().splitlines())
        if truth.has_worksheet:
            scores |= {ids[row[0]]: float(row[titles.index(truth.language.titles["Score"])]) for row in rows}
        else:
            id_column = titles.index("SIS User ID")
            scores |= {row[id_column]: float(row[-1]) for row in rows if row[id_column]}
    return scores


def section(printed: str, title: str) -> str:
    return printed.partition(f"\n{title}:\n")[2].partition("\n\n")[0]


def work_of(truth: RandomCourse, course: SmallCourse) -> dict[str, Work]:
    """The work of each submission, by the submission's name."""
    paths = {name: Path(g["path"]) for name, g in course.grades().items()}
    return {
        name: next(work for work in truth.works if Path("in", work.file).absolute().is_relative_to(path))
        for name, path in paths.items()
    }


def assert_right_or_asked(truth: RandomCourse, printed: str, course: SmallCourse) -> dict[str, float]:
    """Return the scores that the staff would import now."""
    right, scores = truth.scores(), uploaded(truth, course)
    assert scores.items() <= right.items(), printed
    asked, shared = section(printed, "questions"), section(printed, PARTNERS)
    asked += "".join(re.findall(".*If it is named after a group", printed))  # only its partners have no score yet
    for name, work in work_of(truth, course).items():
        if is_reopened(work, truth):
            continue
        for person in (x for x in work.people if x.id not in scores):
            assert name in asked or truth.listed_name(person) in asked or "no submission has a score yet" in asked, (
                printed
            )
        for partner in (x for x in work.people if x.name != work.sender.name and x.id in scores):
            assert truth.listed_name(partner) in shared or truth.platform == "gradescope", printed  # it names all
    return scores


def answer(truth: RandomCourse, printed: str, course: SmallCourse) -> list[str]:
    """The command with which the staff, who know the truth, answer the first question that holds back a score."""
    works = work_of(truth, course)
    for question in re.split(r"\n  (?=\S)", section(printed, "questions").strip()):
        name = question.partition(" ")[0].removesuffix(",")
        if "has changed which files belong together" in question:
            return ["grade"]
        if found := re.search(r"recognised as '(\w+)'", question):
            meanings = [found[1], "ID", "Score", "Group"] if found[1] == "Status" else [found[1]]
            return ["return", "out", *(f"--column={truth.language.titles[x]}={x}" for x in meanings)]
        if "has unknown statuses" in question:
            return ["return", "out", *(f"--status={text}={x}" for x, text in truth.language.statuses.items())]
        if "no class list shows when" in question:
            return ["return", "out", "--late" if works[name].late else "--on-time", name]
        if found := re.search(r" (accept out [^`]+)`", question):
            return shlex.split(found[1])
        if found := re.search(r"yet: (.*) may be from .*\n.*\n.*Or choose, with (.*) as USER", question):
            work = next(work for work in truth.works if work.file.endswith(found[1]))
            number, start = str(work.sender.number), work.file.partition(f"_{work.upload}_")[0]
            user = number if number in found[2].replace(",", "").split() else start
            return ["assign", "out", name, user if truth.platform else work.sender.id]
        if " STUDENT`" in question:
            return ["assign", "out", name, works[name].sender.id]
    return []
