"""Write and run walks by hand."""

from pathlib import Path

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.scenario import Scenario
from labrun.labs.service.hunt.lines import config_line, start_line
from support.changes import changed
from support.paths import SOLUTIONS, copy_sources
from tools.traps.finding import target_for

PLAIN_SERVICE = SOLUTIONS / "unseen_mistakes/designs/plain_kv"
PLAIN_SHARDS = SOLUTIONS / "plain_shards/shardkv"


def walk_of(*lines: str, clients: int = 2, maxraftstate: int = -1) -> Scenario:
    """Return a walk with these lines of a lab test."""
    return Scenario((config_line(maxraftstate), start_line(clients), *lines))


def run_walk(target: Target, *lines: str, seed: int = 1, **settings: int) -> Outcome:
    return execute(target, walk_of(*lines, **settings), seed)


def reason_for_own_raft(outcome: Outcome) -> str:
    """Return why a walk did not run on the stand-in, or "" if it did."""
    return "".join(note.partition("because ")[2] for note in outcome.notes)


def edited(part: str, folder: Path, server: dict[str, str], *, raft: str = "", **other_files: dict[str, str]) -> Target:
    """Return the plain service of a part with edits in its files, and perhaps with the source of its own Raft."""
    copy_sources(PLAIN_SHARDS if part == "4B" else PLAIN_SERVICE, folder)
    for name, edits in {"server": server, **other_files}.items():
        file = folder / f"{name}.py"
        file.write_text(changed(file.read_text(), edits))
    if raft:
        (folder / "raft.py").write_text(raft)
    return target_for(part, folder)
