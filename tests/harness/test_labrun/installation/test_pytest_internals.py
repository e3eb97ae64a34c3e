"""Tests of the code that depends on pytest's version."""

import argparse

import pytest

from labrun.installation.pytest_internals import options_of

pytestmark = pytest.mark.quick


class Flag(argparse.Action):
    def __init__(self, option_strings, dest, **arguments):
        super().__init__(option_strings, dest, nargs=0, **arguments)


class Plugin:
    def pytest_addoption(self, parser: pytest.Parser) -> None:
        parser.addoption("-F", "--flag", action=Flag)
        parser.addoption("--fast", action=argparse.BooleanOptionalAction)
        parser.addoption("--pair", nargs=2)


def test_options_with_custom_actions_have_their_names_and_numbers_of_values(pytester: pytest.Pytester) -> None:
    pytester.plugins.append(Plugin())
    options = options_of(pytester.parseconfig())
    expected = {"-q": 0, "-v": 0, "-h": 0, "-k": None, "-F": 0, "--flag": 0, "--fast": 0, "--no-fast": 0, "--pair": 2}
    assert {name: options.get(name, "missing") for name in expected} == expected
