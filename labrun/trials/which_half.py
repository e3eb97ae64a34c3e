"""Tell which piece of a solution makes a test fail, if its lab has several (`--which-half`).

The test runs again in virtual time, once for each of the user's pieces, with the reference solutions for the others.
Other code makes another schedule, so each combination runs with several seeds.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from labrpc.harness.wording import joined
from labrun.labs.record import Lab, Piece

TRIALS = 5  # of each combination, unless an earlier one fails


def compare_pieces(lab: Lab, first_failure: Callable[[Piece], int | None], of_course: Collection[Piece] = ()) -> str:
    """Say which piece makes the difference, in one line.

    `first_failure` runs up to TRIALS trials with the user's solution of one piece, and returns the seed of the first
    one that fails, or None. For the pieces `of_course`, it uses a course's solutions in place of the references.
    """
    seeds = {piece: first_failure(piece) for piece in lab.pieces}
    failing = [f"the {piece.name}" for piece, seed in seeds.items() if seed is not None]
    if not failing:
        verdict = "no half fails by itself, so the failure is rare or needs both"
    elif len(failing) == 1:
        verdict = f"{failing[0]} makes the difference"
    else:
        verdict = "both halves fail" if len(seeds) == 2 else f"{joined(failing)} fail"
    results = [f"{_describe_combination(lab, piece, of_course)} {_result(seed)}" for piece, seed in seeds.items()]
    return f"{verdict}: {', '.join(results[:-1])}, and {results[-1]}"


def _describe_combination(lab: Lab, piece: Piece, of_course: Collection[Piece]) -> str:
    """Such as "your Raft under the reference service"."""
    place = lab.pieces.index(piece)
    sides = {"on": lab.pieces[:place], "under": lab.pieces[place + 1 :]}
    whose = {other: "the course's" if other in of_course else "the reference" for other in lab.pieces}
    others = [f"{word} {whose[other]} {other.name}" for word, side in sides.items() for other in side]
    return f"your {piece.name} {joined(others)}"


def _result(failed_seed: int | None) -> str:
    return f"passes {TRIALS} trials" if failed_seed is None else f"fails with seed {failed_seed}"
