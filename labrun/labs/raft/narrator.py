"""Raft's words for columns and pictures: roles, terms, elections, logs, and what messages say."""

import bisect
import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import msgspec

from labrun.labs.raft.model.cluster import RaftCall
from labrun.labs.raft.model.history import History
from labrun.labs.raft.model.message_text import describe_log_end, describe_reply, describe_request, field_of_entry
from labrun.labs.raft.model.server_roles import Role, ServerRoles
from labrun.labs.raft.variables.log_layout import find_log
from labwatch import journal as j
from labwatch.state.recording import Change
from labwatch.trial_model import handlers_of
from labwatch.views.narrator import Arrow, EntryFate, LogLayout, Narrator, method_name, microseconds
from labwatch.wording import shown

MAX_COMMAND = 20  # characters
MAX_TERM = 2**53  # a browser cannot represent larger numbers
STYLES = {"vote": "vote", "append": "entries", "install": "snapshot", "other": "other"}  # of arrows, by kind of method


class Election(msgspec.Struct):
    """A candidacy in a picture. The lists have the servers by their answers."""

    server: int
    term: int
    time: int  # us
    granted: list[int] = []
    refused: list[int] = []
    lost: list[int] = []
    waiting: list[int] = []
    late: list[int] = []  # granted, but the candidate had won or had begun another election when the vote arrived
    elected_by: list[int] = []  # with itself; empty if it has not led the term, or if the lab cannot read the votes


class RaftNarrator(Narrator[RaftCall]):
    """Describes the Calls between Rafts. `narrate` adds those of clerks, and those between groups."""

    protocol = "raft"
    delivered = "ok"
    late = 0.1  # the rows of the receivers show when a request takes effect

    def __init__(self, events: Sequence[j.Event]) -> None:
        self._history = History(events)
        self._first_event = events[0].number if events else 0
        self.calls = self._history.calls
        self._story = _Story(self._history, events)

    def arrow(self, call: RaftCall) -> Arrow:
        style = STYLES[call.method.kind]
        if style == "entries" and not call.entries:
            style = "heartbeat"
        term = call.term if call.term < MAX_TERM else 0
        to_itself = call.sent.to == call.sent.server
        label = describe_request(call) + (" to itself" if to_itself else "")
        if term and style not in ("entries", "other"):
            label += f", term {term}"
        if call.commit > 0:
            label += f", commit {call.commit}"
        if to_itself and style == "heartbeat":
            style = "other"  # it is likely to be a mistake, and a picture hides heartbeats at first
        if not call.entries or call.previous is None:
            return Arrow(style, label, term)
        return Arrow(style, label, term, (str(call.method.args.keys["entries"]), call.previous + 1))

    def counted_as(self, call: RaftCall) -> str:
        if call.kind != "append" or self.news(call.sent):
            return ""
        is_plain = not call.entries and call.yes is not False and (call.reply.term or 0) <= call.term
        if is_plain or call in self._story.lost_again:
            return "heartbeats" if call.args.entries == [] else method_name(call)
        return ""

    def request(self, call: RaftCall) -> str:
        if call.method.kind == "other":
            return super().request(call)
        command = f"({_short(field_of_entry(call, 0, 'command'))})" if len(call.entries) == 1 else ""
        return " ".join(filter(None, (describe_request(call), command, describe_log_end(call))))

    def answer(self, call: RaftCall) -> str:
        return describe_reply(call)

    def news(self, event: j.Event) -> str:
        return self._story.news.get(event.number, "")

    def role(self, server: int, time: float) -> str:
        stretch = self._story.roles[server].at(time)
        return _describe_role(stretch.role, stretch.term) if stretch and stretch.role != "unknown" else ""

    def picture_data(self) -> dict[str, Any]:
        stretches = [
            (server, microseconds(s.begin), microseconds(s.end), s.role, s.term, s.told)
            for server, roles in sorted(self._story.roles.items())
            for s in roles.stretches
            if microseconds(s.begin) < microseconds(s.end)
        ]
        return {"stretches": stretches, "elections": self._elections()}

    def _elections(self) -> list[Election]:
        requests: dict[tuple[int, int, int], list[RaftCall]] = defaultdict(list)  # by server, incarnation and term
        for call in self.calls.values():
            sent = call.sent
            if call.asks_for_vote and call.term and sent.to != sent.server:
                requests[sent.server, sent.incarnation, call.term].append(call)

        elections = []
        next_began: dict[int, int] = {}  # by server: the number of the first event of its next election
        for (server, incarnation, term), calls in reversed(requests.items()):
            first_act = self._history.leaders.get((server, incarnation, term))
            election = _election_of(calls, first_act.number if first_act else next_began.get(server, math.inf))
            if first_act and self._can_read_votes(calls):
                election.elected_by = self._history.voters(first_act, term)
            elections.append(election)
            next_began[server] = calls[0].sent.number
        return elections[::-1]

    def _can_read_votes(self, calls: Sequence[RaftCall]) -> bool:
        """Whether each reply is clearly a vote or a refusal, and no other method may have brought votes."""
        for call in calls:
            if call.known_kind != "vote":
                return False
            is_plain_refusal = call.reply.votegranted is False and not call.reply.says_more
            is_clear = call.reply.votegranted or is_plain_refusal
            if call.delivered and not is_clear:
                return False
        return not self._history.calls_other_methods

    def fate_of_entry(self, took: j.Took) -> EntryFate:
        index = took.index or 0
        is_winner = self._history.applied_starts.get(index) is took
        fate = EntryFate([], [])
        for put in self._history.put.get(index, {}).values():
            # An entry that a Raft has made by itself, such as a no-op, has no rival among the calls of Start.
            if is_winner and str(put.command) == str(took.command):
                fate.applied.append(put)
            else:
                fate.replaced.append(put)
        return fate

    def find_log(self, changes: Sequence[Change]) -> LogLayout | None:
        return find_log(changes, self._history.accepted, self._first_event)


class _Story:
    """The roles of all servers, and the news that each event reveals. Crashed instances have no role."""

    def __init__(self, history: History, events: Sequence[j.Event]) -> None:
        begin = events[0].time if events else 0.0
        self.roles: dict[int, ServerRoles] = defaultdict(lambda: ServerRoles(begin))
        self.news: dict[int, str] = {}  # by the number of the event
        self.lost_again: set[RaftCall] = set()  # lost AppendEntries that repeat the last one to the same peer
        self._calls = history.calls
        self._reported: dict[int, tuple[Role, int]] = {}  # by server: its role and term, as last reported
        self._followed: dict[int, tuple[int, int]] = {}  # by server: the leader that it follows, and the term
        self._commit: dict[int, int] = defaultdict(int)  # by leader: its last LeaderCommit
        self._lost: dict[tuple[int, int], object] = {}  # by sender and peer: the last AppendEntries, if it was lost
        handlers = handlers_of(self, "_see_")
        for event in j.before_clean_up(events):
            if type(event) in handlers and (news := handlers[type(event)](event)):
                self.news[event.number] = news
        clean_up = next((event.time for event in events if type(event) is j.End), history.end)
        for roles in self.roles.values():
            roles.end(clean_up)

    def _roles_of(self, e: j.OfServer) -> ServerRoles | None:
        roles = self.roles[e.server]
        return roles if roles.is_of(e.incarnation) else None

    def _change(self, server: int) -> tuple[tuple[Role, int], tuple[Role, int]]:
        """Return a server's role and term when this was last called, and now. An unknown role is no change."""
        now, before = self.roles[server].now, self._reported.get(server, ("unknown", 0))
        self._reported[server] = before if now.role == "unknown" else (now.role, now.term)
        return before, self._reported[server]

    # --- servers ---

    def _see_start(self, e: j.Start) -> None:
        self.roles[e.server].start(e.time, e.incarnation)
        self._reported.pop(e.server, None)

    def _see_crash(self, e: j.Crash) -> None:
        if roles := self._roles_of(e):
            roles.end(e.time)

    # --- messages ---

    def _see_sent(self, e: j.Sent) -> str:
        call = self._calls.get(e.call)
        if call is None:
            return ""
        news = []
        if roles := self._roles_of(e):
            roles.sends(e.time, call)
            before, now = self._change(e.server)
            if now != before and now[0] != "follower":
                news.append(_describe_role(*now))
        if call.kind == "append":
            if call.commit != self._commit[e.server]:
                self._commit[e.server] = call.commit
                news.append(f"commit {call.commit}")
            lost = None if call.delivered else (call.previous, call.args.prevlogterm, call.entries)
            if lost is not None and lost == self._lost.get((e.server, e.to)):
                self.lost_again.add(call)
            self._lost[e.server, e.to] = lost
        return ", ".join(news)

    def _see_ended(self, e: j.Ended) -> str:
        call = self._calls.get(e.call)
        roles = self._roles_of(call.began or e) if call else None
        if not call or roles is None or e.reply is None:
            return ""
        may_be_prevote = call.method.kind == "vote" and not call.asks_for_vote
        if may_be_prevote:
            return ""
        sender, term = call.sent.server, call.term
        roles.replies(e.time, call)
        (_, term_before), (_, term_now) = self._change(e.server)
        if call.reply.votegranted:
            return f"votes for {sender} in term {term}"
        if call.kind in ("append", "install") and term and call.reply.term in (None, 0, term):
            if e.server == sender or self._followed.get(e.server) == (sender, term):
                return ""
            self._followed[e.server] = sender, term
            return f"follows {sender} in term {term}"
        return f"term {term_now}" if term_now > term_before else ""

    def _see_delivered(self, e: j.Delivered) -> None:
        if e.call in self._calls and (roles := self._roles_of(e)):
            roles.is_told(e.time, self._calls[e.call].reply_term)

    # --- the service ---

    def _see_asked(self, e: j.Asked) -> None:
        if roles := self._roles_of(e):
            roles.is_asked(e.time)

    def _see_said(self, e: j.Said) -> str:
        if e.term is None:
            return "GetState returned no (term, isLeader)"
        roles = self._roles_of(e)
        if roles is None:
            return ""
        roles.says(e.time, e.term, bool(e.leads))
        before, now = self._change(e.server)
        if now == before:
            return ""
        if now[0] == "leader":
            return f"says that it is LEADER of term {e.term}"
        return f"says that it does not lead, term {e.term}" if before[0] == "leader" or before[1] != now[1] else ""

    def _see_took(self, e: j.Took) -> str:
        if e.term is not None and (roles := self._roles_of(e)):
            roles.says(e.time, e.term, bool(e.leads))
        if e.leads is None:
            return f"Start({_short(e.command)}) returned no (index, term, isLeader)"
        return f"Start({_short(e.command)}): index {e.index}, term {e.term}" if e.leads else ""

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> str:
        return f"takes the snapshot up to {e.index}"

    def _see_made_snapshot(self, e: j.MadeSnapshot) -> str:
        return f"its service has a snapshot up to {e.index}"

    def _see_ignored(self, e: j.Ignored) -> str:
        of_index = f" of index {e.index}" if e.index else ""
        return f"its service ignores a message{of_index}: neither CommandValid nor SnapshotValid"


def _election_of(calls: Sequence[RaftCall], decided: float) -> Election:
    """Sort the peers by their answers to one candidacy. `decided` is the number of the event that has ended it."""
    first = calls[0]
    election = Election(first.sent.server, first.term, microseconds(first.sent.time))
    for call in calls:
        if not call.delivered:
            servers = election.lost if call.lost else election.waiting
        elif call.reply_term > call.term or call.reply.votegranted is False:
            servers = election.refused
        elif call.reply.votegranted:
            servers = election.granted if call.delivered.number < decided else election.late
        else:
            continue  # the reply has other fields
        if call.sent.to not in servers:
            bisect.insort(servers, call.sent.to)
    return election


def _describe_role(role: Role, term: int) -> str:
    return f"{role if role == 'follower' else role.upper()} of term {term}" if term else ""


def _short(command: Any) -> str:
    return shown(repr(command), MAX_COMMAND)
