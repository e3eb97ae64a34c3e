"""The planted mistakes whose last screens do not lead to them in some design, each with its reason."""

IN_THE_THREAD = "the screen has both numbers, but shows the thread that makes the Call, and not the loop that renumbers"

KNOWN_MISSES = {
    "leads-only-once": "in the design with-heartbeats, a scenario's own check fails first, and that check gets no cause",
    "adds-up-successes": "the screen shows the wrong matchIndex in a helper, but not the caller that has computed it",
    "matches-its-whole-log": "in the design with-heartbeats, the screen shows the early commit, but not the line that has set matchIndex",
    "locks-twice": "the screen has both lines of the lock and the call between them, but not the function in the middle",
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
    "compact-keeps-only-committed": "the screen shows the loss, but not the helper that has cut the log",
    "commits-its-whole-log": "with some seeds, the screen shows the wrong entry on applyCh, but not the line that has committed it",
    "outdated-service-snapshot-accepted": "in some cases of the sweep, the screen shows the newer snapshot, but not the caller of the helper",
    "state-shares-dict-with-log": "the cause names the shared dict, but the screen may only have room for the line that changes it",
    "new-number-for-each-try": IN_THE_THREAD,
    "controller-new-number": IN_THE_THREAD,
    "group-new-number": IN_THE_THREAD,
    "late-reply-gets-current-number": "the cause names the late reply, but the screen may only have room for its installation",
    "old-owner-from-new-configuration": "the screen shows the empty lists of servers, but not the line that has stored them",
    "late-confirmation-deletes-later-shard": "in the designs clerk-timeout and calls-all, the screen omits the entry's maker",
    "serves-until-push-is-confirmed": "the screen quotes the call of `serves`, but has no room for that function",
}
