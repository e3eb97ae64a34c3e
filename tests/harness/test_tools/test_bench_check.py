"""Tests of the benchmark of --check (tools/bench_check/)."""

import pytest

from support.changes import changed
from support.rare_mistakes import MISTAKES, STYLES
from tools.bench_check.lists import read_list

pytestmark = pytest.mark.release


def test_all_mistakes_fit_their_styles_together():
    for style, source in STYLES.items():
        compile(changed(source, *(mistake.edits.get(style, {}) for mistake in MISTAKES.values())), style, "exec")


def test_second_entry_for_a_mistake_is_a_repetition():
    output = "a table\n== 1. 2B ==\n(Figure\n  8)\n== 2. 2C ==\nFigure 8\n== 3. 2D ==\nan effect\n"
    assert read_list(output, ["old vote", "old entry"]) == (["old entry"], 2)
