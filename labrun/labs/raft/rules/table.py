"""The table of the rules and warnings: what each one is about, and what breaking it can cost."""

from typing import NamedTuple


class Rule(NamedTuple):
    """A rule or a kind of warning."""

    variables: tuple[str, ...] = ()  # of the paper, the main one first; a report shows their changes
    can_cost_points: bool = True
    is_joint: bool = False  # whether several servers break it together, as an effect of one server's decision
    is_about_time: bool = False  # whether it expects a thread to act promptly; it then ends with a trial's first stall
    needs_restart: bool = False  # whether breaking it does harm only after a restart


TWO_LEADERS = "two leaders"  # by their messages
TWO_CLAIMS = "two leaders in GetState"  # the only rule that is harm itself, because it reads no message

RULES: dict[str, Rule] = {
    TWO_LEADERS: Rule(("role", "term"), is_joint=True),
    TWO_CLAIMS: Rule(("role", "term"), is_joint=True),
    "overwrites its log": Rule(("log", "role")),
    "two commands": Rule(("log",), is_joint=True),
    "leader lacks a committed entry": Rule(("role", "log", "commit"), is_joint=True),
    "leader without a majority": Rule(("role",)),
    "commits too early": Rule(("commit", "match")),
    "applies too early": Rule(("commit", "applied")),
    "two votes": Rule(("vote",)),
    "vote not saved": Rule(("vote",), needs_restart=True),
    "vote for an older log": Rule(("vote", "log")),
    "leads an old term": Rule(("term", "role"), is_about_time=True),
    "older term": Rule(("term",)),
    "accepts an older term": Rule(("term",)),
    "ignores a newer term": Rule(("term",), is_about_time=True),
    "no term in replies": Rule(),
    "commits an older term": Rule(("commit", "match")),
    "installs an old snapshot": Rule(("applied", "commit", "base")),
    "log older than its snapshot": Rule(("log", "base")),
    "entry not saved": Rule(("log",), needs_restart=True),
    "needless election": Rule(("timer",), is_about_time=True),
    "postponed election": Rule(("timer",), is_about_time=True),
    "snapshot not applied": Rule(is_about_time=True),
    "loses acknowledged entries": Rule(("log", "base")),
    "applies again": Rule(("applied", "commit")),
    "older snapshot saved": Rule(("base", "log"), needs_restart=True),
    "follower stays behind": Rule(is_about_time=True),
    "constant election timeout": Rule(is_about_time=True),
    "commits an unsaved entry": Rule(("log", "commit", "match"), needs_restart=True),
    "refusal without the term": Rule(),
    "snapshot saved alone": Rule(("base", "log"), needs_restart=True, can_cost_points=False),
    "held back by refused votes": Rule(("timer",), is_about_time=True, can_cost_points=False),
    "nearly constant timeout": Rule(is_about_time=True, can_cost_points=False),
    "election at restart": Rule(("timer",), can_cost_points=False),
}
"""Each rule and each warning needs a row. Hints have none."""
