"""The grader's sentences in a terminal."""

import sys

from labgrade.base.terminal import wrap_around_commands
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course


def test_long_command_stays_on_a_line_of_its_own():
    command = f"`labgrade accept 'my grades' {' '.join(['bosada_11'] * 6)}`"
    lines = wrap_around_commands(f"  To let the lower score count: {command} and upload", 80).splitlines()
    assert lines == ["  To let the lower score count:", f"    {command}", "    and upload"]
    assert wrap_around_commands(f"      {command.strip('`')}", 80) == f"      {command.strip('`')}"


def test_terminal_gets_the_same_words_as_a_pipe_within_its_width(course, monkeypatch):
    course.write("class.csv", "Name\nAda Bos")
    course.write("in/ada_bos.py", PASSES)
    course.write("in/eve.py", FAILS)
    course.grade("--roster=class.csv")
    course.run("return", "out")  # it writes the upload, and the next two commands only name it
    piped = course.run("return", "out")
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    wrapped = course.run("return", "out")
    assert wrapped.split() == piped.split()
    assert max(map(len, wrapped.splitlines())) <= 80 < max(map(len, piped.splitlines()))
    assert "`labgrade return out --late ada_bos`" in wrapped


def test_explanation_keeps_its_lines_so_that_code_and_commands_can_be_pasted(course, monkeypatch):
    course.write("in/eve.py", FAILS)
    course.grade()
    piped = course.run("explain", "out", "eve")
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert course.run("explain", "out", "eve") == piped
    assert max(map(len, piped.splitlines())) > 40
