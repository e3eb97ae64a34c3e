"""Generate the tables of calls in docs/scenarios.md from the calls' signatures and their docstrings' summaries.

    python -m tests.harness.tools.scenarios_page

The tool rewrites each row that begins with a call, and keeps all other text. So to document a call, add a row such as
"| `scenario.elect()` |" to the right table, and run the tool.
"""

import argparse
import inspect
import re
from collections.abc import Callable

from kvraft._harness.client import Client
from labgrade.base.paths import DOCS
from labrpc import Network
from labrun import HOME
from labrun.hunt.plan import hunts_of
from labrun.installation.labs import PARTS, lab_of_part
from labrun.labs.kv.harness.config import Config as ServiceConfig
from labrun.labs.raft.harness.config import Config as RaftConfig
from labrun.labs.raft.harness.crashes import Crashes
from labrun.labs.raft.harness.delays import Delays
from labrun.labs.raft.harness.duties import Duties
from labrun.labs.raft.harness.random_commands import RandomCommands
from labrun.labs.raft.harness.snapshot_arrival import SnapshotArrival
from labrun.labs.raft.harness.steering import RaftSteering
from labrun.labs.raft.harness.walk import RaftWalk
from labrun.labs.service.harness.steering import ServiceSteering
from labrun.labs.service.harness.walk import Walk
from labrun.labs.shards.controller_harness.config import Config as ControllerConfig
from labrun.labs.shards.harness.config import Config as ShardedConfig
from labrun.labs.shards.harness.moving_shard import HeldMessage, MovingShard
from labrun.labs.shards.harness.steering import ShardSteering
from labrun.labs.shards.harness.walk import ShardWalk
from labrun.run.stalls import SimulatedStalls

COMMAND = "python -m tests.harness.tools.scenarios_page"
PAGE = DOCS / "scenarios.md"
ROW = re.compile(r"\| `(?P<result>[^`(]* = )?(?P<owner>[\w.\[\]]+)\.(?P<name>\w+)\(")

# The objects of the harness, as the written scenarios name them.
CALL_IN_A_FUNCTION = re.compile(r"\b(?:cfg(?:\.(?!rng)\w+)*|scenario|arrival|shards?|held)\.(\w+)\(")
# The generators build their lines from strings.
CALL_IN_A_STRING = re.compile(r"""(?:"cfg[\w.]*\.(?=\w+\()|\b(?:step|call)\(\s*"(?:\w+\.)?)(\w+)[("]""")

CLASSES: dict[str, tuple[type, ...]] = {  # of each object in a scenario, in the order of the labs
    "arrival": (SnapshotArrival,),
    "cfg": (RaftConfig, ServiceConfig, ControllerConfig, ShardedConfig),
    "cfg.crashes": (Crashes,),
    "cfg.delays": (Delays,),
    "cfg.duties": (Duties,),
    "cfg.net": (Network,),
    "cfg.random_commands": (RandomCommands,),
    "cfg.stalls": (SimulatedStalls,),
    "cfg.walk": (RaftWalk, Walk, ShardWalk),
    "client": (Client,),
    "held": (HeldMessage,),
    "scenario": (RaftSteering, ServiceSteering, ShardSteering),
    "shard": (MovingShard,),
}


def render(page: str) -> str:
    """Return the page with new rows. A row describes the method of the first lab that its section allows."""
    lines = []
    section = ""
    for line in page.splitlines():
        if line.startswith("## "):
            section = line
        if row := ROW.match(line):
            owner, name = row["owner"], row["name"]
            classes = [cls for cls in CLASSES[owner] if cls is not RaftWalk or "Raft" in section]
            methods = [getattr(cls, name) for cls in classes if hasattr(cls, name)]
            if not methods:
                raise LookupError(f"{PAGE.name} has a row for {owner}.{name}, which does not exist")
            line = _format_row(f"{row['result'] or ''}{owner}.{name}", methods[0])
        lines.append(line)
    return "\n".join(lines) + "\n"


def _format_row(call: str, method: Callable[..., object]) -> str:
    if not method.__doc__:
        raise LookupError(f"{method.__qualname__} needs a docstring")
    summary = inspect.cleandoc(method.__doc__).partition("\n\n")[0]
    return f"| `{call}{_format_parameters(method)}` | {' '.join(summary.split())} |"


def _format_parameters(method: Callable[..., object]) -> str:
    """Return a method's parameters in brackets, without `self` and the types."""
    _, *parameters = inspect.signature(method).parameters.values()
    plain = inspect.Signature([parameter.replace(annotation=parameter.empty) for parameter in parameters])
    return re.sub(r"<function .*? at \w+>", "...", str(plain)).replace("'", '"')


def printed_calls() -> set[str]:
    """Return the names of the harness's methods that the written scenarios and the generators use."""
    plans = [hunts_of(lab_of_part(part))[part] for part in PARTS]
    functions = {written.function for plan in plans for written in plan.written.values()}
    names = set(CALL_IN_A_FUNCTION.findall("".join(map(inspect.getsource, functions))))
    for file in HOME.glob("labrun/**/hunt/*.py"):
        names.update(CALL_IN_A_STRING.findall(file.read_text(encoding="utf-8")))
    return names


def main() -> None:
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    PAGE.write_text(render(PAGE.read_text(encoding="utf-8")), encoding="utf-8")


if __name__ == "__main__":
    main()
