"""Recognise the paper's methods and fields by their values in a trial, if their names do not tell.

    vocabulary = Vocabulary(recognise(journal.events))

The rules speak of Term, PrevLogIndex and VoteGranted, but each student designs the classes of the messages. So the lab
must find out which field is which. It does so in three stages, and a `Vocabulary` holds the result:

1. Names (`message_fields.names`). Most fields have the paper's name, or a similar one.
2. Values (this module), for the methods and fields that are still unknown. If no bool says whether a reply accepts its
   request, `statuses` looks for an enum, a string or a number.
3. Conventions (`learning`), such as indices that count from 0.

The fields of the server itself are a separate problem, which labrun.labs.raft.variables solves.

The harness knows some facts without reading a message: who sends it, which terms a server says that it leads, at which
index Start has put a command, and which entries a server has applied. Each field of the paper agrees with these facts
in a manner of its own. For example, CandidateId always equals the sender, and LastLogIndex and LastLogTerm together
name an entry that Start has made. `_Table` arranges the messages of a class with one column for each field, and
`_Table.find` tries the unknown columns against such a test. Later tests use earlier results, so RequestVote comes
before the other methods, and a request's term before the fields of its reply.

A method with an unknown name first gets a guessed kind: the first method that a trial calls asks for votes, one that
sends bytes installs a snapshot, and any other appends entries. The guesses stand only if the terms in the requests
confirm all of them.

Invariants:

- When in doubt, a field stays unknown. An unknown field only switches off some rules, and the report says so. A wrong
  field could make a rule accuse a correct solution.
- A field is accepted only if it passes its test on all messages of the trial, and no field with other values does. A
  field that is always zero or empty yields to one that is set. Among fields with equal values the choice cannot
  matter, so their order in the class decides.
- Values never overrule a name that stage 1 has recognised.
- The result depends only on the given events. More events may change it, so the monitor of the rules keeps the events,
  and checks them again with the new result.

Limits: a mistake in the solution can make a field fail its test, and so hide from the rule that would report it. A
short trial may not tell two fields apart. The search does not look inside nested objects, except log entries, and skips
a method that is called with several classes. It compares indices with those of Start before stage 3 has run, so an
index that counts differently usually needs a known name.
"""

import itertools
import math
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from labrun.labs.raft.model.message_fields import Fields, Recognised, StatusField, Vocabulary, is_prevote, kind_of
from labrun.labs.raft.model.message_fields.fields import Key, parts_of_entry
from labrun.labs.raft.model.statuses import Exchanges, find_success, find_vote
from labwatch import journal as j
from labwatch.messages import class_of_args
from labwatch.trial_model import Call, CallModel

# With more unknown fields of one type, `_Table.find` gives up, because it tries all pairs. The value is a guess.
MAX_CANDIDATES = 12
# The seconds that a candidate may need from starting a term to sending its first RequestVote. Messages do not show the
# start, so the tests allow for this delay. The value is a guess.
MAX_SEND_TIME = 0.05

Column = list[Any]  # the values of one field in all messages of a table


@dataclass
class _Facts:
    """The facts of a trial that do not depend on the names in messages."""

    servers: range = range(0)
    calls: dict[str, list[Call]] = field(default_factory=lambda: defaultdict(list))  # by method
    led: dict[tuple[int, int], int] = field(default_factory=dict)  # by server and term: the first event that says so
    started: dict[tuple[int, int], Any] = field(default_factory=dict)  # commands, by index and term
    applied: list[j.Applied] = field(default_factory=list)
    snapshots: set[int] = field(default_factory=set)  # the last index of each snapshot

    @classmethod
    def of(cls, events: Sequence[j.Event]) -> _Facts:
        trial = CallModel(events)
        facts = cls(trial.numbers)
        for call in trial.calls.values():
            if call.sent.server >= 0:  # not of a client
                facts.calls[call.sent.request.method].append(call)
        for e in j.before_clean_up(events):
            if isinstance(e, (j.Said, j.Took)) and e.leads and e.term is not None:
                facts.led.setdefault((e.server, e.term), e.number)
                if type(e) is j.Took and e.index is not None:
                    facts.started[e.index, e.term] = e.command
            elif type(e) is j.Applied and type(e.index) is int:
                facts.applied.append(e)
            elif isinstance(e, (j.MadeSnapshot, j.AppliedSnapshot)) and type(e.index) is int:
                facts.snapshots.add(e.index)
        return facts

    def are_entries(self, indices: Column, terms: Column) -> bool:
        """Whether each index and term is the beginning of the log, or an entry that Start has made."""
        pairs = set(zip(indices, terms, strict=True))
        return all(pair in self.started or pair in ((0, 0), (0, -1)) for pair in pairs)


class _Table:
    """Messages of one class, with a column for each field."""

    def __init__(self, rows: Sequence[dict[Any, Any]], defaults: dict[Key, Any], named: dict[str, Key]) -> None:
        self.columns = {key: [row.get(key, default) for row in rows] for key, default in defaults.items()}
        self.keys = dict(named)  # the known fields, by their names in FIGURE
        self.found: dict[str, Key] = {}  # the part of `keys` that `find` has added

    @classmethod
    def of(cls, fields: Fields, messages: Iterable[bytes]) -> _Table:
        return cls([fields.read(data).sent or {} for data in messages], fields.defaults, fields.keys)

    def __getitem__(self, name: str) -> Column:
        return self.columns[self.keys[name]]

    def has(self, name: str, kind: type = int) -> bool:
        return name in self.keys and _all_are(kind, self[name])

    def unknown(self) -> dict[Key, Column]:
        return {key: column for key, column in self.columns.items() if key not in self.keys.values()}

    def find(self, names: str, agree: Callable[..., bool], kind: type | None = int) -> None:
        """Find fields of type `kind` for those of `names` that have none. `agree` takes a column for each name.

        Try each assignment of unknown fields to these names. If `agree` accepts several assignments whose values
        differ, the names stay without fields.
        """
        all_names = names.split()
        missing_names = [name for name in all_names if name not in self.keys]
        free_keys = [key for key, column in self.unknown().items() if kind is None or _all_are(kind, column)]
        if not missing_names or len(free_keys) > MAX_CANDIDATES:
            return
        known_names = [name for name in all_names if name in self.keys]
        if kind and not all(self.has(name, kind) for name in known_names):
            return

        matches = []
        for keys in itertools.permutations(free_keys, len(missing_names)):
            assignment = dict(zip(missing_names, keys, strict=True))
            key_by_name = self.keys | assignment
            columns = [self.columns[key_by_name[name]] for name in all_names]
            if agree(*columns):
                matches.append(assignment)

        # A class that serves several methods has fields that this method never sets.
        matches_in_use = [assignment for assignment in matches if self._is_ever_set(assignment.values())]
        matches = matches_in_use or matches
        values = [[self.columns[key] for key in assignment.values()] for assignment in matches]
        if matches and _is_constant(values):
            self.keys |= matches[0]
            self.found |= matches[0]

    def _is_ever_set(self, keys: Iterable[Key]) -> bool:
        """Whether one of these fields is neither zero nor empty in some message."""
        return any(any(self.columns[key]) for key in keys)


class _Method(ABC):
    """The requests and replies of a method, on the assumption that it is of this kind."""

    def __init__(self, calls: list[Call], kind: str, facts: _Facts) -> None:
        request = calls[0].sent.request
        self.kind = kind
        self.calls = calls
        self.facts = facts
        self.args = _Table.of(Fields(class_of_args(request), kind), (call.sent.request.args for call in calls))
        replies = {i: call.delivered.reply for i, call in enumerate(calls) if call.delivered and call.began}
        self.answered = list(replies)  # the place in `calls` for each reply
        self.replies = _Table.of(Fields(request.reply_type, f"{kind} reply"), replies.values())
        self.status: StatusField | None = None
        self.senders = [call.sent.server for call in calls]
        indices_in_peers = [sender - facts.servers.start for sender in self.senders]
        self.args.find("candidateid" if kind == "vote" else "leaderid", indices_in_peers.__eq__)

    def result(self) -> Recognised:
        return Recognised(self.kind, self.args.found, self.replies.found, status=self.status)

    def without_bool(self, name: str) -> Exchanges | None:
        """Return the method's exchanges if their terms are known, and no bool is the paper's field `name`."""
        if self.replies.has(name, bool):
            return None
        are_terms_known = self.has_term() and self.replies.has("term")
        if not are_terms_known:
            return None
        request = self.calls[0].sent.request
        args = Fields(class_of_args(request), self.kind, self.args.found)
        reply = Fields(request.reply_type, f"{self.kind} reply", self.replies.found)
        return Exchanges(self.calls, args, reply, name, self.facts.servers)

    def set_status(self, name: str, status: StatusField | None) -> None:
        if status:
            self.status = status
            self.replies.found[name] = status.key

    def has_term(self) -> bool:
        return self.args.has("term")

    @abstractmethod
    def is_term(self, terms: Column) -> bool:
        """Whether these can be the terms of the requests."""

    def is_confirmed(self) -> bool:
        """Whether the terms of the requests show that the method is of this kind."""
        return self.has_term() and self.is_term(self.args["term"])

    def find_term(self) -> None:
        if not any(type(value) is dict for column in self.args.unknown().values() for value in column):
            self.args.find("term", self.is_term)  # otherwise the term may be inside a field

    def exchanges(self, column: Column) -> Iterator[tuple[Call, int, Any]]:
        """Generate each answered Call, with the term of its request and the value from a column of the replies."""
        terms = self.args["term"]
        return ((self.calls[i], terms[i], value) for i, value in zip(self.answered, column, strict=True))

    def is_reply_term(self, column: Column, elections: dict[int, float]) -> bool:
        """Return whether a column of the replies can be their term. `elections` has the time when each term began.

        A server answers only with terms that have begun, and its term never decreases. But it may adopt a request's
        term only after its reply, and may leave the field empty.
        """
        # One for each term that a server has said it leads, and one for the beginning and the end of each handler:
        steps = [(number, True, server, 0, term) for (server, term), number in self.facts.led.items()]
        for call, term, value in self.exchanges(column):
            if call.began and call.ended:
                if value and elections.get(value, math.inf) > call.ended.time + MAX_SEND_TIME:
                    return False
                steps += [(e.number, e is call.ended, call.began.server, term, value) for e in (call.began, call.ended)]
        known: dict[int, int] = defaultdict(int)  # by server: a column that falls at a restart may be something else
        for _, has_ended, server, term, value in sorted(steps):
            if has_ended:
                known[server] = max(known[server], value, 0 if self.kind == "vote" else term)
            elif 0 < value < known[server]:
                return False
        if not any(column):  # a column with numbers may be the term, even if a crash has hidden some election
            return not any(type(value) is int and value for other in self.replies.unknown().values() for value in other)
        return any(value >= term for _, term, value in self.exchanges(column))


class _Votes(_Method):
    """RequestVote."""

    def recognise(self) -> None:
        self.find_term()
        self.args.find("lastlogindex lastlogterm", self.facts.are_entries)
        if self.has_term():
            self.replies.find("term", lambda column: self.is_reply_term(column, self.elections()))
            self.replies.find("votegranted", self._is_vote, bool)

    def result(self) -> Recognised:
        """Return the found fields, and whether all requests are real votes although they have unknown fields.

        An unknown field could mark some requests as PreVotes, unless it is constant or always names the receiver.
        """
        result, unknown = super().result(), self.args.unknown().values()
        receivers = [call.sent.to for call in self.calls]
        if unknown and self.is_confirmed():
            result.is_real_vote = all(c == receivers or _is_constant(c) for c in unknown)
        return result

    def is_term(self, terms: Column) -> bool:
        """Return whether these can be the terms of the requests: each leader must have asked for votes in its term."""
        return (
            bool(self.facts.led)
            and min(terms) > 0
            and set(self.facts.led) <= set(zip(self.senders, terms, strict=True))
        )

    def _is_vote(self, column: Column) -> bool:
        """Return whether a boolean column of the replies is VoteGranted.

        A voter must grant the first request that it ever gets. So the column fits if it is True in that reply, and no
        other unknown field is a boolean or names the candidate: True could then mean "has voted". Failing that, the
        other unknown fields must be constant, and the column must explain an election.
        """
        others, terms = [other for other in self.replies.unknown().values() if other is not column], self.args["term"]
        for n, i in enumerate(self.answered):
            if terms[i] == terms[0] and self._is_first_request(self.calls[i]):  # in the first term, all logs are empty
                candidate = self.senders[i] - self.facts.servers.start
                if column[n] and not any(type(other[n]) is bool or other[n] == candidate for other in others):
                    return True
        return all(map(_is_constant, others)) and self._has_elected(column)

    def first_request(self) -> Call | None:
        """Return an answered request that its voter had to grant."""
        terms = self.args["term"]
        of_first_term = (self.calls[i] for i in self.answered if terms[i] == terms[0])
        return next(filter(self._is_first_request, of_first_term), None)

    def _is_first_request(self, call: Call) -> bool:
        """Whether a voter got a request before any other, and before its own first election. It must grant it."""
        voter, ended = call.sent.to, call.handled or math.inf
        own = (other.sent.time - MAX_SEND_TIME for other in self.calls if other.sent.server == voter)
        rivals = (c.began.time for c in self.calls if c.began and c.sent.to == voter and c is not call)
        return not any(time <= ended for time in itertools.chain(own, rivals))

    def _has_elected(self, column: Column) -> bool:
        """Return whether some leader got True from a majority, and False from too few servers for False to mean yes."""
        answers: dict[tuple[int, int, bool], set[int]] = defaultdict(set)
        for call, term, value in self.exchanges(column):
            if call.sent.to != call.sent.server:
                answers[call.sent.server, term, value].add(call.sent.to)
        needed = len(self.facts.servers) // 2
        return any(len(answers[*leader, True]) >= needed > len(answers[*leader, False]) for leader in self.facts.led)

    def elections(self) -> dict[int, float]:
        """By term: the time (s) of its first request."""
        return {term: call.sent.time for call, term in zip(self.calls[::-1], self.args["term"][::-1], strict=True)}

    def first_replies(self) -> dict[tuple[int, int], int]:
        """By candidate and term: the number of the event in which it got its first reply."""
        first: dict[tuple[int, int], int] = {}
        for call, term in zip(self.calls, self.args["term"], strict=True):
            if call.delivered:
                key = call.sent.server, term
                first[key] = min(call.delivered.number, first.get(key, call.delivered.number))
        return first


class _OfLeaders(_Method):
    """AppendEntries or InstallSnapshot."""

    def recognise(self, votes: _Votes | None) -> None:
        self._first_replies = votes.first_replies() if votes and votes.has_term() else {}
        self.find_term()
        if self.kind == "install":
            self.args.find("lastincludedindex lastincludedterm", self._is_end_of_snapshot)
            self.args.find("data", any, bytes)
        else:
            self._find_log()
        if votes and votes.has_term() and self.has_term():
            self.replies.find("term", lambda column: self.is_reply_term(column, votes.elections()))
            if self.kind == "append":
                self.replies.find("success", self._is_success, bool)

    def is_term(self, terms: Column) -> bool:
        """Return whether these can be the terms of the requests.

        No request may precede the first reply to its sender's RequestVote of that term. At least one sender must have
        said earlier that it leads that term.
        """
        sent = [((call.sent.server, term), call.sent.number) for call, term in zip(self.calls, terms, strict=True)]
        follows_election = all(self._first_replies.get(leader, number) < number for leader, number in sent)
        return follows_election and any(self.facts.led.get(leader, number) < number for leader, number in sent)

    def _is_end_of_snapshot(self, indices: Column, terms: Column) -> bool:
        return set(indices) <= self.facts.snapshots and self.facts.are_entries(indices, terms)

    def _is_success(self, column: Column) -> bool:
        """Return whether a boolean column of the replies is Success.

        A reply with a newer term is a refusal. The first other reply succeeds, because the log is still empty.
        """
        if not column or not self.replies.has("term"):
            return False
        replies = zip(self.exchanges(column), self.replies["term"], strict=True)
        answers = [(reply_term > term, value) for (_, term, value), reply_term in replies]
        return (True, True) not in answers and next((value for is_old, value in answers if not is_old), False)

    def _find_log(self) -> None:
        """Find the fields of AppendEntries that describe the log, and the fields of an entry."""

        def may_hold_entries(column: Column) -> bool:
            return any(column) and all(type(value) is list for value in filter(None, column))

        self.args.find("entries", may_hold_entries, kind=None)
        if "entries" not in self.args.keys:
            return
        # The first and the last entry of each request, with the request's place in `calls` and their place in it:
        self._places = []
        for row, sent_entries in enumerate(self.args["entries"]):
            if type(sent_entries) is list and sent_entries:
                ends = {0, len(sent_entries) - 1}
                self._places += [(row, place) for place in ends]
        entries = self._table_of_entries()
        for _ in range(2):  # LeaderCommit and PrevLogIndex often look alike, until one of them is known
            self.args.find(
                "prevlogindex prevlogterm", lambda indices, terms: self._is_previous(indices, terms, entries)
            )
            self.args.find("leadercommit", self._is_commit)
        if self._places and self.args.has("prevlogindex"):
            entries.find("term command", self._match_start(self.args["prevlogindex"]), None)
            self.args.found |= {f"entry {name}": key for name, key in entries.found.items()}

    def _table_of_entries(self) -> _Table:
        rows = [parts_of_entry(self.args["entries"][i][place]) for i, place in self._places]
        entry = Fields(class_of_args(self.calls[0].sent.request), "append", self.args.found).entry
        if entry is not None:
            return _Table(rows, entry.defaults, entry.keys)
        keys = dict.fromkeys(key for row in rows for key in row)
        return _Table(rows, keys if len(keys) <= MAX_CANDIDATES else {}, {})

    def _is_previous(self, indices: Column, terms: Column, entries: _Table) -> bool:
        """PrevLogIndex and PrevLogTerm name an entry, and the entries after it have the commands that Start took."""
        if not self.facts.are_entries(indices, terms):
            return False
        pairs = itertools.permutations(entries.columns.values(), 2)
        return not self._places or any(itertools.starmap(self._match_start(indices), pairs))

    def _match_start(self, previous: Column) -> Callable[[Column, Column], bool]:
        """Return a check whether Start has put these commands, in these terms, after these values of PrevLogIndex."""
        indices = [previous[i] + 1 + place for i, place in self._places]

        def agree(terms: Column, commands: Column) -> bool:
            return _all_are(int, terms) and all(
                (index, term) in self.facts.started and is_command(self.facts.started[index, term], command)
                for index, term, command in zip(indices, terms, commands, strict=True)
            )

        return agree

    def _is_commit(self, commits: Column) -> bool:
        """LeaderCommit is 0 until entries have been sent, and a follower applies no entry beyond it."""
        first = self._places[0][0] if self._places else len(commits)
        if any(commits[: first + 1]) or max(commits) > max((index for index, _ in self.facts.started), default=0):
            return False
        received = sorted(
            (c.began.number, c.began.server, v) for c, v in zip(self.calls, commits, strict=True) if c.began
        )
        leaders = {call.sent.server for call in self.calls}
        known: dict[int, int] = defaultdict(int)
        for _, server, index in sorted([*received, *((e.number, e.server, -e.index) for e in self.facts.applied)]):
            known[server] = max(known[server], index)
            if -index > known[server] and server not in leaders:
                return False
        return True


def recognise(events: Sequence[j.Event]) -> dict[str, Recognised]:
    """Return, by method, what the values in these events tell and the names do not."""
    requests = {e.request.method: e.request for e in events if type(e) is j.Sent and e.server >= 0}
    if not any(Vocabulary().method_of(request).has_unknown_names for request in requests.values()):
        return {}
    facts = _Facts.of(events)
    kinds = {method: kind_of(method) for method in facts.calls if not is_prevote(method)}
    guessed = _guess_kinds(kinds, facts)
    methods = _examine(kinds | guessed, facts)
    if not all(name in methods and methods[name].is_confirmed() for name in guessed):
        methods = _examine(kinds, facts)
    results = {name: method.result() for name, method in methods.items()}
    return {name: result for name, result in results.items() if result != Recognised(kind_of(name))}


def _guess_kinds(kinds: dict[str, str], facts: _Facts) -> dict[str, str]:
    """Give each method with an unknown name the kind that it must have. Return {} if two methods would share a kind."""
    guessed = {}
    for place, method in enumerate(kinds):
        if kinds[method] == "other":
            request = facts.calls[method][0].sent.request
            sent = Fields(class_of_args(request), "other").decode(request.args).sent or {}
            if place == 0:  # an election comes before any other RPC
                guessed[method] = "vote"
            elif bytes in map(type, sent.values()):  # the snapshot
                guessed[method] = "install"
            else:
                guessed[method] = "append"
    taken = list((kinds | guessed).values())
    return guessed if all(taken.count(kind) == 1 for kind in guessed.values()) else {}


def _examine(kinds: dict[str, str], facts: _Facts) -> dict[str, _Method]:
    """Find the fields of methods with these kinds. A method that is called with several classes is left out."""
    methods: dict[str, _Method] = {}
    votes = None
    for name, kind in sorted(kinds.items(), key=lambda item: item[1] != "vote"):
        calls = facts.calls[name]
        if len({(call.sent.request.args_type, call.sent.request.reply_type) for call in calls}) > 1:
            continue
        if kind == "vote":
            votes = methods[name] = _Votes(calls, kind, facts)
            votes.recognise()
        elif kind != "other":
            method = methods[name] = _OfLeaders(calls, kind, facts)
            method.recognise(votes)
    _find_statuses(list(methods.values()), facts)
    return methods


def _find_statuses(methods: Sequence[_Method], facts: _Facts) -> None:
    """Look for a status in the replies without a bool. This needs all leaders, also those that no test has asked."""
    leaders = set(facts.led)
    for method in methods:
        if method.kind != "vote" and method.has_term():
            leaders.update(zip(method.senders, method.args["term"], strict=True))
    snapshots = [call for method in methods if method.kind == "install" for call in method.calls]

    for method in methods:
        if isinstance(method, _Votes) and (votes := method.without_bool("votegranted")):
            method.set_status("votegranted", find_vote(votes, method.first_request(), leaders))
        elif method.kind == "append" and (appends := method.without_bool("success")):
            method.set_status("success", find_success(appends, snapshots, leaders))


def is_command(started: Any, sent: Any) -> bool:
    """Whether the command in a message may be one that Start has accepted."""
    if isinstance(started, j.Unread):
        return started.matches(sent) is not False
    return bool(started == sent or not (started or sent))  # a zero value is not sent


def _is_constant(column: Column) -> bool:
    return not column or column.count(column[0]) == len(column)


def _all_are(kind: type, column: Column) -> bool:
    return set(map(type, column)) <= {kind}
