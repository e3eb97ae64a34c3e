"""The facts on which the words of a question may rest (`Finding.rests_on`), in any protocol."""

from labwatch.findings.examined_model import AnyModel


def has_lock(trial: AnyModel) -> bool:
    """Whether the solution makes a lock. One thread may own all its state instead."""
    return any(trial.source.calls_of(name) for name in ("Lock", "RLock", "Condition"))


def has_waited_for_lock(trial: AnyModel) -> bool:
    """Whether threads were seen to wait for a lock: in the recording, or else on their stacks at the failure."""
    if trial.state:
        return any(blockage.lock for blockage in trial.state.recording.waits.blockages)
    return any(thread.awaits for thread in trial.evidence.threads)


def has_pool(trial: AnyModel) -> bool:
    return bool(trial.source.uses("ThreadPoolExecutor") and trial.source.reads("submit"))
