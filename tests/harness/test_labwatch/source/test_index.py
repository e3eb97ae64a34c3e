"""Tests of the index of a solution's source: paths and names, dead code, and locks."""

import os
import runpy
import sys

import pytest

from labwatch.source import Source, code_patterns
from labwatch.source.code import Code
from labwatch.stacks.locks_in_source import locks_at

pytestmark = pytest.mark.quick


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def test_files_of_one_base_name_stay_apart(tmp_path, monkeypatch):
    program = "class Server:\n    def run(self):\n        if self.due():\n            pass\n    def due(self):\n        return self.{}\n"
    files = [write(tmp_path / name / "server.py", program.format(name)) for name in ("library", "service")]
    source = Source(files[:1], [files[1], write(tmp_path / "service/client.py", "def get(): pass")])
    lines = [source.line(str(file), 3) for file in files]
    assert list(map(str, lines)) == [os.path.join("library", "server.py:3"), os.path.join("service", "server.py:3")]
    assert [Code(source).variables_read(line) for line in lines] == [[("due",), ("library",)], [("due",), ("service",)]]
    assert (source.pieces[0].head("get"), str(source.pieces[1].head("get"))) == (None, "client.py:1")
    monkeypatch.chdir(tmp_path / "library")
    source = Source(files)
    assert [source.line(str(file), 3).name for file in files] == ["server.py", os.path.join("service", "server.py")]


WAITS = """\
DEBUG = False
def Make(slow):
    if DEBUG: time.sleep(11)
    if slow: time.sleep(12)
    helper()
    return
    time.sleep(13)
def helper():
    time.sleep(14)
def unused():
    time.sleep(15)
def Handler():
    time.sleep(16)
if __name__ == "__main__":
    time.sleep(17)
"""


def long_waits(source):
    return {call.args[0].value: source.has_run(line) for call, line in code_patterns.executed_calls(source, "sleep")}


def test_pattern_is_found_only_in_statements_that_ran(tmp_path):
    file = write(tmp_path / "a.py", WAITS)
    assert long_waits(Source([file], ran={str(file): {(3, 4), (4, 4), (5, 4), (9, 4)}})) == {14: True}


def test_without_a_recording_only_a_stack_shows_that_a_line_ran(tmp_path):
    file = write(tmp_path / "a.py", WAITS)
    assert long_waits(Source([file], seen=[(str(file), 9)])) == {12: False, 14: True, 16: False}


def test_search_finds_dead_code_only_if_nothing_else_matches(tmp_path):
    source = Source([write(tmp_path / "a.py", "def old():\n    s.put(s.take)\ndef Make():\n    s.put()\n")])
    assert [[line.number for line in source.reads(name)] for name in ("put", "take", "other")] == [[4], [2], []]


@pytest.mark.parametrize(
    ("body", "held"),
    [
        ("with a, b as c: here()", ["a", "b"]),
        ("with (\n    a,\n    b,\n):\n    here()", ["a", "b"]),
        ("with a:\n    pass\nhere()", []),
        ("text = '''\nwith a:\n    '''; here()", []),
        ("with a:\n    (lambda: here())()", []),
        ("a.acquire()\ntry:\n    here()\nfinally:\n    a.release()", ["a"]),
        ("if a:\n    a.acquire()\n    a.release()\nb.acquire()\nhere()", ["b"]),
        ("with a:\n    if not a:\n        a.acquire()\n        a.release()\n    here()", ["a"]),
        ("if not a:\n    a.acquire()\nelse:\n    here()", []),
        ("with a:\n    a.release()\n    here()\n    a.acquire()", []),
    ],
)
def test_locks_that_a_line_holds(tmp_path, body, held):
    found = []
    indented = "".join(f"    {line}\n" for line in body.splitlines())
    file = write(tmp_path / "a.py", f"from threading import Lock\na, b = Lock(), Lock()\ndef run(here):\n{indented}")

    def here():
        frame = sys._getframe(1)
        found.extend(locks_at(frame.f_code, frame.f_lasti).held)

    runpy.run_path(str(file))["run"](here)
    assert found == held
