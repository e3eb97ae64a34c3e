"""The solution's Raft as a test uses it: the harness checks its answers, and shows them to the observer."""

import functools
from typing import Any

from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance, is_method
from labrpc.harness.trial import BaseTrial
from raft._harness.received_values import whole_number

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class ObservedRaft:
    """A solution's Raft that reports the answers of GetState and Start to the observer.

    Each call of a method must return soon, in any thread. Other attributes are read and set on the solution's object.
    """

    def __init__(self, instance: Instance, trial: BaseTrial) -> None:
        vars(self).update(_instance=instance, _call=trial.call_solution, _observer=trial.observer, _accepted=(0, 0))

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._instance.made, name)

        def is_awaited() -> bool:
            """After Kill, a call of the service may wait for a thread that has ended. No test waits for that call."""
            return not (self._instance.is_killed and name in ("Snapshot", "CondInstallSnapshot"))

        def call(*args: Any, **kwargs: Any) -> Any:
            return self._call(name, functools.partial(value, *args, **kwargs), is_awaited)

        return call if is_method(value) else value

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._instance.made, name, value)

    def GetState(self) -> Any:
        server, incarnation = self._instance.number, self._instance.incarnation
        self._observer.asked(server, incarnation)
        state = self._call("GetState", self._instance.made.GetState)
        if isinstance(state, tuple) and len(state) == 2 and type(state[0]) is not int:
            state = _plain_number(state[0]), state[1]
        self._observer.said(server, incarnation, state)
        return state

    def Start(self, command: Any) -> Any:
        server, incarnation = self._instance.number, self._instance.incarnation
        answer = self._call("Start", functools.partial(self._instance.made.Start, command))
        answer = _with_plain_numbers(answer)
        self._observer.took(server, incarnation, command, answer)
        if not (isinstance(answer, (tuple, list)) and len(answer) == 3):
            raise LabFailure(
                "Start must return (index, term, isLeader)", f"server {server} returned {answer!r}", kind="wrong result"
            )
        if answer[2]:
            vars(self)["_accepted"] = answer[0], answer[1]
        return answer


def checked_state(state: Any, server: int) -> tuple[int, bool]:
    """Return an answer of GetState. Raises LabFailure if it has the wrong types."""
    is_pair = isinstance(state, tuple) and len(state) == 2
    if is_pair and type(state[0]) is int and isinstance(state[1], bool):
        return state[0], state[1]
    raise LabFailure(
        "GetState must return (currentTerm, isLeader), an int and a bool",
        f"server {server}: {state!r}",
        kind="wrong result",
    )


def last_accepted(rf: object) -> tuple[int, int]:
    """Return the index and the term of the last command that an ObservedRaft has accepted, or (0, 0)."""
    accepted: tuple[int, int] = vars(rf)["_accepted"]
    return accepted


def is_killed(rf: object) -> bool:
    """Return whether the harness has begun to kill an ObservedRaft."""
    instance: Instance = vars(rf)["_instance"]
    return instance.is_killed


def _with_plain_numbers(answer: Any) -> Any:
    """Replace an index or term of a class like int by an int. For an isolated server, that is all the judge knows."""
    if not (isinstance(answer, (tuple, list)) and len(answer) == 3):
        return answer
    index, term, is_leader = answer
    if type(index) is int and type(term) is int:
        return answer
    return _plain_number(index), _plain_number(term), is_leader


def _plain_number(value: Any) -> Any:
    number = whole_number(value)
    return value if number is None or isinstance(value, (bool, float)) else number


def check_methods(rf: object) -> None:
    """Raise LabFailure if the result of Make is not a Raft."""
    for method in ("GetState", "Start"):
        if not callable(getattr(rf, method, None)):
            raise LabFailure(
                f"Make must return a Raft with a method {method}", f"it returned {rf!r}", kind="wrong result"
            )
