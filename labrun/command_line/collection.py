"""Find lab tests: the files that contain them, and the names of the lab's own."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import pytest

from labrun import HOME, TESTS
from labrun.command_line.options import get_option
from labrun.command_line.settings import FIXTURE
from labrun.labs import LABS, lab_of_part, uses_harness_of
from labrun.parts import ALL_PARTS, PARTS, SERVICE_PARTS, SERVICE_TEST_FILES, file_of_part
from labrun.solution import package_names

_NEGATED = re.compile(r"\bnot \w+")  # in the value of -k or -m
_LAB_TEST = re.compile(rf"def \w+\([^)]*\b{FIXTURE}\b")


def is_lab_file(file: Path) -> bool:
    """Whether a file is a test file with lab tests: a function has the parameter `make_config`, and calls it."""
    source = _read(file) if re.fullmatch(r"test_.*|.*_test\.py", file.name) else ""
    return f"{FIXTURE}(" in source and _LAB_TEST.search(source) is not None


def is_harness_folder(folder: Path) -> bool:
    """Whether a folder contains the tests of the harness, which quote lab tests in strings."""
    return folder.name == "harness" and (folder.parent / "test_2a.py").exists()


def is_other_copy(file: Path, paths: Sequence[str | Path]) -> bool:
    """Whether a file belongs to a copy of the lab below one of the searched `paths`, such as an unpacked submission."""
    if file.parent == TESTS or not (TESTS / file.name).is_file():
        return False
    searched = [Path(path).absolute() for path in paths]
    return file.parent not in searched and file.parent.parent not in searched and is_lab_file(file)


def is_unselected_lab_3(file: Path, config: pytest.Config) -> bool:
    """Whether a file has the tests of lab 3, but neither an option nor a path selects them (see is_lab_3_wanted)."""
    if file.name not in SERVICE_TEST_FILES or not (file.parent / "test_2a.py").exists():
        return False
    if not uses_harness_of(lab_of_part("3A"), file):
        return False  # a course's own lab 3
    return not (any(file.name in path for path in config.args) or is_lab_3_wanted(config))


def own_packages_of(file: Path, config: pytest.Config) -> list[str]:
    """Return the packages of its own project that a test file imports, and that have the names of later labs'."""
    imported = set(re.findall(r"^\s*(?:from|import) (\w+)", _read(file), re.MULTILINE))
    names = [
        lab.package
        for lab in LABS
        if lab.sign_of_package and lab.package in imported and not uses_harness_of(lab, file)
    ]
    if not names:
        return []
    return [name for name in package_names.own_packages([file.parent, config.rootpath, *sys.path]) if name in names]


def is_lab_3_wanted(config: pytest.Config) -> bool:
    """Whether there is the option --service, or -m or -k contains 3A or 3B, as in `-k TestBasic3A`."""
    return bool(get_option(config, "--service")) or any(
        part in selecting_text(config).upper() for part in SERVICE_PARTS
    )


def selecting_text(config: pytest.Config) -> str:
    """The values of -m and -k, without the words that follow `not`."""
    return _NEGATED.sub("", f"{config.option.markexpr} {config.option.keyword}")


def is_deselected(config: pytest.Config, test: pytest.Item) -> bool:
    """Whether -m certainly deselects a test. Its trials are not collected then, which saves time for long runs."""
    words = re.findall(r"\w+", config.option.markexpr)
    return bool(words) and "not" not in words and not any(map(test.get_closest_marker, words))


def choose_paths(config: pytest.Config) -> list[str]:
    """Return the paths for a command line without any: pytest's usual paths, the lab's own tests, or both.

    The usual paths count if -m and -k may select a lab test there. A student's tests and saved scenarios run together
    with the lab's tests. A project's own suite runs in their place.
    """
    files = list(_lab_files(config.args))
    selected = [file for file in files if _may_select(config, file)]
    if not selected:
        return [str(TESTS)]
    if any(file.parent == TESTS for file in files):
        return config.args
    has_tests = not all(map(_has_only_scenarios, selected))
    if (has_tests and _is_suite(config, files)) or not _asks_for_labs_tests(config, has_tests):
        return config.args
    if any(TESTS.is_relative_to(os.path.abspath(path)) for path in config.args):
        # The lab is installed below a path. pytest would drop its tests as a duplicate, or search the environment.
        return [*map(str, sorted(files)), str(TESTS)]
    return [*config.args, str(TESTS)]


def _has_only_scenarios(file: Path) -> bool:
    """Whether --hunt has written all lab tests of a file."""
    source = _read(file)
    return len(_LAB_TEST.findall(source)) <= source.count("@pytest.mark.hunt(")


def _is_suite(config: pytest.Config, files: Sequence[Path]) -> bool:
    """Whether the files are a project's own suite: it has `testpaths`, a conftest.py, or a file of the lab's names."""
    folders = {config.invocation_params.dir, *(file.parent for file in files)}
    return (
        config.args_source is config.ArgsSource.TESTPATHS
        or any((folder / "conftest.py").exists() for folder in folders)
        or any((TESTS / file.name).exists() for file in files)
    )


def _asks_for_labs_tests(config: pytest.Config, has_tests: bool) -> bool:
    """Whether the command line may mean the lab's tests, too. `has_tests` is False if the folder has only scenarios."""
    if not any(_may_select(config, file) for file in TESTS.glob("test_*.py")):
        return False
    names_solution = get_option(config, "--raft") or get_option(config, "--service") or config.getini("raft")
    return bool(config.option.markexpr or (has_tests and (config.option.keyword or names_solution)))


def is_part_selected(config: pytest.Config) -> bool:
    """Whether -m names a part, outside other projects. These have tests, but no lab test and no ini setting `raft`."""
    if not any(part in config.option.markexpr for part in ALL_PARTS):
        return False
    if config.rootpath == HOME:
        return True
    has_paths = config.args_source is config.ArgsSource.ARGS
    return not has_paths and (bool(config.getini("raft")) or any(_lab_files(config.args)) or not _has_tests(config))


def _has_tests(config: pytest.Config) -> bool:
    """Whether pytest's usual paths contain a file of tests."""
    patterns = config.getini("python_files")
    return any(any(_files_below(Path(path), pattern)) for path in config.args for pattern in patterns)


def note_for_missing_lab_tests(config: pytest.Config, tests: Iterable[str]) -> str | None:
    """A line for a run in which `tests` have replaced the lab's, although the command line has not named them."""
    is_chosen = config.args_source is config.ArgsSource.ARGS or config.option.keyword or get_option(config, "--hunt")
    if is_chosen or config.rootpath == HOME or str(TESTS) in config.args:
        return None
    of_lab = {name for part in ALL_PARTS for name in names_in_part(part)}
    if not of_lab.isdisjoint(tests):
        return None
    return f"lab: only this folder's own tests have run. To run the lab's tests, add the path {TESTS}"


def _may_select(config: pytest.Config, file: Path) -> bool:
    source = _read(file)
    names = " ".join([file.name, *re.findall(r"^\s*(?:class|def) (\w+)", source, re.MULTILINE)]).lower()
    words = _selecting_words(config.option.keyword.lower())
    parts = _selecting_words(config.option.markexpr) & ALL_PARTS.keys()
    return (not words or any(word in names for word in words)) and (not parts or any(part in source for part in parts))


def _selecting_words(expression: str) -> set[str]:
    """The words of -k or -m of which a selected test has at least one. Empty if it needs none, as with `not slow`."""
    words = set(re.findall(r"\w+", _NEGATED.sub("", expression))) - {"and", "or"}
    return set() if "not" in words else words


def _lab_files(paths: Sequence[str]) -> Iterator[Path]:
    for path in (Path(path.partition("::")[0]).absolute() for path in paths):
        for file in _files_below(path, "*test*.py") if path.is_dir() else [path]:
            ignored = any(map(is_harness_folder, file.parents))
            if not ignored and is_lab_file(file) and not is_other_copy(file, paths):
                yield file


def _files_below(folder: Path, pattern: str) -> Iterator[Path]:
    """Yield the files that match a pattern, without those of an environment in the folder."""
    from labrun.code_origin import lies_in  # not for the usual runs of other projects

    top = os.path.abspath(folder)
    return (file for file in Path(top).rglob(pattern) if lies_in(str(file), [top]))


def _read(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""


def explain_empty_selection(config: pytest.Config) -> list[str]:
    """Lines for a run in which -m and -k have selected no test: the names that exist."""
    parts, keyword = config.option.markexpr, config.option.keyword
    known = [part for part in ALL_PARTS if part in parts]
    if get_option(config, "--hunt") and keyword:
        return ["--hunt runs none of the lab's tests: remove -k, and choose a part, as in -m 2B"]
    if parts and not known:
        return [f"-m {parts!r} selects no part of the lab. The parts are {', '.join(ALL_PARTS)}"]
    if not keyword:
        return []
    lines = [f"-k {keyword!r} selects no test. The lab's tests are:"]
    for part in known or PARTS:
        lines.append(f"  {part}: {', '.join(names_in_part(part))}")
    return lines


def names_in_part(part: str) -> list[str]:
    """The names of the lab's own tests in a part; empty if this copy of the lab lacks the part."""
    return re.findall(rf"^def (Test\w+{part})\(", _read(TESTS / file_of_part(part)), re.MULTILINE)
