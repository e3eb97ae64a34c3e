"""The solutions that the command line and the ini file choose, for each lab of a run."""

import tomllib
from pathlib import Path

import pytest

from labrun.installation.description import Lab, Piece
from labrun.installation.lab_files import has_references
from labrun.installation.labs import DEFAULT_LAB, LABS, PIECES
from labrun.installation.own_lab import FILE_NAME, OPTION
from labrun.session.command_line.options import get_option, words_of
lazy from labrun.solution.in_folder import Folder, TooMuchSource
lazy from labrun.solution.locate import Solution, find
lazy from labrun.solution.solutions import Solutions

SOLUTION_OPTIONS = (*(piece.option for piece in PIECES), OPTION)

_OWN_LAB = pytest.StashKey[Lab | None]()


class ChosenSolutions:
    """Finds a solution when a lab first needs it, because a sandbox has only the pieces of the graded lab."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._found: dict[tuple[Piece, Path, bool], Solution] = {}

    def of(self, lab: Lab) -> Solutions:
        """Return the solutions for a lab's tests. Raises SolutionError."""
        solutions = []
        for piece in lab.pieces:
            key = piece, lab.home, piece == lab.subject
            if key not in self._found:
                self._found[key] = self._find(lab, piece)
            solutions.append(self._found[key])
        return Solutions(lab, tuple(solutions))

    def words(self) -> list[str]:
        """Return the options that choose solutions, with their values."""
        return [word for option in SOLUTION_OPTIONS for word in words_of(self._config, option)]

    def _find(self, lab: Lab, piece: Piece) -> Solution:
        config = self._config
        if what := self._named_by_option(piece):
            return find(what, config.invocation_params.dir, piece)
        ini_folder = config.inipath.parent if config.inipath else config.rootpath
        if piece.setting and (what := config.getini(piece.setting)):
            return find(what, ini_folder, piece)
        if piece in PIECES and has_references():  # a pass of the reference must not be taken for one of the user's
            if what := _ignored_setting(config, piece):
                return find(what, config.rootpath, piece)
            name = piece.usual_files[-1]  # the guide suggests it, as in myraft.py or mykv/server.py
            for folder in (config.invocation_params.dir, config.rootpath):
                if piece == lab.subject and (folder / name).is_file():
                    return find(name.partition("/")[0], folder, piece)
        is_in_tree = bool(piece.package) and (ini_folder / piece.main_file).is_file()  # the tree in which the tests run
        return find(piece.default, ini_folder if is_in_tree else lab.home, piece)

    def _named_by_option(self, piece: Piece) -> str | None:
        """Return the value of a piece's option, or the folder of another piece if it contains this one, too."""
        if what := get_option(self._config, piece.option):
            return str(what)
        for other in (lab.subject for lab in LABS if piece in lab.pieces[:-1]):
            folder = get_option(self._config, other.option)
            if folder and _contains(self._config.invocation_params.dir / folder, piece):
                return str(folder)
        return None


def _ignored_setting(config: pytest.Config, piece: Piece) -> str | None:
    """Return the solution that pyproject.toml names. Another configuration file takes the place of all its settings."""
    try:
        table = tomllib.loads((config.rootpath / "pyproject.toml").read_text("utf-8"))["tool"]["pytest"]
        return str(table.get("ini_options", table)[piece.setting])
    except OSError, ValueError, LookupError:
        return None


def _contains(folder: Path, piece: Piece) -> bool:
    """Whether the folder of another piece's solution has a solution of this piece, too."""
    if piece.is_one_file:
        return any((folder / name).is_file() for name in piece.usual_files)

    files = Folder.on_disk(folder)
    try:
        return any(piece in files.pieces_in(name) for name in files.find(piece).candidates)
    except TooMuchSource, OSError:
        return True  # `find` reports it


def is_chosen(config: pytest.Config, piece: Piece) -> bool:
    """Whether an option or the ini file names a solution for a piece."""
    return bool(get_option(config, piece.option) or (piece.setting and config.getini(piece.setting)))


def set_own_lab(config: pytest.Config, lab: Lab | None) -> None:
    """Note the instructor's own lab whose tests the command line means."""
    config.stash[_OWN_LAB] = lab


def own_lab(config: pytest.Config) -> Lab | None:
    """Return the instructor's own lab that a run is about, or None in a run of this project's labs."""
    return config.stash.get(_OWN_LAB, None)


def main_lab(config: pytest.Config) -> Lab:
    """Return the lab that a run is about: an instructor's own, or the last one whose solution an option names.

    Raises pytest.UsageError for the option of another lab's solution.
    """
    named = [lab for lab in LABS if get_option(config, lab.subject.option)]
    if lab := own_lab(config):
        if named:
            raise pytest.UsageError(f"{named[0].subject.option} does not apply to {lab.name}: write {OPTION}")
        return lab
    if get_option(config, OPTION):
        usual = DEFAULT_LAB.subject
        raise pytest.UsageError(
            f"{OPTION} needs a lab with a {FILE_NAME}: run pytest in its folder, or for a {usual.name} write "
            f"{usual.option}"
        )
    return named[-1] if named else DEFAULT_LAB
