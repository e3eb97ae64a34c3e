"""Read and edit the grades folder `out`, before and after its conversion."""

import json
from pathlib import Path

from labgrade.results.class_results import ClassResults
from labgrade.store.course import Course
from labgrade.store.grades_folder import GradesFolder, read_settings


def written_scores() -> dict[str, float]:
    return {g["name"]: g["score"] for g in json.loads(Path("out/grades.json").read_text())["submissions"]}


def results() -> ClassResults:
    out = Path("out").absolute()
    return ClassResults(Course(GradesFolder(out, read_settings(out))))


def scores() -> dict[str, float]:
    """The lab's scores, also if they are withheld."""
    return {name: g.score for name, g in results().grades.items()}


def withheld() -> dict[str, str]:
    return {name: g.withheld for name, g in results().grades.items() if g.withheld}


def states() -> dict[str, str]:
    """The state of each student's row, by her first name. A row that `return` has written still counts as one."""
    found = {}
    for entry in results().all_entries:
        state = entry.state
        if state == "uploaded":
            state = "replaced" if entry.answer else "row"
        found[entry.label.split(", ")[-1].split()[0]] = state
    return found


def runs() -> set[Path]:
    return set(Path("out/trials").glob("*/*/*/0*"))


def contents(folder: Path) -> dict[str, bytes]:
    return {str(file.relative_to(folder)): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def edit(file: str, **fields: object) -> None:
    """Change some keys of a JSON file in `out`."""
    path = Path("out", file)
    path.write_text(json.dumps(json.loads(path.read_text()) | fields))
