"""Diagnoses about state that was lost in a crash (parts 2C and 2D)."""

from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.raft.diagnoses.common import MAX_START_TIME
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labwatch import journal as j
from labwatch.findings.finding import DEFECT, SYMPTOM, WRONG_STEP, Finding, detects, diagnosis
from labwatch.source import Line
from labwatch.wording import time_of


@diagnosis("nothing saved", DEFECT, explains=(WRONG_STEP, SYMPTOM))
def nothing_saved(trial: RaftModel) -> Iterator[Finding]:
    """A server was restarted, and no server has ever saved any state, though one has asked for votes."""
    saves = [saved for known in trial.servers.values() for saved in known.saves]
    if not trial.elections or any(saved.state for saved in saves):
        return
    fact = f"each of the {len(saves)} Saves had a state of 0 bytes" if saves else "no server has ever saved anything"
    for server, known in sorted(trial.servers.items()):
        if len(known.starts) > 1:
            yield Finding(
                f"server {server} was restarted at {time_of(known.starts[1])}, and {fact}",
                servers=[server],
                times=[known.starts[1].time],
                places=trial.places.saves(),
                facts=list(trial.state.save(saves[-1], "saved 0 bytes")) if trial.state and saves else (),
            )


@detects("forgets in a crash", WRONG_STEP)
def forgot_in_a_crash(trial: RaftModel) -> Iterator[Finding]:
    """After a restart, a server was in a lower term, or asked for votes without an entry that it had applied."""
    starts = (start for known in trial.servers.values() for start in known.starts if start.incarnation > 1)
    for start in sorted(starts, key=lambda start: start.number):
        server, incarnation = start.server, start.incarnation
        if lost := _lost_term(trial, server, incarnation, start.time) or _lost_entry(trial, server, incarnation):
            said = f"server {server} {lost[0]} before it was restarted at {start.time:.3f} s, and {lost[1]} afterwards"
            yield replace(_ask_about_saving(trial, start, said), events=[start])


def _ask_about_saving(trial: RaftModel, start: j.Start, said: str) -> Finding:
    saves = [saved.time for saved in trial.servers[start.server].saves if saved.time < start.time]
    if not saves:
        return Finding(f"{said}; it had saved nothing", places=trial.places.saves())
    lines = trial.source.reads("ReadRaftState") or trial.source.reads("ReadState")
    if not lines:
        question = "does Make call ReadRaftState of the persister that it receives?"
        return Finding(said, question, places=[trial.source.head("Make")])
    said += f"; it had saved before, last at {max(saves):.3f} s"
    if reason := trial.places.why_uncalled(lines):
        return Finding(
            f"{said}: Make does not reach {lines[0]}, which reads the saved state, because {reason}",
            lines=[lines[0], *reason.lines],
        )
    if function := _last_change(trial, start.server, max(saves), start.time):
        return Finding(said, "does it save after every change?", places=[function])
    question = "does it save after every change, and does Make restore all that it has saved?"
    return Finding(said, question, places=[*trial.places.saves(), *lines])


def _last_change(trial: RaftModel, server: int, saved: float, until: float) -> Line | None:
    """The function that has changed the server's state after its last save. Both times are in seconds."""
    if any(took.server == server and saved + MAX_START_TIME < took.time < until for took in trial.accepted):
        return trial.source.head("Start")
    for call, began in trial.received("append"):
        if began.server == server and call.entries and call.reply.success and saved < began.time < until:
            earlier = (c for c, b in trial.received("append") if b.server == server and b.time <= saved)
            if not any(c.last >= call.last for c in earlier):
                return trial.places.handler("append")
    elections = (requests[0].sent for (candidate, _, _), requests in trial.elections.items() if candidate == server)
    has_stood = any(saved + MAX_START_TIME < sent.time < until for sent in elections)
    return trial.places.election() if has_stood else None


def _lost_term(trial: RaftModel, server: int, incarnation: int, start: float) -> tuple[str, str] | None:
    terms = trial.terms[server]
    crashes = trial.servers[server].crashes  # an instance that was not killed goes on, and cannot save any more
    before = max((term for time, term, i in terms if i < incarnation and time < crashes.get(i, start)), default=0)
    after = next((term for _, term, i in terms if i == incarnation), before)
    return (f"was in term {before}", f"in term {after}") if after < before else None


def _lost_entry(trial: RaftModel, server: int, incarnation: int) -> tuple[str, str] | None:
    """Describe what the server had applied, and its request for votes."""
    first = next(trial.calls_of("vote"), None)
    known = trial.servers[server]
    if first is None or first.args.lastlogindex != 0 or known.applied_snapshots:
        return None  # LastLogIndex has another meaning, or a snapshot may have replaced the log
    before = ((put.index, put.time) for put in known.applied if put.incarnation < incarnation)
    last, since = max(before, default=(0, 0.0))
    requests = (c for c in trial.calls_of("vote") if (c.sent.server, c.sent.incarnation) == (server, incarnation))
    call = next(requests, None)
    end = call.args.lastlogindex if call else None
    if call is None or end is None or end >= last:
        return None
    received = (c for c, b in trial.received("append") if c.sent.to == server and since < b.time < call.sent.time)
    if any(c.entries and (c.previous or 0) < last for c in received):
        return None  # a leader has replaced that entry, or earlier ones
    return f"had applied index {last}", f"asked for votes with {trial.conventions.quote('lastlogindex', end)}"
