"""The number of cores that this process can keep busy, also in a container with a quota of CPU time."""

import contextlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath


def usable_cores(root: Path = Path("/")) -> int:
    """Return the number of allowed cores, or the whole cores of a smaller quota, but at least 1.

    `root` is the folder that contains `proc` and `sys`.
    """
    allowed: Callable[[int], set[int]] | None = getattr(os, "sched_getaffinity", None)  # only Linux has it
    cores = len(allowed(0)) if allowed else os.cpu_count() or 1
    return max(1, min([cores, *_quotas(root)]))


def _quotas(root: Path) -> Iterator[int]:
    """Yield the quota of each control group around this process that has one, in whole cores."""
    for folder, files in _control_groups(root):
        with contextlib.suppress(OSError, ValueError):  # version 2 writes "max" for no quota
            quota, period = (int(word) for file in files for word in (folder / file).read_text().split())
            if quota > 0 and period > 0:  # version 1 writes -1
                yield quota // period


def _control_groups(root: Path) -> Iterator[tuple[Path, tuple[str, ...]]]:
    """Yield the folders of this process's group and of the groups above it, with the files of quota and period.

    A container may see only its own group, as the top folder. The folders below it do not exist then.
    """
    try:
        lines = (root / "proc/self/cgroup").read_text("utf-8", "surrogateescape").splitlines()
    except OSError:
        return
    for line in lines:
        controllers, _, path = line.partition(":")[2].partition(":")
        files: tuple[str, ...]
        if not controllers:
            mounts, files = [""], ("cpu.max",)
        elif "cpu" in controllers.split(","):
            mounts, files = [controllers, "cpu"], ("cpu.cfs_quota_us", "cpu.cfs_period_us")
        else:
            continue
        group = PurePosixPath(path.lstrip("/"))
        for mount in mounts:
            yield from ((root / "sys/fs/cgroup" / mount / folder, files) for folder in (group, *group.parents))
