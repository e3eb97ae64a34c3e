"""Find lab tests: the files that contain them, and the names of the lab's own."""

import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import pytest

from labrun import HOME, TESTS
from labrun.installation.description import Lab
from labrun.installation.labs import DEFAULT_LAB, LABS, PARTS, PIECES
from labrun.installation.own_lab import own_lab_around
from labrun.session.command_line.chosen_solutions import is_chosen, own_lab
from labrun.session.command_line.editor import is_in_editor
from labrun.session.command_line.handout import handout_folder, is_begun, later_labs
from labrun.session.command_line.options import get_option
from labrun.session.command_line.settings import FIXTURE, LAB_TEST, is_saved_scenario
from labrun.solution import package_names
from labrun.solution.lab_of_tests import replaces_lab, uses_harness_of
lazy from labrun.installation.code_origin import lies_in
lazy from labrun.solution.needed_files import imports_package

HUNTS = HOME / "labrun/session/hunts/hunt_items.py"  # the file in which pytest collects the items of hunts
_NEGATED = re.compile(r"\bnot \w+")  # in the value of -k or -m


def is_lab_file(file: Path) -> bool:
    """Whether a file is a test file with lab tests: a function has the parameter `make_config`, and calls it."""
    source = _read(file) if re.fullmatch(r"test_.*|.*_test\.py|walk_\d[A-D]_.*", file.name) else ""
    return f"{FIXTURE}(" in source and LAB_TEST.search(source) is not None


def is_of_hunts(path: str) -> bool:
    """Whether a path of the command line is the node id of a hunt's item, as an editor passes it."""
    return Path(path.partition("::")[0]).absolute() == HUNTS


def mentions_fixture(file: Path) -> bool:
    return FIXTURE in _read(file)


def is_harness_folder(folder: Path) -> bool:
    """Whether a folder contains the tests of the harness, which quote lab tests in strings."""
    return folder.name == "harness" and _has_labs_tests(folder.parent)


def _has_labs_tests(folder: Path) -> bool:
    """Whether a folder is that of the lab's tests, in any copy of the lab."""
    return (folder / DEFAULT_LAB.parts[0].file).exists()


def is_other_copy(file: Path, paths: Sequence[str | Path]) -> bool:
    """Whether a file belongs to a copy of the lab below one of the searched `paths`, such as an unpacked submission."""
    if file.parent == TESTS or not (TESTS / file.name).is_file():
        return False
    searched = [Path(path).absolute() for path in paths]
    return file.parent not in searched and file.parent.parent not in searched and is_lab_file(file)


def is_of_unwanted_lab(file: Path, config: pytest.Config) -> bool:
    """Whether a file has the tests of a lab that neither an option nor a path selects (see wanted_labs)."""
    lab = next((lab for lab in LABS for part in lab.parts if part.file == file.name), None)
    if lab is None or lab in wanted_labs(config) or any(file.name in path for path in config.args):
        return False
    return _has_labs_tests(file.parent) and uses_harness_of(lab, file)  # a course may have its own of this name


def find_own_lab(config: pytest.Config) -> Lab | None:
    """Return the instructor's own lab that the paths lie in, or else the one that has all lab tests below them.

    Raises LabError.
    """
    paths = [Path(path.partition("::")[0]) for path in config.args]
    if around := next(filter(None, map(own_lab_around, paths)), None):
        return around
    if _names_a_part(config) or any(is_chosen(config, piece) for piece in PIECES):
        return None
    below = map(own_lab_around, _lab_files(config.args))
    first = next(below, None)
    return first if first and all(below) else None


def own_packages_of(file: Path, config: pytest.Config) -> list[str]:
    """Return the packages of its own project that a test file imports, and that have the names of later labs'."""
    names = [
        lab.package
        for lab in LABS
        if lab.sign_of_package and imports_package(file, lab.package) and not uses_harness_of(lab, file)
    ]
    if not names:
        return []
    return [name for name in package_names.own_packages([file.parent, config.rootpath, *sys.path]) if name in names]


def wanted_labs(config: pytest.Config) -> list[Lab]:
    """Return the default lab, and those whose solution an option names or whose parts occur in -m or -k.

    Without a part there, a handout also runs the labs that the student has begun. An editor lists all its tests.
    """
    if is_in_editor(config) and handout_folder(config):
        return [lab for lab in LABS if (HOME / lab.package).is_dir()]
    ids = (path.partition("::")[2] for path in config.args if is_of_hunts(path))
    text = " ".join([selecting_text(config), *ids]).upper()
    labs = [
        lab
        for lab in LABS
        if lab is DEFAULT_LAB or is_chosen(config, lab.subject) or any(part.name in text for part in lab.parts)
    ]
    number = lab_of_named_scenario(config)
    labs += [lab for lab in LABS if lab.number == number > labs[-1].number]
    if handout_folder(config) and not any(part in text for part in PARTS):
        labs += filter(is_begun, later_labs())
    return [lab for lab in LABS if lab in labs]


def unstarted_labs(config: pytest.Config) -> list[Lab]:
    """Return the labs of a handout that a run without a selection leaves out, because they are still the skeleton."""
    is_selective = config.args_source is config.ArgsSource.ARGS or selecting_text(config).strip()
    if is_selective or own_lab(config) or not handout_folder(config):
        return []
    return [lab for lab in later_labs() if lab not in wanted_labs(config)]


def lab_of_named_scenario(config: pytest.Config) -> int:
    """Return the number of the lab that has a written scenario whose whole name is in -k, or 0. It imports nothing."""
    names = [word for word in _selecting_words(config.option.keyword) if word.count("_") >= 2]
    if not names:
        return 0
    for lab in LABS:
        folders = (HOME.joinpath(*package.split("."), "scenarios") for package in lab.tools_packages)
        source = "".join(_read(file) for folder in folders for file in folder.glob("*.py"))
        if any(re.search(rf"^(@.*|\))\ndef {name}\(", source, re.MULTILINE) for name in names):
            return lab.number
    return 0


def is_scenario_named(config: pytest.Config) -> bool:
    """Whether -k has the whole name of a written scenario, and selects none of the project's own tests by it."""
    if not lab_of_named_scenario(config):
        return False
    words = _selecting_words(config.option.keyword) - PARTS.keys()
    files = (file for file in _test_files(config) if not any(map(is_harness_folder, file.parents)))
    own = (name for file in files for name in re.findall(r"def (test\w*)", _read(file)))
    return not any(word in name for name in own for word in words)


def last_failed_hunts(config: pytest.Config, nodeids: Sequence[str]) -> list[str]:
    """Return paths for the failures that --lf repeats, if all are items of hunts that the command line may select."""
    items = [re.fullmatch(rf"(.*{HUNTS.name})?::(\w+\[\d[A-D]\]|TestHunt\d[A-D])(\[\w+\])?", id) for id in nodeids]
    names = [item[2] for item in items if item]
    if len(names) < len(nodeids) or config.args_source is config.ArgsSource.ARGS or config.option.keyword:
        return []
    return [f"{HUNTS}::{name}" for name in names if config.option.markexpr in name]


def hunted_parts(config: pytest.Config, lab: Lab) -> list[str]:
    """Return the parts of a lab that -m or -k names, or else those whose tests this copy of the lab has."""
    text = selecting_text(config).upper()
    named = [part.name for part in lab.parts if part.name in text]
    return named or [part.name for part in lab.parts if (lab.tests / part.file).exists()]


def selecting_text(config: pytest.Config) -> str:
    """The values of -m and -k, without the words that follow `not`."""
    return _NEGATED.sub("", f"{config.option.markexpr} {config.option.keyword}")


def is_named(config: pytest.Config, test: str) -> bool:
    """Whether a word of -k or a path asks for a test by its name. The name of a part does not."""
    words = _selecting_words(config.option.keyword.lower()) - {part.lower() for part in PARTS}
    return any(word in test.lower() for word in words) or any(f"::{test}" in path for path in config.args)


def is_deselected(config: pytest.Config, test: pytest.Item) -> bool:
    """Whether -m certainly deselects a test. Its trials are not collected then, which saves time for long runs."""
    words = re.findall(r"\w+", config.option.markexpr)
    return bool(words) and "not" not in words and not any(map(test.get_closest_marker, words))


def choose_paths(config: pytest.Config) -> list[str]:
    """Return the paths for a command line without any: pytest's usual paths, the lab's own tests, or both.

    The usual paths count if -m and -k may select a lab test there. A student's tests and saved scenarios run together
    with the lab's tests. A project's own suite runs in their place.
    """
    if own_lab(config):
        return config.args
    files = list(_lab_files(config.args))
    selected = [file for file in files if _may_select(config, file)]
    if not selected:
        return [str(TESTS)]
    if any(file.parent == TESTS for file in files):
        return config.args
    has_tests = not all(map(is_saved_scenario, selected))
    replaces_labs_tests = has_tests and _is_suite(config, files)
    if replaces_labs_tests or not _asks_for_labs_tests(config, files, has_tests):
        return config.args
    if any(TESTS.is_relative_to(os.path.abspath(path)) for path in config.args):
        # The lab is installed below a path. pytest would drop its tests as a duplicate, or search the environment.
        return [*map(str, sorted(files)), str(TESTS)]
    return [*config.args, str(TESTS)]


def _is_suite(config: pytest.Config, files: Sequence[Path]) -> bool:
    """Whether the files are a project's own suite: it has `testpaths`, a conftest.py, or a file of the lab's names."""
    folders = {config.invocation_params.dir, *(file.parent for file in files)}
    return (
        config.args_source is config.ArgsSource.TESTPATHS
        or any((folder / "conftest.py").exists() for folder in folders)
        or any((TESTS / file.name).exists() for file in files)
    )


def _asks_for_labs_tests(config: pytest.Config, files: Sequence[Path], has_tests: bool) -> bool:
    """Whether the command line may mean the lab's tests beside `files`. Without `has_tests`, these are scenarios."""
    replaced_names = []
    for lab in LABS:
        if any(replaces_lab(file, lab) for file in files):
            replaced_names += [part.file for part in lab.parts]
    lab_files = (file for file in TESTS.glob("test_*.py") if file.name not in replaced_names)
    if not any(_may_select(config, file) and not is_of_unwanted_lab(file, config) for file in lab_files):
        return False
    names_solution = any(is_chosen(config, piece) for piece in PIECES)
    if config.option.markexpr:
        return True
    return has_tests and bool(config.option.keyword or names_solution)


def is_part_selected(config: pytest.Config) -> bool:
    """Whether -m names a part, outside other projects. These have tests, but no lab test and no ini setting for one."""
    if not _names_a_part(config):
        return False
    if config.rootpath == HOME:
        return True
    has_paths = config.args_source is config.ArgsSource.ARGS
    has_solution = any(is_chosen(config, piece) for piece in PIECES)
    if has_paths:
        return False
    if has_solution or any(_lab_files(config.args)):  # a student's folder
        return True
    return not any(_test_files(config))  # a folder without tests is no other project


def _names_a_part(config: pytest.Config) -> bool:
    return any(part in config.option.markexpr for part in PARTS)


def _test_files(config: pytest.Config) -> Iterator[Path]:
    """Yield the files of tests in pytest's usual paths, or in those of the command line."""
    for path in (Path(path.partition("::")[0]) for path in config.args):
        for pattern in config.getini("python_files"):
            yield from [path] if path.is_file() else _files_below(path, pattern)


def note_for_missing_lab_tests(config: pytest.Config, tests: Iterable[str]) -> str | None:
    """A line for a run in which `tests` have replaced the lab's, although the command line has not named them."""
    is_selective = config.args_source is config.ArgsSource.ARGS or config.option.keyword or get_option(config, "--hunt")
    has_labs_tests = config.rootpath == HOME or str(TESTS) in config.args
    if is_selective or own_lab(config) or has_labs_tests:
        return None
    of_lab = {name for part in PARTS for name in names_in_part(part)}
    if not of_lab.isdisjoint(tests):
        return None
    return f"lab: only this folder's own tests have run. To run the lab's tests, add the path {TESTS}"


def _may_select(config: pytest.Config, file: Path) -> bool:
    """Whether -k and -m may select a test in a file, to judge by its text. The file is not imported."""
    source = _read(file)
    definitions = re.findall(r"^\s*(?:class|def) (\w+)", source, re.MULTILINE)
    names = " ".join([file.name, *definitions]).lower()
    keywords = _selecting_words(config.option.keyword.lower())
    if keywords and not any(keyword in names for keyword in keywords):
        return False
    parts = _selecting_words(config.option.markexpr) & PARTS.keys()
    return not parts or any(part in source for part in parts)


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
    lab = own_lab(config)
    every = lab.parts if lab else tuple(PARTS.values())
    folder = lab.tests if lab else TESTS
    present = [part for part in every if lab or (folder / part.file).is_file()]  # a handout omits later parts
    listed = ", ".join(part.name for part in present)
    known = [part for part in present if part.name in parts]
    if get_option(config, "--hunt") and keyword:
        return [f"-k {keyword!r} selects no scenario of the hunt. To see their names, replace -k by --collect-only -q"]
    if parts and not known:
        meant = next((part for part in every if part.name in parts.upper()), None)
        if meant is None:
            return [f"-m {parts!r} selects no part of the lab. The parts are {listed}"]
        if meant in present:
            return [f"-m {parts!r} selects no part of the lab: write {meant.name}, with a capital letter"]
        return [f"this handout has no tests of part {meant.name}, only of {listed}. Ask your course for an update"]
    if not keyword:
        return []
    lines = [f"-k {keyword!r} selects no test. The lab's tests are:"]
    for part in known or (lab or DEFAULT_LAB).parts:
        if part in present:
            lines.append(f"  {part.name}: {', '.join(names_in_file(folder / part.file))}")
    if not lab:
        lines.append("To select a hunt's scenarios by a part of their names, add --hunt")
    return lines


def names_in_part(part: str) -> list[str]:
    """The names of the lab's own tests in a part; empty if this copy of the lab lacks the part."""
    return names_in_file(TESTS / PARTS[part].file) if part in PARTS else []


def names_in_file(file: Path) -> list[str]:
    """The names of the test functions at the top level of a file."""
    return re.findall(r"^def ([Tt]est\w*)\(", _read(file), re.MULTILINE)
