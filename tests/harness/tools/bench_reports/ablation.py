"""Count for each detector and heuristic the screens that it makes better or worse."""

import json
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from labrun.report.trials_table import table
from screens import HARNESS, Failure

from .mutants import score
from .switches import switches

PLUGIN = """
import runpy, pathlib

def pytest_configure():
    runpy.run_path({switches!r})["explain_without_each"](pathlib.Path({output!r}))
"""
COLUMNS = ("found", "changes", "helps", "misleads")


def screens_without_each(file: Path) -> dict[str, str]:
    """Return a failure's screens by the switch that was off; the whole report is under "". Empty if it passes."""
    with tempfile.TemporaryDirectory() as folder:
        output = Path(folder, "screens.json")
        switches_file = HARNESS / "tools/bench_reports/switches.py"
        Failure.read(file).run(plugin=PLUGIN.format(switches=str(switches_file), output=str(output)))
        return json.loads(output.read_text()) if output.exists() else {}


def print_table(results: Iterable[tuple[Path, dict[str, str]]]) -> None:
    """A switch helps if the screen loses the changed line or function without it, and misleads if it gains one."""
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for file, screens in results:
        failure = Failure.read(file)
        points = {name: sum(score(replace(failure, screen=screen))) for name, screen in screens.items()}
        for name in screens.keys() - {""}:
            changes, gain = screens[name] != screens[""], points[""] - points[name]
            counts[name].update(found=1, changes=int(changes), helps=int(gain > 0), misleads=int(gain < 0))
    rows = [["", *COLUMNS]]
    for switch in switches():
        module, function = switch.name.split(":")
        rows.append([f"{module.rpartition('.')[2]}.{function}", *(str(counts[switch.name][each]) for each in COLUMNS)])
    print(*table(rows), sep="\n")
