"""Ask two servers whether they lead, at the moment when both have sent as leader of one term.

The messages only suggest two leaders, because a design may send AppendEntries for another purpose. Two answers of
GetState are a fact, but a test asks too rarely to get them.

GetState takes a lock, so the questions change the schedule. In virtual time only a hidden rerun asks them.
"""

from __future__ import annotations

from types import ModuleType
from typing import Any

from labrpc import Request
from labrun.labs.raft.model.message_fields import Vocabulary

MAX_ANSWER_TIME = 0.05  # s for which requests wait for the answers. A Raft may hold its lock during a Call


class RivalLeaders:
    """A HarmWatch (labrun.run.watchers.rule_check) for a cluster. `threading` is the module of its world."""

    def __init__(self, cluster: Any, threading: ModuleType) -> None:
        self.harm = ""
        self._cluster = cluster
        self._threading = threading
        self._vocabulary = Vocabulary()
        self._senders: dict[tuple[range, int], list[int]] = {}  # by group and term
        self._claimants: dict[tuple[range, int], set[int]] = {}  # the same, for the answers
        self._questions: list[Any] = []  # the threads that ask

    def see_request(self, request: Request, sender: int) -> None:
        """Called in the sender's thread, before the request leaves."""
        if term := self._leader_term(request):
            self._see_leader(sender, term)
        # The request of one leader would depose the other before it has answered.
        for question in self._questions:
            if question.is_alive():
                question.join(MAX_ANSWER_TIME)
        self._questions = []

    def _leader_term(self, request: Request) -> int | None:
        method = self._vocabulary.method_of(request)
        return method.args.read(request.args).term if method.kind in ("append", "install") else None

    def _see_leader(self, sender: int, term: int) -> None:
        group = next(group for group in self._cluster._groups if sender in group._numbers)
        senders = self._senders.setdefault((group._numbers, term), [])
        if sender in senders:
            return
        senders.append(sender)
        if len(senders) == 1 or self.harm:
            return
        self._questions = [
            self._threading.Thread(target=self._ask, args=(group, server), name="the lab's GetState", daemon=True)
            for server in senders
        ]
        for question in self._questions:
            question.start()

    def _ask(self, group: Any, server: int) -> None:
        rf = group.rafts[group._numbers.index(server)]
        match rf and rf.GetState():
            case (int() as term, True):
                claimants = self._claimants.setdefault((group._numbers, term), set())
                claimants.add(server)
                if len(claimants) == 2:
                    one, other = sorted(claimants)
                    self.harm = (
                        f"servers {one} and {other} both said that they lead term {term}, when the lab called GetState "
                        f"at {self._cluster.seconds():.3f} s (section 5.2, Figure 3, Election Safety)"
                    )
