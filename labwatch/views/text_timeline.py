"""The journal of a trial as text, with one column for each server.

    print("\\n".join(columns(journal, width=100, last=60)))
    print(painted(line))                                       # with colours for a terminal

       time  server 0                 server 1                   server 2
      0.001 -- checkOneLeader ...
      0.411 |                        |CANDIDATE of term 1, asks |
            |                        |  for votes -> 0: yes, 2: |
            |                        |  yes                     |
      0.411 |votes for 1 in term 1   |                          |votes for 1 in term 1
      0.412 |                        |LEADER of term 1,         |
            |                        |  heartbeat -> 0: ok      |
      1.020 -- checkOneLeader: 1 of {0: (1, False), 1: (1, True), 2: (1, False)}
      1.020 |                        :CUT OFF                   |

The character at the left of a column is `|` while the server is connected, `:` while it is disconnected, and a space
while it is down. A message stands at the time when it was sent, followed by each receiver and the result: `yes` or `no`
for votes, `ok` or `no` for entries, `lost`, or the delay of a late reply. Heartbeats without effect are counted, and so
are commands that are applied one after another. Lines that the solution printed follow `>>`. Events of the test, the
failure, broken rules of the paper and races span all columns. A check that takes time has a row where it begins, and
one for each new reason to try again. A change of a field (`--watch`) has a row with its line.

Fields of messages are recognised by their names (`message_fields`). Messages of other methods
are shown unchanged. `server_roles` explains how roles are found. If the columns would have fewer than
NARROW characters, each server has only its bar, and the text is at the right.

Text of a submission is shortened and escaped.
"""

from __future__ import annotations

import re
import textwrap
import unicodedata
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import msgspec

import labgob
from labrpc.harness.wording import clipped, one_line
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.message_fields import Message, field_of, kind_of, may_be_prevote
from labrun.labs.lab2.model.message_text import describe_log_end, describe_reply, describe_request
from labrun.labs.lab2.model.server_roles import ServerRoles
from labrun.labs.lab2.model.trial_index import Evidence, TrialIndex
from labwatch import journal as j
from labwatch.messages import unsent
from labwatch.source import Source
from labwatch.state.recording import Change
from labwatch.views.watched_fields import describe_change

NARROW = 20  # the minimum width of a column in characters
TOGETHER = 0.01  # s. Equal messages of one server to several peers within this time share a row.
INSTANT = 0.01  # s. A check that takes less time has only the row with its result.
LATE = 0.1  # s after which a reply is late
MAX_COMMAND, MAX_MESSAGE, MAX_ROW = 16, 60, 400  # characters
HIDDEN_NOTES = re.compile(r"(start|crash|connect|disconnect) \d+$|the test ends here|    ")  # shown otherwise

LOST = {
    "disabled": "lost",
    "request dropped": "lost",
    "handler failed": "its handler failed",
    "server gone": "lost, it went down",
    "reply dropped": "answer lost",
    "network closed": "no answer",
}


@dataclass(eq=False)
class _Row:
    time: float
    server: int | None  # None: across all columns
    text: str
    bars: str = ""  # the left characters of all columns at this time
    roles: Sequence[str] = ()  # of all servers at this time, with their terms
    key: object = None  # rows with the same key can be merged


@dataclass(eq=False)
class _Repeated:
    """A row that counts AppendEntries of a leader: heartbeats without effect, and repeated lost messages."""

    row: _Row
    results: dict[int, Counter[str]] = field(default_factory=dict)  # by peer: the number of each result
    are_heartbeats: bool = True

    def add(self, call: RaftCall) -> None:
        self.are_heartbeats &= call.args.entries == []
        self.results.setdefault(call.sent.to, Counter())["ok" if call.delivered else "lost"] += 1
        results = (
            f"{to}: {' and '.join(f'{n} {result}' for result, n in sorted(counts.items(), reverse=True))}"
            for to, counts in sorted(self.results.items())
        )
        self.row.text = f"{'heartbeats' if self.are_heartbeats else 'AppendEntries'} -> {', '.join(results)}"
        self.row.time = call.sent.time


def columns(
    journal: j.Journal,
    *,
    width: int,
    last: int | None = None,
    marks: Iterable[tuple[float, str]] = (),
    changes: Iterable[Change] = (),
) -> list[str]:
    """Return lines of at most `width` characters (at least 60).

    last    the maximum number of lines. They end shortly after the first broken rule of the paper, because later
            failures may follow from it, or else shortly after the failure. None for all lines
    marks   more rows, each with its time in s: broken rules ("PAPER: ...") and races ("RACE: ...")
    changes changes of fields in this trial, in the order of time
    """
    events = journal.events
    servers = max((e.server + 1 for e in events if isinstance(e, j.OfServer)), default=0)
    rows = _RowBuilder(events, servers, TrialIndex(Evidence(journal, Source([]))).calls, changes).rows
    rows = [row for row in rows if row.text]
    rows += [_Row(time, None, text) for time, text in marks]
    rows.sort(key=lambda row: row.time)
    width = max(width, 60)
    page = _Layout(width, servers)
    lines: list[tuple[str, _Row]] = []
    ends: dict[str, int] = {}  # of the first row that begins with this word: the number of lines up to there
    for together in _group_equal(rows):
        lines += [(line, together[0]) for line in page.lines(together)]
        ends.setdefault(together[0].text.partition(" ")[0].rstrip(":"), len(lines))
    focus = ends.get("PAPER") or ends.get("FAILED") or len(lines)
    before = [f"(the first {journal.dropped} events are not kept)"] if journal.dropped else []
    after = []
    if last is not None and len(lines) > last:
        end = min(len(lines), focus + last // 6)
        while end < len(lines) and lines[end][1] is lines[end - 1][1]:  # in the middle of a row
            end += 1
        begin, rest = max(0, end - last), len(lines) - end
        while begin < end - 1 and lines[begin][0].startswith(" " * 10):  # in the middle of a row
            begin += 1
        lines = lines[begin:end]
        if begin:
            roles = (f"server {i} {role}" for i, role in enumerate(lines[0][1].roles) if role)
            before = textwrap.wrap(f"({begin} lines before these; then {', '.join(roles)})", width)
        after = [f"({rest} lines after these)"] if rest else []
    return [*before, page.head(), *(line for line, _ in lines), *after]


def _group_equal(rows: Iterable[_Row]) -> list[list[_Row]]:
    """Group rows with equal text that several servers have at the same time."""
    groups: list[list[_Row]] = []
    for row in rows:
        last = groups[-1][-1] if groups else row
        if (
            row.server is not None
            and last.server is not None
            and last.server < row.server
            and last.text == row.text
            and row.time - last.time <= 0.001
        ):
            groups[-1].append(row)
        else:
            groups.append([row])
    return groups


class _RowBuilder:
    """Converts events to rows."""

    def __init__(
        self, events: Sequence[j.Event], servers: int, calls: Mapping[int, RaftCall], changes: Iterable[Change]
    ) -> None:
        self.rows: list[_Row] = []
        self._bars = [" "] * servers
        self._calls = calls
        self._roles: dict[int, ServerRoles] = defaultdict(ServerRoles)
        self._leader: dict[int, tuple[int, int]] = {}  # the leader that a server follows, and the term
        self._commit: dict[int, int] = {}  # the last LeaderCommit of each leader
        self._latest: dict[int | None, _Row] = {}  # the last row of each server
        self._repeated: dict[int | None, _Repeated] = {}  # by server: its row, while it can count more messages
        self._lost: dict[tuple[int, int], str] = {}  # by sender and peer: the last message if it was lost
        self._applied: dict[int, tuple[int, int, float]] = {}  # of each server's row: first and last index, time
        self._checks: dict[int, tuple[str, _Row, str]] = {}  # by number: name, first row, and last reason to retry
        waiting = deque(change for change in changes if events and change.origin.event >= events[0].number)
        for event in events:
            if isinstance(event, j.End):
                break
            see = getattr(self, f"_see_{j.KINDS[type(event)]}", None)
            if see is not None:
                see(event)
            while waiting and waiting[0].origin.event <= event.number:
                self._add_change(waiting.popleft())

    def _add(self, e: j.Event | Change, server: int | None, text: str, key: object = None) -> None:
        self._repeated.pop(server, None)
        self._latest[server] = self._add_row(e, server, text, key)

    def _add_row(self, e: j.Event | Change, server: int | None, text: str, key: object = None) -> _Row:
        roles = [self._describe_role(i) for i in range(len(self._bars))]
        self.rows.append(_Row(e.time, server, text, "".join(self._bars), roles, key))
        return self.rows[-1]

    # --- servers ---

    def _see_start(self, e: j.Start) -> None:
        self._bars[e.server] = ":"
        self._roles[e.server].start(e.time)
        self._add(e, e.server, "starts" if e.incarnation == 1 else "starts again")

    def _see_crash(self, e: j.Crash) -> None:
        self._add(e, e.server, "CRASHES")
        self._bars[e.server] = " "

    def _see_connect(self, e: j.Connect) -> None:
        self._bars[e.server] = "|" if e.yes else ":"
        self._add(e, e.server, "connected" if e.yes else "CUT OFF")

    def _see_network(self, e: j.Network) -> None:
        if self.rows or (e.mode, e.yes) == ("Reliable", False):
            self._add(e, None, f"-- network: {e.mode}({e.yes})")

    def _describe_role(self, server: int) -> str:
        """Return the role and term that a server has shown, or ""."""
        now = self._roles[server].now
        if self._bars[server] == " ":
            return "down"
        return f"{now.role if now.role == 'follower' else now.role.upper()} of term {now.term}" if now.term else ""

    # --- messages ---

    def _see_sent(self, e: j.Sent) -> None:
        call, kind = self._calls[e.call], kind_of(e.request.method)
        roles = self._roles[e.server]
        before = roles.now
        roles.sends(e.time, kind, call.args.sent)
        change = f"{self._describe_role(e.server)}, " if roles.now is not before else ""
        commit = call.args.leadercommit or 0
        commits = kind == "append" and commit != self._commit.get(e.server, 0)
        what = _describe_request(call, kind)
        again = not call.delivered and self._lost.get((e.server, e.to)) == what
        if kind == "append":
            self._lost[e.server, e.to] = "" if call.delivered else what
        if (_is_plain_heartbeat(call) or again) and not change and not commits:
            if e.server not in self._repeated:
                self._repeated[e.server] = _Repeated(self._add_row(e, e.server, ""))
            self._repeated[e.server].add(call)
            return
        outcome = f"{e.to}: {_describe_outcome(call)}"
        latest = self._latest.get(e.server)
        if latest is not None and not change and latest.key == what and e.time - latest.time < TOGETHER:
            latest.text += f", {outcome}"
            return
        if commits:
            self._commit[e.server] = commit
            change += f"commit {commit}, "
        self._add(e, e.server, f"{change}{what} -> {outcome}", what)

    def _see_ended(self, e: j.Ended) -> None:
        """Update the role and term of a receiver from its reply."""
        call = self._calls.get(e.call)
        if call is None or e.reply is None:
            return
        kind = kind_of(call.sent.request.method)
        if kind == "vote" and may_be_prevote(call.args.sent):
            return
        roles, sender, term = self._roles[e.server], call.sent.server, call.term
        before = roles.now
        if e.server != sender:
            roles.replies(e.time, kind, call.args.sent, call.reply.sent)
        if call.reply.votegranted:
            self._add(e, e.server, f"votes for {sender} in term {term}")
        elif call.kind in ("append", "install") and term and call.reply.term in (None, 0, term):
            if e.server != sender and self._leader.get(e.server) != (sender, term):
                self._leader[e.server] = sender, term
                self._add(e, e.server, f"follows {sender} in term {term}")
        elif roles.now.term > before.term:
            self._add(e, e.server, f"term {roles.now.term}")

    # --- logs ---

    def _see_applied(self, e: j.Applied) -> None:
        latest, (first, last, time) = self._latest.get(e.server), self._applied.get(e.server, (0, -1, 0.0))
        goes_on = latest is not None and latest.key == "applies" and e.index == last + 1 and e.time < time + TOGETHER
        if latest is not None and goes_on and e.server not in self._repeated:
            latest.text = f"applies {first} to {e.index}: ... {_short(e.command)}"
        else:
            first = e.index
            self._add(e, e.server, f"applies {e.index}: {_short(e.command)}", "applies")
        self._applied[e.server] = first, e.index, e.time

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self._add(e, e.server, f"takes the snapshot up to {e.index}")

    def _see_ignored(self, e: j.Ignored) -> None:
        of = f" of index {e.index}" if e.index else ""
        self._add(e, e.server, f"its service ignores a message{of}: neither CommandValid nor SnapshotValid")

    def _see_made_snapshot(self, e: j.MadeSnapshot) -> None:
        self._add(e, e.server, f"its service has a snapshot up to {e.index}")

    def _see_took(self, e: j.Took) -> None:
        if e.leads:
            self._add(e, e.server, f"Start({_short(e.command)}): index {e.index}, term {e.term}")
        elif e.leads is None:
            self._add(e, e.server, f"Start({_short(e.command)}) returned no (index, term, isLeader)")

    def _see_asked(self, e: j.Asked) -> None:
        self._roles[e.server].is_asked(e.time)

    def _see_said(self, e: j.Said) -> None:
        if e.term is None:
            self._add(e, e.server, "GetState returned no (term, isLeader)")
            return
        roles = self._roles[e.server]
        before = roles.now
        roles.says(e.time, e.term, bool(e.leads))
        if roles.now.role == "leader" and roles.now is not before:
            self._add(e, e.server, f"says that it is LEADER of term {e.term}")
        elif before.role == "leader" != roles.now.role or roles.now.term != before.term:
            self._add(e, e.server, f"says that it does not lead, term {e.term}")

    # --- the test, and the student's code ---

    def _see_noted(self, e: j.Noted) -> None:
        if not HIDDEN_NOTES.match(e.text):
            self._add(e, None, f"-- {_in_row(e.text)}")

    def _see_check(self, e: j.Check) -> None:
        if e.step == "began":
            self._add(e, None, f"-- {_in_row(e.text)} ...")
            self._checks[e.check] = _in_row(e.text), self.rows[-1], ""
        elif e.check in self._checks:
            name, first, reason = self._checks[e.check]
            if e.step == "retry":
                if e.text != reason:
                    self._add(e, None, f"-- {name} tries again: {_in_row(e.text)}")
                self._checks[e.check] = name, first, e.text
                return
            if e.time - first.time < INSTANT:
                first.text = ""
            if e.step == "ended" and e.text:  # other results have a note, or are the failure
                self._add(e, None, f"-- {name}: {_in_row(e.text)}")

    def _add_change(self, change: Change) -> None:
        owner, line = change.owner, change.origin.line
        text = _in_row(describe_change(change) + (f" ({line})" if line else ""))
        if owner.part == "clerk":
            self._add(change, None, f"{owner}: {text}")
        else:
            self._add(change, owner.server, f"service: {text}" if owner.part == "service" else text)

    def _see_printed(self, e: j.Printed) -> None:
        self._add(e, e.server, f">> {_in_row(e.text)}")

    def _see_died(self, e: j.Died) -> None:
        where = re.sub(r"\S*[/\\]", "", _in_row(e.where))  # without folders
        self._add(e, e.server, f"DIED: thread {_in_row(e.thread)}: {_in_row(e.what)} {where}")

    def _see_failed(self, e: j.Failed) -> None:
        first_line = e.text.strip().partition("\n")[0]
        self._add(e, None, f"FAILED{' in the background' if e.background else ''}: {_in_row(first_line)}")


class _Layout:
    """Formats rows as lines."""

    def __init__(self, width: int, servers: int) -> None:
        self._column = (width - 10) // max(servers, 1)
        self._narrow = self._column < NARROW
        self._servers = servers
        self._width = width

    def head(self) -> str:
        if self._narrow:
            return f"     time {' '.join(map(str, range(self._servers)))}"
        names = (f" server {server}".ljust(self._column) for server in range(self._servers))
        return f"     time {''.join(names)}".rstrip()

    def lines(self, together: Sequence[_Row]) -> list[str]:
        """Return the lines for rows that differ only in their servers."""
        row, those = together[-1], [row.server for row in together]
        time = f"{row.time:9.3f} "
        if row.server is None:
            return self._set(time, row.text, self._width - 10, lambda text: text)
        if self._narrow:
            lane = "".join(f"{'*' if i in those else bar} " for i, bar in enumerate(row.bars))
            text = f"{', '.join(map(str, those))}: {row.text}"
            return self._set(time, text, self._width - 10 - len(lane) - 1, lambda text: f"{lane} {text}")

        def placed(text: str) -> str:
            cells = (text if i in those else "" for i in range(self._servers))
            return "".join(f"{bar}{_padded(cell, self._column - 1)}" for bar, cell in zip(row.bars, cells, strict=True))

        return self._set(time, row.text, self._column - 2, placed)

    def _set(self, time: str, text: str, width: int, placed: Any) -> list[str]:
        parts = textwrap.wrap(text[:MAX_ROW], width, subsequent_indent="  ", break_on_hyphens=False) or [""]
        return [f"{' ' * 10 if i else time}{placed(part)}".rstrip() for i, part in enumerate(parts)]


def _describe_request(call: RaftCall, kind: str) -> str:
    request, args = call.sent.request, _with_unsent(call.sent.request.args_type, call.args)
    what = _in_row(describe_request(request.method, args))
    if kind == "other":
        return f"{what}{_short(args, MAX_MESSAGE)}"
    entries = field_of(args, "entries") if call.entries else []
    command = f"({_short(field_of(entries[0], 'command'))})" if entries and len(entries) == 1 else ""
    return " ".join(filter(None, (what, command, describe_log_end(request.method, args))))


def _newer_term(call: RaftCall) -> int:
    """Return the receiver's term if it is newer, else 0."""
    term = call.reply.term or 0
    return term if term > (call.term or 0) else 0


def _is_plain_heartbeat(call: RaftCall) -> bool:
    """Return whether this is a heartbeat without effect."""
    return call.kind == "append" and not call.entries and call.yes is not False and not _newer_term(call)


def _describe_outcome(call: RaftCall) -> str:
    """Return the result of a Call in a few words."""
    if call.returned is None:
        return "no answer"
    request = call.sent.request
    reply = _with_unsent(request.reply_type, call.reply)
    said = describe_reply(request.method, call.args.sent, reply) or _short(reply, MAX_MESSAGE)
    if call.lost:
        return f"answer lost ({said})" if call.lost.why == "reply dropped" else LOST[call.lost.why]
    late = call.returned - call.sent.time
    return f"{said}, {late:.2f} s late" if late > LATE else said


def _with_unsent(cls: type, message: Message) -> dict[str, Any]:
    """Return all fields of a message, with its log entries decoded."""
    fields = unsent(cls) | (message.sent or {})
    for name, value in fields.items():
        if type(value) is list and value and isinstance(value[0], msgspec.Raw):
            fields[name] = list(map(labgob.decode_plain, value))
    return fields


def _short(value: Any, most: int = MAX_COMMAND) -> str:
    return clipped(_in_row(repr(value)), most)


def _in_row(text: str) -> str:
    return one_line(text, MAX_ROW)


def _padded(text: str, width: int) -> str:
    wide = sum(unicodedata.east_asian_width(c) in "WF" for c in text) if not text.isascii() else 0
    return text + " " * (width - len(text) - wide)


COLOURS = (  # patterns with their ANSI codes
    (re.compile(r"FAILED.*|DIED:|PAPER:.*|RACE:.*"), "1;31"),
    (re.compile(r"\bLEADER\b"), "1;32"),
    (re.compile(r"\bCANDIDATE\b"), "1;33"),
    (re.compile(r"\bCRASHES|CUT OFF\b"), "31"),
    (re.compile(r">> .*?(?=  |\s*$)"), "36"),
    (re.compile(r"-- .*"), "1"),
)


def painted(line: str) -> str:
    """Add a colour to a line of `columns`."""
    for what, colour in COLOURS:
        if found := what.search(line):
            return f"{line[: found.start()]}\033[{colour}m{found[0]}\033[0m{line[found.end() :]}"
    return line
