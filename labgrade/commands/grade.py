"""The commands `grade`, `regrade` and `return`. Each adds its inputs to a grades folder, and computes all outputs."""

import argparse
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.base.terminal import show, width_for_tables
from labgrade.commands.class_lists import may_list_only_extensions, with_class_lists
from labgrade.commands.decisions import decide_lateness
from labgrade.commands.folder import for_changing, in_todays_format, open_folder, write_results
from labgrade.commands.settings import check_python, new_settings, options_for_policy
from labgrade.results.class_results import ClassResults, Doubts, read_trials
from labgrade.results.drafts import complete_drafts, refuse_new_files
from labgrade.results.texts import closing_table
from labgrade.running.batch import Batch
from labgrade.running.progress import run
from labgrade.store.corrections import choose_files, notes_on_edits
from labgrade.store.course import Course
from labgrade.store.decisions import Restore
from labgrade.store.graded_class import GradedClass
from labgrade.store.grades_folder import SETTINGS, FolderSettings, GradesFolder, read_settings
from labgrade.store.intake import add_submissions
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import check_kept_copy
from labrpc.harness.wording import counted, joined
from labwatch.wording import listed, shown_path


def grade(options: argparse.Namespace) -> None:
    out = options.out.absolute()
    with in_todays_format(out, may_be_new=bool(options.submissions)):
        before = read_settings(out) if (out / SETTINGS).exists() else None
        settings, notes = new_settings(options, before, out)
        folder = GradesFolder(out, before or settings)
        completed = complete_drafts(folder, expects_inputs=True)
        _change_settings(folder, settings, adds_parts=options.add_parts)
        with_lists, notes_on_lists = with_class_lists(folder, options)
        course, names, notes_on_files = _with_submissions(with_lists, options)
        refuse_new_files(completed, with_lists, course)
        if complete_drafts(folder):
            course = course.updated()
            names = [name for name in names if name in course.counting]
        news = decide_lateness(course, options.late, options.on_time)
        notes += [*notes_on_files, *notes_on_lists, *news.values()]
        _run_and_publish(course, names, options, notes)


def regrade(options: argparse.Namespace) -> None:
    if options.file and len(options.names) > 1:
        raise GradingError("--file applies to a single submission: name only one")
    with for_changing(options.out) as folder:
        check_python(folder.grading)
        course = Course(folder)
        named = {current.name: current for current in map(course.find, options.names)}
        notes = []
        for current in named.values():
            if options.file:
                notes += choose_files(course, current, options.file)
            else:
                notes += notes_on_edits(course, current)
        changed = course.updated()
        for name in named.keys() & changed.removed:
            folder.decisions.add(Restore(name, changed.everybody[name].digest))
        course = course.updated()
        for name in named:
            if name not in course.counting:
                raise GradingError(f"{course.matches.replaced[name]} has replaced {name}: `remove` that one first")
            s = course.counting[name].submission
            if not (s.kept_copy or s.reason):
                raise GradingError(
                    f"an earlier version of the lab has kept no copy of {name}: add --file with its files"
                )
        _run_and_publish(course, list(named), options, notes, anew=True)


def return_grades(options: argparse.Namespace) -> None:
    out = options.out.absolute()
    with in_todays_format(out):
        folder = GradesFolder(out, read_settings(out))
        complete_drafts(folder, expects_inputs=True)
        notes: list[str] = []
        if options.policy:
            settings, notes = new_settings(options_for_policy(options.policy, folder), folder.settings, folder.out)
            _change_settings(folder, settings, adds_parts=False)
        course, notes_on_lists = with_class_lists(folder, options)
        if complete_drafts(folder):
            course = course.updated()
        news = decide_lateness(course, options.late, options.on_time)
        results = ClassResults(course)
        folder.save()
        # An upload after each of several answers would leave the staff with as many files to import.
        is_answer = not options.roster and any([options.policy, options.column, options.status, options.groups, news])
        is_mistake = options.roster and may_list_only_extensions(course)
        awaits_more_answers = is_answer and results.has_questions
        writes_upload = not is_mistake and not awaits_more_answers
        concerns_whole_class = options.roster or options.groups or options.policy
        about = news if news and not concerns_whole_class else None
        notes += [*notes_on_lists, *news.values()]
        show(*notes, *write_results(results, about, writes_upload=writes_upload))


def _change_settings(folder: GradesFolder, settings: FolderSettings, *, adds_parts: bool) -> None:
    out = folder.out
    added = sorted(set(settings.tests.values()) - set(folder.settings.tests.values()))
    if added and folder.uploads and not adds_parts:
        raise GradingError(
            f"{settings.policy.syllabus.in_words(added)} would change the scores in {shown_path(out)}, which you may "
            "have uploaded. For a new assignment, use a new --out. If the grades of the same assignment should "
            "change, run `grade` with --add-parts. Nothing has changed"
        )
    folder.settings = settings


def _with_submissions(course: Course, options: argparse.Namespace) -> tuple[Course, list[str], list[str]]:
    """Add the submissions of a command. Return the course, the names of those to grade, and notes."""
    folder = course.folder
    known = len(folder.all_versions)
    names, notes = list(course.counting), list[str]()
    if options.submissions:
        others = [*map(Path, course.grading.tests), *filter(None, (options.policy, options.roster, options.groups))]
        course, names, notes = add_submissions(options.submissions, course, others)
    if not options.only:
        return course, names, notes
    only = list(dict.fromkeys(course.find(text).name for text in options.only))
    if unknown := set(only) - set(names):
        raise GradingError(f"--only {min(unknown)}: the submissions are {listed(names)}")
    folder.all_versions[known:] = [s for s in folder.all_versions[known:] if s.name in only]
    return course.updated(), only, notes


def _run_and_publish(
    course: Course, names: Sequence[str], options: argparse.Namespace, notes: Sequence[str], *, anew: bool = False
) -> None:
    """Save the inputs, run the missing trials of some submissions, and write the results of the class."""
    folder, trials = course.folder, read_trials(course)
    runnable = [name for name in names if (s := course.counting[name].submission).kept_copy or s.reason]
    refusals = _refusals_of_copies(trials, runnable, anew=anew)
    if refusals and anew:
        raise GradingError(". ".join(refusals.values()))
    runnable = [name for name in runnable if name not in refusals]  # the rest of the class need not wait
    batch = Batch(trials, runnable, folder.originals())
    folder.save()
    notes = [*notes, *refusals.values(), *batch.prepare(anew=anew), *batch.news()]
    counts = batch.counts()
    show(*notes, *(Doubts(course).texts() if counts.done < counts.total else ()))
    try:
        run(batch, options.processes, options.cluster)
    except KeyboardInterrupt:
        print(f"stopped. To resume: `{PROGRAM} grade --out {shlex.quote(shown_path(course.out))}`", file=sys.stderr)
        raise
    if folder.decisions.is_edited():  # while the trials ran
        course = Course(open_folder(course.out, folder.settings))
        course.folder.save()
        trials = read_trials(course)
    results = ClassResults(course, trials)
    writes_upload = not anew and options.roster is not None and not results.has_questions
    next_steps = write_results(results, names if anew else None, writes_upload=writes_upload)
    shown_grades = [g for g in results.grades.values() if not anew or g.name in names]
    print(*closing_table(shown_grades, course.grading, trials.tests, width_for_tables()), sep="\n")
    show(*_notes_on_other_pythons(trials), *next_steps)


def _refusals_of_copies(trials: GradedClass, names: Sequence[str], *, anew: bool) -> dict[str, str]:
    """Check the kept copies that must run, and return the reason for each one that cannot."""
    refusals = {}
    for name in names:
        graded = trials.submissions[name]
        counts = trials.counts([graded])
        try:
            if anew or graded.outdated or counts.done < counts.total:
                check_kept_copy(graded.submission)
        except Refused as e:
            refusals[name] = str(e)
    return refusals


def _notes_on_other_pythons(trials: GradedClass) -> list[str]:
    """Say how to regrade the submissions whose failed trials are known to come from another version of Python."""
    python = trials.grading.python_in_effect
    names = []
    other_pythons: set[str] = set()
    for graded in trials:
        if others := graded.pythons_of_failures - {python, ""}:
            names.append(graded.name)
            other_pythons |= others
    if not names:
        return []
    command = shlex.join(["regrade", shown_path(trials.out), *names])
    return [
        "",
        f"Python {joined(sorted(other_pythons))} judged failed trials of {counted(len(names), 'submission')}, "
        f"and this is Python {python}. These failures still count",
        f"To rerun the trials with Python {python}: `{PROGRAM} {command}`",
    ]
