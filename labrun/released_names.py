"""Aliases for names that a released version of labrun or labgrade offered, and that have moved since.

A module that has lost a name contains `__getattr__ = released_names.lookup(__name__)`. labrun.moved_modules has
the old paths of whole modules.
"""

from __future__ import annotations

import pkgutil
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

from labrun.catalog import lab2, lab3
from labrun.home import TESTS
from labrun.trial_id import TrialId

MOVED = {
    "labgrade.HOME": "labrun:HOME",
    "labgrade.report": "labrun.report",
    "labgrade.solution": "labrun.solution",
    "labrun.trials.evidence.LockedCalls": "labrun.watchers.locked_calls:LockedCalls",
    "labrun.isolated.judge.launcher.use": "labrun.released_names:use_fork_servers",
    "labrun.command_line.settings.ALL_PARTS": "labrun.released_names:ALL_PARTS",
    "labrun.command_line.settings.PARTS": "labrun.released_names:PARTS",
    "labrun.command_line.settings.SERVICE_PARTS": "labrun.released_names:SERVICE_PARTS",
    "labrun.record.FACTS": "labrun.record:MAX_FACTS",
    "labrun.record.NodeId": "labrun.released_names:NodeId",
    "labrun.record.repeat_lines": "labrun.trials_table:repeat_lines",  # workflows in students' repositories import it
    "labrun.record.PART_PATTERN": "labrun.released_names:PART_PATTERN",
    "labrun.record.shown": "labrpc.harness.wording:shown",
    "labrun.record.grouped": "labrun.trials_table:grouped",
    "labrun.record.shown_seeds": "labrun.released_names:shown_seeds",
    "labrun.record.table": "labrun.trials_table:table",
    "labrun.record.trials_table": "labrun.trials_table:trials_table",
    "labrun.report.COLUMN": "labrun.items.trial_report:COLUMN_WIDTH",
    "labrun.report.write_picture": "labrun.released_names:write_picture",
    "labrun.command_line.settings.repeat_command": "labrun.released_names:repeat_command",
}
"""Released names, and where they are now."""

PARTS = {part.name: part.subject for part in lab2.LAB.parts}
SERVICE_PARTS = {part.name: part.subject for part in lab3.LAB.parts}
ALL_PARTS = PARTS | SERVICE_PARTS
PART_PATTERN = "|".join(ALL_PARTS)


def lookup(module: str) -> Callable[[str], Any]:
    """Return the `__getattr__` of a module, which imports a moved name when it is first used."""

    def find_moved(name: str) -> Any:
        if f"{module}.{name}" not in MOVED:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return pkgutil.resolve_name(MOVED[f"{module}.{name}"])

    return find_moved


class NodeId(NamedTuple):
    """The parts of a plain lab test's node id, such as `tests/test_2a.py::TestReElection2A[trial7]`."""

    test: str
    part: str  # "" for a test whose name does not end in one
    trial: int

    @classmethod
    def parse(cls, nodeid: str) -> NodeId | None:
        """Return None for the node id of any other test."""
        found = re.fullmatch(r"[^:]*::(\w+::)*(?P<test>Test\w*?(?P<part>2[A-D]|3[AB])?)(\[trial(?P<k>\d+)\])?", nodeid)
        return cls(found["test"], found["part"] or "", int(found["k"] or 0)) if found else None


def repeat_command(config: Any, settings: Any, node: NodeId, file: Path = TESTS) -> str:
    """Return the command that repeats one trial of a test in `file`."""
    test, part, number = node
    trial = TrialId(test=test, trial=number, file=str(file), function=test, part=part, is_marked=bool(part))
    return str(pkgutil.resolve_name("labrun.command_line.repeat_command:repeat_command")(config, settings, trial))


def shown_seeds(seeds: Iterable[int]) -> str:
    """List seeds without the word "seeds"."""
    return str(pkgutil.resolve_name("labrpc.harness.wording:shown_seeds")(seeds)).partition(" ")[2]


def write_picture(folder: Path, journal: Any, record: Any, about: dict[str, Any], *, whole: bool) -> Any:
    """Write a trial's picture below `folder`. Return the record with its name, or with `whole` its whole path."""
    from labwatch.picture import page, write

    name = f"pictures/{record.file_name}.html"
    write(folder / name, page(journal.lines(**about)))
    return record.changed(picture=str(folder / name) if whole else name)


def use_fork_servers(start: Callable[[str, int], Callable[[], object]]) -> None:
    """Let `start` start this session's fork servers. It returns a function that ends one."""
    started = pkgutil.resolve_name(
        "labrun.isolated.judge.launcher:Started"
    )  # by name, because that module imports this one
    start_fork_servers_with = pkgutil.resolve_name("labrun.isolated.judge.run:start_fork_servers_with")
    start_fork_servers_with(
        lambda module, stdin: started(start(module.replace("real_server", "server_process"), stdin))
    )
