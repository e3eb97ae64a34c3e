"""Choose the fields that the invariants judge: each has a usual name, and its values agree with the messages."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from labrpc.harness.wording import joined
from labrun.labs.lab2.invariants import agreement
from labrun.labs.lab2.invariants.agreement import Comparison, Tracks, agrees
from labrun.labs.lab2.invariants.instances import Instance
from labrun.labs.lab2.invariants.log_indices import log_tracks
from labrun.labs.lab2.invariants.named_fields import RecordedFields
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.model.message_fields import AS_IN_THE_PAPER, Numbering
from labrun.labs.lab2.variables import Variables
from labrun.labs.lab2.variables.names import BEST_NAMES, USUAL_NAMES, Name, as_written, has_best_name
from labwatch.findings.state_index import StateIndex
from labwatch.findings.track import Track, by_key
from labwatch.source.code import Variable
from labwatch.state.values import Value

Verdict = tuple[bool | None, Tracks]
"""Whether a field agrees with the messages, or None if they do not tell; and the field's tracks."""

OF_ELECTIONS: tuple[Name, ...] = ("term", "vote", "role")
OF_LOGS: tuple[Name, ...] = ("log", "commit", "match")

NO_NAME = "because the lab has found no usual name among your attributes"
ADVICE: dict[Name, str] = {**BEST_NAMES, "log": "log (or entries)"}
MEANINGS: dict[Name, str] = {
    "term": "the term that the server sends",
    "vote": "the number of the candidate that got the vote",
    "role": "one value for a candidate, and another for a leader",
    "log": "all entries after the snapshot",
    "commit": "the index that a leader sends as LeaderCommit",
    "match": "the last index that each peer has acknowledged, and not one more",
}


class Reading:
    """The instances of a trial, with the tracks of the confirmed fields. Without the term, there are no instances.

    A field in `assumed` takes the place of those with the variable's usual names.
    """

    def __init__(self, state: StateIndex[RaftCall], history: History, assumed: Variables | None = None) -> None:
        self.state = state
        self.history = history
        self.variables: Variables = dict.fromkeys(USUAL_NAMES, ())
        self._assumed = assumed or {}
        self._fields = RecordedFields(state)
        self._candidates = {name: self._fields.named(name) for name in USUAL_NAMES}
        self._candidates |= {name: [field] for name, field in self._assumed.items()}
        self._disagreeing: list[Name] = []

        owners = [owner for owner, changes in state.changes.items() if owner.part == "server" and changes]
        self.instances = [Instance(state, history, self.variables, owner) for owner in owners]
        for instance in self.instances:
            instance.others = self.instances
        self._candidates["term"].sort(key=self._fit_as_term, reverse=True)
        if self._confirm("term", self._as_term):
            self._confirm_others()
        else:
            self.instances = []

    def _confirm_others(self) -> None:
        self._confirm("vote", self._as_vote)
        self._confirm("commit", self._as_commit)
        self._confirm("log", self._as_log)
        if self._confirm("match", self._as_match):
            numbering = self._numbering(self.variables["match"], agreement.OF_MATCH, "prevlogindex")
            for instance in self.instances:
                instance.match_numbering = numbering
        if tracks := self._confirm("role", self._as_role):
            roles = agreement.usual_roles(tracks)
            for instance in self.instances:
                instance.roles = roles
        self._confirm_snapshot()
        # No invariant judges the values of these. A change only shows that a thread has acted on a reply or a snapshot.
        for name in ("next", "votes", "base"):
            self.variables[name] = next(iter(self._candidates[name]), ())

    def _confirm(self, name: Name, compare: Callable[[Variable], Verdict]) -> Tracks:
        """Give the instances the tracks of a variable's first field that agrees with the messages, and return them."""
        verdicts = set()
        for field in self._candidates[name]:
            verdict, tracks = compare(field)
            if verdict:
                self.variables[name] = field
                for instance, track in tracks.items():
                    setattr(instance, name, track)
                return tracks
            verdicts.add(verdict)
        if verdicts == {False}:
            self._disagreeing.append(name)
        return {}

    def _confirm_snapshot(self) -> None:
        """This field needs no usual name: it only explains why a message or a Save had an empty snapshot."""
        for field in self._fields.of_type(bytes):
            tracks = self._tracks(field)
            if agrees(tracks, agreement.OF_SNAPSHOT):
                for instance, track in tracks.items():
                    instance.snapshot = track
                return

    def _as_term(self, field: Variable) -> Verdict:
        tracks = self._tracks(field)
        return agrees(tracks, agreement.OF_TERM), tracks

    def _as_vote(self, field: Variable) -> Verdict:
        tracks = self._tracks(field, self._as_server)
        return agrees(tracks, agreement.OF_VOTE), tracks

    def _as_role(self, field: Variable) -> Verdict:
        tracks = self._tracks(field)
        roles = agreement.usual_roles(tracks)
        if roles is None:
            return None, tracks
        comparison = Comparison(functools.partial(agreement.has_roles, roles))
        verdict = agrees(tracks, [comparison])
        if verdict and roles.candidate == roles.leader:  # a request may have left after the role had changed
            return None, tracks
        return verdict, tracks

    def _as_commit(self, field: Variable) -> Verdict:
        tracks = self._index_tracks(field, self._numbering(field, agreement.OF_COMMIT, "leadercommit"))
        return agrees(tracks, agreement.OF_COMMIT), tracks

    def _as_match(self, field: Variable) -> Verdict:
        tracks = self._index_tracks(field, self._numbering(field, agreement.OF_MATCH, "prevlogindex"))
        comparisons = agreement.OF_PAPERS_MATCH if has_best_name(field, "match") else agreement.OF_MATCH
        return agrees(tracks, comparisons), tracks

    def _as_log(self, field: Variable) -> Verdict:
        if not any(call.entries and call.yes for call in self.history.calls_of("append")):
            return None, {}
        tracks = log_tracks(self.instances, field, self._candidates["base"])
        if tracks is None:
            return None, {}
        return bool(tracks) and agrees(tracks, agreement.OF_LOG), tracks

    def _tracks(self, field: Variable, read: Callable[[Value], Value] = lambda value: value) -> Tracks:
        return {instance: Track[Any](self.state, instance.owner, [field], read) for instance in self.instances}

    def _index_tracks(self, field: Variable, numbering: Numbering) -> Tracks:
        """Return tracks with the indices of Start, for a field with one index or with an index for each peer."""
        return self._tracks(field, lambda value: self._by_server(_as_indices(value, numbering)))

    def _numbering(self, field: Variable, comparisons: Sequence[Comparison], name: str) -> Numbering:
        """A field counts as `name` does in messages, or as Start does. In doubt, the lower indices accuse no server."""
        of_messages = self.history.conventions.numbering(name)
        if of_messages.shift == 0:
            return of_messages

        def score(numbering: Numbering) -> tuple[int, int]:
            return sum(comparisons[0].results(self._index_tracks(field, numbering))), -numbering.shift

        return max(of_messages, AS_IN_THE_PAPER, key=score)

    def _as_server(self, value: Value) -> Value:
        """Convert an index into `peers` to the server's number in the trial."""
        return value + self.history.numbers.start if type(value) is int and value >= 0 else value

    def _by_server(self, value: Value) -> Value:
        """Give a list or dict with an item for each peer the servers' numbers in the trial as keys."""
        servers = self.history.numbers
        if servers.start and (isinstance(value, dict) or len(by_key(value)) == len(servers)):
            return {self._as_server(key): item for key, item in by_key(value).items()}
        return value

    def with_guesses(self, guesses: Variables) -> Reading | None:
        """Return a reading with guessed fields where no field has a usual name, or None if it would be the same."""
        assumed = {name: field for name, field in guesses.items() if field and not self._candidates[name]}
        if assumed.keys().isdisjoint(BEST_NAMES):
            return None
        return Reading(self.state, self.history, assumed)

    def alternatives(self) -> Iterator[Reading]:
        """Yield a reading for each other field, of any name, that fits as the term, the vote or the log.

        A confirmed field may be a mere copy of that field. No message tells, but a copy need not be saved or restored.
        """
        rivals: list[tuple[Name, list[Variable], Callable[[Variable], object]]] = [
            ("term", self._fields.of_type(int), self._may_be_term),
            ("vote", self._fields.of_type(int), self._may_be_vote),
            ("log", self._fields.of_type(tuple, dict), lambda field: self._as_log(field)[0]),
        ]
        for name, fields, fits in rivals:
            for field in fields:
                if self.variables[name] and field not in self.variables.values() and fits(field):
                    yield Reading(self.state, self.history, {**self._assumed, name: field})

    def _may_be_term(self, field: Variable) -> bool:
        """Whether a field fits as well as the confirmed term. A counter of elections fits only at the candidates."""
        verdict, tracks = self._as_term(field)
        current = Comparison(agreement.has_terms)
        least = current.least * sum(current.results(self._tracks(self.variables["term"])))
        if not verdict or sum(current.results(tracks)) < least:
            return False
        return self._fit_as_term(field) >= self._fit_as_term(self.variables["term"])

    def _fit_as_term(self, field: Variable) -> int:
        """Count the terms in a server's messages that the field has had."""
        tracks = self._tracks(field)
        comparisons = Comparison(agreement.has_had_terms), Comparison(agreement.has_had_terms_of_votes)
        return sum(sum(comparison.results(tracks)) for comparison in comparisons)

    def _may_be_vote(self, field: Variable) -> bool:
        """Whether a field has the votes, and no server at first. If only server 0 gets votes, any 0 has them."""
        verdict, tracks = self._as_vote(field)
        return bool(verdict) and any(track.first not in self.history.numbers for track in tracks.values())

    def unchecked(self) -> Iterator[str]:
        """Say which variables the invariants cannot judge, and what would help.

        A line is the same in all trials that need its variables, so that a run shows it once.
        """
        needed = [OF_ELECTIONS] if self.history.leaders else []
        if self.history.put and self.instances:
            needed.append(OF_LOGS)
        for names in needed:
            if unnamed := [name for name in names if not self._candidates[name]]:
                advice = joined([ADVICE[name] for name in unnamed])
                yield f"{_subject(unnamed)}, {NO_NAME}; use {advice}"
        if self._has_lost_the_log() and not self._candidates["base"]:
            yield (
                f"{_subject(['log'])} after a snapshot, {NO_NAME} for the snapshot's last index; "
                f"use {BEST_NAMES['base']}"
            )
        for name in self._disagreeing:
            field = ".".join(map(as_written, self._candidates[name][0]))
            yield (
                f"{_subject([name])}, because your field {field} does not agree with the messages, perhaps after "
                f"another mistake; the lab expects {MEANINGS[name]}"
            )

    def _has_lost_the_log(self) -> bool:
        """Whether the log was confirmed only until the first snapshot."""
        return any(instance.log.first and not instance.log.at_time(instance.end) for instance in self.instances)


def _subject(names: Sequence[Name]) -> str:
    if "term" in names:
        return "not checked: the changes of all fields"
    return f"not checked: the changes of {joined([BEST_NAMES[name] for name in names])}"


def _as_indices(value: Value, numbering: Numbering) -> Value:
    if numbering == AS_IN_THE_PAPER:
        return value
    if isinstance(value, tuple):
        return tuple(_as_indices(item, numbering) for item in value)
    if isinstance(value, dict):
        return {key: _as_indices(item, numbering) for key, item in value.items()}
    return numbering.to_index(value) if type(value) is int else value
