"""Load a solution that `labrun.solution.locate` has found.

`loaded` executes the solution, and afterwards removes it and its own modules from `sys.modules`, so that every test
begins with fresh globals. A file or folder is loaded under a name such as "solution", so it may have any name, even
that of the lab's package. `labrun.solution.imports` says how it imports its own modules. Python writes no bytecode next
to a solution.
"""

import contextlib
import functools
import os
import re
import sys
import traceback
from collections.abc import Callable, Iterator
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

from labrun.installation.lab_files import LAB_MODULES
from labrun.installation.labs import LABS, PIECES
from labrun.solution import package_names, pinned_files
from labrun.solution.imports import aliases, solution_finders
from labrun.solution.libraries import own_libraries
from labrun.solution.locate import Solution, SolutionError
from labrun.solution.needed_files import imported_by
lazy from labrun.installation.code_origin import is_users
lazy from labrun.solution.parsed_file import encoding_problem
lazy from labsim.modules.library_threading import libraries_adapted

__tracebackhide__ = True


@contextlib.contextmanager
def importable(solution: Solution) -> Iterator[None]:
    """Let imports find the solution's own modules, and write no bytecode next to them. Then end its libraries."""
    path, write_no_bytecode = sys.path[:], sys.dont_write_bytecode
    sys.path += map(str, solution.folders)
    sys.dont_write_bytecode = True
    try:
        with (
            libraries_adapted(is_program=solution.owns),
            own_libraries(solution.contains),
            solution_finders(solution.root),
            package_names.hidden(_own_packages(solution)),
        ):
            yield
    finally:
        sys.path[:] = path
        sys.dont_write_bytecode = write_no_bytecode


@functools.cache
def _own_packages(solution: Solution) -> list[str]:
    """The modules of its own that a solution imports, and that packages of later labs would hide."""
    own = [name for name in package_names.own_packages(solution.folders) if name != solution.piece.package]
    if not own:
        return []
    imported = {name.partition(".")[0] for file in solution.modules() for name in imported_by(file)}
    return [name for name in own if name in imported]


@contextlib.contextmanager
def loaded(solution: Solution) -> Iterator[ModuleType]:
    """Execute the solution, and remove it from `sys.modules` at the end. Raises SolutionError if it does not load."""
    before = dict(sys.modules)
    try:
        with importable(solution), contextlib.ExitStack() as context:
            for package in solution.piece.aliases:
                context.enter_context(aliases(solution.name, package))
            if solution.replaces_package:
                context.enter_context(aliases(solution.name, solution.piece.package))
            check_imports(solution)
            module = _execute(solution)
            check_offers(module, solution)
            yield module
    finally:
        for name, module in list(sys.modules.items()):
            if before.get(name) is not module and (name == solution.name or _is_own(module, solution)):
                _forget(name, module, before.get(name))


def _is_own(module: ModuleType, solution: Solution) -> bool:
    file = getattr(module, "__file__", None)
    return file is not None and solution.contains(Path(file))


def _forget(name: str, module: ModuleType, before: ModuleType | None) -> None:
    """Remove a module of the solution from `sys.modules` and from its package."""
    del sys.modules[name]
    if before is not None:
        sys.modules[name] = before
    package, _, last = name.rpartition(".")
    if getattr(sys.modules.get(package), last, None) is module:
        delattr(sys.modules[package], last)


def _execute(solution: Solution) -> ModuleType:
    folders = [str(solution.file.parent)] if solution.package or solution.is_from_path else None
    loader = pinned_files.PinnedLoader(solution.name, str(solution.file))
    spec = spec_from_file_location(solution.name, solution.file, loader=loader, submodule_search_locations=folders)  # type: ignore[arg-type]
    assert spec is not None
    module = sys.modules[solution.name] = module_from_spec(spec)
    if folders:
        sys.modules[f"{solution.name}.{solution.file.stem}"] = module  # for `from .main import x` in its modules
    try:
        loader.exec_module(module)
        add_entry_points(module, solution, import_module)
    except KeyboardInterrupt:
        raise
    except BaseException as e:  # SystemExit too: a solution that exits when it is imported must not end the run
        raise load_error(solution, e) from None
    return module


def load_error(solution: Solution, e: BaseException) -> SolutionError:
    """The error for a solution whose import raised `e`: a line that says what is wrong, then the solution's lines."""
    if "null bytes" in str(e) and (problem := _find_nul_bytes(solution)):
        return SolutionError(f"cannot load the solution: {problem}")
    frames = [f for f in traceback.extract_tb(e.__traceback__) if is_users(f.filename)]
    lines = "".join(traceback.format_list(frames) + traceback.format_exception_only(e)).rstrip()
    name = type(e).__name__
    found = re.search(rf"^\S*{name}: (.+)", lines, re.MULTILINE)
    reason = found[1] if found else ""
    package = re.escape(solution.name)  # the student does not know the name under which a folder is loaded
    missing = re.match(rf"No module named '{package}\.(\w+)'|cannot import name '(\w+)' from '{package}'", reason)
    if missing and solution.is_from_path:
        reason = f"it imports {missing[1] or missing[2]}, but its folder has no such module"
    if isinstance(e, SyntaxError) and e.filename:
        reason += f" ({os.path.basename(e.filename)}, line {e.lineno})"
    cause = traceback.TracebackException.from_exception(e).__cause__  # logging.config gives the reason only there
    while cause:
        lines += f"\ncaused by {''.join(cause.format_exception_only()).rstrip()}"
        cause = cause.__cause__
    return SolutionError(
        f"cannot load the solution {solution.what}: {name} at import{reason and f': {reason}'}\n{lines}"
    )


def _find_nul_bytes(solution: Solution) -> str:
    """Describe the first file with NUL bytes that the solution imports; Python's error does not name it."""
    for file in filter(pinned_files.exists, (solution.file, *solution.modules())):
        if problem := encoding_problem(pinned_files.read(file)):
            return f"{file.name} {problem}"
    return ""


def add_entry_points(module: ModuleType, solution: Solution, import_module: Callable[[str], ModuleType]) -> None:
    """Add to a solution's main module the entry points that only a module beside it defines."""
    for entry in solution.piece.entry_points:
        file = solution.file.with_name(f"{entry.module}.py")
        if entry.module and not hasattr(module, entry.name) and pinned_files.exists(file):
            beside = import_module(f"{solution.name}.{entry.module}")
            if hasattr(beside, entry.name):
                setattr(module, entry.name, getattr(beside, entry.name))


@functools.cache
def check_imports(solution: Solution) -> None:
    """Raise SolutionError if a solution imports the solution of an earlier lab on which its own lab does not build.

    The import would find the student's module in a handout, the reference in this project, and nothing in a grading.
    """
    piece = solution.piece
    if piece not in PIECES:
        return
    place = PIECES.index(piece)
    unused = {other.package for other in PIECES[:place] if other not in LABS[place].pieces}
    if not unused:
        return
    unused -= set(package_names.own_packages(solution.folders))
    for file in solution.modules():
        modules = {".".join(name.split(".")[:2]) for name in imported_by(file) if "." in name}
        if foreign := sorted(module for module in modules - LAB_MODULES if module.partition(".")[0] in unused):
            raise SolutionError(
                f"cannot load the solution {solution.what}: {file.name} imports {foreign[0]}, but a {piece.name} runs "
                f"without {foreign[0].partition('.')[0]}: copy the code that you need into the folder of {file.name}"
            )


def check_offers(module: ModuleType, solution: Solution) -> None:
    """Raise SolutionError if the module lacks a function that the harness calls."""
    missing = [entry for entry in solution.piece.entry_points if not callable(getattr(module, entry.name, None))]
    if missing:
        names = sorted(name for name, value in vars(module).items() if callable(value) and name[:1] != "_")
        raise SolutionError(
            f"the {solution.piece.module} {solution.what} defines no {' and no '.join(map(str, missing))}; "
            f"{module.__file__} defines {', '.join(names) or 'nothing'}"
        )
