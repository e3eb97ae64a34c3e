"""Which rows an upload has, after a sequence of gradebooks, scores and answers."""

from pathlib import Path

import pytest

from support.course.small_course import PASSES, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

QUESTION = "a question"


class Term:
    """Ada and Ben are on Canvas. Ben's score is always 10, and Ada's follows from how late the staff says she is."""

    def __init__(self, course):
        self.course = course
        self.uploads = 0
        course.write("policy.toml", "[tool.labgrade]\ntrials = 1\nlate_penalty = [0.2, 0.4]\n")
        course.write("in/engben_12_9000_raft.py", PASSES)
        self.gradebook("")

    def gradebook(self, ada, ben="", column="Raft (47)"):
        rows = f'"Bos, Ada",11,s11,A,{ada}\n"Eng, Ben",12,s12,A,{ben}\n'
        self.course.write("class.csv", f"Student,ID,SIS User ID,Section,{column}\nPoints Possible,,,,10\n{rows}")

    def step(self, text):
        """`new 8`: new files with this score. `late 8`: the same files. `list 8 10`: the grades of Ada and Ben."""
        command, *words = text.split()
        if command == "list":
            ada = words[0].strip("-")
            self.gradebook(ada, *words[1:] or ["10" if ada else ""])
            return self.course.run("return", "out", "--roster=class.csv")
        if command == "return":
            return self.course.run("return", "out")
        if command in ("accept", "keep"):
            return self.course.run(command, "out", *(words or ["ada"]))
        lateness = {"10": "--on-time=ada", "8": "--late=ada=1", "6": "--late=ada=30"}[words[0]]
        if command == "late":
            return self.course.run("return", "out", lateness)
        self.uploads += 1
        self.course.write(f"in/bosada_11_900{self.uploads}_raft.py", f"{PASSES}# {self.uploads}")
        return self.course.grade(lateness, "--roster=class.csv")


@pytest.mark.parametrize(
    ("steps", "row"),
    [
        ("new 8", "8"),
        ("new 8, list 8", None),
        ("new 8, list - 10", "8"),
        ("new 8, list 5", QUESTION),
        ("new 8, list 8, list 9", QUESTION),
        ("new 8, list 8, new 10", "10"),
        ("new 6, late 8, late 10, list 6", "10"),
        ("new 6, list 6, late 8, list 8, list 6 9", QUESTION),
        ("new 6, list 6, late 8, list 8, list 6 9, late 10", QUESTION),
        ("new 8, list 8, new 6", QUESTION),
        ("new 8, list 8, late 6", QUESTION),
        ("new 8, list 5, new 10", QUESTION),
        ("new 8, list A, new 10", QUESTION),
        # answers
        ("new 8, list 5, accept", "8"),
        ("new 8, list 5, accept, return, list 5 9", "8"),
        ("new 8, list 5, accept, return, list 8, list 5 9", QUESTION),
        ("new 8, list 5, accept, list 4", QUESTION),
        ("new 8, list 5, keep", None),
        ("new 8, list 5, keep, list 5 9", None),
        ("new 8, list 5, new 10, keep", None),
        ("new 8, list 5, new 10, keep, list 4", QUESTION),
        ("new 8, list 5, new 10, keep, list 8", QUESTION),
        ("new 8, list 8, list 5, new 10, list 8 9", QUESTION),
        ("new 8, list - 10, list 8, new 10", "10"),
        ("new 8, list 5, new 10, keep, accept", "10"),
        ("new 6, list 6, late 8, keep, late 10", QUESTION),
        ("new 6, list 6, late 8, keep, late 10, accept --listed", QUESTION),
        ("new 8, list 8, new 6, accept --listed", "6"),
        ("new 8, list 5, keep, list 8, new 6, accept --listed", "6"),
        ("new 8, list 8, new 6, accept, return, list 8 9", QUESTION),
        ("new 8, list 8, new 6, accept, return, list 8 9, accept", "6"),
        ("new 8, list 8, new 6, accept, list 8 9", "6"),
        ("new 8, list 8, new 6, accept, late 10", "10"),
        # a cleared grade
        ("new 8, list 8, list - 10", QUESTION),
        ("new 8, list EX, list - 10", QUESTION),
        ("new 8, list 8, list - 10, keep", None),
        ("new 8, list 8, list - 10, accept", "8"),
        # an upload that no list shows
        ("new 8, return", None),
        ("new 8, list -", None),
        ("new 8, late 10", "10"),
        ("new 8, new 6", QUESTION),
        ("new 8, new 6, list -", QUESTION),
        ("new 8, new 6, list - 3", "6"),
        ("new 8, new 6, accept", "6"),
        ("new 8, late 6", QUESTION),
        ("new 8, late 6, list 8", QUESTION),
        ("new 8, late 6, list 5", QUESTION),
        ("new 8, list 8, late 10, late 8", QUESTION),
        ("new 8, list 8, late 10, late 8, accept", "8"),
        ("new 8, list 8, late 10, late 8, list 8 9", None),
    ],
)
def test_row_or_question(course, steps, row):
    term = Term(course)
    *earlier_steps, last_step = steps.split(", ")
    for step in earlier_steps:
        term.step(step)
    earlier_uploads = set(Path("out/uploads").glob("*"))
    term.step(last_step)
    assert ("Bos, Ada" in course.run("return", "out").partition("questions:")[2].partition("\n\n")[0]) == (
        row == QUESTION
    )
    scores = {}
    for upload in set(Path("out/uploads").glob("*")) - earlier_uploads:
        scores |= read_scores(upload / "scores.csv")
    assert scores.get("Bos, Ada") == (None if row == QUESTION else row)
    assert Path("out/feedback/bosada_11.html").exists() == (row != QUESTION)
    assert (course.scores()["bosada_11"] is None) == (row == QUESTION or steps.endswith("- 10, keep"))


def test_keep_needs_a_grade(course):
    term = Term(course)
    term.step("new 8")
    term.step("new 6")
    assert "no conflicting grade" in course.run("keep", "out", "ada", status=2)


def test_scores_that_were_uploaded_for_another_assignment_replace_no_grade(course):
    term = Term(course)
    term.step("new 8")
    term.gradebook("8", column="Other (48)")
    assert "questions:" in term.step("new 10")
    assert "Bos, Ada" not in course.upload()
