"""Find out whether a service needs its own Raft, or can run on the stand-in.

A service may rely on *extras*: whatever its own Raft does beyond raft.api. The stand-in serves the common ones
(labrun.labs.service.harness.extras). A service must never fail for the lack of another one, so the lab looks for these
in three ways, and runs the walks on the service's own Raft if it finds any:

1. A calm walk on the own Raft shows the attributes that the service uses, and what that Raft puts on applyCh.
2. The same walk must pass on the stand-in. This covers the extras that the lab cannot name, such as a snapshot on
   applyCh after each restart, or a leader that resigns when it is cut off. So with snapshots, a pass counts only if a
   server has restarted with one.
3. A later walk ends as soon as the service uses an attribute that the stand-in lacks. It then runs again on the own
   Raft (labrun.labs.service.stand_in.run).
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labrun.hunt.execute import Target, run_scenario
from labrun.hunt.scenario import Scenario
from labrun.hunt.walks import tidy
from labrun.labs.service.harness.extras import Served
from labrun.labs.service.hunt.lines import SERVERS
from labrun.labs.service.hunt.walks import ServiceWalks
from labrun.run.trial_result import TrialResult
from labrun.solution.solutions import Solutions
from labwatch import journal as j

SEED = 1  # the answer must be the same in each process
START_TIME = 0.02  # s by which an entry may be applied before its Start has returned


class FoundExtras(NamedTuple):
    """The extras that a service uses from its own Raft."""

    unserved: str = ""  # why it cannot run on the stand-in, in words that continue "because"; "" if it can
    served: Mapping[str, str] = {}  # the meanings of the extras that the stand-in has, by their names
    is_learning: bool = False  # whether this is the run on the own Raft in which the probe finds them


def find_extras(solutions: Solutions, part: str) -> FoundExtras:
    target = Target(solutions, part if solutions.lab.part(part) else solutions.lab.parts[0].name)
    walks = target.plan.walks
    assert isinstance(walks, ServiceWalks)
    scenario = Scenario(tidy(walks.steps_class.calm_walk(walks.limits)))

    own = _run(target, scenario, served=None)
    if own.trial is None or own.journal is None:
        return FoundExtras()  # the servers cannot start, and the other scenarios say why
    trial: Any = own.trial  # a ServiceTrial of the walk's world, with LearnedExtras
    served, unexplained = trial.extras.conclude()
    for extra in (trial.extra, *_extras_on_apply_channel(own.journal.events), *unexplained):
        if extra:
            return FoundExtras(extra)
    if solutions.trusts_base or not solutions.own:
        return FoundExtras("", served)  # the reference Raft has nothing else to rely on

    stand_in = _run(target, scenario, served)
    assert stand_in.journal is not None
    if stand_in.trial and not stand_in.uses_stand_in:  # it has had to begin again
        return FoundExtras(*stand_in.settings.extras)
    if stand_in.error and own.error:  # the other scenarios will find this mistake
        return FoundExtras("a mistake in simple elections and restarts hides whether the service needs that Raft")
    if stand_in.error:
        return FoundExtras(f"the service survives simple elections and restarts only with that Raft{_advice(own)}")
    if "maxraftstate" in scenario.lines[0] and not _has_restarted_with_snapshot(stand_in.journal.events):
        return FoundExtras("the service made no snapshot, so the lab cannot tell whether it needs that Raft after one")
    return FoundExtras("", served)


def _run(target: Target, scenario: Scenario, served: Served | None) -> TrialResult:
    """Run a walk on the stand-in with some extras. Without them, run it on the own Raft, and learn them."""
    extras = FoundExtras("the probe", is_learning=True) if served is None else FoundExtras("", served)
    settings = target.settings_for(scenario, SEED, keep_journal=True, is_hidden=True, paper="off", extras=extras)
    return run_scenario(settings)


def _has_restarted_with_snapshot(events: Sequence[j.Event]) -> bool:
    have_snapshots = set()
    for e in events:
        if isinstance(e, j.MadeSnapshot):
            have_snapshots.add(e.server)
        elif isinstance(e, j.Start) and e.server in have_snapshots:
            return True
    return False


def _advice(own: TrialResult) -> str:
    """Continue a sentence with a remedy, if the own Raft has begun with a snapshot on applyCh after a restart."""
    assert own.journal is not None
    first_messages: dict[tuple[int, int], j.Event] = {}
    for e in own.journal.events:
        if isinstance(e, j.Applied | j.AppliedSnapshot) and e.incarnation > 1:
            first_messages.setdefault((e.server, e.incarnation), e)
    if first_messages and all(isinstance(e, j.AppliedSnapshot) for e in first_messages.values()):
        return "; try persister.ReadSnapshot() when a server starts"
    return ""


def _extras_on_apply_channel(events: Sequence[j.Event]) -> Iterator[str]:
    """Yield the messages with which a Raft may wake its service, although no call of Start has caused them."""
    by_group: dict[int, list[j.OfServer]] = defaultdict(list)
    for e in j.before_clean_up(events):
        if isinstance(e, j.Start | j.Took | j.Applied | j.Ignored | j.MadeSnapshot):
            by_group[e.server // SERVERS].append(e)
    for of_group in by_group.values():
        accepted = [e for e in of_group if isinstance(e, j.Took)]
        applied = [e for e in of_group if isinstance(e, j.Applied)]
        if any(isinstance(e, j.Ignored) for e in of_group):
            yield "the Raft puts messages on applyCh that are neither commands nor snapshots; try GetState() instead"
        if {e.index for e in applied} - {e.index for e in accepted}:
            yield "the Raft adds entries of its own to the log; try an empty command of the service instead"
        if _commits_without_new_entry(of_group):
            yield "the Raft applies old entries after a restart without a new one"


def _commits_without_new_entry(events: Sequence[j.OfServer]) -> bool:
    """Whether a group does more than Figure 2 after a restart. The calm walk restarts only whole groups."""
    accepted = [e.time for e in events if isinstance(e, j.Took)]
    restart = 0.0  # s
    known = 0  # the index up to which a restarted server may know from a snapshot that entries are committed
    for e in events:
        if isinstance(e, j.Start):
            restart = e.time
        elif isinstance(e, j.MadeSnapshot):
            known = max(known, e.index)
        elif isinstance(e, j.Applied):
            has_new_entry = any(restart < time < e.time + START_TIME for time in accepted)
            if e.index > known and not has_new_entry:
                return True
    return False
