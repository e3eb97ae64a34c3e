"""The settings of `grade`: its options, its policy, and those that the folder keeps."""

import argparse
import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.base import policy
from labgrade.base.course_solutions import find_solution, named_pieces
from labgrade.base.errors import GradingError
from labgrade.base.paths import BUILT_IN_POLICIES
from labgrade.base.policy import KEYS, Grading
from labgrade.base.selection import collect, notes_on_tests, with_hidden_names
from labgrade.commands.options import parse_options
from labgrade.store.grades_folder import FolderSettings, GradesFolder, draw_seed
from labgrade.store.policy_file import describe_source
from labgrade.submissions.similar_submissions import outlines_of_solution
from labrpc.harness.wording import joined

KEPT_KEYS = ("mode", "paper", "not_run")  # a folder keeps them if the policy omits them, even if a default changes


def new_settings(
    options: argparse.Namespace, before: FolderSettings | None, out: Path
) -> tuple[FolderSettings, list[str]]:
    """Return the settings, and notes on them. Raises GradingError if they do not fit the folder's results."""
    named = next((name for name, file in BUILT_IN_POLICIES.items() if file == options.policy), "")
    built_in: str | None = named
    table = policy.read_table(options.policy) if named else None
    kept_notes = []
    if before and named and _has_begun_with(before, named) and table != before.built_in_table:
        # A new release must not change a class's scores.
        kept_notes = _notes_on_newer_built_in(before.policy, named, out)
        options, table = argparse.Namespace(**vars(options) | {"policy": None}), before.built_in_table
    elif before and options.policy is None:
        built_in, table = before.built_in, before.built_in_table
    grading = _read_policy(options, before.policy if before else None)
    check_python(grading)
    grading, notes = _with_solution_outlines(grading, before.policy if before else Grading())
    notes += kept_notes
    grading = with_hidden_names(grading)
    source = describe_source(options.policy, _policy_arguments(options), before.policy_file if before else None)
    if before:
        _check_fixed_settings(before.policy, grading, out)
    settings = FolderSettings(grading, collect(grading), source, built_in=built_in, built_in_table=table)
    return settings, [*notes_on_tests(grading), *notes, *(_describe_changes(before, settings, out) if before else ())]


def options_for_policy(file: Path, folder: GradesFolder) -> argparse.Namespace:
    """Return the options with which `grade` would apply a policy. `return` has no others, so the folder's own stay."""
    source = folder.settings.policy_file
    arguments = [argument for of_key in source.options.values() for argument in of_key] if source else []
    return parse_options(["grade", f"--out={folder.out}", f"--policy={file}", *arguments])


def _has_begun_with(folder: FolderSettings, built_in: str) -> bool:
    """Folders up to version 2.0 do not name their built-in policy, but have its parts and no file."""
    if folder.built_in is not None:
        return folder.built_in == built_in
    return folder.policy_file is None and folder.policy.parts == policy.read_table(BUILT_IN_POLICIES[built_in])["parts"]


def _notes_on_newer_built_in(kept: Grading, built_in: str, out: Path) -> list[str]:
    table = policy.read_table(BUILT_IN_POLICIES[built_in])
    differing = [key for key, value in table.items() if getattr(kept, key) != value]
    if not differing:
        return []
    return [f"{out} keeps its own {joined(differing)}; for those of today's policy {built_in}, use a different --out"]


def check_python(grading: Grading) -> None:
    grading.refuse_unsupported_python()
    if mismatch := grading.python_mismatch:
        raise GradingError(
            f"{mismatch}: install the lab with Python {grading.python} and rerun the command there, "
            "or change the `python` key and pass the policy to `grade`"
        )


def _read_policy(options: argparse.Namespace, kept: Grading | None) -> Grading:
    given = {name: value for name, value in vars(options).items() if name in KEYS}
    given["points"] = dict(options.points) if options.points else None
    if kept and kept.sandbox == "none":  # the staff has trusted the earlier submissions, but perhaps not the new ones
        kept = replace(kept, sandbox="auto")
    defaults = {key: getattr(kept, key) for key in KEPT_KEYS} if kept else None
    grading = policy.read(options.policy, kept, defaults=defaults, **given)
    has_staff_chosen_lab = options.lab or options.policy or kept  # otherwise it lies around the current folder
    if grading.lab and not has_staff_chosen_lab:
        _refuse_lab_of_submission(Path(grading.lab), options.submissions)
    if options.seed is None and grading.seed == Grading.seed:
        grading = replace(grading, seed=kept.seed if kept else draw_seed())
    return grading


def _refuse_lab_of_submission(lab: Path, submissions: Sequence[str]) -> None:
    """A lab's tests run outside the sandbox, so a lab that the grader has found by itself must not be a student's."""
    for submission in submissions:
        if lab.resolve().is_relative_to(Path(submission).resolve()):
            raise GradingError(
                f"the lab in {lab} belongs to the submission {submission}, so a student may have changed its tests: "
                "specify your own copy of the lab with --lab, or run the command in your own folder"
            )


def _with_solution_outlines(grading: Grading, before: Grading) -> tuple[Grading, list[str]]:
    """Add the outlines of the course's solutions, by which the grader notices copies. They outlast the solutions."""
    outlines, notes = {}, []
    for piece in named_pieces(grading):
        try:
            outlines[piece.key] = outlines_of_solution(find_solution(grading, piece))
        except GradingError as e:
            if piece.key not in before.solution_outlines:
                raise
            outlines[piece.key] = before.solution_outlines[piece.key]
            notes.append(f"{e}. The grader continues, and still detects copies of this {piece.name}")
    return replace(grading, solution_outlines=outlines), notes


def _policy_arguments(options: argparse.Namespace) -> dict[str, list[str]]:
    """Return the options of `grade` that override the policy, by its keys, as a later command would repeat them."""
    arguments = {}
    for key, value in vars(options).items():
        if key not in KEYS or value in (None, []):
            continue
        if key == "mode":
            arguments[key] = [f"--{value}"]
        elif key == "parts":
            arguments[key] = ["-m", value]
        elif key == "points":
            arguments[key] = [f"--points={test}={points:g}" for test, points in value]
        elif key == "tests":
            arguments[key] = [f"--with={file}" for file in value]
        else:
            arguments[key] = [f"--{key.replace('_', '-')}={value}"]
    return arguments


def _check_fixed_settings(before: Grading, grading: Grading, out: Path) -> None:
    known = before.fixed_settings()
    for name, value in grading.fixed_settings().items():
        if known[name] != value:
            raise GradingError(
                f"{out} was graded with different settings ({name} was {known[name]!r}, not {value!r}): "
                "use a different --out, or remove that folder"
            )


def _describe_changes(before: FolderSettings, now: FolderSettings, out: Path) -> list[str]:
    """Return a line for each setting that changes. Raises GradingError if one part would take another's place."""
    old_parts, new_parts = set(before.tests.values()), set(now.tests.values())
    if old_parts - new_parts and new_parts - old_parts:
        both = shlex.quote(" or ".join(sorted(old_parts | new_parts)))
        raise GradingError(
            f"{out} has the results of part {', '.join(sorted(old_parts - new_parts))}, which this command would drop: "
            f"for a new assignment use a different --out, or else grade all parts together with -m {both}"
        )
    lines = []
    for key in KEYS:
        old, new = getattr(before.policy, key), getattr(now.policy, key)
        if old != new:
            lines.append(f"new policy for the whole class: {key} = {new!r}, not {old!r}")
    if any(now.policy.trials_of(test) < before.policy.trials_of(test) for test in now.tests):
        lines.append("the trials on record keep counting")
    return lines
