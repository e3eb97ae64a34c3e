"""Tests of the rules for imports and for labs in docs/architecture.md, and that a wheel contains every package."""

import ast
import functools
import graphlib
import re
import subprocess
import sys
import tomllib
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import REPOSITORY
from labrun.hunt.plan import hunts_of
from labrun.installation.lab_files import ATTACHED, STUDENT_PACKAGES
from labrun.installation.labs import LABS, PARTS, PIECES

LAYERS = ["labgob", "labrpc", "raft", "kvraft", "shardctrler", "shardkv", "labsim", "labwatch", "labrun", "labgrade"]

FOLDERS = {
    "labsim": ["code_origin errors trace", "scheduler", "race", "modules", "world"],
    "labwatch": [
        "wording command_summary declared_fields stacks",
        "messages journal stored_journal trial_model",
        "source",
        "state",
        "findings",
        "groups",
        "views",
        "detectors picture",
        "grouped_model",
    ],
    "labrun": [
        "check_python",
        "installation",
        "harness",
        "trial_id stored_finding record",
        "solution",
        "guards",
        "run",
        "explain",
        "hunt report",
        "labs",
        "session",
        "check",
        "plugin",
    ],
    "labrun.run.isolated": ["library_folders protocol", "server judge"],
    "labrun.labs.raft": [
        "description apply_channel requirements",
        "harness",
        "model",
        "variables",
        "places narrator",
        "invariants",
        "rules diagnoses scenarios isolated",
        "hunt recorded_roles",
        "tools",
    ],
    "labgrade": [
        "worker",
        "base",
        "sandbox platforms",
        "submissions",
        "students",
        "store",
        "running results handout",
        "migration",
        "commands",
        "autograder",
    ],
}
"""The folders and modules of a package, in levels. A folder imports only from lower levels."""

FREE = {"__init__", "__main__"}  # may import from any folder of their package
MAX_MODULES = 20  # in a folder


def module_name(file: Path) -> str:
    return ".".join(file.relative_to(REPOSITORY).with_suffix("").parts).removesuffix(".__init__")


FILES = {module_name(file): file for package in LAYERS for file in sorted((REPOSITORY / package).rglob("*.py"))}
PACKAGES = {module for module, file in FILES.items() if file.name == "__init__.py"}


def imported_by(module: str) -> Iterator[str]:
    """Yield the modules that a module imports anywhere, also in functions and only for annotations."""
    for node in ast.walk(ast.parse(FILES[module].read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            for name in (f"{node.module}.{alias.name}" for alias in node.names):
                yield name if name in FILES else node.module


@functools.cache
def all_imports() -> dict[str, set[str]]:
    return {module: set(imported_by(module)) for module in FILES}


LAB_FOLDERS = [package for lab in LABS for package in lab.tools_packages]
LAB_PLACES = (*LAB_FOLDERS, *(lab.package for lab in LABS))
WORDS_OF_LABS = re.compile(
    "|".join(
        [
            *(rf"(?<![0-9]){part}\b|{re.escape(PARTS[part].file)}" for part in PARTS),
            *(
                rf"(?<!\w){entry.name}(?![\w ])|(?<= ){entry.name}\b"
                for piece in PIECES
                for entry in piece.entry_points
            ),
            *(rf"^{lab.package}$|(?<![\w-]){lab.package}[./]\w|{re.escape(lab.subject.option)}\b" for lab in LABS),
            *map(re.escape, LAB_FOLDERS),
        ]
    )
)
"""The parts, entry points, packages and options of the labs. A sentence may begin with the verb "Make"."""


def lies_in(module: str, packages) -> bool:
    return any(f"{module}.".startswith(f"{package}.") for package in packages)


def words_in_code(source: str | bytes) -> Iterator[str]:
    """Yield the imports, names and strings of a module, without its comments and docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        match node:
            case ast.ImportFrom(module=str(module)):
                yield from (f"{module}.{alias.name}" for alias in node.names)
            case ast.Name(id=word) | ast.Attribute(attr=word) | ast.alias(name=word):
                yield word
            case ast.Constant(value=str(text)) if node not in docstrings:
                yield text
            case ast.Constant(value=bytes(data)):
                yield data.decode("latin-1")


def test_only_its_own_places_name_a_lab() -> None:
    machinery = [m for m in FILES if not lies_in(m, LAB_PLACES)]
    named = [
        f"{module}: {word[:80]}"
        for module in machinery
        for word in words_in_code(FILES[module].read_bytes())
        if WORDS_OF_LABS.search(word)
    ]
    assert not named


@pytest.mark.parametrize(
    "code",
    [
        "import kvraft",
        "from raft.config import Config",
        "from labrun.labs.kv import description",
        "module.MakeClerk",
        "getattr(module, 'Make')",
        "f'{name} offers no Make'",
        "part == '2C'",
        "HOME / 'raft/raft.py'",
        "['--service', folder]",
    ],
)
def test_each_way_to_name_a_lab_is_noticed(code: str) -> None:
    assert any(map(WORDS_OF_LABS.search, words_in_code(code)))


def test_lab_uses_only_the_labs_before_it() -> None:
    for lab in LABS:
        later = [name for other in LABS if other.number > lab.number for name in (*other.tools_packages, other.package)]
        own = [module for module in FILES if lies_in(module, lab.tools_packages)]
        assert not [(module, name) for module in own for name in all_imports()[module] if lies_in(name, later)]


def test_class_name_means_one_thing() -> None:
    """Each lab has a Config and a Clerk, as in Go. Events and frames are written with their module, as in `j.Sent`."""
    exempt = ["labwatch.journal", "labrun.run.isolated.protocol.frames", "labsim.modules.library_threading"]
    places = defaultdict(list)
    for module, file in FILES.items():
        is_for_students = lies_in(module, STUDENT_PACKAGES) and "._harness" not in module
        is_config = module.endswith("harness.config")
        if module not in exempt and not is_for_students and not is_config:
            for name in re.findall(r"(?m)^class ([A-Z]\w*)", file.read_text()):
                places[name].append(module)
    assert {name: modules for name, modules in places.items() if len(modules) > 1} == {}


@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
def test_description_agrees_with_its_tools(lab) -> None:
    assert lab.has_hunts == all(part.name in hunts_of(lab) for part in lab.parts)


FUNCTIONS_OF_CONFIG_GO = """
    make_config crash1 checkLogs applier ingestSnap applierSnap start1 checkTimeout cleanup connect disconnect rpcCount
    rpcTotal setunreliable bytesTotal setlongreordering checkOneLeader checkTerms checkNoLeader nCommitted wait one begin
    end LogSize randstring checkFinished
"""


def test_two_files_have_all_functions_of_config_go() -> None:
    source = FILES["raft.config"].read_text() + FILES["labrpc.harness.config"].read_text()
    assert not [name for name in FUNCTIONS_OF_CONFIG_GO.split() if f" def {name}(" not in source]


def test_port_stays_small() -> None:
    program = "import sys, raft.config; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], cwd=REPOSITORY, capture_output=True, text=True, check=True)
    files = [FILES[module] for module in loaded.stdout.split() if module in FILES]
    assert 0 < sum(file.read_bytes().count(b"\n") for file in files) <= 5500


WORLDS_MODULES = [module for module in FILES if lies_in(module, ["labgob", "labrpc", *STUDENT_PACKAGES, *ATTACHED])]


def test_modules_of_a_world_import_only_each_other_and_plain_functions() -> None:
    """A module of the process has the real `threading` and `time`, and another labgob."""
    plain = {"labwatch.wording", "labwatch.declared_fields"}
    imported = {name for module in WORLDS_MODULES for name in all_imports()[module] if name in FILES}
    assert imported - set(WORLDS_MODULES) <= plain


def test_modules_of_a_world_import_nothing_lazily() -> None:
    """Later worlds could not share such a module (labsim.modules.shared_modules)."""
    assert not [module for module in WORLDS_MODULES if re.search(r"(?m)^lazy ", FILES[module].read_text())]


def test_no_module_has_the_future_import() -> None:
    assert not [module for module, file in FILES.items() if re.search(r"(?m)^from __future__", file.read_text())]


@pytest.mark.parametrize("package", LAYERS)
def test_tests_have_the_folders_and_names_of_the_source(package: str) -> None:
    """test_NAME.py and test_NAME_TOPIC.py test the mirrored folder, or a file or folder in it."""
    tests = REPOSITORY / f"tests/harness/test_{package}"
    assert tests.is_dir()
    for file in tests.rglob("test_*.py"):
        folder = REPOSITORY / package / file.parent.relative_to(tests)
        assert folder.is_dir(), file
        assert any(f"{file.stem}_".startswith(f"test_{path.stem}_") for path in (folder, *folder.rglob("*"))), file


def test_packages_import_only_those_above_them() -> None:
    for module, imports in all_imports().items():
        if module == "labwatch.picture":  # `page` may get only a journal's file, and then asks for the lab's narrator
            imports = imports - {"labrun.run.tools"}
        package = module.partition(".")[0]
        allowed = {package} if package == "labsim" else set(LAYERS[: LAYERS.index(package) + 1])
        assert {name.partition(".")[0] for name in imports} & set(LAYERS) <= allowed, module


@pytest.mark.parametrize("package", FOLDERS)
def test_folders_import_only_from_lower_levels(package: str) -> None:
    levels = {name: level for level, names in enumerate(FOLDERS[package]) for name in names.split()}
    inside = {
        module: module.removeprefix(f"{package}.").partition(".")[0]
        for module in FILES
        if module.startswith(f"{package}.")
    }
    assert set(inside.values()) - FREE == set(levels)
    upward = [
        f"{module} imports {name}"
        for module, folder in inside.items()
        for name in all_imports()[module] & inside.keys()
        if FREE.isdisjoint([folder, inside[name]]) and inside[name] != folder
        if levels[inside[name]] > levels[folder]
        or (levels[inside[name]] == levels[folder] and f"{package}.{folder}" in PACKAGES)
    ]
    assert not upward


def test_parts_of_the_harness_import_neither_config_nor_a_solution() -> None:
    for module, imports in all_imports().items():
        package, _, rest = module.partition(".")
        if rest.startswith("_harness."):
            above = {name for name in imports if name.startswith(f"{package}.") and "._harness" not in name}
            assert above <= {f"{package}.api", "raft.persister"}, module


def test_folders_are_small_and_say_what_they_contain() -> None:
    files = [*FILES.values(), *(REPOSITORY / "tests/harness").rglob("*.py")]
    for folder, count in Counter(file.parent for file in files if "solutions" not in file.parts).items():
        assert count <= MAX_MODULES, folder
        if folder.name not in ("harness", "broken"):
            assert ast.get_docstring(ast.parse((folder / "__init__.py").read_bytes())), folder


def test_modules_do_not_import_each_other_in_a_circle() -> None:
    """Annotations count, too. A module may import its own package, which Python has imported before it."""
    graph = {
        module: {name for name in imports if not f"{module}.".startswith(f"{name}.")}
        for module, imports in all_imports().items()
    }
    graphlib.TopologicalSorter(graph).prepare()  # raises CycleError


def test_one_module_imports_the_private_modules_of_pytest() -> None:
    users = [module for module, imports in all_imports().items() if any(name.startswith("_pytest") for name in imports)]
    assert users == ["labrun.installation.pytest_internals"]


def test_only_the_pages_of_the_grader_need_jinja2() -> None:
    users = [module for module, imports in all_imports().items() if imports & {"jinja2", "markupsafe"}]
    assert users == ["labgrade.results.pages.rendering"]


@pytest.mark.parametrize(
    ("package", "user"),
    [
        ("yaml", "labgrade.platforms.gradescope"),
        ("charset_normalizer", "labgrade.students.roster"),
        ("dateparser", "labgrade.base.dates"),
    ],
)
def test_only_one_module_of_the_grader_needs_a_package_that_handouts_lack(package: str, user: str) -> None:
    assert [module for module, imports in all_imports().items() if package in imports] == [user]


def test_wheel_gets_all_files_of_every_package() -> None:
    settings = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["tool"]["setuptools"]
    for package in LAYERS:
        assert package in settings["packages"]
        assert settings["package-data"][package] == ["**"]


def test_each_release_is_built_in_a_folder_of_its_own() -> None:
    settings = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())
    release = settings["project"]["version"].rpartition(".")[0]
    assert settings["tool"]["distutils"]["build"]["build-base"] == f"build/{release}"


def test_handout_gets_the_conftest_of_the_repository() -> None:
    template = REPOSITORY / "labgrade/handout/templates/conftest.py.in"
    assert template.read_text() == (REPOSITORY / "conftest.py").read_text()


def test_two_modules_read_the_frames_of_other_threads() -> None:
    """Their docstrings say how to do it without crashing Python. labsim cannot import the harness's module."""
    readers = {module for module, file in FILES.items() if b"sys._current_frames(" in file.read_bytes()}
    assert readers == {"labwatch.stacks.frames", "labsim.scheduler.thread_dump"}


def test_helpers_of_tests_lie_in_support_and_not_in_test_modules() -> None:
    files = sorted((REPOSITORY / "tests/harness").rglob("*.py"))
    modules = "|".join(file.stem for file in files if file.stem.startswith("test_"))
    imports = re.compile(rf"^ *from (\w+\.)+({modules}) import", re.MULTILINE)
    assert not [file.name for file in files if imports.search(file.read_text())]


def test_pytest_takes_no_module_of_a_handout_for_a_file_of_tests() -> None:
    assert not [file for file in FILES.values() if file.match("test_*.py") or file.match("*_test.py")]
