"""The table at the end of a grading."""

import pytest

from labgrade.base.policy import Grading
from labgrade.results.grades import Failure, Grade, TestGrade
from labgrade.results.texts import closing_table

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("count", "has_tests"), [(1, True), (8, False)])
def test_table_fits_the_terminal(count, has_tests):
    failure = Failure("expected one leader, got none " * 5, [1], "")
    tests = [TestGrade(f"TestElection{number}2A", 0, 3, 0, 10, [failure]) for number in range(count)]
    grade = Grade("bosada_11", "", 0, 10 * count, names="Bos, Ada", tests=tests)
    _, titles, row = closing_table([grade], Grading(), [t.test for t in tests], 80)
    assert (len(row), "Election02A" in titles) == (80, has_tests)
    assert f"0/{10 * count}" in row
    assert "expected one leader" in row
