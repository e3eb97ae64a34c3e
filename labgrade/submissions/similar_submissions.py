"""Find submissions whose code differs only in names, texts, comments and layout.

Each submission has the outlines of its graded files (labrun.solution.parsed_file). Short files, and those that the lab
gives to students, are no evidence.
"""

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from labgrade.base.course_solutions import files_of
from labgrade.base.own_lab_files import public_files
from labgrade.base.syllabus import Syllabus
from labrun.solution.locate import Solution
from labrun.solution.parsed_file import Outline, outline_of

LEAST = 500  # nodes of a syntax tree; the lab's skeleton has 388
REFERENCE = "the lab's reference solution"
OF_COURSE = "the course's solution"


def long_outlines(outlines: Iterable[Outline]) -> list[str]:
    """Return the digests of the outlines that are long enough to be evidence."""
    return [outline.digest for outline in outlines if outline.nodes >= LEAST]


def _outlines_of(files: Iterable[Path]) -> list[str]:
    return long_outlines(outline_of(file.read_bytes()) for file in files if file.suffix == ".py" and file.is_file())


def outlines_of_solution(solution: Solution) -> list[str]:
    """The outlines of the files of a course's solution."""
    return _outlines_of(files_of(solution))


def alike(
    outlines: Mapping[str, Iterable[str]],
    syllabus: Syllabus,
    of_course: Iterable[Iterable[str]] = (),
    parts: Collection[str] = (),
) -> list[list[str]]:
    """Groups of submissions that share a file, from the outlines of each submission's files. Raises GradingError.

    `of_course` are the outlines of each of the course's solutions. The reference of a later lab is evidence only if the
    graded `parts` include that lab, because a clone of this project contains it.
    """
    given: set[str] = set()
    if own_lab := syllabus.own_lab:
        given.update(_outlines_of(public_files(own_lab).values()))
    sharing: dict[str, list[str]] = {}
    for lab in syllabus.labs:
        references = _outlines_of(lab.home / file.reference for file in lab.subject.files)
        given.update(_outlines_of(lab.home / file.skeleton for file in lab.subject.files if file.skeleton))
        if lab is syllabus.first or lab in syllabus.labs_with(parts):
            sharing |= {digest: [REFERENCE] for digest in references}
        else:
            given.update(references)
    sharing |= {digest: [OF_COURSE] for solution in of_course for digest in solution}
    for name, own in outlines.items():
        for digest in dict.fromkeys(own):
            if digest and digest not in given:
                sharing.setdefault(digest, []).append(name)
    groups = dict.fromkeys(tuple(names) for names in sharing.values() if len(names) > 1)
    return list(map(list, groups))
