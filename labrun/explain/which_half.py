"""Tell which piece of a solution makes a test fail, if its lab has several (`--which-half`).

The test runs again in virtual time, once for each of the user's pieces, with the reference solutions for the others.
Other code makes another schedule, so each combination runs with several seeds.
"""

from collections.abc import Callable, Collection, Sequence

from labrpc.harness.wording import joined
from labrun.installation.description import Lab, Piece

TRIALS = 5  # of each combination, unless an earlier one fails


def compare_pieces(
    lab: Lab,
    first_failure: Callable[[Piece], int | None],
    of_course: Collection[Piece] = (),
    own: Sequence[Piece] = (),
) -> str:
    """Say which piece makes the difference, in one line.

    `first_failure` runs up to TRIALS trials with the user's solution of one piece, and returns the seed of the first
    one that fails, or None. For the pieces `of_course`, it uses a course's solutions in place of the references. If
    several pieces are the user's `own`, only these are compared.
    """
    seeds = {piece: first_failure(piece) for piece in (own if len(own) > 1 else lab.pieces)}
    is_pair = len(lab.pieces) == 2
    failing = [f"the {piece.name}" for piece, seed in seeds.items() if seed is not None]
    if not failing:
        noun, together = ("half", "both") if is_pair else ("piece", "several")
        verdict = f"no {noun} fails by itself, so the failure is rare or needs {together}"
    elif len(failing) == 1:
        verdict = f"{failing[0]} makes the difference"
    else:
        verdict = "both halves fail" if is_pair else f"{joined(failing)} fail"
    results = [f"{_describe_combination(lab, piece, of_course)} {_result(seed)}" for piece, seed in seeds.items()]
    whose = "the course's" if set(of_course) & set(lab.pieces) else "the reference"
    how = "" if is_pair else f"with {whose} solutions for the other pieces, "
    return f"{verdict}: {how}{', '.join(results[:-1])}, and {results[-1]}"


def _describe_combination(lab: Lab, piece: Piece, of_course: Collection[Piece]) -> str:
    """Such as "your Raft under the reference service". Several other pieces are not named."""
    others = [other for other in lab.pieces if other != piece]
    if len(others) > 1:
        return f"your {piece.name}"
    (other,) = others
    whose = "the course's" if other in of_course else "the reference"
    return f"your {piece.name} {'on' if piece == lab.subject else 'under'} {whose} {other.name}"


def _result(failed_seed: int | None) -> str:
    return f"passes {TRIALS} trials" if failed_seed is None else f"fails with seed {failed_seed}"
