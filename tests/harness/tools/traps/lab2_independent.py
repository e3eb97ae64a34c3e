"""The traps of parts 2C and 2D twice more, in two further designs (staff/solutions/trap_designs/)."""

import tomllib
from functools import partial
from pathlib import Path

from .trap import Harmless, Planted

FOLDER = Path(__file__).parents[2] / "staff/solutions/trap_designs"
TRAPS = tomllib.loads((FOLDER / "traps.toml").read_text())


def write_raft(folder: Path, *, design: str, edits: list[dict[str, str]]) -> Path:
    source = (FOLDER / f"{design}.py").read_text()
    for edit in edits:
        assert source.count(edit["old"]) == 1, edit["old"]
        source = source.replace(edit["old"], edit["new"])
    file = folder / "myraft.py"
    file.write_text(source)
    return file


def plant(name: str, part: str, trap: str, design: str, found_by: str, edits: list[dict[str, str]]) -> Planted:
    broken = {design: partial(write_raft, design=design, edits=edits)}
    correct = {design: partial(write_raft, design=design, edits=[])}
    return Planted(part, trap, name, found_by, broken, correct)


PLANTED = [plant(name, **trap) for name, trap in TRAPS.items() if "found_by" in trap]
HARMLESS = [
    Harmless(trap["part"], trap["trap"], f"{name} only costs time")
    for name, trap in TRAPS.items()
    if "found_by" not in trap
]
