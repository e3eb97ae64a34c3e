"""Choose the variations of a Raft from a seed."""

import importlib.util
from collections.abc import Collection
from random import Random

from .designs import DESIGNS, RELUCTANT_LEADERS
from .fields import NAMES, STRUCTURES, UNREAD_FIELDS
from .styles import STYLES
from .variation import Variation

FAMILIES = ((DESIGNS, 5), (STRUCTURES, 3), (UNREAD_FIELDS, 4), (STYLES, 8), (NAMES, 6))
"""Each with the most variations that a Raft gets from it. Names come last, because the others use the plain names."""

DRAWN = [variation for family, _ in FAMILIES for variation in family]
VARIATIONS = {variation.name: variation for variation in (*RELUCTANT_LEADERS, *DRAWN)}


def draw(seed: int) -> list[Variation]:
    """Return the variations for a seed, except those whose library is not installed."""
    rng = Random(seed)
    by_subject: dict[str, Variation] = {}
    for family, most in FAMILIES:
        for variation in rng.sample(family, rng.randint(1, most)):
            by_subject.setdefault(variation.subject or variation.name, variation)
    return named([variation.name for variation in by_subject.values() if is_available(variation)])


def named(names: Collection[str]) -> list[Variation]:
    """Return the variations with these names, in the order in which they apply."""
    return [VARIATIONS[name] for name in sorted(names, key=list(VARIATIONS).index)]


def is_available(variation: Variation) -> bool:
    return not variation.library or importlib.util.find_spec(variation.library) is not None
