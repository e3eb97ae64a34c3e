"""The table of the rules and warnings: under which policies each one counts, and what it is about."""

from __future__ import annotations

from typing import Literal, NamedTuple

CountsFrom = Literal["off", "count", "all", "never"]
"""The mildest value of --extended-rules with which a rule can cost points.

A new rule gets "all" or "never", so that the policies of earlier releases keep their points.
"""


class Rule(NamedTuple):
    """A rule or a kind of warning."""

    counts_from: CountsFrom
    variables: tuple[str, ...] = ()  # of the paper, the main one first; a report shows their changes
    is_joint: bool = False  # whether several servers break it together, as an effect of one server's decision
    is_about_time: bool = False  # whether it expects a thread to act promptly; it then ends with a trial's first stall
    needs_restart: bool = False  # whether breaking it does harm only after a restart


RULES: dict[str, Rule] = {
    "two votes": Rule("off", ("vote",)),
    "vote not saved": Rule("off", ("vote",), needs_restart=True),
    "vote for an older log": Rule("off", ("vote", "log")),
    "two leaders": Rule("off", ("role", "term"), is_joint=True),
    "two leaders in GetState": Rule("off", ("role", "term"), is_joint=True),
    "leader without a majority": Rule("off", ("role",)),
    "leads an old term": Rule("off", ("term", "role"), is_about_time=True),
    "older term": Rule("off", ("term",)),
    "accepts an older term": Rule("off", ("term",)),
    "ignores a newer term": Rule("off", ("term",), is_about_time=True),
    "no term in replies": Rule("off"),
    "commits too early": Rule("off", ("commit", "match")),
    "applies too early": Rule("off", ("commit", "applied")),
    "installs an old snapshot": Rule("off", ("applied", "commit", "base")),
    "log older than its snapshot": Rule("off", ("log", "base")),
    "entry not saved": Rule("off", ("log",), needs_restart=True),
    "overwrites its log": Rule("off", ("log", "role")),
    "two commands": Rule("off", ("log",), is_joint=True),
    "leader lacks a committed entry": Rule("off", ("role", "log", "commit"), is_joint=True),
    "needless election": Rule("off", ("timer",), is_about_time=True),
    "postponed election": Rule("off", ("timer",), is_about_time=True),
    "snapshot not applied": Rule("off", is_about_time=True),
    "loses acknowledged entries": Rule("count", ("log", "base")),
    "applies again": Rule("count", ("applied", "commit")),
    "older snapshot saved": Rule("count", ("base", "log"), needs_restart=True),
    "follower stays behind": Rule("count", is_about_time=True),
    "constant election timeout": Rule("count", is_about_time=True),
    "commits an unsaved entry": Rule("all", ("log", "commit", "match"), needs_restart=True),
    "refusal without the term": Rule("all"),
    "snapshot saved alone": Rule("never", ("base", "log"), needs_restart=True),
    "held back by refused votes": Rule("never", ("timer",), is_about_time=True),
    "nearly constant timeout": Rule("never", is_about_time=True),
    "election at restart": Rule("never", ("timer",)),
}
"""Each rule and each warning needs a row. Hints have none."""
