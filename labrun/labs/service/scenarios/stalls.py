"""The sweeps of stalls for services: a whole walk for each line at which a thread can stall."""

from collections.abc import Callable, Sequence

from labrun.hunt.written import Learned, Subject
lazy from labrun.labs.kv.harness.config import Config

WITHOUT_SNAPSHOTS = Subject("3A", "stalled threads")
WITH_SNAPSHOTS = Subject("3B", "stalled threads")


NO_LINES = "no thread of yours took a lock or made a Call"


def busy_clerks(make_config: Callable[..., Config]) -> Sequence[object]:
    """Clerks work without a pause while leaders change."""
    with make_config(3, controls_raft=True) as cfg:
        cfg.stalls.watch()
        cfg.walk.keep_changing()
        return cfg.stalls.lines()


@WITHOUT_SNAPSHOTS.scenario("paper, section 8", cases=Learned(busy_clerks, list, NO_LINES))
def stays_linearizable_with_stalls(make_config: Callable[..., Config], function: str, code: str, nth: int) -> None:
    """Threads stall before occurrence {nth} of `{code}` in {function}, while clerks work and leaders change."""
    with make_config(3, controls_raft=True) as cfg:
        cfg.stalls.before(function, code, 0.8, nth=nth)
        cfg.walk.keep_changing()


def busy_clerks_with_snapshots(make_config: Callable[..., Config]) -> Sequence[object]:
    """Clerks work without a pause while servers make snapshots and the data changes hands."""
    with make_config(3, maxraftstate=500, controls_raft=True) as cfg:
        cfg.stalls.watch()
        cfg.walk.keep_changing()
        return cfg.stalls.lines()


@WITH_SNAPSHOTS.scenario("paper, section 8", cases=Learned(busy_clerks_with_snapshots, list, NO_LINES))
def keeps_its_data_with_stalls(make_config: Callable[..., Config], function: str, code: str, nth: int) -> None:
    """Threads stall before occurrence {nth} of `{code}` in {function}, while clerks work and the data moves."""
    with make_config(3, maxraftstate=500, controls_raft=True) as cfg:
        cfg.stalls.before(function, code, 0.8, nth=nth)
        cfg.walk.keep_changing()
