"""The rules of logs (sections 5.3 and 5.4): sent entries agree with each other, and with the applied ones."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import msgspec

from labrpc.harness.wording import short_repr
from labrun.labs.raft.model.cluster import ClusterModel, Leader, SentEntry
from labrun.labs.raft.model.message_fields import Fields, RaftMessage
from labrun.labs.raft.rules.findings import Findings
from labwatch import journal as j
from labwatch.wording import time_of

LOG_RULES = "logs, commitment and saved entries"
OTHER_INDICES = (
    f"{LOG_RULES}, because commands are not sent at the index and term that Start returned; number entries as Start "
    "does"
)
OTHER_ENTRY = (
    f"{LOG_RULES} for the rest of the trial, because a leader has sent another entry at an index than its Start had "
    "accepted there; --inspect looks for the step that led to this"
)
PLACEHOLDER = f"{LOG_RULES}, because a request has a placeholder among its entries; send only entries from Start"


class Logs:
    """The entries that leaders have sent, and whether the solution numbers them as the lab does."""

    def __init__(self, cluster: ClusterModel, findings: Findings) -> None:
        self._cluster = cluster
        self._findings = findings
        self.trusts_indices: bool | None = None  # whether the solution counts as the lab does; None: unknown
        self.trusts_last_log_index: bool | None = None  # the same for LastLogIndex
        self.highest_index = 0
        self.starts: dict[tuple[int, int], dict[int, Any]] = defaultdict(dict)  # by term and leader: accepted commands
        self.entries: dict[int, dict[int, SentEntry]] = defaultdict(dict)  # by index and term: as they were first sent
        self._applied_first: dict[int, tuple[int, j.Applied]] = {}  # by index: the highest term then, and the event

    @property
    def has_entries(self) -> bool:
        """Whether an entry has been sent or applied. A leader may crash before it sends its first one."""
        return bool(self._applied_first) or any(self.entries.values())

    def report(self, rule: str, message: str, *events: j.Event, question: str = "", is_certain: bool = True) -> None:
        """Report a broken rule that depends on indices."""
        if self.trusts_indices:
            self._findings.report(rule, message, *events, question=question, is_certain=is_certain)

    def see_candidate(self, args: RaftMessage) -> None:
        if self.trusts_last_log_index is None and args.lastlogindex is not None:
            self.trusts_last_log_index = args.lastlogindex == 0
            if not self.trusts_last_log_index:
                self._findings.skip_logs(
                    f"logs of candidates, because LastLogIndex is {args.lastlogindex} in an empty log; send the "
                    "index of the last entry"
                )

    def see_hidden_entries(self, field: str, fields: Fields) -> None:
        """From now on, the rules cannot know which entries a follower has."""
        self.trusts_indices = False
        self._findings.skip_logs(f"{LOG_RULES}, because {field} in {fields.name} may carry further entries")

    def see_append(self, args: RaftMessage, fields: Fields, leader: Leader, e: j.Sent) -> None:
        if fields.own and (name := fields.offset(args, any(self._cluster.snapshot_of.values()))):
            self.trusts_indices = False
            self._findings.skip_logs(
                f"{LOG_RULES} after a snapshot, because indices may count from {name} in {fields.name}; remove it"
            )
        if args.prevlogindex is None or args.last is None:
            return
        leader.last = max(leader.last, args.last)
        leader.previous_terms[args.prevlogindex] = args.prevlogterm
        if args.prevlogterm == leader.term:
            leader.first_of_term = min(args.prevlogindex, leader.first_of_term)
        if args.entries and fields.entry is not None and not fields.entry.missing:
            self._see_entries(args.entries, args.prevlogindex + 1, fields.entry, leader, e)
            self.highest_index = max(self.highest_index, args.last)

    def _see_entries(
        self, entries: Sequence[msgspec.Raw], first: int, fields: Fields, leader: Leader, e: j.Sent
    ) -> None:
        """Check entries against those that this leader has sent before."""
        for index, encoded in enumerate(entries, first):
            known = leader.log.get(index)
            if known is not None and known.encoded == encoded:
                continue  # most entries are sent several times, and decoding them takes time
            decoded = fields.decode(encoded)
            if decoded.term is None:
                return
            if decoded.term <= 0 < index and decoded.command is None:  # some Rafts mark a heartbeat in this way
                self._findings.skip_logs(PLACEHOLDER)
                self.trusts_indices = False
                return
            entry = SentEntry(decoded.term, decoded.command, e, encoded.copy())
            if known is None:
                leader.log[index] = entry
                self._see_entry(leader, index, entry)
            elif known.term != entry.term:
                self._check_append_only(leader, index, known, entry)
            else:
                self._check_same_command(index, known, entry)

    def _see_entry(self, leader: Leader, index: int, entry: SentEntry) -> None:
        """Check an entry that this leader sends for the first time."""
        if entry.term == leader.term:
            leader.first_of_term = min(index, leader.first_of_term)
            leader.first_entry = min(index, leader.first_entry)
        started = self.starts.get((leader.term, leader.server))
        if started is not None and index in started:
            self._compare_with_start(started[index], leader.term, entry)
        self._check_same_command(index, self.entries[index].setdefault(entry.term, entry), entry)
        self._check_completeness(leader.term, index, entry)

    def see_took(self, e: j.Took) -> None:
        if not e.leads or not self._cluster.is_live(e):  # no live leader has accepted the command
            return
        if e.index is None or e.term is None:  # Start has returned no numbers
            return
        self.starts[e.term, e.server][e.index] = e.command
        self.highest_index = max(self.highest_index, e.index)
        leader = self._cluster.leader_of.get((e.term, e.server))
        if leader is not None and e.index in leader.log:
            self._compare_with_start(e.command, e.term, leader.log[e.index])

    def _compare_with_start(self, started: Any, term: int, entry: SentEntry) -> None:
        same = _is_same(started, entry.command)
        if same is None or self.trusts_indices is False:
            return
        agrees = same and entry.term == term
        if not agrees:
            self._findings.skip_logs(OTHER_ENTRY if self.trusts_indices else OTHER_INDICES)
        self.trusts_indices = agrees

    def _check_append_only(self, leader: Leader, index: int, known: SentEntry, entry: SentEntry) -> None:
        """5.3, Figure 3, Leader Append-Only: a leader "never overwrites or deletes entries in its log"."""
        e = entry.sent
        message = (
            f"server {e.server}, leader of term {leader.term}, sent entry {index} with term {known.term}, and at "
            f"{time_of(e)} with term {entry.term} (section 5.3, Figure 3, Leader Append-Only)"
        )
        self.report("overwrites its log", message, known.sent, e)

    def _check_same_command(self, index: int, known: SentEntry, entry: SentEntry) -> None:
        """5.3: "If two entries in different logs have the same index and term, then they store the same command".

        A command with fields does not count: a service may change the object that it shares with the log.
        """
        one, other = known.command, entry.command
        are_both_nan = one != one and other != other
        if one == other or are_both_nan or _have_fields(one, other):
            return
        e = entry.sent
        message = (
            f"entry {index} of term {entry.term} had the command {short_repr(one)}, and from server {e.server} at "
            f"{time_of(e)} the command {short_repr(other)} (section 5.3, Figure 3, Log Matching)"
        )
        self.report("two commands", message, known.sent, e)

    def see_applied(self, e: j.Applied) -> None:
        if e.index not in self._applied_first:
            self._applied_first[e.index] = max(self._cluster.first_seen), e

    def _check_completeness(self, term: int, index: int, entry: SentEntry) -> None:
        """5.4, Figure 3, Leader Completeness: a committed entry is "in the logs of the leaders for all higher-numbered
        terms".

        A server applies only committed entries. Their term is at most the highest term that any server knew then.
        """
        applied = self._applied_first.get(index)
        if applied is None:
            return
        highest, first = applied
        e = entry.sent
        if term > highest and self._differs(first, entry):
            message = (
                f"server {first.server} applied {short_repr(first.command)} at index {index} at {time_of(first)}, and "
                f"server {e.server}, leader of the later term {term}, sent {short_repr(entry.command)} there at "
                f"{time_of(e)} (section 5.4, Figure 3, Leader Completeness)"
            )
            self.report("leader lacks a committed entry", message, first, e)

    def _differs(self, applied: j.Applied, entry: SentEntry) -> bool:
        """Whether an entry is certainly not the applied one.

        Its term identifies an entry. A Raft may put its own entries on applyCh with other commands than they have in
        the log, such as a label for a no-op. The term of such an entry is unknown.
        """
        command, index = applied.command, applied.index
        if _is_same(command, entry.command):
            return False
        terms = {term for term, sent in self.entries[index].items() if _is_same(command, sent.command)}
        for (term, _), accepted in self.starts.items():  # a leader may apply an entry that it has never sent
            if index in accepted and not isinstance(command, j.Unread) and accepted[index] == command:
                terms.add(term)
        return bool(terms) and entry.term not in terms


def _is_same(command: Any, sent: Any) -> bool | None:
    """Compare a command from the journal with one in a message. Return None if that is impossible."""
    return command.matches(sent) if isinstance(command, j.Unread) else bool(command == sent)


def _have_fields(*commands: Any) -> bool:
    return all(isinstance(command, (dict, list)) for command in commands)
