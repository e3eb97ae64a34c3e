"""The project's own files: its packages, the reference solutions with their skeletons, and the harness of each lab.

Handouts, sandboxes, the lab's version and the checks of a solution all derive their files from this module.
"""

import functools
import importlib.util
from collections.abc import Iterable
from pathlib import Path

from labrun.installation.description import Lab
from labrun.installation.home import HOME as HOME
from labrun.installation.home import TESTS as TESTS
from labrun.installation.labs import LABS, PIECES

STUDENT_PACKAGES = tuple(lab.package for lab in LABS)
"""The packages into which students put their own modules."""

PACKAGES = ("labgob", "labrpc", *STUDENT_PACKAGES, "labsim", "labwatch", "labrun")
"""The lab's packages, without those for staff."""

LAB = [HOME / package for package in ("labgob", "labrpc", *STUDENT_PACKAGES)]
"""The folders of the packages that a lab test uses."""

_SHARED_ATTACHED = ("labwatch.stacks", "labrun.harness")
ATTACHED = tuple(dict.fromkeys([*_SHARED_ATTACHED, *(package for lab in LABS for package in lab.attached)]))
"""The packages of the tools that extend the harness. A world loads them, but not the packages around them."""

MANIFEST = ".lab.json"
"""The file in a handout that describes what was handed out (labgrade.handout)."""

PICTURES = "lab-pictures"
SCENARIOS = "lab-scenarios"
"""The folder in a handout to which --picture writes."""

TOOLS = "labtools"
"""The folder with the lab's packages in the handout of an instructor's own lab."""

SOLUTIONS = {file.reference: file.skeleton for piece in PIECES for file in piece.files}
"""The files of the reference solutions, each with the skeleton that takes its place in a handout. Relative to HOME."""


def module_of(file: str) -> str:
    """Return the name of the module in a file whose path is relative to HOME."""
    return file.removesuffix(".py").replace("/", ".")


def file_of(module: str) -> Path:
    """Return the file of one of the project's modules or packages."""
    path = HOME.joinpath(*module.split("."))
    return path / "__init__.py" if path.is_dir() else path.with_suffix(".py")


@functools.cache
def _modules_in(package: str) -> list[str]:
    """The modules and packages below a folder of the harness."""
    files = sorted(HOME.joinpath(*package.split(".")).rglob("*.py"))
    modules = [module_of(file.relative_to(HOME).as_posix()).removesuffix(".__init__") for file in files]
    return [module for module in modules if module != package]


def _with_modules(packages: Iterable[str]) -> list[str]:
    return [module for package in packages for module in (package, *_modules_in(package))]


SHARED_HARNESS = tuple(_with_modules(["labgob", "labrpc", *_SHARED_ATTACHED]))
"""The modules of the harness that all labs use."""


def harness_of(lab: Lab) -> tuple[str, ...]:
    """Return the modules that a solution of a lab must not change."""
    inner = [module for piece in lab.pieces if piece.package for module in _modules_in(f"{piece.package}._harness")]
    return (*SHARED_HARNESS, *lab.harness_modules, *inner, *_with_modules(lab.attached))


HARNESS = tuple(dict.fromkeys(module for lab in LABS for module in harness_of(lab)))
"""The modules of all labs' harnesses."""

BASES = {module_of(piece.main_file): HOME / piece.main_file for piece in PIECES if piece.is_one_file}
"""The reference solutions that another solution may import and build on, by their modules."""

LAB_MODULES = frozenset(
    [
        *(".".join(module.split(".")[:2]) for module in HARNESS),
        *(module_of(file) for piece in PIECES if piece.is_one_file for file in vars(piece.files[0]).values()),
    ]
)
"""The names that the lab needs in the students' packages. Only a relative import finds a student's module of one."""


def harness_files() -> list[Path]:
    """Return the Python files of the lab's packages, without solutions, skeletons and a student's own modules."""
    folders = [HOME / name / "_harness" if name in STUDENT_PACKAGES else HOME / name for name in PACKAGES]
    files = {file for folder in folders for file in folder.rglob("*.py") if not file.is_relative_to(TESTS)}
    return sorted(files.union(map(file_of, (*HARNESS, *STUDENT_PACKAGES))))


def has_references() -> bool:
    """Whether this copy of the lab has the reference solutions. A handout has the student's files in their place."""
    return (HOME / "labgrade").is_dir() and all((HOME / file).is_file() for file in SOLUTIONS)


def install_command(target: str = ".") -> str:
    """Return the command that installs a folder in this environment. An environment that uv has made has no pip."""
    installer = "python -m pip" if importlib.util.find_spec("pip") else "uv pip"
    return f"{installer} install -e {target}"
