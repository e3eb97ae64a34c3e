"""The mistakes with which the benchmarks measure a check. A third of each set is set aside, and all of `blind`."""

import argparse
from collections.abc import Iterator
from typing import NamedTuple

from .. import unseen_mistakes
from ..traps import lab2, lab2_independent, lab3, lab4
from ..traps.trap import Writer
from . import sharing

SETS = ("traps", "unseen", "races", "shared", "blind")


class Mistake(NamedTuple):
    name: str
    part: str
    write: Writer


def _mistakes_of(name_of_set: str) -> Iterator[Mistake]:
    if name_of_set == "traps":
        for lab in (lab2, lab2_independent, lab3, lab4):
            for planted in lab.PLANTED:
                yield Mistake(planted.name, planted.part, next(iter(planted.designs.values())))
    elif name_of_set in ("unseen", "blind"):
        for unseen in unseen_mistakes.mistakes_in():
            if unseen.name.startswith(unseen_mistakes.BLIND) == (name_of_set == "blind"):
                yield Mistake(unseen.name, unseen.part, unseen.write)
    else:
        for name, edit in (sharing.RACES if name_of_set == "races" else sharing.SHARED_STATE).items():
            yield Mistake(name, edit.part, edit.writer)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("selected", nargs="*", metavar="PART or NAME", help="the mistakes to plant (default: all)")
    parser.add_argument("--sets", nargs="+", choices=SETS, default=SETS, help="the sets of mistakes (default: all)")
    parser.add_argument("--set-aside", action="store_true", help="use the mistakes that are not for tuning")
    parser.add_argument("--every", type=int, default=1, metavar="N", help="use only every Nth trap")


def selected_by(options: argparse.Namespace) -> list[Mistake]:
    mistakes = []
    for name_of_set in options.sets:
        of_set = []
        for number, mistake in enumerate(_mistakes_of(name_of_set), 1):
            is_set_aside = name_of_set == "blind" or number % 3 == 0
            if is_set_aside == options.set_aside:
                of_set.append(mistake)
        mistakes += of_set[:: options.every] if name_of_set == "traps" else of_set
    return [each for each in mistakes if not options.selected or {each.part, each.name} & set(options.selected)]
