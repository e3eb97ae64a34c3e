"""The command line of the tool."""

import argparse
import os
import pickle
import subprocess
import sys
import tempfile
import tomllib
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path

from support.course.attempts_term import EVENTS
from support.released import RELEASES

from . import __doc__ as description
from .intended import Intended, intended_between, judge
from .outcomes import Kind, Outcome

HARNESS = Path(__file__).parents[2]
MISTAKE = "a mistake of the newer version"
MAX_EXAMPLES = 5  # of each kind

# The instant judge replaces internals of the grader, so each version needs its own.
PROGRAM = """
import importlib.util, sys
spec = importlib.util.spec_from_file_location("judge", "tests/harness/support/course/instant_judge.py")
judge = sys.modules["support.course.instant_judge"] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(judge)
from tools.compare_graders import player
player.{function}(*{arguments!r})
"""


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", default=RELEASES[-1], help="a commit or a checkout (default: the last release)")
    parser.add_argument("--new", default=".", help="a commit or a checkout (default: this one)")
    parser.add_argument("--terms", type=int, default=300, help="their number (default: 300)")
    parser.add_argument("--show", type=int, metavar="TERM", help="run only this term, and print its commands' output")
    events = "; ".join(f"{name}: {meaning}" for name, meaning in EVENTS.items())
    parser.add_argument(
        "--events", nargs="*", choices=EVENTS, default=list(EVENTS), metavar="EVENT", help=f"(default: all) {events}"
    )
    return parser.parse_args()


def tree_of(version: str, folder: Path) -> Path:
    """Return the files of a version. A commit is unpacked into `folder`."""
    if Path(version, "labgrade").is_dir():
        return Path(version).absolute()
    archive = subprocess.run(["git", "archive", version], stdout=subprocess.PIPE, check=False)
    if archive.returncode:
        sys.exit(f"{version} is neither a checkout nor a commit of this repository")
    folder.mkdir()
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
    return folder


def run_player(tree: Path, function: str, *arguments: object, file: Path) -> list[Outcome]:
    """Call a function of the module `player`, in a process that imports the grader from `tree`."""
    program = PROGRAM.format(function=function, arguments=(*arguments, str(file)))
    environment = os.environ | {"PYTHONPATH": f"{tree}{os.pathsep}{HARNESS}"}
    subprocess.run([sys.executable, "-c", program], cwd=tree, env=environment, check=True)
    return pickle.loads(file.read_bytes())


def version_of(tree: Path) -> tuple[int, ...]:
    version = tomllib.loads((tree / "pyproject.toml").read_text())["project"]["version"]
    return tuple(map(int, version.split(".")[:2]))


def report(terms: Mapping[int, tuple[Outcome, Outcome]], intended: Sequence[Intended]) -> int:
    """Print the differences between the old and the new outcomes of some terms, and return the exit status."""
    failures: dict[str, dict[int, str]] = defaultdict(dict)  # by kind and term: the first one
    terms_by_intention: dict[Intended, set[int]] = {each: set() for each in intended}
    for seed, (old, new) in terms.items():
        if new.mistakes:
            failures[MISTAKE][seed] = f"({new.setting}): {new.mistakes[0]}"
        for difference, intention in judge(old, new, intended):
            if intention:
                terms_by_intention[intention].add(seed)
            else:
                text = f"({new.setting}), {difference.student}: {difference.detail}"
                failures[difference.kind.value].setdefault(seed, text)

    print("intended differences:")
    for intention, seeds in terms_by_intention.items():
        end = "; it ends the student's comparison" if intention.ends_comparison else ""
        print(f"  {intention.kind.value} ({len(seeds)} terms{end}): {intention.reason}")
    ended = [seeds for intention, seeds in terms_by_intention.items() if intention.ends_comparison]
    print(f"the comparison of a student ends early in {len(set().union(*ended))} of {len(terms)} terms")
    print("other differences:")
    for kind in (*(kind.value for kind in Kind), MISTAKE):
        print(f"  {kind}: {len(failures[kind])} of {len(terms)} terms")
        for seed, text in list(failures[kind].items())[:MAX_EXAMPLES]:
            print(f"    term {seed} {text}")
    return int(any(failures.values()))


def main() -> int:
    options = parse_options()
    seeds = list(range(options.terms)) if options.show is None else [options.show]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        old_tree, new_tree = tree_of(options.old, folder / "old"), tree_of(options.new, folder / "new")
        intended = intended_between(version_of(old_tree), version_of(new_tree))
        new = run_player(new_tree, "play", seeds, options.events, file=folder / "played")
        old = run_player(old_tree, "repeat", str(folder / "played"), file=folder / "repeated")
    if options.show is not None:
        print(f"=== {options.old}", *old[0].transcript, f"=== {options.new}", *new[0].transcript, sep="\n")
        print(*new[0].mistakes, sep="\n")
    return report(dict(zip(seeds, zip(old, new, strict=True), strict=True)), intended)


if __name__ == "__main__":
    sys.exit(main())
