"""Ask two servers whether they lead, at the moment when both have sent as leader of one term.

The messages only suggest two leaders, because a design may send AppendEntries for another purpose. Two answers of
GetState are a fact, but a test asks too rarely to get them.

GetState takes a lock, so the questions change the schedule. In virtual time only a hidden rerun asks them.
"""

from types import ModuleType
from typing import Any, cast

from labrpc import Request
from labrun.labs.raft.model.message_fields import Vocabulary
lazy from labrpc.harness.config import Cluster
lazy from raft.config import RaftGroup

MAX_ANSWER_TIME = 0.1  # s for which requests wait for an answer. A Raft may hold its lock during a Call


class RivalLeaders:
    """A HarmWatch (labrun.run.watchers.rule_check) for a cluster. `threading` is the module of its world."""

    def __init__(self, cluster: Cluster, threading: ModuleType) -> None:
        self.harm = ""
        self._cluster = cluster
        self._threading = threading
        self._vocabulary = Vocabulary()
        self._senders: dict[tuple[range, int], list[int]] = {}  # by group and term
        self._claimants: dict[tuple[range, int], set[int]] = {}  # the same, for the answers
        self._answers: list[Any] = []  # an Event for each of the last questions

    def see_request(self, request: Request, sender: int) -> None:
        """Called in the sender's thread, before the request leaves."""
        if term := self._leader_term(request):
            self._see_leader(sender, term)
        # The request of one leader would depose the other before it has answered.
        for answered in self._answers:
            if not answered.wait(MAX_ANSWER_TIME):
                answered.set()  # no later request waits for it

    def _leader_term(self, request: Request) -> int | None:
        method = self._vocabulary.method_of(request)
        return method.args.read(request.args).term if method.kind in ("append", "install") else None

    def _see_leader(self, sender: int, term: int) -> None:
        groups = cast("list[RaftGroup]", self._cluster._groups)
        group = next(group for group in groups if sender in group.numbers)
        senders = self._senders.setdefault((group.numbers, term), [])
        if sender in senders:
            return
        is_in_question = senders and not self.harm  # another server has sent as leader of this term
        rivals = [*senders, sender] if is_in_question else []
        answers = {server: self._threading.Event() for server in rivals}
        if answers:  # before the sender's other threads can find it among the `senders`, and pass without waiting
            self._answers = list(answers.values())
        senders.append(sender)
        for server, answered in answers.items():
            arguments = group, server, answered
            self._threading.Thread(target=self._ask, args=arguments, name="the lab's GetState", daemon=True).start()

    def _ask(self, group: RaftGroup, server: int, answered: Any) -> None:
        rf = group.rafts[group.numbers.index(server)]
        match rf and rf.GetState():
            case (int() as term, True):
                claimants = self._claimants.setdefault((group.numbers, term), set())
                claimants.add(server)
                if len(claimants) == 2:
                    one, other = sorted(claimants)
                    self.harm = (
                        f"servers {one} and {other} both said that they lead term {term}, when the lab called GetState "
                        f"at {self._cluster.seconds():.3f} s (section 5.2, Figure 3, Election Safety)"
                    )
        answered.set()
