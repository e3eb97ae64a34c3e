"""The import system of a world, which executes modules again for each world.

Modules that are executed here share the world's `builtins`, whose `__import__` leads back here. So `import time` in a
function of the program finds the world's `time`, while pytest's threads, whose modules have the ordinary builtins,
import what they always did. An import looks for a module in this order:

1. modules that the world has loaded already;
2. shims (labsim.modules.stdlib_shims) for `threading`, `time`, `queue`, `random` and others, which are not in
   `sys.modules`;
3. other modules of the standard library, which are the real ones;
4. modules on `sys.path` below a `fresh` folder, such as the lab's packages, and modules in one of the `subpackages`.
   They are executed for the world, unless they are stateless and an earlier world has executed them
   (labsim.modules.shared_modules);
5. modules beside a file that was given to `load`, such as a solution's helpers, which are executed for the world, also
   by `from .helper import x`. A helper that imports the file itself gets the module that `load` has created. If a
   solution `raft.py` imports from the lab's package `raft`, it gets the lab's, which comes first;
6. everything else, such as msgspec or pytest, which are the real modules. Installed packages are among them even if
   they are below a fresh folder, where a virtual environment may be.

Modules of kinds 4 and 5 are in `sys.modules` while the world is open, because pickle, dataclasses and typing look
there. Closing the world restores the previous entries. A module that fails to execute leaves nothing behind.

A builtin that a library adds, as `gettext.install` does, exists only once the program's module has been imported. On
real threads, in contrast, changes to `builtins` apply at once, and last for all later trials.
"""

import _imp
import builtins
import functools
import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from labsim.code_origin import count_as_program, is_library, lies_in
from labsim.modules import dataclass_cache
from labsim.modules.shared_modules import SharedModules
from labsim.modules.stdlib_shims import REEXECUTED, Shims, copy_module
from labsim.scheduler.interpreter import clear_typing_caches
lazy from labsim.race.detector import RaceDetector
lazy from labsim.race.instrument import instrument

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

_real_import = builtins.__import__
_real_path = functools.lru_cache(maxsize=256)(os.path.realpath)
_find_once = functools.lru_cache(maxsize=256)(PathFinder.find_spec)  # for shared modules, which stay where they are

Compiler = Callable[[ModuleType, str, bool], CodeType | None]
"""Returns a module's code, given its path and whether the race detector watches it; None for the usual code."""


class Importer:
    """The modules of one world."""

    def __init__(
        self,
        fresh: Sequence[Path],
        subpackages: Sequence[str],
        stateless: Sequence[str],
        sources: Mapping[str, bytes],
        shims: Shims,
        detector: RaceDetector | None,
        compiler: Compiler | None = None,
    ) -> None:
        self.modules: dict[str, ModuleType] = {}
        self._set_fresh(fresh)
        self._prefixes = tuple(f"{package}." for package in subpackages)
        own_builtins = copy_module(builtins, __import__=self.import_)
        own_util = copy_module(importlib.util, module_from_spec=self._module_from_spec)
        own_importlib = copy_module(importlib, import_module=self.import_module, __import__=self.import_, util=own_util)
        self._copies: dict[str, Callable[[], ModuleType]] = {
            **shims.copies,
            "builtins": lambda: own_builtins,
            "importlib": lambda: own_importlib,
            "importlib.util": lambda: own_util,
        }
        self._locks = shims.import_locks
        self._patches = shims.patches
        self._importing = shims.importing
        self._loaded_folders: list[str] = []  # folders of files that were given to load()
        self._loaded_files: dict[str | None, str] = {}  # the names of these files
        self._external: set[str] = set()  # top-level names that the world does not execute
        self._before: dict[str, ModuleType | None] = {}  # the previous entries of sys.modules, by name
        self._builtins = vars(own_builtins)
        self._known_builtins = len(vars(builtins))
        self._builtins["__lazy_import__"] = self._lazy_import
        self._detector = detector
        self._compiler = compiler
        self._sources = sources
        self._shared_modules = SharedModules(stateless)

    def open(self, modules: Sequence[str]) -> None:
        """Begin a world with `threading`, the shared modules and some others."""
        dataclass_cache.install()
        self._shared_modules.builtins.update(self._builtins)
        for name in ("threading", *modules, *self._shared_modules.names):
            self.import_module(name)

    def begin_again(self, fresh: Sequence[Path]) -> None:
        """Replace the fresh folders by others with the same files, for modules that have not been imported yet."""
        if fresh != self._folders:
            for old, new in zip(self._folders, fresh, strict=False):
                if old != new:
                    _move_code(f"{old}{os.sep}", f"{new}{os.sep}")
            self._set_fresh(fresh)
        self._external.clear()

    def _set_fresh(self, folders: Sequence[Path]) -> None:
        self._folders = folders
        self._fresh = {_real_path(folder) for folder in folders}
        count_as_program(folders)

    def close(self) -> None:
        """Restore `sys.modules`, and remove the world's classes from the caches of the process."""
        for name in list(self._before):
            self._restore(name)
        self._shared_modules.release()
        dataclass_cache.uninstall()
        clear_typing_caches()

    def import_(
        self,
        name: str,
        globals: Mapping[str, Any] | None = None,
        locals: Mapping[str, Any] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        """The `__import__` of every module of this world."""
        if level:
            name = importlib.util.resolve_name("." * level + name, (globals or {}).get("__package__"))
        module = self._loaded(name)
        if module is None:
            if not self._executes(name):
                return _real_import(name, globals, locals, fromlist or (), 0)
            module = self.load_dotted(name)
        if not fromlist:
            return module if level else self.modules[name.partition(".")[0]]
        if hasattr(module, "__path__"):
            self._load_submodules(module, fromlist)
        return module

    def _loaded(self, name: str) -> ModuleType | None:
        """Return a module that the world has, once no other thread executes it."""
        self._locks.wait_for(name)
        return self.modules.get(name)

    def _module_from_spec(self, spec: ModuleSpec) -> ModuleType:
        """`importlib.util.module_from_spec` in the world, with which a program loads a file by its path."""
        module = importlib.util.module_from_spec(spec)
        if not is_library(spec.origin or ""):
            vars(module)["__builtins__"] = self._builtins
        return module

    def _lazy_import(self, name: str, globals: dict[str, Any], *arguments: Any) -> Any:
        """The `__lazy_import__` of every module of this world. It imports at once if the process has its own copy.

        For `lazy from module import name`, Python looks into `sys.modules` first, and calls no `__import__` if it finds
        the name there. The world would so get the process's module, whose real locks block all simulated threads.
        """
        level = arguments[-1]
        full_name = importlib.util.resolve_name("." * level + name, globals["__package__"]) if level else name
        top = full_name.partition(".")[0]
        is_shim = top in self._copies or top in REEXECUTED
        is_only_in_process = full_name in sys.modules and full_name not in self.modules
        has_wrong_copy = is_only_in_process and self._executes(full_name)
        if is_shim or has_wrong_copy:
            return self.import_(name, globals, *arguments)
        scope = {"__builtins__": self._builtins, "load": vars(builtins)["__lazy_import__"]}
        scope["arguments"] = name, globals, *arguments
        exec("module = load(*arguments)", scope)  # Python refuses calls from a function
        return scope["module"]

    def import_module(self, name: str, package: str | None = None) -> ModuleType:
        """`importlib.import_module` in the world."""
        if name.startswith("."):
            name = importlib.util.resolve_name(name, package)
        return self.import_(name, {"__name__": package}, fromlist=("__name__",))

    def _executes(self, name: str) -> bool:
        """Whether the world has a copy of its own of a module, or will have one."""
        return f"{name}.".startswith(self._prefixes) or self._is_ours(name.partition(".")[0])

    def _is_ours(self, top: str) -> bool:
        if top in self.modules or top in self._copies or top in REEXECUTED:
            return True
        if top in sys.stdlib_module_names or top in self._external:
            return False
        if self._find_top(top) is not None:
            return True
        if top in sys.modules:  # otherwise the import may fail, and the program try again with a longer sys.path
            self._external.add(top)
        return False

    def load_dotted(self, name: str) -> ModuleType:
        """Load a module, and first the packages that contain it."""
        module = self._loaded(name)
        if module is not None:
            return module
        above, _, last = name.rpartition(".")
        if f"{name}." in self._prefixes:  # the package around it is the process's, and must not refer to this world
            return self._load(name, importlib.import_module(above))
        parent = self.load_dotted(above) if above else None
        module = self._loaded(name) or self._load(name, parent)  # the package may have imported it itself
        if parent is not None:
            setattr(parent, last, module)
        return module

    def _load_submodules(self, package: ModuleType, names: Sequence[str]) -> None:
        """For `from package import a, b`, where a or b may be modules that have not been imported."""
        for name in names:
            full = f"{package.__name__}.{name}"
            if name == "*":
                self._load_submodules(package, [n for n in getattr(package, "__all__", ()) if n != "*"])
            elif hasattr(package, name):
                self._locks.wait_for(full)
            else:
                try:
                    self.load_dotted(full)
                except ModuleNotFoundError as error:
                    if error.name != full:  # otherwise `from` raises the error
                        raise

    def _load(self, name: str, parent: ModuleType | None) -> ModuleType:
        if name in self._copies:
            self.modules[name] = self._copies[name]()
            return self.modules[name]
        if name in REEXECUTED:
            spec = importlib.util.find_spec(name)
            assert spec is not None
            with self._importing(name):
                return self._execute(name, spec, public=False)
        if parent is None:
            found = self._find_top(name)
        elif parent.__name__ in self._copies or parent.__name__ in REEXECUTED:
            return importlib.import_module(name)  # such as importlib.machinery and os.path
        elif not hasattr(parent, "__path__"):
            raise ModuleNotFoundError(f"No module named {name!r}; {parent.__name__!r} is not a package", name=name)
        else:
            find = _find_once if name in self._shared_modules.names else PathFinder.find_spec
            found = find(name, tuple(parent.__path__))
        if found is None:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        given = self._loaded(self._loaded_files.get(found.origin, ""))
        if given is not None:
            self.modules[name] = given
            return given
        return self._execute(name, found)

    def _find_top(self, name: str) -> ModuleSpec | None:
        """The spec of a top-level module that the world executes itself, or None."""
        spec = PathFinder.find_spec(name, tuple(sys.path))
        if spec is not None and self._is_fresh(spec):
            return spec
        for folder in self._loaded_folders:
            spec = PathFinder.find_spec(name, (folder,))
            if spec is not None:
                return spec
        return None

    def _is_fresh(self, spec: ModuleSpec) -> bool:
        """Whether a module lies in a fresh folder, and is neither installed nor a compiled extension."""
        if spec.origin is not None and not isinstance(spec.loader, SourceFileLoader):
            return False
        places = [spec.origin] if spec.origin is not None else spec.submodule_search_locations or []
        return any(lies_in(_real_path(place), self._fresh) for place in places)

    def load(self, name: str, path: Path, search: Sequence[Path] = ()) -> ModuleType:
        """Execute a file as module `name`, with submodules in the folders `search`, by default beside it."""
        origin = os.path.abspath(path)
        folder, file = os.path.split(origin)
        self._loaded_files[origin] = name
        if file != "__init__.py" and folder not in self._loaded_folders:
            self._loaded_folders.append(folder)
            self._external.clear()
        spec = ModuleSpec(name, SourceFileLoader(name, origin), origin=origin, is_package=True)
        spec.has_location = True
        spec.submodule_search_locations = [*map(os.path.abspath, search)] or [folder]
        return self._execute(name, spec)

    def compile(self, path: str) -> None:
        """Compile a file, for this world and later ones of the process."""
        source = self._sources.get(path)
        _code("", path, source, self._watches(path))
        dataclass_cache.prepare(source or Path(path).read_bytes())

    def _watches(self, path: str | None) -> bool:
        return self._detector is not None and path is not None and self._detector.watches(path)

    def _execute(self, name: str, spec: ModuleSpec, *, public: bool = True) -> ModuleType:
        if spec.origin is not None and not isinstance(spec.loader, SourceFileLoader):
            return importlib.import_module(name)  # a compiled extension in a fresh package
        watched = public and self._watches(spec.origin)
        if name not in self._shared_modules.names or watched or spec.origin is None:
            return self._execute_new(name, spec, self._builtins, public=public, watched=watched)
        module = self._shared_modules.find(spec.origin)
        if module is None:
            module = self._execute_new(name, spec, self._shared_modules.builtins, public=True, watched=False)
            self._shared_modules.add(spec.origin, module, self.modules)
        else:
            self._publish(name, module, spec)
        self._shared_modules.bind(spec.origin, self.import_module)
        return module

    def _publish(self, name: str, module: ModuleType, spec: ModuleSpec) -> None:
        """Enter a module in this world and in `sys.modules`."""
        self._before.setdefault(name, sys.modules.get(name))
        self.modules[name] = sys.modules[name] = module
        if spec.origin is not None:
            self._loaded_files.setdefault(spec.origin, name)  # another name for the same file means the same module

    def _execute_new(
        self, name: str, spec: ModuleSpec, own_builtins: dict[str, Any], *, public: bool, watched: bool
    ) -> ModuleType:
        module = self.modules[name] = importlib.util.module_from_spec(spec)
        module.__dict__["__builtins__"] = own_builtins
        if watched and self._detector is not None:
            self._detector.prepare(module)
        if public:
            self._publish(name, module, spec)
        try:
            with self._locks.executing(name):
                if spec.origin is not None:
                    code = self._compiler(module, spec.origin, watched) if self._compiler and public else None
                    exec(code or _code(name, spec.origin, self._sources.get(spec.origin), watched), module.__dict__)
                if name in self._patches:
                    self._patches[name](module)
        except BaseException:
            del self.modules[name]
            if public:
                self._restore(name)
            raise
        self._adopt_builtins()
        if public:  # a module may put another object in its place
            module = self.modules[name] = sys.modules.get(name, module)
        return module

    def _adopt_builtins(self) -> None:
        """Take the names that libraries have added to the process's builtins, as `gettext.install` does."""
        if len(vars(builtins)) != self._known_builtins:
            self._known_builtins = len(vars(builtins))
            self._builtins.update(vars(builtins) | self._builtins)

    def _restore(self, name: str) -> None:
        before = self._before.pop(name)
        if before is not None:
            sys.modules[name] = before
        else:
            sys.modules.pop(name, None)


# Compiled code, which lasts as long as the process: the version of a file, and its code.
_compiled: dict[tuple[str, bool], tuple[object, CodeType]] = {}


def _code(name: str, path: str, source: bytes | None, watched: bool) -> CodeType:
    """The code of `source`, or else of the file, with the calls for the race detector if it is watched."""
    version: object = source
    if source is None:
        stat = os.stat(path)
        version = stat.st_mtime_ns, stat.st_size
    known = _compiled.get((path, watched))
    if known is not None and known[0] == version:
        return known[1]
    code: CodeType | None
    if watched:
        code = instrument(Path(path).read_bytes() if source is None else source, path)
    elif source is not None:
        code = compile(source, path, "exec", dont_inherit=True)
    else:
        code = SourceFileLoader(name, path).get_code(name)
    assert code is not None
    _compiled[path, watched] = version, code
    return code


def _move_code(old: str, new: str) -> None:
    """Keep the code of a folder's files for those of its copy."""
    for path, watched in list(_compiled):
        if path.startswith(old):
            moved = new + path.removeprefix(old)
            _compiled[moved, watched] = _, code = _compiled.pop((path, watched))
            _imp._fix_co_filename(code, moved)  # type: ignore[attr-defined]  # also in the code of its functions
