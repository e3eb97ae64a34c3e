"""Diagnoses from the Raft rules that the trial broke (labrun.labs.lab2.rules)."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.diagnoses import pointers
from labrun.labs.lab2.diagnoses.applying import applied_out_of_order
from labrun.labs.lab2.diagnoses.common import GUESS, answered_at, first_message
from labrun.labs.lab2.diagnoses.elections import claims_to_lead, leader_without_votes
from labrun.labs.lab2.diagnoses.interface import start_on_a_follower
from labrun.labs.lab2.diagnoses.leaders import kept_leading, obeyed_older_leader
from labrun.labs.lab2.diagnoses.replication import committed_too_early, removed_accepted_entries
from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.trial_index import TrialIndex
from labwatch.findings.finding import Broken
from labwatch.journal import OfServer


def broken_rule(trial: TrialIndex) -> Iterator[str]:
    """The first rule of the paper that was broken, apart from those for which another diagnosis names the line."""
    broken = next((broken for broken in trial.evidence.broken if not _is_explained(trial, broken.rule)), None)
    if broken is None:
        return
    reasons = kept_leading, leader_without_votes, claims_to_lead
    if broken.rule.startswith("two leaders") and first_message(reasons, trial):
        return  # these say why
    if broken.rule == "vote for an older log" and (
        any(removed_accepted_entries(trial)) or any(obeyed_older_leader(trial))
    ):
        return  # the voter had lost its log before
    yield f"the paper forbids this: {broken.message}{GUESS}{_place(trial, broken)}"


def _place(trial: TrialIndex, broken: Broken) -> str:
    """The functions that should have kept a rule, to end its message."""
    if broken.rule == "loses acknowledged entries":
        return _place_of_loss(trial, broken)
    if call := _answered_by(trial, broken.events[1]):
        return _place_of_reply(trial, broken, call)
    match broken.rule:
        case "log older than its snapshot":
            deciding = trial.source.head("CondInstallSnapshot")  # it installs snapshots if it has helpers
            helpers = trial.places.helpers(deciding) if deciding else []
            return f"; see {trial.handler('install')}{pointers.see([deciding, *helpers] if helpers else [], ', and')}"
        case "installs an old snapshot":
            return f"; see {trial.handler('install')}, and whether {trial.handler('append')} can lower commitIndex"
        case "applies again":
            return f"; see whether {trial.handler('append')} can lower commitIndex, and where lastApplied is set"
        case "commits too early":
            return f"; see {pointers.after_call(trial, 'append', *pointers.committing(trial))}"
        case "leads an old term" if call := _answered_by(trial, broken.events[0]):
            return f"; see {pointers.after_call(trial, call.kind)}"
    return ""


def _place_of_loss(trial: TrialIndex, broken: Broken) -> str:
    """The handlers that a server has run since it acknowledged entries, unless it was restarted."""
    acknowledgement, since = broken.events[0], trial.time_of(broken.events[0])
    server = next(
        e.server for e in trial.evidence.journal.events if e.number == acknowledgement and isinstance(e, OfServer)
    )
    if any(since < time <= broken.time for time in trial.servers[server].starts):
        return f"; did it save and read its log? See {trial.handler('append')} and Make"
    snapshots = (began for _, began in trial.received("install") if began.server == server)
    if any(acknowledgement < began.number < broken.events[1] for began in snapshots):
        return f"; it has received a snapshot in between: see {trial.handler('install')}"
    if any(acknowledgement < made.number < broken.events[1] for made in trial.servers[server].made_snapshots):
        return f"; see {trial.handler('append')}{pointers.see([trial.source.head('Snapshot')], ', and')}"
    return f"; see {trial.handler('append')}"


def _answered_by(trial: TrialIndex, event: int) -> RaftCall | None:
    """The Call whose reply was delivered in the event with this number."""
    return next((call for call in trial.calls.values() if call.delivered and call.delivered.number == event), None)


def _place_of_reply(trial: TrialIndex, broken: Broken, call: RaftCall) -> str:
    """The same for a rule that the reply to this Call has broken.

    The handler is not named, because it often answers rightly, from fields that another function has changed.
    """
    # A vote for an older log contradicts something that precedes both events.
    since = 0.0 if broken.rule == "vote for an older log" else trial.time_of(broken.events[0])
    restarts = [time for time in trial.servers[call.sent.to].starts[1:] if since < time < answered_at(call)]
    if not restarts or call.kind != "vote":
        return ""
    lost = {"vote for an older log": "log", "older term": "term"}.get(broken.rule, "vote")
    return f"; server {call.sent.to} was restarted at {restarts[-1]:.3f} s: did it save and read its {lost}?"


def _is_explained(trial: TrialIndex, rule: str) -> bool:
    if rule == "applies too early":
        rules = {broken.rule for broken in trial.evidence.broken}
        return "commits too early" in rules or any(committed_too_early(trial))
    if rule == "loses acknowledged entries":
        return any(removed_accepted_entries(trial))
    if rule == "applies again":  # in part 2D, the test itself notices that
        return bool(trial.errors) and any(applied_out_of_order(trial))
    if rule == "entry not saved":
        return any(start_on_a_follower(trial))
    return rule == "leader without a majority" and any(leader_without_votes(trial))
