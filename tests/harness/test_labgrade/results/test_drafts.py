"""A decision by hand needs only a kind, a name and a value."""

from pathlib import Path

import pytest

from support.course.canvas_class import canvas as canvas
from support.course.canvas_class import gradebook
from support.course.small_course import PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

FILE = Path("out/decisions.toml")
REASON = 'reason = """she has mailed\nus"""  # on Sunday'


def decide(*entries):
    FILE.write_text("".join(f"[[decision]]\n{entry}\n{REASON}\n" for entry in entries))


@pytest.mark.parametrize(
    ("entry", "text", "penalty"),
    [
        ('kind = "late"\nstudent = "Ben Eng"\nhours = 3', "3 hours late", 5),
        ('kind = "late"\nsubmission = "Eng, Ben"', "late", 5),
        ('name = 12\nkind = "on time"', "on time", 0),
        ('kind = "remove"\nsubmission = "engben_12"', "removed", "gone"),
        ('kind = "extension"\nname = "Ben Eng"\nuntil = 2026-12-07', "an extension until 2026-12-07", 0),
    ],
)
def test_entry_counts_and_keeps_the_staffs_words(canvas, entry, text, penalty):
    decide(entry)
    assert text in canvas.run("status", "out")
    for _ in range(2):
        canvas.run("return", "out")
        assert [described for _, described in canvas.decisions()] == [text]
        assert canvas.grades().get("engben_12", {}).get("penalty", "gone") == penalty
    assert all(line in FILE.read_text() for line in (*entry.splitlines(), REASON))


def test_entry_beside_new_files_is_refused_until_it_is_clear_which_it_means(canvas):
    decide('kind = "on time"\nstudent = "Ben Eng"')
    canvas.write("two/engben_LATE_12_6000_raft.py", f"{PASSES}# new")
    assert "this command has new files" in canvas.follow("grade two/* --out out", status=2)
    canvas.run("return", "out")
    canvas.grade(gradebook(canvas, "0"), files="two/*")
    assert canvas.scores()["engben_12"] == 5


def test_accept_is_not_for_a_grade_that_only_the_commands_list_shows(canvas):
    canvas.run("return", "out", gradebook(canvas, "3", "10"))
    decide('kind = "accept"\nstudent = "Ada Bos"')
    assert "the gradebook has 9" in canvas.run("return", "out", gradebook(canvas, "9", "10"))
    assert not canvas.upload()


def test_entry_may_be_about_the_grade_in_the_commands_list(canvas):
    decide('kind = "keep"\nstudent = "Ben Eng"\ngrade = 7')
    assert "questions" not in canvas.run("return", "out", gradebook(canvas, "0", "7"))
    assert canvas.scores()["engben_12"] == 7


@pytest.mark.parametrize(
    ("entry", "score", "rows"),
    [('kind = "keep"', 4, {}), ('kind = "keep"\ngrade = 4.0', 4, {}), ('kind = "accept"', 5, {"Eng, Ben": "5"})],
)
def test_answer_about_a_grade_is_for_the_score_that_the_other_entries_give(canvas, entry, score, rows):
    canvas.run("return", "out", gradebook(canvas, "0", "4"))
    decide(f'{entry}\nstudent = "Ben Eng"', 'kind = "late"\nstudent = "Ben Eng"')
    assert (canvas.upload(), canvas.scores()["engben_12"]) == (rows, score)


@pytest.mark.parametrize(
    ("entry", "error"),
    [
        ('kind = "late"\nstudent = "Eve"', "there is no submission Eve"),
        ('kind = "late"', "say whom this entry is about"),
        ('kind = "late"\nstudent = "Ben Eng"\nhour = 3', "hour"),
        ('kind = "keep"\nstudent = "Ben Eng"', "no conflicting grade"),
        ('kind = "undo"\nid = "nonsense"', "there is no input or upload"),
        ('kind = "correct"\nstudent = "Ben Eng"', "regrade --file"),
        ('kind = "extension"\nstudent = "Eve"\nuntil = 2026-12-07', "matches nobody"),
        ('kind = "extension"\nstudent = "Ben Eng"\nuntil = "Monday"', "Write a date like"),
    ],
)
def test_mistake_is_named_with_its_line_and_changes_nothing(canvas, entry, error):
    decide(entry)
    before = FILE.read_text()
    printed = canvas.run("return", "out", status=2)
    assert "decisions.toml, line 1: " in printed
    assert error in printed
    assert FILE.read_text() == before
