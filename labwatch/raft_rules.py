"""Check the rules of the Raft paper (Ongaro and Ousterhout, extended version) on the journal of a trial.

    monitor = Monitor(durable=True, virtual=True)
    journal.listen(monitor.see, monitor.kinds)    # during the trial, or afterwards: monitor.see(journal.events)
    monitor.broken                                # the first violation of each rule, in the order of their times
    monitor.hints                                 # inefficient behaviour, and probable but uncertain mistakes
    monitor.unchecked                             # which rules were not checked, and why

**Soundness.** The monitor must never report a correct Raft, however it is written and scheduled. Where this conflicts
with finding more mistakes, the monitor finds fewer. In particular:

- A reply counts when it is delivered. A handler may still run after its server has crashed, and its reply is lost.
- A request counts when a live instance sends it. An instance is dead from its crash on.
- Requests and replies can leave in another order than the server created them, and threads may react late to new data.
- A solution may use a name of the paper for something else. Rules that need this field apply only if the first messages
  show that it has the paper's meaning.

**Names.** If a field of the paper is missing in the solution's classes or has another type, the rules that need it are
not checked. If RequestVote's args have a field that Figure 2 does not have, such as a PreVote flag, no rule about
RequestVote is checked.

**Indices.** The rules about logs apply only to solutions that number entries as the lab does: the leader sends each
command that Start accepted at the index and in the term that Start returned. The rules apply from the first such
command on, until a leader sends a command at another index or in another term. They also end after a snapshot if a
field that Figure 2 does not have may tell from where PrevLogIndex counts. Rules that need LeaderCommit or LastLogIndex
apply only if the first message with this field has 0 there.

**Acknowledgements.** It is not always certain whether a reply acknowledges entries, so two kinds of rules differ:

- A leader may commit only entries that a majority has acknowledged. For this, every possible acknowledgement counts,
  also a reply to a heartbeat or a snapshot, or one without a Success flag. If a reply sets fields that Figure 2 does
  not have (such as a match index), it may acknowledge all entries that the leader has sent. But a refusal acknowledges
  only those before PrevLogIndex if a leader has committed entries on the basis of plain successes.
- A follower must keep the entries that it has acknowledged. For this, only plain successes count: successful replies,
  without additional fields, to requests with entries. A leader must also have committed an entry on their basis.

**Crashes.** Parts 2A and 2B do not require that servers save anything. So without `durable`, the monitor stops at the
first restart.

Each message ends with the rule's place in the paper. "Figure 2, RequestVote, rule 2" means the second rule for the
receiver of RequestVote.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec

from labwatch import journal as j
from labwatch.message_fields import FIGURE, METHODS, SPELT, Fields, Message, kind_of, plainly
from labwatch.newer_terms import REACTION_TIME, NewerTerm, NewerTerms

MAX_HEARTBEATS = 14  # to one peer in a second. The lab allows about ten.

PAPER_KINDS = frozenset(METHODS.values())  # the kinds of messages in the paper
UNUSED_FIELDS = ("leaderid", "offset", "data", "done", "lastincludedterm")  # fields that no rule needs


@dataclass(frozen=True)
class Broken:
    """A violation of a rule. `events` are the journal numbers of the two events that contradict each other."""

    rule: str  # a short name, such as "two votes"
    message: str
    time: float  # s, of the second event
    events: tuple[int, int]


class _Entry(NamedTuple):
    term: int
    command: Any
    sent: j.Sent  # the first message with it
    encoded: msgspec.Raw


@dataclass(slots=True, eq=False)
class _Leader:
    """The messages of a leader in one term, and the entries that its followers have."""

    server: int
    term: int
    log: dict[int, _Entry] = field(default_factory=dict)  # the entries that it has sent, by index
    last: int = 0  # the highest index that it has sent
    previous_terms: dict[int, int | None] = field(default_factory=dict)  # by PrevLogIndex: PrevLogTerm
    first_of_term: float = math.inf  # the lowest index with an entry of the leader's own term, as far as known
    first_entry: float = math.inf  # the same, among the entries that it has sent
    first_commit: int | None = None  # LeaderCommit in the first message of the term
    acknowledged: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that may be acknowledged
    stored: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that is certainly stored
    stored_at: dict[tuple[int, int], float] = field(default_factory=dict)  # by peer and index: when the leader knew
    majorities: list[tuple[int, j.Event]] = field(default_factory=list)  # (index, event when a majority may have it)
    may_commit: int = 0  # the highest index of its term that a majority may have, or 0
    surely_committed: int = 0  # the same, if a majority certainly has it


class _Call(msgspec.Struct, gc=False):
    """A Call in progress."""

    sent: j.Sent
    kind: str  # a key of FIGURE. A RequestVote that may be a PreVote is "other"
    term: int  # 0: none
    args: Message
    leader: _Leader | None  # of AppendEntries and InstallSnapshot
    commit: int  # the highest index that its receiver may consider committed because of it
    began: j.Began | None = None
    newer_term: int = 0  # the receiver's term when the handler began, if it is known to be newer than the request's


class Monitor:
    """Checks the rules on one trial.

    durable   whether servers must survive crashes with their state (parts 2C and 2D)
    virtual   whether the trial ran in virtual time. In real time, threads on a busy machine can need longer than
              REACTION_TIME
    """

    def __init__(self, *, durable: bool, virtual: bool) -> None:
        self._violations: dict[str, Broken] = {}  # by rule: the first one
        self.hints: list[str] = []
        self.warnings: list[str] = []
        self._durable = durable
        self._virtual = virtual
        self._unchecked: dict[str, bool] = {}  # a text for `unchecked`: whether it is about logs
        self._classes: dict[tuple[type, str], Fields] = {}  # of messages, with their kinds
        self._calls_other_methods = False  # whether servers call methods that are not in the paper, except for PreVote
        self._handlers: dict[type, Callable[[Any], None]] = {  # empty when the monitor has stopped
            kind: getattr(self, f"_see_{name}") for kind, name in j.KINDS.items() if hasattr(self, f"_see_{name}")
        }

        # The comments say what the keys are, and after a colon what the values are. An instance is a server with its
        # incarnation.

        # --- servers ---
        self._n = 0
        self._live: dict[int, int] = {}  # running server: incarnation
        self._calls: dict[int, _Call] = {}  # number: Call in progress
        self._first_seen: dict[int, int] = {0: 0}  # term: number of the first event with it
        self._first_prevote: dict[int, int] = {}  # term: number of the first PreVote with it

        # --- elections ---
        self._first_leaders: dict[tuple[str, int], j.OfServer] = {}  # rule, term: first event that shows a leader
        self._votes: dict[tuple[int, int], j.Delivered] = {}  # voter, term: its first vote, as it was delivered
        self._candidacies: dict[tuple[int, int], j.Event] = {}  # candidate, term: its RequestVote to the last peer
        self._electors: dict[tuple[int, int], set[int]] = defaultdict(set)  # candidate, term: servers asked for a vote

        # --- terms ---
        self._has_reply_terms = False
        self._missing_term = ""  # the hint, if no reply has a Term
        self._term_sent: dict[int, int] = defaultdict(int)  # server: highest term in its requests
        self._terms: dict[int, tuple[int, j.Delivered]] = {}  # server: highest term in its replies, and that reply
        self._newer_terms = NewerTerms()
        self._state_calls: dict[tuple[int, int], list[float]] = defaultdict(list)  # instance: times of GetState calls

        # --- logs ---
        self._trusts_indices: bool | None = None  # whether the solution counts as the lab does; None: unknown
        self._trusts_leader_commit: bool | None = None  # the same for LeaderCommit
        self._trusts_last_log_index: bool | None = None  # the same for LastLogIndex
        self._highest_index = 0
        self._starts: dict[tuple[int, int], dict[int, Any]] = defaultdict(dict)  # term, leader: accepted commands
        self._leaders: dict[tuple[int, int], _Leader] = {}  # term, server: what it sent as leader
        self._last_led: dict[int, _Leader] = {}  # server: what it sent in the last term that it led since its start
        self._entries: dict[tuple[int, int], _Entry] = {}  # index, term: the entry, as it was first sent
        self._applied_first: dict[int, tuple[Any, int, j.Applied]] = {}  # index: command, highest term then, event
        # server, incarnation: the highest index that it may know to be committed
        self._committed: dict[int, dict[int, int]] = defaultdict(lambda: defaultdict(int))
        self._trusts_successes: bool | None = None  # whether a plain success is an acknowledgement; None: unknown

        # --- stable storage ---
        self._last_save: dict[int, int] = {}  # server: number of the last event that saved something new
        self._saved: dict[int, int] = {}  # server: digest of what it saved last
        self._snapshot_of: dict[int, int] = defaultdict(int)  # server: last index that its snapshots may cover

        # --- cost ---
        # sender, receiver, LeaderCommit: times, s. A leader may report each commit at once
        self._heartbeats: dict[tuple[Any, ...], deque[float]] = defaultdict(lambda: deque(maxlen=MAX_HEARTBEATS))

    @property
    def broken(self) -> list[Broken]:
        """The first violation of each rule, without the rules whose assumptions the trial has not confirmed."""
        uncertain = {"vote for an older log", "entry not saved"} if not self._trusts_successes else ()
        return [broken for rule, broken in self._violations.items() if rule not in uncertain]

    @property
    def leader(self) -> int | None:
        """The server that has sent as leader of the newest term, or None if no message showed that."""
        return max(self._leaders)[1] if self._leaders else None

    @property
    def unchecked(self) -> list[str]:
        """Which rules were not checked, and why. Rules about logs are listed only if Start accepted a command."""
        reasons = [reason for reason, is_for_logs in self._unchecked.items() if self._starts or not is_for_logs]
        appends = [fields for (_, kind), fields in self._classes.items() if kind == "append"]
        can_read = all(fields.has("prevlogindex") and fields.entry for fields in appends)  # or `reasons` says why not
        if self._starts and self._trusts_indices is None and can_read:
            reasons.append("not checked: logs, because no AppendEntries had an entry at the index that Start returned")
        return reasons

    @property
    def kinds(self) -> tuple[type[j.Event], ...]:
        """The events that `see` needs."""
        return tuple(self._handlers)

    def see(self, events: Iterable[j.Event]) -> None:
        """Check the next events. The monitor needs all events of these kinds, in their order."""
        for event in events:
            if handler := self._handlers.get(type(event)):
                handler(event)

    # --- reporting ---

    def _report(self, rule: str, message: str, first: j.Event, second: j.Event) -> None:
        self._violations.setdefault(rule, Broken(rule, message, second.time, (first.number, second.number)))

    def _report_for_logs(self, rule: str, message: str, first: j.Event, second: j.Event) -> None:
        if self._trusts_indices:
            self._report(rule, message, first, second)

    def _hint(self, kind: str, text: str) -> None:
        if not any(hint.startswith(kind) for hint in self.hints):
            self.hints.append(kind + text)

    def _skip(self, what: str) -> None:
        self._unchecked[f"not checked: {what}"] = False

    def _skip_logs(self, what: str) -> None:
        self._unchecked[f"not checked: {what}"] = True

    # --- servers ---

    def _see_begin(self, e: j.Begin) -> None:
        self._n = e.servers

    def _see_end(self, e: j.End) -> None:
        if self._missing_term and not self._has_reply_terms:
            self._hint("no term in replies: ", self._missing_term)
        self._handlers.clear()

    def _see_start(self, e: j.Start) -> None:
        if e.incarnation > 1 and not self._durable:
            self._skip("events after the restart of a server, because parts 2A and 2B do not require saved state")
            self._handlers.clear()
        self._live[e.server] = e.incarnation
        self._last_led.pop(e.server, None)

    def _see_crash(self, e: j.Crash) -> None:
        self._live.pop(e.server, None)
        self._newer_terms.see_crash(e)

    def _is_live(self, e: j.OfServer) -> bool:
        return self._live.get(e.server) == e.incarnation

    # --- Calls ---

    def _see_sent(self, e: j.Sent) -> None:
        request, server = e.request, e.server
        fields = self._fields_of(request.args_type, kind_of(request.method))
        args, kind = fields.read(request.args), fields.kind
        term = max(args.term or 0, 0)  # terms begin at 1; a field with other values has another meaning
        if kind == "vote" and args.candidateid != server:
            kind = "other"
            if fields.has("candidateid"):
                self._skip(f"votes, because CandidateId in {fields.name} is not the candidate's index in peers")
        elif kind_of(request.method) == "other" and "prevote" not in plainly(request.method):
            self._calls_other_methods = True
            self._skip_logs(f"commitment and saved entries, because servers also call {request.method[:60]}")
        self._first_seen.setdefault(term, e.number)
        self._newer_terms.see_call(term, e)
        leader = None
        if term and self._is_live(e):
            if kind in PAPER_KINDS:
                self._term_sent[server] = max(self._term_sent[server], term)
            if kind == "append":
                if name := fields.offset(args, any(self._snapshot_of.values())):
                    self._trusts_indices = False
                    self._skip_logs(f"logs after a snapshot, because indices may count from {name} in {fields.name}")
                leader = self._see_leader(term, e)
                self._see_append(args, fields.entry, leader, e)
            elif kind == "install":
                leader = self._see_leader(term, e)
                self._see_snapshot_sent(args, leader, e)
            else:
                self._see_candidate(kind, args, term, e)
        commit = self._may_be_known_to(server) if args.says_more else 0
        self._calls[e.call] = _Call(e, kind, term, args, leader, max(commit, args.leadercommit or 0))

    def _fields_of(self, cls: type, kind: str) -> Fields:
        """Return the fields of a class, and note which rules they leave unchecked."""
        if (cls, kind) in self._classes:
            return self._classes[cls, kind]
        found = self._classes[cls, kind] = Fields(cls, kind)
        if kind != "other" and not (found.own or any(map(found.has, FIGURE[kind]))):
            self._skip(f"{found.name}, because it has no dataclass fields")
            return found
        for name in FIGURE[kind] if kind != "other" else ():
            if not found.has(name) and name not in UNUSED_FIELDS:
                skip = self._skip if name in ("term", "candidateid", "votegranted") else self._skip_logs
                skip(f"no field like {SPELT.get(name, name.capitalize())} in {found.name}")
        entry = found.entry
        if found.has("entries") and (entry is None or not (entry.has("term") and entry.has("command"))):
            found.entry = None
            self._skip_logs(
                f"the contents of logs, because the entries of {found.name} have no dataclass with Term and Command"
            )
        if kind == "vote" and found.own:
            self._skip(f"votes, because {found.name} has {found.own[0][0]}, which is not in Figure 2")
        return found

    def _see_began(self, e: j.Began) -> None:
        call = self._calls.get(e.call)
        if call is None:
            return
        call.began = e
        self._may_know(e, call.commit)
        if call.kind in PAPER_KINDS and self._term_sent[e.server] > call.term > 0:
            call.newer_term = self._term_sent[e.server]
        if call.args.lastincludedindex is not None:
            self._snapshot_of[e.server] = max(self._snapshot_of[e.server], call.args.lastincludedindex)

    def _see_lost(self, e: j.Lost) -> None:
        if call := self._calls.pop(e.call, None):
            self._newer_terms.see_end_of_call(call.sent, e)

    def _see_delivered(self, e: j.Delivered) -> None:
        call = self._calls.pop(e.call, None)
        if call is None or call.began is None:
            return
        self._newer_terms.see_end_of_call(call.sent, e)
        args, kind, term, peer = call.args, call.kind, call.term, call.sent.to
        fields = self._fields_of(call.sent.request.reply_type, f"{kind} reply" if kind in PAPER_KINDS else kind)
        reply = fields.read(e.reply)
        if reply.says_more:
            self._may_know(e, self._may_be_known_to(peer))
        reply_term = max(reply.term or 0, 0)
        self._first_seen.setdefault(reply_term, e.number)
        self._has_reply_terms |= reply_term > 0
        if kind not in PAPER_KINDS or not term or reply.sent is None:
            return
        if not reply_term and call.newer_term:
            self._see_missing_term(call, e)
        elif reply_term != term or reply.votegranted or reply.success:  # a refusal may repeat the request's term
            self._see_reply_term(call, call.began, reply_term, e)
        if reply_term > term:
            return  # a refusal, even if it says success: some handlers set the term before they step down
        if kind == "vote" and reply.votegranted:
            self._see_vote(call, call.began, e)
        elif call.leader is not None:
            last = 0 if reply.success is False else args.last or args.lastincludedindex or 0
            if reply.says_more:  # a refusal may name an entry that the leader finds in its own log
                is_refusal = reply.success is False and self._trusts_successes
                last = (args.prevlogindex or 0) - 1 if is_refusal else call.leader.last
            self._acknowledge(call.leader, e, peer, last)
            if reply.success and args.last is not None:
                self._see_success(call, call.began, args.last, call.leader, reply, e)

    # --- elections (5.2) ---

    def _see_leader(self, term: int, e: j.Sent) -> _Leader:
        self._check_one_leader("two leaders", f"sent as leader of term {term}", term, e)
        if (term, e.server) not in self._leaders:
            self._leaders[term, e.server] = self._last_led[e.server] = _Leader(e.server, term)
        return self._leaders[term, e.server]

    def _check_one_leader(self, rule: str, claim: str, term: int, e: j.OfServer) -> None:
        """5.2, Figure 3, Election Safety: "at most one leader can be elected in a given term"."""
        first = self._first_leaders.setdefault((rule, term), e)
        if first.server != e.server:
            message = (
                f"servers {first.server} and {e.server} both {claim}, at {_s(first)} and {_s(e)} "
                "(section 5.2, Figure 3, Election Safety)"
            )
            self._report(rule, message, first, e)

    def _see_candidate(self, kind: str, args: Message, term: int, e: j.Sent) -> None:
        if kind != "vote":
            self._first_prevote.setdefault(term, e.number)
            return
        if self._trusts_last_log_index is None and args.lastlogindex is not None:
            self._trusts_last_log_index = args.lastlogindex == 0
            if not self._trusts_last_log_index:
                self._skip_logs(f"logs of candidates, because LastLogIndex is {args.lastlogindex} in an empty log")
        asked = self._electors[e.server, term]
        asked.add(e.to)
        if len(asked) >= self._n - 1 and e.server not in asked and (e.server, term) not in self._candidacies:
            self._candidacies[e.server, term] = e
            vote = self._votes.get((e.server, term))
            if vote is not None and self._virtual and e.time >= vote.time + REACTION_TIME:
                self._check_own_vote(e.server, term, vote.server, vote, e)

    def _see_vote(self, call: _Call, began: j.Began, e: j.Delivered) -> None:
        voter, candidate, term = call.sent.to, call.sent.server, call.term
        self._check_one_vote(voter, candidate, term, e)
        candidacy = self._candidacies.get((voter, term))
        if candidacy is not None and candidacy.number < began.number:
            self._check_own_vote(voter, term, candidate, candidacy, e)
        self._check_log_of_candidate(call, e)
        if self._durable and voter != candidate:
            self._check_vote_is_saved(voter, candidate, term, began, e)

    def _check_one_vote(self, voter: int, candidate: int, term: int, e: j.Delivered) -> None:
        """5.2: "Each server will vote for at most one candidate in a given term"; Figure 2, RequestVote, rule 2."""
        first = self._votes.setdefault((voter, term), e)
        if first.server != candidate:
            message = (
                f"server {voter} voted for {first.server} at {_s(first)} and for {candidate} at {_s(e)}, "
                f"both in term {term} (Figure 2, RequestVote, rule 2)"
            )
            self._report("two votes", message, first, e)

    def _check_own_vote(self, voter: int, term: int, candidate: int, first: j.Event, second: j.Event) -> None:
        """Figure 2, Candidates: "Vote for self"; and 5.2: "at most one candidate in a given term".

        In some Rafts a candidate also asks itself for its vote, and may have voted for another server by then. So this
        rule applies only if the candidate had asked all others before the vote or long after it, and if an earlier
        election has shown that candidates do not send RPCs to themselves.
        """
        earlier = any(known < term for _, known in self._candidacies)
        if candidate != voter and earlier and not any(server in asked for (server, _), asked in self._electors.items()):
            message = (
                f"server {voter} was a candidate and voted for {candidate}, both in term {term}, "
                f"at {_s(first)} and {_s(second)} (Figure 2, Candidates: vote for self; RequestVote, rule 2)"
            )
            self._report("two votes", message, first, second)

    # --- terms (5.1) ---

    def _see_reply_term(self, call: _Call, began: j.Began, term: int, e: j.Delivered) -> None:
        """5.1: the current term "increases monotonically over time"; Figure 2, State: the same of currentTerm.

        A handler that began after the delivery of an earlier reply must know the term in that reply. But if the
        request may have an identifier, a server may repeat its first reply to it.
        """
        server = call.sent.to
        before, earlier = self._terms.get(server, (0, e))
        if before > term > 0 and earlier.number < began.number and not call.args.says_more:
            message = (
                f"server {server} answered with term {before} at {_s(earlier)}, and with term {term} to a "
                f"{call.sent.request.method} that came later, at {_s(began)} "
                "(Figure 2, State: currentTerm increases monotonically)"
            )
            self._report("older term", message, earlier, e)
        if term > before:
            self._terms[server] = term, e
        # A leader may ignore replies to requests from before its election.
        if term > call.term > 0 and call.kind != "vote" and call.term == self._term_sent[e.server]:
            self._newer_terms.see_reply(term, call.sent, (other.sent for other in self._calls.values()), e)

    def _see_missing_term(self, call: _Call, e: j.Delivered) -> None:
        """Figure 2, RequestVote and AppendEntries, Results: "term: currentTerm, for [the sender] to update itself".

        Some solutions set the term only in refusals, so this is decided at the end of the trial. It is a hint, because
        such a Raft can be safe: an old leader learns the newer term from later requests.
        """
        request, peer = call.sent.request, call.sent.to
        if not self._missing_term and self._fields_of(request.reply_type, f"{call.kind} reply").has("term"):
            self._missing_term = (
                f"server {peer} was in term {call.newer_term} and answered a {request.method} of term {call.term} "
                f"with Term 0 at {_s(e)}, as all servers do in every reply; return the current term, so that an old "
                "leader or candidate steps down (Figure 2, Results)"
            )

    def _see_asked(self, e: j.Asked) -> None:
        self._state_calls[e.server, e.incarnation].append(e.time)

    def _see_said(self, e: j.Said) -> None:
        # If several threads have called GetState, it is unknown which one got this answer. Assume the earliest call,
        # and keep its time until all calls have returned.
        asking = self._state_calls[e.server, e.incarnation]
        asked = asking[0] if asking else e.time
        del asking[-1:]
        if e.term is None or not self._is_live(e):
            return
        self._first_seen.setdefault(e.term, e.number)
        if e.leads:
            self._check_one_leader("two leaders in GetState", f"said that they lead term {e.term}", e.term, e)
            if newer := self._newer_terms.ignored_by_leader(e.term, asked, e):
                self._report_old_leader(newer, e)

    def _report_old_leader(self, newer: NewerTerm, e: j.Said) -> None:
        """5.1: a leader has not reacted to a newer term in time (labwatch.newer_terms)."""
        message = (
            f"server {e.server} said at {_s(e)} that it leads term {e.term}, and had been answered with term "
            f"{newer.term} at {_s(newer.event)} (Figure 2, All Servers, rule 2)"
        )
        if self._virtual:
            self._report("leads an old term", message, newer.event, e)
        else:
            self._hint(f"server {e.server} may lead an old term: ", message)

    # --- logs (5.3) ---

    def _see_append(self, args: Message, entry: Fields | None, leader: _Leader, e: j.Sent) -> None:
        if args.prevlogindex is None or args.last is None:
            return
        leader.last = max(leader.last, args.last)
        leader.previous_terms[args.prevlogindex] = args.prevlogterm
        if args.prevlogterm == leader.term:
            leader.first_of_term = min(args.prevlogindex, leader.first_of_term)
        if not args.entries:
            self._see_heartbeat(args.leadercommit, e)
        elif entry is not None:
            self._see_entries(args.entries, args.prevlogindex + 1, entry, leader, e)
            self._highest_index = max(self._highest_index, args.last)
        if args.leadercommit is not None:
            self._check_commit(leader, args.leadercommit, e)

    def _see_entries(
        self, entries: Sequence[msgspec.Raw], first: int, fields: Fields, leader: _Leader, e: j.Sent
    ) -> None:
        """Check entries against those that this leader has sent before."""
        for index, encoded in enumerate(entries, first):
            known = leader.log.get(index)
            if known is not None and known.encoded == encoded:
                continue  # most entries are sent several times, and decoding them takes time
            decoded = fields.decode(encoded)
            if decoded.term is None:
                return
            entry = _Entry(decoded.term, decoded.command, e, encoded.copy())
            if known is None:
                leader.log[index] = entry
                self._see_entry(leader, index, entry)
            elif known.term != entry.term:
                self._check_append_only(leader, index, known, entry)
            else:
                self._check_same_command(index, known, entry)

    def _see_entry(self, leader: _Leader, index: int, entry: _Entry) -> None:
        """Check an entry that this leader sends for the first time."""
        if entry.term == leader.term:
            leader.first_of_term = min(index, leader.first_of_term)
            leader.first_entry = min(index, leader.first_entry)
        started = self._starts.get((leader.term, leader.server))
        if started is not None and index in started:
            self._compare_with_start(started[index], leader.term, entry)
        self._check_same_command(index, self._entries.setdefault((index, entry.term), entry), entry)
        self._check_completeness(leader.term, index, entry)

    def _see_took(self, e: j.Took) -> None:
        if not e.leads or e.index is None or e.term is None or not self._is_live(e):
            return
        self._starts[e.term, e.server][e.index] = e.command
        self._highest_index = max(self._highest_index, e.index)
        self._first_seen.setdefault(e.term, e.number)
        leader = self._leaders.get((e.term, e.server))
        if leader is not None and e.index in leader.log:
            self._compare_with_start(e.command, e.term, leader.log[e.index])

    def _compare_with_start(self, started: Any, term: int, entry: _Entry) -> None:
        if isinstance(started, j.Unread) or self._trusts_indices is False:
            return
        self._trusts_indices = started == entry.command and entry.term == term
        if not self._trusts_indices:
            self._skip_logs(
                "logs, because leaders do not send commands at the index and in the term that Start returned"
            )

    def _check_append_only(self, leader: _Leader, index: int, known: _Entry, entry: _Entry) -> None:
        """5.3, Figure 3, Leader Append-Only: a leader "never overwrites or deletes entries in its log"."""
        e = entry.sent
        message = (
            f"server {e.server}, leader of term {leader.term}, sent entry {index} with term {known.term}, and at "
            f"{_s(e)} with term {entry.term} (section 5.3, Figure 3, Leader Append-Only)"
        )
        self._report_for_logs("overwrites its log", message, known.sent, e)

    def _check_same_command(self, index: int, known: _Entry, entry: _Entry) -> None:
        """5.3: "If two entries in different logs have the same index and term, then they store the same command"."""
        one, other = known.command, entry.command
        if one == other or (one != one and other != other):  # equal, or both not a number
            return
        e = entry.sent
        message = (
            f"entry {index} of term {entry.term} had the command {_short(one)}, and from server {e.server} at {_s(e)} "
            f"the command {_short(other)} (section 5.3, Figure 3, Log Matching)"
        )
        self._report_for_logs("two commands", message, known.sent, e)

    # --- safety (5.4) ---

    def _see_applied(self, e: j.Applied) -> None:
        if self._is_live(e) and type(e.index) is int:
            if e.index not in self._applied_first:
                self._applied_first[e.index] = e.command, max(self._first_seen), e
            leader = self._last_led.get(e.server)
            if leader is None or not leader.acknowledged:
                # A Raft may save its commitIndex, and apply the entries up to there after a restart.
                self._may_know(e, e.index)

    def _check_completeness(self, term: int, index: int, entry: _Entry) -> None:
        """5.4, Figure 3, Leader Completeness: a committed entry is "in the logs of the leaders for all higher-numbered
        terms".

        A server applies only committed entries. Their term is at most the highest term that any server knew then.
        """
        applied = self._applied_first.get(index)
        if applied is None:
            return
        known, highest, first = applied
        e = entry.sent
        if term > highest and not isinstance(known, j.Unread) and known != entry.command:
            message = (
                f"server {first.server} applied {_short(known)} at index {index} at {_s(first)}, and server "
                f"{e.server}, leader of the later term {term}, sent {_short(entry.command)} there at {_s(e)} "
                "(section 5.4, Figure 3, Leader Completeness)"
            )
            self._report_for_logs("leader lacks a committed entry", message, first, e)

    def _check_log_of_candidate(self, call: _Call, e: j.Delivered) -> None:
        """5.4.1: "the voter denies its vote if its own log is more up-to-date than that of the candidate".

        A voter keeps a committed entry if it acknowledged it in the term of the commit or later.
        """
        voter, term, last_index, last_term = call.sent.to, call.term, call.args.lastlogindex, call.args.lastlogterm
        if not self._trusts_last_log_index or last_index is None or last_term is None:
            return
        for leader in self._leaders.values():
            index = leader.surely_committed
            if not index or leader.term >= term or (last_term, last_index) >= (leader.term, index):
                continue
            for later in self._leaders.values():
                if leader.term <= later.term < term and later.stored.get(voter, 0) >= index:
                    message = (
                        f"server {voter} voted for {call.sent.server} in term {term} at {_s(e)}, whose log ends "
                        f"with entry {last_index} of term {last_term}; it had acknowledged the committed "
                        f"entry {index} of term {leader.term} (section 5.4.1; Figure 2, RequestVote, rule 2)"
                    )
                    self._report_for_logs("vote for an older log", message, call.sent, e)

    def _see_success(
        self, call: _Call, began: j.Began, last: int, leader: _Leader, reply: Message, e: j.Delivered
    ) -> None:
        peer = call.sent.to
        if reply.says_more and self._trusts_successes is not False:
            self._trusts_successes = False  # the other fields may limit what a success acknowledges
            self._skip_logs(
                "votes for older logs and saved entries, because successful replies have more fields than in Figure 2"
            )
        if not call.args.entries or self._trusts_successes is False or self._calls_other_methods:
            return  # a handler may answer a heartbeat without checking the log
        leader.stored[peer] = max(leader.stored.get(peer, 0), last)
        leader.stored_at.setdefault((peer, last), e.time)
        majority = _majority(leader.stored, self._n, leader.server)
        if majority >= leader.first_entry:
            leader.surely_committed = majority
        if self._durable:
            self._check_entry_is_saved(peer, last, leader, began, e)

    def _acknowledge(self, leader: _Leader, e: j.Delivered, peer: int, index: int) -> None:
        """Note that a peer may have acknowledged the entries up to this index."""
        if index <= leader.acknowledged.get(peer, 0):
            return
        leader.acknowledged[peer] = index
        majority = _majority(leader.acknowledged, self._n, leader.server)
        if majority > (leader.majorities[-1][0] if leader.majorities else 0):
            leader.majorities.append((majority, e))
        if majority >= leader.first_of_term:
            leader.may_commit = majority
            self._may_know(e, majority)

    def _may_know(self, e: j.OfServer, index: int) -> None:
        """Note that the instance of an event may consider this index committed from now on."""
        known = self._committed[e.server]
        known[e.incarnation] = max(known[e.incarnation], index)

    def _check_commit(self, leader: _Leader, commit: int, e: j.Sent) -> None:
        """5.4.2: "only log entries from the leader's current term are committed by counting replicas"; Figure 2,
        Leaders, rule 4.

        A leader also knows what was committed in earlier terms: from a LeaderCommit that reached it, from a snapshot,
        from fields that Figure 2 does not have, or from a saved commitIndex. Its first message may contain that index.
        A leader that sends min(commitIndex, matchIndex) may send it later.
        """
        if self._trusts_leader_commit is None:
            self._trusts_leader_commit = commit == 0
            if not self._trusts_leader_commit:
                self._skip_logs(f"commitment, because LeaderCommit is {commit} before anything is committed")
        if not self._trusts_leader_commit or self._calls_other_methods:
            return
        if commit > self._highest_index:
            self._trusts_leader_commit = False
            self._skip_logs("commitment, because LeaderCommit is beyond the end of every log")
            return
        if leader.first_commit is None:
            leader.first_commit = commit
        elif commit > leader.first_commit and commit > leader.may_commit and commit > self._may_be_known_to_leader(e):
            self._report_early_commit(leader, commit, e)
        self._may_know(e, commit)
        if self._trusts_successes is None and leader.surely_committed and commit >= leader.first_entry:
            self._trusts_successes = True

    def _report_early_commit(self, leader: _Leader, commit: int, e: j.Sent) -> None:
        said = f"server {e.server}, leader of term {leader.term},"
        entry = leader.log.get(commit)
        entry_term = entry.term if entry else leader.previous_terms.get(commit)
        counted = next((event for index, event in leader.majorities if index >= commit), None)
        if counted is not None and entry_term is not None and entry_term < leader.term:
            message = (
                f"{said} committed index {commit}, an entry of term {entry_term}, when a majority had it "
                f"(LeaderCommit {commit} at {_s(e)}); only entries of its own term may be committed by counting "
                "replicas (section 5.4.2, Figure 8)"
            )
            self._report_for_logs("commits too early", message, counted, e)
            return
        of = f"an entry of term {entry_term}, " if entry_term is not None else ""
        acknowledged = {peer: leader.acknowledged.get(peer, 0) for peer in range(self._n) if peer != e.server}
        message = (
            f"{said} sent LeaderCommit {commit} at {_s(e)}, {of}when its followers had acknowledged {acknowledged} "
            "(section 5.4.2; Figure 2, Leaders, rule 4)"
        )
        self._report_for_logs("commits too early", message, entry.sent if entry else e, e)

    def _may_be_known_to_leader(self, e: j.Sent) -> int:
        """Return the highest index that a leader may know to be committed from other sources than its own counting."""
        if self._virtual:
            return max(self._snapshot_of[e.server], self._committed[e.server][e.incarnation])
        return self._may_be_known_to(e.server)  # entries up to a saved commitIndex may be applied late

    def _may_be_known_to(self, server: int) -> int:
        """Return the highest index that any incarnation of a server may know to be committed."""
        return max(self._snapshot_of[server], *self._committed[server].values(), 0)

    # --- stable storage (Figure 2: "updated on stable storage before responding to RPCs") ---

    def _see_saved(self, e: j.Saved) -> None:
        # Dead instances count, too: the state for the next instance may be copied a moment after the crash.
        if e.digest != self._saved.get(e.server):
            self._last_save[e.server], self._saved[e.server] = e.number, e.digest

    def _see_made_snapshot(self, e: j.MadeSnapshot | j.AppliedSnapshot) -> None:
        if type(e.index) is int:
            self._snapshot_of[e.server] = max(self._snapshot_of[e.server], e.index)

    _see_applied_snapshot = _see_made_snapshot

    def _check_vote_is_saved(self, voter: int, candidate: int, term: int, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: votedFor is "updated on stable storage before responding to RPCs".

        It is also safe to save only the term, and not to vote in a saved term after a restart. So it is enough if the
        voter has saved anything since it may know the term, perhaps from a PreVote with the term before the election's.
        """
        if self._last_save.get(voter, 0) < min(self._first_seen[term], self._first_prevote.get(term - 1, e.number)):
            message = (
                f"server {voter} voted for {candidate} in term {term} at {_s(e)} without saving its vote first; the "
                f"request came at {_s(began)} (Figure 2, State: updated before responding to RPCs)"
            )
            self._report("vote not saved", message, began, e)

    def _check_entry_is_saved(self, server: int, index: int, leader: _Leader, began: j.Began, e: j.Delivered) -> None:
        """Figure 2, State: log[] is "updated on stable storage before responding to RPCs".

        The server may have saved the entry when another message brought it, as the leader that made it, or in a
        snapshot.
        """
        entry = leader.log.get(index)
        if entry is None or (entry.term, server) in self._leaders or self._snapshot_of[server] >= index:
            return
        if self._last_save.get(server, 0) < self._entries[index, entry.term].sent.number:
            message = (
                f"server {server} acknowledged entry {index} of term {entry.term} at {_s(e)} without saving it first; "
                f"the request came at {_s(began)} (Figure 2, State: updated before responding to RPCs)"
            )
            self._report_for_logs("entry not saved", message, began, e)

    # --- cost: hints only ---

    def _see_heartbeat(self, commit: int | None, e: j.Sent) -> None:
        times = self._heartbeats[e.server, e.to, commit]
        if len(times) == MAX_HEARTBEATS and times[0] >= e.time - 1.0:
            message = (
                f"server {e.server} sent server {e.to} {len(times) + 1} heartbeats in the second before {_s(e)}; "
                "the lab allows about ten"
            )
            self._hint("many heartbeats: ", message)
        times.append(e.time)

    def _see_snapshot_sent(self, args: Message, leader: _Leader, e: j.Sent) -> None:
        index = args.lastincludedindex or 0
        known = (  # earlier: the leader may have chosen the snapshot before it saw the acknowledgement
            last for (peer, last), at in leader.stored_at.items() if peer == e.to and at <= e.time - REACTION_TIME
        )
        if (acknowledged := max(known, default=0)) >= index > 0:
            message = (
                f"server {e.server} sent server {e.to} a snapshot up to index {index} at {_s(e)}, though "
                f"server {e.to} had acknowledged index {acknowledged}"
            )
            self._hint("needless snapshot: ", message)


def _majority(acknowledged: dict[int, int], n: int, leader: int) -> int:
    """Return the highest index that a majority of n servers has, the leader included, or 0."""
    others = sorted(index for peer, index in acknowledged.items() if peer != leader)
    needed = n // 2
    return others[-needed] if 0 < needed <= len(others) else 0  # 0 if n is 1


def _s(e: j.Event) -> str:
    return f"{e.time:.3f} s"


def _short(value: Any) -> str:
    text = repr(value)
    return text if len(text) <= 40 else f"{text[:40]}..."
