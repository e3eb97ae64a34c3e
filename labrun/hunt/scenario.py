"""A scenario of a hunt (labrun.hunt), as the data that a process can store or pass on."""

from dataclasses import dataclass

import msgspec

MAX_TRIES = 3  # of a written scenario that misses its situation. The value is a guess

Arguments = tuple[int | str, ...]


@dataclass(frozen=True)
class Scenario:
    """A walk has `lines`, and a written scenario has a `name`."""

    lines: tuple[str, ...] = ()  # of test code. The first one calls make_config, and the others are statements
    name: str = ""  # of the function
    arguments: Arguments = ()  # that follow `make_config`, in one case of a sweep
    learns: bool = False  # whether it is the run in which a sweep learns its cases
    passes_rules: bool = False  # whether a walk goes on after a broken rule, as a written scenario always does


@dataclass
class Tries:
    """The runs of one case of a written scenario."""

    count: int = 0
    is_reached: bool = False  # whether one of them has reached its situation
    has_failed: bool = False

    @property
    def is_enough(self) -> bool:
        return self.is_reached or self.has_failed or self.count >= MAX_TRIES


class Tried(msgspec.Struct, frozen=True, tag=True):
    """A hunt of --check has finished a scenario of its task, or with a `situation` one case of that scenario."""

    seed: int
    has_failed: bool
    is_reached: bool  # whether it has reached its situation, or that of any of its cases
    situation: str = ""
    notes: tuple[str, ...] = ()  # about what the hunt could not check
    is_off_topic: bool = False  # whether it has failed only for a rule that other scenarios are about
