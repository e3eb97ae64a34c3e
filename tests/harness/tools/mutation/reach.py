"""Count how many of the hunt's patterns succeed with each correct Raft.

    python -m tests.harness.tools.mutation.reach
    python -m tests.harness.tools.mutation.reach --only 'pool|one-call' --situations snapshot --tries 10
    python -m tests.harness.tools.mutation.reach --raft myraft.py

A pattern is a sequence of steps that aims to produce one rare situation. The tool runs each pattern until its
situation occurs, at most --tries times. The exit status is 1 if any scenario fails or produces a warning.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from random import Random

from labrpc.harness.stacks.frames import paused_garbage_collector
from labrun import HOME
from labrun.hunt.execute import Target, execute
from labrun.hunt.rounds import MAX_FIRST_TRIES
from labrun.trials.world_run import no_output

from .arguments import regex
from .report import markdown
from .subject import SHIPPED, Subject
from .variations import VARIATIONS

SOLUTIONS = HOME / "tests/harness/staff/solutions"
CORRECT = ("styles/*.py", "right/[!_]*.py", "plain/[!_]*.py")
LAST_PARTS = {"joins_its_rounds": "2A", "group_commit": "2C", "unchanged": "2C"}  # of the Rafts without snapshots


@dataclass
class Reach:
    """The results of the patterns in one Raft."""

    reached: list[str] = field(default_factory=list)  # situations
    missed: list[str] = field(default_factory=list)
    ruled_out: list[str] = field(default_factory=list)  # by the Raft's design
    scenarios: int = 0
    alarms: list[str] = field(default_factory=list)  # failures and warnings


def parse_arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--raft", nargs="+", metavar="FILE", help="measure these Rafts instead of the project's correct Rafts")
    add("--only", type=regex, default="", metavar="REGEX", help="only run Rafts whose name matches REGEX")
    add(
        "--situations",
        type=regex,
        default="",
        metavar="REGEX",
        help="only try situations whose description matches REGEX",
    )
    add("--tries", type=int, default=MAX_FIRST_TRIES, help=f"maximum tries per pattern (default: {MAX_FIRST_TRIES})")
    add("--seed", type=int, default=1, help="seed for the scenarios (default: 1)")
    return parser.parse_args(argv)


def correct_rafts() -> Iterator[Subject]:
    reference = Subject.find(str(SHIPPED), is_service=False)
    yield reference
    yield from (replace(reference, variation=variation) for variation in VARIATIONS.values())
    for pattern in CORRECT:
        yield from (Subject.find(str(file), is_service=False) for file in sorted(SOLUTIONS.glob(pattern)))


def measure(target: Target, situations: re.Pattern[str], tries: int, seed: int) -> Reach:
    """Run the patterns of the target's part that have such situations."""
    reach, plan = Reach(), target.plan
    all_patterns = (*plan.patterns, *plan.boundaries, *plan.ungraded)
    patterns = {p.situation: p for p in all_patterns if situations.search(p.situation)}
    for number, (situation, pattern) in enumerate(patterns.items()):
        if not target.possible([pattern]):
            reach.ruled_out.append(situation)
            continue
        rng = Random(f"{seed}:{number}")
        for _ in range(tries):
            with paused_garbage_collector(), no_output():
                outcome = execute(target, plan.from_pattern(rng, pattern), rng.randrange(100_000))
            reach.scenarios += 1
            reach.alarms += [f"{situation}: {text}" for text in (outcome.message, *outcome.warnings.values()) if text]
            if pattern.has_reached(outcome):
                reach.reached.append(situation)
                break
        else:
            reach.missed.append(situation)
    return reach


def describe(label: str, reach: Reach) -> Iterator[str]:
    yield from (f"{label}: missed: {situation}" for situation in reach.missed)
    yield from (f"{label}: ruled out: {situation}" for situation in reach.ruled_out)
    yield from (f"{label}: ALARM: {alarm}" for alarm in reach.alarms)


def table(reaches: dict[str, Reach]) -> list[str]:
    rows = []
    for label, reach in reaches.items():
        count, possible = len(reach.reached), len(reach.reached) + len(reach.missed)
        share = f"{100 * count / max(1, possible):.0f} %"
        rows.append([label, f"{count} of {possible}", share, len(reach.ruled_out), reach.scenarios])
    return markdown(["Raft", "reached", "share", "ruled out", "scenarios"], rows)


def main(argv: Sequence[str] | None = None) -> int:
    options = parse_arguments(argv)
    subjects = [Subject.find(file, is_service=False) for file in options.raft] if options.raft else correct_rafts()
    reaches = {}
    for subject in (subject for subject in subjects if options.only.search(subject.label)):
        part = LAST_PARTS.get(subject.name, subject.parts[-1])
        with subject.copy({}) as copy:
            reach = measure(Target(copy.solutions_for(part), part), options.situations, options.tries, options.seed)
        reaches[subject.label] = reach
        for line in describe(subject.label, reach):
            print(line, flush=True)
    if not reaches:
        sys.exit(f"--only {options.only.pattern}: no Raft has such a name")
    print(*table(reaches), sep="\n")
    return 1 if any(reach.alarms for reach in reaches.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
