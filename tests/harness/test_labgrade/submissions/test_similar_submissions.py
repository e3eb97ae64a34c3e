"""Tests of labgrade.submissions.similar_submissions, which finds submissions with the same code apart from names, comments and layout."""

from __future__ import annotations

import ast
import re
from pathlib import Path

from conftest import REPOSITORY
from labgrade.base.syllabus import Syllabus
from labgrade.submissions.similar_submissions import REFERENCE, alike, outline
from labgrade.submissions.submission import look
from support.paths import STYLES


def disguised(code: str) -> str:
    """Return the same code with other names, another layout and docstring, and without comments."""
    module = ast.parse(code)
    if ast.get_docstring(module):
        del module.body[0]
    renamed = re.sub(r"\b(votes|term|index|entries|timer|peers|leader)\b", r"my_\1", ast.unparse(module))
    return f'"""All my own work."""\n{renamed}\n# the end'


def test_disguised_copies_are_found_and_different_rafts_are_not(tmp_path: Path) -> None:
    for style in ("ticker", "timers"):
        (tmp_path / f"{style}.py").write_text((STYLES / f"{style}.py").read_text())
    (tmp_path / "copy").mkdir()
    (tmp_path / "copy/raft.py").write_text(disguised((STYLES / "ticker.py").read_text()))
    (tmp_path / "copy/config.py").write_text((REPOSITORY / "raft/config.py").read_text())
    (tmp_path / "other").mkdir()
    (tmp_path / "other/raft.py").write_text((STYLES / "events.py").read_text())
    (tmp_path / "other/config.py").write_text((REPOSITORY / "raft/config.py").read_text())
    (tmp_path / "ours.py").write_text(disguised((REPOSITORY / "raft/raft.py").read_text()))
    found = {s.name: s.outlines for s in look(sorted(tmp_path.iterdir()))}
    assert alike(found, Syllabus()) == [[REFERENCE, "ours"], ["copy", "ticker"]]


def test_files_of_another_release_are_no_evidence() -> None:
    """A whole handout contains them, and may be older than the grader."""
    for file in (REPOSITORY / "raft").glob("*.py"):
        if file.name != "raft.py":
            assert outline(ast.parse(f"{file.read_text()}\ndef of_another_release():\n    return 1\n")) == "", file


def test_equal_files_of_one_submission_are_not_reported() -> None:
    assert alike({"ann": ["1", "1"], "ben": ["2"]}, Syllabus()) == []


def test_short_files_have_no_outline() -> None:
    assert outline(ast.parse("def Make(*a):\n    return 1\n")) == ""
    assert outline(ast.parse((REPOSITORY / "raft/skeleton.py").read_bytes())) == ""
