"""The commands that a run suggests: the one that repeats a trial, and --check after a pass."""

from pathlib import Path
from typing import get_args

import pytest

from labrun import TESTS
from labrun.installation.lab_files import has_references
from labrun.record import Cause, PaperRules
from labrun.session.command_line import shell
from labrun.session.command_line.handout import default_paper
from labrun.session.command_line.options import get_option, words_of
from labrun.session.command_line.pytest_settings import relative_path, timeout_words
from labrun.session.command_line.settings import Settings, get_settings
from labrun.trial_id import TrialId, id_of_trial

OPTIONS_OF_TRIAL = ("--race", "--race-share", "--isolate", "--sim-check", "--sim", "--inspect", "--schedule")
"""The options that change how a trial runs or ends."""


def repeat_command(config: pytest.Config, settings: Settings, trial: TrialId, cause: Cause = "") -> str:
    """The command that repeats one trial. `cause` is that of its failure, if it is known."""
    words = ["pytest"]
    if settings.hunt:
        words += ["-m", trial.part, "--hunt", settings.hunt.word, "-k", trial.function]
    else:
        words += _selecting_words(config, trial)
    words += [*settings.repeatable, *_ignoring_words(settings)]
    omitted = {"--sim"} if settings.hunt else set()  # it implies virtual time
    if settings.sim_check or settings.race_share is not None:  # they imply virtual time
        omitted.add("--sim")
    if not settings.sim:  # it has no effect on real threads
        omitted.add("--schedule")
    words += [word for option in OPTIONS_OF_TRIAL if option not in omitted for word in words_of(config, option)]
    is_run_virtual = settings.hunt or get_settings(config).sim
    if settings.sim and not is_run_virtual:  # a trial that fails like one on real threads
        words += ["--sim"]
    if not settings.hunt:  # which always fails for a broken rule
        words += _paper_words(config, cause)
    words += timeout_words(config, is_virtual=settings.sim)
    if trial.is_scenario and trial.trial:  # its marker has the first seed, so --seed cannot choose a later trial
        return shell.join([*words, "--trials", str(trial.trial + 1)])
    has_trials = config.getini("trials") not in ("", "1", 1) or "--trials" in " ".join(config.getini("addopts"))
    if has_trials and not settings.hunt:
        words += ["--trials", "1"]
    words += ["--seed", str(settings.seeds.of(trial.trial))]
    return shell.join(words)


def command_for_file(config: pytest.Config, settings: Settings, file: Path) -> str:
    """The command that runs a file with a hunt's scenario. Its marker has the seed and the way to run."""
    path = relative_path(file.absolute(), config.invocation_params.dir)
    return shell.join(
        ["pytest", path, *settings.repeatable, *_ignoring_words(settings), *words_of(config, "--inspect")]
    )


def _ignoring_words(settings: Settings) -> list[str]:
    rules = ",".join(rule.replace(" ", "-") for rule in sorted(settings.reported_rules))
    return ["--ignore-rules", rules] if rules else []


def _paper_words(config: pytest.Config, cause: Cause) -> list[str]:
    """Return the option for the paper's rules, if a failure may need it. None needs a milder setting than the default.

    A student pastes the grader's command into her handout, which may have another default.
    """
    paper = get_settings(config).paper
    mildest_first = get_args(PaperRules)
    is_stricter = mildest_first.index(paper) > mildest_first.index(default_paper())
    has_decided = cause == "paper" and paper == get_option(config, "--paper-rules")
    if not (is_stricter or has_decided):
        return []
    return ["--paper"] if paper == "fail" else ["--paper-rules", paper]


def command_for_tests(config: pytest.Config, settings: Settings, part: str) -> str:
    """The command that shows a part's tests in the way that the user has asked of a hunt."""
    views = [word for option in ("--watch", "--picture") for word in words_of(config, option)]
    if config.getoption("capture", "") == "no":
        views.append("-s")
    return shell.join(["pytest", "-m", part, *settings.repeatable, "--sim", *views])


def _selecting_words(config: pytest.Config, trial: TrialId) -> list[str]:
    """Return the words that select only the test of a trial: -m and -k if they can, and otherwise its address.

    -k gets a path if the user gave one. Without a path, pytest runs the lab's tests
    (labrun.session.command_line.collection).
    """
    file = config.rootpath / trial.file
    path = relative_path(file, config.invocation_params.dir)
    # A later trial of a saved scenario needs --trials, and the earlier ones must not run.
    only_trial = [id_of_trial(trial.trial)] if trial.is_scenario and trial.trial else []
    if not trial.is_found_by_function:
        return [f"{path}::{trial.in_file}", *(["-k", *only_trial] if only_trial else [])]
    words = [path] if config.args_source is config.ArgsSource.ARGS and not file.is_relative_to(TESTS) else []
    if trial.is_marked:
        words += ["-m", trial.part]
    return [*words, "-k", " and ".join([trial.function, *only_trial])]


def note_about_check(config: pytest.Config) -> str | None:
    """Say what a run of whole parts with a student's own solution has not tried, and give the command for that."""
    s = get_settings(config)
    solutions = s.solutions.of(s.lab)
    is_reference = all(map(solutions.is_reference, solutions))
    is_selective = config.args_source is config.ArgsSource.ARGS or config.option.keyword
    tests_reference = is_reference and has_references()  # in a handout, the student's files are in its place
    if tests_reference or is_selective or config.get_verbosity() < 0:
        return None
    parts = ["-m", config.option.markexpr] if config.option.markexpr else []
    untried = {
        "the tests": bool(s.hunt),
        "scenarios": s.lab.has_hunts and not s.hunt,
        "races": s.race_share is None,
        "more seeds": s.trials == 1,
    }
    names = [name for name in untried if untried[name]][:2] or ["the other modes"]
    return f"Not tried yet: {', '.join(names)}. Run: {shell.join(['pytest', *parts, *s.repeatable, '--check', '-x'])}"
