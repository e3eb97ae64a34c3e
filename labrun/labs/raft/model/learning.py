"""Learn a solution's conventions from a trial, by comparing its messages with what Start and applyCh have shown.

    vocabulary = vocabulary_of(journal.events)

This is the last of the three stages that `recognition` describes. A correct Raft may count its indices from 0, or add
fields to its replies. `Fields.decode` applies the learned `Conventions` to each message, so that all other code sees
the indices of Start and needs no special cases.

**Indices.** The first message with a field shows its value for an empty log. If that is not 0, the field either has a
constant offset, or a special value for "no entry". The entries that Start has made decide between the two.

**Successful replies.** A further field is redundant if one explanation, such as "always -1" or "the request's last
index", fits all successes. Any other number may say how much is saved. The applied entries show how it counts, because
a leader commits no more than a reply has said. A reply to a heartbeat may leave such fields empty. A field for which no
leader waits, such as a hint for backing up, limits nothing: the leaders commit beyond its values, whatever these are.
Only a number or a flag can show this. Any other value, such as a pair of an index and a term, stays unexplained.

Invariant: the learner reads values only as they were sent (`Fields.as_sent`), so its result does not depend on the
conventions of its vocabulary. The monitor of the rules relies on this: whenever the result changes, it reads all events
again with the new conventions, and must then get the same result.

Limits: a numbering is a constant offset and a value for "no entry". It cannot describe indices that count from the end
of a snapshot; `Fields.offset` only notices those.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from labrun.labs.raft.model.cluster import ClusterModel, RaftCall
from labrun.labs.raft.model.message_fields import AS_IN_THE_PAPER, Conventions, Numbering, Vocabulary
from labrun.labs.raft.model.recognition import is_command, recognise
from labwatch import journal as j

# The first requests with so many different values of a field decide how it counts. The number is a guess.
MAX_SAMPLES = 8


class _Indices:
    """The evidence for how PrevLogIndex, LeaderCommit, LastLogIndex and LastIncludedIndex count."""

    def __init__(self) -> None:
        self.started: dict[tuple[int, int], Any] = {}  # commands, by index and term
        self.snapshots: set[int] = set()  # the indices that services have passed to Snapshot
        self.empty: dict[str, int] = {}  # by name in FIGURE: the value in the first message
        self._samples: dict[str, dict[int, RaftCall]] = defaultdict(dict)  # by name and value: the first request

    def see_request(self, call: RaftCall) -> None:
        read = call.method.args.as_sent
        if call.method.kind == "append":
            for name in ("prevlogindex", "leadercommit"):
                self.empty.setdefault(name, read(call.args, name))
        elif call.method.kind == "install":
            self._sample("lastincludedindex", call)
        elif (call.args.lastlogterm or 0) > 0:
            self._sample("lastlogindex", call)
        elif call.args.lastlogterm is not None:
            self.empty.setdefault("lastlogindex", read(call.args, "lastlogindex"))

    def see_acceptance(self, call: RaftCall) -> None:
        """Note an AppendEntries that was not refused, so that the follower counts as the leader does."""
        if len(self._samples["prevlogindex"]) == MAX_SAMPLES:
            return
        if call.entries or call.method.args.as_sent(call.args, "prevlogindex") != self.empty["prevlogindex"]:
            self._sample("prevlogindex", call)

    def _sample(self, name: str, call: RaftCall) -> None:
        samples = self._samples[name]
        if len(samples) < MAX_SAMPLES and getattr(call.args, name) is not None:
            samples.setdefault(call.method.args.as_sent(call.args, name), call)

    def numberings(self) -> dict[str, Numbering]:
        """Return the numberings that differ from the paper's."""
        if not any(self.empty.values()):
            return {}
        found = {"lastlogindex": self._best("lastlogindex", self._proposals("lastlogindex"), self._is_last_entry)}
        shift = 0  # the offset of PrevLogIndex, once that field has named an entry
        if samples := self._samples["prevlogindex"]:
            found["prevlogindex"] = self._best("prevlogindex", self._proposals("prevlogindex"), self._is_previous)
            if samples.keys() != {self.empty["prevlogindex"]}:
                shift = found["prevlogindex"].shift
        # Only the rules can tell whether LeaderCommit is right, so it counts like PrevLogIndex or like Start.
        plausible = (numbering for numbering in self._proposals("leadercommit") if numbering.shift in (shift, 0))
        found["leadercommit"] = next(plausible, AS_IN_THE_PAPER)
        if shift:
            choices = [Numbering(shift), AS_IN_THE_PAPER]
            found["lastincludedindex"] = self._best("lastincludedindex", choices, self._is_snapshot, choices[0])
        return {name: numbering for name, numbering in found.items() if numbering != AS_IN_THE_PAPER}

    def _proposals(self, name: str) -> list[Numbering]:
        empty = self.empty.get(name, 0)
        if empty < 0:
            return [Numbering(-empty, empty), Numbering(0, empty)]
        return [Numbering(-empty, empty)] if empty else []

    def _best(
        self,
        name: str,
        choices: Iterable[Numbering],
        fits: Callable[[int, RaftCall], bool],
        default: Numbering = AS_IN_THE_PAPER,
    ) -> Numbering:
        """Return the first choice with the most agreement.

        A mistake may spoil some samples, so half of them are enough. But the beginning of the log must fit, because a
        no-op there shifts the indices only until the next election.
        """
        samples = self._samples[name]
        scores: dict[Numbering, int] = {}
        for choice in choices:
            misfits = [value for value, call in samples.items() if not fits(choice.to_index(value), call)]
            if choice.empty is None or all(value > choice.empty for value in misfits):
                scores[choice] = len(samples) - len(misfits)
        best = max(scores, key=scores.__getitem__, default=None)
        return best if best is not None and 2 * scores[best] >= len(samples) else default

    def _is_previous(self, index: int, call: RaftCall) -> bool:
        if not call.entries:
            return (index, call.args.prevlogterm) in self.started
        fields = call.method.args.entry
        entry = fields.read(bytes(call.entries[0])) if fields else None
        if entry is None or entry.term is None or (index + 1, entry.term) not in self.started:
            return False
        return is_command(self.started[index + 1, entry.term], entry.command)

    def _is_last_entry(self, index: int, call: RaftCall) -> bool:
        return (index, call.args.lastlogterm) in self.started

    def _is_snapshot(self, index: int, call: RaftCall) -> bool:
        return index in self.snapshots


class _ReplyField:
    """The evidence for the meaning of a further field in successful replies to AppendEntries."""

    def __init__(self) -> None:
        self.explanations: set[str] | None = None  # those that fit all values so far; None before the first value
        self.may_be_index = True
        self.is_readable = True  # whether all values are numbers, flags or empty
        self.shift: int | None = None  # the least offset with which the values cover all applied entries
        self._highest: int | None = None
        # By server, incarnation and term: the event of the latest reply, its request's last index, and its value.
        self._latest: dict[tuple[int, int, int], tuple[int, int, int]] = {}

    def see(self, value: Any, call: RaftCall, began: j.Began, ended: j.Ended) -> None:
        last = call.method.args.as_sent(call.args, "prevlogindex") + len(call.entries)
        if self.explanations is None or self.explanations:
            known = {"follower": call.sent.to, "term": call.term, "last index": last, "next index": last + 1}
            fitting = {name for name, number in known.items() if type(value) is int and value == number}
            fitting.add(f"always {value!r}")
            self.explanations = fitting if self.explanations is None else self.explanations & fitting
        if type(value) is not int:
            self.may_be_index = False
            if value and type(value) is not bool:
                self.is_readable = False
            return
        follower = began.server, began.incarnation, call.term
        number, last_before, before = self._latest.get(follower, (0, last, value))
        if number < began.number and last >= last_before and value < before:
            self.may_be_index = False  # it may count the entries that are not saved yet
        self._latest[follower] = ended.number, last, value
        if self._highest is None or value > self._highest:
            self._highest = value

    def see_applied(self, index: int) -> None:
        if self._highest is not None and (self.shift is None or index - self._highest > self.shift):
            self.shift = index - self._highest


class _Successes:
    """The evidence for the further fields in successful replies. In most solutions, these fields never change."""

    def __init__(self) -> None:
        self.fields: dict[str, _ReplyField] = defaultdict(_ReplyField)  # empty while all successes are alike
        self._first: tuple[Any, ...] | None = None  # the values in the first success
        self._alike: dict[int, RaftCall] = {}  # by last index: two successes with these values, which stand for all
        self._last = -1  # the highest last index in an accepted request, as it was sent
        self._newest: list[RaftCall] = []  # the successes with this last index, without repetitions
        self._applied = 0  # the highest index
        # By field, and by the distance from `_last` to an applied index: the values that preceded each such commit.
        self._before_commits: dict[tuple[str, int], set[str]] = {}

    def see(self, call: RaftCall) -> None:
        self._note_newest(call)
        if not call.entries and not call.method.reply.set_in(call.reply.own):
            return
        if self._first is None:
            self._first = call.reply.own
        if self.fields:
            self._examine(call)
        elif call.reply.own != self._first:
            for each in (*self._alike.values(), call):
                self._examine(each)
        elif len(self._alike) < 2:
            self._alike.setdefault(call.last, call)

    def _note_newest(self, call: RaftCall) -> None:
        last = call.method.args.as_sent(call.args, "prevlogindex") + len(call.entries)
        if last > self._last:
            self._last = last
            self._newest = [call]
        elif last == self._last and not (self._newest and call.reply.own == self._newest[-1].reply.own):
            self._newest.append(call)

    def see_applied(self, index: int) -> None:
        for field in self.fields.values():
            field.see_applied(index)
        if index <= self._applied:
            return
        self._applied = index
        values: dict[str, set[str]] = defaultdict(set)
        for call in self._newest:
            for (name, _), value in zip(call.method.reply.own, call.reply.own, strict=True):
                values[name].add(repr(value))
        for name, seen in values.items():
            key = name, index - self._last
            self._before_commits[key] = self._before_commits.get(key, seen) & seen

    def _examine(self, call: RaftCall) -> None:
        if call.began and call.ended:
            for (name, _), value in zip(call.method.reply.own, call.reply.own, strict=True):
                self.fields[name].see(value, call, call.began, call.ended)

    def redundant(self) -> frozenset[str]:
        if self.fields or len(self._alike) < 2:  # a single request does not tell a constant from an index
            return frozenset(name for name, field in self.fields.items() if field.explanations)
        call = next(iter(self._alike.values()))
        return frozenset(call.method.reply.set_in(call.reply.own))

    def limits(self, max_shift: int) -> dict[str, Numbering]:
        """Return the numbering of each field that may say how much the follower has saved.

        A field whose offset exceeds `max_shift` is left out: it is no index, or the leader commits too much.
        """
        return {
            name: Numbering(field.shift)
            for name, field in self.fields.items()
            if field.may_be_index and not field.explanations and field.shift is not None and field.shift <= max_shift
        }

    def ignored(self, shift: int) -> frozenset[str]:
        """Return the fields for which no leader waits before it commits. `shift` is the offset of PrevLogIndex.

        A leader that waits for a flag or a count gets the same value, such as 0, before each commit of its last entry.
        A leader that waits for an index commits no more than the field has said.
        """
        names = set()
        for name, field in self.fields.items():
            awaited_values = self._before_commits.get((name, shift))
            may_await_a_value = awaited_values is None or bool(awaited_values)
            may_await_an_index = field.shift is not None and field.shift <= max(shift, 0)
            if field.is_readable and not (field.explanations or may_await_a_value or may_await_an_index):
                names.add(name)
        return frozenset(names)


class LearningModel(ClusterModel):
    """A ClusterModel that also collects the evidence for conventions."""

    def __init__(self, vocabulary: Vocabulary, *, durable: bool = False, virtual: bool = False) -> None:
        super().__init__(vocabulary, keeps_calls=False, durable=durable, virtual=virtual)
        self._indices = _Indices()
        self._successes = _Successes()

    def learned(self) -> Conventions:
        """Return the conventions that the events so far show."""
        numberings = self._indices.numberings()
        shift = numberings.get("prevlogindex", AS_IN_THE_PAPER).shift
        successes = self._successes
        return Conventions(numberings, successes.redundant(), successes.limits(max(shift, 0)), successes.ignored(shift))

    def see_ended(self, e: j.Ended) -> RaftCall | None:
        call = super().see_ended(e)
        if call is None:
            return None
        indices, reply = self._indices, call.reply
        if call.kind != "append" or "prevlogindex" not in indices.empty:
            indices.see_request(call)
        if call.kind == "append" and reply.success is not False:
            if indices.empty["prevlogindex"]:
                indices.see_acceptance(call)
            if reply.success and reply.own:
                self._successes.see(call)
        return call

    def see_took(self, e: j.Took) -> None:
        super().see_took(e)
        if e.leads and e.index is not None and e.term is not None:
            self._indices.started[e.index, e.term] = e.command

    def see_applied(self, e: j.Applied) -> None:
        if type(e.index) is int:
            self._successes.see_applied(e.index)

    def see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        super().see_made_snapshot(e)
        if type(e.index) is int:
            self._indices.snapshots.add(e.index)


def vocabulary_of(events: Sequence[j.Event]) -> Vocabulary:
    """Return the names and the conventions that the events of a finished trial show."""
    recognised = recognise(events)
    cluster = LearningModel(Vocabulary(recognised))
    cluster.read(events)
    return Vocabulary(recognised, conventions=cluster.learned())
