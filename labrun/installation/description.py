"""The description of a lab, for the code that runs, checks and grades its tests.

The defaults know no protocol, so an instructor's own lab (labrun.installation.own_lab) needs only its parts and its
solution. Descriptions contain only data, because pytest reads them in every project of its environment.
"""

import posixpath
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Part:
    """A part of a lab. Its name is the marker of its tests."""

    name: str
    subject: str
    file: str  # with its tests, in Lab.tests
    trials: int = 5  # of each test in virtual time, which "Done" needs without a policy
    saves_state: bool = False  # whether servers must save their state before they answer
    current_names: tuple[str, ...] = ()  # of the parts with this subject on MIT's current pages (6.5840)
    # Tests that together reach the code that all its tests reach. With the race detector and with isolated servers,
    # "Done" needs only these of the lab's tests. If there are none, it needs all. The shortest one comes first.
    broad_tests: tuple[str, ...] = ()


@dataclass(frozen=True)
class EntryPoint:
    """A function of a solution with which the harness makes a server or a client."""

    role: str  # the harness's word for what the function makes
    name: str
    parameters: str  # for messages
    module: str = ""  # a module beside the piece's main file that may define it
    noun: str = ""  # for what it makes, in messages about fields (labwatch.state.recording.Part); by default the role
    method: str = ""  # by which the recorder recognises the object while the function makes it
    api: tuple[str, ...] = ()  # a server's documented attributes; an instructor's own lab has them in its skeleton

    def __str__(self) -> str:
        return f"{self.name}({self.parameters})"


@dataclass(frozen=True)
class File:
    """A file of a reference solution, and the skeleton that takes its place in a handout. Relative to Lab.home."""

    reference: str
    skeleton: str


@dataclass(frozen=True)
class Piece:
    """Something that a student writes, and that an option selects. It has no absolute paths, so processes exchange it.

    A piece of one file may have any name, and may be a package. A piece of several files keeps their names.
    """

    name: str  # for sentences: "your Raft"
    option: str
    help: str  # of the option
    entry_points: tuple[EntryPoint, ...]
    files: tuple[File, ...]  # the main file comes first
    usual_files: tuple[str, ...]  # where the instructions put the main file, in the order of preference
    module: str = "solution"  # the name under which the main file is loaded
    setting: str = ""  # the ini setting that may stand for the option
    package: str = ""  # the lab's package that contains the reference
    aliases: tuple[str, ...] = ()  # the lab's packages through which the piece may import its own modules
    released_digests: frozenset[str] = frozenset()  # how the SHA-256 of the entry files and their skeletons began
    skeleton_code: str = field(default="", compare=False, repr=False)  # only in an instructor's own lab

    @property
    def main_file(self) -> str:
        return self.files[0].reference

    @property
    def key(self) -> str:
        """Its name in a policy's `solutions`."""
        return self.option.removeprefix("--")

    @property
    def entry_files(self) -> list[str]:
        """The names of the files with its entry points, if it has several files."""
        modules = [f"{entry.module}.py" for entry in self.entry_points if entry.module]
        return [posixpath.basename(self.main_file), *modules]

    @property
    def is_one_file(self) -> bool:
        return len(self.files) == 1

    @property
    def default(self) -> str:
        """The value of its option that means the reference solution, relative to Lab.home."""
        return self.main_file if self.is_one_file else posixpath.dirname(self.main_file)


@dataclass(frozen=True, kw_only=True)
class Lab:
    """A lab: its parts, the pieces that students write, its harness, and the tools that know its protocol."""

    name: str
    number: int = 0  # the descriptions of one lab's parts share it; 0 for an instructor's own lab
    home: Path  # the folder to which the files of its pieces are relative
    tests: Path  # the folder with the files of its parts
    parts: tuple[Part, ...]
    pieces: tuple[Piece, ...]  # each builds on those before it; the last one is the lab's subject
    pages: tuple[str, ...] = ()  # for students: pages of the manual, or for an instructor's lab files in `home`
    optional_tests: tuple[str, ...] = ()  # a grading and --check leave them out, unless the policy gives them points

    package: str = ""  # for students, with the harness and the reference solution
    harness: str = "labrun.harness.config"  # the module with the class Trial, whose `make_config` the tests get
    attached: tuple[str, ...] = ()  # the packages in labrun.labs that extend its harness, and that a world loads
    harness_modules: tuple[str, ...] = ()  # the public modules of the lab's packages that a solution must not change
    sign_of_tests: str = ""  # a regular expression for calls of this harness, in tests that do not import `package`
    yields_parts: bool = False  # whether a course's tests on another harness keep the names of the parts for themselves
    sign_of_package: str = ""  # a text in its api.py, if projects may have a package of this name for themselves

    tools: str = "labrun.run.tools:Tools"  # "module:class" of the tools that know the lab's protocol
    shared_tools: tuple[str, ...] = ()  # other packages in labrun.labs that this lab is the first to need
    has_hunts: bool = False  # whether the tools have a plan for each part (labrun.hunt.plan)

    @property
    def subject(self) -> Piece:
        """The piece that students write in this lab."""
        return self.pieces[-1]

    @property
    def tools_packages(self) -> tuple[str, ...]:
        """The packages in labrun.labs that a handout needs for this lab, beside those of earlier labs."""
        return *self.shared_tools, self.tools.rpartition(".")[0]

    def part(self, name: str) -> Part | None:
        return next((part for part in self.parts if part.name == name), None)


def sign_of_saved_scenario(part: str) -> str:
    """Return a regular expression for a file in which a test with the marker of a hunt has a part, under any name."""
    return rf"""(?s:\A(?=.*\bmark\.hunt\().*\bmark, *["']{part}["'])"""
