"""Tests of kvraft._harness.linearizability and kvraft._harness.history, compared with all orders of small histories."""

import itertools
import math
import random
from collections.abc import Sequence

import pytest

from kvraft._harness.history import SHORT_SEARCH, Operation, _Store, find_contradiction, first_contradiction, judge
from kvraft._harness.linearizability import STEPS_WITHOUT_PAUSE, check
from labrun.labs.service.harness.history_picture import describe

pytestmark = pytest.mark.quick


def put(value, called, returned, client=0, key="k"):
    return Operation("Put", key, value, client, called, returned)


def append(value, called, returned, client=0, key="k"):
    return Operation("Append", key, value, client, called, returned)


def get(value, called, returned, client=1, key="k"):
    return Operation("Get", key, value, client, called, returned)


def is_legal(order: Sequence[Operation]) -> bool:
    """Return whether this order agrees with the times of the operations and with the values that Gets returned."""
    if any(later.returned < earlier.called for earlier, later in itertools.combinations(order, 2)):
        return False
    state = ""
    for operation in order:
        if operation.kind == "Get" and operation.value != state:
            return False
        state = {"Get": state, "Put": operation.value, "Append": state + operation.value}[operation.kind]
    return True


def random_history(rng: random.Random) -> list[Operation]:
    operations = []
    for client in range(rng.randint(0, 6)):
        called = rng.randint(0, 10)
        kind = rng.choice(["Get", "Get", "Put", "Append"])
        value = rng.choice(["", "a", "b", "ab", "ba"] if kind == "Get" else ["a", "b"])
        operations.append(Operation(kind, "k", value, client, called, called + rng.randint(0, 5)))
    return operations


def test_check_agrees_with_search_through_all_orders():
    rng = random.Random(1)
    verdicts = set()
    for _ in range(400):
        history = random_history(rng)
        result = check(history, _Store(history))
        assert result.verdict == ("ok" if any(map(is_legal, itertools.permutations(history))) else "illegal"), history
        if result.verdict == "ok":
            assert is_legal([history[i] for i in result.order])
            assert len(result.order) == len(history)
        verdicts.add(result.verdict)
    assert verdicts == {"ok", "illegal"}


def test_operations_that_touch_in_time_are_concurrent():
    assert judge([put("a", 0, 1), get("", 1, 2)]).verdict == "ok"
    assert judge([put("a", 0, 1), get("", 1.1, 2)]).verdict == "illegal"


def test_keys_are_checked_independently():
    assert judge([put("a", 0, 1, key="1"), get("", 2, 3, key="2")]).verdict == "ok"
    assert judge([put("a", 0, 1, key="1"), get("", 2, 3, key="1"), get("", 2, 3, key="2")]).key == "1"


def hard_history(key: str = "k") -> list[Operation]:
    """Return a wrong history without a contradiction, in which the search must try each subset of 20 Puts."""
    return [put(f"<{i}>", 0, 10, i, key) for i in range(20)] + [
        get("<0>", 11, 12, key=key),
        get("<1>", 13, 14, key=key),
    ]


def test_search_beyond_its_limit_returns_unknown():
    judgement = judge(hard_history(), max_steps=1000)
    assert judgement.verdict == "unknown"
    assert "1000 steps" in judgement.explanation


def test_long_search_pauses():
    """A simulated world ends a thread that computes for seconds without a pause."""
    pauses = []
    judge(hard_history(), 3 * STEPS_WITHOUT_PAUSE, lambda: pauses.append(None))
    assert len(pauses) == 3


@pytest.mark.parametrize(
    ("wrong", "most_steps"),
    [
        ([append("a", 0, 1, key="z"), get("", 2, 3, key="z")], 0),
        ([put("a", 0, 9, key="z"), get("a", 1, 2, key="z"), get("", 3, 4, key="z")], SHORT_SEARCH),
    ],
    ids=["a contradiction", "a short search"],
)
def test_hard_key_does_not_delay_the_verdict_on_another(wrong, most_steps):
    pauses = []
    judgement = judge([*hard_history(), *wrong], pause=lambda: pauses.append(None))
    assert (judgement.verdict, judgement.key) == ("illegal", "z")
    assert len(pauses) * STEPS_WITHOUT_PAUSE <= most_steps


def test_key_with_a_contradiction_is_preferred():
    stale = [put("a", 0, 9), get("a", 1, 2), get("", 3, 4)]
    assert judge(stale).verdict == "illegal"
    assert judge([*stale, append("a", 0, 1, key="z"), get("", 2, 3, key="z")]).key == "z"


def busy_history(rng: random.Random, clients: int, keys: int, count: int) -> list[Operation]:
    """Return the history of a correct store whose clients never pause."""
    timed, free = [], [0.0] * clients
    for number in range(count):
        client = number % clients
        called, free[client] = free[client], free[client] + rng.expovariate(1)
        kind = rng.choices(["Get", "Put", "Append"], [9, 1, 10])[0]
        operation = Operation(kind, str(rng.randrange(keys)), f"x {client} {number} y", client, called, free[client])
        timed.append((rng.uniform(called, free[client]), operation))
    store: dict[str, str] = {}
    for _, o in sorted(timed, key=lambda pair: pair[0]):
        if o.kind == "Get":
            o.value = store.get(o.key, "")
        else:
            store[o.key] = o.value if o.kind == "Put" else store.get(o.key, "") + o.value
    return [operation for _, operation in timed]


def test_history_of_fifty_clients_is_decided():
    history = busy_history(random.Random(1), clients=50, keys=10, count=2000)
    assert judge(history, max_steps=200_000).verdict == "ok"
    last = max((o for o in history if o.kind == "Get" and o.value.count("y") > 8), key=lambda o: o.called)
    last.value = last.value.partition("y")[0] + "y"
    assert judge(history, max_steps=0).verdict == "illegal"


@pytest.mark.parametrize(
    ("history", "words"),
    [
        ([append("x 0 0 y", 0, 1), get("", 2, 3)], "lacks the value of client 0's Append('k', 'x 0 0 y')"),
        ([get("x 0 0 y", 0, 1), append("x 0 0 y", 2, 3)], "shows a value that was written only afterwards"),
        ([append("x 0 0 y", 0, 1), get("x 0 0 yx 0 0 y", 2, 3)], "more than once"),
        ([append("a", 0, 1), put("b", 2, 3), get("ba", 4, 5)], "which a Put had replaced before"),
        ([append("a", 0, 1), append("b", 2, 3), get("ba", 4, 5)], "after a value that was written later"),
        ([append("a", 0, 1), append("b", 0, 1), get("ab", 2, 3), get("ba", 4, 5)], "no order of the operations"),
    ],
)
def test_explanation_names_two_operations(history, words):
    judgement = judge(history)
    assert judgement.verdict == "illegal"
    assert words in judgement.explanation
    assert judgement.explanation.count("client ") == 2


def contradicts(read: Operation, write: Operation, writes: Sequence[Operation]) -> bool:
    """Return whether a write contradicts a Get, if each value is unique."""
    if write.called > read.returned:
        return write.value in read.value
    overwritten = any(w.kind == "Put" and w is not write and w.returned > write.called for w in writes)
    missing = write.returned < read.called and not overwritten and write.value not in read.value
    return missing or read.value.count(write.value) > 1


def test_contradiction_is_found_if_two_operations_explain_the_error():
    rng = random.Random(1)
    found = 0
    for _ in range(2000):
        history, value = [], ""
        for time in range(rng.randint(2, 8)):
            element = f"<{time}>"
            match rng.choice("gggpaaa"):
                case "g":
                    wrong = rng.choice(["", "", value, value[3:], value[:-3], f"<{time + 1}>"])
                    history.append(get(value + wrong, time, time + rng.random() * 3))
                case "p":
                    history.append(put(value := element, time, time + 0.5))
                case "a":
                    value += element
                    history.append(append(element, time, time + 0.5))
        writes = [o for o in history if o.kind != "Get"]
        expected = any(contradicts(o, write, writes) for o in history if o.kind == "Get" for write in writes)
        assert find_contradiction(history) is not None or not expected, history
        found += expected
    assert 200 < found < 1800


@pytest.mark.parametrize("values", [["a", "b", "c", ""], ["p", "q", "pq", "pp", ""]], ids=["distinct", "overlapping"])
def test_contradiction_is_a_proof(values):
    """Values repeat, times are often equal, and some writes never return. The comparison tries every order."""
    rng = random.Random(1)
    kinds = set()
    for _ in range(2500):
        history = []
        for _ in range(rng.randint(2, 5)):
            kind, called = rng.choice(["Get", "Get", "Put", "Append", "Append"]), rng.randint(0, 8)
            value = "".join(rng.choices(values, k=rng.randint(1, 3) if kind == "Get" else 1))
            returned = called + rng.choice([0, 1, 1, 3, math.inf if kind != "Get" else 2])
            history.append(Operation(kind, rng.choice("kkkkkkkl"), value, 0, called, returned))
        if found := first_contradiction(history):
            kinds.add(found.kind)
            of_key = [o for o in history if o.key == found.get.key]
            assert not any(map(is_legal, itertools.permutations(of_key))), (found, history)
    assert kinds == {"early", "repeated", "missing", "foreign", "replaced", "reordered"}


def test_correct_histories_have_no_contradiction():
    rng = random.Random(1)
    for _ in range(100):
        history = busy_history(rng, clients=rng.randint(1, 6), keys=2, count=60)
        assert first_contradiction(history) is None, history


@pytest.mark.parametrize(("result", "kind"), [("", "missing"), ("xx", "repeated")])
def test_contradiction_names_the_write_of_the_current_phase(result, kind):
    current = append("x", 6, 7)
    history = [put("", 0, 1), append("x", 2, 3), put("", 4, 5), current, get(result, 8, 9), append("x", 10, 11)]
    assert first_contradiction(history) == (history[4], current, kind)


@pytest.mark.parametrize(("put_called", "kind"), [(3, None), (3.1, "missing")])
def test_put_can_hide_a_write_only_if_it_was_called_before_the_get_returned(put_called, kind):
    found = first_contradiction([append("a", 0, 1), get("", 2, 3), put("", put_called, 9)])
    assert (found and found.kind) == kind


def test_result_of_another_operation_is_recognised():
    """A Get of key 49 may begin with the value of key 4."""
    other, own = put("4", 0, 1, key="4"), put("49", 0, 1, key="49")
    assert first_contradiction([other, own, get("49", 2, 3, key="49")]) is None
    wrong = get("4", 4, 5, key="5")
    assert first_contradiction([other, own, wrong]) == (wrong, other, "foreign")


def test_description_shows_illegal_key_and_end_of_its_order():
    pending = Operation("Append", "k", "b", 2, 0.5)
    history = [put("a", 0, 1), get("a", 2, 3), pending, get("", 4, 5), put("c", 0, 1, key="1"), get("c", 2, 3, key="1")]
    described = describe(history)
    assert (described["key"], described["verdict"]) == ("k", "illegal")
    kinds = [(kind, returned, place) for _, kind, _, _, returned, place in described["operations"]]
    assert kinds == [("Put", 1, 1), ("Append", None, 0), ("Get", 3, 2), ("Get", 5, -1)]  # b may have come first
    assert 3 in described["candidates"]


def test_order_of_an_illegal_history_does_not_end_with_a_write_that_never_returned():
    history = [put("a", 0, 1), put("b", 2, 3), Operation("Put", "k", "c", 2, 3.5), get("a", 4, 5)]
    assert [place for *_, place in describe(history)["operations"]] == [0, 1, -1, -1]


def test_description_of_legal_history_shows_busiest_key():
    history = [put("a", 0, 1, key="1"), put("a", 0, 1), append("b", 2, 4, client=1), get("a", 3, 5, client=2)]
    described = describe(history)
    assert (described["key"], described["verdict"], described["candidates"]) == ("k", "ok", [])
    assert [place for *_, place in described["operations"]] == [0, 2, 1]
