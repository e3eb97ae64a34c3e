"""Load a solution that `labrun.solution.locate` has found.

`loaded` executes the solution, and afterwards removes it and its own modules from `sys.modules`, so that every test
begins with fresh globals. A file or folder is loaded under the name "solution", so it may have any name, even `raft`.
`labrun.solution.imports` says how it imports its own modules. Python writes no bytecode next to a solution.
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from importlib import import_module
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

from labrun.solution import package_names
from labrun.solution.imports import any_normalization, raft_aliases
from labrun.solution.locate import FILE_NAMES, SERVICE, Solution, SolutionError, imported_by

__tracebackhide__ = True


@contextlib.contextmanager
def importable(solution: Solution) -> Iterator[None]:
    """Let imports find the solution's own modules, and write no bytecode next to them."""
    path, write_no_bytecode = sys.path[:], sys.dont_write_bytecode
    sys.path += map(str, solution.folders)
    sys.dont_write_bytecode = True
    try:
        hides_kvraft = package_names.is_lab_kvraft_hidden() or _imports_own_kvraft(solution)
        with any_normalization(solution.root), package_names.lab_kvraft_hidden() if hides_kvraft else nullcontext():
            yield
    finally:
        sys.path[:] = path
        sys.dont_write_bytecode = write_no_bytecode


@functools.cache
def _imports_own_kvraft(solution: Solution) -> bool:
    """Whether a Raft imports a module `kvraft` of its own, which the lab's package would hide."""
    if solution.name == SERVICE or not package_names.has_own_kvraft(solution.folders):
        return False
    return any(name.partition(".")[0] == "kvraft" for file in solution.likely_files() for name in imported_by(file))


@contextlib.contextmanager
def loaded(solution: Solution) -> Iterator[ModuleType]:
    """Execute the solution, and remove it from `sys.modules` at the end. Raises SolutionError if it does not load."""
    before = dict(sys.modules)
    try:
        own_kvraft = raft_aliases(solution.name, "kvraft") if solution.replaces_kvraft else nullcontext()
        with importable(solution), raft_aliases(solution.name), own_kvraft:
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
    folders = [str(solution.file.parent)] if solution.package or solution.name in FILE_NAMES else None
    spec = spec_from_file_location(solution.name, solution.file, submodule_search_locations=folders)
    assert spec is not None
    assert spec.loader is not None
    module = sys.modules[solution.name] = module_from_spec(spec)
    if folders:
        sys.modules[f"{solution.name}.{solution.file.stem}"] = module  # for `from .raft import x` in its modules
    try:
        spec.loader.exec_module(module)
        find_clerk(module, solution, import_module)
    except KeyboardInterrupt:
        raise
    except BaseException as e:  # SystemExit too: a solution that exits when it is imported must not end the run
        raise load_error(solution, e) from None
    return module


def load_error(solution: Solution, e: BaseException) -> SolutionError:
    """The error for a solution whose import raised `e`: a line that says what is wrong, then the solution's lines."""
    from labrun.code_origin import is_users  # not in other projects, which import this module

    if "null bytes" in str(e) and (problem := _find_nul_bytes(solution)):
        return SolutionError(f"cannot load the solution: {problem}")
    frames = [f for f in traceback.extract_tb(e.__traceback__) if is_users(f.filename)]
    lines = "".join(traceback.format_list(frames) + traceback.format_exception_only(e)).rstrip()
    name = type(e).__name__
    found = re.search(rf"^\S*{name}: (.+)", lines, re.MULTILINE)
    reason = found[1] if found else ""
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
    from labrun.solution.raft_in_folder import encoding_problem  # a process for one server does without

    clerk = [solution.file.with_name("client.py")] if solution.name == SERVICE else []
    for file in filter(Path.is_file, (solution.file, *solution.likely_files(), *clerk)):
        if problem := encoding_problem(file.read_bytes()):
            return f"{file.name} {problem}"
    return ""


def find_clerk(module: ModuleType, solution: Solution, import_module: Callable[[str], ModuleType]) -> None:
    """Add MakeClerk to the module of a service if only `client.py` beside it defines MakeClerk."""
    if solution.name == SERVICE and not hasattr(module, "MakeClerk") and solution.file.with_name("client.py").is_file():
        client = import_module(f"{SERVICE}.client")
        if hasattr(client, "MakeClerk"):
            module.MakeClerk = client.MakeClerk  # type: ignore[attr-defined]


def check_offers(module: ModuleType, solution: Solution) -> None:
    """Raise SolutionError if the module lacks a function that the harness calls."""
    if solution.name == SERVICE:
        missing = [name for name in ("StartKVServer", "MakeClerk") if not callable(getattr(module, name, None))]
        if missing:
            raise SolutionError(f"the service {solution.what} offers no {' and no '.join(missing)}")
    elif not callable(getattr(module, "Make", None)):
        names = sorted(name for name, value in vars(module).items() if callable(value) and name[:1] != "_")
        raise SolutionError(
            f"the solution {solution.what} offers no Make(peers, me, persister, applyCh); what {module.__file__} "
            f"defines: {', '.join(names) or 'nothing'}"
        )
