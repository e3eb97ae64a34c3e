"""A few rows that tell how harm came about, like the paper's Figure 8.

             server 0  1  2
    0.452 s  1*        .  .   server 0 leads term 1, accepts 'apple', and is cut off
    0.803 s  1         .  2*  server 2 leads term 2, accepts 'banana', and is cut off
    1.101 s  1*        1  2   server 0 restarts, leads term 3, and applies 'apple'
    1.350 s  down      2  2*  server 2 restarts, leads term 4, and applies 'banana'

The events are answers of the API, the test's faults and the first act of each leader. The logs need a recording.
"""

import textwrap
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labrpc.harness.wording import joined, named_servers, short_repr
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.invariants.instances import Log
from labwatch import journal as j
from labwatch.findings.examined_model import HarmHistory
from labwatch.state.values import value_text
from labwatch.wording import time_of

FIRST_ROWS, LAST_ROWS = 3, 6  # of a longer history
WIDTH, MIN_WORDS = 80, 30  # characters of a row, and at least of its words
NO_ENTRY, IN_SNAPSHOT = ".", "s"


class _Act(NamedTuple):
    """Something that a server has done, or that has happened to it."""

    event: j.OfServer
    words: str  # continue "server 0 ..."
    led_term: int = 0


def harm_history(trial: RaftModel) -> HarmHistory | None:
    """Return the history of two commands at one index, or else of two leaders of one term."""
    if trial.evidence.journal.dropped:
        return None
    if conflict := _first_conflict(trial):
        return _of_two_commands(trial, *conflict)
    return _of_two_leaders(trial)


def _first_conflict(trial: RaftModel) -> tuple[j.Applied, j.Applied] | None:
    applied = [put for server in trial.servers.values() for put in server.applied]
    first_at: dict[int, j.Applied] = {}
    for put in sorted(applied, key=lambda put: put.number):
        first = first_at.setdefault(put.index, put)
        if repr(first.command) != repr(put.command):
            return first, put
    return None


def _of_two_commands(trial: RaftModel, first: j.Applied, second: j.Applied) -> HarmHistory | None:
    index = first.index
    accepted = [took for took in trial.accepted if took.index == index and took.number < second.number]
    if len(accepted) < 2:
        return None  # no change of leader has led to it; a server may apply a wrong entry of its own log
    acts = [_Act(took, f"accepts {_name_of(took.command)}") for took in accepted]
    acts.append(_Act(first, f"applies {_name_of(first.command)}{_further_appliers(trial, first, second)}"))
    acts.append(_Act(second, f"applies {_name_of(second.command)}"))
    first_term = min(took.term or 0 for took in accepted)
    acts += [_Act(act, f"leads term {term}", term) for (_, _, term), act in trial.leaders.items() if term >= first_term]
    turns = _turns(trial, acts, second)

    logs = [_logs_after(trial, turn[-1].event) for turn in turns]
    if not any(logs):  # the lab has not recognised the log
        return _history("how it came about", turns, [[] for _ in turns], [])
    indices = range(index, index + (3 if trial.n <= 3 else 1))  # more would not fit beside the words
    cells = []
    for turn, logs_then in zip(turns, logs, strict=True):
        leader = turn[0].event.server if any(act.led_term for act in turn) else None
        row = []
        for server in trial.numbers:
            mark = "*" if server == leader else ""
            row.append(_cell(logs_then.get(server), indices) + mark)
        cells.append(row)
    heading = [f"server {trial.numbers[0]}", *map(str, trial.numbers[1:])]
    which = f"from index {index} on" if len(indices) > 1 else f"at index {index}"
    return _history(f"how it came about: the terms in each log {which} (* leads)", turns, cells, heading)


def _further_appliers(trial: RaftModel, first: j.Applied, second: j.Applied) -> str:
    """The failure's message may name any server that has applied the first command."""
    others = set()
    for server in trial.servers.values():
        others |= {put.server for put in server.applied if put.index == first.index and put.number < second.number}
    others.discard(first.server)
    return f" (so {'do' if len(others) > 1 else 'does'} {named_servers(others)})" if others else ""


def _name_of(command: object) -> str:
    return f"command {command}" if isinstance(command, int) else short_repr(command)  # unlike a term


def _of_two_leaders(trial: RaftModel) -> HarmHistory | None:
    first_of_term: dict[int, j.OfServer] = {}
    for (_, _, term), act in sorted(trial.leaders.items(), key=lambda leader: leader[1].number):
        first = first_of_term.setdefault(term, act)
        if first.server != act.server:
            acts = [_Act(each, f"leads term {term} {_with_votes(trial, each, term)}", term) for each in (first, act)]
            turns = _turns(trial, acts, act)
            return _history("how it came about", turns, [[] for _ in turns], [])
    return None


def _with_votes(trial: RaftModel, act: j.OfServer, term: int) -> str:
    """Name the votes that had reached a leader before its first act."""
    requests = trial.elections.get((act.server, act.incarnation, term), ())
    if any(call.reply.votegranted is None and call.delivered for call in requests):
        return ""  # the lab cannot read the replies
    voters = set(trial.voters(act, term)) - {act.server}
    if (act.server, act.incarnation, term) not in trial.elections:
        return "without an election" if trial.elections and not trial.has_other_methods else ""
    if not voters:
        return "with no other vote of that term"
    return f"with the {'votes' if len(voters) > 1 else 'vote'} of {named_servers(voters)}"


def _turns(trial: RaftModel, acts: Sequence[_Act], end: j.Event) -> list[list[_Act]]:
    """Add the faults to some acts, and join the acts that one server makes in a row, and restarts in a row."""
    since = min(act.event.number for act in acts)
    in_order = sorted([*acts, *_faults(trial)], key=lambda act: act.event.number)
    turns: list[list[_Act]] = []
    for act in in_order:
        if not since <= act.event.number <= end.number:
            continue
        last_turn = turns[-1] if turns else []
        goes_on = _servers_of(last_turn) == {act.event.server} and not _are_restarts([act])  # which may lose entries
        is_further_restart = last_turn and _are_restarts([*last_turn, act])
        if goes_on or is_further_restart:
            last_turn.append(act)
        elif act in acts or _are_restarts([act]):  # other faults matter only to the server that has acted
            turns.append([act])
    return turns


def _servers_of(turn: Sequence[_Act]) -> set[int]:
    return {act.event.server for act in turn}


def _are_restarts(acts: Sequence[_Act]) -> bool:
    return all(isinstance(act.event, j.Start) for act in acts)


def _faults(trial: RaftModel) -> Iterator[_Act]:
    running: set[int] = set()
    for event in j.before_clean_up(trial.evidence.events):
        if isinstance(event, j.Start):
            running.add(event.server)
            if event.incarnation > 1:
                yield _Act(event, "restarts")
        elif isinstance(event, j.Crash):
            running.discard(event.server)
        elif isinstance(event, j.Connect) and not event.yes and event.server in running:  # a crash disconnects, too
            yield _Act(event, "is cut off")


def _logs_after(trial: RaftModel, event: j.Event) -> dict[int, Log | str]:
    """Return the log of each server at an event, or "down". Return {} if the lab has not recognised the logs."""
    if not trial.reading:
        return {}
    logs: dict[int, Log | str] = {}
    for instance in trial.reading.instances:
        is_restart = isinstance(event, j.Start) and trial.state and trial.state.owner_of(event) == instance.owner
        if instance.start_time > event.time and not is_restart:
            continue
        log = instance.log.first if is_restart else instance.log.at(event)
        if log:  # a later incarnation replaces an earlier one
            logs[instance.me] = "down" if instance.crash <= event.time else log
    return logs


def _cell(log: Log | str | None, indices: range) -> str:
    if not isinstance(log, Log):
        return log or "?"
    terms = []
    for index in indices:
        term = log.term(index)
        is_placeholder = index == log.first > 1 and not term  # some designs keep the snapshot's term in another field
        if index <= log.last:
            terms.append(IN_SNAPSHOT if term is None or is_placeholder else value_text(term))
    return ",".join(terms) or NO_ENTRY


def _wrapped(rows: list[list[str]]) -> list[list[str]]:
    """Continue long words in further rows, so that the columns stay in line."""
    *columns, _ = zip(*rows, strict=True)
    room = max(MIN_WORDS, WIDTH - sum(max(map(len, column)) + 2 for column in columns))
    wrapped = []
    for *cells, words in rows:
        first, *rest = textwrap.wrap(words, room, subsequent_indent="  ") or [""]
        wrapped += [[*cells, first], *([*[""] * len(cells), more] for more in rest)]
    return wrapped


def _history(caption: str, turns: list[list[_Act]], cells: list[list[str]], heading: list[str]) -> HarmHistory:
    rows = []
    for turn, logs in zip(turns, cells, strict=True):
        servers = _servers_of(turn)
        words = "restart" if len(servers) > 1 else joined([act.words.strip() for act in turn])
        rows.append([time_of(turn[-1].event), *logs, f"{named_servers(servers)} {words}"])
    if len(rows) > FIRST_ROWS + LAST_ROWS + 1:
        rows[FIRST_ROWS:-LAST_ROWS] = [["...", *[""] * (len(heading) + 1)]]
    if heading:
        rows.insert(0, ["", *heading, ""])
    return HarmHistory(caption, _wrapped(rows), (turns[0][0].event.time, turns[-1][-1].event.time))
