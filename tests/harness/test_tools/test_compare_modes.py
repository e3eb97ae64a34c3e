"""Tests of the tool that compares `--sim` with `--sim --isolate` on the gallery."""

from __future__ import annotations

import os
from collections.abc import Sequence

import pytest

from tools import compare_modes


@pytest.mark.parametrize(
    ("every", "trials", "differ"),
    [((1, 1), 10, False), ((2, 2), 10, False), ((1, 2), 80, True), ((3, 4), 10, False)],
)
def test_trials_are_added_only_while_rates_differ(every: tuple[int, int], trials: int, differ: bool) -> None:
    """In each mode, one of `every` seeds fails."""

    def run(mode: Sequence[str], first_seed: int, count: int) -> list[bool]:
        return [seed % every["--isolate" in mode] == 0 for seed in range(first_seed, first_seed + count)]

    simulated, isolated = compare_modes.compare(run)
    assert (len(simulated), len(isolated), compare_modes.differ(simulated, isolated)) == (trials, trials, differ)


@pytest.mark.skipif(os.name != "posix", reason="isolated servers need fork")
def test_tool_prints_the_rates_of_both_modes(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.argv", ["compare_modes.py", "announces_each_commit", "deals_all_shards_again"])
    monkeypatch.setattr(compare_modes, "ROUNDS", (2,))
    assert compare_modes.main() == 0
    output = " ".join(capsys.readouterr().out.split())
    assert "announces_each_commit TestCount2B 2 of 2 2 of 2" in output
    assert "deals_all_shards_again TestMinimalAgain 2 of 2 2 of 2" in output
