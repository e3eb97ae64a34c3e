"""Make the folder that students get, a template repository of it, and the folder that an autograder installs.

A handout contains the lab, its tests, the manual's pages for students (labgrade.handout.handout_pages), and the
skeleton as `raft/raft.py`. It does not contain solutions, `labgrade` or `tests/harness/staff`. README.md and
pyproject.toml come from `templates/`.

`.lab.json` stores the lab's version, the rules of grading and a digest of each file. `update` uses it to recognise
files that the student has not changed. It replaces these, or removes them if the new lab lacks them. The student's own
files stay, and the new version of a changed file is written beside it as `NAME.new`. `raft/raft.py` and the service of
lab 3 always belong to the student.
"""

from __future__ import annotations

import hashlib
import importlib.metadata
import json
import re
import shutil
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from string import Template
from typing import Any

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.paths import DOCS, HARNESS_TESTS, lab_tests
from labgrade.base.policy import Grading, in_order, in_words, parts_in_words
from labgrade.base.scratch import replace_file, scratch_folder
from labgrade.handout.handout_pages import for_handout
from labrpc.harness.wording import listed
from labrun import HOME, PACKAGES, TESTS
from labrun.lab_files import MANIFEST, RAFT_FILE, SOLUTIONS
from labrun.labs import with_parts
from labrun.parts import ALL_PARTS, PARTS, file_of_part, is_service_test
from labrun.scoring import Policy
from labrun.version import digests_of_tests, lab_version

TEMPLATES = Path(__file__).parent / "templates"
PAGES = (
    "assignment.md",
    "students.md",
    "check.md",
    "from-go.md",
    "virtual-time.md",
    "races.md",
    "rules.md",
    "hunting.md",
)
HAND_IN_SERVICE = " For lab 3, hand in the folders `raft` and `kvraft`."
SERVICE_PAGE = "| [Key/value service](docs/kvraft.md) | lab 3: the task of each part, its tests, limits and traps |\n"
EXCLUDED = ("__pycache__", "*.pyc", "staff", "lab", "docs", "harness_tests")  # only a wheel has the last three
GRADERS_DEPENDENCIES = ("jinja2",)  # a handout does not need them
GRADED = "## How you are graded"
HARNESS = """
## Tests of the lab itself

`pytest tests/harness` tests the code that judges your Raft. You do not need to run it.
"""


@dataclass(frozen=True)
class Rules:
    """How a course grades, as its handout says."""

    text: str = ""  # the section of the README
    tests: Sequence[str] = ()  # that are graded
    policy: Policy | None = None  # for the estimate of --check; earlier releases did not store it

    @classmethod
    def of(cls, g: Grading, tests: Mapping[str, str]) -> Rules:
        points = {test: g.worth(test) for test in tests}
        hunt_cost = g.hunt_cost if g.hunt else 0
        policy = Policy(g.mode, g.paper, g.scoring, points, hunt_cost, g.extended_rules == "count", dict(tests))
        return cls(in_words(g, tests), list(tests), policy)

    @property
    def parts(self) -> list[str]:
        """The parts that are graded."""
        return in_order(with_parts(self.tests, self.policy.parts if self.policy else {}).values())


@dataclass(frozen=True)
class Handout:
    """The contents of a handout."""

    part: str = "2D"  # the last part whose tests are included
    tests: Sequence[Path] = ()  # additional lab tests, written by the course
    harness: bool = True  # include the tests of the harness
    grading: Grading | None = None  # described in the README
    names: Mapping[str, str] = field(default_factory=dict)  # the tests that `grading` selects, with their parts

    def make(self, destination: Path) -> list[str]:
        """Write a new folder and return lines that describe it. Raises GradingError."""
        if destination.exists() and (not destination.is_dir() or any(destination.iterdir())):
            raise GradingError(f"{destination} exists already: name a new folder")
        try:
            self._write(destination)
        except OSError as e:
            raise GradingError(f"cannot write the handout: {e}") from None
        parts = "part 2A" if self.part == "2A" else f"parts 2A to {self.part}"
        own = "".join(f", tests/{test.name}" for test in self.tests)
        harness = "" if self.harness else ", without the tests of the harness"
        return [
            f"{destination}: the lab for students, with the tests of {parts}{own}{harness}",
            f"students write {destination / RAFT_FILE}; all tests fail until then. Try it there: pytest -m 2A --sim",
        ]

    def update(self, destination: Path) -> list[str]:
        """Update a student's folder to this lab and return lines that describe the changes. Raises GradingError."""
        try:
            manifest = _manifest_of(destination)
            before = dict(manifest["files"])
            # The folder keeps its parts and the course's own tests, and gets no tests of the harness if it has none.
            has_lab_3 = "docs/kvraft.md" in before  # otherwise a test_3a.py is the course's own
            parts = {f"tests/{file_of_part(part)}": part for part in (ALL_PARTS if has_lab_3 else PARTS)}
            own = [name for name in before if re.fullmatch(r"tests/[^/]+", name) and name not in parts]
            updated = replace(
                self,
                part=max([self.part, *(part for test, part in parts.items() if test in before)]),
                tests=[*(destination / name for name in own if _is_unchanged(destination, name, before)), *self.tests],
                harness=self.harness and any(name.startswith("tests/harness/") for name in before),
            )
            with scratch_folder() as scratch:
                stored = manifest.get("grading")
                updated._write(
                    scratch / "lab", msgspec.convert(stored, Rules) if stored else _rules_in_readme(destination)
                )
                return _merge(scratch / "lab", destination, before, str(manifest["lab"]))
        except OSError as e:
            raise GradingError(f"{e.filename}: {e.strerror}: --update needs a folder made by handout") from None
        except (ValueError, KeyError, TypeError):
            raise GradingError(f"{destination / MANIFEST} is damaged: make a new handout, and copy your Raft") from None

    def _write(self, to: Path, earlier: Rules | None = None) -> None:
        """Write the handout. Without a policy, its README has the rules of an `earlier` one."""
        parts = [part for part in ALL_PARTS if part <= self.part]
        later = {file_of_part(part) for part in ALL_PARTS if part not in parts}
        _write_lab(to, to / "tests", omit=later)
        _write_pyproject(to, omit=GRADERS_DEPENDENCIES)
        for solution, skeleton in SOLUTIONS.items():
            shutil.copyfile(to / skeleton, to / solution)
        for test in self.tests:
            shutil.copyfile(test, to / "tests" / test.name)
        if self.harness:
            shutil.copytree(HARNESS_TESTS, to / "tests" / "harness", ignore=shutil.ignore_patterns(*EXCLUDED))
        shutil.copyfile(TEMPLATES / "gitignore.in", to / ".gitignore")
        shutil.copyfile(TEMPLATES / "conftest.py.in", to / "conftest.py")
        (to / "docs").mkdir()
        lab_3 = is_service_test(self.part)
        pages = [*PAGES, *(["kvraft.md"] if lab_3 else [])]
        for name in pages:
            page = for_handout((DOCS / name).read_text(encoding="utf-8"), pages, parts)
            (to / "docs" / name).write_text(page, encoding="utf-8")
        rows = "\n".join(f"| {part} | {ALL_PARTS[part]} | `pytest -m {part}` |" for part in parts)
        rules = Rules.of(self.grading, self.names) if self.grading else earlier or Rules()
        more = f"\n{GRADED}\n\n{rules.text}\n" * bool(rules.text) + HARNESS * self.harness
        service = {"hand_in_service": HAND_IN_SERVICE * lab_3, "service_page": SERVICE_PAGE * lab_3}
        _fill_in("README.md", to, parts=rows, graded=_say_graded_parts(rules.parts, to / "tests"), more=more, **service)
        files = {str(path.relative_to(to)): _digest(path) for path in sorted(to.rglob("*")) if path.is_file()}
        for solution in SOLUTIONS:
            del files[solution]
        manifest = {"lab": lab_version(), "files": files, "tests": digests_of_tests(), "grading": asdict(rules)}
        (to / MANIFEST).write_text(json.dumps(manifest, indent=1))


def handout(destination: Path) -> None:
    """Write a handout with the default contents. The first release had this function."""
    Handout().make(destination)


def write_autograder(to: Path) -> None:
    """Write the folder that an autograder installs with pip: the lab and its grader. Raises OSError."""
    _write_lab(to, to / "labrun" / "lab")
    _write_pyproject(to)
    shutil.copytree(HOME / "labgrade", to / "labgrade", ignore=shutil.ignore_patterns(*EXCLUDED))


def _write_lab(to: Path, tests: Path, omit: Collection[str] = ()) -> None:
    """Write the packages without the solution, and the lab's tests except those in `omit`."""
    for name in PACKAGES:
        shutil.copytree(HOME / name, to / name, ignore=shutil.ignore_patterns(*EXCLUDED))
    for solution in SOLUTIONS:
        (to / solution).unlink()
    for file in lab_tests():
        if file.name not in omit:
            target = tests / file.relative_to(TESTS)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, target)


def _write_pyproject(to: Path, omit: tuple[str, ...] = ()) -> None:
    """Write pyproject.toml with the lab's dependencies, except the packages in `omit`."""
    declared = importlib.metadata.requires("raft-lab") or []
    needed = [line for line in declared if "extra ==" not in line and not line.lower().startswith(omit)]
    _fill_in("pyproject.toml", to, version=importlib.metadata.version("raft-lab"), dependencies='", "'.join(needed))


def _fill_in(name: str, to: Path, **values: str) -> None:
    text = Template((TEMPLATES / f"{name}.in").read_text(encoding="utf-8")).substitute(values)
    (to / name).write_text(text, encoding="utf-8")


def _manifest_of(destination: Path) -> dict[str, Any]:
    """Read the manifest of a student's folder. The first release wrote none, so templates/ has one for it."""
    manifest, labgrade = destination / MANIFEST, destination / "labgrade"
    if not manifest.exists() and (labgrade / "plugin.py").exists() and not (labgrade / "__main__.py").exists():
        manifest = TEMPLATES / "first_release.json"
    return dict(json.loads(manifest.read_text()))


def _merge(new: Path, old: Path, before: dict[str, str], version: str) -> list[str]:
    """Update the folder `old` with the files of `new`. `before` has the digests of the files that were handed out."""
    files = [str(path.relative_to(new)) for path in sorted(new.rglob("*")) if path.is_file()]
    updated, removed, kept = [], [], []
    for name in files:
        now = _digest(old / name) if (old / name).is_file() else None
        if name == MANIFEST or now == _digest(new / name) or (now and name in SOLUTIONS):
            continue
        if now is None or _is_unchanged(old, name, before):
            (old / name).parent.mkdir(parents=True, exist_ok=True)
            replace_file(old / name, (new / name).read_bytes())
            updated.append(name)
        else:
            replace_file(old / f"{name}.new", (new / name).read_bytes())
            kept.append(f"{name}.new")
    for name in sorted(before.keys() - set(files)):
        if _is_unchanged(old, name, before):
            (old / name).unlink()
            removed.append(name)
            if not any((old / name).parent.iterdir()):
                (old / name).parent.rmdir()
    # Last, because the old one is needed to repeat an interrupted update
    replace_file(old / MANIFEST, (new / MANIFEST).read_bytes())
    changes = {"updated": updated, "removed": removed, "changed by the student, so the new version is in": kept}
    lines = [f"{what}: {listed(names)}" for what, names in changes.items() if names]
    if "pyproject.toml" in updated:
        lines.append("install it again, in its folder: python -m pip install -e .")
    return [f"{old}: from lab {version} to {lab_version()}", *(lines or ["nothing has changed"])]


def _is_unchanged(folder: Path, name: str, before: dict[str, str]) -> bool:
    """Whether a student's folder has the file `name` as it was handed out."""
    file = folder / name
    # Earlier releases stored the digest of a file with the line ends of Windows as it was
    return file.is_file() and before.get(name) in (_digest(file), hashlib.sha256(file.read_bytes()).hexdigest())


def _digest(file: Path) -> str:
    """A digest of a file's content. Git may have given a text the line ends of Windows, which is no change."""
    content = file.read_bytes()
    is_text = b"\0" not in content
    return hashlib.sha256(content.replace(b"\r\n", b"\n") if is_text else content).hexdigest()


def _say_graded_parts(parts: Sequence[str], folder: Path) -> str:
    """Say which parts are graded, given the graded tests and the handout's folder of tests."""
    if not parts:
        return "Your course tells you which parts are graded."
    said = f"The tests of {parts_in_words(parts)} are graded: see [How you are graded](#how-you-are-graded)."
    if later := [part for part in parts if not (folder / file_of_part(part)).exists()]:
        said += f" The lab's tests of {parts_in_words(later)} are not in this handout."
    return said


def _rules_in_readme(folder: Path) -> Rules:
    """Read the rules from the README of an earlier release's handout, whose manifest lacks them."""
    readme = folder / "README.md"
    text = readme.read_text(encoding="utf-8", errors="replace") if readme.is_file() else ""
    found = re.search(rf"^{re.escape(GRADED)}\n\n(.*?)\n*(?=^## |\Z)", text, re.DOTALL | re.MULTILINE)
    return Rules(found[1], re.findall(r"^\| (Test\w+) \|", found[1], re.MULTILINE)) if found else Rules()
