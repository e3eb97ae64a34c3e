"""The lines for an empty selection in a handout that has only part 2A."""

import pytest

from labrun.session.command_line import collection


@pytest.mark.parametrize(
    ("option", "line"),
    [
        ("-m2B", "this handout has no tests of part 2B, only of 2A. Ask your course for an update"),
        ("-m2a", "-m '2a' selects no part of the lab: write 2A, with a capital letter"),
        ("-m2E", "-m '2E' selects no part of the lab. The parts are 2A"),
        ("-kAgree", "  2A: TestOne2A"),
    ],
)
def test_empty_selection_offers_only_the_parts_of_the_handout(pytester, monkeypatch, option, line):
    config = pytester.parseconfig(option)
    pytester.makepyfile(test_2a="def TestOne2A(): pass")
    monkeypatch.setattr(collection, "TESTS", pytester.path)
    assert line in collection.explain_empty_selection(config)
