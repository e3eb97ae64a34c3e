"""The history of one key as the picture of a trial shows it."""

import math
from collections.abc import Iterable
from typing import Any

from kvraft._harness.history import Judgement, judge, search
from kvraft._harness.linearizability import MAX_STEPS
from kvraft._harness.operation import Operation, by_key
from labrpc.harness.wording import MAX_VALUE

MAX_DESCRIBED = 1000  # operations in a picture
STEPS_DESCRIBED = 200_000
"""The limit of steps when `describe` must judge a history itself.

It is lower than MAX_STEPS, because these are histories of tests that failed for another reason. Too many of their
operations may overlap for a complete search.
"""


def describe(history: Iterable[Operation], judgement: Judgement | None = None) -> dict[str, Any]:
    """Describe the history of one key for a picture: a wrong or undecided key, or else the one with most clients.

    operations   client, kind, value, time of the call, time of the return (None: it did not return), and position in
                 the order that the checker found, from 0 (-1: the order does not contain the operation)
    candidates   indexes in `operations`: one of these operations would have to come next in the order, but none can
    left_out     the number of operations that are not in `operations`

    `operations` has at most MAX_DESCRIBED operations: those called closest in time to the end of the order, or the
    first ones if the history is correct.
    """
    judgement = judgement or judge(history, STEPS_DESCRIBED)
    if judgement.verdict == "ok":
        keys = by_key(history)
        if not keys:
            return {}
        key = max(keys, key=lambda key: (len({o.client for o in keys[key]}), len(keys[key])))
        judgement = Judgement("ok", key, "", keys[key], search(keys[key], MAX_STEPS))
    operations, result = judgement.operations, judgement.result
    assert result is not None
    positions = {number: position for position, number in enumerate(result.order)}
    order_end = operations[result.order[-1]].called if result.order and judgement.verdict != "ok" else 0.0
    shown = sorted(range(len(operations)), key=lambda i: abs(operations[i].called - order_end))[:MAX_DESCRIBED]
    shown.sort(key=lambda i: operations[i].called)
    return {
        "key": judgement.key,
        "verdict": judgement.verdict,
        "explanation": judgement.explanation,
        "operations": [
            (
                o.client,
                o.kind,
                _tail(o.value),
                o.called,
                o.returned if o.returned < math.inf else None,
                positions.get(i, -1),
            )
            for i, o in ((i, operations[i]) for i in shown)
        ],
        "candidates": [shown.index(i) for i in result.candidates if i in shown],
        "left_out": len(operations) - len(shown),
    }


def _tail(value: str) -> str:
    return value if len(value) <= 2 * MAX_VALUE else f"...{value[-2 * MAX_VALUE :]}"
