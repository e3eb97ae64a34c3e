"""The course's own solutions, which a policy names: one for each piece, and a folder of broken ones.

For a piece that the policy does not name, the lab's reference solution counts. A grades folder may outlive the files,
so only the commands that run or hand out something look for them.
"""

import contextlib
import filecmp
import shutil
from collections.abc import Collection, Iterable
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labrpc.harness.wording import joined
from labrun import HOME
from labrun.installation.description import Piece
from labrun.installation.lab_files import SOLUTIONS, harness_files
from labrun.solution.locate import Solution, SolutionError, find
from labwatch.wording import shown_path


def named_pieces(g: Grading) -> list[Piece]:
    """Return the pieces for which the policy names a solution."""
    return [piece for piece in g.syllabus.pieces if piece.key in g.solutions]


def find_solution(g: Grading, piece: Piece) -> Solution:
    """Return the course's solution of a piece, or else the lab's. Raises GradingError."""
    path = g.solutions.get(piece.key) or str(g.syllabus.first.home / piece.default)
    where = f"the policy's solutions.{piece.key}" if piece.key in g.solutions else f"the lab's {piece.name}"
    try:
        solution = find(path, Path(), piece)
    except SolutionError as e:
        raise GradingError(f"{where}: {str(e).removeprefix(f'{piece.option} {path}: ')}") from None
    except OSError as e:
        raise GradingError(f"{where}: {path}: {e.strerror}") from None
    if not piece.is_one_file and [file.name for file in solution.entry_files()] != piece.entry_files:
        raise GradingError(
            f"{where}: specify a folder that contains {joined(piece.entry_files)}, as students hand it in"
        )
    return solution


def check_solutions(g: Grading) -> None:
    """Raise GradingError if the policy names a file that is missing, or that students get."""
    public = {file.resolve(): name for name, file in g.course_files().items()}
    public |= {(HOME / skeleton).resolve(): skeleton for skeleton in SOLUTIONS.values()}
    for piece in named_pieces(g):
        file = find_solution(g, piece).file
        if file.resolve() in public:
            raise GradingError(
                f"the policy's solutions.{piece.key}: students get {public[file.resolve()]}, as a skeleton or because "
                "a test needs it: specify a file that only the staff has"
            )
    if not g.broken:
        return
    broken = Path(g.broken).resolve()
    if not broken.is_dir():
        raise GradingError(f"the policy's `broken` key: there is no folder {g.broken}")
    for file, name in public.items():
        if file.is_relative_to(broken):
            raise GradingError(f"the policy's `broken` key: students get {name}: keep it out of {shown_path(broken)}")


def files_of(solution: Solution) -> list[Path]:
    """Return a solution's files, without a reference solution on which it builds."""
    return [file for file in solution.files() if file in solution.entry_files() or solution.contains(file)]


def copy_solution(solution: Solution, to: Path) -> Path:
    """Copy a solution's files below a folder, and return the value of its option there. Raises OSError.

    The solution's folder keeps its name, by which the files may import each other.
    """
    for file in files_of(solution):
        copy = to / file.relative_to(solution.root.parent)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    for path in (to, *to.rglob("*")):  # the solution may run as another user
        path.chmod(0o755 if path.is_dir() else 0o644)
    return to / solution.place.relative_to(solution.root.parent)


def secret_files(g: Grading) -> list[Path]:
    """Return the existing files of the policy's solutions, correct and broken. Raises GradingError.

    A module that students get anyway, such as one with the messages of a lab, is not among them.
    """
    main_files, others = [], []
    for piece in named_pieces(g):
        with contextlib.suppress(GradingError):  # it has moved since the grading began, or this is another machine
            solution = find_solution(g, piece)
            main_files.append(solution.file)
            others += files_of(solution)
    if g.broken:
        others += Path(g.broken).rglob("*.py")
    public = [*g.course_files().values(), *(HOME / skeleton for skeleton in SOLUTIONS.values()), *harness_files()]
    files = [*main_files, *(file for file in others if file.is_file() and not _find_equal(file, public))]
    return [file for file in dict.fromkeys(files) if file.stat().st_size]


def check_not_revealed(g: Grading, folder: Path, what: str) -> None:
    """Raise GradingError if a folder for others contains one of the `secret_files`, under any name.

    `what` names the folder, such as "the handout".
    """
    written = sorted(folder.rglob("*"))
    for file in secret_files(g):
        if copy := _find_equal(file, written):
            raise GradingError(
                f"{what} would reveal the course's {shown_path(file)} as {copy.relative_to(folder).as_posix()}: "
                "keep your solutions, and their copies, out of the lab's packages and tests"
            )


def check_tests_stay_hidden(g: Grading, folder: Path, ignored: Collection[str] = ()) -> None:
    """Raise GradingError if a folder for students contains one of the `hidden_files`, under any name.

    `ignored` are the paths in it of files that are about to be replaced or removed.
    """
    written = sorted(set(folder.rglob("*")) - {folder / name for name in ignored})
    for file in g.hidden_files():
        if file.stat().st_size and (copy := _find_equal(file, written)):
            raise GradingError(
                f"the handout would reveal the hidden {shown_path(file)} as {copy.relative_to(folder).as_posix()}: "
                "delete any copy in the lab's tests or the handout's folder, and let no other test need it"
            )


def _find_equal(file: Path, others: Iterable[Path]) -> Path | None:
    """Return one of the other files that has the same content."""
    return next((other for other in others if other.is_file() and filecmp.cmp(file, other, shallow=False)), None)
