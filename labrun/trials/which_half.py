"""Tell which half of a lab 3 solution makes a test fail, the Raft or the service (`--which-half`).

The test runs again in virtual time: once with the reference service on the user's Raft, and once with the user's
service on the reference Raft. Other code makes another schedule, so each pair runs with several seeds.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

TRIALS = 5  # of each pair, unless an earlier one fails


Half = Literal["Raft", "service"]


def compare_halves(first_failure: Callable[[Half], int | None]) -> str:
    """Say which half makes the difference, in one line.

    `first_failure(half)` runs up to TRIALS trials with this half of the user's solution and the reference for the other
    half. It returns the seed of the first trial that fails, or None.
    """
    raft, service = first_failure("Raft"), first_failure("service")
    if raft is None and service is None:
        verdict = "no half fails by itself, so the failure is rare or needs both"
    elif raft is None or service is None:
        verdict = f"the {'service' if raft is None else 'Raft'} makes the difference"
    else:
        verdict = "both halves fail"
    return (
        f"{verdict}: your Raft under the reference service {_result(raft)}, "
        f"and your service on the reference Raft {_result(service)}"
    )


def _result(failed_seed: int | None) -> str:
    return f"passes {TRIALS} trials" if failed_seed is None else f"fails with seed {failed_seed}"
