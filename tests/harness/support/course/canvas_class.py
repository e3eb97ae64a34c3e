"""A small course on Canvas, for tests of the inputs, the decisions and the uploads. Each score is 10 or 0."""

import re

import pytest

from support.course.small_course import FAILS, PASSES


def gradebook(course, ada="", ben="", file="class.csv"):
    """Write a gradebook, and return the option that passes it."""
    rows = f'"Bos, Ada",11,s11,A,{ada}\n"Eng, Ben",12,s12,A,{ben}\n'
    course.write(file, f"Student,ID,SIS User ID,Section,Raft (47)\nPoints Possible,,,,10\n{rows}")
    return f"--roster={file}"


def id_of(course, text):
    """Return the ID of the last row of `status` that has a text."""
    return re.findall(rf"^  (\w{{8}})  .*{re.escape(text)}", course.run("status", "out"), re.MULTILINE)[-1]


@pytest.fixture
def canvas(course):
    """Ada fails, and Ben passes. The first upload is written."""
    course.write("in/bosada_11_5001_raft.py", FAILS)
    course.write("in/engben_12_5002_raft.py", PASSES)
    course.write("repaired.py", f"{PASSES}# repaired")
    course.grade(gradebook(course))
    return course
