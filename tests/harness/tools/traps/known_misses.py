"""The planted mistakes whose last screens do not lead to them in some design, each with its reason."""

IN_THE_THREAD = "with some clerks, the screen has both numbers, but shows the thread that makes the Call, and not the loop that renumbers"

KNOWN_MISSES = {
    "matches-its-whole-log": "with some seeds, the screen shows the early commit, but not the line that has set matchIndex",
    "group-and-raft-hold-locks": "with some seeds, the screen shows the service's half of the deadlock, but not the Raft's",
    "election-at-restart": "the warning says that the timeout is missing, but a hunt's warning has no excerpt",
    "restores-no-term": "the screen shows the wrong term at the restart, but in the helper that has stored it",
    "snapshot-drops-tail": "in the design status-enum, the mistake hides the status, so the log's field is not confirmed",
    "install-saves-nothing": "the lost snapshot shows only at another follower, to which this server has passed it on",
    "bounded-backlog": "in the design with-heartbeats, the screen shows the gap and lastApplied, but not the line that skips",
    "next-election-waits-for-calls": "the scenario's own check fails, and that check gets no cause",
    "saved-vote-declared-int": "the screen names the field that cannot be decoded, but the mistake is in no function",
    "old-rejection-lowers-next": "the screen shows the repeated snapshot, but not the reply that has lowered nextIndex",
    "placeholder-gets-leaders-term": "the screen shows the wrong term in a refusal, but not the line that has stored it",
    "last-term-zero-for-empty-list": "the screen shows the wrong term, but not the helper that has computed it",
    "snapshot-jumps-the-outbox": "the screen shows the wrong order on applyCh, but not the line that has queued it",
    "new-number-for-each-try": IN_THE_THREAD,
    "controller-new-number": IN_THE_THREAD,
    "group-new-number": IN_THE_THREAD,
    "late-reply-gets-current-number": "the cause names the late reply, but the screen may only have room for its installation",
    "late-confirmation-deletes-later-shard": "in the designs clerk-timeout and calls-all, the screen omits the entry's maker",
}
