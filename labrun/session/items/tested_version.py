"""Let all processes of a run test the same version of the solutions (labrun.solution.pinned_files)."""

import contextlib
import os
from collections.abc import Iterable

import msgspec
import pytest

from labrun.installation.description import Lab
from labrun.session.command_line.settings import get_settings
from labrun.session.items import WORKER
from labrun.session.items.shared_folder import agree_on
from labrun.session.result_store import digest
lazy from labrun.solution import pinned_files
lazy from labrun.solution.locate import Solution, SolutionError
lazy from labwatch.wording import listed


def pin_solutions(config: pytest.Config, labs: Iterable[Lab]) -> None:
    """Pin the modules of these labs' solutions until the run ends."""
    settings = get_settings(config)
    if settings.check or WORKER in config.stash:  # a check ends at an edit, and the grader tests a copy
        return
    for lab in labs:
        with contextlib.suppress(SolutionError):  # each trial reports it
            for solution in settings.solutions.of(lab):
                _pin(config, solution)


def _pin(config: pytest.Config, solution: Solution) -> None:
    contents = {}
    for file in solution.modules():
        with contextlib.suppress(OSError):  # such as the dangling link with which Emacs locks a file
            contents[os.fsencode(file)] = pinned_files.read(file)
    if hasattr(config, "workerinput") or config.pluginmanager.hasplugin("dsession"):  # with xdist
        agreed = agree_on(config, f"source-{digest(os.fsencode(solution.file))}", msgspec.msgpack.encode(contents))
        contents = msgspec.msgpack.decode(agreed)
    by_path = {os.fsdecode(path): content for path, content in contents.items()}
    pinned_files.pin(by_path)
    config.add_cleanup(lambda: pinned_files.unpin(by_path))


def note_for_edits() -> str | None:
    """Return a line for the end of a run during which the user has changed a solution."""
    from labwatch.stacks.source_files import short_name  # not above: every project loads this module

    names = [short_name(str(file), pinned_files.PINNED) for file in pinned_files.changed()]
    if not names:
        return None
    return f"lab: {listed(names)} changed during this run. Results and line numbers are for the version at its start"
