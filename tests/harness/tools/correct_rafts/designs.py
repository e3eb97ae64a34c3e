"""Variations of the algorithm. Each one is safe; a comment says why, unless the paper or the dissertation does."""

import re

from .variation import Variation

POLLS = """
    def time_out(self):
        self.reset_timer()
        self.poll = {self.me}
        for peer in self.others:
            self.spawn(self.sound_out, peer, self.vote_request(self.currentTerm + 1), self.poll)

    def sound_out(self, peer, args, poll):
        reply = RequestVoteReply()
        if not self.send_poll(peer, args, reply):
            return
        with self.mu:
            self.observe(reply.Term)
            if reply.VoteGranted and self.poll is poll and args.Term == self.currentTerm + 1 and self.role != LEADER:
                poll.add(peer)
                if self.is_majority(len(poll)):
                    self.start_election()

    def PreVote(self, args, reply):
        with self.mu:
            reply.Term = self.currentTerm
            reply.VoteGranted = args.Term > self.currentTerm and self.is_up_to_date(args)
"""


def _prevote_by_field(name: str, field: str, *, of_poll: object, of_vote: object) -> Variation:
    """PreVotes that go to RequestVote, with another value in a field."""
    sending = f"""
    def send_poll(self, peer, args, reply):
        args.{field} = {of_poll}
        return self.peers[peer].Call("Raft.RequestVote", args, reply)
    """
    kind = type(of_vote)
    return Variation(
        name,
        "prevote",
        methods=POLLS + sending,
        first={
            "ask_for_vote": f"args.{field} = {of_vote}",
            "RequestVote": f"if args.{field} == {of_poll}:\n    return self.PreVote(args, reply)",
        },
        last={"reset_timer": "self.poll = None"},
        edits={"    LastLogTerm: int = 0\n": f"    LastLogTerm: int = 0\n    {field}: {kind.__name__} = {kind()}\n"},
    )


POLLS_BY_METHOD = f"""{POLLS}
    def send_poll(self, peer, args, reply):
        return self.peers[peer].Call("Raft.PreVote", args, reply)
"""

ELECTIONS = [
    Variation("prevote-method", "prevote", methods=POLLS_BY_METHOD, last={"reset_timer": "self.poll = None"}),
    # A server refuses a PreVote while it leads or hears from a leader, as in section 9.6 of the dissertation.
    Variation(
        "prevote-refused-by-leader",
        "prevote",
        methods=f"""{POLLS_BY_METHOD}
    def knows_a_leader(self):
        return self.role == LEADER or time.monotonic() < self.trusts_until
        """,
        first={"__init__": "self.trusts_until = 0.0"},
        last={"reset_timer": "self.poll = None", "follow": "self.trusts_until = time.monotonic() + MIN_TIMEOUT"},
        edits={"args.Term > self.currentTerm and": "not self.knows_a_leader() and args.Term > self.currentTerm and"},
    ),
    _prevote_by_field("prevote-flag", "IsPoll", of_poll=True, of_vote=False),
    _prevote_by_field("prevote-phase", "Phase", of_poll=0, of_vote=1),
    Variation(
        "check-quorum",
        first={
            "still_leads": "self.answered[peer] = time.monotonic()",
            "lead": """
                recent = [peer for peer in self.others if time.monotonic() - self.answered[peer] < 3.0]
                if not self.is_majority(len(recent) + 1):
                    self.role = FOLLOWER
                    self.reset_timer()
                    return
            """,
        },
        last={"reset_progress": "self.answered = dict.fromkeys(self.others, time.monotonic())"},
    ),
    Variation(
        "stickiness",
        first={
            "__init__": "self.loyal_until = 0.0",
            "consider": "if time.monotonic() < self.loyal_until:\n    return",
        },
        last={"follow": "self.loyal_until = time.monotonic() + MIN_TIMEOUT"},
    ),
    Variation(
        "loyal-until-timeout",
        first={
            "__init__": "self.has_leader = False",
            "time_out": "self.has_leader = False",
            "consider": "if self.has_leader:\n    return",
        },
        last={"follow": "self.has_leader = True"},
    ),
    Variation("long-timeouts", edits={"MIN_TIMEOUT = 0.3": "MIN_TIMEOUT = 1.0"}),
    Variation(
        "ticks",
        methods="""
            def reset_timer(self):
                self.elapsed = 0
                self.patience = random.randint(int(MIN_TIMEOUT / TICK), int(2 * MIN_TIMEOUT / TICK))

            def is_overdue(self):
                return self.elapsed >= self.patience
        """,
        first={"tick": "self.elapsed += 1"},
    ),
    # The term already has its leader, so a vote for this leader decides nothing.
    Variation(
        "leader-as-vote",
        "vote for the leader",
        last={
            "follow": """
                if self.votedFor != leader:
                    self.votedFor = leader
                    self.persist()
            """
        },
    ),
    Variation(
        "leader-as-unsaved-vote",
        "vote for the leader",
        first={
            "consider": """
                if (args.Term, args.CandidateId) == (self.currentTerm, self.votedFor):
                    self.reset_timer()
                    reply.VoteGranted = True
                    return
            """
        },
        last={"follow": "self.votedFor = leader"},
    ),
    # A candidate's log changes only after it has lost. From then on, it counts no vote of that term.
    Variation(
        "late-vote-requests",
        "prevote",
        first={"ask_for_vote": "with self.mu:  # late\n    args = self.vote_request(args.Term)"},
    ),
    # Only the candidate counts its own vote, and as a follower it no longer counts.
    Variation(
        "withdrawn-vote",
        first={
            "consider": """
                if self.role == CANDIDATE and args.Term == self.currentTerm and args.CandidateId < self.me:
                    self.role = FOLLOWER
                    self.votedFor = NOBODY
                    self.persist()
            """
        },
    ),
]

REPLICATION = [
    # Section 5.4.2 names this case.
    Variation("commits-what-all-have", last={"acknowledge": "self.commit_up_to(matches[0])"}),
    Variation(
        "pipelining",
        last={"replicate": "self.nextIndex[peer] = previous + len(entries) + 1"},
        edits={"self.nextIndex[peer] == args.PrevLogIndex + 1": "self.matchIndex[peer] <= args.PrevLogIndex"},
    ),
    Variation(
        "batches",
        methods="""
            def announce(self):
                self.last_broadcast = time.monotonic() - HEARTBEAT
        """,
        edits={"self.entries_from(previous + 1)": "self.entries_from(previous + 1)[:500]"},
    ),
    Variation(
        "heartbeat-rpc",
        top="""
            @dataclass
            class HeartbeatArgs:
                Term: int = 0
                LeaderId: int = 0
                LeaderCommit: int = 0


            @dataclass
            class HeartbeatReply:
                Term: int = 0
        """,
        methods="""
            def send_heartbeat(self, peer, args):
                reply = HeartbeatReply()
                if self.peers[peer].Call("Raft.Heartbeat", args, reply):
                    with self.mu:
                        self.still_leads(peer, args, reply)

            def Heartbeat(self, args, reply):
                with self.mu:
                    if self.accepts_leader(args, reply):
                        self.commit_up_to(args.LeaderCommit)
        """,
        first={
            "replicate": """
                if self.matchIndex[peer] == self.last_index():
                    self.spawn(self.send_heartbeat, peer, HeartbeatArgs(self.currentTerm, self.me, self.commitIndex))
                    return
            """
        },
    ),
    # A follower removes the placeholder before it looks at the entries.
    Variation(
        "heartbeat-placeholder",
        imports="import copy",
        methods="""
            def marked(self, args):
                request = copy.copy(args)
                request.Entries = args.Entries or [Entry(-1, None)]
                return request
        """,
        first={"AppendEntries": "args.Entries = [entry for entry in args.Entries if entry.Term != -1]"},
        finish=lambda source: re.sub(r'("Raft.(?:AppendEntries|Replicate)"), args', r"\1, self.marked(args)", source),
        doubt="placeholder entry",
    ),
    # To handle a request later is the same as if the network had delayed a copy of it.
    Variation(
        "buffered-requests",
        methods="""
            def AppendEntries(self, args, reply):
                with self.mu:
                    if not self.accepts_leader(args, reply):
                        return
                    if args.Entries and args.PrevLogIndex > self.last_index():
                        self.overtakers[args.Term, args.PrevLogIndex] = args
                    self.take_entries(args, reply)
                    while early := self.overtakers.pop((self.currentTerm, self.last_index()), None):
                        self.take_entries(early, AppendEntriesReply())
        """,
        first={"__init__": "self.overtakers = {}"},
    ),
    # A refusal only makes the leader send again. The follower keeps all of its entries.
    Variation(
        "refuses-overtaken-retries",
        first={
            "take_entries": """
                is_overtaken = args.PrevLogIndex + len(args.Entries) < self.last_index()
                if is_overtaken and self.term_at(self.last_index()) == args.Term:
                    reply.ConflictIndex = args.PrevLogIndex + 1
                    return
            """
        },
        patterns={r'not (self\.peers\[peer]\.Call\("Raft.AppendEntries", args, reply\))': r"not (\1 or \1)"},
    ),
    Variation(
        "match-in-reply",
        "progress in replies",
        last={"take_entries": "reply.Matched = args.PrevLogIndex + len(args.Entries)"},
        edits={
            "    Success: bool = False\n": "    Success: bool = False\n    Matched: int = 0\n",
            "(peer, args.PrevLogIndex + len(args.Entries))": "(peer, reply.Matched)",
        },
    ),
    # The state is saved before the lock is released, and before a thread gets a request to send.
    Variation(
        "dirty-flag",
        "lock",
        imports="import contextlib",
        methods="""
            @contextlib.contextmanager
            def transaction(self):
                with self.can_apply:
                    yield
                    self.flush()

            def flush(self):
                if self.is_dirty:
                    self.is_dirty = False
                    Raft.persist(self)

            def send(self, *task):
                self.flush()
                Raft.spawn(self, *task)
        """,
        first={"__init__": "self.is_dirty = False"},
        edits={
            "self.persist()": "self.is_dirty = True",
            "self.spawn(": "self.send(",
            "with self.mu:": "with self.transaction():",
        },
    ),
    # The follower holds its lock from the Save to the assignment, so only a crash can come between them.
    Variation(
        "saves-before-assigning",
        first={
            "put_entries": """
                kept = self.entries_from(self.base + 1)[: index - self.base - 1]
                state = self.currentTerm, self.votedFor, self.base, self.term_at(self.base), kept + entries
                self.persister.Save(self.encode(state), self.snapshot)
            """
        },
    ),
    # The follower saves with its next tick, and the leader counts only what the follower has saved.
    Variation(
        "saved-progress-as-a-pair",
        "progress in replies",
        first={
            "__init__": "self.saved = 0\nself.has_unsaved = False",
            "tick": "if self.has_unsaved:\n    self.persist()",
        },
        last={
            "__init__": "self.saved = self.last_index()",
            "persist": "self.saved = self.last_index()\nself.has_unsaved = False",
            "take_entries": """
                saved = max(self.base, min(self.saved, args.PrevLogIndex + len(args.Entries)))
                reply.Saved = (saved, self.term_at(saved))
            """,
        },
        edits={
            "    ConflictIndex: int = 0\n": "    ConflictIndex: int = 0\n    Saved: tuple[int, int] = (0, 0)\n",
            "self.acknowledge(peer, args.PrevLogIndex + len(args.Entries))": "self.acknowledge(peer, reply.Saved[0])",
            "self.commitIndex:\n            return\n        has_entry": "self.commitIndex:\n            self.persist()\n            return\n        has_entry",
        },
        patterns={
            r'self\.persist\(\)\n +self\.note\("append"\)': "self.saved, self.has_unsaved = min(self.saved, index - 1), True"
        },
    ),
    Variation(
        "chunked-snapshots",
        imports="from dataclasses import replace",
        methods="""
            def send_snapshot(self, peer, args):
                half = len(args.Data) // 2
                head = replace(args, Data=args.Data[:half])
                tail = replace(args, Data=args.Data[half:], Offset=half, Done=True)
                for chunk in (head, tail):
                    reply = InstallSnapshotReply()
                    if not self.peers[peer].Call("Raft.InstallSnapshot", chunk, reply):
                        return
                    with self.mu:
                        if not self.still_leads(peer, args, reply):
                            return
                        if reply.Installed:
                            self.acknowledge(peer, args.LastIncludedIndex)

            def InstallSnapshot(self, args, reply):
                with self.mu:
                    if not self.accepts_leader(args, reply):
                        return
                    key = args.Term, args.LastIncludedIndex
                    if not args.Done:
                        self.heads[key] = args.Data
                    elif key in self.heads:
                        self.install(args.LastIncludedIndex, args.LastIncludedTerm, self.heads[key] + args.Data)
                        reply.Installed = True
        """,
        first={"__init__": "self.heads = {}"},
        edits={
            '    Data: bytes = b""\n': '    Data: bytes = b""\n    Offset: int = 0\n    Done: bool = False\n',
            "class InstallSnapshotReply:\n": "class InstallSnapshotReply:\n    Installed: bool = False\n",
        },
    ),
]

DESIGNS = [*ELECTIONS, *REPLICATION]

RELUCTANT_LEADERS = [
    # A Call fails at once while an earlier Call to the same peer is under way, as if the network had lost it.
    Variation(
        "one-call",
        top="""
            class OneCallEnd:
                MAX_WAIT = 0.3  # s; the lab's tests need a leader that gives up a Call to a disconnected server

                def __init__(self, end):
                    self.end = end
                    self.lock = threading.Lock()
                    self.awaited = None
                    self.began = 0.0

                def Call(self, method, args, reply):
                    if isinstance(args, RequestVoteArgs):
                        return self.end.Call(method, args, reply)
                    with self.lock:
                        if self.awaited is not None and time.monotonic() < self.began + self.MAX_WAIT:
                            return False
                        self.awaited = reply
                        self.began = time.monotonic()
                    has_arrived = self.end.Call(method, args, reply)
                    with self.lock:
                        if self.awaited is reply:
                            self.awaited = None
                    return has_arrived
        """,
        first={"__init__": "peers = [OneCallEnd(end) for end in peers]"},
        patterns={r"MIN_TIMEOUT = 0\.3": "MIN_TIMEOUT = 0.5"},  # longer than MAX_WAIT and a heartbeat
    ),
    # The leader first sends a heartbeat at the snapshot's index. A follower that accepts it needs no snapshot.
    Variation(
        "snapshot-after-refusal",
        first={
            "send_snapshot": """
                index = args.LastIncludedIndex
                heartbeat = AppendEntriesArgs(args.Term, self.me, index, args.LastIncludedTerm, [], index)
                reply = AppendEntriesReply()
                if not self.peers[peer].Call("Raft.AppendEntries", heartbeat, reply):
                    return
                with self.mu:
                    if not self.still_leads(peer, heartbeat, reply):
                        return
                    if reply.Success:
                        self.acknowledge(peer, index)
                        return
            """
        },
    ),
    Variation("entries-with-heartbeats", methods="def announce(self):\n    pass"),
]
"""Leaders that send less than a hunt's patterns expect. Tests and `--with` select them by name; no seed draws them."""
