"""Tests of labgrade.submissions.similar_submissions, which finds submissions with the same code apart from names, comments and layout."""

import ast
import re
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labgrade.base.syllabus import Syllabus
from labgrade.submissions.similar_submissions import REFERENCE, alike, long_outlines
from labgrade.submissions.submission import look
from labrun.installation.labs import PIECES
from labrun.solution.parsed_file import outline_of
from support.course.submissions import MAKE, folder
from support.paths import STYLES

pytestmark = pytest.mark.quick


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
    found = {s.name: s.outlines_of(PIECES) for s in look(sorted(tmp_path.iterdir()))}
    assert alike(found, Syllabus()) == [[REFERENCE, "ours"], ["copy", "ticker"]]


def test_only_the_students_graded_files_are_evidence(tmp_path: Path) -> None:
    long = (STYLES / "ticker.py").read_text()
    files = {"raft/raft.py": f"from . import api, log\n{MAKE}", "raft/api.py": long, "raft/unused.py": long}
    (without,) = look([folder(tmp_path, files)])
    (with_module,) = look([folder(tmp_path, {"raft/log.py": long})])
    assert [len(s.outlines_of(PIECES)) for s in (without, with_module)] == [0, 1]


def test_equal_files_of_one_submission_are_not_reported() -> None:
    assert alike({"ann": ["1", "1"], "ben": ["2"]}, Syllabus()) == []


def test_short_files_have_no_outline() -> None:
    assert long_outlines([outline_of((REPOSITORY / "raft/skeleton.py").read_bytes())]) == []
