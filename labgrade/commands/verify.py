"""`verify`: show that the course's solution gets full points under a policy, and that the skeleton does not.

Both are graded as submissions are: with the policy's tests, trials, hunts, limits and sandbox. The solution and the
course's tests run from copies with only the files that a handout or an autograder would get. A hidden test must use
only the solution's API (labgrade.results.hidden_reads).
"""

import shutil
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.base.course_solutions import copy_solution, find_solution, named_pieces
from labgrade.base.delay import ON_TIME
from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading, describe_strictness
from labgrade.base.scratch import scratch_folder
from labgrade.base.selection import collect
from labgrade.base.terminal import show, width_for_tables
from labgrade.handout.lab_copy import copy_files
from labgrade.results.grades import Grade, could_not_be_graded, grade, is_finished
from labgrade.results.hidden_reads import describe_hidden_reads
from labgrade.results.texts import closing_table, describe_test, first_failure
from labgrade.running.batch import open_batch
from labgrade.running.progress import run
from labgrade.store.grades_folder import disk_errors
from labgrade.students.lateness import Lateness
from labgrade.submissions.find_solution import Work
from labgrade.submissions.submission import Submission
from labrun.installation.description import Piece
from labrun.report.scoring import Scoring
from labwatch.wording import listed, shown_path

SOLUTION, SKELETON = "solution", "skeleton"  # the names of the submissions


def verify(grading: Grading, processes: int) -> int:
    """Grade both, and print the results. Return 1 if a verdict is WRONG. Raises GradingError."""
    tests = collect(grading)
    pieces, subjects = grading.pieces_of(tests), {grading.lab_of(test, part).subject for test, part in tests.items()}
    places = {piece: _place_of(grading, piece) for piece in pieces}
    for piece, place in places.items():
        whose = "the course's" if piece.key in grading.solutions else "the lab's"
        print(f"{whose} {piece.name}: {place}")
    for piece in (piece for piece in named_pieces(grading) if piece not in pieces):
        print(f"WARNING: the course's {piece.name} is not used, because no graded test runs one")
    grading.refuse_unsupported_python()
    if mismatch := grading.python_mismatch:
        print(f"WARNING: {mismatch}, so the results may differ")
    with scratch_folder() as copies, scratch_folder() as out:
        with disk_errors(copies):
            shipped = _ship(grading, copies / "course")
            submissions = [assemble(grading, copies / SOLUTION, pieces)]
            if all(piece.files[0].skeleton for piece in subjects):
                submissions.append(assemble(grading, copies / SKELETON, pieces, skeletons=subjects))
        batch = open_batch(out, submissions, shipped, tests)
        show(*batch.news())
        run(batch, processes)
        solution, *skeletons = grades = [
            grade(batch.graded_class, graded, Lateness(ON_TIME)) for graded in batch.graded
        ]
        records = batch.graded_class.submissions[SOLUTION].records()["trials"]
        hidden_reads = describe_hidden_reads(records.values(), grading)
    print(*closing_table(grades, grading, tests, width_for_tables()), sep="\n")
    print(*_describe_losses(solution, grading.scoring), sep="\n")
    show(describe_strictness(grading, tests))
    verdicts = [_judge_solution(solution), *map(_judge_skeleton, skeletons)]
    verdicts += [(False, sentence) for sentence in hidden_reads]
    for is_right, text in verdicts:
        print(f"{'ok' if is_right else 'WRONG'}: {text}")
    if not skeletons:
        print("not checked: the lab has no skeleton")
    return 0 if all(is_right for is_right, _ in verdicts) else 1


def _ship(grading: Grading, to: Path) -> Grading:
    """Copy the course's files, and return the settings for the copy. Raises GradingError if its tests do not load."""
    files, shipped = grading.course_files(), grading.moved_to(to)
    if files:
        copy_files(files, to)
        for path in (to, *to.rglob("*")):  # a sandbox may read them as another user
            path.chmod(0o755)
        print(f"the course's files: {', '.join(files)}")
        try:
            collect(shipped)
        except GradingError as e:
            advice = "import each helper from the test's folder, and name each data file in a string"
            raise GradingError(f"the tests need more than these files: {advice}. Without them, {e}") from None
    return shipped


def _place_of(grading: Grading, piece: Piece) -> str:
    """The value of a piece's option that names the course's solution."""
    solution = find_solution(grading, piece)
    return shown_path(solution.place if piece.is_one_file else solution.root)


def assemble(grading: Grading, folder: Path, pieces: Sequence[Piece], skeletons: Collection[Piece] = ()) -> Submission:
    """Write a submission with the course's solutions of some pieces, but with the skeleton for `skeletons`."""
    places = [
        _copy_skeleton(grading, piece, folder / piece.key)
        if piece in skeletons
        else copy_solution(find_solution(grading, piece), folder / piece.key)
        for piece in pieces
    ]
    submission = Submission(folder, folder.name, piece=pieces[0], called=_place_of(grading, pieces[0]))
    work = {
        piece.key: Work((place.relative_to(folder).as_posix(),)) for piece, place in zip(pieces, places, strict=True)
    }
    return replace(submission, work=work, solution=places[0].relative_to(folder.parent).as_posix())


def _copy_skeleton(grading: Grading, piece: Piece, to: Path) -> Path:
    """Copy a piece's skeleton to its place in a handout, and return its main file."""
    for file in piece.files:
        (to / file.reference).parent.mkdir(parents=True, exist_ok=True)
        try:
            shutil.copyfile(grading.syllabus.first.home / file.skeleton, to / file.reference)
        except FileNotFoundError:
            raise GradingError(f"the skeleton {file.skeleton} is missing: reinstall the lab") from None
    return to / piece.main_file


def _describe_losses(g: Grade, scoring: Scoring) -> list[str]:
    """The solution's failures and staff notes, between empty lines."""
    lines = []
    for t in g.tests:
        if t.failures and not g.reason:
            lines += ["", f"{t.test}: {t.score:g} of {t.max_score:g} points"]
            lines += [f"  {line}".rstrip() for line in describe_test(t, scoring)]
    if g.look:
        lines += ["", *(f"note on the solution: {note}" for note in g.look)]
    return [*lines, ""]


def _judge_solution(g: Grade) -> tuple[bool, str]:
    """Whether the solution's grade is as it should be, and a sentence that says so."""
    if g.reason or not is_finished(g):
        return False, f"the solution has no score: {g.reason or first_failure(g)}"
    if g.score < g.max_score:
        return False, f"the solution gets only {g.score:g} of {g.max_score:g} points"
    return True, f"the solution gets all {g.max_score:g} points"


def _judge_skeleton(g: Grade) -> tuple[bool, str]:
    """Whether the skeleton's grade is as it should be, and a sentence that says so."""
    if could_not_be_graded(g) or not is_finished(g):
        return False, f"the skeleton has no score: {g.reason or first_failure(g)}"
    if g.score >= g.max_score:
        return False, f"the skeleton gets all {g.max_score:g} points, so the tests require no work"
    earning = [t.test for t in g.tests if t.score]
    where = f", for {listed(earning)}" if earning else ""
    return True, f"the skeleton gets {g.score:g} of {g.max_score:g} points{where}"
