"""The demands of the paper that keep Raft safe, each with the rules and wrong steps that show a breach.

A report of harm quotes the demand that would have prevented it. A written scenario names the demands that it tests.
"""

REQUIREMENTS: dict[str, str] = {}
"""By the name of a rule or a wrong step: the demand that it breaks, and its place in the paper."""


def _demand(sentence: str, *mistakes: str) -> tuple[str, ...]:
    REQUIREMENTS.update(dict.fromkeys(mistakes, sentence))
    return mistakes


MAJORITY_ELECTS = _demand(
    "a candidate leads only with a majority of its own term's votes (section 5.2)",
    "leader without a majority",
    "counts an older vote",
)
ONE_VOTE = _demand("a server votes once in a term (section 5.2)", "two votes", "vote changes")
STEPS_DOWN = _demand(
    "a server that learns of a newer term becomes a follower (Figure 2, All Servers)",
    "leads an old term",
    "leads on in a newer term",
    "ignores a newer term",
)
TERM_RISES = _demand("currentTerm never decreases (Figure 2, State)", "older term", "term decreases")
REFUSES_OLD_TERMS = _demand(
    "a server refuses the requests of older terms (section 5.1)", "accepts an older term", "obeys an older term"
)
UP_TO_DATE_LOG = _demand(
    "a server votes only for a candidate whose log is up-to-date (section 5.4.1)",
    "vote for an older log",
    "wrong last entry",
)
CHECKS_THE_LOG = _demand(
    "a follower accepts a request only if its log then matches the leader's (section 5.3)",
    "accepts an index that it lacks",
    "acknowledges an entry that it lacks",
)
KEEPS_ENTRIES = _demand(
    "a follower removes only entries that conflict with its leader's (section 5.3)",
    "loses acknowledged entries",
    "removes an entry",
)
MAJORITY_COMMITS = _demand(
    "a leader commits an entry only when a majority has acknowledged it (section 5.3)",
    "commits too early",
    "applies too early",
    "commits without a majority",
    "matchIndex too high",
    "matchIndex not reset",
)
OWN_TERM_COMMITS = _demand(
    "a leader counts replicas only for entries of its own term (section 5.4.2)",
    "commits an older term",
    "commits an older entry",
)
FOLLOWS_THE_COMMIT = _demand(
    "a follower commits only entries that its leader has, and has committed (Figure 2)",
    "commits another entry",
    "follower commits",
)
ONLY_LEADERS_CREATE = _demand(
    "only the leader of a term creates its entries (section 5.3)", "creates an entry without leading"
)
SAVES_ENTRIES = _demand(
    "a server saves an entry before it counts, and keeps it in a restart (Figure 2, State)",
    "entry not saved",
    "commits an unsaved entry",
    "log not restored",
)
SAVES_VOTES = _demand(
    "a server saves its term and its vote, and keeps them in a restart (Figure 2, State)",
    "vote not saved",
    "vote not restored",
    "term not saved",
    "term not restored",
)
RESTORES = _demand(
    "a server keeps its term, its vote and its log in a restart (Figure 2, State)",
    "nothing restored",
    "saves before restoring",
    "forgets in a crash",
)
SNAPSHOT_HAS_ITS_TERM = _demand(
    "a snapshot stands for its last entry, with that entry's term (section 7)",
    "log older than its snapshot",
    "wrong LastIncludedTerm",
    "keeps a conflict",
)
APPLIES_ONCE = _demand(
    "a server applies each entry once (Figure 2, State)",
    "applies again",
    "installs an old snapshot",
    "commit index below the snapshot",
)
