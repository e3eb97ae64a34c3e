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
      1.020 -- checkOneLeader: servers 0 and 2 in term 1; server 1 as leader of term 1
      1.020 |                        :CUT OFF                   |

The character at the left of a column is `|` while the server is connected, `:` while it is disconnected, and a space
while it is down. Clients share the last column. A message stands at the time when it was sent, followed by each
receiver and the result: the reply, `lost`, or the delay of a late reply. Messages that tell nothing new are counted,
and so are commands that are applied one after another. Lines that the solution printed follow `>>`. Events of the test,
the failure, broken rules and races span all columns. A check that takes time has a row where it begins, and one for
each new reason to try again. A change of a field (`--watch`) has a row with its line.

The lab's Narrator supplies the words for messages and roles; those above are Raft's. If the columns would have fewer
than NARROW characters, each server has only its bar, and the text is at the right.

Text of a submission is shortened and escaped.
"""

import re
import textwrap
import unicodedata
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from labwatch import journal as j
from labwatch.state.recording import Change
from labwatch.trial_model import Call, handlers_of
from labwatch.views.grouped_narrator import narrate
from labwatch.views.narrator import Narrator, fields_of_reply, method_name
from labwatch.wording import one_line

NARROW = 20  # the minimum width of a column in characters
TOGETHER = 0.01  # s. Equal messages of one server to several peers within this time share a row.
INSTANT = 0.01  # s. A check that takes less time has only the row with its result.
MAX_COMMAND = 20  # characters
MAX_ROW = 400  # characters
HIDDEN_TOPICS = {"start", "crash", "connect", "disconnect", "end", "thread"}  # of notes that are shown otherwise

LOST = {
    "disabled": "lost",
    "request dropped": "lost",
    "handler failed": "its handler failed",
    "server gone": "lost, it went down",
    "reply dropped": "answer lost",
    "network closed": "no answer",
}


class AlarmRow(NamedTuple):
    """A broken rule or a data race, which gets a row of its own."""

    time: float  # s
    kind: Literal["PAPER", "RACE"]
    text: str


@dataclass(eq=False)
class _Row:
    time: float
    column: int | None  # None: across all columns
    text: str
    bars: str = ""  # the left characters of all columns at this time
    key: object = None  # rows with the same key can be merged
    alarm: Literal["", "PAPER", "RACE", "FAILED"] = ""


@dataclass(eq=False)
class _Repeated:
    """A row that counts the messages of a sender that tell nothing new."""

    row: _Row
    names: dict[str, str] = field(default_factory=dict)  # the methods, by the names under which their Calls count
    results: dict[int, Counter[str]] = field(default_factory=dict)  # by receiver: the number of each result

    def add(self, call: Call, name: str, result: str) -> None:
        self.names[name] = method_name(call)
        self.results.setdefault(call.sent.to, Counter())[result] += 1
        results = (
            f"{to}: {' and '.join(f'{n} {result}' for result, n in sorted(counts.items(), key=_lost_last))}"
            for to, counts in sorted(self.results.items())
        )
        title = name if len(self.names) == 1 else " and ".join(dict.fromkeys(self.names.values()))
        self.row.text = _in_row(f"{_client_of(call)}{title} -> {', '.join(results)}")
        self.row.time = call.sent.time


def _lost_last(count: tuple[str, int]) -> bool:
    return count[0] == "lost"


def columns(
    journal: j.Journal,
    *,
    width: int,
    last: int | None = None,
    marks: Iterable[AlarmRow] = (),
    changes: Iterable[Change] = (),
    narrator: type[Narrator[Any]],
) -> list[str]:
    """Return lines of at most `width` characters (at least 60).

    last      the maximum number of lines. They end shortly after the first broken rule, because later failures may
              follow from it, or else shortly after the failure. None for all lines
    marks     the trial's broken rules and races
    changes   changes of fields in this trial, in the order of time
    narrator  the class with the lab's words for messages and roles
    """
    events = journal.events
    servers = max((e.server + 1 for e in events if isinstance(e, j.OfServer)), default=0)
    # The retries of one group's clerks would push the Rafts' messages out of the last lines.
    narration = narrate(narrator, events, list(journal.groups)) if len(journal.groups) > 1 else narrator(events)
    has_clients = any(call.sent.server < 0 for call in narration.calls.values())
    rows = [row for row in _RowBuilder(events, servers, narration, changes).rows if row.text]
    rows += [_Row(mark.time, None, f"{mark.kind}: {mark.text}", alarm=mark.kind) for mark in marks]
    rows.sort(key=lambda row: row.time)
    width = max(width, 60)
    page = _Layout(width, servers, has_clients=has_clients)
    lines: list[tuple[str, _Row]] = []
    ends: dict[str, int] = {}  # of the first row with each alarm: the number of lines up to there
    for together in _group_equal(rows):
        lines += [(line, together[0]) for line in page.lines(together)]
        ends.setdefault(together[0].alarm, len(lines))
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
            roles = _describe_roles(lines[0][1], narration)
            before = textwrap.wrap(f"({begin} lines before these{f'; then {roles}' if roles else ''})", width)
        after = [f"({rest} lines after these)"] if rest else []
    return [*before, page.head(), *(line for line, _ in lines), *after]


def _describe_roles(row: _Row, narration: Narrator[Any]) -> str:
    roles = ("down" if bar == " " else narration.role(server, row.time) for server, bar in enumerate(row.bars))
    return ", ".join(f"server {server} {role}" for server, role in enumerate(roles) if role)


def _group_equal(rows: Iterable[_Row]) -> list[list[_Row]]:
    """Group rows with equal text that several servers have at the same time."""
    groups: list[list[_Row]] = []
    for row in rows:
        last = groups[-1][-1] if groups else row
        is_further_right = row.column is not None and last.column is not None and last.column < row.column
        is_simultaneous = row.time - last.time <= 0.001
        if is_further_right and is_simultaneous and last.text == row.text:
            groups[-1].append(row)
        else:
            groups.append([row])
    return groups


class _RowBuilder:
    """Converts events to rows."""

    def __init__(
        self, events: Sequence[j.Event], servers: int, narration: Narrator[Any], changes: Iterable[Change]
    ) -> None:
        self.rows: list[_Row] = []
        self._bars = [" "] * servers
        self._narration = narration
        self._latest: dict[int | None, _Row] = {}  # the last row of each server and client
        self._repeated: dict[int | None, _Repeated] = {}  # by sender: its row, while it can count more messages
        self._applied: dict[int, tuple[int, int, float]] = {}  # of each server's row: first and last index, time
        self._checks: dict[int, tuple[str, _Row, str]] = {}  # by number: name, first row, and last reason to retry
        waiting = deque(change for change in changes if events and change.origin.event >= events[0].number)
        handlers = handlers_of(self, "_see_")
        for event in j.before_clean_up(events):
            if type(event) in handlers:
                handlers[type(event)](event)
            elif isinstance(event, j.OfServer) and (news := narration.news(event)):
                self._add(event, event.server, _in_row(news))
            while waiting and waiting[0].origin.event <= event.number:
                self._add_change(waiting.popleft())

    def _add(self, e: j.Event | Change, server: int | None, text: str, key: object = None) -> None:
        self._repeated.pop(server, None)
        self._latest[server] = self._add_row(e, server, text, key)

    def _add_row(self, e: j.Event | Change, server: int | None, text: str, key: object = None) -> _Row:
        column = server if server is None or server >= 0 else len(self._bars)
        self.rows.append(_Row(e.time, column, text, "".join(self._bars), key))
        return self.rows[-1]

    # --- servers ---

    def _see_start(self, e: j.Start) -> None:
        self._bars[e.server] = ":"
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

    def _see_sent(self, e: j.Sent) -> None:
        narration, call = self._narration, self._narration.calls.get(e.call)
        if call is None:
            return
        if name := narration.counted_as(call):
            if e.server not in self._repeated:
                self._repeated[e.server] = _Repeated(self._add_row(e, e.server, ""))
            self._repeated[e.server].add(call, name, narration.delivered if call.delivered else "lost")
            return
        what, news = _in_row(narration.request(call)), narration.news(e)
        outcome = f"{e.to}: {_in_row(_describe_outcome(call, narration))}"
        latest = self._latest.get(e.server)
        is_same_round = latest is not None and latest.key == what and e.time - latest.time < TOGETHER
        if latest is not None and is_same_round and not news:
            latest.text += f", {outcome}"
        else:
            self._add(e, e.server, f"{_client_of(call)}{f'{news}, ' if news else ''}{what} -> {outcome}", what)

    def _see_applied(self, e: j.Applied) -> None:
        latest, (first, last, time) = self._latest.get(e.server), self._applied.get(e.server, (0, -1, 0.0))
        is_next_entry = e.index == last + 1 and e.time < time + TOGETHER
        goes_on = is_next_entry and e.server not in self._repeated
        if latest is not None and latest.key == "applies" and goes_on:
            latest.text = f"applies {first} to {e.index}: ... {_short(e.command)}"
        else:
            first = e.index
            self._add(e, e.server, f"applies {e.index}: {_short(e.command)}", "applies")
        self._applied[e.server] = first, e.index, e.time

    # --- the test, and the student's code ---

    def _see_noted(self, e: j.Noted) -> None:
        if e.topic not in HIDDEN_TOPICS:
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
        text = _in_row(str(change) + (f" ({line})" if line else ""))
        if owner.is_client:
            self._add(change, None, f"{owner}: {text}")
        else:
            self._add(change, owner.server, f"service: {text}" if owner.part == "service" else text)

    def _see_printed(self, e: j.Printed) -> None:
        self._add(e, e.server, f">> {_in_row(e.text)}")

    def _see_stalled(self, e: j.Stalled) -> None:
        self._add(e, e.server, f"stalls for {e.seconds:.3f} s before {_in_row(e.place)}")

    def _see_died(self, e: j.Died) -> None:
        where = re.sub(r"\S*[/\\]", "", _in_row(e.where))  # without folders
        self._add(e, e.server, f"DIED: thread {_in_row(e.thread)}: {_in_row(e.what)} {where}")

    def _see_failed(self, e: j.Failed) -> None:
        first_line = e.text.strip().partition("\n")[0]
        self._add(e, None, f"FAILED{' in the background' if e.background else ''}: {_in_row(first_line)}")
        self.rows[-1].alarm = "FAILED"


class _Layout:
    """Formats rows as lines."""

    def __init__(self, width: int, servers: int, *, has_clients: bool) -> None:
        self._names = {str(server): f"server {server}" for server in range(servers)}  # by the short name of a column
        if has_clients:
            self._names["C"] = "clients"
        self._column = (width - 10) // max(len(self._names), 1)
        self._narrow = self._column < NARROW
        self._width = width

    def head(self) -> str:
        if self._narrow:
            return f"     time {' '.join(name[-1] for name in self._names)}"
        return f"     time {''.join(f' {name}'.ljust(self._column) for name in self._names.values())}".rstrip()

    def lines(self, together: Sequence[_Row]) -> list[str]:
        """Return the lines for rows that differ only in their servers."""
        row, those = together[-1], [row.column for row in together]
        time, bars = f"{row.time:9.3f} ", row.bars.ljust(len(self._names), "|")
        if row.column is None:
            return self._set(time, row.text, self._width - 10, lambda text: text)
        if self._narrow:
            lane = "".join(f"{'*' if i in those else bar} " for i, bar in enumerate(bars))
            text = f"{', '.join(map(str, those))}: {row.text}" if row.column < len(row.bars) else row.text
            return self._set(time, text, max(NARROW, self._width - 11 - len(lane)), lambda text: f"{lane} {text}")

        def placed(text: str) -> str:
            return "".join(
                f"{bar}{_padded(text if i in those else '', self._column - 1)}" for i, bar in enumerate(bars)
            )

        return self._set(time, row.text, self._column - 2, placed)

    def _set(self, time: str, text: str, width: int, placed: Callable[[str], str]) -> list[str]:
        parts = textwrap.wrap(text[:MAX_ROW], width, subsequent_indent="  ", break_on_hyphens=False) or [""]
        return [f"{' ' * 10 if i else time}{placed(part)}".rstrip() for i, part in enumerate(parts)]


def _client_of(call: Call) -> str:
    """Return the beginning of a row for a client's Call, and "" for a server's."""
    return f"{j.name_of(call.sent.server)}: " if call.sent.server < 0 else ""


def _describe_outcome(call: Call, narration: Narrator[Any]) -> str:
    """Return the result of a Call in a few words."""
    if call.returned is None:
        return "no answer"
    if call.lost and call.lost.why != "reply dropped":
        return LOST[call.lost.why]
    said = narration.answer(call) or fields_of_reply(call)
    if call.lost:
        return f"answer lost {said}" if said.startswith("(") else f"answer lost ({said})"
    late = call.returned - call.sent.time
    if late <= narration.late:
        return said
    return f"{said}, {late:.2f} s late" if late > 0.1 else f"{said}, {1000 * late:.0f} ms late"


def _short(value: Any) -> str:
    return one_line(repr(value), MAX_COMMAND)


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
