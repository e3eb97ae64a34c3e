"""Diagnoses from the Raft rules that the trial broke (labwatch.raft_rules)."""

from __future__ import annotations

from collections.abc import Iterator

from labwatch.causes.common import answered_at
from labwatch.causes.elections import leader_without_votes
from labwatch.causes.interface import start_on_a_follower
from labwatch.causes.leaders import kept_leading, obeyed_older_leader
from labwatch.causes.replication import committed_too_early, removed_accepted_entries
from labwatch.trial_index import TrialIndex

SNAPSHOT_RULES = ("installs an old snapshot", "log older than its snapshot")


def broken_rule(trial: TrialIndex) -> Iterator[str]:
    """The first rule of the paper that was broken, apart from those for which another diagnosis names the line."""
    broken = next((broken for broken in trial.evidence.broken if not _is_explained(trial, broken.rule)), None)
    if broken is None:
        return
    if broken.rule.startswith("two leaders") and (any(kept_leading(trial)) or any(leader_without_votes(trial))):
        return  # these say why
    if broken.rule == "vote for an older log" and (
        any(removed_accepted_entries(trial)) or any(obeyed_older_leader(trial))
    ):
        return  # the voter had lost its log before
    place = f"; see {trial.handler('install')}" if broken.rule in SNAPSHOT_RULES else ""
    reply = next((c for c in trial.calls.values() if c.delivered and c.delivered.number == broken.events[1]), None)
    if reply:
        place = f"; the reply came from {trial.handler(reply.kind)}"
        # A vote for an older log contradicts something that precedes both events.
        since = 0.0 if broken.rule == "vote for an older log" else trial.time_of(broken.events[0])
        restarts = [time for time in trial.servers[reply.sent.to].starts[1:] if since < time < answered_at(reply)]
        if restarts and reply.kind == "vote":
            lost = {"vote for an older log": "log", "older term": "term"}.get(broken.rule, "vote")
            place += f"; server {reply.sent.to} was restarted at {restarts[-1]:.3f} s: did it save and read its {lost}?"
    yield f"the paper forbids this: {broken.message}{place}"


def _is_explained(trial: TrialIndex, rule: str) -> bool:
    if rule == "applies too early":
        rules = {broken.rule for broken in trial.evidence.broken}
        return "commits too early" in rules or any(committed_too_early(trial))
    if rule == "entry not saved":
        return any(start_on_a_follower(trial))
    return rule == "leader without a majority" and any(leader_without_votes(trial))
