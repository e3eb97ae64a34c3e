"""The sweeps of stalls (labrun.hunt.stall_sweep) for services. The functions without snapshots also serve part 4A."""

from collections.abc import Callable, Sequence

from kvraft.config import Config
from labrun.hunt.stall_sweep import stall_sweep


def busy_clerks(make_config: Callable[..., Config]) -> Sequence[object]:
    """Clerks work without a pause while leaders change."""
    with make_config(3, controls_raft=True) as cfg:
        cfg.stalls.watch()
        cfg.walk.keep_changing()
        return cfg.stalls.lines()


def stalled_line(make_config: Callable[..., Config], function: str, code: str, nth: str) -> None:
    """Threads stall before occurrence {nth} of `{code}` in {function}, while clerks work and leaders change."""
    with make_config(3, controls_raft=True) as cfg:
        cfg.stalls.before(function, code, 0.8, nth=int(nth))
        cfg.walk.keep_changing()


def busy_clerks_with_snapshots(make_config: Callable[..., Config]) -> Sequence[object]:
    """Clerks work without a pause while servers make snapshots and the data changes hands."""
    with make_config(3, maxraftstate=500, controls_raft=True) as cfg:
        cfg.stalls.watch()
        cfg.walk.keep_changing()
        return cfg.stalls.lines()


def stalled_line_with_snapshots(make_config: Callable[..., Config], function: str, code: str, nth: str) -> None:
    """Threads stall before occurrence {nth} of `{code}` in {function}, while clerks work and the data moves."""
    with make_config(3, maxraftstate=500, controls_raft=True) as cfg:
        cfg.stalls.before(function, code, 0.8, nth=int(nth))
        cfg.walk.keep_changing()


WITHOUT_SNAPSHOTS = stall_sweep(stalled_line, learn=busy_clerks)
WITH_SNAPSHOTS = stall_sweep(stalled_line_with_snapshots, learn=busy_clerks_with_snapshots)
