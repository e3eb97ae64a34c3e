"""The files that a sandbox shows: those of the system, of Python and of the lab, without solutions."""

import functools
import glob
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from labgrade.sandbox.process import SandboxError

SYSTEM = ("/usr", "/lib", "/lib64", "/bin", "/nix/store", "/etc/ld.so.cache", "/etc/alternatives", "/etc/localtime")
DEVICES = ("/dev/null", "/dev/zero", "/dev/random", "/dev/urandom")
TEMPORARY = ("/tmp", "/dev/shm")  # in bubblewrap, each process has its own
# The parts of an installation or an environment that Python needs. `python -m venv .` shares its folder with a course.
PARTS_OF_PYTHON = ("bin", "lib", "lib64", "pyvenv.cfg", "share/zoneinfo")
PYTHON_TIMEOUT = 20.0  # s for another interpreter to name its folders


class VisibleFiles:
    """The absolute paths that a process sees (`shown`), and those inside them that it does not see (`hidden`).

    Raises SandboxError if the interpreter `python` does not run.
    """

    def __init__(self, python: str, readable: Sequence[str], hidden: Sequence[str]) -> None:
        parts = [Path(prefix, part) for prefix in _prefixes_of(python) for part in PARTS_OF_PYTHON]
        of_python = [str(part) for part in parts if part.exists() and not any(map(part.is_relative_to, SYSTEM))]
        self.shown = [*SYSTEM, *of_python, *readable]
        # An environment may reach its interpreter through another folder, such as ~/.local/bin, which stays unseen.
        self.links = [link for link in _links_from(Path(python)) if not any(map(link.is_relative_to, self.shown))]
        names = dict.fromkeys(name for path in hidden for name in (path, os.path.realpath(path)))
        self.hidden = list(dict.fromkeys(os.path.realpath(found) for name in names for found in _with_bytecode(name)))

    @functools.cached_property
    def hidden_in_shown(self) -> list[str]:
        """The existing hidden paths, as they are called below each shown folder, which may be a symbolic link."""
        found = []
        for shown in self.shown:
            real = os.path.realpath(shown)
            found += [shown + path.removeprefix(real) for path in self.hidden if path.startswith(f"{real}/")]
        outermost = [path for path in found if not any(path.startswith(f"{other}/") for other in found)]
        return list(filter(os.path.exists, dict.fromkeys(outermost)))

    @functools.cached_property
    def _real_shown(self) -> set[Path]:
        return {Path(os.path.realpath(path)) for path in self.shown}

    def surround(self, path: Path) -> bool:
        """Whether a path lies in a shown folder."""
        return not self._real_shown.isdisjoint(Path(os.path.realpath(path)).parents)

    def lie_in(self, path: Path) -> bool:
        """Whether a path is a shown one, or contains one."""
        real = os.path.realpath(path)
        return any(shown.is_relative_to(real) for shown in self._real_shown)

    def without_hidden(self) -> tuple[list[str], list[str]]:
        """Return the largest shown files and folders without hidden files, and the folders with hidden files in them.

        The result has no symbolic links: Landlock would grant a link's target, such as lib for lib64, as a whole.
        """
        visible, partly_hidden = [], []
        todo = [os.path.realpath(path) for path in self.shown]
        while todo:
            path = todo.pop()
            if path in self.hidden:
                continue
            if any(other.startswith(f"{path.rstrip('/')}/") for other in self.hidden):
                partly_hidden.append(path)
                todo += [entry.path for entry in os.scandir(path) if not entry.is_symlink()]
            else:
                visible.append(path)
        return visible, partly_hidden


def check_reachable(*paths: Path | None) -> None:
    """Raise SandboxError if other users cannot reach a path."""
    for path in filter(None, paths):
        for folder in path.absolute().parents:
            if not folder.stat().st_mode & 0o001:
                raise SandboxError(
                    f"{folder} is not accessible to other users, so submissions cannot reach {path}: "
                    f"chmod o+x {folder}, or keep it elsewhere"
                )


@functools.cache
def _prefixes_of(executable: str) -> list[str]:
    """Return the folders of an interpreter's installation and environment. Raises SandboxError."""
    if executable == os.path.abspath(sys.executable):
        return list(dict.fromkeys([sys.prefix, sys.exec_prefix, sys.base_prefix, sys.base_exec_prefix]))
    show = "import sys; print(sys.prefix, sys.exec_prefix, sys.base_prefix, sys.base_exec_prefix, sep='\\n')"
    try:
        command = [executable, "-I", "-c", show]
        found = subprocess.run(command, capture_output=True, text=True, timeout=PYTHON_TIMEOUT, check=True)
    except (OSError, subprocess.SubprocessError) as e:
        raise SandboxError(f"the interpreter {executable} does not run: {e}") from None
    return list(dict.fromkeys(found.stdout.splitlines()))


def _links_from(path: Path) -> list[Path]:
    """Return the chain of symbolic links that begins at a path."""
    links = []
    while path.is_symlink() and path not in links:
        links.append(path)
        path = Path(os.path.normpath(path.parent / path.readlink()))
    return links


def _with_bytecode(name: str) -> Iterator[str]:
    """Yield a hidden path and its compiled files."""
    yield name
    path = Path(name)
    if path.suffix == ".py":
        yield from map(str, path.parent.glob(f"__pycache__/{glob.escape(path.stem)}.*.pyc"))
