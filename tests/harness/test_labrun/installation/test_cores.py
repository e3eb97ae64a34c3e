"""Tests of how many cores the check and the grader use in a container."""

import os
from pathlib import Path

import pytest

from labrun.installation.cores import usable_cores

pytestmark = pytest.mark.platform

V1 = "5:memory:/docker/a\n4:cpu,cpuacct:/docker/a\n0::/\n"


def quota_v1(folder: str, quota: int) -> dict[str, str]:
    return {f"{folder}/cpu.cfs_quota_us": f"{quota}\n", f"{folder}/cpu.cfs_period_us": "100000\n"}


@pytest.mark.parametrize(
    ("groups", "files", "cores"),
    [
        pytest.param(None, {}, 8, id="no control groups"),
        pytest.param("0::/\n", {"cpu.max": "max 100000\n"}, 8, id="no quota"),
        pytest.param("0::/\n", {"cpu.max": "250000 100000\n"}, 2, id="whole cores"),
        pytest.param("0::/\n", {"cpu.max": "50000 100000\n"}, 1, id="half a core"),
        pytest.param("0::/\n", {"cpu.max": "6400000 100000\n"}, 8, id="more than the machine has"),
        pytest.param("0::/a/b\n", {"a/b/cpu.max": "500000 100000", "a/cpu.max": "300000 100000"}, 3, id="parent"),
        pytest.param("0::/a\n", {"b/cpu.max": "100000 100000"}, 8, id="another group"),
        pytest.param("nonsense\n0::/\n", {"cpu.max": "1 0"}, 8, id="damaged"),
        pytest.param(V1, quota_v1("cpu,cpuacct/docker/a", 400000), 4, id="version 1"),
        pytest.param(V1, quota_v1("cpu", 200000), 2, id="version 1, seen from inside"),
        pytest.param(V1, quota_v1("cpu", -1), 8, id="version 1 without a quota"),
    ],
)
def test_quota_limits_the_cores(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, groups: str | None, files: dict[str, str], cores: int
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: set(range(8)), raising=False)
    contents = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (contents | {"proc/self/cgroup": groups} if groups else {}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert usable_cores(tmp_path) == cores
