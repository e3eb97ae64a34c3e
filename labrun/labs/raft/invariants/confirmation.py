"""Choose the fields that the invariants judge: each has a usual name, and its values agree with the messages.

If `variables` has only guessed a field's meaning, use the field to explain failures, never to report a wrong step.
"""

import functools
from collections.abc import Callable, Container, Iterator, Sequence
from typing import Any, NamedTuple

from labrpc.harness.wording import joined
from labrun.labs.raft.invariants import agreement
from labrun.labs.raft.invariants.agreement import Comparison, Mismatch, Tracks, agrees, first_mismatch
from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.invariants.log_doubts import doubt_about
from labrun.labs.raft.invariants.log_indices import log_tracks
from labrun.labs.raft.invariants.named_fields import RecordedFields
from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.history import History
from labrun.labs.raft.model.message_fields import AS_IN_THE_PAPER, Numbering
from labrun.labs.raft.variables import Variables
from labrun.labs.raft.variables.names import BEST_NAMES, USUAL_NAMES, Name, as_written, has_best_name
from labwatch.findings.state_index import StateIndex
from labwatch.findings.track import Track, by_key
from labwatch.source.code import Variable
from labwatch.state.values import Object, Opaque, Value, value_text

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


class FieldMatch(NamedTuple):
    """The result of comparing a field with the messages."""

    agrees: bool | None  # None if the messages do not tell
    tracks: Tracks  # the field's history, in the form that the invariants need
    doubt: str = ""  # why the messages do not tell, with the remedy, if the design is the reason
    mismatch: Mismatch | None = None  # an example, if the field disagrees

    @classmethod
    def of(cls, tracks: Tracks, comparisons: Sequence[Comparison]) -> FieldMatch:
        does_agree = agrees(tracks, comparisons)
        return cls(does_agree, tracks, mismatch=first_mismatch(tracks, comparisons) if does_agree is False else None)


class Reading:
    """A choice of fields for the paper's variables, and the instances of a trial with the tracks of these fields.

    Without a confirmed term, there are no instances. A field in `assumed` takes the place of the fields with the
    variable's usual names; it must still agree with the messages. Only the `wanted` variables get a field.
    """

    def __init__(
        self,
        state: StateIndex[RaftCall],
        history: History,
        assumed: Variables | None = None,
        wanted: Container[Name] = USUAL_NAMES,
    ) -> None:
        self.state = state
        self.history = history
        self.variables: Variables = dict.fromkeys(USUAL_NAMES, ())  # the chosen fields; all instances share this dict
        self.misread: dict[str, str] = {}  # by the kind of a wrong step: the fact that has contradicted it
        self._assumed = assumed or {}
        self._fields = RecordedFields(state)
        self._disagreeing: dict[Name, Mismatch | None] = {}  # the variables whose candidates all clearly disagree
        self._doubts: dict[Name, str] = {}  # for the variables without a field: `FieldMatch.doubt` of a candidate

        self._candidates = {name: self._fields.named(name) if name in wanted else [] for name in USUAL_NAMES}
        for name, field in self._assumed.items():
            self._candidates[name] = [field]

        self.instances: list[RaftInstance] = []
        for owner, changes in state.changes.items():
            if owner.part == "server" and changes:
                self.instances.append(RaftInstance(state, history, self.variables, owner))
        for instance in self.instances:
            instance.all_instances = self.instances
            instance.candidates = self._candidates

        # A field called `term` may say only when the role was set. So the best fit comes first, whatever its name.
        self._candidates["term"].sort(key=self._fit_as_term, reverse=True)
        if self._confirm("term", self._compare_as_term):
            self._confirm_other_variables()
        else:
            self.instances = []

    # --- choosing the fields ---

    def _confirm_other_variables(self) -> None:
        """Choose the fields for all variables but the term. Their comparisons need the track of the term."""
        self._confirm("vote", self._compare_as_vote)
        self._confirm("commit", self._compare_as_commit)
        self._confirm("log", self._compare_as_log)

        if self._confirm("match", self._compare_as_match):
            numbering = self._numbering_of_match(self.variables["match"])
            for instance in self.instances:
                instance.match_numbering = numbering

        role_tracks = self._confirm("role", self._compare_as_role)
        if role_tracks:
            roles = agreement.usual_roles(role_tracks)
            for instance in self.instances:
                instance.roles = roles

        self._confirm_snapshot()

        # No invariant judges the values of these. A change only shows that a thread has acted on a reply or a snapshot.
        for name in ("next", "votes", "base"):
            candidates = self._candidates[name]
            if candidates:
                self.variables[name] = candidates[0]

    def _confirm(self, name: Name, compare: Callable[[Variable], FieldMatch]) -> Tracks:
        """Choose a variable's first candidate that agrees with the messages, and give its tracks to the instances.

        Return these tracks, or {} if no candidate agrees.
        """
        verdicts = []
        doubt = ""
        for field in self._candidates[name]:
            verdict = compare(field)
            if verdict.agrees:
                self.variables[name] = field
                for instance, track in verdict.tracks.items():
                    setattr(instance, name, track)
                return verdict.tracks
            verdicts.append(verdict)
            doubt = doubt or verdict.doubt

        if doubt:
            self._doubts[name] = doubt
        # If the messages do not tell for some candidate (None), it may be right, and the report does not complain.
        if {verdict.agrees for verdict in verdicts} == {False}:
            self._disagreeing[name] = verdicts[0].mismatch
        return {}

    def _confirm_snapshot(self) -> None:
        """Give the instances the tracks of the first field that holds copies of the saved snapshots.

        This field needs no usual name: it only explains why a message or a Save had an empty snapshot.
        """
        for field in self._fields.of_type(bytes):
            tracks = self._tracks(field)
            if agrees(tracks, agreement.OF_SNAPSHOT):
                for instance, track in tracks.items():
                    instance.snapshot = track
                return

    # --- comparing one field with the messages ---

    def _compare_as_term(self, field: Variable) -> FieldMatch:
        tracks = self._tracks(field)
        return FieldMatch.of(tracks, agreement.OF_TERM)

    def _compare_as_vote(self, field: Variable) -> FieldMatch:
        tracks = self._tracks(field, self._to_server_number)
        return FieldMatch.of(tracks, agreement.OF_VOTE)

    def _compare_as_role(self, field: Variable) -> FieldMatch:
        """Learn a field's values for a candidate and for a leader, and compare the field with votes and GetState."""
        tracks = self._tracks(field, _to_role)
        roles = agreement.usual_roles(tracks)
        if roles is None:
            return FieldMatch(None, tracks)
        comparison = Comparison(functools.partial(agreement.has_roles, roles))
        does_agree = agrees(tracks, [comparison])
        if does_agree and roles.candidate == roles.leader:
            # The candidate's value is unknown: the requests for votes may have left after the role had changed.
            return FieldMatch(None, tracks)
        return FieldMatch(does_agree, tracks)

    def _compare_as_commit(self, field: Variable) -> FieldMatch:
        numbering = self._choose_numbering(field, agreement.EQUALS_COMMITS, "leadercommit")
        tracks = self._index_tracks(field, numbering)
        return FieldMatch.of(tracks, agreement.OF_COMMIT)

    def _compare_as_match(self, field: Variable) -> FieldMatch:
        """Compare a field with the acknowledgements. The comparison is more lenient for the name matchIndex itself."""
        tracks = self._index_tracks(field, self._numbering_of_match(field))
        counts_less = any(call.yes and call.reply.says_more for call in self.history.calls_of("append"))
        if counts_less and not has_best_name(field, "match"):
            return FieldMatch(None, tracks)  # a length would also stay below the acknowledged index
        comparisons = agreement.OF_PAPERS_MATCH if has_best_name(field, "match") else agreement.OF_MATCH
        return FieldMatch.of(tracks, comparisons)

    def _compare_as_log(self, field: Variable) -> FieldMatch:
        """Learn the indices of a field's items, and check that the field holds the whole log."""
        has_accepted_entries = any(call.entries and call.yes for call in self.history.calls_of("append"))
        if not has_accepted_entries:
            return FieldMatch(None, {})  # only the entries that a follower accepts show the indices
        for call in self.history.calls_of("append"):
            if call.field_for_entries:
                return FieldMatch(None, {}, f"{call.field_for_entries} in your requests may carry further entries")
        tracks = log_tracks(self.instances, field, self._candidates["base"])
        if tracks is None:
            return FieldMatch(None, {})
        if not tracks:
            return FieldMatch(False, {})
        if doubt := doubt_about(tracks):
            return FieldMatch(None, {}, doubt)
        return FieldMatch(agrees(tracks, agreement.OF_LOG), tracks)

    def _fit_as_term(self, field: Variable) -> int:
        """Count the terms in the servers' requests, answers of GetState and granted votes that a field has had."""
        tracks = self._tracks(field)
        own_terms = Comparison(agreement.has_had_terms).count_agreeing(tracks)
        terms_of_votes = Comparison(agreement.has_had_terms_of_votes).count_agreeing(tracks)
        return own_terms + terms_of_votes

    # --- translating the values of a field ---

    def _tracks(self, field: Variable, translate: Callable[[Value], Value] = lambda value: value) -> Tracks:
        return {instance: Track[Any](self.state, instance.owner, [field], translate) for instance in self.instances}

    def _index_tracks(self, field: Variable, numbering: Numbering) -> Tracks:
        """Return tracks with the indices of Start, for a field with one index or with an index for each peer."""

        def translate(value: Value) -> Value:
            return self._key_by_server_number(_to_indices(value, numbering))

        return self._tracks(field, translate)

    def _numbering_of_match(self, field: Variable) -> Numbering:
        return self._choose_numbering(field, agreement.EQUALS_ACKNOWLEDGEMENTS, "prevlogindex")

    def _choose_numbering(self, field: Variable, comparison: Comparison, message_field: str) -> Numbering:
        """Return how a field counts entries: as `message_field` does in the messages, or as Start does.

        The numbering with which more messages agree wins.
        """
        of_messages = self.history.conventions.numbering(message_field)
        if of_messages.shift == 0:
            return of_messages  # the messages count as Start does

        hits_as_messages = comparison.count_agreeing(self._index_tracks(field, of_messages))
        hits_as_start = comparison.count_agreeing(self._index_tracks(field, AS_IN_THE_PAPER))
        if hits_as_messages > hits_as_start:
            return of_messages
        if hits_as_start > hits_as_messages:
            return AS_IN_THE_PAPER
        # In doubt, take the numbering that gives the lower indices, because these accuse no server.
        return of_messages if of_messages.shift < AS_IN_THE_PAPER.shift else AS_IN_THE_PAPER

    def _to_server_number(self, value: Value) -> Value:
        """Convert an index into `peers` to the server's number in the trial. A value such as -1 or None stays."""
        if type(value) is int and value >= 0:
            return value + self.history.numbers.start
        return value

    def _key_by_server_number(self, value: Value) -> Value:
        """Convert a list or dict with an item for each peer to a dict whose keys are the numbers in the trial."""
        servers = self.history.numbers
        if servers.start == 0:
            return value  # in the trial's first group, an index into `peers` is the server's number
        items = by_key(value)
        if not isinstance(value, dict) and len(items) != len(servers):
            return value  # a single index, or a list that does not have one item for each server
        return {self._to_server_number(key): item for key, item in items.items()}

    # --- other readings of the same trial ---

    def with_guesses(self, guesses: Variables) -> Reading | None:
        """Return a reading that takes a guessed field for each variable whose usual names no field has.

        Return None if that would add no variable that the invariants judge.
        """
        assumed: Variables = {}
        for name, field in guesses.items():
            if field and not self._candidates[name]:
                assumed[name] = field
        if not any(name in BEST_NAMES for name in assumed):
            return None
        return Reading(self.state, self.history, assumed)

    def alternatives(self) -> Iterator[Reading]:
        """Yield a reading for each other field, of any name, that fits as the term, the vote or the log.

        A confirmed field may be a mere copy of that field. No message tells, but a copy need not be saved or restored.
        """
        numbers = self._fields.of_type(int)
        containers = self._fields.of_type(tuple, dict)
        yield from self._readings_with_rivals("term", numbers, self._may_be_term)
        yield from self._readings_with_rivals("vote", numbers, self._may_be_vote)
        yield from self._readings_with_rivals("log", containers, self._may_be_log)

    def _readings_with_rivals(
        self, name: Name, fields: Sequence[Variable], fits: Callable[[Variable], bool]
    ) -> Iterator[Reading]:
        """Yield a reading for each unused field that fits in the place of a variable's confirmed field."""
        if not self.variables[name]:
            return  # no finding depends on a variable that is not confirmed
        for field in fields:
            is_unused = field not in self.variables.values()
            if is_unused and fits(field):
                yield Reading(self.state, self.history, {**self._assumed, name: field})

    def _may_be_term(self, field: Variable) -> bool:
        """Whether a field agrees with the messages as the term, and about as well as the confirmed field."""
        verdict = self._compare_as_term(field)
        if not verdict.agrees:
            return False
        confirmed_field = self.variables["term"]
        has_current_term = Comparison(agreement.has_terms)
        hits_of_confirmed = has_current_term.count_agreeing(self._tracks(confirmed_field))
        if has_current_term.count_agreeing(verdict.tracks) < agreement.MOST * hits_of_confirmed:
            return False
        # A counter of elections can get this far. It fits at the candidates, but not at the voters.
        return self._fit_as_term(field) >= self._fit_as_term(confirmed_field)

    def _may_be_vote(self, field: Variable) -> bool:
        """Whether a field has the granted votes, and begins in some instance with a value that is no server."""
        verdict = self._compare_as_vote(field)
        if not verdict.agrees:
            return False
        # If only server 0 gets votes, any field that is always 0 has the votes. But it has no value for "nobody".
        return any(track.first not in self.history.numbers for track in verdict.tracks.values())

    def _may_be_log(self, field: Variable) -> bool:
        return bool(self._compare_as_log(field).agrees)

    # --- the lines about what is not checked ---

    @property
    def has_disagreeing_field(self) -> bool:
        return bool(self._disagreeing)

    def misreadings(self) -> Iterator[str]:
        for kind, fact in self.misread.items():
            yield f'not checked: the wrong step "{kind}", because the lab has misread your fields: {fact}'

    def unchecked(self, *, names_fields: bool = True) -> Iterator[str]:
        """Yield lines that say which variables the invariants cannot judge, and what would help.

        Up to "because", a line is the same in all trials that need its variables, so that a run shows it once.
        After another mistake, a right field may disagree with the messages. Then the caller turns off `names_fields`.
        """
        if self.history.leaders:
            yield from self._line_about_unnamed(OF_ELECTIONS)
        has_applied_entries = bool(self.history.put)
        if has_applied_entries and self.instances:  # without the term, no other name would help
            yield from self._line_about_unnamed(OF_LOGS)

        if self._has_lost_the_log() and not self._candidates["base"]:
            yield (
                f"{_not_checked(['log'])} after a snapshot, {NO_NAME} for the snapshot's last index; "
                f"use {BEST_NAMES['base']}"
            )
        elif self._has_lost_the_log():
            yield (
                f"{_not_checked(['log'])} after a snapshot, because the messages do not confirm where your log begins, "
                "perhaps after another mistake; the lab expects no items before the snapshot's last index"
            )
        for name, doubt in self._doubts.items():
            yield f"{_not_checked([name])}, because {doubt}"

        if not names_fields:
            return
        for name, mismatch in self._disagreeing.items():
            field = ".".join(as_written(attribute) for attribute in self._candidates[name][0])
            if mismatch is None:
                reason = f"the lab cannot read your field {field}"
            elif mismatch.change and mismatch.change.origin.line:
                values = f"{value_text(mismatch.value)}, where the messages say {value_text(mismatch.expected)}"
                reason = f"{mismatch.change.origin.line} gave your field {field} the value {values}"
            else:
                continue  # a server may rightly ignore a message, so a field that stays as it is proves nothing
            yield f"{_not_checked([name])}, because {reason}; the lab expects {MEANINGS[name]}"

    def _line_about_unnamed(self, names: Sequence[Name]) -> Iterator[str]:
        """Yield one line if some of these variables have no field with a usual name."""
        unnamed = [name for name in names if not self._candidates[name]]
        if unnamed:
            advice = joined([ADVICE[name] for name in unnamed])
            yield f"{_not_checked(unnamed)}, {NO_NAME}; use {advice}"

    def _has_lost_the_log(self) -> bool:
        """Whether the log was confirmed only until the first snapshot, so that its track ends with None."""
        return any(instance.log.first and not instance.log.at_time(instance.end) for instance in self.instances)


def _not_checked(names: Sequence[Name]) -> str:
    """Return the beginning of a line about variables that are not checked. Without the term, nothing is checked."""
    if "term" in names:
        return "not checked: the changes of all fields"
    best_names = [BEST_NAMES[name] for name in names]
    return f"not checked: the changes of {joined(best_names)}"


def _to_role(value: Value) -> Value:
    """If each role is an object of its own class, only the class counts. Its fields change while the role stays."""
    return Opaque(value.cls) if isinstance(value, Object) else value


def _to_indices(value: Value, numbering: Numbering) -> Value:
    """Convert a number, or the numbers in a list or dict, from a field's own numbering to the indices of Start."""
    if numbering == AS_IN_THE_PAPER:
        return value
    if isinstance(value, tuple):
        return tuple(_to_indices(item, numbering) for item in value)
    if isinstance(value, dict):
        return {key: _to_indices(item, numbering) for key, item in value.items()}
    if type(value) is int:
        return numbering.to_index(value)
    return value
