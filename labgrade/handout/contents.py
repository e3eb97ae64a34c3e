"""Make the folder that students get.

A handout contains the packages, tools, tests and pages (labgrade.handout.handout_pages) that its parts need, and the
skeletons in the places of the solutions. It contains neither solutions nor `labgrade`, and of this project's own tests
only those of labgob and labrpc. README.md and pyproject.toml come from `templates/`, and the settings for editors
from labgrade.handout.editor_settings.

The handout of an instructor's own lab has the layout of the lab's folder (labgrade.base.own_lab_files), and this
project's packages in the folder TOOLS.
"""

import functools
import json
import re
import shutil
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from labgrade.base.container import Container
from labgrade.base.course_files import files_of_tests
from labgrade.base.course_solutions import check_not_revealed, check_tests_stay_hidden
from labgrade.base.errors import GradingError
from labgrade.base.own_lab_files import given_modules, public_files
from labgrade.base.package_files import stray_files
from labgrade.base.paths import DOCS, HARNESS_TESTS, lab_tests
from labgrade.base.policy import Grading
from labgrade.base.scratch import scratch_folder
from labgrade.base.syllabus import Syllabus
from labgrade.handout import lab_copy, workflow_files
from labgrade.handout.editor_settings import add_debug_test, write_editor_settings
from labgrade.handout.handout_pages import for_handout
from labgrade.handout.readme import README, CourseRules, readme_of_own_lab, readme_of_project
from labgrade.handout.updates import digest_of, is_unchanged, merge, read_manifest
from labrun.installation.description import Lab
from labrun.installation.lab_files import MANIFEST, TESTS, TOOLS
from labrun.installation.labs import LABS
from labrun.installation.own_lab import FILE_NAME
from labrun.installation.version import OLDEST_PYTHON, digests_of_harness, digests_of_tests, lab_version, running_python
from labrun.session.command_line.handout import digests_of_apis
from labwatch.wording import listed

GRADERS_DEPENDENCIES = ("jinja2", "pyyaml", "charset-normalizer", "dateparser")  # a handout does not need them
TESTS_OF_HARNESS = {  # by their names in a handout. They need no helper, and pyproject.toml puts them into the wheel
    "test_labgob.py": HARNESS_TESTS / "test_labgob/test_labgob.py",
    "test_labrpc.py": HARNESS_TESTS / "test_labrpc/test_labrpc.py",
}


@dataclass(frozen=True)
class Handout:
    """The contents of a handout."""

    part: str = ""  # the last part whose tests are included; by default the last one of the first lab
    tests: Sequence[Path] = ()  # additional lab tests, written by the course
    harness: bool = True  # include the tests of the harness, except for an instructor's own lab
    grading: Grading | None = None  # described in the README
    names: Mapping[str, str] = field(default_factory=dict)  # the tests that `grading` selects, with their parts
    syllabus: Syllabus = field(default_factory=Syllabus)
    container: Container | None = field(default_factory=Container)  # None if the course does not use Gradescope
    kept: Collection[Lab] = ()  # the labs of this project that a student's folder has already
    kept_files: Mapping[str, Path] = field(default_factory=dict)  # of the course's tests in such a folder
    workflow: bool = False  # include the GitHub workflow, which scores each push by `grading`

    @property
    def parts(self) -> list[str]:
        """The parts whose tests are included."""
        return self.syllabus.parts_until(self.part or self.syllabus.first.parts[-1].name)

    @property
    def tests_folder(self) -> str:
        """The folder of the tests in the handout: empty, or with a slash at its end."""
        return "" if self.syllabus.own_lab else "tests/"

    @functools.cached_property
    def _course_files(self) -> dict[str, Path]:
        """The course's own tests with their helpers and data, by their paths in the folder of the tests."""
        return {**self.kept_files, **files_of_tests(self.tests)}

    @functools.cached_property
    def _files_outside_packages(self) -> list[Path]:
        """The tests and the course's other files, which may need a module that the course has added to a package."""
        if lab := self.syllabus.own_lab:
            return list(public_files(self._up_to_last_part(lab), self.tests).values())
        lab_files = [file for file in lab_tests() if file.name not in self._omitted_tests]
        return [*lab_files, *self._course_files.values()]

    @property
    def _omitted_tests(self) -> set[str]:
        """The files of the later parts."""
        return {part.file for part in self.syllabus.parts.values() if part.name not in self.parts}

    @property
    def _packages_folder(self) -> str:
        """The folder of this project's packages in the handout: empty, or with a slash at its end."""
        return f"{TOOLS}/" if self.syllabus.own_lab else ""

    @property
    def _manifest(self) -> str:
        """The path of the manifest, which the lab finds beside its packages."""
        return self._packages_folder + MANIFEST

    @functools.cached_property
    def _omitted(self) -> list[Lab]:
        """The labs of this project that come after the last one that students need."""
        needed = [LABS[0], *self.kept, *self.syllabus.labs_with([*self.parts, *self.names.values()])]
        last = max(lab.number for lab in LABS if lab in needed or self._is_mentioned(lab))
        return [lab for lab in LABS if lab.number > last]

    def _is_mentioned(self, lab: Lab) -> bool:
        """Whether the course's own files name a lab's package or parts, and so may need the lab."""
        if lab.yields_parts:  # then the names may mean a lab of the course's own
            return False
        own = self.syllabus.own_lab
        files = (public_files(self._up_to_last_part(own), self.tests) if own else self._course_files).values()
        words = [lab.package, *(part.name for part in lab.parts)]
        return any(word.encode() in file.read_bytes() for file in files if file.suffix == ".py" for word in words)

    @property
    def _labs(self) -> list[Lab]:
        """The labs whose skeletons are included."""
        return [lab for lab in self.syllabus.labs if lab not in self._omitted]

    @property
    def _solution_files(self) -> set[str]:
        return {file.reference for lab in self._labs for file in lab.subject.files}

    def make(self, destination: Path) -> list[str]:
        """Write a new folder and return lines that describe it. Raises GradingError."""
        if destination.exists() and (not destination.is_dir() or any(destination.iterdir())):
            raise GradingError(f"{destination} exists already: name a new folder")
        try:
            with scratch_folder() as scratch:
                self._write(scratch / "lab")
                _copy_whole(scratch / "lab", destination)
        except OSError as e:
            raise GradingError(f"cannot write the handout: {e}") from None
        first, last = self.parts[0], self.parts[-1]
        contents = [f"the tests of part {first}" if first == last else f"the tests of parts {first} to {last}"]
        if lab := self.syllabus.own_lab:
            usual = {FILE_NAME, lab.subject.files[0].skeleton, *lab.pages, *(part.file for part in lab.parts)}
            contents += [name for name in public_files(self._up_to_last_part(lab), self.tests) if name not in usual]
        else:
            contents += [
                self.tests_folder + name for name in dict.fromkeys([*self._added_tests(), *self._course_files])
            ]
            contents += [] if self.harness else ["without the tests of the harness"]
        solution = destination / self.syllabus.piece.main_file
        lines = [
            f"{destination}: the lab for students, with {', '.join(contents)}",
            f"students write {solution}; all tests fail until then. Try it there: pytest -m {first} --check -x",
        ]
        graded = [part for part in self.parts if part in self.names.values()]
        if graded and graded[-1] != last and not self.part:
            lines.append(
                f"the policy grades nothing after {graded[-1]}; --part {graded[-1]} leaves out the later parts"
            )
        return lines + self._describe_strays()

    def _added_tests(self) -> list[str]:
        """Return the files that a course has put among the lab's tests. The grader runs them, so students get them."""
        usual = {part.file for part in self.syllabus.parts.values()}
        return [file.relative_to(TESTS).as_posix() for file in lab_tests() if file.name not in usual]

    def _describe_strays(self) -> list[str]:
        strays = stray_files(self._files_outside_packages)
        return [f"left out, because neither the lab nor a test needs them: {listed(strays)}"] if strays else []

    def update(self, destination: Path) -> list[str]:
        """Update a student's folder to this lab and return lines that describe the changes. Raises GradingError."""
        try:
            manifest = read_manifest(destination, self._manifest)
            stored = manifest.get("grading")
            rules = CourseRules.from_stored(stored) if stored else CourseRules.in_readme(destination)
            manifest["files"] = workflow_files.unlisted_digests(destination, rules) | dict(manifest["files"])
            updated = self._keeping(destination, manifest["files"])
            if workflow_files.POLICY in manifest["files"]:
                updated = updated._with_workflow()
            protected = updated._solution_files
            if not self.grading:  # the workflow keeps its policy, as the README keeps its rules
                protected.add(workflow_files.POLICY)
            if self.grading:  # an update keeps the solution's files, and the staff may have tried its own there
                check_not_revealed(self.grading, destination, "the handout")
                replaced = [name for name in manifest["files"] if is_unchanged(destination, name, manifest["files"])]
                check_tests_stay_hidden(self.grading, destination, ignored=replaced)
            with scratch_folder() as scratch:
                updated._write(scratch / "lab", rules)
                lines = merge(scratch / "lab", destination, self._manifest, manifest, protected)
            lines += add_debug_test(destination, is_own_lab=bool(self.syllabus.own_lab))
            if (destination / workflow_files.OLD_CLASSROOM).is_dir():
                lines.append(f"the workflow in {workflow_files.OLD_CLASSROOM} is not updated: make a new template")
            return lines + updated._describe_strays()
        except OSError as e:
            raise GradingError(f"cannot update the handout: {e}. Fix this, and rerun the command to resume") from None
        except ValueError, KeyError, TypeError:
            advice = f"make a new handout, and copy your {self.syllabus.piece.name}"
            raise GradingError(f"{destination / self._manifest} is damaged: {advice}") from None

    def _with_workflow(self) -> Handout:
        """Return this handout as `classroom` makes it: with all graded tests, and without Gradescope's usual limits."""
        graded = workflow_files.parts_of_labs(self.grading, self.names) if self.grading else []
        container = None if self.container == Container() else self.container
        return replace(
            self, workflow=True, part=self.syllabus.in_order([*self.parts, *graded])[-1], container=container
        )

    def _keeping(self, folder: Path, before: dict[str, str]) -> Handout:
        """Return this handout with the labs, parts and course's tests of a student's folder with the files `before`.

        A folder without tests of the harness gets none. Without a later lab's pages, a file with the name of that lab's
        tests is the course's own. A test that the policy now hides is not kept.
        """
        syllabus = self.syllabus
        labs = [syllabus.first, *(lab for lab in syllabus.labs[1:] if f"docs/{lab.pages[0]}" in before)]
        parts = {f"{self.tests_folder}{part.file}": part.name for lab in labs for part in lab.parts}
        had = [part for file, part in parts.items() if file in before]
        own = [name for name in before if re.fullmatch(rf"{self.tests_folder}test_[^/]+", name) and name not in parts]
        hidden = self.grading.hidden_tests if self.grading else []
        own = [name for name in own if Path(name).name not in hidden]
        tests, files = [], {}
        if syllabus.own_lab:
            tests = [syllabus.first.tests / name for name in own if (syllabus.first.tests / name).is_file()]
        else:
            files = files_of_tests(folder / name for name in own)
        return replace(
            self,
            part=syllabus.in_order([self.parts[-1], *had])[-1],
            tests=[*tests, *self.tests],
            kept_files={name: file for name, file in files.items() if is_unchanged(folder, f"tests/{name}", before)},
            harness=self.harness and any(name.startswith("tests/harness/") for name in before),
            kept=[lab for lab in LABS if f"{self._packages_folder}{lab.package}/api.py" in before],
        )

    def _write(self, to: Path, earlier: CourseRules | None = None) -> None:
        """Write the handout. Without a policy, its README has the rules of an `earlier` one."""
        if self.grading:
            rules = CourseRules.of(self.grading, self.names, self.container)
        else:
            rules = earlier or CourseRules(python=running_python())
        if lab := self.syllabus.own_lab:
            self._write_own_lab(to, self._up_to_last_part(lab))
            readme = readme_of_own_lab(self.syllabus, self.parts, rules, TOOLS)
        else:
            self._write_labs_of_project(to)
            readme = readme_of_project(self.syllabus, self.parts, rules, harness=self.harness)
        (to / README).write_text(readme, encoding="utf-8")
        for name, template in ((".gitignore", "gitignore.in"), ("conftest.py", "conftest.py.in")):
            if not (to / name).exists():
                shutil.copyfile(lab_copy.TEMPLATES / template, to / name)
        write_editor_settings(to, self.parts, is_own_lab=bool(self.syllabus.own_lab))
        if rules.python:  # only uv reads this file. pyenv also obeys .python-version, and fails without that version
            (to / ".python-versions").write_text(f"{rules.python}\n", encoding="utf-8")
        if self.workflow:
            workflow_files.write_programs(to, rules.python or OLDEST_PYTHON)
            if self.grading:
                workflow_files.write_policy(to, self.tests_folder, self.grading, self.names)
        if self.grading:
            check_not_revealed(self.grading, to, "the handout")
            check_tests_stay_hidden(self.grading, to)
        harness, packages = digests_of_harness(), to / self._packages_folder
        manifest = {
            "lab": lab_version(),
            "files": _digests(to, omit=self._solution_files),
            "tests": digests_of_tests(),
            "omitted": {name: digest for name, digest in harness.items() if not (packages / name).exists()},
            "apis": digests_of_apis(packages),
            "grading": asdict(rules),
        }
        (to / self._manifest).write_text(json.dumps(manifest, indent=1))

    def _write_labs_of_project(self, to: Path) -> None:
        syllabus, parts = self.syllabus, self.parts
        lab_copy.write_packages(to, self._omitted, self._files_outside_packages)
        for marker in to.glob("*/py.typed"):  # a type checker reads the packages as a part of the student's project
            marker.unlink()
        lab_copy.write_tests(to / "tests", omit=self._omitted_tests)
        lab_copy.write_pyproject(to, self._omitted, unneeded=GRADERS_DEPENDENCIES)
        for lab in self._labs:
            for file in lab.subject.files:
                shutil.copyfile(to / file.skeleton, to / file.reference)
        lab_copy.copy_files(self._course_files, to / "tests")
        if self.harness:
            lab_copy.copy_files(TESTS_OF_HARNESS, to / "tests" / "harness")
        (to / "docs").mkdir()
        pages = syllabus.pages_of(parts)
        for name in pages:
            if name.endswith(".md"):
                page = for_handout((DOCS / name).read_text(encoding="utf-8"), pages, parts)
                (to / "docs" / name).write_text(page, encoding="utf-8")
            else:
                (to / "docs" / name).write_bytes((DOCS / name).read_bytes())

    def _write_own_lab(self, to: Path, lab: Lab) -> None:
        """The skeleton takes the solution's place. If it has a folder of its own, its modules come with it."""
        (main,) = lab.subject.files
        if not main.skeleton:
            raise GradingError(f"{lab.home / FILE_NAME} has no `skeleton` key: set it to the students' starter file")
        skeleton = lab.home / main.skeleton
        files = {name: file for name, file in public_files(lab, self.tests).items() if file != skeleton}
        files[main.reference] = skeleton
        if skeleton.parent != lab.home:
            for name, file in given_modules(lab, self.tests).items():
                if file.is_relative_to(skeleton.parent):
                    files[str(Path(main.reference).parent / name)] = files.pop(file.relative_to(lab.home).as_posix())
        lab_copy.copy_files(files, to)
        lab_copy.write_packages(to / TOOLS, self._omitted, self._files_outside_packages)
        lab_copy.write_pyproject(to, self._omitted, unneeded=GRADERS_DEPENDENCIES, packages=TOOLS, tests=".")

    def _up_to_last_part(self, lab: Lab) -> Lab:
        return replace(lab, parts=tuple(part for part in lab.parts if part.name in self.parts))


def _copy_whole(folder: Path, to: Path) -> None:
    """Copy a folder's files into an empty or new one. After an error it is empty, so that the same command works."""
    files = {str(path.relative_to(folder)): path for path in folder.rglob("*") if path.is_file()}
    try:
        lab_copy.copy_files(files, to)
    except BaseException:
        for entry in folder.iterdir():
            if entry.is_dir():
                shutil.rmtree(to / entry.name, ignore_errors=True)
            else:
                (to / entry.name).unlink(missing_ok=True)
        raise


def _digests(folder: Path, omit: Collection[str]) -> dict[str, str]:
    """The digests of the files in a folder, by their paths."""
    files = {str(path.relative_to(folder)): path for path in sorted(folder.rglob("*")) if path.is_file()}
    return {name: digest_of(path) for name, path in files.items() if name not in omit}
