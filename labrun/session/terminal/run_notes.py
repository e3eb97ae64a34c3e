"""Say where a run differs from what its user may expect: options without effect, other servers, another lab."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from labrpc.harness.wording import joined
from labrun.installation.cores import usable_cores
from labrun.installation.lab_files import HOME, TESTS, TOOLS, install_command
from labrun.installation.labs import PIECES
from labrun.record import Record
from labrun.session.command_line.collection import is_of_hunts, unstarted_labs
from labrun.session.command_line.options import OPTIONS, get_option
from labrun.session.command_line.seeds import unrepeated_seeds
from labrun.session.command_line.settings import FIXTURE, USE_PRINTED_COMMAND, get_settings
from labrun.session.items.identities import Selection
from labrun.session.terminal.selected_trials import list_seeds
from labrun.solution.lab_of_tests import notes_on_file
from labrun.trial_id import function_in
from labwatch.wording import listed

MIN_SAVED_TIME = 10.0  # s from which the lab suggests more processes; starting them takes a second or two


def notes_on_run(config: pytest.Config, selection: Selection) -> list[str]:
    """Return the lines for the end of a run."""
    notes = [_note_for_other_folder(config), _note_for_hunt(config), _note_for_open_seeds(config, selection)]
    notes.append(_note_for_unstarted_labs(config))
    if get_option(config, "--check"):
        notes.append(_note_for_hidden_runs(config))
    else:  # the screen of a check lists these tests
        notes.append(_note_for_other_tests(config, selection.others))
    for name in sorted({trial.file for _, trial in selection.trials if not trial.is_hunt}):
        file = config.rootpath / name
        if file.is_file():  # the user may have renamed it meanwhile
            notes += notes_on_file(file)
    labs = selection.labs(config)
    for piece in PIECES:
        if labs and get_option(config, piece.option) and not any(piece in lab.pieces for lab in labs):
            notes.append(f"the {piece.name} that {piece.option} names was not used, because no selected test runs one")
    return [f"lab: {note}" for note in dict.fromkeys(notes) if note]


def note_about_cores(config: pytest.Config, records: Sequence[Record]) -> str | None:
    """Return a line for a long run in one process that more cores would have shortened."""
    could_use_xdist = config.pluginmanager.hasplugin("xdist") and config.getoption("numprocesses") is None
    needs_one_process = config.getoption("capture") == "no" or config.getoption("usepdb")
    if not could_use_xdist or needs_one_process or get_settings(config).hunt or not records:
        return None
    cores = usable_cores()
    seconds = [record.elapsed for record in records]
    parallel_seconds = max(sum(seconds) / cores, *seconds)
    if sum(seconds) - parallel_seconds < MIN_SAVED_TIME:
        return None
    return f"lab: this run used one of your {cores} cores. To use all of them, add -n auto"


def _note_for_other_folder(config: pytest.Config) -> str | None:
    """A line for a run in a handout or clone whose own copy of the lab is not the installed one."""
    root = config.rootpath
    copies = [folder for folder in (root, root / TOOLS) if (folder / "labrun" / "plugin.py").is_file()]
    if not copies or copies[0].samefile(HOME):
        return None
    return f"this environment has the lab of another folder, {HOME}. To use this one, run: {install_command()}"


def _note_for_unstarted_labs(config: pytest.Config) -> str | None:
    labs = unstarted_labs(config)
    if not labs:
        return None
    return f"not started, and so not run: {joined(f'{lab.name} ({lab.package})' for lab in labs)}"


def _note_for_other_tests(config: pytest.Config, tests: Sequence[str]) -> str | None:
    options = [option for option in OPTIONS if get_option(config, option) is not None]
    if not (options and tests):
        return None
    verb = "does" if len(options) == 1 else "do"
    return f"{', '.join(options)} {verb} not apply to tests without the fixture {FIXTURE}: {listed(tests)}"


def _note_for_open_seeds(config: pytest.Config, selection: Selection) -> str | None:
    """A line for a run with --lf that has not repeated an earlier failure, whose test has passed with another seed."""
    unrepeated = unrepeated_seeds(config, (trial for _, trial in selection.trials))
    if not unrepeated:
        return None
    failures = [f"{function_in(address)} with {list_seeds(seeds)}" for address, seeds in unrepeated.items()]
    return f"failed earlier, and not repeated in this run: {listed(failures)}. Repeat each with -k and --seed"


def _note_for_hidden_runs(config: pytest.Config) -> str | None:
    """A line for a check whose user hopes to see her prints, or a debugger."""
    for option in ("--pdb", "-s"):
        if option in config.invocation_params.args:
            return f"{option} has no effect with --check: {USE_PRINTED_COMMAND}"
    return None


def _note_for_hunt(config: pytest.Config) -> str | None:
    """A line for a hunt whose command line names tests of the user's own."""
    base = config.invocation_params.dir
    paths = [path for path in config.option.file_or_dir if not Path(base, path).resolve().is_relative_to(TESTS)]
    if all(map(is_of_hunts, paths)) or not get_option(config, "--hunt"):
        return None
    return f"--hunt has tried its own scenarios, and no test in {listed(paths)}: remove --hunt to run these"
