"""Tests of the names of tests, and of the names of their files."""

import itertools
import random
import re

import pytest

from labrun.record import Record
from labrun.trial_id import TrialId, choose_names, function_in

pytestmark = pytest.mark.quick

FILES = ["test_a.py", "test_b.py", "more/test_a.py", "/elsewhere/test_a.py"]
CASES = ["", "[3]", "[]", "[a b]", "[a/b]", "[../..]", "[x::y]", "[[1]]", "[\\xe9]", f"[{'long' * 99}]"]
EVERY_TEST = [
    TrialId(test="", file=file, classes=classes, function=function, case=case)
    for file, classes, function, case in itertools.product(FILES, [(), ("A",), ("A", "B")], ["test_x", "TestY"], CASES)
]


@pytest.mark.parametrize("seed", range(20))
def test_each_test_gets_its_own_name_and_its_own_files(seed: int) -> None:
    rng = random.Random(seed)
    tests = rng.sample(EVERY_TEST, rng.randint(1, 40))
    names = choose_names(tests, privileged=[test for test in tests if test.file == FILES[0]])
    files = {
        Record(nodeid="", test=n, trial=0, seed=1, mode="real", outcome="failed").file_name for n in names.values()
    }
    assert len(files) == len(set(names.values())) == len(tests)
    assert all(re.fullmatch(r"[\w-]{1,120}", file) for file in files)
    for test in tests:
        assert function_in(names[test.address]) == test.function
        if sum((other.function, other.case) == (test.function, test.case) for other in tests) == 1:
            assert names[test.address] == test.function + test.case


def test_labs_own_test_keeps_its_name_beside_a_copy() -> None:
    own, copy = (TrialId(test="", file=file, function="TestX2A") for file in ("tests/test_2a.py", "test_mine.py"))
    assert list(choose_names([own, copy], privileged=[own]).values()) == ["TestX2A", "test_mine.py::TestX2A"]
