"""The fixture `low_fixed_costs`, with which the grader's commands in this process repeat no work on the unchanged lab."""

import compileall
import contextlib
import functools
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from labgrade.base import course_solutions, package_files, selection
from labgrade.base.policy import Grading
from labgrade.commands import options
from labgrade.handout import contents
from labgrade.running import launch
from labgrade.sandbox import process
from labrun.check.worker.exchange import CollectedTests
from labrun.solution.parsed_file import ParsedFile
from support.course.speedups.forked_pytest import ForkingSubprocess

_list_tests, _listings = selection._list_tests, {}
_names_in_project, _names = package_files._names_in_project, {}
_parse_cached = functools.lru_cache(maxsize=64)(ParsedFile.of)


def _list_once(grading: Grading) -> CollectedTests:
    """List each selection of the lab's own tests only once."""
    if grading.tests or grading.lab:
        return _list_tests(grading)
    key = grading.parts, *selection.files_of_lab(grading)
    _listings[key] = _listings.get(key) or _list_tests(grading)
    return _listings[key]


def _search_once(files: Mapping[str, Path]) -> set[str]:
    """Search the text of the packages again only after a file has changed."""
    key = tuple((str(file), (status := file.lstat()).st_size, status.st_mtime_ns) for file in files.values())
    _names[key] = _names.get(key) or _names_in_project(files)
    return _names[key]


def _parse_once(code: bytes) -> ParsedFile:
    """Parse each file of a usual size only once. Most submissions are copies of a few solutions."""
    return _parse_cached(code) if len(code) < 100_000 else _parse_cached.__wrapped__(code)


REPLACEMENTS = [
    (selection, "_list_tests", _list_once),
    (package_files, "_names_in_project", _search_once),
    (ParsedFile, "of", staticmethod(_parse_once)),
    (options, "make_parser", functools.cache(options.make_parser)),
    (contents, "digests_of_harness", functools.cache(contents.digests_of_harness)),
    (course_solutions, "harness_files", functools.cache(course_solutions.harness_files)),
    (launch, "compileall", SimpleNamespace(compile_dir=functools.cache(compileall.compile_dir))),
]
if sys.platform == "linux":  # macOS's libraries may crash after a fork
    REPLACEMENTS += [(module, "subprocess", ForkingSubprocess()) for module in (selection, process)]


@pytest.fixture(autouse=True, scope="module")
def low_fixed_costs() -> Iterator[None]:
    with contextlib.ExitStack() as patches:
        for module, name, replacement in REPLACEMENTS:
            patches.enter_context(patch.object(module, name, replacement))
        yield
