"""Diagnoses about the server that has failed the check of a duty (raft._harness.duties). The failure names it first."""

from __future__ import annotations

from collections.abc import Iterator

from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labwatch.detectors.waits import LATELY
from labwatch.findings.finding import SYMPTOM, Finding, detects


@detects("stands no more", SYMPTOM)
def stands_no_more(trial: TrialIndex) -> Iterator[Finding]:
    """A server that did not lead has neither got nor sent a request for long."""
    server = _checked_server(trial)
    if server is None or trial.servers[server].states[-1].leads:
        return
    sent = [call.sent.time for call in trial.calls.values() if call.sent.server == server]
    heard = [call.began.time for call in trial.calls.values() if call.began and call.sent.to == server]
    if (since := max([0.0, *sent, *heard])) < trial.end - LATELY:
        instance = server, len(trial.servers[server].starts)
        led = [term for leader, incarnation, term in trial.leaders if (leader, incarnation) == instance]
        past = f", which had led term {max(led)}," if led else ""
        yield Finding(
            f"server {server}{past} heard no leader and asked for no votes from {since:.3f} s to the end at "
            f"{trial.end:.1f} s",
            "does the thread that starts elections go on in every role, and does each new follower get a timeout?",
            places=trial.places.way_to_call("vote"),
        )


@detects("neglected peer", SYMPTOM)
def neglected_peer(trial: TrialIndex) -> Iterator[Finding]:
    """A server that said that it leads has sent one of its peers nothing for long."""
    server = _checked_server(trial)
    if server is None or not (state := trial.servers[server].states[-1]).leads:
        return
    for peer in sorted(trial.servers.keys() - {server}):
        sent = (call.sent.time for call in trial.calls.values() if (call.sent.server, call.sent.to) == (server, peer))
        if (since := max(sent, default=0.0)) < trial.end - LATELY:
            yield Finding(
                f"server {server} leads term {state.term}, and has sent server {peer} nothing since {since:.3f} s",
                "does each new leader start its threads and reset its flags for each peer, also if it has led before?",
                places=trial.places.way_to_call("append"),
            )


def _checked_server(trial: TrialIndex) -> int | None:
    return min(trial.servers, key=trial.rank_of) if trial.evidence.failure == "duty" else None
