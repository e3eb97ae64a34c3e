"""Variations of a Raft's data: other structures, fields that nothing reads, and other names."""

from collections.abc import Iterator

from .variation import Variation

ROLES = '"follower", "candidate", "leader"'


def _as_length(variable: str, name: str) -> Variation:
    """A field that counts the placeholder, too, so that it is one more than the paper's index."""
    return Variation(
        f"{name}-is-a-length",
        variable,
        patterns={
            rf"self\.{variable}(\[peer\])? = (?!\[)(.*)": r"self.LENGTH\1 = 1 + \2",
            rf"self\.{variable} = \[0\]": "self.LENGTH = [1]",
            rf"self\.{variable}(\[peer\])?": r"(self.LENGTH\1 - 1)",
            "LENGTH": name,
        },
    )


def _renamings(variable: str, *usual_names: str, unusual: str) -> Iterator[Variation]:
    pattern = rf"(self\.(hard\.)?){variable}\b"
    for name in (*usual_names, unusual):
        yield Variation(
            f"{variable}-as-{name}", variable, patterns={pattern: rf"\1{name}"}, hides_a_field=name == unusual
        )


def _unread(name: str, initial: str, **statements: str) -> Variation:
    """A field that some methods change at their beginning."""
    return Variation(f"unread-{name}", first={"__init__": f"self.{name} = {initial}", **statements})


def _statuses(name: str, kind: str, *, default: str, yes: str, no: str, definition: str = "") -> Variation:
    """Replies with a field of the type `kind` in place of Success and VoteGranted."""
    return Variation(
        name,
        "answers in replies",
        imports=definition,
        patterns={
            r"(Success|VoteGranted): bool = False": f"Outcome: {kind} = {default}",
            r"reply\.(Success|VoteGranted) = True": f"reply.Outcome = {yes}",
            r"reply\.VoteGranted = (.*)": rf"reply.Outcome = {yes} if \1 else {no}",
            r"reply\.(Success|VoteGranted)": f"reply.Outcome not in ({default}, {no})",
            r"reply\.ConflictIndex = ": f"reply.Outcome, reply.ConflictIndex = {no}, ",
        },
    )


STATUSES = [
    _statuses(
        "status-enum",
        "Answer",
        default="Answer.REFUSED",
        yes="Answer.ACCEPTED",
        no="Answer.MISMATCH",
        definition="import enum\n\nAnswer = enum.Enum('Answer', ['REFUSED', 'ACCEPTED', 'MISMATCH'])",
    ),
    _statuses("status-strings", "str", default='""', yes='"ok"', no='"mismatch"'),
    _statuses("status-zero-is-success", "int", default="-1", yes="0", no="-2"),
    _statuses("status-with-two-successes", "int", default="0", yes="(1 + args.Term % 2)", no="3"),
]

SMALL_SETTERS = Variation(
    "small-setters",
    "roles",
    methods="\n".join(
        f"def set_{name}(self, value):\n    self.{field} = value\n"
        for name, field in {"era": "currentTerm", "choice": "votedFor", "hat": "role", "mark": "commitIndex"}.items()
    ),
    patterns={
        r"self\.currentTerm \+= 1": "self.set_era(self.currentTerm + 1)",
        r"self\.currentTerm = (?!value|0)(.*)": r"self.set_era(\1)",
        r"self\.votedFor = (?!value)(.*)": r"self.set_choice(\1)",
        r"self\.role = (?!value)(.*)": r"self.set_hat(\1)",
        r"self\.commitIndex = (?!value)(.*)": r"self.set_mark(\1)",
    },
)

STRUCTURES = [
    *STATUSES,
    SMALL_SETTERS,
    Variation(
        "log-without-placeholder",
        "structure of the log",
        methods="""
            def reset_log(self, base, term, entries):
                self.base = base
                self.base_term = term
                self.log = entries

            def last_index(self):
                return self.base + len(self.log)

            def entry(self, index):
                return self.log[index - self.base - 1]

            def term_at(self, index):
                return self.base_term if index == self.base else self.entry(index).Term

            def entries_from(self, index):
                return self.log[index - self.base - 1 :]

            def put_entries(self, index, entries):
                self.log = self.log[: index - self.base - 1] + entries
        """,
    ),
    Variation(
        "log-dict",
        "structure of the log",
        methods="""
            def reset_log(self, base, term, entries):
                self.base = base
                self.log = dict(enumerate([Entry(term, None), *entries], base))

            def entry(self, index):
                return self.log[index]

            def entries_from(self, index):
                return [self.log[later] for later in range(index, self.last_index() + 1)]

            def put_entries(self, index, entries):
                for later in range(self.last_index(), index - 1, -1):
                    del self.log[later]
                self.log.update(enumerate(entries, index))
        """,
    ),
    Variation(
        "log-class",
        "structure of the log",
        top="""
            class Log:
                def __init__(self, items):
                    self._items = items

                def __len__(self):
                    return len(self._items)

                def __getitem__(self, position):
                    return self._items[position]

                def __delitem__(self, position):
                    del self._items[position]

                def extend(self, items):
                    self._items += items
        """,
        edits={"[Entry(term, None), *entries]": "Log([Entry(term, None), *entries])"},
    ),
    Variation(
        "log-in-two-parts",
        "structure of the log",
        methods="""
            def reset_log(self, base, term, entries):
                self.base = base
                self.settled = [Entry(term, None)]
                self.log = entries

            def last_index(self):
                return self.base + len(self.settled) + len(self.log) - 1

            def entry(self, index):
                position = index - self.base - len(self.settled)
                return self.settled[position] if position < 0 else self.log[position]

            def entries_from(self, index):
                return (self.settled + self.log)[index - self.base :]

            def put_entries(self, index, entries):
                self.log[index - self.base - len(self.settled) :] = entries
        """,
        last={
            "commit_up_to": """
                while self.base + len(self.settled) <= self.commitIndex:
                    self.settled.append(self.log.pop(0))
            """
        },
    ),
    # The items beyond the end are never read, sent or saved.
    Variation(
        "log-with-its-end",
        "structure of the log",
        methods="""
            def last_index(self):
                return self.end

            def entries_from(self, index):
                return self.log[index - self.base : self.end + 1 - self.base]

            def put_entries(self, index, entries):
                self.log[index - self.base : index - self.base + len(entries)] = entries
                self.end = index + len(entries) - 1
        """,
        last={"reset_log": "self.end = base + len(entries)"},
        doubt="keep items beyond",
    ),
    # The list keeps up to three entries that the server's own snapshot has, too.
    Variation(
        "log-with-an-overlap",
        "structure of the log",
        methods="""
            def last_index(self):
                return self.origin + len(self.log) - 1

            def entry(self, index):
                return self.log[index - self.origin]

            def entries_from(self, index):
                return self.log[index - self.origin :]

            def put_entries(self, index, entries):
                self.log[index - self.origin :] = entries

            def compact(self, index):
                origin = max(self.origin, index - 3)
                self.log = self.entries_from(origin)
                self.origin = origin
                self.base = index
        """,
        last={"reset_log": "self.origin = base"},
        edits={"self.reset_log(index, self.term_at(index), self.entries_from(index + 1))": "self.compact(index)"},
    ),
    Variation("role-numbers", "roles", edits={ROLES: "range(3)"}),
    Variation("role-sentinels", "roles", edits={ROLES: f"map(sentinel, [{ROLES}])"}),
    Variation("role-enum", "roles", imports="import enum", edits={ROLES: f'enum.Enum("Role", [{ROLES}])'}),
    Variation(
        "role-objects",
        "roles",
        top="""
            class Follower:
                pass


            class Candidate:
                pass


            class Leader:
                pass


            FOLLOWER, CANDIDATE, LEADER = Follower, Candidate, Leader
        """,
        patterns={r"self\.role = (\w+)": r"self.role = \1()", r"self\.role (==|!=)": r"type(self.role) \1"},
    ),
    Variation(
        "peer-objects",
        "matchIndex",
        top="""
            @dataclass
            class Progress:
                next: int
                match: int = 0
        """,
        methods="""
            def reset_progress(self):
                self.progress = {peer: Progress(self.last_index() + 1) for peer in self.others}
        """,
        patterns={r"self\.(next|match)Index\[peer\]": r"self.progress[peer].\1"},
    ),
    Variation(
        "state-object",
        "access to the term",
        top="class HardState:\n    pass",
        first={"__init__": "self.hard = HardState()"},
        patterns={r"self\.(currentTerm|votedFor)\b": r"self.hard.\1"},
    ),
    Variation("none-for-no-vote", edits={"NOBODY = -1": "NOBODY = None"}),
    _as_length("commitIndex", "commit_length"),
    _as_length("commitIndex", "committed"),
    _as_length("matchIndex", "acked_length"),
    _as_length("matchIndex", "matched"),
]

# Several of these have a name that other Rafts use for one of the paper's variables.
UNREAD_FIELDS = [
    _unread("trace", "[]", note='self.trace.append({"term": self.currentTerm, "what": what})'),
    _unread("logs", "[]", note="self.logs.append((self.currentTerm, what))"),
    _unread("entries", "[]", put_entries="self.entries.extend(entries)"),
    _unread("heartbeats", "0", follow="self.heartbeats += 1"),
    _unread("elections", "0", start_election="self.elections += 1"),
    _unread("commit", "0", take_entries="self.commit += 1", announce="self.commit += 1"),
    _unread("term", "0", observe="self.term = term", start_election="self.term = self.currentTerm + 1"),
    _unread("vote", "-1", consider="self.vote = args.CandidateId"),
    _unread("leader_id", "-1", follow="self.leader_id = leader"),
    _unread("status", '""', note="self.status = what"),
    _unread("sent_up_to", "[0] * len(peers)", replicate="self.sent_up_to[peer] = self.last_index()"),
    _unread("last_installed", 'b""', install="self.last_installed = snapshot"),
]

MESSAGE_FIELDS = {
    "Term": ("term", "Epoch"),
    "Command": ("command", "Payload"),
    "CandidateId": ("candidate_id", "Origin"),
    "LastLogIndex": ("last_log_index", "Tip"),
    "LastLogTerm": ("last_log_term", "TipEpoch"),
    "VoteGranted": ("vote_granted", "Aye"),
    "LeaderId": ("leader_id", "Boss"),
    "PrevLogIndex": ("prev_log_index", "Anchor"),
    "PrevLogTerm": ("prev_log_term", "AnchorEpoch"),
    "Entries": ("entries", "Batch"),
    "LeaderCommit": ("leader_commit", "Watermark"),
    "Success": ("success", "Fits"),
}
"""For each of the paper's names: Python's spelling, and a name that tells the lab nothing."""

NAMES = [
    *_renamings("currentTerm", "current_term", "__term", "epoch", unusual="era"),
    *_renamings("votedFor", "voted_for", "my_vote", unusual="choice"),
    *_renamings("role", "state", "server_state", unusual="hat"),
    *_renamings("log", "_log", "log_entries", unusual="ledger"),
    *_renamings("commitIndex", "commit_idx", "last_committed", unusual="watermark"),
    *_renamings("matchIndex", "match_indices", unusual="known"),
    *_renamings("nextIndex", "next_idx", unusual="cursor"),
    *_renamings("lastApplied", "last_applied", unusual="delivered"),
    *_renamings("base", "last_included_index", unusual="floor"),
    # `Command=` belongs to ApplyMsg, and stays.
    Variation(
        "snake-case-messages",
        "messages",
        patterns={rf"\b{old}\b(?!=)": new for old, (new, _) in MESSAGE_FIELDS.items()},
    ),
    Variation(
        "own-words-in-messages",
        "messages",
        patterns={rf"\b{old}\b(?!=)": new for old, (_, new) in MESSAGE_FIELDS.items()},
    ),
    Variation(
        "own-words-for-methods",
        patterns={"RequestVote": "Canvass", "AppendEntries": "Replicate", "InstallSnapshot": "Transfer"},
    ),
]
