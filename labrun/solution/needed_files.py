"""The files that a solution or a test needs: the modules that it imports, and the data files that these name.

Nothing is executed, so a file whose name a program computes is not found. `labgrade verify` runs a copy of the listed
files, and so shows whether one is missing.
"""

import ast
import functools
import os
import re
import sys
from collections.abc import Callable, Collection, Iterator, Sequence
from pathlib import Path

from labrun.installation.lab_files import BASES, HOME, LAB_MODULES, PACKAGES
from labrun.solution import pinned_files
from labrun.solution.package_names import own_packages

MAX_NAMES = 5000  # of modules that one search looks for: a submission may import any number
MAX_PARSED = 1_000_000  # bytes of a module. The syntax of a longer one would take gigabytes
IMPORT_FUNCTIONS = ("import_module", "__import__")
NO_DATA = (".py", ".log", ".out")  # a program that names a log writes it


def imported_by(file: Path) -> set[str]:
    """The modules that a file may import, such as "mine.messages" or ".messages", without those of Python."""
    try:
        return set(_imports_in(pinned_files.read(file)))
    except OSError:
        return set()


def imports_package(file: Path, package: str) -> bool:
    """Whether a file imports a package. Every project's tests are asked, so one without its name is not parsed."""
    try:
        is_mentioned = package.encode() in pinned_files.read(file)
    except OSError:
        return False
    return is_mentioned and any(name.partition(".")[0] == package for name in imported_by(file))


@functools.lru_cache(maxsize=100)  # each trial asks, and parsing takes longer than a short trial
def _imports_in(source: bytes) -> frozenset[str]:
    names: list[str] = []
    tree = _parse(source)
    may_import_by_call = any(name.encode() in source for name in IMPORT_FUNCTIONS)
    for node in ast.walk(tree) if may_import_by_call else statements_of(tree):
        match node:
            case ast.Import(aliases):
                names += [alias.name for alias in aliases]
            case ast.ImportFrom(module, aliases, level):
                package = "." * level + (module or "")
                prefix = f"{package}." if module else package
                names += [package, *(prefix + alias.name for alias in aliases if alias.name != "*")]
            case ast.Call(ast.Name(function) | ast.Attribute(attr=function), [ast.Constant(str(name)), *_]):
                if function in IMPORT_FUNCTIONS and name.replace(".", "_").isidentifier():
                    names.append(name)
    return frozenset(
        name
        for name in names
        if name.strip(".") and len(name.encode()) < 200 and name.partition(".")[0] not in sys.stdlib_module_names
    )


def _parse(source: bytes) -> ast.Module:
    """Return the tree of a program. One that Python refuses has an empty tree, and loading it reports why."""
    from labwatch.stacks.source_files import no_syntax_warnings  # not above: every project loads this

    try:
        with no_syntax_warnings():
            return ast.parse(source) if len(source) <= MAX_PARSED else ast.Module()
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return ast.Module()


def statements_of(tree: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, but skip the expressions, which are most of the nodes."""
    nodes = [tree]
    for node in nodes:  # the list grows meanwhile
        yield node
        for block in ("body", "orelse", "finalbody", "handlers", "cases"):
            nodes += getattr(node, block, ())


def with_modules(
    programs: Sequence[Path], folders: Sequence[Path], is_own: Callable[[Path], bool], aliases: Collection[str] = ()
) -> list[Path]:
    """Return some Python files, and the modules that they import, directly or not, and for which `is_own` is true.

    Absolute imports search `folders`. The lab's packages in `aliases` stand for the folder of the first program.
    """
    of_lab = {*PACKAGES, "labgrade"}.difference(own_packages(folders))

    def files_of(name: str, importer: Path) -> list[Path]:
        package, *inner = steps = name.lstrip(".").split(".")
        if level := len(name) - len(name.lstrip(".")):
            return [file for above in importer.parents[level - 1 : level] for file in files_on_path(above, steps)]
        if name in BASES:
            return [BASES[name]]
        if package in aliases and ".".join(steps[:2]) not in LAB_MODULES:
            return list(files_on_path(programs[0].parent, inner))
        return [] if package in of_lab else [file for folder in folders for file in files_on_path(folder, steps)]

    found, left = list(dict.fromkeys(programs)), MAX_NAMES
    for importer in found:  # the list grows meanwhile
        names = sorted(imported_by(importer))[:left]
        left -= len(names)
        files = dict.fromkeys(file for name in names for file in files_of(name, importer))
        found += [file for file in files if file not in found and is_own(file)]
    return found


def files_on_path(folder: Path, steps: Sequence[str]) -> Iterator[Path]:
    """Yield the files that Python executes to import a dotted name from a folder."""
    for step in steps:
        module, folder = folder / f"{step}.py", folder / step
        if pinned_files.exists(folder / "__init__.py"):
            yield folder / "__init__.py"
        elif pinned_files.exists(module):
            yield module
            return


def with_data(modules: Sequence[Path], root: Path) -> list[Path]:
    """Return the modules, and the files below `root` that their strings name.

    A path begins in `root`, in the module's folder, or in a subfolder that another string names, as in
    `HERE / "cases" / "first.json"`. In a subfolder, a pattern such as "*.json" counts, too.
    """
    data: set[Path] = set()
    for module in modules:
        names = [name for name in _strings_in(module) if re.fullmatch(r"(?!/)[^\0\n:]{1,200}", name)]
        folders = list({root, module.parent})
        for folder in folders:  # the list grows meanwhile
            paths = {Path(os.path.normpath(folder / name)) for name in names}
            for path in (path for path in paths if root in path.parents):
                if re.search(r"\*\.\w+$", path.name) and "**" not in path.name and path.parent != root:
                    data.update(path.parent.glob(path.name))
                elif not os.path.isdir(path):
                    data.add(path)
                elif path not in folders and not path.is_symlink():
                    folders.append(path)
    return [*modules, *sorted(file for file in data if file.suffix not in NO_DATA and os.path.isfile(file))]


def _strings_in(module: Path) -> set[str]:
    try:
        nodes = ast.walk(_parse(pinned_files.read(module)))
    except OSError:
        return set()
    return {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}


def files_of_test(test: Path) -> list[Path]:
    """Return a file of tests, the conftest.py beside it, and the files in its folder that these need."""
    folder = test.parent
    programs = [test] if folder == HOME else [test, *folder.glob("conftest.py")]
    modules = with_modules(programs, [folder], lambda file: folder in file.parents and file not in BASES.values())
    return with_data(modules, folder)
